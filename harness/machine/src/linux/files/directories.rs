//! Calls that list a directory.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString, c_char, c_int};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};

use libc::{DIR, dirent64};

use super::super::errno::answer;
use super::super::real::real;
use super::super::threads::unsimulated;
use super::{file, remove, simulated};
use crate::{Access, Metadata};

/// The listings of simulated directories, by the address that stands for each.
static LISTINGS: Mutex<BTreeMap<usize, Listing>> = Mutex::new(BTreeMap::new());
/// Number of listings, so that calls for other directories need no lock.
static COUNT: AtomicUsize = AtomicUsize::new(0);

struct Listing {
    descriptor: c_int,
    path: PathBuf,
    left: std::vec::IntoIter<(OsString, Metadata)>,
    /// The entry that was returned last. The caller reads it until the next call.
    entry: Box<dirent64>,
}

/// Acts on the listing that an address stands for. Returns `None` for the directories of the operating system.
fn with_listing<R>(directory: *mut DIR, act: impl FnOnce(&mut Listing) -> R) -> Option<R> {
    if COUNT.load(Ordering::Acquire) == 0 {
        return None;
    }
    unsimulated(|| LISTINGS.lock().unwrap_or_else(PoisonError::into_inner).get_mut(&(directory as usize)).map(act))
}

/// Lists the directory of a descriptor.
fn list(descriptor: c_int) -> Option<*mut DIR> {
    let listed = file(descriptor)?.and_then(|file| {
        let path = file.path();
        let list = simulated().and_then(|files| files.list(&path));
        Ok((path, list.unwrap_or_else(|| Err(io::Error::from_raw_os_error(libc::ENOENT)))?))
    });
    let (path, entries) = match listed {
        Ok(listed) => listed,
        Err(error) => {
            answer::<c_int>(Err(error));
            return Some(std::ptr::null_mut());
        }
    };
    // SAFETY: zeros are a valid entry.
    let mut entry: Box<dirent64> = Box::new(unsafe { std::mem::zeroed() });
    let address = &raw mut *entry as usize;
    let listing = Listing { descriptor, path, left: entries.into_iter(), entry };
    unsimulated(|| _ = LISTINGS.lock().unwrap_or_else(PoisonError::into_inner).insert(address, listing));
    COUNT.fetch_add(1, Ordering::Release);
    Some(address as *mut DIR)
}

/// # Safety
/// As for `opendir(3)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn opendir(path: *const c_char) -> *mut DIR {
    type Call = unsafe extern "C" fn(*const c_char) -> *mut DIR;
    // SAFETY: the arguments come from the caller.
    unsafe {
        let opened = super::path_at(libc::AT_FDCWD, path).and_then(|path| {
            let files = simulated()?;
            let listed = files.list(&path)?;
            let access = Access { read: true, ..Access::default() };
            Some(listed.and_then(|_| files.open(&path, access).unwrap_or_else(|| Err(io::ErrorKind::NotFound.into()))))
        });
        match opened {
            Some(Ok(directory)) => list(super::add(directory.into())).unwrap_or(std::ptr::null_mut()),
            Some(Err(error)) => {
                answer::<c_int>(Err(error));
                std::ptr::null_mut()
            }
            None => real!(c"opendir" as Call)(path),
        }
    }
}

/// # Safety
/// As for `fdopendir(3)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn fdopendir(descriptor: c_int) -> *mut DIR {
    type Call = unsafe extern "C" fn(c_int) -> *mut DIR;
    // SAFETY: the call is passed on unchanged.
    list(descriptor).unwrap_or_else(|| unsafe { real!(c"fdopendir" as Call)(descriptor) })
}

/// # Safety
/// As for `dirfd(3)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn dirfd(directory: *mut DIR) -> c_int {
    type Call = unsafe extern "C" fn(*mut DIR) -> c_int;
    with_listing(directory, |listing| listing.descriptor)
        // SAFETY: the call is passed on unchanged.
        .unwrap_or_else(|| unsafe { real!(c"dirfd" as Call)(directory) })
}

/// # Safety
/// As for `closedir(3)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn closedir(directory: *mut DIR) -> c_int {
    type Call = unsafe extern "C" fn(*mut DIR) -> c_int;
    let Some(descriptor) = with_listing(directory, |listing| listing.descriptor) else {
        // SAFETY: the call is passed on unchanged.
        return unsafe { real!(c"closedir" as Call)(directory) };
    };
    let listing = unsimulated(|| LISTINGS.lock().unwrap_or_else(PoisonError::into_inner).remove(&(directory as usize)));
    COUNT.fetch_sub(1, Ordering::Release);
    drop(listing);
    remove(descriptor);
    0
}

/// # Safety
/// As for `readdir(3)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn readdir64(directory: *mut DIR) -> *mut dirent64 {
    type Call = unsafe extern "C" fn(*mut DIR) -> *mut dirent64;
    let next = with_listing(directory, |listing| {
        let Some((name, metadata)) = listing.left.next() else { return std::ptr::null_mut() };
        let entry = &mut *listing.entry;
        entry.d_ino = identity(&listing.path.join(&name));
        entry.d_type = if metadata.is_directory { libc::DT_DIR } else { libc::DT_REG };
        let bytes = &name.as_bytes()[..name.len().min(entry.d_name.len() - 1)];
        entry.d_name.fill(0);
        for (to, byte) in entry.d_name.iter_mut().zip(bytes) {
            *to = *byte as c_char;
        }
        &raw mut *entry
    });
    // SAFETY: the call is passed on unchanged.
    next.unwrap_or_else(|| unsafe { real!(c"readdir64" as Call)(directory) })
}

/// On 64-bit machines, both entries have the same fields.
///
/// # Safety
/// As for `readdir(3)`.
#[cfg(target_pointer_width = "64")]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn readdir(directory: *mut DIR) -> *mut dirent64 {
    // SAFETY: the arguments come from the caller.
    unsafe { readdir64(directory) }
}

/// A number for a file, as the file system would give it.
pub fn identity(path: &Path) -> u64 {
    let mut hasher = DefaultHasher::new();
    OsStr::hash(path.as_os_str(), &mut hasher);
    hasher.finish()
}
