//! Opens and closes the windows of a [`Timeline`]. When one closes early, the plan's time jumps to its end: all faults
//! that are yet to begin or to end move forward.

use std::collections::BTreeSet;

use shakedown_record::programs::Waited;

use super::calls::{Call, Calls};
use super::changes::Changes;
use super::timetable::LEADER;
use super::{ActiveFault, Nemesis};
use crate::faults::{Effect, Kind, LinkRule};
use crate::plan::change::Change;
use crate::plan::{Aim, CallKind, ExactCall, Fault, MIN_ROUNDS, Onset, Timeline, Trigger, Until, Window};
use crate::simulation::host::Host;
use crate::simulation::network::boundaries::Boundary;

/// The longest time for which a timeline stands still in all. A program may ask for calm without end.
const LONGEST_HOLD_MS: u64 = 3_600_000;

/// The state of a run that only its driver knows.
#[derive(Clone, Copy, Default)]
pub struct Progress {
    /// The cost of the simulation since the load began.
    pub steps: u64,
    pub are_nodes_ready: bool,
    /// True if further faults would test nothing, as after the exit of a server that nothing starts again.
    pub is_over: bool,
    /// True while any operation is open, also one from before the window.
    pub is_busy: bool,
    /// The planned time of the first operation that has not ended.
    pub unanswered_ms: Option<u64>,
}

impl Progress {
    fn has_work_before(self, planned_ms: u64) -> bool {
        self.unanswered_ms.is_some_and(|first_ms| first_ms < planned_ms)
    }
}

/// The call at which some faults have begun.
#[derive(Clone, Debug)]
pub struct Strike {
    pub faults: Vec<u32>,
    pub node: Host,
    /// A trigger for the same call, in the time of the run.
    pub trigger: Trigger,
}

/// The place of a run in its plan.
#[derive(Clone, Copy)]
pub struct PlannedTime {
    pub now_ms: u64,
    pub skipped_ms: u64,
    /// The same moment in the time of the run.
    pub run_ms: u64,
    /// The last edge of a window. Earlier operations are left out.
    pub edge_ms: u64,
}

pub(super) struct Windows {
    timeline: Timeline,
    stop_ms: u64,
    /// The position of the window that is open, or opens next.
    next: usize,
    open: Option<Open>,
    skipped_ms: u64,
    edge_ms: u64,
    progress: Progress,
    rounds: u32,
    waited: Waited,
    /// The leader before the last fault.
    old_leader: Option<Host>,
    pub calls: Calls,
    /// The senders and receivers of all messages so far.
    links: BTreeSet<(Host, Host)>,
}

#[derive(Default)]
struct Open {
    since_ms: u64,
    first_step: u64,
    had_work: bool,
    /// True once the read, the write or the call has come.
    has_come: bool,
    /// The calls of the node that the window is about.
    calls: Vec<(Boundary, CallKind)>,
}

impl Windows {
    pub(crate) fn new(timeline: &Timeline, stop_ms: u64) -> Windows {
        Windows {
            timeline: timeline.clone(),
            stop_ms,
            next: 0,
            open: None,
            skipped_ms: 0,
            edge_ms: 0,
            progress: Progress::default(),
            rounds: 0,
            waited: Waited::default(),
            old_leader: None,
            calls: Calls::default(),
            links: BTreeSet::new(),
        }
    }

    pub(crate) fn waited(&self) -> Waited {
        self.waited
    }

    pub(crate) fn has_time_left(&self, now: u64) -> bool {
        self.planned(now) < self.stop_ms
    }

    /// A time of the run as one of the plan.
    fn planned(&self, now: u64) -> u64 {
        now + self.skipped_ms - self.waited.total_ms
    }

    /// Lets the plan's time stand still for a millisecond, if it may.
    pub(crate) fn hold(&mut self) -> bool {
        let may_hold = self.next < self.timeline.windows.len() && self.waited.total_ms < LONGEST_HOLD_MS;
        self.waited.total_ms += u64::from(may_hold);
        may_hold
    }

    /// The most steps of one load. A dearer one would leave none for the faults.
    fn share_of_round(&self) -> u64 {
        self.timeline.budget.map_or(u64::MAX, |all| all / u64::from(MIN_ROUNDS))
    }

