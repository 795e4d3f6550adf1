//! The interface for a simulation that acts as the kernel: it knows the state of each socket, and decides when a
//! process runs.

use std::io;
use std::task::Waker;
use std::time::Duration;

use crate::platform;

/// The calls of a [`Socket`](crate::Socket) whose state is known without polling it.
pub trait KernelSocket {
    /// Sets the waker that announces every later change of the status.
    fn watch(&self, waker: Waker);

    fn status(&self) -> Status;

    fn configure(&self, options: Options);

    /// Sets the number of connections that may wait for `accept`.
    fn set_backlog(&self, backlog: usize);

    fn take_error(&self) -> Option<io::Error>;

    /// Makes reads return 0 instead of waiting.
    fn shut_down_reading(&self) -> io::Result<()>;
}

/// The state of a socket, as `epoll` and `FIONREAD` report it.
#[derive(Clone, Copy, Debug, Default)]
pub struct Status {
    pub is_stream: bool,
    pub is_readable: bool,
    pub is_writable: bool,
    pub is_read_closed: bool,
    pub is_write_closed: bool,
    pub has_error: bool,
    pub unread_bytes: usize,
}

/// The socket options that have an effect. `socket(7)` and `tcp(7)` describe them.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    pub keepalive: Option<Keepalive>,
    pub user_timeout_ms: Option<u64>,
    pub syn_retries: u32,
    /// `None` lets the buffer grow with the traffic.
    pub send_buffer: Option<usize>,
    pub receive_buffer: Option<usize>,
    /// `SO_LINGER` with a time of zero.
    pub resets_on_close: bool,
    pub reuses_port: bool,
    pub reuses_address: bool,
}

impl Options {
    /// The defaults of Linux.
    pub const DEFAULT: Options = Options {
        keepalive: None,
        user_timeout_ms: None,
        syn_retries: 6,
        send_buffer: None,
        receive_buffer: None,
        resets_on_close: false,
        reuses_port: false,
        reuses_address: false,
    };

    /// The sizes with which Linux begins a connection over Ethernet, in bytes.
    pub const FIRST_SEND_BUFFER: usize = 46_080;
    pub const FIRST_RECEIVE_BUFFER: usize = 131_072;
}

#[derive(Clone, Copy, Debug)]
pub struct Keepalive {
    pub idle_ms: u64,
    pub interval_ms: u64,
    pub probes: u32,
}

/// Suspends or resumes the threads of a machine.
pub fn suspend_threads(owner: usize, is_suspended: bool) {
    platform::suspend_threads(owner, is_suspended);
}

/// Zero if any thread can run. Otherwise the time until the first timeout of the current machine's threads.
pub fn threads_due_in() -> Option<Duration> {
    platform::threads_due_in()
}

/// Lets the clocks of a machine's next threads begin earlier than those of its last ones ended.
pub fn reset_thread_clocks(owner: usize) {
    platform::reset_thread_clocks(owner);
}

/// Ends the turn of this thread.
pub fn take_turns() {
    platform::take_turns();
}

/// Sets a function that the threads of this simulation call after their `start`, and after a `wait` for work.
pub fn on_thread_ready(hook: fn(&'static str)) {
    platform::on_thread_ready(hook);
}
