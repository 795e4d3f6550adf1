//! Reads recorded logs of locks, with an event or a lease in each record.
//!
//! `shakedown_checkers::locks::log` describes the records, and judges the events.

mod fields;
mod names;
mod rows;
mod timeline;

use std::collections::BTreeMap;
use std::io::Read;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use shakedown_history::ReadError;
use shakedown_history::locks::LockEntry;

use crate::account::{Account, whole};
use crate::origin::{Origin, ReadOptions};
use crate::requests::{LogOptions, nothing_found};
use crate::settings::Reader;
use crate::source::text::{Text, open};
use crate::stream::read_all;
use rows::Rows;

/// The events of one or several locks.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct LockEvents {
    /// All events, those of each lock together and in order of time.
    pub entries: Vec<LockEntry>,
    /// The line of each event, from 1.
    pub lines: Vec<u32>,
    /// One [`Mark`] for each event.
    pub marks: Vec<Mark>,
    /// The number of lines that are noise.
    pub other_lines: usize,
    /// The name of each lock, and the range of its entries.
    pub locks: Vec<(Option<Arc<str>>, Range<usize>)>,
    /// True if an exclusive lease has no token.
    pub lacks_tokens: bool,
    /// True if the holders are nodes that report their role.
    pub has_roles: bool,
    /// The number of reads without a token, which are no events.
    pub plain_reads: usize,
    /// The last renewal of each released lease, by the line of its release.
    pub renewals: BTreeMap<u32, Renewal>,
}

/// The renewal of a lease.
#[derive(Clone, Copy, Debug, PartialEq)]
#[non_exhaustive]
pub struct Renewal {
    /// In nanoseconds.
    pub at: u64,
    /// From 1.
    pub line: u32,
}

/// Details of a lock event that [`LockEntry`] has no field for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    /// Nothing.
    Plain,
    /// The event belongs to a hold that readers may share.
    Shared,
    /// The work that began is a write without a token.
    Write,
    /// The lease has no known end. The event is its last renewal.
    LastRenewal,
    /// The lease has no known end. It ends here if it is as long as the others.
    UsualLength,
    /// The hold ends here if it was reentrant, but the log may list one lease twice instead.
    MaybeReentrant,
    /// The hold began with a renewal after the end of its lease, which may have had no effect.
    Revived,
}

/// Reads a log of locks, uncompressed or compressed with gzip or zstd.
///
/// # Errors
/// If the source cannot be read, exceeds the memory limit, holds no event of a lock or a line that is not understood, or
/// if the unit of its times is unknown.
pub fn read_lock_log(name: &str, mut source: impl Read + Send, options: &LogOptions) -> Result<LockEvents, ReadError> {
    let reader = Reader::new(&options.renamed);
    let origin = Origin::with_reader(name, &reader);
    read(origin, origin.text(&mut source)?, &options.limits()).and_then(whole)
}

impl Reader {
    /// Reads the log in a file; `-` is standard input. See [`read_lock_log`].
    ///
    /// # Errors
    /// The same as [`read_lock_log`]; also if the file cannot be opened.
    #[doc(hidden)]
    pub fn lock_events(&self, path: &Path, options: &ReadOptions) -> Result<(LockEvents, Account), ReadError> {
        let name = path.display().to_string();
        let origin = Origin::with_reader(&name, self);
        read(origin, origin.text(&mut *open(path, options.deadline)?)?, options)
    }
}

const EXPECTED: &str = "JSON or a table with a `holder` and a `token`, and `acquired` and `released`, or `time` and \
                        `event`; --pattern reads other text";

fn read(origin: Origin<'_>, text: Text<'_>, options: &ReadOptions) -> Result<(LockEvents, Account), ReadError> {
    let sample = text.sample();
    let origin =
        origin.trying(&sample, |origin, text| read(origin, text, &ReadOptions::default()).and_then(whole).map(drop));
    let (mut rows, mut account) = (Rows::new(&origin.reader.renaming), Account::default());
    read_all(origin, text, options, &fields::VOCABULARY, &mut rows, &mut account)?;
    if rows.all.is_empty() {
        return Err(nothing_found(origin, &sample, &account, "event of a lock", EXPECTED));
    }
    rows.finish(&mut account).map_err(|problem| account.first_error(origin.refused(&problem), origin))?;
    let events = timeline::of(rows.all, &rows.times);
    Ok((LockEvents { other_lines: account.noise as usize, has_roles: rows.has_roles, ..events }, account))
}