    fn awaited(&self) -> Option<&Until> {
        self.open.as_ref().map(|_| &self.timeline.windows[self.next].until)
    }

    pub(crate) fn observe_answer(&mut self, until: &Until, sent_ms: u64) {
        if self.awaited() == Some(until)
            && let Some(open) = &mut self.open
        {
            open.has_come |= sent_ms > open.since_ms || *until == Until::Command;
        }
    }

    /// Closes the open window. Returns the planned time from which the run continues.
    fn close(&mut self, is_met: bool) -> u64 {
        let Window { to_ms, ref until, .. } = self.timeline.windows[self.next];
        self.next += 1;
        self.open = None;
        self.rounds += u32::from(*until == Until::Write);

        let is_spent = self.rounds >= MIN_ROUNDS && self.timeline.budget.is_some_and(|all| self.progress.steps > all);
        self.waited.missed_leader |= !is_met && matches!(until, Until::Leader | Until::Failover);
        self.waited.missed_service |=
            !is_met && matches!(until, Until::Ready | Until::Read | Until::Write | Until::Command);

        // A further fault could revive a system that is stuck, and hide that from the ending.
        if self.waited.missed_service || is_spent && *until == Until::Write { self.stop_ms } else { to_ms }
    }
}

impl Nemesis {
    /// Must be called in every millisecond of a run with a timeline.
    pub fn observe_progress(&mut self, progress: Progress) {
        let Some(windows) = &mut self.windows else { return };
        windows.progress = progress;
        if let Some(open) = &mut windows.open {
            open.had_work |= progress.has_work_before(windows.timeline.windows[windows.next].to_ms);
        }
    }

    /// Observes the answer to a read that a client sent at this time.
    pub fn observe_read(&mut self, sent_ms: u64) {
        if let Some(windows) = &mut self.windows {
            windows.observe_answer(&Until::Read, sent_ms);
        }
    }

    /// Observes the success of a test.
    pub fn observe_command(&mut self) {
        if let Some(windows) = &mut self.windows {
            windows.observe_answer(&Until::Command, self.now);
        }
    }

    pub(crate) fn observe_link(&mut self, from: Host, to: Host) {
        if let Some(windows) = &mut self.windows {
            windows.links.insert((from, to));
        }
    }

    pub fn time_in_plan(&self) -> Option<PlannedTime> {
        let windows = self.windows.as_ref()?;
        let Windows { skipped_ms, edge_ms, .. } = *windows;
        Some(PlannedTime { now_ms: windows.planned(self.now), skipped_ms, run_ms: self.now, edge_ms })
    }

    pub fn has_active_fault(&self) -> bool {
        self.faults.iter().any(ActiveFault::is_active)
    }

    pub fn has_begun_fault(&self) -> bool {
        self.faults.iter().any(|fault| fault.began.is_some())
    }

    /// The share of the load that is over, by its time or its budget.
    pub fn share_done(&self) -> Option<f64> {
        let windows = self.windows.as_ref()?;
        let of_time = windows.planned(self.now) as f64 / windows.stop_ms.max(1) as f64;
        let of_budget = windows.timeline.budget.map_or(0.0, |all| windows.progress.steps as f64 / all.max(1) as f64);
        let of_rounds = f64::from(windows.rounds) / f64::from(MIN_ROUNDS);
        Some(of_time.max(of_budget.min(of_rounds)).min(1.0))
    }

    fn leader(&self) -> Option<Host> {
        self.cluster.holders.get(LEADER).map(|(_, host)| *host)
    }

    fn is_named(&self, host: Host, name: &String) -> bool {
        self.cluster.nodes.get(host) == Some(name) || name == LEADER && self.leader() == Some(host)
    }

    fn hosts_named(&self, name: &String) -> Vec<Host> {
        (0..self.cluster.nodes.len()).filter(|host| self.is_named(*host, name)).collect()
    }

    /// True if [`Nemesis::strikes_at`] needs the calls of the nodes.
    pub(crate) fn watches_calls(&self) -> bool {
        self.windows.as_ref().is_some_and(|windows| windows.next < windows.timeline.windows.len())
    }

