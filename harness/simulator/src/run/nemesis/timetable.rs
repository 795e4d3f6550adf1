//! Holds the timetable of a real run until the system has reacted. Each millisecond of waiting postpones the end of the
//! active faults, all later faults, and the end of the load.
//!
//! ```text
//!   planned   ──[ leader cut off ]───[ kill ]──┤
//!   run       ──[ leader cut off · · · · · ]─── · · ·[ kill ]──┤
//!                                another node   a write
//!                            leads and serves   succeeds
//! ```

use std::collections::BTreeSet;

use shakedown_record::programs::Waited;

use super::{ActiveFault, Nemesis, Windows};
use crate::faults::{Effect, LinkRule};
use crate::plan::{Trigger, Until, Waits};
use crate::simulation::host::Host;

pub(super) const LEADER: &str = "leader";
/// One of this many faults does not wait for nodes that are starting, since a start can be interrupted too.
const IMPATIENT: u64 = 4;

#[derive(Clone, Copy, PartialEq)]
enum Condition {
    Leader,
    /// A write has succeeded, and the restarted nodes are ready.
    Service,
}

pub(super) struct Timetable {
    waits: Waits,
    recovery_ms: u64,
    stop_ms: u64,
    waited: Waited,
    /// The condition of the present wait, and its duration so far.
    awaited: Option<Condition>,
    held_ms: u64,
    /// The leader at the beginning of the active faults.
    old_leader: Option<Host>,
    has_successor: bool,
    /// The time of the last failover, or of the end of the last fault.
    changed_ms: u64,
    /// The time at which a write that was sent since then first succeeded.
    serves_since: Option<u64>,
    /// The nodes that have started again, and are not ready yet.
    starting: BTreeSet<Host>,
    has_missed_readiness: bool,
    /// A fault that follows one of these waits before its trigger is armed, so that it still begins at the boundary.
    triggers: Vec<Trigger>,
}

impl Timetable {
    pub(crate) fn new(waits: Waits, stop_ms: u64, recovery_ms: u64) -> Timetable {
        Timetable {
            waits,
            recovery_ms,
            stop_ms,
            waited: Waited::default(),
            awaited: None,
            held_ms: 0,
            old_leader: None,
            has_successor: false,
            changed_ms: 0,
            serves_since: None,
            starting: BTreeSet::new(),
            has_missed_readiness: false,
            triggers: Vec::new(),
        }
    }

    pub(crate) fn with_triggers(self, triggers: &[Trigger]) -> Timetable {
        Timetable { triggers: triggers.to_vec(), ..self }
    }

    /// True if the fault begins at this time, or its trigger is armed then.
    fn is_next(&self, fault: &ActiveFault, now: u64) -> bool {
        let mut armed = self.triggers.iter().filter(|trigger| trigger.after_ms + self.waited.total_ms == now);
        fault.due == Some(now) || armed.any(|trigger| trigger.starts(&fault.planned.begins))
    }

    /// Earlier writes no longer show that the system serves.
    pub(crate) fn forget_service(&mut self, now: u64) {
        self.changed_ms = now;
        self.serves_since = None;
    }

    fn follow_leader(&mut self, leader: Option<Host>, is_calm: bool, now: u64) {
        if is_calm {
            self.old_leader = leader;
            self.has_successor = false;
        } else if self.old_leader.is_none() {
            // The first probe may answer only after the fault has begun.
            self.old_leader = leader;
        } else if !self.has_successor && leader.is_some() && leader != self.old_leader {
            self.has_successor = true;
            self.forget_service(now);
        }
    }

    fn needs_service(&self, now: u64) -> bool {
        let serve_ms = self.waits.serve_ms;
        serve_ms > 0 && !self.waited.missed_service && self.serves_since.is_none_or(|since| now - since < serve_ms)
    }

    fn needs_readiness(&self, next: &ActiveFault) -> bool {
        let may_wait = self.waits.serve_ms > 0 && !self.has_missed_readiness;
        may_wait && !self.starting.is_empty() && !next.planned.seed.is_multiple_of(IMPATIENT)
    }

    fn waits_for_leaders(&self) -> bool {
        self.waits.failover_ms > 0 && !self.waited.missed_leader
    }

    /// Counts a millisecond of waiting. Returns false if nothing is awaited, or the limit is reached.
    fn hold(&mut self, awaited: Option<Condition>) -> bool {
        if std::mem::replace(&mut self.awaited, awaited) != awaited {
            self.held_ms = 0;
        }

        match awaited {
            None => false,
            Some(Condition::Leader) if self.held_ms >= self.waits.failover_ms => {
                self.waited.missed_leader = true;
                false
            }
            Some(Condition::Service) if self.held_ms >= self.recovery_ms => {
                self.waited.missed_service = self.serves_since.is_none();
                self.has_missed_readiness |= !self.starting.is_empty();
                false
            }
            Some(_) => {
                self.held_ms += 1;
                self.waited.total_ms += 1;
                self.stop_ms += 1;
                true
            }
        }
    }
}

