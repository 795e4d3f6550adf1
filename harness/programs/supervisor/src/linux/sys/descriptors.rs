//! Polls descriptors, and configures timers and network interfaces.

use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};

use libc::*;
use rustix::io::{Errno, Result, retry_on_intr};

use super::syscall;

pub(crate) fn interest(file: &impl AsRawFd, events: i16) -> pollfd {
    pollfd { fd: file.as_raw_fd(), events, revents: 0 }
}

/// Returns true if any descriptor is ready.
pub(crate) fn poll(interests: &mut [pollfd], timeout_ms: i32) -> bool {
    let arguments = [interests.as_mut_ptr() as usize, interests.len(), timeout_ms as usize];
    // SAFETY: the array has this length.
    retry_on_intr(|| unsafe { syscall(SYS_poll, arguments) }).is_ok_and(|ready| ready > 0)
}

pub(crate) fn is_ready(file: &impl AsRawFd, events: i16) -> bool {
    poll(&mut [interest(file, events)], 0)
}

pub(crate) struct Epoll(pub OwnedFd);

impl Epoll {
    pub(crate) fn new() -> Result<Epoll> {
        // SAFETY: the call takes no pointers, and returns a new descriptor.
        unsafe { Ok(Epoll(OwnedFd::from_raw_fd(syscall(SYS_epoll_create1, [EPOLL_CLOEXEC as usize])? as i32))) }
    }

    /// Watches a file, edge-triggered, until it is closed.
    pub(crate) fn add(&self, file: &OwnedFd, events: i32, token: u64) -> Result<()> {
        let event = epoll_event { events: (events | EPOLLET) as u32, u64: token };
        let epoll = self.0.as_raw_fd() as usize;
        let arguments = [epoll, EPOLL_CTL_ADD as usize, file.as_raw_fd() as usize, &raw const event as usize];

        // SAFETY: the call reads one event.
        unsafe { syscall(SYS_epoll_ctl, arguments) }.map(drop)
    }

    pub(crate) fn take_events(&self) -> Vec<epoll_event> {
        let mut events = Vec::new();
        let mut batch = [epoll_event { events: 0, u64: 0 }; 32];

        loop {
            let arguments = [self.0.as_raw_fd() as usize, batch.as_mut_ptr() as usize, batch.len()];
            // SAFETY: the array has this length.
            let count = unsafe { syscall(SYS_epoll_wait, arguments) }.unwrap_or(0);
            events.extend_from_slice(&batch[..count]);
            if count < batch.len() {
                return events;
            }
        }
    }
}

/// Disarms a timerfd, or makes it readable. The kernel stores the interval in both cases.
pub(crate) fn set_timer(timer: &OwnedFd, interval_seconds: u64, is_expired: bool) -> Result<()> {
    let setting = [interval_seconds, 0, 0, u64::from(is_expired)];
    // SAFETY: the array has the layout of an `itimerspec`.
    unsafe { syscall(SYS_timerfd_settime, [timer.as_raw_fd() as usize, 0, setting.as_ptr() as usize]) }?;

    if is_expired {
        poll(&mut [interest(timer, POLLIN)], -1);
    }
    Ok(())
}

pub(crate) fn timer_interval_seconds(timer: &OwnedFd) -> Result<u64> {
    let mut setting = [0_u64; 4];
    // SAFETY: the array has the layout of an `itimerspec`.
    unsafe { syscall(SYS_timerfd_gettime, [timer.as_raw_fd() as usize, setting.as_mut_ptr() as usize]) }?;
    Ok(setting[0])
}

/// An `ifreq`: the name of an interface, followed by a value.
pub(crate) type InterfaceRequest = [u8; size_of::<ifreq>()];

pub(crate) fn ask_interface(socket: &OwnedFd, request: u64, argument: &mut InterfaceRequest) -> Result<()> {
    if !(SIOCGIFFLAGS..=SIOCSIFNETMASK).contains(&request) {
        return Err(Errno::INVAL);
    }

    let arguments = [socket.as_raw_fd() as usize, request as usize, argument.as_mut_ptr() as usize];
    // SAFETY: these requests access one `ifreq`, and follow no pointer in it.
    unsafe { syscall(SYS_ioctl, arguments) }.map(drop)
}
