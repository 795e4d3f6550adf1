//! Converts addresses between Rust and the C library, and looks up names of simulated machines.

use std::ffi::{CStr, CString, c_char, c_int};
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use libc::{addrinfo, sa_family_t, sockaddr, sockaddr_in, sockaddr_in6, socklen_t};

use super::super::buffers;
use super::super::errno::error;
use super::super::real::real;
use crate::ANSWERS;

pub(crate) enum Address {
    Internet(SocketAddr),
    /// The `sun_path`, without a final zero. That of an abstract name begins with a zero.
    Unix(Vec<u8>),
}

/// The size of the field with which every address begins.
const FAMILY: usize = size_of::<sa_family_t>();

/// Reads an address. Those of version 6 become ones of version 4, which simulated networks use.
///
/// # Safety
/// The address must be null or have this length.
pub(crate) unsafe fn read(address: *const sockaddr, length: socklen_t) -> io::Result<Address> {
    let length = length as usize;
    if address.is_null() || length < FAMILY {
        return Err(error(libc::EINVAL));
    }
    // SAFETY: the address is long enough for its first field.
    match c_int::from(unsafe { address.cast::<sa_family_t>().read_unaligned() }) {
        libc::AF_INET if length >= size_of::<sockaddr_in>() => {
            // SAFETY: the family names this type, and the address is long enough for it.
            let known = unsafe { address.cast::<sockaddr_in>().read_unaligned() };
            let ip = Ipv4Addr::from(known.sin_addr.s_addr.to_ne_bytes());
            Ok(Address::Internet(SocketAddr::new(ip.into(), u16::from_be(known.sin_port))))
        }
        libc::AF_INET6 if length >= size_of::<sockaddr_in6>() => {
            // SAFETY: the family names this type, and the address is long enough for it.
            let known = unsafe { address.cast::<sockaddr_in6>().read_unaligned() };
            let ip = match Ipv6Addr::from(known.sin6_addr.s6_addr) {
                Ipv6Addr::UNSPECIFIED => Ipv4Addr::UNSPECIFIED.into(),
                Ipv6Addr::LOCALHOST => Ipv4Addr::LOCALHOST.into(),
                ip => ip.to_canonical(),
            };
            Ok(Address::Internet(SocketAddr::new(ip, u16::from_be(known.sin6_port))))
        }
        libc::AF_UNIX => {
            // SAFETY: the offset is within the length. Reading ends at the zero of a path, as the rest may be uninitialised.
            let bytes = (FAMILY..length).map(|at| unsafe { address.cast::<u8>().add(at).read() });
            let is_abstract = bytes.clone().next() == Some(0);
            Ok(Address::Unix(bytes.take_while(|byte| is_abstract || *byte != 0).collect()))
        }
        _ => Err(error(libc::EINVAL)),
    }
}

/// True for an address of version 6.
///
/// # Safety
/// The address must be null or have this length.
pub(crate) unsafe fn is_v6(address: *const sockaddr, length: socklen_t) -> bool {
    // SAFETY: the address is long enough for its first field.
    let family = || unsafe { address.cast::<sa_family_t>().read_unaligned() };
    !address.is_null() && length as usize >= FAMILY && c_int::from(family()) == libc::AF_INET6
}

/// Writes an address, cut to the length that the caller provides.
///
/// # Safety
/// One of the pointers must be null, or the first must have the length at the second.
pub(crate) unsafe fn write(address: &Address, to: *mut sockaddr, length: *mut socklen_t) {
    if to.is_null() || length.is_null() {
        return;
    }
    let family = |number: c_int| (number as sa_family_t).to_ne_bytes();
    // The layouts are those of `ip(7)`, `ipv6(7)` and `unix(7)`.
    let bytes = match address {
        Address::Internet(SocketAddr::V4(address)) => {
            [&family(libc::AF_INET)[..], &address.port().to_be_bytes(), &address.ip().octets(), &[0; 8]].concat()
        }
        Address::Internet(SocketAddr::V6(address)) => {
            [&family(libc::AF_INET6)[..], &address.port().to_be_bytes(), &[0; 4], &address.ip().octets(), &[0; 4]]
                .concat()
        }
        Address::Unix(path) => {
            let end: &[u8] = if path.first().is_some_and(|first| *first != 0) { &[0] } else { &[] };
            [&family(libc::AF_UNIX)[..], path, end].concat()
        }
    };
    // SAFETY: neither pointer is null, so `to` has the length at `length`.
    unsafe {
        _ = buffers::fill(to.cast(), length.read() as usize, |into| io::Read::read(&mut &bytes[..], into));
        length.write(bytes.len() as socklen_t);
    }
}

/// Looks up the name of a simulated machine. No other name has an address there.
///
/// # Safety
/// As for `getaddrinfo(3)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn getaddrinfo(
    name: *const c_char,
    service: *const c_char,
    hints: *const addrinfo,
    result: *mut *mut addrinfo,
) -> c_int {
    type Call = unsafe extern "C" fn(*const c_char, *const c_char, *const addrinfo, *mut *mut addrinfo) -> c_int;
    // SAFETY: all calls below pass a name that is null or ends with a zero. The caller frees the result.
    let real = |name| unsafe { real!(c"getaddrinfo" as Call)(name, service, hints, result) };
    let (Some(answers), false) = (ANSWERS.get(), name.is_null()) else { return real(name) };
    // SAFETY: the name is not null, so it ends with a zero.
    let text = unsafe { CStr::from_ptr(name) }.to_string_lossy();
    let address = match &*text {
        _ if text.parse::<IpAddr>().is_ok() => return real(name),
        "localhost" => Some(Ipv4Addr::LOCALHOST.into()),
        name => (answers.address)(name),
    };
    match address.and_then(|address| CString::new(address.to_string()).ok()) {
        Some(address) => real(address.as_ptr()),
        None => libc::EAI_NONAME,
    }
}
