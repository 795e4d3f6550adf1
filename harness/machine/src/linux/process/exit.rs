//! Lets `exit` end one simulated process instead of the program.
//!
//! The caller is a task on the thread of the simulation, which has to continue. So `exit` unwinds, as a panic does.
//! The standard library declares `exit` as a function that does not unwind, so this rests on how `std::process::exit`
//! is compiled rather than on the language: it has nothing to drop, and its callers expect a panic. If it has something to
//! drop, or its guard is not found, the simulation is abandoned, and other simulations continue. Any other way to exit
//! ends the program with an error, because its callers expect no panic.

mod frames;

use std::ffi::{c_int, c_void};
use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use super::super::assumptions::refusal;
use super::super::real::real;
use super::super::threads::{abandon_simulation, give_up, unsimulated};
use super::{Running, current};
use frames::Frames;

/// The status of a process whose own status was lost, see [`pause`].
const UNKNOWN: c_int = 255;
/// The status of a program whose tests have failed.
const FAILED: c_int = 101;

/// True once a process has taken the guard of `std::process::exit` for good, see [`release_guard`].
static IS_GUARD_LOST: AtomicBool = AtomicBool::new(false);

/// The payload with which a thread of the process unwinds.
struct Exited;

fn unwind(running: &Running, status: c_int) -> ! {
    if std::thread::panicking() {
        give_up(&format!("a node called exit({status}) during a panic: set panic hooks and such guards in main"));
    }
    (running.process.on_exit)(status);
    std::panic::resume_unwind(Box::new(Exited))
}

fn refuse(name: &str, status: c_int) -> ! {
    give_up(&format!(
        "a node called {name}({status}) of the C library, which can't be simulated: use std::process::exit"
    ))
}

fn refuse_exit_of_std() -> ! {
    abandon_simulation(&format!("{}. It also needs to read /proc/self/mem", refusal("process::exit")))
}

/// Ends the program with an error. The thread must not simulate.
pub(crate) fn fail_program() -> ! {
    if IS_GUARD_LOST.load(Ordering::Acquire) {
        // SAFETY: the function accepts any status.
        unsafe { _exit(FAILED) }
    }
    std::process::exit(FAILED)
}

/// # Safety
/// As for `exit(3)`.
#[unsafe(no_mangle)]
#[expect(invalid_runtime_symbol_definitions, reason = "it unwinds on purpose")]
pub(crate) unsafe extern "C-unwind" fn exit(status: c_int) -> ! {
    let Some(running) = current() else {
        // SAFETY: the call is passed on unchanged.
        unsafe { real!(c"exit" as unsafe extern "C" fn(c_int) -> !)(status) }
    };

    let is_released = unsimulated(release_guard);
    let frames = unsimulated(|| frames::between(std::process::exit as *const (), exit as *const ()));

    match (is_released, frames) {
        (true, Frames::Plain | Frames::Absent) => unwind(&running, status),
        (true, Frames::WithCleanup) => refuse_exit_of_std(),
        (false, Frames::Absent) => refuse("exit", status),
        (false, Frames::Plain | Frames::WithCleanup) => {
            IS_GUARD_LOST.store(true, Ordering::Release);
            refuse_exit_of_std()
        }
    }
}

/// Defines the other functions that end a program. A test that ended with their status could count as passed.
macro_rules! other_exits {
    ($($name:ident $text:literal)*) => { $(
        /// # Safety
        /// As for the function of the C library.
        #[unsafe(no_mangle)]
        pub(crate) unsafe extern "C" fn $name(status: c_int) -> ! {
            if current().is_some() {
                refuse(stringify!($name), status);
            }
            // SAFETY: the call is passed on unchanged.
            unsafe { real!($text as unsafe extern "C" fn(c_int) -> !)(status) }
        }
    )* };
}

other_exits! { _exit c"_exit" _Exit c"_Exit" quick_exit c"quick_exit" }

