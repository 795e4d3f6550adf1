//! Lets a supervisor answer the syncs of unmodified programs, through seccomp's user notifications. That needs no
//! privilege, and also reaches programs without the C library.

use std::ffi::{c_long, c_ulong};
use std::io;
use std::mem::offset_of;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};

use libc::{BPF_JEQ, BPF_JSET, SECCOMP_RET_ALLOW, SECCOMP_RET_USER_NOTIF, seccomp_data, sock_filter};

/// `AUDIT_ARCH_X86_64` or `AUDIT_ARCH_AARCH64`.
pub const ARCHITECTURE: u32 = if cfg!(target_arch = "x86_64") { 0xC000_003E } else { 0xC000_00B7 };

/// The requests `SECCOMP_IOCTL_NOTIF_…`.
const RECEIVE: c_ulong = 0xC050_2100;
const SEND: c_ulong = 0xC018_2101;
const SET_FLAGS: c_ulong = 0x4008_2104;
/// Hands the core from the caller to the supervisor and back, from Linux 6.6 on.
const SYNC_WAKE_UP: c_ulong = 1;

/// A system call that the supervisor sees.
struct Watched {
    number: c_long,
    /// The position of an argument, and the bits of which it must have one.
    flags: Option<(usize, i32)>,
    /// See [`Call::bypass`].
    bypass: Option<&'static str>,
}

const SYNCED_OPEN: Option<&str> = Some("O_SYNC or O_DSYNC");

const WATCHED: &[Watched] = &[
    Watched { number: libc::SYS_fsync, flags: None, bypass: None },
    Watched { number: libc::SYS_fdatasync, flags: None, bypass: None },
    Watched { number: libc::SYS_sync, flags: None, bypass: None },
    Watched { number: libc::SYS_syncfs, flags: None, bypass: None },
    Watched { number: libc::SYS_msync, flags: Some((2, libc::MS_SYNC)), bypass: None },
    #[cfg(target_arch = "x86_64")]
    Watched { number: libc::SYS_open, flags: Some((1, libc::O_DSYNC)), bypass: SYNCED_OPEN },
    Watched { number: libc::SYS_openat, flags: Some((2, libc::O_DSYNC)), bypass: SYNCED_OPEN },
    Watched {
        number: libc::SYS_pwritev2,
        flags: Some((5, libc::RWF_DSYNC | libc::RWF_SYNC)),
        bypass: Some("RWF_DSYNC"),
    },
    Watched { number: libc::SYS_io_setup, flags: None, bypass: Some("Linux AIO") },
];

/// The supervisor's end of a filter.
#[derive(Debug)]
pub struct SyncFilter(OwnedFd);

/// A call that waits until it is answered, or its process is killed.
#[derive(Debug)]
pub struct Call {
    /// The number that its answer names.
    pub id: u64,
    /// `None` for a sync. Otherwise, the means by which the program can make writes durable unseen from now on.
    pub bypass: Option<&'static str>,
}

impl SyncFilter {
    /// Filters this thread for good, and all threads and processes that it starts. Needs Linux 5.19.
    pub fn install() -> io::Result<SyncFilter> {
        let mut code = program();
        let program = libc::sock_fprog { len: code.len() as u16, filter: code.as_mut_ptr() };
        // Like a real sync, a received one is not interrupted by signals.
        let flags = libc::SECCOMP_FILTER_FLAG_NEW_LISTENER | libc::SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV;

        // SAFETY: the program outlives the call, which returns a new descriptor. The other calls take no pointers.
        unsafe {
            libc::prctl(libc::PR_SET_NO_NEW_PRIVS, 1_u64, 0_u64, 0_u64, 0_u64);
            let mode = c_ulong::from(libc::SECCOMP_SET_MODE_FILTER);
            let listener = libc::syscall(libc::SYS_seccomp, mode, flags, &raw const program) as i32;
            if listener < 0 {
                return Err(io::Error::last_os_error());
            }
            libc::ioctl(listener, SET_FLAGS, SYNC_WAKE_UP);
            Ok(SyncFilter(OwnedFd::from_raw_fd(listener)))
        }
    }

    /// Waits for the next call. Returns `None` if a signal has interrupted either side.
    pub fn receive(&self) -> Option<Call> {
        // SAFETY: zeros are a valid notification, and the request fills in exactly one.
        let libc::seccomp_notif { id, data, .. } = unsafe {
            let mut notification: libc::seccomp_notif = std::mem::zeroed();
            (libc::ioctl(self.0.as_raw_fd(), RECEIVE, &raw mut notification) == 0).then_some(notification)?
        };

        let watched = WATCHED.iter().find(|call| data.arch == ARCHITECTURE && call.number == c_long::from(data.nr));
        Some(Call { id, bypass: watched.map_or(Some("the calls of another architecture"), |call| call.bypass) })
    }

    /// Lets the kernel carry out a call.
    pub fn allow(&self, id: u64) {
        self.answer(id, 0, libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32);
    }

    /// Fails a call with EIO.
    pub fn fail(&self, id: u64) {
        self.answer(id, -libc::EIO, 0);
    }

    fn answer(&self, id: u64, error: i32, flags: u32) {
        let mut response = libc::seccomp_notif_resp { id, val: 0, error, flags };
        // SAFETY: the request accesses one response. It fails only if the caller was killed.
        unsafe { libc::ioctl(self.0.as_raw_fd(), SEND, &raw mut response) };
    }
}

fn program() -> Vec<sock_filter> {
    let notify = finish(SECCOMP_RET_USER_NOTIF);
    let allow = finish(SECCOMP_RET_ALLOW);

    let mut native = vec![load(offset_of!(seccomp_data, nr))];
    // A filter can read neither the flags of the first call nor the requests in a ring. Most programs fall back to other
    // calls, as on older kernels.
    for number in [libc::SYS_openat2, libc::SYS_io_uring_setup] {
        native.extend(when(BPF_JEQ, number as u32, &[finish(libc::SECCOMP_RET_ERRNO | libc::ENOSYS as u32)]));
    }
    for Watched { number, flags, .. } in WATCHED {
        let decision = match flags {
            Some((position, bits)) => {
                let argument = load(offset_of!(seccomp_data, args) + 8 * position);
                [vec![argument], when(BPF_JSET, *bits as u32, &[notify]), vec![allow]].concat()
            }
            None => vec![notify],
        };
        native.extend(when(BPF_JEQ, *number as u32, &decision));
    }
    native.push(allow);

    [vec![load(offset_of!(seccomp_data, arch))], when(BPF_JEQ, ARCHITECTURE, &native), vec![notify]].concat()
}

/// Loads a word of the `seccomp_data`.
pub fn load(offset: usize) -> sock_filter {
    sock_filter { code: (libc::BPF_LD | libc::BPF_W | libc::BPF_ABS) as u16, jt: 0, jf: 0, k: offset as u32 }
}

/// Runs `body` only if the loaded word passes a test.
pub fn when(test: u32, operand: u32, body: &[sock_filter]) -> Vec<sock_filter> {
    [&[sock_filter { code: (libc::BPF_JMP | test) as u16, jt: 0, jf: body.len() as u8, k: operand }], body].concat()
}

pub fn finish(action: u32) -> sock_filter {
    sock_filter { code: libc::BPF_RET as u16, jt: 0, jf: 0, k: action }
}
