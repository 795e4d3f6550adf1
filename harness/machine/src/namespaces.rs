//! Gives a process Linux namespaces of its own, without privileges. Runs of real servers use them for each node.

use std::ffi::{CString, c_int, c_ulong};
use std::fs::{self, File};
use std::io;
use std::net::{Ipv4Addr, UdpSocket};
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use crate::rights::{Denied, Right};

/// The id under which root appears inside, because some servers refuse root.
const NOBODY: u32 = 65_534;

/// Proof that this process is the first one of new namespaces. When it ends, the kernel kills all others in them.
#[derive(Debug)]
pub struct Namespaces(());

fn check(result: c_int) -> io::Result<c_int> {
    if result < 0 { Err(io::Error::last_os_error()) } else { Ok(result) }
}

impl Namespaces {
    /// Creates namespaces for users, processes, mounts, the network, IPC and the host name. It returns in a child
    /// process; the caller's process only waits for that child.
    pub fn enter(host_name: &str) -> io::Result<Namespaces> {
        Namespaces::try_enter(host_name).map_err(|denied| denied.error)
    }

    /// Like [`Namespaces::enter`], and names the right that is missing.
    pub fn try_enter(host_name: &str) -> Result<Namespaces, Denied> {
        use libc::{CLONE_NEWIPC, CLONE_NEWNET, CLONE_NEWNS, CLONE_NEWPID, CLONE_NEWUSER, CLONE_NEWUTS};
        // SAFETY: these calls take no pointers.
        let ids = unsafe {
            let ids = [("uid_map", libc::geteuid()), ("gid_map", libc::getegid())];
            check(libc::unshare(
                CLONE_NEWUSER | CLONE_NEWPID | CLONE_NEWNS | CLONE_NEWNET | CLONE_NEWIPC | CLONE_NEWUTS,
            ))
            .map_err(Right::UserNamespaces.denied())?;
            ids
        };

        let [(_, user), _] = ids;
        let mapping = if user == 0 { Right::MappingRoot } else { Right::Privileges("mapping the user's id") }.denied();
        fs::write("/proc/self/setgroups", "deny").map_err(&mapping)?;
        for (map, id) in ids {
            fs::write(format!("/proc/self/{map}"), format!("{} {id} 1", if id == 0 { NOBODY } else { id }))
                .map_err(&mapping)?;
        }

        // SAFETY: the name has the given length. `CLONE_NEWUSER` fails in a process with several threads, so the child
        // of this one may run any code. `waitpid` accepts a null pointer.
        unsafe {
            check(libc::sethostname(host_name.as_ptr().cast(), host_name.len()))
                .map_err(Right::Privileges("the system call sethostname").denied())?;
            if let child @ 1.. = check(libc::fork()).map_err(Right::Call("clone").denied())? {
                libc::waitpid(child, std::ptr::null_mut(), 0);
                libc::_exit(0);
            }
        }
        Ok(Namespaces(()))
    }

    /// Signals all other processes of the namespace at once. Returns false if there are none.
    pub fn signal_all(&self, signal: i32) -> bool {
        // SAFETY: the call takes no pointers.
        unsafe { libc::kill(-1, signal) == 0 }
    }

    /// Mounts a new file system of this kind, such as `proc` or `tmpfs`.
    pub fn mount(&self, kind: &str, target: &Path) -> io::Result<()> {
        mount(Path::new(kind), target, libc::MS_NOSUID | libc::MS_NODEV, "")
    }

    /// Mounts with the flags and options of `mount(2)`. The source of a new file system is its kind.
    pub fn mount_with(&self, source: &Path, target: &Path, flags: c_ulong, options: &str) -> io::Result<()> {
        mount(source, target, flags, options)
    }

    /// Sets the capacity of a tmpfs.
    pub fn resize(&self, target: &Path, bytes: u64) -> io::Result<()> {
        mount(Path::new("tmpfs"), target, libc::MS_REMOUNT | libc::MS_NOSUID | libc::MS_NODEV, &format!("size={bytes}"))
    }

    /// Shows `source` in place of `target`.
    pub fn bind(&self, source: &Path, target: &Path) -> io::Result<()> {
        mount(source, target, libc::MS_BIND, "")
    }

    /// Creates the only link of the namespace, in a /24 network. Each read or write of the result is one IP packet.
    pub fn open_link(&self, address: Ipv4Addr, mtu: i32) -> io::Result<OwnedFd> {
        let link = File::options().read(true).write(true).open("/dev/net/tun")?;
        let flags = |flags: c_int| (flags as i16).to_ne_bytes();
        // A `sockaddr_in`: family, port and address.
        let inet = |octets: [u8; 4]| [&flags(libc::AF_INET)[..], &[0, 0], &octets].concat();
        configure(&link, libc::TUNSETIFF, "eth0", &flags(libc::IFF_TUN | libc::IFF_NO_PI))?;
        let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?;
        configure(&socket, libc::SIOCSIFADDR, "eth0", &inet(address.octets()))?;
        configure(&socket, libc::SIOCSIFNETMASK, "eth0", &inet([255, 255, 255, 0]))?;
        configure(&socket, libc::SIOCSIFMTU, "eth0", &mtu.to_ne_bytes())?;
        for interface in ["lo", "eth0"] {
            configure(&socket, libc::SIOCSIFFLAGS, interface, &flags(libc::IFF_UP | libc::IFF_RUNNING))?;
        }
        Ok(link.into())
    }
}

/// Sends a request whose argument is an `ifreq`: the name of an interface, followed by a value.
fn configure(file: &impl AsRawFd, request: c_ulong, interface: &str, value: &[u8]) -> io::Result<()> {
    let mut argument = [0_u8; size_of::<libc::ifreq>()];
    argument[..interface.len()].copy_from_slice(interface.as_bytes());
    argument[libc::IFNAMSIZ..][..value.len()].copy_from_slice(value);
    // SAFETY: the requests above access one `ifreq`, and follow no pointer in it.
    check(unsafe { libc::ioctl(file.as_raw_fd(), request, argument.as_mut_ptr()) }).map(drop)
}

/// The source doubles as the type of the file system, which the kernel ignores for a bind mount.
fn mount(source: &Path, target: &Path, flags: c_ulong, options: &str) -> io::Result<()> {
    let text = |path: &Path| CString::new(path.as_os_str().as_bytes());
    let (source, target, options) = (text(source)?, text(target)?, CString::new(options)?);
    // SAFETY: all pointers are C strings that outlive the call.
    check(unsafe { libc::mount(source.as_ptr(), target.as_ptr(), source.as_ptr(), flags, options.as_ptr().cast()) })
        .map(drop)
}
