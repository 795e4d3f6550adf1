//! Starts and ends each fault of a plan at its time.
//!
//! A network fault is a rule that the fabric consults for every message. All other faults are actions on processes,
//! disks and clocks. Faults may overlap: each starts and ends independently, and the end of one does not revert
//! another.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashMap;
use shakedown_record::FaultRecord;

use crate::faults::{Cluster, DiskFault, Effect, LinkRule, Tag};
use crate::plan::{Fault, Hit, LASTING_MS, Onset, Plan, Region};
use crate::simulation::host::Host;

mod action;
mod calls;
mod calm;
mod changes;
mod effects;
pub mod excuses;
mod held;
mod hits;
mod links;
mod start_delays;
mod supervisor;
mod timetable;
mod twins;
mod versions;
mod windows;

pub use action::Action;
use held::HeldMessages;
use hits::Hits;
use links::ActiveRule;
use timetable::Timetable;
use twins::Twinned;
use versions::Installed;
pub(crate) use windows::PlannedTime;
pub use windows::Progress;
pub(crate) use windows::Strike;
use windows::Windows;

/// Returns the kind of a datagram, as its system names it.
type KindOf = Box<dyn Fn(&[u8]) -> Option<&'static str>>;

/// All faults of a plan with their current state.
pub struct Nemesis {
    cluster: Cluster,
    kind_of: KindOf,
    faults: Vec<ActiveFault>,
    /// The indices of the faults that begin after each event.
    triggered: FxHashMap<String, Vec<usize>>,
    rules: Vec<ActiveRule>,
    held: HeldMessages,
    hits: Hits,
    /// Number of faults that keep each node down.
    down: Vec<u32>,
    /// Number of faults that keep each node suspended.
    suspended: Vec<u32>,
    /// The end of the last pause of each node.
    resumed: Vec<u64>,
    /// For each node, the number of faults that stop its clock, and the time of the first one.
    frozen: Vec<(u32, u64)>,
    /// The nodes with a second process.
    twins: BTreeMap<Host, Twinned>,
    installed: Vec<Installed>,
    /// The newest version of the system.
    newest: u32,
    /// Processes that have exited, each with the time at which it restarts.
    restarting: Vec<(u64, Host)>,
    /// The processes that got SIGTERM and still run, each with the fault that sent it.
    in_grace: BTreeMap<Host, u32>,
    /// The nodes that are healed, once healing has started.
    healed: Option<Vec<bool>>,
    /// All clocks run slower than true time by this factor.
    timeout_factor: u64,
    /// The current time, in milliseconds.
    now: u64,
    /// No fault begins, ends or acts before this time, so most steps can skip the faults.
    idle_until: u64,
    /// `None` if faults keep their planned times.
    timetable: Option<Timetable>,
    /// Present if the plan has a timeline.
    windows: Option<Windows>,
    pub start_delays: start_delays::StartDelays,
    /// The end of the [calm] that programs have asked for.
    calm_until: u64,
    lost_to_calm: usize,
}

struct ActiveFault {
    planned: Fault,
    /// The start time of the fault, once known.
    due: Option<u64>,
    /// The node on which the triggering event occurred.
    there: Option<Host>,
    /// Number of times that the triggering event occurred.
    seen: u32,
    began: Option<u64>,
    ended: Option<u64>,
    ended_between_steps: bool,
    /// The effect, while it lasts.
    effect: Option<Effect>,
    /// The nodes that are down, suspended, or have a faulty clock or disk because of this fault.
    held: Vec<Host>,
    /// Processes that exited because of this fault.
    gave_up: Vec<Host>,
    description: String,
    targets: Vec<String>,
    effects: BTreeMap<String, u64>,
    /// The nodes on which a disk fault took effect.
    disk_effects_on: BTreeSet<Host>,
}

impl ActiveFault {
    fn waiting(planned: &Fault, cluster: &Cluster) -> ActiveFault {
        ActiveFault {
            due: match planned.begins {
                Onset::At { at_ms } => Some(at_ms),
                Onset::On { .. } => None,
            },
            planned: planned.clone(),
            there: None,
            seen: 0,
            began: None,
            ended: None,
            ended_between_steps: false,
            effect: None,
            held: Vec::new(),
            gave_up: Vec::new(),
            description: planned.fault.describe(cluster),
            targets: Vec::new(),
            effects: BTreeMap::new(),
            disk_effects_on: BTreeSet::new(),
        }
    }

