//! A minimal simulation with two hosts. Each message is discarded, and ends its turn.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Wake;
use std::time::Duration;

use shakedown_supervisor::files::{Delay, Intent};
use shakedown_supervisor::{
    Clocks, Command, DIRECTORY, Event, Gap, Machines, ProgramId, Setup, Supervisor, SwitchNote, World,
};

use super::sink::Sink;

/// The date at the start. The second host is a day ahead.
const DATES: [Duration; 2] = [Duration::from_secs(1_000_000_000), Duration::from_secs(1_000_086_400)];

const TURN: Duration = Duration::from_millis(1);

pub struct Run {
    pub supervisor: Supervisor,
    pub world: Preemptions,
    /// All that the programs wrote to both streams.
    pub output: String,
    pub now: Duration,
    /// The uptime at which the clocks of both hosts stop.
    pub frozen_at: Duration,
    next: [Option<Duration>; 2],
    woken: [Arc<Flag>; 2],
    results: BTreeMap<ProgramId, Result<(), String>>,
}

pub struct Preemptions {
    pub every: Option<u32>,
    /// The turn ends before this call changes a file.
    pub before: Option<&'static str>,
    pub gaps: RefCell<Vec<Gap>>,
    pub switches: RefCell<Vec<SwitchNote>>,
}

impl World for Preemptions {
    fn socket(&self, _: ProgramId, _: bool) -> Box<dyn shakedown_machine::Socket> {
        Box::new(Sink)
    }

    fn ends_turn(&self) -> bool {
        true
    }

    fn watches_files(&self) -> bool {
        self.before.is_some()
    }

    fn before_change(&self, intent: Intent, _: Option<&str>) -> Option<Delay> {
        (self.before == Some(intent.call)).then_some(Delay::Turn)
    }

    fn note_gap(&self, gap: Gap) {
        self.gaps.borrow_mut().push(gap);
    }

    fn note_switch(&self, note: SwitchNote) {
        self.switches.borrow_mut().push(note);
    }

    fn preemption(&self, nth: u32) -> Option<Duration> {
        nth.is_multiple_of(self.every?).then_some(Duration::from_micros(300))
    }
}

#[derive(Default)]
struct Flag(AtomicBool);

impl Wake for Flag {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl Run {
    pub fn new(seed: u64) -> Run {
        Run::with(seed, Vec::new(), &Machines::default())
    }

    pub fn with(seed: u64, shared: Vec<PathBuf>, machines: &Machines) -> Run {
        let hosts = vec![("n1".to_owned(), Ipv4Addr::new(10, 0, 0, 1)), ("n2".to_owned(), Ipv4Addr::new(10, 0, 0, 2))];
        let setup = Setup { seed, hosts, overlays: shared, mirrors_files: true };

        Run {
            supervisor: Supervisor::start_with(&setup, machines).expect("the supervisor starts"),
            world: Preemptions { every: None, before: None, gaps: RefCell::default(), switches: RefCell::default() },
            output: String::new(),
            now: Duration::ZERO,
            frozen_at: Duration::MAX,
            next: [None; 2],
            woken: Default::default(),
            results: BTreeMap::new(),
        }
    }

    pub fn spawn(&mut self, host: usize, words: &[&str]) -> ProgramId {
        let command = Command {
            words: words.iter().map(ToString::to_string).collect(),
            env: std::env::vars().filter(|(name, _)| name == "PATH").collect(),
            directory: DIRECTORY.into(),
        };
        self.supervisor.spawn(host, &command)
    }

    /// Runs until the program ends, the supervisor fails, or no host has work.
    pub fn finish(&mut self, program: ProgramId) -> Result<(), String> {
        self.next = [Some(self.now); 2];

        loop {
            if let Some(result) = self.results.remove(&program) {
                return result;
            }

            for (next, woken) in self.next.iter_mut().zip(&self.woken) {
                if woken.0.swap(false, Ordering::Relaxed) {
                    *next = Some(self.now);
                }
            }
            let due_hosts = (0..2).filter_map(|host| Some((self.next[host]?, host)));
            let (next, host) = due_hosts.min().ok_or("all wait")?;

            self.now = Duration::from_millis(next.as_millis() as u64);
            self.run_turn(host)?;
        }
    }

    pub fn run_turn(&mut self, host: usize) -> Result<(), String> {
        let uptime = self.now.min(self.frozen_at);
        let clocks = Clocks { uptime, date: DATES[host] + uptime };
        let waker = Arc::clone(&self.woken[host]).into();
        let turn = self.supervisor.run(host, clocks, &self.world, &waker).map_err(|error| error.to_string())?;

        let reachable = turn.next.filter(|next| *next < self.frozen_at.saturating_add(TURN));
        self.next[host] = reachable.map(|next| next.max(self.now + TURN));
        for event in turn.events {
            match event {
                Event::Wrote { bytes, .. } => self.output += &String::from_utf8_lossy(&bytes),
                Event::Ended { program, result } => _ = self.results.insert(program, result),
                Event::Closed { .. } | Event::Reported { .. } | Event::Preempted { .. } | Event::Refused { .. } => {}
            }
        }
        Ok(())
    }
}
