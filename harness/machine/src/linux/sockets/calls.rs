//! The calls with the descriptor of a socket.

use std::ffi::{c_int, c_ulong, c_void};
use std::io;
use std::net::SocketAddr;
use std::slice;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::Context;

use libc::{size_t, sockaddr, socklen_t, ssize_t};

use super::super::errno::{answer, done};
use super::super::real::real;
use super::super::report;
use super::{Descriptor, Open, add, addresses, network, open_socket};
use crate::{ANSWERS, Opened};

/// Creates a simulated socket. On threads that a simulation has started, there are none, and the call fails.
///
/// # Safety
/// As for `socket(2)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn socket(domain: c_int, kind: c_int, protocol: c_int) -> c_int {
    if matches!(domain, libc::AF_INET | libc::AF_INET6) {
        let is_stream = match kind & 0xf {
            libc::SOCK_STREAM => Some(true),
            libc::SOCK_DGRAM => Some(false),
            _ => None,
        };
        if let Some(socket) = is_stream.and_then(|is_stream| network()?.socket(is_stream)) {
            return add(Descriptor::Socket(Open::new(socket, kind & libc::SOCK_NONBLOCK != 0)));
        }
        if ANSWERS.get().is_some() {
            // A real one could reach other machines under the addresses of simulated ones.
            report(Opened::Socket);
            return answer::<c_int>(Err(io::Error::from_raw_os_error(libc::EOPNOTSUPP))) as c_int;
        }
    }
    // SAFETY: the call is passed on unchanged.
    unsafe { real!(c"socket" as unsafe extern "C" fn(c_int, c_int, c_int) -> c_int)(domain, kind, protocol) }
}

/// Defines calls with a socket that the C library answers for all others.
macro_rules! of_socket {
    ($($name:ident $text:literal: fn($($argument:ident: $kind:ty),*) -> $result:ty, $act:expr;)*) => { $(
        /// # Safety
        /// As for the function of the C library.
        #[unsafe(no_mangle)]
        #[allow(unused_unsafe, reason = "some of the functions are safe")]
        pub unsafe extern "C" fn $name(descriptor: c_int $(, $argument: $kind)*) -> $result {
            type Call = unsafe extern "C" fn(c_int $(, $kind)*) -> $result;
            match open_socket(descriptor) {
                // SAFETY: the arguments come from the caller.
                Some(open) => answer(open.and_then(|open| unsafe { $act(&open $(, $argument)*) })) as $result,
                // SAFETY: the call is passed on unchanged.
                None => unsafe { real!($text as Call)(descriptor $(, $argument)*) },
            }
        }
    )* };
}

of_socket! {
    bind c"bind": fn(address: *const sockaddr, length: socklen_t) -> c_int, bind_to;
    listen c"listen": fn(backlog: c_int) -> c_int, |open: &Arc<Open>, _| open.socket.listen().map(|()| 0_i64);
    connect c"connect": fn(address: *const sockaddr, length: socklen_t) -> c_int, connect_to;
    accept c"accept": fn(address: *mut sockaddr, length: *mut socklen_t) -> c_int,
        |open: &Arc<Open>, address, length| accept_from(open, address, length, 0);
    accept4 c"accept4": fn(address: *mut sockaddr, length: *mut socklen_t, flags: c_int) -> c_int, accept_from;
    getsockname c"getsockname": fn(address: *mut sockaddr, length: *mut socklen_t) -> c_int,
        |open: &Arc<Open>, address, length| give(Ok(open.socket.local_address()), address, length);
    getpeername c"getpeername": fn(address: *mut sockaddr, length: *mut socklen_t) -> c_int,
        |open: &Arc<Open>, address, length| give(open.socket.peer_address(), address, length);
    setsockopt c"setsockopt": fn(level: c_int, name: c_int, value: *const c_void, length: socklen_t) -> c_int,
        |_: &Arc<Open>, _, _, _, _| Ok(0_i64);
    getsockopt c"getsockopt": fn(level: c_int, name: c_int, value: *mut c_void, length: *mut socklen_t) -> c_int, option;
    shutdown c"shutdown": fn(how: c_int) -> c_int, shut;
    send c"send": fn(bytes: *const c_void, length: size_t, flags: c_int) -> ssize_t,
        |open: &Arc<Open>, bytes, length, _| send_to(open, bytes, length, None);
    sendto c"sendto": fn(bytes: *const c_void, length: size_t, flags: c_int, to: *const sockaddr, size: socklen_t) -> ssize_t,
        |open: &Arc<Open>, bytes, length, _, to: *const sockaddr, size| {
            let to = if to.is_null() { None } else { Some(addresses::read(to, size)?) };
            send_to(open, bytes, length, to)
        };
    recv c"recv": fn(into: *mut c_void, length: size_t, flags: c_int) -> ssize_t,
        |open: &Arc<Open>, into, length, flags| receive(open, into, length, flags).map(|(length, _)| length);
    recvfrom c"recvfrom":
        fn(into: *mut c_void, length: size_t, flags: c_int, from: *mut sockaddr, size: *mut socklen_t) -> ssize_t,
        |open: &Arc<Open>, into, length, flags, from, size| {
            let (length, sender) = receive(open, into, length, flags)?;
            if let Some(sender) = sender {
                addresses::write(sender, from, size);
            }
            io::Result::Ok(length)
        };
}