    fn is_steady_pause(&self) -> bool {
        matches!(self.effect, Some(Effect::Pause { rhythm_ms: None, .. }))
    }

    /// The earliest time at which the fault begins, acts or ends. `None` if it has ended, or waits for an event.
    fn idle_until(&self) -> Option<u64> {
        match (self.began, self.ended) {
            (None, _) => self.due,
            (Some(began), None) if self.effect.as_ref().is_some_and(effects::is_periodic) => Some(began),
            (Some(began), None) => Some(began + self.planned.lasts_ms),
            (Some(_), Some(_)) => None,
        }
    }
}

impl Nemesis {
    pub fn from_plan(plan: &Plan) -> Nemesis {
        let timetable = plan
            .waits()
            .map(|waits| Timetable::new(waits, plan.stop_ms, plan.recovery_ms).with_triggers(&plan.search.triggers));
        let held = HeldMessages::new(&plan.search.releases, plan.deployment.timeout_factor);
        let hits = Hits::new(&plan.nodes, &plan.search.hits);
        let windows = plan.timeline().map(|timeline| Windows::new(timeline, plan.stop_ms));

        let plain = Nemesis::new(&plan.nodes, plan.clients_are_apart(), &plan.faults);
        Nemesis { timetable, windows, held, hits, ..plain }
            .with_regional_clients(plan.deployment.regions.iter().map(Region::clients))
            .with_timeout_factor(plan.deployment.timeout_factor)
    }

    pub(crate) fn new(nodes: &[String], clients_are_apart: bool, faults: &[Fault]) -> Nemesis {
        let cluster = Cluster { nodes: nodes.to_vec(), clients_are_apart, holders: BTreeMap::new(), there: None };

        let mut triggered: FxHashMap<String, Vec<usize>> = FxHashMap::default();
        for (at, fault) in faults.iter().enumerate() {
            if let Onset::On { on, .. } = &fault.begins {
                triggered.entry(on.clone()).or_default().push(at);
            }
        }

        Nemesis {
            kind_of: Box::new(|_| None),
            faults: faults.iter().map(|fault| ActiveFault::waiting(fault, &cluster)).collect(),
            triggered,
            cluster,
            rules: Vec::new(),
            held: HeldMessages::default(),
            hits: Hits::default(),
            down: vec![0; nodes.len()],
            suspended: vec![0; nodes.len()],
            resumed: vec![0; nodes.len()],
            frozen: vec![(0, 0); nodes.len()],
            twins: BTreeMap::new(),
            installed: nodes.iter().map(|_| Installed::FIRST).collect(),
            newest: 1,
            restarting: Vec::new(),
            in_grace: BTreeMap::new(),
            healed: None,
            timeout_factor: 1,
            now: 0,
            idle_until: 0,
            timetable: None,
            windows: None,
            start_delays: Default::default(),
            calm_until: 0,
            lost_to_calm: 0,
        }
    }

    /// Gives the clients of each region a host of their own, with these names.
    pub(crate) fn with_regional_clients(mut self, names: impl Iterator<Item = String>) -> Nemesis {
        let hosts = (self.cluster.nodes.len()..).map(|host| (0, host));
        self.cluster.holders.extend(names.zip(hosts));
        self
    }

    pub(crate) fn with_timeout_factor(self, factor: u32) -> Nemesis {
        Nemesis { timeout_factor: factor.into(), ..self }
    }

    /// Sets the function that names the kinds of datagrams.
    pub(crate) fn with_kinds(self, kind_of: impl Fn(&[u8]) -> Option<&'static str> + 'static) -> Nemesis {
        Nemesis { kind_of: Box::new(kind_of), ..self }
    }

    /// The messages that faults with a rate have hit since the last call. The first call starts their recording.
    pub(crate) fn take_hits(&mut self) -> Vec<Hit> {
        self.hits.recorded.replace(Vec::new()).unwrap_or_default()
    }

