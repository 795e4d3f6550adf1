//! Calls that are not simulated and would change the real machine. In a simulated process they fail, and are reported
//! by name.

use std::ffi::{c_char, c_int, c_uint, c_void};
use std::ptr::null_mut;

use libc::{FILE, dev_t, pid_t, size_t};

use super::super::errno::set;
use super::super::real::real;
use super::current;

type Text = *const c_char;
type Any = *const c_void;

/// Defines functions that return the value after `=` in a simulated process.
macro_rules! refused {
    ($($why:literal { $($name:ident $text:literal: fn($($argument:ident: $kind:ty),*) -> $result:ty = $failed:expr;)* })*) => { $($(
        /// # Safety
        /// As for the function of the C library.
        #[unsafe(no_mangle)]
        pub(crate) unsafe extern "C" fn $name($($argument: $kind),*) -> $result {
            let Some(process) = current() else {
                // SAFETY: the call is passed on unchanged.
                return unsafe { real!($text as unsafe extern "C" fn($($kind),*) -> $result)($($argument),*) };
            };
            set(&process.refuse(concat!(stringify!($name), ": ", $why)));
            $failed
        }
    )*)* };
}

refused! {
    "the simulated disk has only files and directories" {
        symlink c"symlink": fn(target: Text, path: Text) -> c_int = -1;
        symlinkat c"symlinkat": fn(target: Text, directory: c_int, path: Text) -> c_int = -1;
        mkfifo c"mkfifo": fn(path: Text, mode: c_uint) -> c_int = -1;
        mkfifoat c"mkfifoat": fn(directory: c_int, path: Text, mode: c_uint) -> c_int = -1;
        mknod c"mknod": fn(path: Text, mode: c_uint, device: dev_t) -> c_int = -1;
        mknodat c"mknodat": fn(directory: c_int, path: Text, mode: c_uint, device: dev_t) -> c_int = -1;
    }
    "the simulated disk has no extended attributes" {
        setxattr c"setxattr": fn(path: Text, name: Text, value: Any, size: size_t, flags: c_int) -> c_int = -1;
        lsetxattr c"lsetxattr": fn(path: Text, name: Text, value: Any, size: size_t, flags: c_int) -> c_int = -1;
        fsetxattr c"fsetxattr": fn(file: c_int, name: Text, value: Any, size: size_t, flags: c_int) -> c_int = -1;
        removexattr c"removexattr": fn(path: Text, name: Text) -> c_int = -1;
        lremovexattr c"lremovexattr": fn(path: Text, name: Text) -> c_int = -1;
        fremovexattr c"fremovexattr": fn(file: c_int, name: Text) -> c_int = -1;
    }
    "the C library would use the real disk; use std::fs or the crate tempfile" {
        mkstemp c"mkstemp": fn(template: *mut c_char) -> c_int = -1;
        mkstemp64 c"mkstemp64": fn(template: *mut c_char) -> c_int = -1;
        mkstemps c"mkstemps": fn(template: *mut c_char, suffix: c_int) -> c_int = -1;
        mkostemp c"mkostemp": fn(template: *mut c_char, flags: c_int) -> c_int = -1;
        mkostemp64 c"mkostemp64": fn(template: *mut c_char, flags: c_int) -> c_int = -1;
        mkstemps64 c"mkstemps64": fn(template: *mut c_char, suffix: c_int) -> c_int = -1;
        mkostemps c"mkostemps": fn(template: *mut c_char, suffix: c_int, flags: c_int) -> c_int = -1;
        mkostemps64 c"mkostemps64": fn(template: *mut c_char, suffix: c_int, flags: c_int) -> c_int = -1;
        tmpfile c"tmpfile": fn() -> *mut FILE = null_mut();
        tmpfile64 c"tmpfile64": fn() -> *mut FILE = null_mut();
        mkdtemp c"mkdtemp": fn(template: *mut c_char) -> *mut c_char = null_mut();
        freopen c"freopen": fn(path: Text, mode: Text, stream: *mut FILE) -> *mut FILE = null_mut();
        freopen64 c"freopen64": fn(path: Text, mode: Text, stream: *mut FILE) -> *mut FILE = null_mut();
        shm_open c"shm_open": fn(name: Text, flags: c_int, mode: c_uint) -> c_int = -1;
        shm_unlink c"shm_unlink": fn(name: Text) -> c_int = -1;
    }
    "a node can't start or signal other programs" {
        fork c"fork": fn() -> pid_t = -1;
        execv c"execv": fn(path: Text, words: Any) -> c_int = -1;
        execvp c"execvp": fn(name: Text, words: Any) -> c_int = -1;
        execve c"execve": fn(path: Text, words: Any, variables: Any) -> c_int = -1;
        execvpe c"execvpe": fn(name: Text, words: Any, variables: Any) -> c_int = -1;
        fexecve c"fexecve": fn(file: c_int, words: Any, variables: Any) -> c_int = -1;
        system c"system": fn(command: Text) -> c_int = -1;
        popen c"popen": fn(command: Text, mode: Text) -> *mut FILE = null_mut();
        kill c"kill": fn(process: pid_t, signal: c_int) -> c_int = -1;
        posix_spawn c"posix_spawn":
            fn(id: *mut pid_t, path: Text, files: Any, settings: Any, words: Any, variables: Any) -> c_int = libc::EOPNOTSUPP;
        posix_spawnp c"posix_spawnp":
            fn(id: *mut pid_t, name: Text, files: Any, settings: Any, words: Any, variables: Any) -> c_int = libc::EOPNOTSUPP;
    }
}