/// `std::process::exit` waits here forever if it finds the guard taken, by a process of another simulation that exits at
/// the same moment. The status is lost then. A test notices that the run differs, and repeats it alone.
/// If the guard is lost, the end of the program arrives here too, without its status.
///
/// # Safety
/// As for `pause(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C-unwind" fn pause() -> c_int {
    let is_guard_lost = IS_GUARD_LOST.load(Ordering::Acquire);

    match current() {
        Some(_) if is_guard_lost => refuse_exit_of_std(),
        Some(running) => unwind(&running, UNKNOWN),
        None if is_guard_lost => give_up(&refusal("process::exit")),
        // SAFETY: the function has no arguments.
        None => unsafe { real!(c"pause" as unsafe extern "C" fn() -> c_int)() },
    }
}

/// Lets the program exit again. `std::process::exit` admits one thread in the life of a program: it stores the address
/// of that thread's `errno` in a private `static`, and blocks all later callers, including the end of `main`.
///
/// Returns false if this thread does not hold the guard, or if the guard is not found.
fn release_guard() -> bool {
    static GUARD: OnceLock<usize> = OnceLock::new();
    // SAFETY: the function has no arguments.
    let own = unsafe { libc::__errno_location() } as usize;
    let Some(address) = GUARD.get().copied().or_else(|| find_variable(own)) else { return false };
    // SAFETY: the address is that of the guard, an atomic pointer that lives as long as the program. No other variable
    // holds the address of one thread's `errno`.
    let guard = unsafe { AtomicUsize::from_ptr(*GUARD.get_or_init(|| address) as *mut usize) };
    guard.compare_exchange(own, 0, Ordering::AcqRel, Ordering::Relaxed).is_ok()
}

/// The address of the `static` with this value. The kernel copies the memory, because other threads write to it.
fn find_variable(value: usize) -> Option<usize> {
    let memory = File::open("/proc/self/mem").ok()?;
    variables_of_std().into_iter().find_map(|range| {
        let mut bytes = vec![0; range.len()];
        memory.read_exact_at(&mut bytes, range.start as u64).ok()?;
        let at = bytes.as_chunks().0.iter().position(|word| usize::from_ne_bytes(*word) == value)?;
        Some(range.start + at * size_of::<usize>())
    })
}

/// The addresses of whole words in the writable segments of the file that contains the standard library.
fn variables_of_std() -> Vec<Range<usize>> {
    /// Returns 1, which ends the search, for the file with `std::process::exit`.
    unsafe extern "C" fn visit(file: *mut libc::dl_phdr_info, _: usize, found: *mut c_void) -> c_int {
        // SAFETY: the C library passes the description of a loaded file, whose headers stay mapped.
        let (base, headers) = unsafe {
            ((*file).dlpi_addr as usize, std::slice::from_raw_parts((*file).dlpi_phdr, (*file).dlpi_phnum.into()))
        };
        let segments = |flag: u32| {
            let wanted =
                headers.iter().filter(move |header| header.p_type == libc::PT_LOAD && header.p_flags & flag != 0);
            wanted.map(|header| base + header.p_vaddr as usize..base + (header.p_vaddr + header.p_memsz) as usize)
        };
        if !segments(libc::PF_X).any(|code| code.contains(&(std::process::exit as *const () as usize))) {
            return 0;
        }
        let word = size_of::<usize>();
        let words = segments(libc::PF_W).map(|range| range.start.next_multiple_of(word)..range.end / word * word);
        // SAFETY: the last argument is the list below, which nothing else uses during the call.
        unsafe { &mut *found.cast::<Vec<Range<usize>>>() }.extend(words);
        1
    }
    let mut found = Vec::new();
    // SAFETY: `visit` expects a list of this type.
    unsafe { libc::dl_iterate_phdr(Some(visit), (&raw mut found).cast()) };
    found
}