    pub(crate) fn message_kind(&self, datagram: &[u8]) -> Option<&'static str> {
        (self.kind_of)(datagram)
    }

    /// Observes an event of a node. Some faults wait for events, others target the holder of a role.
    pub fn observe(&mut self, host: Host, event: &str, role: Option<&str>, epoch: Option<u64>, now: u64) {
        self.held.observe_event(host, event, now);

        let holders = &mut self.cluster.holders;
        if matches!(event, "role" | "stopped") && host < self.cluster.nodes.len() {
            holders.retain(|held, (_, holder)| *holder != host || event == "role" && role == Some(held));
        }
        if let ("role", Some(role), true) = (event, role, host < self.cluster.nodes.len()) {
            let epoch = epoch.unwrap_or(0);
            if holders.get(role).is_none_or(|(known, _)| epoch >= *known) {
                holders.insert(role.to_owned(), (epoch, host));
            }
        }

        let taken_role = if event == "role" { role } else { None };
        for at in [event].into_iter().chain(taken_role).filter_map(|name| self.triggered.get(name)).flatten() {
            let fault = &mut self.faults[*at];
            let (Onset::On { node, nth, plus_ms, .. }, None) = (&fault.planned.begins, fault.due) else { continue };
            let name = self.cluster.nodes.get(host);
            if node.is_none() || node.as_ref() == name {
                fault.seen += 1;
                if fault.seen == *nth {
                    fault.due = Some(now + plus_ms);
                    self.idle_until = self.idle_until.min(now + plus_ms);
                    fault.there = name.map(|_| host);
                }
            }
        }
    }

    /// Starts and ends the faults that are due, and updates periodic ones. Returns the actions for the runner.
    pub fn advance(&mut self, now: u64) -> Vec<Action> {
        self.now = now;
        let mut actions = Vec::new();
        self.restart_due(&mut actions);
        self.hold_timetable();
        if self.healed.is_some() {
            return actions;
        }

        if now < self.calm_until && self.keep_calm(&mut actions) {
            return actions;
        }

        self.close_window();
        if now >= self.idle_until {
            self.advance_faults(&mut actions);
        }
        self.open_window();
        actions
    }

    fn advance_faults(&mut self, actions: &mut Vec<Action>) {
        let now = self.now;
        for at in 0..self.faults.len() {
            if self.is_left_out(&self.faults[at]) || self.loses_to_calm(at) {
                self.faults[at].due = None;
            }
            if self.is_due(at) {
                self.note_old_leader();
                self.spare_unsynced_nodes(at);
                self.begin(at, actions);
            }
            let fault = &self.faults[at];
            let Some(began) = fault.began.filter(|_| fault.ended.is_none()) else { continue };
            if began + fault.planned.lasts_ms <= now {
                self.end(at, actions);
            } else if began < now {
                // `begin` has already carried out the first period.
                self.update_periodic(at, now - began, actions);
            }
        }
        self.idle_until = self.faults.iter().filter_map(ActiveFault::idle_until).min().unwrap_or(u64::MAX);
    }

    /// The first time at which [`Nemesis::advance`] may return an action. It may lie in the past.
    pub(crate) fn next_action(&self) -> u64 {
        let of_faults = if self.healed.is_some() {
            u64::MAX
        } else if self.idle_until > self.now {
            self.idle_until
        } else {
            self.faults.iter().filter_map(|fault| self.next_action_of(fault)).min().unwrap_or(u64::MAX)
        };
        self.restarting.iter().map(|(at, _)| *at).fold(of_faults.min(self.held.next_action()), u64::min)
    }

    fn next_action_of(&self, fault: &ActiveFault) -> Option<u64> {
        match fault.began {
            Some(began) if fault.is_steady_pause() => Some(began + fault.planned.lasts_ms),
            None if fault.due? <= self.now && self.is_aimless(fault) => None,
            _ => fault.idle_until(),
        }
    }

    /// Accounts for a time before [`Nemesis::next_action`], in which [`Nemesis::advance`] is not called.
    pub(crate) fn skip(&mut self, milliseconds: u64) {
        if self.healed.is_some() || self.idle_until > self.now {
            return;
        }
        for fault in self.faults.iter_mut().filter(|fault| fault.is_steady_pause()) {
            if let Some(still) = fault.effects.get_mut(effects::STANDING_STILL) {
                *still += milliseconds;
            }
        }
    }

    /// Starts the faults that follow an event without delay, before any message sent after the event is delivered.
    pub(crate) fn follow_at_once(&mut self) -> Vec<Action> {
        let mut actions = Vec::new();
        if self.healed.is_some() || self.now < self.idle_until.max(self.calm_until) {
            return actions;
        }
        for at in 0..self.faults.len() {
            let Fault { begins, lasts_ms, .. } = &self.faults[at].planned;
            let is_over = *lasts_ms == 0;
            if matches!(begins, Onset::On { plus_ms: 0, .. }) && self.is_due(at) {
                self.begin(at, &mut actions);
                if is_over {
                    self.end(at, &mut actions);
                }
            }
        }
        actions
    }

    /// True if a fault starts now. A fault that targets a role waits until the role has a holder.
    fn is_due(&self, at: usize) -> bool {
        let fault = &self.faults[at];
        fault.began.is_none() && fault.due.is_some_and(|due| due <= self.now) && !self.is_aimless(fault)
    }

    fn is_aimless(&self, fault: &ActiveFault) -> bool {
        fault.planned.names().any(|name| !self.cluster.knows(name))
    }

    /// Heals the given nodes. Faults on the other nodes continue, and faults that have not started never do.
    ///
    /// If no lasting fault has started, all nodes are healed. Clients cannot reach unhealed nodes, so an unhealed node
    /// without a fault could remain the leader forever.
    pub fn heal(&mut self, healed: &[String], now: u64) -> Vec<Action> {
        self.now = now;
        let mut actions = Vec::new();

        let is_healed: Vec<bool> = self.cluster.nodes.iter().map(|name| healed.contains(name)).collect();
        let lasts = |fault: &ActiveFault| fault.began.is_some() && fault.planned.lasts_ms >= LASTING_MS;
        let is_healed = if self.faults.iter().any(lasts) { is_healed } else { vec![true; is_healed.len()] };
        let heals_all = is_healed.iter().all(|healed| *healed);

        for at in 0..self.faults.len() {
            if self.faults[at].began.is_none() || self.faults[at].ended.is_some() {
                continue;
            }
            if heals_all {
                self.end(at, &mut actions);
            } else {
                // The fault ends on healed nodes only.
                let (free, kept) = self.faults[at].held.iter().partition(|node| is_healed[**node]);
                self.faults[at].held = kept;
                self.end_on(at, free, &mut actions);
            }
        }

        // Healed nodes that are down start now, instead of at a later restart.
        for (node, healed) in is_healed.iter().enumerate() {
            if *healed && self.down[node] > 0 {
                self.down[node] = 0;
                self.restarting.retain(|(at, other)| *other != node || *at <= now);
                self.kill_in_grace(node, &mut actions);
                self.start(node, &mut actions);
            }
        }

        if !heals_all {
            // Cuts clients off from unhealed nodes, because the system gives no guarantee about the answers of those
            // nodes.
            let mut rows = self.cluster.rows();
            for (node, _) in is_healed.iter().enumerate().filter(|(_, healed)| !**healed) {
                for clients in self.cluster.clients() {
                    rows[node].insert(clients);
                    rows[clients].insert(node);
                }
            }
            self.rules.push(ActiveRule { fault: u32::MAX, seed: 0, began: now, rule: LinkRule::Cut(rows) });
        }

        let value = if heals_all { "all nodes".to_owned() } else { format!("only {}", healed.join(" ")) };
        actions.push(Action::Note { function: "heal".to_owned(), value });
        self.held.expire(u64::MAX);
        self.healed = Some(is_healed);
        actions
    }

    /// Heals between two steps of a simulation. History and trace still have the time of the earlier step, so the
    /// records of the faults get that time too.
    pub(crate) fn heal_before(&mut self, step: u64, healed: &[String]) -> Vec<Action> {
        let actions = self.heal(healed, step);
        for fault in &mut self.faults {
            fault.ended_between_steps = fault.ended == Some(step);
        }
        actions
    }

    /// Records a crash that no fault requested. The process stays down until its node is healed.
    pub(crate) fn died(&mut self, node: Host) {
        self.down[node] += 1;
    }

    /// Records that a process exited. Returns true if a rollback or a fault of the node's disk explains the exit. The
    /// process then restarts when the fault ends. It restarts immediately if the fault has just ended or if it refused
    /// the rollback, and never if its data is damaged.
    pub(crate) fn gave_up(&mut self, node: Host, is_disk_error: bool) -> bool {
        self.died(node);
        // The files may also be damaged. But the old version would refuse them again, so the newer version is tried
        // first.
        if !is_disk_error && self.refuses_rollback(node) {
            self.restart_after(node, 0);
            return true;
        }

        let Some(at) = self.disk_fault_on(node, is_disk_error) else { return false };
        let fault = &mut self.faults[at];
        if fault.ended.is_none() {
            fault.gave_up.push(node);
        } else if !fault.planned.kind().has(Tag::Instant) {
            self.restart_after(node, 0);
        }
        true
    }

    /// The position of a disk fault whose effects a process may meet now.
    fn disk_fault_on(&self, node: Host, is_disk_error: bool) -> Option<usize> {
        let now = self.now;
        // A paused process sees the error only when it continues.
        let resumed = if is_disk_error { self.resumed[node] } else { 0 };
        let explains = |fault: &ActiveFault| {
            let Effect::Disk { fault: what, .. } = fault.planned.fault.begin(&self.cluster) else { return false };
            let until = fault.ended.map(|ended| ended.max(resumed) + AFTERMATH_MS * self.timeout_factor);
            fault.disk_effects_on.contains(&node)
                && match what {
                    DiskFault::SlowSync(_) => false,
                    DiskFault::FailingSync(_) | DiskFault::Full => until.is_none_or(|until| now <= until),
                    DiskFault::LyingSync | DiskFault::Misread(_) | DiskFault::Rot(_) | DiskFault::LostEntry => true,
                }
        };
        self.faults.iter().position(explains)
    }

    /// Counts an effect of a disk fault on a node.
    pub fn count_disk_effect(&mut self, node: Host, fault: u32, effect: &str, times: u64) {
        if let Some(active) = with_id(&mut self.faults, fault) {
            active.disk_effects_on.insert(node);
        }
        self.count_effect(fault, effect, times);
    }

    /// Counts an effect of a fault.
    pub fn count_effect(&mut self, fault: u32, effect: &str, times: u64) {
        count(&mut self.faults, fault, effect, times);
    }

    /// The state of each fault. Times are in nanoseconds.
    pub fn records(&self) -> Vec<FaultRecord> {
        let nanoseconds = |time: Option<u64>| time.map(|milliseconds| milliseconds * 1_000_000);
        self.faults
            .iter()
            .map(|fault| FaultRecord {
                id: fault.planned.id,
                kind: fault.planned.kind().name().to_owned(),
                description: fault.description.clone(),
                targets: fault.targets.clone(),
                began: nanoseconds(fault.began),
                ended: nanoseconds(fault.ended.map(|ended| ended - u64::from(fault.ended_between_steps))),
                effects: fault.effects.clone(),
                operations: 0,
            })
            .collect()
    }
}

/// An fsync that started during a fault may still fail this long after the fault has ended.
const AFTERMATH_MS: u64 = 1_000;

/// Drawn plans number their faults in order, which saves a search for each message.
fn with_id(faults: &mut [ActiveFault], id: u32) -> Option<&mut ActiveFault> {
    if faults.get(id as usize).is_some_and(|fault| fault.planned.id == id) {
        return faults.get_mut(id as usize);
    }
    faults.iter_mut().find(|fault| fault.planned.id == id)
}

fn count(faults: &mut [ActiveFault], id: u32, effect: &str, times: u64) {
    if times == 0 {
        return;
    }
    if let Some(fault) = with_id(faults, id) {
        match fault.effects.get_mut(effect) {
            Some(known) => *known += times,
            None => {
                fault.effects.insert(effect.to_owned(), times);
            }
        }
    }
}

#[cfg(test)]
mod tests;
