//! The standard library gets its answers from the simulation of its thread, and other threads get the real ones.
#![cfg(all(target_os = "linux", target_env = "gnu"))]

use std::cell::{Cell, RefCell};
use std::hash::{BuildHasher, RandomState};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::thread;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use shakedown_machine::{Answers, Opened, simulate, unsimulated};

thread_local! {
    static UPTIME: Cell<Duration> = const { Cell::new(Duration::from_secs(9)) };
    static MACHINE: Cell<usize> = const { Cell::new(0) };
    static FILES: RefCell<Vec<PathBuf>> = const { RefCell::new(Vec::new()) };
}

static ANSWERS: Answers = Answers {
    uptime: || UPTIME.get(),
    date: || Duration::from_secs(1_000_000_000) + UPTIME.get(),
    sleep: |duration| UPTIME.set(UPTIME.get() + duration),
    pass: |duration| UPTIME.set(UPTIME.get() + duration),
    random: |bytes| bytes.fill(7),
    opens: |opened| match opened {
        Opened::File(path) => FILES.with_borrow_mut(|files| files.push(path.to_owned())),
        Opened::Socket => {}
    },
    files: || None,
    network: || None,
    address: |_| None,
    owner: || MACHINE.get(),
};

#[test]
fn clocks_and_sleeps_are_simulated() {
    let real = (Instant::now(), SystemTime::now());
    let simulating = simulate(&ANSWERS);
    assert_eq!(SystemTime::now(), UNIX_EPOCH + Duration::from_secs(1_000_000_009));
    let begun = Instant::now();
    thread::sleep(Duration::from_secs(3_600));
    assert_eq!(begun.elapsed(), Duration::from_secs(3_600));
    drop(simulating);
    assert!(real.0.elapsed() < Duration::from_secs(3_600) && SystemTime::now() >= real.1);
}

#[test]
fn each_new_thread_gets_the_same_maps() {
    let hash = || {
        let _simulating = simulate(&ANSWERS);
        RandomState::new().hash_one(5)
    };
    let [first, second] = [0, 1].map(|_| thread::spawn(hash).join().expect("it hashes"));
    assert_eq!(first, second);
    let real = thread::spawn(|| RandomState::new().hash_one(5)).join().expect("it hashes");
    assert_ne!(first, real);
}

#[test]
fn files_opened_for_writing_are_reported() {
    let simulating = simulate(&ANSWERS);
    _ = std::fs::write("/no/such/file", "");
    _ = std::fs::read("/no/file/to/read");
    drop(simulating);
    _ = std::fs::write("/no/other/file", "");
    assert_eq!(FILES.take(), [PathBuf::from("/no/such/file")]);
}

/// The order in which threads take a lock, wait for a time and send their results.
fn order_of_threads() -> Vec<(u32, Duration)> {
    let _simulating = simulate(&ANSWERS);
    let (send, results) = mpsc::channel();
    let begun = Instant::now();
    let workers: Vec<_> = (0..8)
        .map(|number| {
            let send = send.clone();
            thread::spawn(move || {
                thread::sleep(Duration::from_secs(u64::from(number % 3)));
                for _ in 0..3 {
                    send.send((number, begun.elapsed())).expect("the receiver exists");
                    thread::yield_now();
                }
            })
        })
        .collect();
    drop(send);
    let order = results.iter().collect();
    workers.into_iter().for_each(|worker| worker.join().expect("it ends"));
    order
}

#[test]
fn threads_take_turns_in_the_same_order() {
    let orders: Vec<_> = (0..20).map(|_| thread::spawn(order_of_threads).join().expect("it ends")).collect();
    assert_eq!(orders[0].len(), 24);
    assert!(orders.iter().all(|order| *order == orders[0]), "{orders:?}");
    let latest = orders[0].iter().map(|(_, time)| *time).max();
    assert_eq!(latest, Some(Duration::from_secs(2)));
}

#[test]
fn threads_read_the_clock_of_their_machine() {
    let _simulating = simulate(&ANSWERS);
    let (send, times) = mpsc::channel();
    let begun = Instant::now();
    thread::spawn(move || {
        thread::sleep(Duration::from_secs(5));
        while send.send(begun.elapsed()).is_ok() {
            thread::sleep(Duration::from_secs(1));
        }
    });
    for (machine, uptime) in [(0, 9), (1, 100), (0, 14), (1, 101), (0, 15)] {
        MACHINE.set(machine);
        UPTIME.set(Duration::from_secs(uptime));
        shakedown_machine::run_threads();
    }
    assert_eq!(times.try_iter().collect::<Vec<_>>(), [5, 6].map(Duration::from_secs));
}

#[test]
fn a_busy_wait_in_a_thread_ends() {
    let wait = || {
        let _simulating = simulate(&ANSWERS);
        let busy = || {
            let begun = Instant::now();
            while begun.elapsed() < Duration::from_millis(5) {}
            begun.elapsed()
        };
        thread::spawn(busy).join().expect("it ends")
    };
    assert_eq!(thread::spawn(wait).join().expect("it ends"), Duration::from_millis(5));
}

