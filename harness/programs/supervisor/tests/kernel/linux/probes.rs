//! Small programs that print what the kernel does. Their output must not depend on the speed of the machine.
#![allow(clippy::unwrap_used)]

use std::fs::{self, File};
use std::io::{self, IoSlice, Read, Write};
use std::mem::zeroed;
use std::net::UdpSocket;
use std::os::fd::AsRawFd;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::ptr::{null, null_mut};
use std::sync::Mutex;
use std::sync::atomic::{AtomicI32, Ordering::SeqCst};
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use libc::*;

pub const COMPARED: &[(&str, unsafe fn())] = named! {
    timeouts interrupted_calls signal_masks timers futexes robust_mutex large_transfers children exec_from_thread
    main_thread_exits_first locks_and_fifos spin_wait asynchronous_io terminal zeroed_range clock_state changed_mode
    terminal_in_epoll cpu_time spin_with_lock spin_for_each
};

const OTHERS: &[(&str, unsafe fn())] = named! {
    sources_of_chance unsupported_call connect_to_path endless_faults endless_calls
    timed_messages socket_options
};

const MOMENT: Duration = Duration::from_millis(5);
const MOMENT_SPEC: timespec = timespec { tv_sec: 0, tv_nsec: 5_000_000 };
const MOMENT_VALUE: timeval = timeval { tv_sec: 0, tv_usec: 5_000 };

static SIGNALS: AtomicI32 = AtomicI32::new(0);

pub fn run(name: &str) {
    let (_, probe) =
        COMPARED.iter().chain(OTHERS).chain(super::switches::PROBES).find(|(known, _)| *known == name).unwrap();
    // SAFETY: a probe needs a process of its own with one thread, because it forks and handles signals.
    unsafe { probe() }
}

/// Prints a call of the C library with its result.
macro_rules! show {
    ($call:expr) => {{
        let result = $call;
        let error = (result == -1).then(io::Error::last_os_error);
        println!("{} = {result} {error:?}", stringify!($call));
    }};
}

unsafe fn count_signals(signal: c_int, flags: c_int) {
    extern "C" fn count(_: c_int) {
        SIGNALS.fetch_add(1, SeqCst);
    }

    sigaction(
        signal,
        &sigaction { sa_sigaction: count as *const () as usize, sa_flags: flags, ..zeroed() },
        null_mut(),
    );
}

unsafe fn block_signal(signal: c_int) -> sigset_t {
    let mut set = zeroed();
    sigaddset(&mut set, signal);
    sigprocmask(SIG_BLOCK, &set, null_mut());
    set
}

unsafe fn in_child(act: impl FnOnce()) -> pid_t {
    let child = fork();
    if child == 0 {
        act();
        _exit(7);
    }
    child
}

unsafe fn status_of(child: pid_t) -> c_int {
    let mut status = 0;
    assert_eq!(waitpid(child, &mut status, 0), child);
    status
}

unsafe fn shared_memory<T>() -> *mut T {
    mmap(null_mut(), size_of::<T>(), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0).cast()
}

unsafe fn timeouts() {
    let start = Instant::now();
    let (mut quiet, _peer) = UnixStream::pair().unwrap();

    let mut interest = pollfd { fd: quiet.as_raw_fd(), events: POLLIN, revents: -1 };
    show!(poll(&mut interest, 1, 5));
    show!(interest.revents);
    show!(ppoll(&mut interest, 1, &MOMENT_SPEC, &zeroed()));
    show!(epoll_wait(epoll_create1(0), &mut zeroed(), 1, 5));

    let mut set = zeroed();
    let mut remaining = MOMENT_VALUE;
    FD_SET(interest.fd, &mut set);
    show!(select(interest.fd + 1, &mut set, null_mut(), null_mut(), &mut remaining));
    println!("{} {}", FD_ISSET(interest.fd, &set), remaining.tv_usec);

    show!(sigtimedwait(&block_signal(SIGUSR1), null_mut(), &MOMENT_SPEC));
    show!(syscall(SYS_futex, &0, FUTEX_WAIT, 0, &MOMENT_SPEC));
    quiet.set_read_timeout(Some(MOMENT)).unwrap();
    println!("{:?}", quiet.read(&mut [0]));

    assert!(start.elapsed() >= 6 * MOMENT);
    while start.elapsed() < 8 * MOMENT {}
}

