//! Gives each simulated machine a process of its own: a number, a host name, variables and a current directory.

mod exit;
mod refused;
mod signals;

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::{CStr, CString, c_char, c_int};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use libc::{pid_t, size_t};

use super::assumptions::{self, Assumptions};
use super::errno::{done, error, null_with};
use super::real::real;
use super::{lock, threads};
use crate::Process;

pub(crate) use exit::fail_program;
pub(crate) use signals::send_sigterm;

/// The kernel gives out only smaller numbers, so a simulated one never names a real process.
const FIRST_ID: pid_t = 5_000_000;

/// A process that has started.
pub(crate) struct Running {
    pub owner: usize,
    pub id: pid_t,
    process: Process,
    /// The differences from the variables of the program. A removed variable is `None`.
    variables: Mutex<BTreeMap<Vec<u8>, Option<CString>>>,
    /// The current directory, or `None` while the process uses that of the program.
    pub directory: Mutex<Option<PathBuf>>,
    thread_assumptions: &'static Assumptions,
}

/// See [`start_process`](crate::start_process).
pub(crate) fn start_process(owner: usize, process: Process) {
    register(owner, process, &assumptions::THREADS);
}

/// Makes a process the current one of its machine.
pub(crate) fn register(owner: usize, process: Process, thread_assumptions: &'static Assumptions) {
    let variable = |(name, value): &(String, String)| (name.clone().into_bytes(), CString::new(&**value).ok());
    let variables = Mutex::new(process.variables.iter().map(variable).collect());
    threads::set_process(owner, |nth| {
        Arc::new(Running {
            owner,
            id: FIRST_ID + nth,
            process,
            variables,
            directory: Mutex::new(None),
            thread_assumptions,
        })
    });
}

/// The process whose code runs on this thread.
pub(crate) use threads::process as current;

impl Running {
    /// Reports a call that is not simulated, and returns its error.
    pub(crate) fn refuse(&self, what: &str) -> io::Error {
        (self.process.on_refusal)(what);
        error(libc::EOPNOTSUPP)
    }

    /// Refuses a new thread if the scheduler does not know the locks of this standard library.
    pub(crate) fn admit_thread(&self) -> io::Result<()> {
        match &self.thread_assumptions.refusals()[..] {
            [] => Ok(()),
            refusals => Err(self.refuse(&format!("a node can't start threads, because {}", refusals.join("; ")))),
        }
    }
}

/// Refers to the definitions of this module.
pub(crate) fn link() {
    std::hint::black_box([getenv as *const (), exit::exit as *const (), refused::symlink as *const ()]);
}

/// Callers may keep the address of a value for the rest of the program, so no value is freed.
fn keep(value: &CStr) -> &'static CStr {
    static KEPT: Mutex<BTreeSet<&'static CStr>> = Mutex::new(BTreeSet::new());
    threads::unsimulated(|| {
        let mut all = lock(&KEPT);
        let kept = all.get(value).copied().unwrap_or_else(|| Box::leak(value.into()));
        all.insert(kept);
        kept
    })
}

/// Searches the variables of the program. Memory allocators read variables, and finding the C library's `getenv` could
/// allocate.
fn of_program(name: &[u8]) -> *mut c_char {
    unsafe extern "C" {
        static environ: *const *mut c_char;
    }
    // SAFETY: as with the C library's function, no thread may change the variables during this call.
    let mut next = unsafe { environ };
    // SAFETY: the list is null, or ends with a null pointer, beyond which `next` never goes.
    while let Some(&entry) = unsafe { next.as_ref() }.filter(|entry| !entry.is_null()) {
        // SAFETY: each entry is a text `NAME=VALUE` that ends with a zero.
        let text = unsafe { CStr::from_ptr(entry) }.to_bytes();
        if text.strip_prefix(name).is_some_and(|rest| rest.first() == Some(&b'=')) {
            return entry.wrapping_add(name.len() + 1);
        }
        next = next.wrapping_add(1);
    }
    std::ptr::null_mut()
}

/// # Safety
/// As for `getenv(3)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn getenv(name: *const c_char) -> *mut c_char {
    // SAFETY: the name of a variable ends with a zero.
    let name = unsafe { CStr::from_ptr(name) }.to_bytes();
    match current().and_then(|process| lock(&process.variables).get(name).cloned()) {
        Some(Some(value)) => keep(&value).as_ptr().cast_mut(),
        Some(None) => std::ptr::null_mut(),
        None => of_program(name),
    }
}

fn set_variable(process: &Running, name: &CStr, value: Option<&CStr>) -> c_int {
    if name.is_empty() || name.to_bytes().contains(&b'=') {
        return done(Err(error(libc::EINVAL)));
    }
    lock(&process.variables).insert(name.to_bytes().to_vec(), value.map(CStr::to_owned));
    0
}

