//! The data directory from which every run of a test starts, and its copies.

use std::io::{self, ErrorKind};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Mutex, OnceLock, PoisonError};
use std::time::Duration;

use shakedown_results::record::trace::START_SECONDS;
use shakedown_simulator::simulation::chance::Seed;
use shakedown_simulator::stand_ins::ServerBuild;
use shakedown_simulator::stand_ins::installed::Scratch;
use shakedown_system::SeededRng;
use xxhash_rust::xxh3::xxh3_64;

use super::directory::{Directory, Listing};
use super::gate::Time;
use super::scheduler::{BOOT, Launch, Scheduler};

/// The simulated time for which the setup of a template may wait.
const SETUP_LIMIT: Duration = Duration::from_secs(600);

pub(crate) struct Template {
    pub launch: Launch,
    pub build: ServerBuild,
    pub data: Directory,
    /// The content of `data`. The first copy reads it, after the setup.
    listing: OnceLock<Listing>,
    /// The copies that no run uses.
    spare: Mutex<Vec<Directory>>,
    copies: AtomicU32,
    scratch: Scratch,
}

impl Template {
    /// Creates an empty template. `scripts` are the texts with which the caller fills it.
    pub(crate) fn new<'a>(launch: Launch, scripts: impl Iterator<Item = &'a str>) -> io::Result<Template> {
        let inputs = [launch.arguments.join("\0"), scripts.collect::<Vec<_>>().join("\0")].concat();
        let template = format!("{:016x}", xxh3_64(inputs.as_bytes()));
        let build = ServerBuild { version: launch.installation.version.clone(), template };
        let scratch = Scratch::new(launch.installation.user)?;
        let data = Directory::create(scratch.path().join("template"), launch.installation.user)?;
        Ok(Template {
            launch,
            build,
            data,
            listing: OnceLock::new(),
            spare: Mutex::default(),
            copies: AtomicU32::new(0),
            scratch,
        })
    }

    /// Starts the server on the template itself. Its time and seed are fixed, so the template repeats too.
    pub(crate) fn open(&self) -> io::Result<Setup> {
        let time = Time { uptime: 2 * BOOT, date: Duration::from_millis(START_SECONDS * 1_000 - 1) };
        let rng = SeededRng::new(Seed(0).stream("template"));
        Ok(Setup { server: Scheduler::start(&self.launch, &self.data, time, rng, 10)?, connection: 0 })
    }

    /// A data directory for one run.
    pub(crate) fn copy(&self) -> io::Result<Directory> {
        let spare = self.spare.lock().unwrap_or_else(PoisonError::into_inner).pop();
        let create = || {
            let name = format!("{:04}", self.copies.fetch_add(1, Ordering::Relaxed));
            Directory::create(self.scratch.path().join(name), self.launch.installation.user)
        };
        let copy = spare.map_or_else(create, Ok)?;
        copy.reset_to(self.listing()?).map(|()| copy)
    }

    fn listing(&self) -> io::Result<&Listing> {
        if let Some(listing) = self.listing.get() {
            return Ok(listing);
        }

        let listing = self.data.as_owner(|| Listing::read(&self.data.path))?;
        Ok(self.listing.get_or_init(|| listing))
    }

    /// Keeps the directory of a finished run for a later one.
    pub(crate) fn recycle(&self, copy: Directory) {
        self.spare.lock().unwrap_or_else(PoisonError::into_inner).push(copy);
    }
}

/// A server that fills a template, outside any simulation.
pub(crate) struct Setup {
    server: Scheduler,
    connection: u32,
}

impl Setup {
    /// Sends all of `input` on a new connection. Returns all output, once the server has closed the connection.
    pub(crate) fn exchange(&mut self, input: &[u8]) -> io::Result<Vec<u8>> {
        self.connection += 1;
        let id = self.connection;
        self.server.connect(id)?;
        self.server.send(id, input);
        self.run_until(|server| server.connections[&id].is_closed_by_server)?;
        Ok(self.server.connections.remove(&id).map(|connection| connection.output).unwrap_or_default())
    }

    /// Shuts the server down, so that runs start without a recovery.
    pub(crate) fn finish(mut self) -> io::Result<()> {
        self.server.interrupt()?;
        match self.run_until(|_| false) {
            Err(error) if error.kind() == ErrorKind::UnexpectedEof && self.server.has_succeeded()? => Ok(()),
            other => other,
        }
    }

    /// Skips from one timeout of the server to the next.
    fn run_until(&mut self, is_done: impl Fn(&Scheduler) -> bool) -> io::Result<()> {
        loop {
            self.server.run()?;
            if let Some(refusal) = self.server.refusals.pop_first() {
                return Err(io::Error::other(refusal));
            }
            if is_done(&self.server) {
                return Ok(());
            }
            let Some(uptime) = self.server.next_timeout().filter(|uptime| *uptime < SETUP_LIMIT) else {
                return Err(io::Error::other(format!(
                    "the server still waits after {SETUP_LIMIT:?} of simulated time"
                )));
            };
            let before = self.server.time();
            let passed = uptime.saturating_sub(before.uptime).max(Duration::from_millis(1));
            self.server.set_time(Time { uptime: before.uptime + passed, date: before.date + passed });
        }
    }
}