unsafe fn interrupted_calls() {
    let (mut reader, mut writer) = io::pipe().unwrap();
    count_signals(SIGALRM, 0);
    syscall(SYS_setitimer, ITIMER_REAL, &[MOMENT_VALUE; 2], 0_usize);

    println!("{:?}", reader.read(&mut [0]));
    show!(syscall(SYS_futex, &0, FUTEX_WAIT, 0, 0_usize));
    let (_unread, mut full) = io::pipe().unwrap();
    println!("{:?}", full.write(&vec![0; 1 << 20]).map(|length| length < 1 << 20));

    count_signals(SIGALRM, SA_RESTART);
    let mut remaining = zeroed();
    show!(nanosleep(&timespec { tv_sec: 1_500, tv_nsec: 0 }, &mut remaining));
    show!(remaining.tv_sec / 1_000);
    show!(poll(null_mut(), 0, -1));
    show!(pause());

    in_child(|| {
        thread::sleep(4 * MOMENT);
        writer.write_all(b"x").unwrap();
    });
    println!("{:?}", reader.read(&mut [0]));
}

unsafe fn signal_masks() {
    count_signals(SIGUSR1, 0);
    let set = block_signal(SIGUSR1);

    raise(SIGUSR1);
    show!(sigsuspend(&zeroed()));
    raise(SIGUSR1);
    show!(ppoll(null_mut(), 0, null(), &zeroed()));
    show!(SIGNALS.load(SeqCst));

    let epoll = epoll_create1(0);
    epoll_ctl(epoll, EPOLL_CTL_ADD, signalfd(-1, &set, 0), &mut epoll_event { events: EPOLLIN as u32, u64: 0 });
    in_child(|| {
        thread::sleep(MOMENT);
        kill(getppid(), SIGUSR1);
    });
    show!(epoll_wait(epoll, &mut zeroed(), 1, -1));
    show!(sigwaitinfo(&set, null_mut()));
}

unsafe fn timers() {
    let periodic = itimerspec { it_interval: MOMENT_SPEC, it_value: MOMENT_SPEC };
    alarm(1_500);
    println!("{}", alarm(0) / 1_000);

    let original = timerfd_create(CLOCK_MONOTONIC, 0);
    show!(timerfd_settime(original, 0, &periodic, null_mut()));
    let file = dup(original);
    close(original);

    let mut expirations = 0_u64;
    show!(read(file, (&raw mut expirations).cast(), 8));
    thread::sleep(4 * MOMENT);
    show!(poll(&mut pollfd { fd: file, events: POLLIN, revents: 0 }, 1, -1));
    show!(read(file, (&raw mut expirations).cast(), 8));
    assert!(expirations >= 3);

    let set = block_signal(SIGALRM);
    let mut timer = zeroed();
    let mut info = zeroed();
    show!(timer_create(CLOCK_REALTIME, null_mut(), &mut timer));
    show!(timer_settime(timer, 0, &periodic, null_mut()));
    show!(sigwaitinfo(&set, &mut info));
    show!(info.si_code);
    show!(timer_delete(timer));
}

unsafe fn futexes() {
    let first = shared_memory::<i32>();
    let second = shared_memory::<i32>();
    show!(syscall(SYS_futex, first, FUTEX_WAIT, 1, 0_usize));

    let child = in_child(|| assert_eq!(syscall(SYS_futex, first, FUTEX_WAIT, 0, 0_usize), 0));
    while syscall(SYS_futex, first, FUTEX_CMP_REQUEUE, 0, 1_usize, second, 0) == 0 {
        sched_yield();
    }

    show!(syscall(SYS_futex, first, FUTEX_WAKE, 1));
    show!(syscall(SYS_futex, first, FUTEX_WAKE_OP, 1, 1_usize, second, FUTEX_OP(FUTEX_OP_ADD, 5, FUTEX_OP_CMP_EQ, 0)));
    show!(*second);
    show!(status_of(child));
}

