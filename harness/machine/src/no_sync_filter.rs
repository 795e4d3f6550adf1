//! The interface of `sync_filter.rs`, on a Unix without seccomp.

use std::io;

#[derive(Debug)]
pub struct SyncFilter(std::convert::Infallible);

#[derive(Debug)]
pub struct Call {
    pub id: u64,
    pub bypass: Option<&'static str>,
}

impl SyncFilter {
    pub fn install() -> io::Result<SyncFilter> {
        Err(io::ErrorKind::Unsupported.into())
    }

    pub fn receive(&self) -> Option<Call> {
        match self.0 {}
    }

    pub fn allow(&self, _: u64) {
        match self.0 {}
    }

    pub fn fail(&self, _: u64) {
        match self.0 {}
    }
}