impl ActiveFault {
    pub(super) fn is_active(&self) -> bool {
        self.began.is_some() && self.ended.is_none()
    }

    /// True if the node can't run until this fault ends.
    pub(super) fn halts(&self, node: Host) -> bool {
        let is_steady = matches!(
            self.effect,
            Some(Effect::Stop { .. } | Effect::Terminate { .. } | Effect::Pause { rhythm_ms: None, .. })
        );
        is_steady && self.held.contains(&node) || self.gave_up.contains(&node)
    }

    /// True if the nodes can't exchange messages until this fault ends.
    fn separates(&self, one: Host, other: Host) -> bool {
        match &self.effect {
            Some(Effect::Network(LinkRule::Cut(rows))) => rows[one].contains(other) || rows[other].contains(one),
            _ => self.halts(one) || self.halts(other),
        }
    }
}

impl Nemesis {
    /// Observes the success of a write that a client sent at this time.
    pub fn observe_write(&mut self, sent_ms: u64) {
        if let Some(windows) = &mut self.windows {
            windows.observe_answer(&Until::Write, sent_ms);
        }
        if let Some(timetable) = &mut self.timetable
            && sent_ms >= timetable.changed_ms
        {
            timetable.serves_since.get_or_insert(self.now);
        }
    }

    /// Observes that a node which has started again is ready.
    pub fn observe_ready(&mut self, node: Host) {
        if let Some(windows) = &mut self.windows {
            windows.calls.observe_ready(node);
        }
        self.observe_start(node, false);
    }

    /// Observes that a node has started again, or that it is down.
    pub fn observe_start(&mut self, node: Host, is_starting: bool) {
        self.start_delays.reset(node, is_starting);
        if let Some(windows) = &mut self.windows {
            windows.calls.observe_start(node, is_starting);
        }
        let Some(Timetable { starting, .. }) = &mut self.timetable else { return };
        if is_starting {
            starting.insert(node);
        } else {
            starting.remove(&node);
        }
    }

    pub fn waited(&self) -> Waited {
        let of_timetable = self.timetable.as_ref().map(|timetable| timetable.waited);
        of_timetable.or(self.windows.as_ref().map(Windows::waited)).unwrap_or_default()
    }

    /// The present time without the waits, in milliseconds.
    pub(crate) fn planned_time(&self) -> u64 {
        self.now.saturating_sub(self.waited().total_ms)
    }

    /// True if the run decides when its load ends, and has not reached that end.
    pub fn needs_more_time(&self) -> bool {
        self.timetable.as_ref().is_some_and(|timetable| self.now < timetable.stop_ms)
            || self.windows.as_ref().is_some_and(|windows| windows.has_time_left(self.now))
    }

    /// Must be called in every millisecond, before faults begin or end.
    pub(super) fn hold_timetable(&mut self) {
        let Some(mut timetable) = self.timetable.take() else { return };

        let leader = self.cluster.holders.get(LEADER).map(|(_, host)| *host);
        let is_calm = !self.faults.iter().any(ActiveFault::is_active);
        timetable.follow_leader(leader, is_calm, self.now);

        let awaited = if is_calm { self.awaited_before_fault(&timetable) } else { self.awaited_in_fault(&timetable) };
        if self.now <= timetable.stop_ms && timetable.hold(awaited) {
            self.postpone_faults();
        }
        self.timetable = Some(timetable);
    }

    pub(super) fn postpone_faults(&mut self) {
        for fault in &mut self.faults {
            if fault.is_active() {
                fault.planned.lasts_ms += 1;
            } else if let Some(due) = &mut fault.due
                && *due >= self.now
            {
                *due += 1;
            }
        }
    }

    fn awaited_before_fault(&self, timetable: &Timetable) -> Option<Condition> {
        let next = self.faults.iter().find(|fault| timetable.is_next(fault, self.now))?;
        if timetable.needs_service(self.now) || timetable.needs_readiness(next) {
            return Some(Condition::Service);
        }

        (self.is_aimless(next) && timetable.waits_for_leaders()).then_some(Condition::Leader)
    }

    fn awaited_in_fault(&self, timetable: &Timetable) -> Option<Condition> {
        let has_reacted = timetable.has_successor && !timetable.needs_service(self.now);
        if has_reacted || !timetable.waits_for_leaders() {
            return None;
        }

        let leader = timetable.old_leader?;
        for fault in self.faults.iter().filter(|fault| fault.is_active()) {
            let end_ms = timetable.stop_ms.min(fault.began? + fault.planned.lasts_ms);
            if end_ms <= self.now && self.calls_for_failover(fault, leader) {
                return Some(Condition::Leader);
            }
        }
        None
    }

