//! The faults of a run of programs: a series of episodes, which know nothing of any protocol.
//!
//! ```text
//!             a call of the subject               a call of its recovery
//!             ▼                                   ▼
//!   faults    [ first ─────────────────── ]       [ again ]
//!                        [ another node ]
//!   clients   write   write    write                        read ── write
//! ```
//!
//! Each episode ends when the system serves. Clients read first, since a write could repair the damage.

mod steps;

use std::ops::RangeInclusive;

use rand::RngExt;
use rand::seq::IndexedRandom;

use super::script::{Script, Want};
use super::style::{Density, Style};
use super::{Candidate, Load, Programs};
use crate::faults::{CLIENTS, Draw, FaultKind, Focus, Group, Kind, Partition, SlowSync, Tag, largest_minority};
use crate::plan::{Aim, LONGEST_TIMELINE_MS, MIN_ROUNDS, Plan, Until};
use crate::search::Scenario;
use crate::search::swarm::{pick, spread};
use crate::simulation::chance::Seed;

const LEADER: &str = "leader";

/// Stock leases, sessions and failure detectors mostly expire within the first range.
const LONG_MS: RangeInclusive<u64> = 5_000..=45_000;
const LONGER_MS: RangeInclusive<u64> = 45_000..=180_000;
/// An outage under load: its duration, its operations, and the reads of each node after it.
const LAG_MS: RangeInclusive<u64> = 1_000..=4_000;
const BACKLOG: RangeInclusive<u64> = 20..=80;
const READS_OF_CATCH_UP: u64 = 10;
/// The steps that one long fault may cost.
const STEPS_OF_LONG: [u64; 2] = [15_000, 50_000];
/// The time for a call to come, and between SIGTERM and the kill.
const PATIENCE_MS: u64 = 150;
const GRACE_MS: u64 = 10_000;
/// The limit of a wait while a fault lasts.
const LONGEST_WAIT_MS: u64 = 120_000;
/// The time between two episodes while a single command runs.
const GAP_MS: RangeInclusive<u64> = 1..=3_000;
/// A command that only shows that the system serves costs as much as one that meets a fault.
const EPISODES_PER_CHECK: u64 = 3;
/// The most faults that are active together.
const MAX_AT_ONCE: usize = 3;
/// Each one adds dozens of retries to the plan.
const MAX_EPISODES: u64 = 1_200;

pub(super) struct Episodes<'a> {
    programs: &'a Programs,
    style: &'a Style,
    nodes: &'a [String],
    ready_ms: u64,
    script: Script,
    /// The subjects of the active faults.
    subjects: Vec<String>,
    /// The longest time for which the episode may have silenced a connection.
    silent_ms: u64,
    /// The time for which a node has missed a load in this episode.
    lag_ms: u64,
    /// True if a node has got a new process in this episode.
    has_restarted: bool,
    /// True once the plan has a kill.
    has_killed: bool,
    /// The places of the strikes among the usual calls, and in a recovery.
    of_calls: Sweep,
    of_recovery: Sweep,
}

/// A percentage that moves by the golden ratio, and so leaves no wide gap.
struct Sweep(u8);

impl Sweep {
    fn next(&mut self) -> u8 {
        self.0 = (self.0 + 61) % 100;
        self.0
    }
}

