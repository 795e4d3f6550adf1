//! The state of one simulated machine.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;

use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::{Rng, SeedableRng};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::clock::{Clock, Nanos};
use super::gaps::Gaps;
use super::thread::Wait;
use super::watchdog::BusyPeriod;
use crate::ProgramId;
use crate::linux::calls::aio::Contexts;
use crate::linux::calls::disks::SharedFiles;
use crate::linux::calls::timers::Timers;
use crate::linux::protocol::{Notice, SocketId};
use crate::linux::sandbox::HostNamespaces;
use crate::linux::sys::descriptors::Epoll;
use crate::linux::sys::tracee::Tid;

pub(crate) struct Host {
    pub address: Ipv4Addr,
    pub namespaces: HostNamespaces,
    pub clock: Clock,
    /// The uptime of its first turn, as the present boot counts it.
    pub first_uptime: Option<Nanos>,
    pub reboots: u32,
    pub ready: VecDeque<Tid>,
    pub waiting: BTreeMap<Tid, Wait>,
    /// True if a thread became ready since the last turn, and the handle does not know yet.
    pub needs_turn: bool,
    /// True if a thread has read or written a terminal since the host was last idle.
    pub has_used_terminal: bool,
    pub busy_period: BusyPeriod,
    pub timers: Timers,
    pub contexts: Contexts,
    pub gaps: Gaps,
    pub shared_files: SharedFiles,
    /// Watches our ends of the host's pipes and doorbells.
    pub epoll: Epoll,
    pub notices: Vec<Notice>,
    /// The sockets that the handle has yet to close.
    pub closed_sockets: Vec<SocketId>,
    /// The thread that has ended the last turn early.
    pub held: Option<Tid>,
    /// The writes to logs in this turn that took no time.
    pub free_writes: u64,
    /// The other calls in this turn that took no time.
    pub free_calls: u64,
    /// The preemption points that its threads have reached, by their kind.
    pub points: BTreeMap<u32, u32>,
    /// The preemptions in the current window of each kind.
    pub preemptions: BTreeMap<u32, Duration>,
    random: Xoshiro256PlusPlus,
}

impl Host {
    pub(crate) fn new(name: &str, hostname: &str, address: Ipv4Addr, seed: u64) -> io::Result<Host> {
        let namespaces = HostNamespaces::enter(hostname, address)?;

        Ok(Host {
            address,
            namespaces,
            clock: Clock::new()?,
            first_uptime: None,
            reboots: 0,
            ready: VecDeque::new(),
            waiting: BTreeMap::new(),
            needs_turn: false,
            has_used_terminal: false,
            busy_period: BusyPeriod::default(),
            timers: Timers::default(),
            contexts: Contexts::default(),
            gaps: Gaps::default(),
            shared_files: SharedFiles::default(),
            epoll: Epoll::new()?,
            notices: Vec::new(),
            closed_sockets: Vec::new(),
            held: None,
            free_writes: 0,
            free_calls: 0,
            points: BTreeMap::new(),
            preemptions: BTreeMap::new(),
            random: Xoshiro256PlusPlus::seed_from_u64(xxh3_64_with_seed(name.as_bytes(), seed)),
        })
    }

    /// The clock is a System V object too.
    pub(crate) fn reboot(&mut self, lost_uptime: Duration) -> io::Result<()> {
        self.namespaces.renew_objects()?;
        self.clock = Clock::new()?;
        self.first_uptime = self.first_uptime.map(|first| first - lost_uptime.as_nanos() as Nanos);
        self.reboots += 1;
        Ok(())
    }

    pub(crate) fn random_bytes(&mut self, length: usize) -> Vec<u8> {
        let mut bytes = vec![0; length];
        self.random.fill_bytes(&mut bytes);
        bytes
    }

    pub(crate) fn counts_turns(&self) -> bool {
        self.waiting.values().any(|wait| wait.turns_left.is_some()) || self.contexts.have_pending()
    }

    /// The uptime at which the first timer expires, or the first wait ends.
    pub(crate) fn next_deadline(&self) -> Option<Nanos> {
        let waits = self.waiting.values().filter_map(|wait| wait.deadline);
        waits.chain(self.timers.deadlines()).map(|deadline| self.clock.uptime_at(deadline)).min()
    }
}

/// The owner of a descriptor in [`Host::epoll`].
pub(crate) enum Source {
    Pipes(ProgramId),
    Doorbell(SocketId),
}

impl Source {
    pub(crate) fn token(self) -> u64 {
        match self {
            Source::Pipes(ProgramId(program)) => u64::from(program),
            Source::Doorbell(socket) => 1 << 32 | u64::from(socket),
        }
    }

    pub(crate) fn new(token: u64) -> Source {
        if token >> 32 == 0 { Source::Pipes(ProgramId(token as u32)) } else { Source::Doorbell(token as u32) }
    }
}