    /// True if the nodes that have lost the leader are enough to replace it: a majority, or the other one of two.
    fn calls_for_failover(&self, fault: &ActiveFault, leader: Host) -> bool {
        let nodes = self.cluster.nodes.len();
        let quorum = (nodes / 2 + 1).min(nodes - 1);

        let voters: Vec<Host> = (0..nodes).filter(|&node| node != leader && fault.separates(node, leader)).collect();
        voters
            .iter()
            .any(|&candidate| voters.iter().filter(|&&voter| !fault.separates(candidate, voter)).count() >= quorum)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value as Json, json};

    use super::*;
    use crate::plan::{Fault, Onset};

    const NEVER: u64 = u64::MAX;

    /// A run of n1, which leads, n2 and n3. It has the same fault at 100 and at 300, each planned for 100 ms.
    struct Story {
        fault: Json,
        stop_ms: u64,
        n2_leads_at: u64,
        outage: std::ops::Range<u64>,
        n2_starts: std::ops::Range<u64>,
    }

    impl Story {
        fn new(fault: Json) -> Story {
            Story { fault, stop_ms: 500, n2_leads_at: NEVER, outage: 0..0, n2_starts: 0..0 }
        }

        fn run(self) -> Nemesis {
            let faults = [0, 1].map(|id| Fault {
                id,
                seed: 1,
                begins: Onset::At { at_ms: 100 + 200 * u64::from(id) },
                lasts_ms: 100,
                fault: serde_json::from_value(self.fault.clone()).unwrap(),
            });
            let mut nemesis = Nemesis::new(&["n1", "n2", "n3"].map(str::to_owned), false, &faults);
            nemesis.timetable = Some(Timetable::new(Waits { failover_ms: 1_000, serve_ms: 50 }, self.stop_ms, 2_000));
            nemesis.observe(0, "role", Some(LEADER), None, 0);

            let mut now = 0;
            while nemesis.needs_more_time() {
                if now == self.n2_leads_at {
                    nemesis.observe(1, "role", Some(LEADER), None, now);
                }
                nemesis.observe_start(1, self.n2_starts.contains(&now));
                nemesis.advance(now);
                if !self.outage.contains(&now) {
                    nemesis.observe_write(now);
                }
                now += 1;
            }
            nemesis
        }
    }

    /// The beginning and the end of each fault, and the end of the load.
    fn times(nemesis: &Nemesis) -> Vec<u64> {
        nemesis.faults.iter().flat_map(|fault| [fault.began, fault.ended]).flatten().chain([nemesis.now]).collect()
    }

    fn kill(nodes: &[&str]) -> Json {
        json!({"kind": "kill", "nodes": nodes})
    }

    #[test]
    fn a_fault_of_the_leader_lasts_until_its_successor_has_served() {
        let pause = json!({"kind": "pause", "nodes": ["n1"]});
        for fault in [kill(&["n1"]), pause, json!({"kind": "partition", "sides": [["n1"]]})] {
            let nemesis = Story { n2_leads_at: 600, outage: 500..650, ..Story::new(fault) }.run();
            assert_eq!(times(&nemesis), [100, 700, 800, 900, 1_000]);
        }
    }

    #[test]
    fn the_end_of_the_load_waits_for_a_failover_too() {
        let nemesis = Story { n2_leads_at: 600, stop_ms: 150, ..Story::new(kill(&["leader"])) }.run();
        assert_eq!(times(&nemesis), [100, 650]);
    }

    #[test]
    fn a_system_without_failover_is_awaited_once() {
        let nemesis = Story::new(kill(&["n1"])).run();
        assert_eq!(nemesis.waited(), Waited { total_ms: 1_000, missed_leader: true, missed_service: false });
    }

    #[test]
    fn faults_that_allow_no_failover_keep_their_times() {
        let without_clients = json!({"kind": "partition", "sides": [["leader"], ["clients"]]});
        for fault in [kill(&["n2"]), kill(&["n1", "n2"]), without_clients] {
            assert_eq!(times(&Story::new(fault).run()), [100, 200, 300, 400, 500]);
        }
    }

    #[test]
    fn the_next_fault_waits_for_a_node_that_starts_up_to_the_limit() {
        let slow = Story { n2_starts: 200..700, ..Story::new(kill(&["n2"])) }.run();
        assert_eq!(times(&slow), [100, 200, 700, 800, 900]);

        let stuck = Story { n2_starts: 200..NEVER, ..Story::new(kill(&["n2"])) }.run();
        assert_eq!(stuck.waited().total_ms, 2_000);
    }

    #[test]
    fn the_next_fault_waits_for_a_write_up_to_the_limit() {
        let slow = Story { outage: 150..750, ..Story::new(kill(&["n2"])) }.run();
        assert_eq!(times(&slow), [100, 200, 800, 900, 1_000]);

        let stuck = Story { outage: 150..NEVER, ..Story::new(kill(&["n2"])) }.run();
        assert_eq!(stuck.waited(), Waited { total_ms: 2_000, missed_leader: false, missed_service: true });
    }
}
