//! The timeline of a plan while it is drawn, from left to right.

use std::ops::Range;

use rand::RngExt;
use rand_xoshiro::Xoshiro256PlusPlus;

use crate::faults::FaultKind;
use crate::plan::{Fault, LASTING_MS, Onset, Until, Window};
use crate::simulation::chance::Seed;

/// The objects are renewed between two episodes, once they have had this number of writes.
const WRITES_PER_ERA: u32 = 6;
/// The share of the reads in the load.
const READS: f64 = 0.25;

/// A command does the work of several requests, so only one in this number of scattered slots is kept.
const REQUESTS_PER_COMMAND: u64 = 6;
/// The time until the first retry of a request, and of a command.
const RETRY_MS: u64 = 20;
const RETRY_OF_COMMAND_MS: u64 = 500;

/// The place of an operation.
pub(super) struct Slot {
    pub at_ms: u64,
    pub client: u32,
    pub want: Want,
    /// `None` for a retry, which would crowd the objects of its era with unanswered writes.
    pub era: Option<u32>,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Want {
    Read,
    /// Anything else.
    Change,
    /// A change that a working system never refuses.
    Write,
}

pub(super) struct Script {
    pub now_ms: u64,
    pub faults: Vec<Fault>,
    pub windows: Vec<Window>,
    pub slots: Vec<Slot>,
    pub chance: Xoshiro256PlusPlus,
    seed: Seed,
    clients: u32,
    has_reads: bool,
    pub has_commands: bool,
    scattered: u64,
    era: u32,
    writes: u32,
}

impl Script {
    pub(crate) fn new(seed: Seed, clients: u32, has_reads: bool, has_commands: bool) -> Script {
        Script {
            now_ms: 0,
            faults: Vec::new(),
            windows: Vec::new(),
            slots: Vec::new(),
            chance: seed.stream("episodes"),
            seed,
            clients,
            has_reads,
            has_commands,
            scattered: 0,
            era: 0,
            writes: 0,
        }
    }

    pub(crate) fn renew_objects(&mut self) {
        if self.writes >= WRITES_PER_ERA {
            self.era += 1;
            self.writes = 0;
        }
    }

    /// Returns the position of the fault, which lasts until [`Script::end`].
    pub(crate) fn begin(&mut self, fault: FaultKind) -> usize {
        let id = self.faults.len() as u32;
        let seed = self.seed.below(&format!("fault/{id}")).0;
        self.faults.push(Fault::new(id, seed, Onset::At { at_ms: self.now_ms }, 0, fault));
        id as usize
    }

    pub(crate) fn end(&mut self, fault: usize) {
        let fault = &mut self.faults[fault];
        let Onset::At { at_ms } = fault.begins else { unreachable!("a script has only times") };
        fault.lasts_ms = fault.kind().duration(self.now_ms - at_ms).min(LASTING_MS - 1);
    }

    /// Adds a window from now on, and moves to its end.
    pub(crate) fn wait(&mut self, longest_ms: u64, until: Until) {
        let to_ms = self.now_ms + longest_ms.max(1);
        self.windows.push(Window { from_ms: self.now_ms, to_ms, until });
        self.now_ms = to_ms;
    }

    pub(crate) fn call(&mut self, plus_ms: u64, client: u32, want: Want) {
        self.writes += u32::from(want != Want::Read);
        self.slots.push(Slot { at_ms: self.now_ms + plus_ms, client, want, era: Some(self.era) });
    }

    pub(crate) fn any_client(&mut self) -> u32 {
        self.chance.random_range(0..self.clients)
    }

    pub(crate) fn any_want(&mut self, share_of_reads: f64) -> Want {
        if self.chance.random_bool(share_of_reads) && self.has_reads { Want::Read } else { Want::Change }
    }

    pub(crate) fn requests_per_operation(&self) -> u64 {
        if self.has_commands { REQUESTS_PER_COMMAND } else { 1 }
    }

    /// Adds the work of some requests of any client, at random times from now on.
    pub(crate) fn scatter(&mut self, requests: u64, within_ms: Range<u64>) {
        for _ in 0..requests {
            self.scattered += 1;
            if !self.scattered.is_multiple_of(self.requests_per_operation()) {
                continue;
            }

            let plus_ms = self.chance.random_range(within_ms.start..within_ms.end.max(within_ms.start + 1));
            let client = self.any_client();
            let want = self.any_want(READS);
            self.call(plus_ms, client, want);
        }
    }

    /// Adds an operation of each of several clients. With as many as there are nodes, each node gets one.
    pub(crate) fn call_at_once(&mut self, want: Want, callers: u32) {
        let first = self.any_client();
        for nth in 0..callers.min(self.clients) {
            self.call(0, (first + nth) % self.clients, want);
        }
    }

    /// Waits until the system serves. Some clients try at once, and then all take turns, ever more rarely.
    pub(crate) fn await_service(&mut self, want: Want, callers: u32, longest_ms: u64) {
        self.call_at_once(want, callers);

        let era = (want == Want::Read).then_some(self.era);
        let mut plus_ms = if self.has_commands { RETRY_OF_COMMAND_MS } else { RETRY_MS };
        let mut client = self.any_client();
        while plus_ms < longest_ms {
            self.slots.push(Slot { at_ms: self.now_ms + plus_ms, client, want, era });
            client = (client + 1) % self.clients;
            // Perhaps only one node serves, so each must get its turn in the last third.
            let pause_ms = if self.has_commands { 3 * plus_ms } else { plus_ms / u64::from(callers.min(2)) };
            plus_ms += pause_ms.min(longest_ms.div_ceil(3 * u64::from(callers)));
        }
        self.wait(longest_ms, if want == Want::Read { Until::Read } else { Until::Write });
    }
}