/// A thread outside the simulation that holds a lock until the test's thread is blocked on it.
struct Holder {
    lock: &'static Mutex<()>,
    is_wanted: Arc<AtomicBool>,
    thread: thread::JoinHandle<()>,
}

impl Holder {
    fn new(lock: &'static Mutex<()>) -> Holder {
        let waiter = std::fs::canonicalize("/proc/thread-self/status").expect("Linux describes its threads");
        let is_wanted = Arc::new(AtomicBool::new(false));
        let (send, is_held) = mpsc::channel();

        let wanted = Arc::clone(&is_wanted);
        let thread = thread::spawn(move || {
            let _held = lock.lock();
            send.send(()).expect("the receiver exists");
            while !wanted.load(Ordering::SeqCst) || !is_blocked(&waiter) {
                thread::sleep(Duration::from_millis(1));
            }
        });

        is_held.recv().expect("it holds the lock");
        Holder { lock, is_wanted, thread }
    }

    fn wait_for_lock(&self) {
        assert!(self.lock.try_lock().is_err(), "the lock is not contended");
        self.is_wanted.store(true, Ordering::SeqCst);
        drop(self.lock.lock());
    }
}

fn is_blocked(status: &Path) -> bool {
    std::fs::read_to_string(status).expect("the thread exists").contains("State:\tS")
}

#[test]
fn unsimulated_code_waits_in_real_time() {
    static SHARED: Mutex<()> = Mutex::new(());
    let other = Holder::new(&SHARED);
    let simulating = simulate(&ANSWERS);
    let begun = Instant::now();
    thread::spawn(|| thread::sleep(Duration::from_secs(1)));
    unsimulated(|| other.wait_for_lock());
    assert_eq!(begun.elapsed(), Duration::ZERO);
    drop(simulating);
    other.thread.join().expect("it ends");
}

#[test]
fn waiting_for_a_lock_of_the_whole_program_keeps_the_turn() {
    static SHARED: Mutex<()> = Mutex::new(());
    let other = Holder::new(&SHARED);
    let simulating = simulate(&ANSWERS);
    let (send, turns) = mpsc::channel();
    let waiting = thread::spawn(move || send.send(()));
    other.wait_for_lock();
    assert!(turns.try_recv().is_err(), "the other thread had a turn");
    waiting.join().expect("it ends").expect("the receiver exists");
    drop(simulating);
    other.thread.join().expect("it ends");
}

#[test]
fn losing_such_a_lock_to_a_third_thread_keeps_the_turn() {
    // The futex of a `Mutex`, whose waiter is woken but finds it taken again.
    const CONTENDED: u32 = 2;
    static LOCK: AtomicU32 = AtomicU32::new(CONTENDED);
    // SAFETY: the address is that of a living atomic, and no timeout is given.
    let futex = |operation: i32, value: u32| unsafe {
        libc::syscall(libc::SYS_futex, &raw const LOCK, operation, value, 0_usize)
    };

    let other = thread::spawn(move || {
        while futex(libc::FUTEX_WAKE, 1) == 0 {
            thread::sleep(Duration::from_millis(1));
        }
        thread::sleep(Duration::from_millis(5));
        LOCK.store(0, Ordering::SeqCst);
        futex(libc::FUTEX_WAKE, 1);
    });

    let simulating = simulate(&ANSWERS);
    let (send, turns) = mpsc::channel();
    let waiting = thread::spawn(move || send.send(()));
    futex(libc::FUTEX_WAIT, CONTENDED);
    assert!(turns.try_recv().is_err(), "the other thread had a turn");

    waiting.join().expect("it ends").expect("the receiver exists");
    drop(simulating);
    other.join().expect("it ends");
}

#[test]
fn values_of_a_thread_are_dropped_in_its_turn() {
    struct Last(mpsc::Sender<Instant>);
    impl Drop for Last {
        fn drop(&mut self) {
            thread::sleep(Duration::from_secs(2));
            self.0.send(Instant::now()).expect("the receiver exists");
        }
    }
    thread_local! { static LAST: RefCell<Option<Last>> = const { RefCell::new(None) } }
    let _simulating = simulate(&ANSWERS);
    let (send, dropped) = mpsc::channel();
    let begun = Instant::now();
    thread::spawn(|| LAST.set(Some(Last(send)))).join().expect("it ends");
    let time = dropped.try_recv().expect("the value is dropped before the thread ends");
    assert_eq!(time - begun, Duration::from_secs(2));
}

#[test]
fn blocked_threads_end_with_the_simulation() {
    let simulate_one = || {
        let _simulating = simulate(&ANSWERS);
        let (send, results) = mpsc::channel::<u32>();
        thread::spawn(move || results.recv());
        thread::spawn(|| {
            loop {
                thread::sleep(Duration::from_secs(1));
            }
        });
        shakedown_machine::run_threads();
        std::mem::forget(send);
    };
    for _ in 0..50 {
        thread::spawn(simulate_one).join().expect("it ends");
    }
}