impl<'a> Episodes<'a> {
    pub(crate) fn new(programs: &'a Programs, style: &'a Style, plan: &'a Plan, has_reads: bool) -> Episodes<'a> {
        let mut script = Script::new(Seed(plan.seed), style.clients, has_reads, programs.load != Load::Requests);
        let [of_calls, of_recovery] = [(); 2].map(|()| Sweep(script.chance.random_range(0..100)));
        let nodes = &plan.nodes;
        let ready_ms = plan.recovery_ms;
        Episodes {
            programs,
            style,
            nodes,
            ready_ms,
            script,
            subjects: Vec::new(),
            silent_ms: 0,
            lag_ms: 0,
            has_restarted: false,
            has_killed: false,
            of_calls,
            of_recovery,
        }
    }

    pub(crate) fn draw(mut self, scenario: &Scenario) -> Script {
        let episodes = if self.style.faults.is_empty() { 0 } else { self.count_episodes(scenario) };
        let operations = (scenario.operations_per_client() * self.style.clients as usize) as u64;

        if episodes == 0 {
            self.steady_load(scenario);
        } else if self.programs.load == Load::Commands {
            // A command that may fail under faults can show a race only before them.
            for _ in 0..if self.style.is_crowded { 3 } else { 1 } {
                self.await_service();
            }
        } else if self.is_sparse() {
            self.show_steps();
        }

        for nth in 0..episodes {
            if self.script.now_ms > LONGEST_TIMELINE_MS / 2 {
                break;
            }

            self.script.renew_objects();
            let drawn = self.script.chance.random_range(self.style.load.clone());
            let stated = operations * (nth + 1) / episodes - operations * nth / episodes;
            match scenario.operations {
                Some(_) => self.load(stated * self.script.requests_per_operation()),
                None if self.script.has_commands && !self.style.is_crowded => {}
                // The first fault needs something to lose.
                None if nth == 0 => self.load(drawn + 12),
                None => self.load(drawn),
            }

            let aim = if self.is_sparse() && nth + 1 == episodes { Aim::Commit } else { Aim::Next };
            let candidate = if aim == Aim::Commit { self.candidate_for_step() } else { self.any_candidate() };
            let subject = self.subject_of(&candidate);
            if !self.strike_in_step(&candidate, &subject, aim) {
                self.add_fault(&candidate, &subject, None);
            }
            self.read_during_catch_up();

            let is_checked = self.style.is_crowded || (nth + 1) % EPISODES_PER_CHECK == 0;
            if self.programs.load == Load::Commands && !is_checked {
                self.script.wait(self.ready_ms + self.silent_ms, Until::Ready);
            } else {
                self.await_service();
            }
        }

        for _ in episodes..MIN_ROUNDS.into() {
            self.await_service();
        }
        self.script
    }

    fn count_episodes(&self, scenario: &Scenario) -> u64 {
        match self.style.density {
            Density::PerSecond(episodes) => (scenario.stop_ms * episodes).div_ceil(1_000).min(MAX_EPISODES),
            Density::Few(episodes) => episodes,
        }
    }

    fn is_sparse(&self) -> bool {
        matches!(self.style.density, Density::Few(_))
    }

    fn happens(&mut self, share: f64) -> bool {
        self.script.chance.random_bool(share)
    }

    /// Without faults, each client spreads its operations over the time.
    fn steady_load(&mut self, scenario: &Scenario) {
        let per_operation = if scenario.operations.is_some() { 1 } else { self.script.requests_per_operation() };
        let count = (scenario.operations_per_client() as u64).div_ceil(per_operation);
        for nth in 0..count {
            if nth % 16 == 0 {
                self.script.renew_objects();
            }
            let [from_ms, to_ms] = [nth, nth + 1].map(|nth| scenario.stop_ms * nth / count);
            for client in 0..self.style.clients {
                let plus_ms = self.script.chance.random_range(from_ms..=to_ms);
                let want = self.script.any_want(0.5);
                self.script.call(plus_ms, client, want);
            }
        }
        self.script.wait(scenario.stop_ms + self.programs.timeout_ms, Until::Answers);
    }

    /// Adds operations that follow each other closely, and waits for them.
    fn load(&mut self, count: u64) {
        if count > 0 {
            let within_ms = count * pick(&[1, 2, 4], &mut self.script.chance);
            self.script.scatter(count, 0..within_ms);

            // Under a fault, each operation may take until its timeout.
            let turns = if self.subjects.is_empty() { count } else { 2 };
            self.script.wait(within_ms + turns * self.programs.timeout_ms, Until::Answers);
        }
    }

    fn await_service(&mut self) {
        let longest_ms = self.ready_ms + std::mem::take(&mut self.silent_ms);
        if self.script.has_commands {
            return self.await_command(longest_ms);
        }

        let callers = self.programs.serving.len() as u32;
        self.script.await_service(Want::Read, callers.max(self.style.objects), longest_ms);

        // The others may have answered while that node was still starting.
        if std::mem::take(&mut self.has_restarted) && callers > 1 {
            self.script.call_at_once(Want::Read, callers);
            self.script.wait(self.programs.timeout_ms + PATIENCE_MS, Until::Answers);
        }
        self.script.await_service(Want::Write, callers, longest_ms);
    }

    /// A start is too dear to be spent on a node that is down.
    fn await_command(&mut self, longest_ms: u64) {
        self.script.wait(longest_ms, Until::Ready);

        let callers = if self.style.is_crowded { self.style.clients } else { 1 };
        self.script.await_service(Want::Write, callers, longest_ms + self.programs.timeout_ms);
        if self.programs.load == Load::OneCommand {
            self.script.now_ms += spread(GAP_MS, &mut self.script.chance);
        }
    }

    fn any_candidate(&mut self) -> Candidate {
        let drawn = pick(&self.style.faults, &mut self.script.chance);

        // Tests may write their data only once, before the load. A graceful stop would save it from all later kills.
        let would_save = self.script.has_commands && !self.has_killed && drawn.kind == Kind::GracefulStop;
        let kill = self.style.faults.iter().find(|other| would_save && matches!(other.kind, Kind::Kill | Kind::Crash));
        kill.cloned().unwrap_or(drawn)
    }

    /// A node that no active fault is about, if there is one, or the leader.
    fn subject_of(&mut self, candidate: &Candidate) -> String {
        let mut nodes = candidate.role.as_deref().unwrap_or(self.nodes);
        if candidate.kind.has(Tag::Damages) {
            nodes = frail(nodes);
        } else if self.may_aim_at_leader(candidate) && self.happens(0.5) {
            return LEADER.to_owned();
        }

        let free: Vec<&String> = nodes.iter().filter(|node| !self.subjects.contains(node)).collect();
        let subject = free.choose(&mut self.script.chance).copied();
        subject.cloned().unwrap_or_else(|| pick(nodes, &mut self.script.chance))
    }

    /// A plan can't name a peer of the leader, which a command that overlaps needs.
    fn may_aim_at_leader(&self, candidate: &Candidate) -> bool {
        candidate.role.is_none() && !candidate.overlaps() && self.style.aims_at_leader && self.subjects.is_empty()
    }

    /// Adds a fault with all that leads to it and follows it. `outer` is an active fault that ends while this one lasts.
    fn add_fault(&mut self, candidate: &Candidate, subject: &str, outer: Option<usize>) {
        self.approach(candidate, subject);
        let fault = self.aim(candidate, subject);
        let is_alone = fault.groups().first().is_some_and(|nodes| *nodes == [subject]);
        let fault = self.script.begin(fault);

        self.subjects.push(subject.to_owned());
        self.has_restarted |= candidate.stops();
        self.has_killed |= candidate.kind.has(Tag::Kills);
        let has_failover = is_alone && self.await_failover(candidate, subject);
        self.kill_peer_within(candidate, subject);
        self.dwell(candidate);
        if let Some(outer) = outer {
            self.script.end(outer);
        }

        let has_ended = self.overlap(candidate, fault, has_failover);
        self.subjects.pop();
        if !has_ended {
            self.script.end(fault);
            self.follow(candidate, subject);
        }
    }

    /// Keeps the subject busy, and moves to the instant at which the fault begins.
    fn approach(&mut self, candidate: &Candidate, subject: &str) {
        if subject == LEADER
            && let Some(leader_ms) = self.programs.leader_ms
        {
            self.script.wait(leader_ms.min(LONGEST_WAIT_MS), Until::Leader);
        }

        if self.script.has_commands {
            self.keep_busy(subject, 4);
            let of_files = candidate.stops() && self.happens(0.7);
            let until = Until::Share { node: subject.to_owned(), percent: self.of_calls.next(), of_files };
            // A single command may make fewer calls than the window waits for.
            let longest_ms = match self.programs.load {
                Load::OneCommand => spread(PATIENCE_MS..=*GAP_MS.end(), &mut self.script.chance),
                _ => self.programs.timeout_ms.min(LONGEST_WAIT_MS),
            };
            self.script.wait(longest_ms, until);
        }

        // Only a write that is under way can be lost. Peers may acknowledge it long before the disk does.
        if candidate.kind == Kind::PowerLoss && self.happens(0.5) {
            let hang_ms = spread(20..=300, &mut self.script.chance);
            let slow = SlowSync { nodes: vec![subject.to_owned()], by_ms: 2 * hang_ms };
            let hang = self.script.begin(FaultKind::SlowSync(slow));

            self.keep_busy(subject, hang_ms / 2);
            self.script.now_ms += hang_ms;
            return self.script.end(hang);
        }
        if self.script.has_commands {
            return;
        }

        self.keep_busy(subject, 4);
        let interrupts = candidate.stops() || candidate.silences() || candidate.kind == Kind::Reset;
        match self.script.chance.random_range(0..8) {
            0 if interrupts => {
                // Compactions and snapshots come after some more work.
                self.script.scatter(6, 0..PATIENCE_MS);
                self.await_rare_call(subject, PATIENCE_MS);
            }
            2.. if interrupts => {
                self.script.wait(PATIENCE_MS, Until::Call { node: subject.to_owned(), percent: self.of_calls.next() });
            }
            _ => self.script.now_ms += spread(0..=30, &mut self.script.chance),
        }
    }

    /// Adds a write of each client that may talk to the subject, up to a few.
    fn keep_busy(&mut self, subject: &str, within_ms: u64) {
        let serving = &self.programs.serving;
        let is_near = |client: &u32| serving[*client as usize % serving.len()] == subject;
        let mut clients: Vec<u32> = (0..self.style.clients).filter(is_near).collect();
        if clients.is_empty() {
            clients.extend(0..self.style.clients);
        }

        let count = if self.style.is_crowded { clients.len() } else { self.script.chance.random_range(1..=2) };
        for client in Vec::from_iter(clients.sample(&mut self.script.chance, count)) {
            let plus_ms = self.script.chance.random_range(0..=within_ms);
            self.script.call(plus_ms, *client, Want::Change);
        }
    }

    fn await_rare_call(&mut self, subject: &str, longest_ms: u64) {
        let nth = spread(1..=30, &mut self.script.chance) as u32;
        self.script.wait(longest_ms, Until::RareCall { node: subject.to_owned(), nth });
    }

    /// Draws the parameters. Most faults affect only their subject.
    fn aim(&mut self, candidate: &Candidate, subject: &str) -> FaultKind {
        let is_of_network = candidate.kind.group() == Group::Network;
        let is_wider = subject != LEADER && !(is_of_network && candidate.role.is_some()) && self.happens(0.2);
        let serves = self.programs.serving.iter().any(|node| node == subject);

        if candidate.kind == Kind::Partition && !is_wider && serves && self.happens(0.25) {
            let others = self.nodes.iter().filter(|node| *node != subject).cloned().chain([CLIENTS.to_owned()]);
            return FaultKind::Partition(Partition { sides: vec![vec![subject.to_owned()], others.collect()] });
        }

        let nodes = match &candidate.role {
            Some(role) if !is_of_network => role,
            _ => self.nodes,
        };
        let focus = if is_wider { Focus::Node(subject.to_owned()) } else { Focus::Alone(subject.to_owned()) };
        let frail = if candidate.kind.has(Tag::Damages) { &[subject.to_owned()] } else { frail(nodes) };
        self.draw_fault(candidate, nodes, frail, focus)
    }

    fn draw_fault(&mut self, candidate: &Candidate, nodes: &[String], frail: &[String], focus: Focus) -> FaultKind {
        let chance = &mut self.script.chance;
        let mut fault = candidate.kind.draw(Draw { nodes, frail, roles: &[], drift_bound: None, focus, chance });
        if let (FaultKind::OwnCommand(drawn), Some(command)) = (&mut fault, &candidate.command) {
            drawn.name.clone_from(&command.name);
            drawn.stops = command.stops;
        }
        fault
    }

    /// Returns true if the fault lasts until another node leads.
    fn await_failover(&mut self, candidate: &Candidate, subject: &str) -> bool {
        let halts =
            matches!(candidate.kind, Kind::Kill | Kind::PowerLoss | Kind::GracefulStop | Kind::Pause | Kind::Partition);
        let is_possible = subject == LEADER && halts && self.programs.has_failover && self.subjects.len() == 1;
        let (true, Some(leader_ms)) = (is_possible, self.programs.leader_ms) else { return false };

        // A leader that is cut off may still take these.
        self.script.scatter(3, 0..PATIENCE_MS);
        self.script.wait(leader_ms.min(LONGEST_WAIT_MS), Until::Failover);
        self.silent_ms += leader_ms.min(LONGEST_WAIT_MS);

        let count = spread(0..=8, &mut self.script.chance);
        self.load(count);
        true
    }

    /// Lets time pass under a fault.
    fn dwell(&mut self, candidate: &Candidate) {
        if candidate.kind.has(Tag::Instant) {
            return;
        }
        if candidate.kind == Kind::GracefulStop {
            self.script.scatter(1, 0..10);
            return self.script.wait(self.programs.fault_ms.unwrap_or(0).max(GRACE_MS), Until::Exit);
        }

        let is_outage = candidate.stops() || candidate.silences();
        let stated_ms = self.programs.fault_ms.map(|ms| self.script.chance.random_range(ms * 3 / 4..=ms * 5 / 4));

        if is_outage && self.nodes.len() > 1 && self.happens(self.style.lagging) {
            let lasts_ms = stated_ms.unwrap_or_else(|| spread(LAG_MS, &mut self.script.chance));
            self.work_without_subject(lasts_ms);
        } else if let Some(lasts_ms) = stated_ms {
            self.sprinkle(lasts_ms);
            self.script.now_ms += lasts_ms;
        } else if is_outage && self.happens(self.style.long) {
            let lasts_ms = spread(if self.happens(0.1) { LONGER_MS } else { LONG_MS }, &mut self.script.chance);
            let steps = pick(&STEPS_OF_LONG, &mut self.script.chance);
            self.sprinkle(lasts_ms);
            self.script.wait(lasts_ms, Until::Steps(steps));
            self.probe_all_sides();
        } else if is_outage {
            let lasts_ms = spread(if candidate.stops() { 2..=300 } else { 20..=3_000 }, &mut self.script.chance);
            self.sprinkle(lasts_ms);
            self.script.now_ms += lasts_ms;
        } else {
            // The other kinds only disturb the work that goes on.
            let count = self.script.chance.random_range(2..=8);
            self.load(count);
            self.script.now_ms += spread(2..=1_000, &mut self.script.chance);
        }
    }

    /// By the end of a long outage, another node may have taken over, while the old one still answers.
    fn probe_all_sides(&mut self) {
        for want in [Want::Write, Want::Read] {
            self.script.call_at_once(want, self.programs.serving.len() as u32);
            self.script.wait(self.programs.timeout_ms + PATIENCE_MS, Until::Answers);
        }
    }

    /// Keeps all clients busy, so that the subject falls far behind, and may need a snapshot.
    fn work_without_subject(&mut self, lasts_ms: u64) {
        let count = self.script.chance.random_range(BACKLOG);
        self.script.scatter(count, 0..lasts_ms);
        self.script.now_ms += lasts_ms;

        self.silent_ms += lasts_ms;
        self.lag_ms = lasts_ms;
    }

    /// Reads at each node while one that has fallen behind catches up. TCP may delay that for as long as it was cut off.
    fn read_during_catch_up(&mut self) {
        let lag_ms = std::mem::take(&mut self.lag_ms);
        if lag_ms > 0 {
            for _ in 0..READS_OF_CATCH_UP {
                self.script.call_at_once(Want::Read, self.programs.serving.len() as u32);
                self.script.now_ms += lag_ms / READS_OF_CATCH_UP;
            }
        }
    }

    /// Adds an operation for each order of magnitude of this time, or two.
    fn sprinkle(&mut self, lasts_ms: u64) {
        self.silent_ms += lasts_ms;
        let mut from_ms = 10;
        while from_ms < lasts_ms {
            self.script.scatter(1, from_ms..lasts_ms.min(4 * from_ms));
            from_ms *= 4;
        }
    }

    /// Perhaps adds a fault of another node. Returns true if that has outlasted this one.
    fn overlap(&mut self, candidate: &Candidate, fault: usize, has_failover: bool) -> bool {
        let other = self.any_candidate();
        let is_wanted = self.programs.overlap == Some(true);
        let is_safe = is_wanted && other.command.is_none() || !candidate.is_delicate() && !other.is_delicate();
        let share = self.style.overlapped / self.subjects.len().pow(2) as f64;
        if !is_safe || !self.has_room(candidate, &other) || !self.happens(share) {
            return false;
        }

        // The others first have to notice this fault.
        let count = self.script.chance.random_range(0..=2);
        self.load(count);

        let is_at_successor = has_failover && other.role.is_none() && !other.is_delicate() && self.happens(0.6);
        let subject = if is_at_successor { LEADER.to_owned() } else { self.subject_of(&other) };
        let outlasts = self.happens(if is_at_successor { 0.8 } else { 0.3 });
        self.add_fault(&other, &subject, outlasts.then_some(fault));
        outlasts
    }

    /// False if the other fault would add nothing, as on a single node that is down already.
    fn has_room(&self, active: &Candidate, other: &Candidate) -> bool {
        let has_free_node =
            other.role.as_deref().unwrap_or(self.nodes).iter().any(|node| !self.subjects.contains(node));
        let adds = has_free_node || !active.stops() && active.kind != other.kind;
        adds && !active.kind.has(Tag::Instant) && self.subjects.len() < MAX_AT_ONCE
    }

    /// Strikes a node again while it starts, or soon after. A command, such as an upgrade, is followed in the same way.
    fn follow(&mut self, candidate: &Candidate, subject: &str) {
        let kills = self.kills_of(subject);
        if subject == LEADER || !candidate.stops() && candidate.command.is_none() {
            return;
        }

        let mut share = self.style.struck;
        while self.happens(share)
            && let Some(kill) = kills.choose(&mut self.script.chance)
        {
            if candidate.stops() && self.happens(if self.nodes.len() > 1 { 0.6 } else { 0.9 }) {
                let until = Until::Recovery { node: subject.to_owned(), percent: self.of_recovery.next() };
                self.script.wait(self.ready_ms.min(LONGEST_WAIT_MS), until);
            } else {
                // A replica recovers on, while it catches up with the others.
                self.script.now_ms += spread(0..=300, &mut self.script.chance);
                self.keep_busy(subject, 4);
                self.await_rare_call(subject, 1_000);
            }

            self.kill_briefly(kill, subject);
            share *= 0.8;
        }
    }

    fn kills_of(&self, subject: &str) -> Vec<&'a Candidate> {
        self.style.faults.iter().filter(|other| other.kills() && other.is_for(subject)).collect()
    }

    /// Returns the position of the fault, which has begun on the subject alone.
    fn begin_alone(&mut self, candidate: &Candidate, subject: &str) -> usize {
        let fault = self.draw_fault(candidate, self.nodes, &[], Focus::Alone(subject.to_owned()));
        self.script.begin(fault)
    }

    fn kill_briefly(&mut self, kill: &Candidate, subject: &str) {
        let fault = self.begin_alone(kill, subject);
        self.script.now_ms += kill.kind.duration(spread(5..=50, &mut self.script.chance));
        self.script.end(fault);
    }
}

/// Most systems survive the loss of only a minority of their disks.
fn frail(nodes: &[String]) -> &[String] {
    &nodes[nodes.len() - largest_minority(nodes)..]
}