unsafe fn robust_mutex() {
    let mutex = shared_memory();
    let mut attributes = zeroed();
    pthread_mutexattr_setpshared(&mut attributes, PTHREAD_PROCESS_SHARED);
    pthread_mutexattr_setrobust(&mut attributes, PTHREAD_MUTEX_ROBUST);
    pthread_mutex_init(mutex, &attributes);

    let (mut reader, mut writer) = io::pipe().unwrap();
    in_child(|| {
        pthread_mutex_lock(mutex);
        writer.write_all(b"x").unwrap();
        thread::sleep(MOMENT);
    });

    reader.read_exact(&mut [0]).unwrap();
    show!(pthread_mutex_lock(mutex));
}

unsafe fn large_transfers() {
    let (mut sender, receiver) = UnixStream::pair().unwrap();
    let bytes: Vec<u8> = (0..500_000).map(|number| (number % 251) as u8).collect();
    let expected = bytes.repeat(2);
    let writer = thread::spawn(move || sender.write_vectored(&[IoSlice::new(&bytes); 2]));

    let mut received = vec![0_u8; expected.len()];
    show!(recv(receiver.as_raw_fd(), received.as_mut_ptr().cast(), received.len(), MSG_WAITALL));
    println!("{:?} {}", writer.join().unwrap(), received == expected);
}

unsafe fn children() {
    println!("{:?}", Command::new("/bin/sh").args(["-c", "yes | head -n 1; exit 2"]).output());
    println!("{:?}", Command::new("/missing").status());
    show!(status_of(in_child(|| _ = raise(SIGKILL))));

    for signal in [SIGTERM, SIGKILL] {
        let child = in_child(|| _ = thread::spawn(|| pause()).join());
        let pidfd = syscall(SYS_pidfd_open, child, 0) as c_int;
        thread::sleep(MOMENT);

        show!(kill(child, SIGSTOP));
        show!(kill(child, SIGCONT));
        show!(syscall(SYS_pidfd_send_signal, pidfd, signal, 0_usize, 0));
        show!(poll(&mut pollfd { fd: pidfd, events: POLLIN, revents: 0 }, 1, -1));
        show!(status_of(child));
    }
    show!(wait(null_mut()));
}

unsafe fn exec_from_thread() {
    thread::spawn(|| pause());
    _ = thread::spawn(|| Command::new("/bin/sh").args(["-c", "echo replaced"]).exec()).join();
}

unsafe fn main_thread_exits_first() {
    let main = pthread_self();
    thread::spawn(move || show!(pthread_join(main, null_mut())));

    thread::sleep(MOMENT);
    syscall(SYS_exit, 0);
}

unsafe fn locks_and_fifos() {
    let lock = File::create("lock").unwrap();
    lock.lock().unwrap();
    mkfifo(c"fifo".as_ptr(), 0o600);

    let child = in_child(|| {
        File::open("lock").unwrap().lock().unwrap();
        println!("locked");
        fs::write("fifo", "through the FIFO").unwrap();
    });

    thread::sleep(MOMENT);
    println!("unlocking");
    lock.unlock().unwrap();
    println!("{:?}", fs::read_to_string("fifo"));
    show!(status_of(child));
}

fn spin_with_lock() {
    static IS_STOPPED: Mutex<bool> = Mutex::new(false);

    thread::spawn(|| {
        thread::sleep(MOMENT);
        *IS_STOPPED.lock().unwrap() = true;
    });
    // Most of the loop holds the lock.
    while let Ok(is_stopped) = IS_STOPPED.lock()
        && !*is_stopped
    {
        (0..10).for_each(|_| std::hint::spin_loop());
    }
    println!("stopped");
}

/// As InnoDB starts its threads.
fn spin_for_each() {
    static TURN: AtomicI32 = AtomicI32::new(0);
    const THREADS: i32 = 16;

    for number in 0..THREADS {
        thread::spawn(move || {
            while TURN.load(SeqCst) != 2 * number + 1 {
                thread::sleep(MOMENT / 5);
            }
            TURN.fetch_add(1, SeqCst);
        });
    }
    for number in 1..=THREADS {
        TURN.fetch_add(1, SeqCst);
        while TURN.load(SeqCst) != 2 * number {
            std::hint::spin_loop();
        }
    }
    println!("{TURN:?}");
}

