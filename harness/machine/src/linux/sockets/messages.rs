//! The calls that send and receive.

use std::ffi::{c_int, c_uint, c_void};
use std::io;
use std::net::SocketAddr;

use libc::{mmsghdr, msghdr, size_t, sockaddr, socklen_t, ssize_t, timespec};

use super::super::buffers;
use super::super::errno::answer;
use super::super::real::real;
use super::addresses::{self, Address};
use super::open::Open;
use super::{open_socket, unsupported};

of_socket! {
    sendto c"sendto":
        fn(bytes: *const c_void, length: size_t, flags: c_int, to: *const sockaddr, size: socklen_t) -> ssize_t, send_to;
    recvfrom c"recvfrom":
        fn(into: *mut c_void, space: size_t, flags: c_int, from: *mut sockaddr, size: *mut socklen_t) -> ssize_t, receive;
    sendmsg c"sendmsg": fn(message: *const msghdr, flags: c_int) -> ssize_t, send_message;
    recvmsg c"recvmsg": fn(message: *mut msghdr, flags: c_int) -> ssize_t, receive_message;
    sendmmsg c"sendmmsg": fn(messages: *mut mmsghdr, count: c_uint, flags: c_int) -> c_int,
        |_, _, _, _| Err(unsupported("sendmmsg"));
    recvmmsg c"recvmmsg": fn(messages: *mut mmsghdr, count: c_uint, flags: c_int, timeout: *mut timespec) -> c_int,
        |_, _, _, _, _| Err(unsupported("recvmmsg"));
}

forwarded! {
    send: fn(descriptor: c_int, bytes: *const c_void, length: size_t, flags: c_int) -> ssize_t =
        sendto(descriptor, bytes, length, flags, std::ptr::null(), 0);
    recv: fn(descriptor: c_int, into: *mut c_void, space: size_t, flags: c_int) -> ssize_t =
        recvfrom(descriptor, into, space, flags, std::ptr::null_mut(), std::ptr::null_mut());
}

/// Refuses the flags that would change what a call transfers.
fn check_flags(open: &Open, flags: c_int) -> io::Result<()> {
    let refused = [(libc::MSG_OOB, "MSG_OOB"), (libc::MSG_ERRQUEUE, "MSG_ERRQUEUE"), (libc::MSG_TRUNC, "MSG_TRUNC")];
    match refused.iter().find(|(flag, _)| flags & flag != 0) {
        Some((_, name)) if open.socket.kernel().is_some() => Err(unsupported(&format!("the socket flag {name}"))),
        _ => Ok(()),
    }
}

/// # Safety
/// As for `sendto(2)`.
unsafe fn send_to(
    open: &Open,
    bytes: *const c_void,
    length: size_t,
    flags: c_int,
    to: *const sockaddr,
    size: socklen_t,
) -> io::Result<i64> {
    check_flags(open, flags)?;

    // SAFETY: the address of `sendto` has this size if it is not null.
    let to = match (!to.is_null()).then(|| unsafe { addresses::read(to, size) }).transpose()? {
        Some(Address::Internet(to)) => Some(to),
        Some(Address::Unix(_)) | None => None,
    };
    // SAFETY: the caller sends `length` bytes, so it has written them.
    open.send(unsafe { buffers::slice(bytes.cast(), length) }, to).map(|sent| sent as i64)
}

/// # Safety
/// As for `sendmsg(2)`.
unsafe fn send_message(open: &Open, message: *const msghdr, flags: c_int) -> io::Result<i64> {
    // SAFETY: the caller provides the header.
    let message = unsafe { &*message };
    if message.msg_controllen > 0 {
        return Err(unsupported("sendmsg with control messages"));
    }

    // SAFETY: the header describes initialised buffers, and an address or none.
    unsafe {
        let bytes = buffers::gather(buffers::slice(message.msg_iov, message.msg_iovlen));
        send_to(open, bytes.as_ptr().cast(), bytes.len(), flags, message.msg_name.cast(), message.msg_namelen)
    }
}

fn receive_into(open: &Open, bytes: &mut [u8], flags: c_int, sender: &mut Option<SocketAddr>) -> io::Result<usize> {
    check_flags(open, flags)?;

    let (length, from) = open.receive(bytes, flags & libc::MSG_PEEK != 0)?;
    *sender = from;
    Ok(length)
}

/// # Safety
/// As for `recvfrom(2)`.
unsafe fn receive(
    open: &Open,
    into: *mut c_void,
    space: size_t,
    flags: c_int,
    from: *mut sockaddr,
    size: *mut socklen_t,
) -> io::Result<i64> {
    let mut sender = None;
    // SAFETY: the buffer of `recvfrom` has `space` bytes.
    let length = unsafe { buffers::fill(into, space, |bytes| receive_into(open, bytes, flags, &mut sender)) }?;

    if let Some(sender) = sender {
        // SAFETY: the address of `recvfrom` is null, or has the length at `size`.
        unsafe { addresses::write(&Address::Internet(sender), from, size) };
    }
    Ok(length as i64)
}

/// No control message arrives, because the options that ask for one are refused.
///
/// # Safety
/// As for `recvmsg(2)`.
unsafe fn receive_message(open: &Open, message: *mut msghdr, flags: c_int) -> io::Result<i64> {
    // SAFETY: the caller provides the header.
    let message = unsafe { &mut *message };
    let unread = open.socket.kernel().map_or(0, |kernel| kernel.status().unread_bytes);

    let mut sender = None;
    // SAFETY: the header describes writable buffers.
    let length = unsafe {
        let parts = buffers::slice(message.msg_iov, message.msg_iovlen);
        buffers::scatter(parts, |bytes| receive_into(open, bytes, flags, &mut sender))
    }?;

    message.msg_controllen = 0;
    message.msg_flags = if sender.is_some() && length < unread { libc::MSG_TRUNC } else { 0 };
    match sender.map(Address::Internet) {
        // SAFETY: the address in the header is null, or has this length.
        Some(sender) => unsafe { addresses::write(&sender, message.msg_name.cast(), &mut message.msg_namelen) },
        None => message.msg_namelen = 0,
    }
    Ok(length as i64)
}
