//! The interface of `namespaces.rs`, on a Unix without namespaces.

use std::io;
use std::net::Ipv4Addr;
use std::os::fd::OwnedFd;
use std::path::Path;

use crate::rights::{Denied, Right};

#[derive(Debug)]
pub struct Namespaces(std::convert::Infallible);

impl Namespaces {
    pub fn enter(_: &str) -> io::Result<Namespaces> {
        Err(io::ErrorKind::Unsupported.into())
    }

    pub fn try_enter(host_name: &str) -> Result<Namespaces, Denied> {
        Namespaces::enter(host_name).map_err(Right::UserNamespaces.denied())
    }

    pub fn signal_all(&self, _: i32) -> bool {
        match self.0 {}
    }

    pub fn mount(&self, _: &str, _: &Path) -> io::Result<()> {
        match self.0 {}
    }

    pub fn resize(&self, _: &Path, _: u64) -> io::Result<()> {
        match self.0 {}
    }

    pub fn bind(&self, _: &Path, _: &Path) -> io::Result<()> {
        match self.0 {}
    }

    pub fn open_link(&self, _: Ipv4Addr, _: i32) -> io::Result<OwnedFd> {
        match self.0 {}
    }
}
