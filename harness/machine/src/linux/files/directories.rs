//! Calls that list a directory.

use std::collections::BTreeMap;
use std::ffi::{OsString, c_char, c_int, c_long};
use std::os::unix::ffi::OsStrExt;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use libc::{DIR, dirent64};

use super::super::errno::{error, null_with};
use super::super::lock;
use super::super::real::real;
use super::super::threads::unsimulated;
use super::paths::open_simulated;
use super::{Description, Name, add, file, number_in, remove, simulated};
use crate::Metadata;

/// The listings of simulated directories, by the address that stands for each.
static LISTINGS: Mutex<BTreeMap<usize, Listing>> = Mutex::new(BTreeMap::new());
/// Number of listings, so that calls for other directories need no lock.
static COUNT: AtomicUsize = AtomicUsize::new(0);

struct Listing {
    descriptor: c_int,
    /// The entries, each with its number.
    entries: Vec<(u64, OsString, Metadata)>,
    /// The position of the next one.
    next: usize,
    /// The entry that was returned last. The caller reads it until the next call.
    entry: Box<dirent64>,
}

/// Acts on the listing that an address stands for. Returns `None` for the directories of the operating system.
fn with_listing<R>(directory: *mut DIR, act: impl FnOnce(&mut Listing) -> R) -> Option<R> {
    if COUNT.load(Ordering::Acquire) == 0 {
        return None;
    }
    unsimulated(|| lock(&LISTINGS).get_mut(&(directory as usize)).map(act))
}

/// Lists the directory of a descriptor. Returns `None` for one of the operating system.
fn entries_of(descriptor: c_int) -> Option<std::io::Result<Vec<(u64, OsString, Metadata)>>> {
    Some(file(descriptor)?.and_then(|file| {
        let (files, path) = (simulated().ok_or_else(|| error(libc::ENOENT))?, file.path());
        let entries = files.list(&path).unwrap_or_else(|| Err(error(libc::ENOENT)))?;
        let numbered = |(name, metadata): (OsString, Metadata)| (number_in(files, &path.join(&name)), name, metadata);
        Ok(entries.into_iter().map(numbered).collect::<Vec<_>>())
    }))
}

/// Starts a listing of the directory of a descriptor.
fn list(descriptor: c_int) -> Option<*mut DIR> {
    Some(entries_of(descriptor)?.map_or_else(null_with, |entries| {
        // SAFETY: all fields of an entry are numbers.
        let entry: Box<dirent64> = Box::new(unsafe { std::mem::zeroed() });
        // The caller only passes this address back, and never reads from it.
        let address = &raw const *entry as usize;
        let listing = Listing { descriptor, entries, next: 0, entry };
        unsimulated(|| _ = lock(&LISTINGS).insert(address, listing));
        COUNT.fetch_add(1, Ordering::Release);
        address as *mut DIR
    }))
}

/// # Safety
/// As for `opendir(3)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn opendir(path: *const c_char) -> *mut DIR {
    // SAFETY: the path of `opendir` ends with a zero.
    let name = unsafe { Name::new(libc::AT_FDCWD, path) };
    match name.ask(|files, path| open_simulated(files, path, libc::O_DIRECTORY)) {
        Some(Ok(directory)) => {
            list(add(Description::new(directory, libc::O_DIRECTORY))).unwrap_or(std::ptr::null_mut())
        }
        Some(Err(failure)) => null_with(failure),
        // SAFETY: `name` provides the same directory, and outlives the call.
        None => unsafe { real!(c"opendir" as unsafe extern "C" fn(*const c_char) -> *mut DIR)(name.text()) },
    }
}

/// # Safety
/// As for `fdopendir(3)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn fdopendir(descriptor: c_int) -> *mut DIR {
    type Call = unsafe extern "C" fn(c_int) -> *mut DIR;
    // SAFETY: the call is passed on unchanged.
    list(descriptor).unwrap_or_else(|| unsafe { real!(c"fdopendir" as Call)(descriptor) })
}

