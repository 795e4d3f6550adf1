//! Calls that change the owner, the permissions or the times of a file. In a simulation they have no effect, on real
//! files either.

use std::ffi::{c_char, c_int, c_uint, c_void};

use libc::{AT_FDCWD, off64_t};

use super::super::errno::done;
use super::super::process;
use super::super::real::real;
use super::{Name, file, status};

type Text = *const c_char;
type Times = *const c_void;

/// Defines calls that succeed if their file exists.
macro_rules! of_path {
    ($($name:ident $text:literal: fn($($argument:ident: $kind:ty),*) at ($directory:expr, $path:ident);)*) => { $(
        /// # Safety
        /// As for the function of the C library.
        #[unsafe(no_mangle)]
        pub(crate) unsafe extern "C" fn $name($($argument: $kind),*) -> c_int {
            // SAFETY: the path of each of these functions is null, or ends with a zero.
            let name = unsafe { Name::new($directory, $path) };
            match name.ask(|files, path| files.metadata(path)) {
                Some(known) => done(known.map(drop)),
                None if process::current().is_some() && name.path().is_none() => 0,
                // SAFETY: the caller's path is one for `faccessat` too.
                None if process::current().is_some() => unsafe { status::faccessat($directory, $path, libc::F_OK, 0) },
                // SAFETY: the call is passed on unchanged.
                None => unsafe { real!($text as unsafe extern "C" fn($($kind),*) -> c_int)($($argument),*) },
            }
        }
    )* };
}

of_path! {
    chmod c"chmod": fn(path: Text, mode: c_uint) at (AT_FDCWD, path);
    fchmodat c"fchmodat": fn(directory: c_int, path: Text, mode: c_uint, flags: c_int) at (directory, path);
    chown c"chown": fn(path: Text, user: c_uint, group: c_uint) at (AT_FDCWD, path);
    lchown c"lchown": fn(path: Text, user: c_uint, group: c_uint) at (AT_FDCWD, path);
    fchownat c"fchownat": fn(directory: c_int, path: Text, user: c_uint, group: c_uint, flags: c_int) at (directory, path);
    utime c"utime": fn(path: Text, times: Times) at (AT_FDCWD, path);
    utimes c"utimes": fn(path: Text, times: Times) at (AT_FDCWD, path);
    lutimes c"lutimes": fn(path: Text, times: Times) at (AT_FDCWD, path);
    utimensat c"utimensat": fn(directory: c_int, path: Text, times: Times, flags: c_int) at (directory, path);
}

/// Defines calls that succeed on an open file.
macro_rules! of_descriptor {
    ($($name:ident $text:literal: fn($($argument:ident: $kind:ty),*);)*) => { $(
        /// # Safety
        /// As for the function of the C library.
        #[unsafe(no_mangle)]
        pub(crate) unsafe extern "C" fn $name(descriptor: c_int $(, $argument: $kind)*) -> c_int {
            type Call = unsafe extern "C" fn(c_int $(, $kind)*) -> c_int;
            match file(descriptor) {
                Some(file) => done(file.map(drop)),
                None if process::current().is_some() => 0,
                // SAFETY: the call is passed on unchanged.
                None => unsafe { real!($text as Call)(descriptor $(, $argument)*) },
            }
        }
    )* };
}

of_descriptor! {
    fchmod c"fchmod": fn(mode: c_uint);
    fchown c"fchown": fn(user: c_uint, group: c_uint);
    futimens c"futimens": fn(times: Times);
    futimes c"futimes": fn(times: Times);
    posix_fadvise c"posix_fadvise": fn(offset: off64_t, length: off64_t, advice: c_int);
    posix_fadvise64 c"posix_fadvise64": fn(offset: off64_t, length: off64_t, advice: c_int);
    sync_file_range c"sync_file_range": fn(offset: off64_t, length: off64_t, flags: c_uint);
}
