//! The calls that create, connect and configure a socket.

use std::ffi::{c_int, c_ulong, c_void};
use std::io;
use std::sync::atomic::Ordering;

use libc::{sockaddr, socklen_t};

use super::super::errno::{answer, done, error};
use super::super::real::real;
use super::super::{buffers, process, report};
use super::addresses;
use super::open::Open;
use super::unix::Unix;
use super::{Descriptor, add, network, open_socket, unsupported};
use crate::{ANSWERS, Opened};

const IN_THREAD: &str = "socket in a thread of its own: use tokio::net in a task of the node, and in place of a \
    `#[tokio::main]` function, await the `async fn` that it runs";

/// The error for a socket that is not simulated. A real one could reach real servers.
fn refuse(domain: c_int, kind: c_int) -> io::Error {
    let Some(process) = process::current() else {
        report(Opened::Socket);
        return error(libc::EOPNOTSUPP);
    };
    match network() {
        None => process.refuse(IN_THREAD),
        Some(_) => process.refuse(&format!(
            "socket of the family {domain} and the type {}: only TCP, UDP and Unix streams are simulated",
            kind & TYPE
        )),
    }
}

/// The bits of a socket's kind that are no flags.
const TYPE: c_int = 0xf;

fn is_unix_stream(domain: c_int, kind: c_int) -> bool {
    (domain, kind & TYPE) == (libc::AF_UNIX, libc::SOCK_STREAM) && network().is_some()
}

fn descriptor_of(open: Open, flags: c_int) -> c_int {
    open.never_waits.store(flags & libc::SOCK_NONBLOCK != 0, Ordering::Relaxed);
    add(Descriptor::Socket(open.into()))
}

/// Creates a simulated socket. On threads that a simulation has started, there are none, and the call fails.
///
/// # Safety
/// As for `socket(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn socket(domain: c_int, kind: c_int, protocol: c_int) -> c_int {
    let is_internet = matches!(domain, libc::AF_INET | libc::AF_INET6);
    let is_in_process = process::current().is_some();
    if !(is_in_process || is_internet && ANSWERS.get().is_some()) {
        // SAFETY: the call is passed on unchanged.
        return unsafe {
            real!(c"socket" as unsafe extern "C" fn(c_int, c_int, c_int) -> c_int)(domain, kind, protocol)
        };
    }
    let open = match kind & TYPE {
        _ if is_unix_stream(domain, kind) => Some(Open::from_unix(Unix::default())),
        known @ (libc::SOCK_STREAM | libc::SOCK_DGRAM) if is_internet => {
            network().and_then(|network| network.socket(known == libc::SOCK_STREAM)).map(Open::new)
        }
        _ => None,
    };
    answer(open.map(|open| descriptor_of(open, kind)).ok_or_else(|| refuse(domain, kind))) as c_int
}

/// # Safety
/// As for `socketpair(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn socketpair(domain: c_int, kind: c_int, protocol: c_int, into: *mut c_int) -> c_int {
    type Call = unsafe extern "C" fn(c_int, c_int, c_int, *mut c_int) -> c_int;
    if process::current().is_none() {
        // SAFETY: the call is passed on unchanged.
        return unsafe { real!(c"socketpair" as Call)(domain, kind, protocol, into) };
    }
    if !is_unix_stream(domain, kind) {
        return done(Err(refuse(domain, kind)));
    }
    let descriptors = Unix::pair().map(|end| descriptor_of(Open::from_unix(end), kind));
    // SAFETY: the last argument of `socketpair` has room for two descriptors.
    unsafe { into.cast::<[c_int; 2]>().write(descriptors) };
    0
}

of_socket! {
    bind c"bind": fn(address: *const sockaddr, length: socklen_t) -> c_int, bind_to;
    listen c"listen": fn(backlog: c_int) -> c_int, |open, backlog| open.listen(backlog).map(|()| 0);
    connect c"connect": fn(address: *const sockaddr, length: socklen_t) -> c_int, connect_to;
    accept4 c"accept4": fn(address: *mut sockaddr, length: *mut socklen_t, flags: c_int) -> c_int, accept_from;
    getsockname c"getsockname": fn(address: *mut sockaddr, length: *mut socklen_t) -> c_int, give_address::<false>;
    getpeername c"getpeername": fn(address: *mut sockaddr, length: *mut socklen_t) -> c_int, give_address::<true>;
    setsockopt c"setsockopt": fn(level: c_int, name: c_int, value: *const c_void, length: socklen_t) -> c_int,
        set_option;
    getsockopt c"getsockopt": fn(level: c_int, name: c_int, value: *mut c_void, length: *mut socklen_t) -> c_int, option;
    shutdown c"shutdown": fn(how: c_int) -> c_int, |open, how| open.shut_down(how).map(|()| 0);
}