/// # Safety
/// As for `dirfd(3)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn dirfd(directory: *mut DIR) -> c_int {
    type Call = unsafe extern "C" fn(*mut DIR) -> c_int;
    with_listing(directory, |listing| listing.descriptor)
        // SAFETY: the call is passed on unchanged.
        .unwrap_or_else(|| unsafe { real!(c"dirfd" as Call)(directory) })
}

/// # Safety
/// As for `closedir(3)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn closedir(directory: *mut DIR) -> c_int {
    type Call = unsafe extern "C" fn(*mut DIR) -> c_int;
    let Some(descriptor) = with_listing(directory, |listing| listing.descriptor) else {
        // SAFETY: the call is passed on unchanged.
        return unsafe { real!(c"closedir" as Call)(directory) };
    };
    let listing = unsimulated(|| lock(&LISTINGS).remove(&(directory as usize)));
    COUNT.fetch_sub(1, Ordering::Release);
    drop(listing);
    remove(descriptor);
    0
}

/// # Safety
/// As for `readdir(3)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn readdir64(directory: *mut DIR) -> *mut dirent64 {
    type Call = unsafe extern "C" fn(*mut DIR) -> *mut dirent64;
    let next = with_listing(directory, |listing| {
        let Some((number, name, metadata)) = listing.entries.get(listing.next) else { return std::ptr::null_mut() };
        listing.next += 1;
        let entry = &mut *listing.entry;
        entry.d_ino = *number;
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

/// # Safety
/// As for `readdir_r(3)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn readdir64_r(
    directory: *mut DIR,
    into: *mut dirent64,
    result: *mut *mut dirent64,
) -> c_int {
    type Call = unsafe extern "C" fn(*mut DIR, *mut dirent64, *mut *mut dirent64) -> c_int;
    if with_listing(directory, |_| ()).is_none() {
        // SAFETY: the call is passed on unchanged.
        return unsafe { real!(c"readdir64_r" as Call)(directory, into, result) };
    }
    // SAFETY: an entry of a listing is valid until the next call, and the caller has room for one and for its address.
    unsafe {
        let next = readdir64(directory).as_ref().map(|entry| into.write(*entry));
        result.write(next.map_or(std::ptr::null_mut(), |()| into));
    }
    0
}

/// # Safety
/// As for `telldir(3)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn telldir(directory: *mut DIR) -> c_long {
    with_listing(directory, |listing| listing.next as c_long)
        // SAFETY: the call is passed on unchanged.
        .unwrap_or_else(|| unsafe { real!(c"telldir" as unsafe extern "C" fn(*mut DIR) -> c_long)(directory) })
}

/// # Safety
/// As for `seekdir(3)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn seekdir(directory: *mut DIR, to: c_long) {
    if with_listing(directory, |listing| listing.next = to as usize).is_none() {
        // SAFETY: the call is passed on unchanged.
        unsafe { real!(c"seekdir" as unsafe extern "C" fn(*mut DIR, c_long))(directory, to) }
    }
}

/// # Safety
/// As for `rewinddir(3)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn rewinddir(directory: *mut DIR) {
    let Some(descriptor) = with_listing(directory, |listing| listing.descriptor) else {
        // SAFETY: the call is passed on unchanged.
        return unsafe { real!(c"rewinddir" as unsafe extern "C" fn(*mut DIR))(directory) };
    };
    let entries = entries_of(descriptor).and_then(Result::ok).unwrap_or_default();
    with_listing(directory, |listing| (listing.entries, listing.next) = (entries, 0));
}

forwarded! {
    // On 64-bit machines, both entries have the same fields.
    readdir_r: fn(directory: *mut DIR, into: *mut dirent64, result: *mut *mut dirent64) -> c_int =
        readdir64_r(directory, into, result);
    readdir: fn(directory: *mut DIR) -> *mut dirent64 = readdir64(directory);
}