    /// Observes a call of a node. If the open window has waited for it, returns the strike.
    pub(crate) fn strikes_at(&mut self, host: Host, call: Call, change: Option<&Change>) -> Option<Strike> {
        let is_subject =
            self.windows.as_ref()?.awaited().and_then(Until::node).is_some_and(|node| self.is_named(host, node));
        let Windows { timeline, next, open, calls, .. } = self.windows.as_mut()?;
        let window = timeline.windows.get(*next)?;

        let mut is_awaited = calls.observe(host, call, open.as_ref().map(|_| &window.until));
        let open = open.as_mut().filter(|open| is_subject && !open.has_come);

        // A node may save at its shutdown what it never syncs otherwise.
        if let Some(change) = change.filter(|_| !self.in_grace.contains_key(&host)) {
            let aim = match window.until {
                Until::RareChange { aim, .. } if open.is_some() => Some(aim),
                _ => None,
            };
            is_awaited |= calls.observe_change(host, change, aim);
        }

        let open = open?;
        let (boundary, hash) = call;
        let kind = change.cloned().map_or(CallKind::Hash(hash), CallKind::Change);
        open.calls.push((boundary, kind.clone()));
        if !is_awaited || calls.is_starting(host) && timeline.stock.contains(&self.cluster.nodes[host]) {
            return None;
        }
        open.has_come = true;

        let end = Onset::At { at_ms: window.to_ms };
        let faults =
            self.faults.iter().filter(|fault| fault.planned.begins == end).map(|fault| fault.planned.id).collect();

        let nth = open.calls.iter().filter(|other| other.0 == boundary && other.1 == kind).count() as u32;
        let call = Some(ExactCall { kind, nth, within_ms: Some(self.now - open.since_ms) });
        let trigger = Trigger { name: format!("call-{}", *next + 1), after_ms: open.since_ms, boundary, seed: 0, call };
        Some(Strike { faults, node: host, trigger })
    }

    /// True if the timeline spares the disks of this fault's nodes, because one of them has no data to lose.
    fn is_spared(&self, fault: &Fault) -> bool {
        let Some(windows) = self.windows.as_ref().filter(|windows| windows.timeline.spares_unsynced) else {
            return false;
        };
        let has_data = |host: Host| {
            let is_meant_to = windows.timeline.with_data.iter().any(|node| *node == self.cluster.nodes[host]);
            windows.calls.changes_of(host).is_some_and(if is_meant_to { Changes::has_any } else { Changes::has_synced })
        };

        // Syncs hang before some power losses.
        matches!(fault.kind(), Kind::PowerLoss | Kind::SlowSync)
            && !fault.fault.targets(&self.cluster).into_iter().all(has_data)
    }

    /// Turns a power loss into a kill, if its nodes are spared.
    pub(super) fn spare_unsynced_nodes(&mut self, at: usize) {
        let fault = &self.faults[at].planned;
        if self.is_spared(fault)
            && let Some(kill) = fault.milder()
        {
            self.faults[at].planned = kill;
        }
    }

    /// True if a drawn fault is due, but has no target. A later one would meet the faults of another episode, and a cut of
    /// links that have carried no message would only waste the budget.
    pub(super) fn is_left_out(&self, fault: &ActiveFault) -> bool {
        let Some(windows) = &self.windows else { return false };
        if windows.timeline.windows.is_empty() || fault.began.is_some() || fault.due.is_none_or(|due| due > self.now) {
            return false;
        }
        if self.is_aimless(fault) || fault.planned.kind() == Kind::SlowSync && self.is_spared(&fault.planned) {
            return true;
        }

        match fault.planned.fault.begin(&self.cluster) {
            Effect::Network(LinkRule::Cut(rows) | LinkRule::Flap { rows, .. }) => {
                !windows.links.iter().any(|(from, to)| rows[*from].contains(*to))
            }
            _ => false,
        }
    }

