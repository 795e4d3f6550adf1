//! Switches threads between system calls: a thread is parked before an atomic instruction, and the others run. That finds
//! a gap between two locks.
//!
//! Each site begins with a breakpoint that fires once, and so tells which sites are in use. These take turns as
//! targets, so a rare site parks a thread as often as it can, and a frequent one no more often than the others. A
//! breakpoint takes no simulated time.
//!
//! Calls that change mappings are sites too. They are few, so they need no turns.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::{Rng, SeedableRng};

use super::Tracer;
use super::breakpoints::Site;
use super::clock::{MILLISECOND, Nanos};
use super::procfs::Mapping;
use super::stops::Stop;
use super::thread::{Reason, Wait};
use crate::linux::atomics::{self, Atomic};
use crate::linux::calls::Failure;
use crate::linux::sys::tracee::Tid;
use crate::linux::table;
use crate::{SwitchNote, Switches};

/// A younger process is probably a probe that ends soon.
const MIN_AGE: Nanos = 100 * MILLISECOND;
/// While no thread is parked, one more site becomes a target this often.
const TARGET_INTERVAL: Nanos = MILLISECOND;
/// One in this many calls that change a mapping parks its thread.
const MAPPINGS_PER_PARK: u64 = 3;

pub(crate) struct Switcher {
    settings: Switches,
    random: Xoshiro256PlusPlus,
    /// The sites of each file that was searched, by its path and inode.
    files: BTreeMap<(String, u64), Vec<Atomic>>,
}

/// The state of a process that has got its breakpoints.
#[derive(Default)]
pub(crate) struct Rotation {
    /// The sites in use, without their breakpoints.
    waiting: VecDeque<u64>,
    targets: BTreeSet<u64>,
    /// The uptime at which the next site becomes a target.
    next_turn: Nanos,
    /// The site of the last parked thread, and the end of its wait.
    parked_at: u64,
    parked_until: Nanos,
}

/// Whether a stop was for the sake of switches, and what follows from it.
pub(crate) enum OwnStop {
    No,
    Continues,
    Parks(Wait),
}

impl Switcher {
    pub(crate) fn new(settings: Switches) -> Switcher {
        let random = Xoshiro256PlusPlus::seed_from_u64(settings.seed);
        Switcher { settings, random, files: BTreeMap::new() }
    }

    fn below(&mut self, end: u64) -> u64 {
        self.random.next_u64() % end.max(1)
    }

    fn sites_of(&mut self, thread: Tid, notes: &mut Vec<SwitchNote>) -> BTreeMap<u64, Site> {
        let mut sites = BTreeMap::new();
        let maps = thread.proc_text("maps");

        for mapping in maps.lines().filter_map(Mapping::parse).filter(|mapping| mapping.is_code_of_file()) {
            let file = Path::new(mapping.path).file_name().unwrap_or_default().to_string_lossy();
            let atomics = self.files.entry((mapping.path.to_owned(), mapping.inode)).or_insert_with(|| {
                let found = std::fs::read(mapping.path).ok().and_then(|bytes| atomics::find(&bytes));
                if found.is_none() {
                    notes.push(SwitchNote::Excluded(format!("{file}, which does not list its functions")));
                }
                found.unwrap_or_default()
            });

            for Atomic { offset, code, name } in atomics.iter().filter(|atomic| atomic.offset >= mapping.offset) {
                let address = mapping.addresses.start + (offset - mapping.offset);
                let name = name.as_ref().map_or_else(|| format!("{file}+{offset:#x}"), |name| format!("{file}:{name}"));
                let is_wanted = self.settings.sites.as_ref().is_none_or(|sites| sites.contains(&name));
                if is_wanted && mapping.addresses.contains(&address) {
                    sites.insert(address, Site { name, code: code.clone() });
                }
            }
        }
        sites
    }
}

impl Tracer {
    /// Gives a process its breakpoints, or its next target. Called before one of its threads runs.
    pub(super) fn choose_target(&mut self, thread: Tid) {
        let Some(switcher) = &mut self.switcher else { return };
        let process = self.processes.get_mut(&self.threads[&thread].process).expect("the process is alive");
        let now = self.hosts[process.host].clock.now();

        let age = now - *process.first_ran.get_or_insert(now);
        if !self.preempts || !process.has_threads || age < MIN_AGE || process.host >= switcher.settings.hosts {
            return;
        }

        let breakpoints = &mut process.breakpoints;
        let rotation = process.rotation.get_or_insert_with(|| {
            breakpoints.sites = Rc::new(switcher.sites_of(thread, &mut self.switch_notes));
            breakpoints.sites.keys().for_each(|address| _ = breakpoints.set(thread, *address, true));
            Rotation::default()
        });

        if now >= rotation.next_turn
            && let Some(target) = rotation.waiting.pop_front()
        {
            breakpoints.set(thread, target, true);
            rotation.targets.insert(target);
            rotation.next_turn = now + TARGET_INTERVAL;
        }
    }

