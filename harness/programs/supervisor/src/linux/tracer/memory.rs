//! Reads and writes C values in the memory of a traced thread.

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;
use std::path::PathBuf;

use rustix::io::{Errno, Result};

use super::clock::{Nanos, SECOND};
use crate::linux::sys::tracee::Tid;

/// Longer times are cut to this, about 140 years, so that sums of them don't overflow.
const LONGEST_SECONDS: i64 = Nanos::MAX / SECOND / 2;

impl Tid {
    pub(crate) fn read(self, address: u64, length: usize) -> Result<Vec<u8>> {
        let mut bytes = vec![0; length];
        self.read_into(address, &mut bytes)?;
        Ok(bytes)
    }

    pub(crate) fn read_int(self, address: u64) -> Result<i32> {
        let mut bytes = [0; 4];
        self.read_into(address, &mut bytes)?;
        Ok(i32::from_ne_bytes(bytes))
    }

    pub(crate) fn write_int(self, address: u64, value: i32) -> Result<()> {
        self.write(address, &value.to_ne_bytes())
    }

    pub(crate) fn read_words<const N: usize>(self, address: u64) -> Result<[u64; N]> {
        let mut words = [[0; 8]; N];
        self.read_into(address, words.as_flattened_mut())?;
        Ok(words.map(u64::from_ne_bytes))
    }

    /// Does nothing for a null pointer, with which callers decline a result.
    pub(crate) fn write_words<const N: usize>(self, address: u64, words: [i64; N]) -> Result<()> {
        if address == 0 { Ok(()) } else { self.write(address, words.map(i64::to_ne_bytes).as_flattened()) }
    }

    /// Does nothing for a null pointer.
    pub(crate) fn clear(self, address: u64, length: usize) -> Result<()> {
        if address == 0 { Ok(()) } else { self.write(address, &vec![0; length]) }
    }

    /// Reads a `timespec` or a `timeval`, which differ in the unit of their fraction.
    pub(crate) fn read_time(self, address: u64, unit: Nanos) -> Result<Nanos> {
        let [seconds, fraction] = self.read_words(address)?.map(u64::cast_signed);
        if seconds < 0 || !(0..SECOND / unit).contains(&fraction) {
            return Err(Errno::INVAL);
        }
        Ok(seconds.min(LONGEST_SECONDS) * SECOND + fraction * unit)
    }

    pub(crate) fn read_timeout(self, address: u64, unit: Nanos) -> Result<Option<Nanos>> {
        if address == 0 { Ok(None) } else { self.read_time(address, unit).map(Some) }
    }

    pub(crate) fn write_time(self, address: u64, time: Nanos, unit: Nanos) -> Result<()> {
        self.write_words(address, [time / SECOND, time % SECOND / unit])
    }

    pub(crate) fn read_path(self, address: u64) -> Result<PathBuf> {
        // An aligned piece never reaches into the next page, which may be missing.
        const PIECE: u64 = 512;

        let mut path = Vec::new();
        while path.len() < libc::PATH_MAX as usize {
            let next = address + path.len() as u64;
            path.extend(self.read(next, (PIECE - next % PIECE) as usize)?);

            if let Some(end) = path.iter().position(|byte| *byte == 0) {
                path.truncate(end);
                return Ok(OsString::from_vec(path).into());
            }
        }
        Err(Errno::NAMETOOLONG)
    }
}
