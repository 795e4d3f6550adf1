//! Each simulated machine has a process of its own, which `exit` ends. The buffers of callers are used as C allows.
#![cfg(all(target_os = "linux", target_env = "gnu", target_pointer_width = "64"))]

use std::cell::{Cell, RefCell};
use std::mem::MaybeUninit;
use std::os::fd::AsRawFd;
use std::os::unix::net::UnixStream;
use std::panic::catch_unwind;
use std::time::Duration;

use shakedown_machine::{Answers, Network, Process, Simulating, Socket, apart, simulate, start_process};

thread_local! {
    static MACHINE: Cell<usize> = const { Cell::new(0) };
    static UPTIME: Cell<Duration> = const { Cell::new(Duration::ZERO) };
    static REPORTS: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

#[derive(Debug)]
struct OnlyUnix;

impl Network for OnlyUnix {
    fn socket(&self, _: bool) -> Option<Box<dyn Socket>> {
        None
    }

    fn wakes_tasks(&self) {}
}

static ANSWERS: Answers = Answers {
    uptime: || UPTIME.get(),
    date: || UPTIME.get(),
    sleep: |_| {},
    pass: |duration| UPTIME.set(UPTIME.get() + duration),
    random: |bytes| bytes.fill(7),
    opens: |_| {},
    files: || None,
    network: || Some(&OnlyUnix),
    address: |_| None,
    owner: || MACHINE.get(),
};

fn two_machines() -> Simulating {
    let simulating = simulate(&ANSWERS);
    for machine in [0, 1] {
        let exits = |status| REPORTS.with_borrow_mut(|reports| reports.push(format!("exit {status}")));
        let is_refused = |what: &str| REPORTS.with_borrow_mut(|reports| reports.push(what.to_owned()));
        let mut process = Process::new(format!("m{machine}"), exits, is_refused);
        process.variables.push(("MACHINE".to_owned(), machine.to_string()));
        start_process(machine, process);
    }
    simulating
}

#[test]
fn exit_unwinds_and_can_be_called_again_from_any_thread() {
    let exit_twice = || {
        let _simulating = two_machines();
        for status in [3, 0] {
            assert!(catch_unwind(|| std::process::exit(status)).is_err());
        }
        REPORTS.take()
    };
    for _ in 0..2 {
        assert_eq!(apart(exit_twice), Ok(vec!["exit 3".to_owned(), "exit 0".to_owned()]));
    }
}

/// Without a free descriptor, the search for the guard fails as it does with an unknown standard library.
fn hide_the_guard_of_exit() {
    // SAFETY: the address is that of a living limit.
    assert_eq!(unsafe { libc::setrlimit(libc::RLIMIT_NOFILE, &libc::rlimit { rlim_cur: 0, rlim_max: 0 }) }, 0);
}

fn assert_exit_is_refused(is_in_thread: bool) {
    let ended = apart(|| {
        let _simulating = two_machines();
        if is_in_thread {
            _ = std::thread::spawn(|| std::process::exit(0)).join();
        } else {
            std::process::exit(0);
        }
    });

    assert!(ended.is_err_and(|why| why.starts_with("process::exit can't be simulated with this version of Rust")));
}

/// The guard stays taken, so this test runs in a program of its own.
#[test]
fn exit_with_an_unknown_guard_ends_only_its_simulation() {
    const FIRST_EXIT: &str = "FIRST_EXIT";

    if let Ok(place) = std::env::var(FIRST_EXIT) {
        hide_the_guard_of_exit();
        assert_exit_is_refused(place == "thread");
        assert_exit_is_refused(place != "thread");
        variables_numbers_and_names_belong_to_one_machine();
        return;
    }

    for place in ["task", "thread"] {
        let mut program = std::process::Command::new(std::env::current_exe().expect("it runs"));
        let output = program.arg("exit_with_an_unknown_guard").env(FIRST_EXIT, place).output().expect("it starts");

        assert!(String::from_utf8_lossy(&output.stdout).contains("ok. 1 passed"), "{output:?}");
        assert!(String::from_utf8_lossy(&output.stderr).contains("process::exit can't be simulated"), "{output:?}");
        assert_eq!(output.status.code(), Some(101));
    }
}

#[test]
fn variables_numbers_and_names_belong_to_one_machine() {
    let (real, simulating) = (std::process::id(), two_machines());
    // SAFETY: it changes only the variables of the simulated process.
    unsafe { std::env::remove_var("PATH") };
    let identity = |machine| {
        MACHINE.set(machine);
        let mut name = [1_u8; 8];
        // SAFETY: the length is that of the array.
        assert_eq!(unsafe { libc::gethostname(name.as_mut_ptr().cast(), name.len()) }, 0);
        (std::env::var("MACHINE").ok(), std::env::var_os("PATH").is_some(), name[..3].to_vec(), std::process::id())
    };
    let (first, second) = (identity(0), identity(1));
    assert_eq!(first, (Some("0".to_owned()), false, b"m0\0".to_vec(), first.3));
    assert_eq!(second, (Some("1".to_owned()), true, b"m1\0".to_vec(), first.3 + 1));
    drop(simulating);
    assert!(std::process::id() == real && first.3 != real && std::env::var_os("MACHINE").is_none());
}

#[test]
fn other_programs_are_refused_by_name() {
    let _simulating = two_machines();
    assert!(std::process::Command::new("true").status().is_err());
    _ = std::os::unix::process::CommandExt::exec(&mut std::process::Command::new("false"));
    assert_eq!(
        REPORTS.take(),
        ["posix_spawnp", "execvp"].map(|name| format!("{name}: a node can't start or signal other programs"))
    );
}

/// valgrind reports a byte that is returned without being written.
#[test]
fn a_shared_mapping_of_a_simulated_file_is_refused_by_name() {
    const SIMULATED_FILE: i32 = 0x4000_0000;

    let _simulating = two_machines();
    // SAFETY: the call asks for new memory, and fails.
    let mapped = unsafe { libc::mmap64(std::ptr::null_mut(), 1, libc::PROT_READ, libc::MAP_SHARED, SIMULATED_FILE, 0) };
    assert_eq!(mapped, libc::MAP_FAILED);
    assert!(REPORTS.take()[0].starts_with("mmap: "));
}

#[test]
fn reads_fill_only_what_they_report() {
    let _simulating = two_machines();
    let (one, other) = UnixStream::pair().expect("Unix sockets are simulated");
    let (mut fresh, mut used, mut counter) =
        (MaybeUninit::<[u8; 8]>::uninit(), [9_u8; 4], MaybeUninit::<u64>::uninit());
    // SAFETY: each length is that of its buffer, an empty vector may be null, and only reported bytes are read.
    unsafe {
        assert_eq!(libc::writev(one.as_raw_fd(), std::ptr::null(), 0), 0);
        assert_eq!(libc::readv(other.as_raw_fd(), std::ptr::null(), 0), 0);
        assert_eq!(libc::write(one.as_raw_fd(), c"ab".as_ptr().cast(), 2), 2);
        assert_eq!(libc::recv(other.as_raw_fd(), fresh.as_mut_ptr().cast(), 8, libc::MSG_PEEK), 2);
        assert_eq!(fresh.as_ptr().cast::<[u8; 2]>().read(), *b"ab");
        assert_eq!(libc::read(other.as_raw_fd(), used.as_mut_ptr().cast(), 4), 2);
        assert_eq!(libc::read(libc::eventfd(0, 0), counter.as_mut_ptr().cast(), 8), 8);
        assert_eq!(counter.assume_init(), 1);
    }
    assert_eq!(used, [b'a', b'b', 9, 9]);
}

#[test]
fn a_simulation_that_waits_forever_is_abandoned() {
    let stuck = apart(|| {
        let _simulating = two_machines();
        let endless = || {
            loop {
                std::thread::sleep(Duration::from_secs(1));
            }
        };
        std::thread::spawn(endless).join().is_ok()
    });
    assert!(stuck.is_err_and(|why| why.contains("it waits for a thread that never ends")));
}

#[test]
fn a_thread_that_may_still_borrow_keeps_apart_from_returning() {
    const NAME: &str = "a_thread_that_may_still_borrow_keeps_apart_from_returning";
    if std::env::var_os(NAME).is_none() {
        let mut child = std::process::Command::new(std::env::current_exe().unwrap());
        let ended = child.args([NAME, "--nocapture"]).env(NAME, "1").output().unwrap();
        assert!(!ended.status.success() && String::from_utf8_lossy(&ended.stderr).contains("never ends"), "{ended:?}");
        return;
    }

    let borrowed = Duration::from_secs(1);
    let endless = || loop {
        std::thread::sleep(borrowed);
    };
    _ = apart(|| {
        std::thread::scope(|scope| {
            scope.spawn(endless);
            let _simulating = two_machines();
            scope.spawn(endless).join().is_ok()
        })
    });
}
