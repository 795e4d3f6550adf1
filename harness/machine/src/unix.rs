//! The user and the signals of this process, for which the standard library has no safe calls.

use std::io;

/// Makes this process, which belongs to root, that of another user and group for good.
pub fn become_user(id: u32) -> io::Result<()> {
    // SAFETY: an empty list of groups needs no pointer.
    let has_failed =
        unsafe { libc::setgroups(0, std::ptr::null()) < 0 || libc::setgid(id) < 0 || libc::setuid(id) < 0 };
    if has_failed { Err(io::Error::last_os_error()) } else { Ok(()) }
}

/// Accesses files with the rights of another user, so that a link of that user can't lead root anywhere else.
#[cfg(target_os = "linux")]
pub fn with_file_rights_of<T>(user: Option<u32>, access: impl FnOnce() -> T) -> T {
    struct Former([u32; 2]);

    fn switch([user, group]: [u32; 2]) -> [u32; 2] {
        // SAFETY: the calls take no pointers, and affect only this thread.
        unsafe { [libc::setfsuid(user) as u32, libc::setfsgid(group) as u32] }
    }

    impl Drop for Former {
        fn drop(&mut self) {
            switch(self.0);
        }
    }

    let _former = user.map(|id| Former(switch([id; 2])));
    access()
}

/// Servers run inside the simulation only on Linux, so no other system has such files.
#[cfg(not(target_os = "linux"))]
pub fn with_file_rights_of<T>(_: Option<u32>, access: impl FnOnce() -> T) -> T {
    access()
}

/// True if this process ignores a signal, as it does SIGHUP under `nohup`.
pub fn ignores(signal: i32) -> bool {
    // SAFETY: zeros are a valid `sigaction`, and without a new action the call only fills in the old one.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        libc::sigaction(signal, std::ptr::null(), &raw mut action) == 0 && action.sa_sigaction == libc::SIG_IGN
    }
}