    pub(super) fn take_own_stop(&mut self, thread: Tid, stop: &Stop) -> Result<OwnStop, Failure> {
        if stop.event == libc::PTRACE_EVENT_SECCOMP {
            let call = thread.registers()?.orig_rax as i64;
            if table::OF_MAPPINGS.contains(&call) {
                return Ok(self.pass_mapping(thread, table::name(call)).map_or(OwnStop::Continues, OwnStop::Parks));
            }
            return Ok(if self.follow_signal_call(thread)? { OwnStop::Continues } else { OwnStop::No });
        }
        if stop.event != 0 || stop.signal != libc::SIGTRAP {
            return Ok(OwnStop::No);
        }

        let Some(address) = self.take_breakpoint(thread)? else {
            let process = self.thread(thread).process;
            self.give_up_breakpoints(process);
            return Ok(OwnStop::No);
        };
        let wait = self.pass_site(thread, address)?;
        self.undo_trap(thread)?;
        Ok(wait.map_or(OwnStop::Continues, OwnStop::Parks))
    }

    /// Decides on a thread that is about to change a mapping. Returns its wait, if it is parked.
    fn pass_mapping(&mut self, thread: Tid, call: &str) -> Option<Wait> {
        let position = self.position();
        let switcher = self.switcher.as_mut()?;
        let process = self.processes.get_mut(&self.threads[&thread].process).expect("the process is alive");
        let rotation = process.rotation.as_mut()?;

        let is_wanted = switcher.settings.sites.as_ref().is_none_or(|sites| sites.iter().any(|site| site == call));
        if !is_wanted || switcher.below(MAPPINGS_PER_PARK) != 0 {
            return None;
        }

        // No other thread is parked at an instruction meanwhile.
        let clock = self.hosts[process.host].clock;
        let wait = Duration::from_millis(1 + switcher.below(switcher.settings.longest_ms));
        rotation.parked_until = rotation.parked_until.max(clock.now() + wait.as_nanos() as Nanos);

        let program = self.journal.program_names[usize::from(process.name)].clone();
        self.switch_notes.push(SwitchNote::ParkedAtCall { position, program, call: call.to_owned(), wait });
        Some(Wait { reason: Reason::Preempted, ..Wait::pause(clock, wait.as_nanos() as Nanos) })
    }

    /// Decides on a thread that has met the breakpoint at this address. Returns its wait, if it is parked.
    fn pass_site(&mut self, thread: Tid, address: u64) -> Result<Option<Wait>, Failure> {
        let position = self.position();
        let switcher = self.switcher.as_mut().expect("only switches need breakpoints");
        let process = self.processes.get_mut(&self.threads[&thread].process).expect("the process is alive");
        let Some(rotation) = &mut process.rotation else { return Ok(None) };

        // With two threads parked, none may be left to meet them.
        let clock = self.hosts[process.host].clock;
        if !rotation.targets.contains(&address) || clock.now() < rotation.parked_until {
            let place = switcher.below(rotation.waiting.len() as u64 + 1);
            rotation.targets.remove(&address);
            rotation.waiting.insert(place as usize, address);
            return Ok(None);
        }
        // All locks of a program may share one instruction, so the first thread to reach it is not always the one.
        if switcher.below(2) == 0 {
            return self.step_over(thread, address).map(|()| None);
        }

        // Short waits are more frequent.
        let longest_ms = 1 + switcher.below(switcher.settings.longest_ms);
        let wait = Duration::from_millis(1 + switcher.below(longest_ms));
        rotation.targets.remove(&address);
        rotation.waiting.push_back(address);
        rotation.parked_at = address;
        rotation.parked_until = clock.now() + wait.as_nanos() as Nanos;
        rotation.next_turn = rotation.parked_until + TARGET_INTERVAL;

        let program = self.journal.program_names[usize::from(process.name)].clone();
        let site = process.breakpoints.sites[&address].name.clone();
        self.switch_notes.push(SwitchNote::Parked { position, program, site, wait });
        Ok(Some(Wait { reason: Reason::Preempted, ..Wait::pause(clock, wait.as_nanos() as Nanos) }))
    }

    /// Called for a thread that spins. If it may wait for a parked one, returns the time that this stays parked. Its site
    /// is not used again, since each spin takes the watchdog a moment of real time.
    pub(super) fn blame_park(&mut self, thread: Tid) -> Nanos {
        let process = self.processes.get_mut(&self.threads[&thread].process).expect("the process is alive");
        let Some(rotation) = &mut process.rotation else { return 0 };

        let left = rotation.parked_until - self.hosts[process.host].clock.now();
        if left > 0 {
            rotation.waiting.retain(|site| *site != rotation.parked_at);
        }
        left
    }

    pub(super) fn exclude_from_switches(&mut self, process: Tid) {
        let reason = format!("{}, which uses SIGTRAP", self.program_name(process));
        if self.switcher.is_some() {
            self.switch_notes.push(SwitchNote::Excluded(reason));
            self.process(process).rotation = Some(Rotation::default());
        }
    }
}
