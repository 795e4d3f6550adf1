//! The interface on platforms without a supervisor, where it never starts.

use std::convert::Infallible;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::task::Waker;
use std::time::Duration;

use crate::files::{FileChange, Layer, Listed};
use crate::{Boot, Clocks, Command, Error, Journal, Limit, Machines, ProgramId, Released, Setup, Turn, World};

const OBSTACLE: &str = "that needs Linux with glibc on x86-64";

pub fn serve_if_supervisor() {}

pub fn obstacle() -> Option<&'static str> {
    Some(OBSTACLE)
}

#[derive(Debug)]
pub struct Supervisor(Infallible);

pub struct StoppedHost {
    pub processes: Vec<Released>,
    pub has_image: bool,
    pub root: PathBuf,
    never: Infallible,
}

impl StoppedHost {
    pub fn shell(&self, _: &Path, _: &str) -> std::process::Command {
        match self.never {}
    }
}

impl Supervisor {
    pub fn start(_: &Setup) -> Result<Supervisor, Error> {
        Err(Error::Failed(OBSTACLE.to_owned()))
    }

    pub fn start_with(setup: &Setup, _: &Machines) -> Result<Supervisor, Error> {
        Supervisor::start(setup)
    }

    pub fn trial() -> Result<(), Error> {
        Err(Error::Unsupported("this platform".to_owned()))
    }

    pub fn spawn(&mut self, _: usize, _: &Command) -> ProgramId {
        match self.0 {}
    }

    pub fn spawn_with(&mut self, _: usize, _: &Command, _: Option<i32>) -> ProgramId {
        match self.0 {}
    }

    pub fn write_input(&mut self, _: ProgramId, _: &[u8]) {
        match self.0 {}
    }

    pub fn close_input(&mut self, _: ProgramId) {
        match self.0 {}
    }

    pub fn kill(&mut self, _: ProgramId) {
        match self.0 {}
    }

    pub fn kill_host(&mut self, _: usize) {
        match self.0 {}
    }

    pub fn watch_orphans(&mut self, _: usize, _: Vec<i32>) {
        match self.0 {}
    }

    pub fn terminate_host(&mut self, _: usize) {
        match self.0 {}
    }

    pub fn steps(&self) -> u64 {
        match self.0 {}
    }

    pub fn position(&self) -> u64 {
        match self.0 {}
    }

    pub fn release(&mut self, _: usize) -> Result<StoppedHost, Error> {
        match self.0 {}
    }

    pub fn reached_limit(&mut self) -> Option<Limit> {
        match self.0 {}
    }

    pub fn write_script(&mut self, _: &Path, _: &str) -> Result<(), Error> {
        match self.0 {}
    }

    pub fn begin_preemptions(&mut self) {
        match self.0 {}
    }

    pub fn write_file(&mut self, _: &Path, _: &[u8]) -> Result<(), Error> {
        match self.0 {}
    }

    pub fn empty_directory(&mut self, _: &Path) -> Result<(), Error> {
        match self.0 {}
    }

    pub fn fill_disk(&mut self, _: usize, _: bool) {
        match self.0 {}
    }

    pub fn scan(&mut self, _: &Path) -> Result<Vec<Listed>, Error> {
        match self.0 {}
    }

    pub fn restore(&mut self, _: &Path, _: Vec<Listed>) -> Result<(), Error> {
        match self.0 {}
    }

    pub fn write_back(&mut self, _: usize) -> Result<Vec<FileChange>, Error> {
        match self.0 {}
    }

    pub fn reboot(&mut self, _: usize, _: Boot, _: Duration) {
        match self.0 {}
    }

    pub fn layer(&mut self, _: usize) -> Result<Layer, Error> {
        match self.0 {}
    }

    pub fn take_shared_changes(&mut self, _: usize) -> Result<Vec<PathBuf>, Error> {
        match self.0 {}
    }

    pub fn keep(&mut self, _: &str) -> Result<(), Error> {
        match self.0 {}
    }

    pub fn run(&mut self, _: usize, _: Clocks, _: &dyn World, _: &Waker) -> Result<Turn, Error> {
        match self.0 {}
    }

    pub fn take_status(&mut self, _: ProgramId) -> Option<ExitStatus> {
        match self.0 {}
    }

    pub fn journal(&mut self) -> Journal {
        match self.0 {}
    }
}