/// # Safety
/// As for `bind(2)`.
unsafe fn bind_to(open: &Arc<Open>, address: *const sockaddr, length: socklen_t) -> io::Result<i64> {
    // SAFETY: the arguments come from the caller.
    open.socket.bind(unsafe { addresses::read(address, length) }?).map(|()| 0_i64)
}

/// # Safety
/// As for `connect(2)`.
unsafe fn connect_to(open: &Arc<Open>, address: *const sockaddr, length: socklen_t) -> io::Result<i64> {
    // SAFETY: the arguments come from the caller.
    open.socket.connect(unsafe { addresses::read(address, length) }?)?;
    open.is_connecting.store(true, Ordering::Relaxed);
    match open.is_connected() {
        Some(connected) => connected.map(|()| 0_i64),
        None if open.never_waits.load(Ordering::Relaxed) => Err(io::Error::from_raw_os_error(libc::EINPROGRESS)),
        None => Err(io::Error::from_raw_os_error(libc::EOPNOTSUPP)),
    }
}

/// # Safety
/// As for `accept4(2)`.
unsafe fn accept_from(
    open: &Arc<Open>,
    address: *mut sockaddr,
    length: *mut socklen_t,
    flags: c_int,
) -> io::Result<i64> {
    let (socket, from) = open.now(open.socket.poll_accept(&mut Context::from_waker(&open.reader)))?;
    // SAFETY: the arguments come from the caller.
    unsafe { addresses::write(from, address, length) };
    Ok(add(Descriptor::Socket(Open::new(socket, flags & libc::SOCK_NONBLOCK != 0))).into())
}

/// # Safety
/// As for `getsockname(2)`.
unsafe fn give(address: io::Result<SocketAddr>, to: *mut sockaddr, length: *mut socklen_t) -> io::Result<i64> {
    // SAFETY: the arguments come from the caller.
    unsafe { addresses::write(address?, to, length) };
    Ok(0)
}

/// Options have no effect, and read as zero. `SO_ERROR` tells why a socket could not connect.
///
/// # Safety
/// As for `getsockopt(2)`.
unsafe fn option(
    open: &Arc<Open>,
    level: c_int,
    name: c_int,
    value: *mut c_void,
    length: *mut socklen_t,
) -> io::Result<i64> {
    let number = match (level, name) {
        (libc::SOL_SOCKET, libc::SO_ERROR) => {
            open.set_error(None).map_or(0, |error| super::super::errno::number(&error))
        }
        _ => 0,
    };
    // SAFETY: the caller provides a place of this length.
    unsafe {
        let space = *length as usize;
        value.write_bytes(0, space);
        std::ptr::copy_nonoverlapping(number.to_ne_bytes().as_ptr(), value.cast(), space.min(size_of::<c_int>()));
    }
    Ok(0)
}

fn shut(open: &Arc<Open>, how: c_int) -> io::Result<i64> {
    if how == libc::SHUT_RD { Ok(0) } else { open.socket.shut_down().map(|()| 0_i64) }
}

/// # Safety
/// The buffer must have this length.
unsafe fn send_to(open: &Arc<Open>, bytes: *const c_void, length: size_t, to: Option<SocketAddr>) -> io::Result<i64> {
    // SAFETY: see above.
    let bytes: &[u8] = if length == 0 { &[] } else { unsafe { slice::from_raw_parts(bytes.cast(), length) } };
    open.send(bytes, to).map(|sent| sent as i64)
}

/// # Safety
/// The buffer must have this length. It may be uninitialised, and is only written.
unsafe fn receive(
    open: &Arc<Open>,
    into: *mut c_void,
    length: size_t,
    flags: c_int,
) -> io::Result<(i64, Option<SocketAddr>)> {
    // SAFETY: see above.
    let into: &mut [u8] = if length == 0 { &mut [] } else { unsafe { slice::from_raw_parts_mut(into.cast(), length) } };
    open.receive(into, flags & libc::MSG_PEEK != 0).map(|(length, from)| (length as i64, from))
}

/// Lets sockets return at once instead of waiting.
///
/// # Safety
/// As for `ioctl(2)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ioctl(descriptor: c_int, request: c_ulong, argument: *mut c_void) -> c_int {
    let Some(open) = open_socket(descriptor) else {
        type Call = unsafe extern "C" fn(c_int, c_ulong, *mut c_void) -> c_int;
        // SAFETY: the call is passed on unchanged.
        return unsafe { real!(c"ioctl" as Call)(descriptor, request, argument) };
    };
    done(open.and_then(|open| match request {
        libc::FIONBIO => {
            // SAFETY: the argument of this request is a number.
            open.never_waits.store(unsafe { *argument.cast::<c_int>() } != 0, Ordering::Relaxed);
            Ok(())
        }
        _ => Err(io::Error::from_raw_os_error(libc::ENOTTY)),
    }))
}