/// # Safety
/// As for `setenv(3)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn setenv(name: *const c_char, value: *const c_char, overwrites: c_int) -> c_int {
    type Call = unsafe extern "C" fn(*const c_char, *const c_char, c_int) -> c_int;
    let Some(process) = current().filter(|_| !name.is_null()) else {
        // SAFETY: the call is passed on unchanged.
        return unsafe { real!(c"setenv" as Call)(name, value, overwrites) };
    };
    // SAFETY: the name ends with a zero, which is all that `getenv` needs.
    if overwrites == 0 && !unsafe { getenv(name) }.is_null() {
        return 0;
    }
    // SAFETY: the name and the value end with a zero.
    unsafe { set_variable(&process, CStr::from_ptr(name), Some(CStr::from_ptr(value))) }
}

/// # Safety
/// As for `unsetenv(3)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn unsetenv(name: *const c_char) -> c_int {
    match current().filter(|_| !name.is_null()) {
        // SAFETY: the name ends with a zero.
        Some(process) => set_variable(&process, unsafe { CStr::from_ptr(name) }, None),
        // SAFETY: the call is passed on unchanged.
        None => unsafe { real!(c"unsetenv" as unsafe extern "C" fn(*const c_char) -> c_int)(name) },
    }
}

/// `std::process::id` calls this.
#[unsafe(no_mangle)]
pub(crate) extern "C" fn getpid() -> pid_t {
    // SAFETY: the function has no arguments.
    let of_program = || unsafe { real!(c"getpid" as unsafe extern "C" fn() -> pid_t)() };
    current().map_or_else(of_program, |process| process.id)
}

/// Copies a text with its final zero. Returns false if it does not fit.
///
/// # Safety
/// `to` must have `space` writable bytes.
pub(crate) unsafe fn copy_text(text: &[u8], to: *mut c_char, space: size_t) -> bool {
    if text.len() < space {
        // SAFETY: the text and the zero fit, and a Rust slice does not overlap the caller's buffer.
        unsafe {
            std::ptr::copy_nonoverlapping(text.as_ptr(), to.cast(), text.len());
            to.add(text.len()).write(0);
        }
    }
    text.len() < space
}

/// Returns a text in the caller's buffer, or in a new one from `malloc` if that is null.
///
/// # Safety
/// `to` must be null, or have `space` writable bytes.
pub(crate) unsafe fn give_text(text: &[u8], to: *mut c_char, space: size_t, too_long: c_int) -> *mut c_char {
    let space = if to.is_null() { space.max(text.len() + 1) } else { space };
    // SAFETY: `malloc` accepts any size.
    let to = if to.is_null() { unsafe { libc::malloc(space) }.cast() } else { to };
    // SAFETY: a buffer that is not null has `space` bytes, from the caller or from `malloc`.
    if !to.is_null() && unsafe { copy_text(text, to, space) } { to } else { null_with(error(too_long)) }
}

/// # Safety
/// As for `gethostname(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn gethostname(into: *mut c_char, space: size_t) -> c_int {
    let Some(running) = current() else {
        // SAFETY: the call is passed on unchanged.
        return unsafe { real!(c"gethostname" as unsafe extern "C" fn(*mut c_char, size_t) -> c_int)(into, space) };
    };
    // SAFETY: the caller's buffer has `space` bytes.
    let fits = unsafe { copy_text(running.process.host_name.as_bytes(), into, space) };
    done(if fits { Ok(()) } else { Err(error(libc::ENAMETOOLONG)) })
}

/// # Safety
/// As for `uname(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn uname(into: *mut libc::utsname) -> c_int {
    // SAFETY: the call is passed on unchanged.
    let result = unsafe { real!(c"uname" as unsafe extern "C" fn(*mut libc::utsname) -> c_int)(into) };
    if let (0, Some(running)) = (result, current()) {
        // SAFETY: the call has succeeded, so the kernel has filled the structure.
        let name = unsafe { &mut (*into).nodename };
        // SAFETY: the length is that of the array.
        unsafe { copy_text(running.process.host_name.as_bytes(), name.as_mut_ptr(), name.len()) };
    }
    result
}

/// # Safety
/// As for `getcwd(3)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn getcwd(into: *mut c_char, space: size_t) -> *mut c_char {
    match current().and_then(|process| lock(&process.directory).clone()) {
        // SAFETY: the caller's buffer is null, or has `space` bytes.
        Some(directory) => unsafe { give_text(directory.as_os_str().as_bytes(), into, space, libc::ERANGE) },
        // SAFETY: the call is passed on unchanged.
        None => unsafe { real!(c"getcwd" as unsafe extern "C" fn(*mut c_char, size_t) -> *mut c_char)(into, space) },
    }
}