    /// Called before the faults of a millisecond begin and end.
    pub(super) fn close_window(&mut self) {
        let Some(mut windows) = self.windows.take() else { return };
        let now_ms = windows.planned(self.now);

        if let Some(open) = &windows.open {
            let is_met = self.is_met(&windows, open);
            if windows.progress.is_over {
                let to_ms = windows.stop_ms.max(now_ms);
                self.skip_to(&mut windows, to_ms);
            } else if is_met || now_ms >= windows.timeline.windows[windows.next].to_ms {
                let until = &windows.timeline.windows[windows.next].until;
                let missed = match until {
                    Until::RareChange { node, aim: Aim::Next } if !open.has_come => self.hosts_named(node),
                    _ => Vec::new(),
                };
                windows.calls.close_window(until, &missed);

                let to_ms = windows.close(is_met).max(now_ms);
                self.skip_to(&mut windows, to_ms);
            }
        }
        self.windows = Some(windows);
    }

    fn is_met(&self, windows: &Windows, open: &Open) -> bool {
        let Window { to_ms, until, .. } = &windows.timeline.windows[windows.next];
        let progress = windows.progress;
        let steps = progress.steps - open.first_step;

        match until {
            Until::Answers if !self.faults.is_empty() && steps > windows.share_of_round() => true,
            Until::Answers => !progress.has_work_before(*to_ms),
            // A workload may have no reads.
            Until::Read | Until::Write => (open.has_come || !open.had_work) && progress.are_nodes_ready,
            Until::Ready => progress.are_nodes_ready,
            Until::Leader | Until::Failover if windows.waited.missed_leader => true,
            Until::Leader => self.leader().is_some(),
            Until::Failover => {
                !self.has_active_fault() || self.leader().is_some_and(|new| Some(new) != windows.old_leader)
            }
            Until::Exit => self.in_grace.is_empty(),
            Until::Steps(most) => steps >= *most || !self.has_active_fault(),
            Until::Command | Until::Call { .. } | Until::RareCall { .. } => open.has_come,
            Until::Share { .. } => open.has_come || !progress.is_busy && !progress.has_work_before(*to_ms),
            Until::RareChange { node, aim } => {
                let has_rare = |host| windows.calls.changes_of(host).is_some_and(Changes::has_rare);
                let is_worth_work = *aim == Aim::Commit || self.hosts_named(node).into_iter().any(has_rare);
                let has_work = is_worth_work && progress.has_work_before(*to_ms) && steps <= windows.share_of_round();

                // A node is not ready while a command runs on it.
                open.has_come || !has_work && progress.are_nodes_ready
            }
            Until::Recovery { node, .. } => {
                let is_halted = |host| self.faults.iter().any(|fault| fault.is_active() && fault.halts(host));
                let hosts = self.cluster.hosts(std::slice::from_ref(node));
                open.has_come
                    || windows.timeline.stock.contains(node)
                    || hosts
                        .into_iter()
                        .all(|host| is_halted(host) || self.down[host] == 0 && !windows.calls.is_starting(host))
            }
        }
    }

    fn skip_to(&mut self, windows: &mut Windows, to_ms: u64) {
        let by_ms = to_ms - windows.planned(self.now);
        windows.skipped_ms += by_ms;
        windows.edge_ms = to_ms;
        self.idle_until = 0;

        let is_over = !windows.has_time_left(self.now);
        if is_over {
            windows.open = None;
            windows.next = windows.timeline.windows.len();
        }

        for fault in &mut self.faults {
            match fault.began {
                None if is_over => fault.due = None,
                None => fault.due = fault.due.map(|due| due.saturating_sub(by_ms)),
                Some(_) if is_over => {}
                Some(_) => fault.planned.lasts_ms = fault.planned.lasts_ms.saturating_sub(by_ms),
            }
        }
    }

    /// Called after the faults of a millisecond have begun and ended.
    pub(super) fn open_window(&mut self) {
        let Some(windows) = self.windows.as_mut().filter(|windows| windows.open.is_none()) else { return };

        if let Some(window) = windows.timeline.windows.get(windows.next)
            && window.from_ms <= windows.planned(self.now)
        {
            windows.edge_ms = window.from_ms;
            windows.calls.open_window(&window.until);
            windows.open = Some(Open { since_ms: self.now, first_step: windows.progress.steps, ..Open::default() });
        }
    }

    /// Called before a fault begins.
    pub(super) fn note_old_leader(&mut self) {
        let leader = self.leader();
        if let Some(windows) = &mut self.windows {
            windows.old_leader = leader;
        }
    }
}