forwarded! {
    accept: fn(descriptor: c_int, address: *mut sockaddr, length: *mut socklen_t) -> c_int =
        accept4(descriptor, address, length, 0);
}

/// # Safety
/// As for `bind(2)`.
unsafe fn bind_to(open: &Open, address: *const sockaddr, length: socklen_t) -> io::Result<i64> {
    // SAFETY: the address of `bind` has this length.
    let (address, is_v6) = unsafe { (addresses::read(address, length)?, addresses::is_v6(address, length)) };
    open.bind(address, is_v6).map(|()| 0)
}

/// # Safety
/// As for `connect(2)`.
unsafe fn connect_to(open: &Open, address: *const sockaddr, length: socklen_t) -> io::Result<i64> {
    // SAFETY: the address of `connect` has this length.
    open.connect(unsafe { addresses::read(address, length) }?).map(|()| 0)
}

/// # Safety
/// As for `accept4(2)`.
unsafe fn accept_from(open: &Open, address: *mut sockaddr, length: *mut socklen_t, flags: c_int) -> io::Result<i64> {
    let (accepted, from) = open.accept()?;
    // SAFETY: the address of `accept4` is null, or has the length at `length`.
    unsafe { addresses::write(&from, address, length) };
    Ok(descriptor_of(accepted, flags).into())
}

/// # Safety
/// As for `getsockname(2)`.
unsafe fn give_address<const OF_PEER: bool>(open: &Open, to: *mut sockaddr, length: *mut socklen_t) -> io::Result<i64> {
    let address = open.address(OF_PEER)?;
    // SAFETY: the address of `getsockname` and of `getpeername` has the length at `length`.
    unsafe { addresses::write(&address, to, length) };
    Ok(0)
}

/// # Safety
/// As for `setsockopt(2)`.
unsafe fn set_option(
    open: &Open,
    level: c_int,
    name: c_int,
    value: *const c_void,
    length: socklen_t,
) -> io::Result<i64> {
    if value.is_null() && length > 0 {
        return Err(error(libc::EFAULT));
    }
    // SAFETY: the value of `setsockopt` has this length.
    open.set_option(level, name, unsafe { buffers::slice(value.cast(), length as usize) }).map(|()| 0)
}

/// # Safety
/// As for `getsockopt(2)`.
unsafe fn option(
    open: &Open,
    level: c_int,
    name: c_int,
    value: *mut c_void,
    length: *mut socklen_t,
) -> io::Result<i64> {
    if value.is_null() || length.is_null() {
        return Err(error(libc::EFAULT));
    }
    let bytes = open.option(level, name)?;
    // SAFETY: neither pointer is null, and `value` has the length at `length`.
    unsafe {
        let space = *length as usize;
        value.write_bytes(0, space);
        std::ptr::copy_nonoverlapping(bytes.as_ptr(), value.cast(), space.min(bytes.len()));
        if !bytes.is_empty() {
            length.write(space.min(bytes.len()) as socklen_t);
        }
    }
    Ok(0)
}

/// # Safety
/// As for `ioctl(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn ioctl(descriptor: c_int, request: c_ulong, argument: *mut c_void) -> c_int {
    let Some(open) = open_socket(descriptor) else {
        type Call = unsafe extern "C" fn(c_int, c_ulong, *mut c_void) -> c_int;
        // SAFETY: the call is passed on unchanged.
        return unsafe { real!(c"ioctl" as Call)(descriptor, request, argument) };
    };
    done(open.and_then(|open| match (request, open.socket.kernel()) {
        (libc::FIONBIO, _) => {
            // SAFETY: the argument of this request is the address of a number.
            open.never_waits.store(unsafe { *argument.cast::<c_int>() } != 0, Ordering::Relaxed);
            Ok(())
        }
        (libc::FIONREAD, Some(kernel)) => {
            // SAFETY: the argument of this request is the address of a number.
            unsafe { argument.cast::<c_int>().write(kernel.status().unread_bytes as c_int) };
            Ok(())
        }
        (libc::FIOCLEX, Some(_)) => Ok(()),
        (_, Some(_)) => Err(unsupported(&format!("ioctl({request:#x}) on a socket"))),
        (_, None) => Err(error(libc::ENOTTY)),
    }))
}