fn spin_wait() {
    static VALUE: AtomicI32 = AtomicI32::new(0);
    thread::spawn(|| VALUE.store(1, SeqCst));

    while VALUE.load(SeqCst) == 0 {
        std::hint::spin_loop();
    }
    println!("{VALUE:?}");
}

unsafe fn changed_mode() {
    let descriptor = memfd_create(c"heartbeat".as_ptr(), 0);
    let path = format!("/proc/self/fd/{descriptor}");
    let times = || {
        let status = fs::metadata(&path).unwrap();
        [(status.ctime(), status.ctime_nsec()), (status.mtime(), status.mtime_nsec())]
    };
    let [changed, modified] = times();

    // Longer than a tick of the kernel's coarse clock.
    thread::sleep(4 * MOMENT);
    show!(fchmod(descriptor, 0o600));
    println!("changed: {}, modified: {}", times()[0] > changed, times()[1] > modified);
    show!(fchmod(-1, 0o600));
    show!(chmod(c"/missing".as_ptr(), 0o600));
}

unsafe fn sources_of_chance() {
    let mut bytes = [0_u8; 16];
    File::open("/dev/urandom").unwrap().read_exact(&mut bytes[8..]).unwrap();
    getrandom(bytes.as_mut_ptr().cast(), 8, 0);
    println!("{bytes:?} {:?} {:p}", *(getauxval(AT_RANDOM) as *const [u8; 16]), &bytes);
    println!("{:?} {:?} {} {}", Instant::now(), SystemTime::now(), std::arch::x86_64::_rdtsc(), times(null_mut()));

    for name in ["self/stat", "self/status", "self/statm", "stat", "uptime", "meminfo", "sys/kernel/random/uuid"] {
        println!("{}", fs::read_to_string(format!("/proc/{name}")).unwrap());
    }

    for path in ["/proc/self/fd/0", "/proc/self/stat", "/dev/shm", "/etc/hosts", "."] {
        let status = fs::metadata(path).unwrap();
        println!("{} {} {:?} {}", status.dev(), status.ino(), status.modified(), status.ctime_nsec());
    }
    assert_eq!(thread::available_parallelism().unwrap().get(), 1);
}

unsafe fn unsupported_call() {
    syscall(SYS_bpf, -1, 0_usize, 0);
}

fn connect_to_path() {
    let connected = UnixStream::connect(std::env::args().next_back().unwrap());
    println!("{:?}", connected.map(drop).map_err(|error| error.kind()));
}

unsafe fn endless_faults() {
    count_signals(SIGSEGV, 0);
    mmap(null_mut(), 1, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0).cast::<u8>().write_volatile(1);
}

fn endless_calls() {
    loop {
        _ = Instant::now();
    }
}

fn timed_messages() {
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let own_address = socket.local_addr().unwrap();
    let start = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_millis();

    for _ in 0..3 {
        assert_eq!(socket.send_to(b"text", own_address).unwrap(), 4);
        print!("{} ", SystemTime::UNIX_EPOCH.elapsed().unwrap().as_millis() - start);
    }
}

unsafe fn socket_options() {
    let socket = socket(AF_INET, SOCK_DGRAM, 0);
    let set = |level, name, value: c_int| setsockopt(socket, level, name, (&raw const value).cast(), 4);

    assert_eq!(set(IPPROTO_IP, IP_RECVERR, 1), 0);
    assert_eq!(set(IPPROTO_UDP, UDP_GRO, 1), -1);
    assert_eq!(set(IPPROTO_IP, IP_TRANSPARENT, 0), 0);
    set(IPPROTO_IP, IP_TRANSPARENT, 1);
}

unsafe fn asynchronous_io() {
    const WRITE: u64 = 1;
    const NOTIFIES: u64 = 1;

    let file = File::options().read(true).write(true).create_new(true).open("aio").unwrap();
    let counter = eventfd(0, 0);
    let mut context = 0_u64;
    show!(syscall(SYS_io_setup, 4, &raw mut context));

    let mut buffer = *b"text";
    for (operation, offset) in [(WRITE, 2), (0, 4), (0, 9)] {
        let operation_and_file = operation | (file.as_raw_fd() as u64) << 32;
        let notification = NOTIFIES | (counter as u64) << 32;
        let request = [7, 0, operation_and_file, buffer.as_mut_ptr() as u64, 4, offset, 0, notification];
        show!(syscall(SYS_io_submit, context, 1, [request.as_ptr()].as_ptr()));

        let mut event = [0_i64; 4];
        let mut ended = 0_u64;
        show!(syscall(SYS_io_getevents, context, 1, 1, event.as_mut_ptr(), 0));
        show!(read(counter, (&raw mut ended).cast(), 8));
        println!("{} {} {ended} {buffer:?}", event[0], event[2]);
    }

    show!(syscall(SYS_io_getevents, context, 1, 1, [0_i64; 4].as_mut_ptr(), &MOMENT_SPEC));

    // The end of a context wakes a thread that waits for its events.
    let waiter = std::thread::spawn(move || syscall(SYS_io_getevents, context, 1, 1, [0_i64; 4].as_mut_ptr(), 0));
    std::thread::sleep(std::time::Duration::from_millis(20));
    show!(syscall(SYS_io_destroy, context));
    println!("{}", waiter.join().unwrap());
    show!(syscall(SYS_io_destroy, context));
}

/// The output is larger than the buffers of a terminal.
unsafe fn terminal() {
    use std::os::fd::FromRawFd;

    let (mut controller, mut terminal) = (0, 0);
    show!(openpty(&raw mut controller, &raw mut terminal, null_mut(), null(), null()));
    let (mut controller, mut terminal) = (File::from_raw_fd(controller), File::from_raw_fd(terminal));

    let reader = thread::spawn(move || controller.read_exact(&mut [0; 100_000]).map(|()| controller));
    println!("{:?}", terminal.write(&[b'x'; 100_000]));
    println!("{}", reader.join().unwrap().is_ok());
}

/// Each byte arrives before the timeout. Unlike `poll`, an epoll does not wait for the worker that moves the byte.
unsafe fn terminal_in_epoll() {
    let mut controller = 0;
    let mut terminal = 0;
    show!(openpty(&raw mut controller, &raw mut terminal, null_mut(), null(), null()));

    let epoll = epoll_create1(0);
    let mut event = epoll_event { events: EPOLLIN as u32, u64: 0 };
    show!(epoll_ctl(epoll, EPOLL_CTL_ADD, controller, &raw mut event));

    let mut timeouts = 0;
    for _ in 0..1_000 {
        write(terminal, b"x".as_ptr().cast(), 1);
        timeouts += u32::from(epoll_wait(epoll, &raw mut event, 1, 60_000) == 0);
        read(controller, [0_u8].as_mut_ptr().cast(), 1);
    }
    println!("{timeouts} timeouts");
}

unsafe fn zeroed_range() {
    fs::write("zeroed", [1; 6]).unwrap();
    let file = File::options().write(true).open("zeroed").unwrap();

    show!(fallocate(file.as_raw_fd(), FALLOC_FL_ZERO_RANGE | FALLOC_FL_KEEP_SIZE, 1, 2));
    show!(fallocate(file.as_raw_fd(), FALLOC_FL_ZERO_RANGE, 5, 3));
    println!("{:?}", fs::read("zeroed").unwrap());
}

unsafe fn cpu_time() {
    let read = || {
        let mut time: timespec = zeroed();
        clock_gettime(CLOCK_THREAD_CPUTIME_ID, &mut time);
        (time.tv_sec, time.tv_nsec)
    };

    let mut advances = 0;
    for _ in 0..100 {
        let earlier = read();
        advances += usize::from(read() > earlier);
    }
    println!("most pairs of readings differ: {}", advances > 50);
}

unsafe fn clock_state() {
    let mut state: timex = zeroed();
    let is_read = adjtimex(&raw mut state) >= 0;

    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs() as i64;
    println!("{is_read} {}", (now - state.time.tv_sec).abs() < 60);
}
