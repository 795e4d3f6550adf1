//! The invariant that every healed replica of a log catches up. A majority hides a node that stays behind from the
//! clients, until the next failure.

use std::collections::{BTreeSet, VecDeque};

use crate::system::{Invariant, Observation, Violation};

/// The time that an entry may take to reach every node, in nanoseconds. The final reads of a run append entries, too.
const GRACE: u64 = 500_000_000;

/// **Catch-up:** at the end, each running member has applied the entries that another one applied a while ago.
#[derive(Default)]
pub(crate) struct CatchUp {
    replicas: Vec<Replica>,
    /// The nodes that receive the log. `None` until the members change.
    members: Option<BTreeSet<String>>,
    /// An event after which the system does not promise to catch up.
    waived_by: Option<&'static str>,
    is_waived: bool,
    /// The time of the last event.
    now: u64,
}

#[derive(Default)]
struct Replica {
    name: String,
    /// The steps within [`GRACE`] of the latest, and the one before them. Their indices ascend.
    steps: VecDeque<Step>,
    /// A process that stays down is reported by the runner.
    is_down: bool,
    /// True for a witness, which has no log, and for a node with a twin, which is faulty.
    is_exempt: bool,
}

/// An event at which the state of a node reached an index.
#[derive(Clone, Copy)]
struct Step {
    index: u64,
    at: u64,
    position: usize,
}

struct Lag<'a> {
    behind: &'a Replica,
    ahead: &'a Replica,
    missed: Step,
}

impl Replica {
    fn applied(&self) -> u64 {
        self.steps.back().map_or(0, |step| step.index)
    }

    fn reach(&mut self, index: u64, seen: &dyn Observation) {
        let at = seen.at();

        // A restart or an asynchronous failover takes entries back.
        while self.steps.pop_back_if(|step| step.index >= index).is_some() {}
        self.steps.push_back(Step { index, at, position: seen.position() });

        while self.steps.get(1).is_some_and(|step| step.at + GRACE <= at) {
            self.steps.pop_front();
        }
    }

    /// The latest step that the other nodes have had time to follow.
    fn overdue(&self, now: u64) -> Option<Step> {
        self.steps.iter().rfind(|step| step.at + GRACE <= now).copied()
    }
}

impl CatchUp {
    /// Checks only the runs without this event.
    pub(crate) fn unless(event: &'static str) -> CatchUp {
        CatchUp { waived_by: Some(event), ..CatchUp::default() }
    }

    fn replica(&mut self, seen: &dyn Observation) -> &mut Replica {
        let name = seen.node();
        let place = self.replicas.iter().position(|replica| replica.name == name).unwrap_or(self.replicas.len());
        if place == self.replicas.len() {
            self.replicas.push(Replica { name: name.to_owned(), ..Replica::default() });
        }
        &mut self.replicas[place]
    }

    fn must_catch_up(&self, replica: &Replica) -> bool {
        let is_member = self.members.as_ref().is_none_or(|members| members.contains(&replica.name));
        is_member && !replica.is_down && !replica.is_exempt
    }

    fn lag(&self) -> Option<Lag<'_>> {
        let mut replicas = self.replicas.iter().filter(|replica| self.must_catch_up(replica));
        let overdue = replicas.clone().filter_map(|replica| Some((replica, replica.overdue(self.now)?)));
        let (ahead, missed) = overdue.max_by_key(|(_, step)| step.index)?;

        let behind = replicas.find(|replica| replica.applied() < missed.index)?;
        Some(Lag { behind, ahead, missed })
    }
}

fn names<'a>(seen: &'a dyn Observation, field: &str) -> impl Iterator<Item = String> + use<'a> {
    seen.text(field).unwrap_or_default().split_whitespace().map(str::to_owned)
}

impl Invariant for CatchUp {
    fn name(&self) -> &'static str {
        "catch-up"
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        self.now = seen.at();

        match seen.event() {
            "applied" | "restored" if let Some(index) = seen.number("index") => self.replica(seen).reach(index, seen),
            "stopped" => self.replica(seen).is_down = true,
            "started" => {
                let replica = self.replica(seen);
                replica.is_down = false;
                replica.reach(0, seen);
            }
            "twinned" => self.replica(seen).is_exempt = true,
            "role" => {
                self.replica(seen).is_exempt |= seen.text("role") == Some("witness");
                // A new leader may lack the last removal.
                if let Some(members) = &mut self.members {
                    members.extend(names(seen, "voters"));
                }
            }
            "configuration-changed" => {
                self.members = Some(names(seen, "voters").chain(names(seen, "learners")).collect());
            }
            event => self.is_waived |= self.waived_by == Some(event),
        }
        Ok(())
    }

    fn finish(&mut self) -> Result<(), Violation> {
        if self.is_waived {
            return Ok(());
        }
        let Some(Lag { behind, ahead, missed }) = self.lag() else { return Ok(()) };

        Err(Violation(format!(
            "{} did not catch up after healing: its applied index was {} at the end, but {} had applied index {} earlier",
            behind.name,
            behind.applied(),
            ahead.name,
            missed.index
        )))
    }

    fn evidence(&self) -> Vec<usize> {
        let Some(Lag { behind, missed, .. }) = self.lag() else { return Vec::new() };

        let steps = behind.steps.back().into_iter().chain([&missed]);
        let mut positions: Vec<usize> = steps.map(|step| step.position).collect();
        positions.sort_unstable();
        positions
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::events::TestEvent;

    /// Both nodes apply entry 1, and `n1` also entry 2. The run ends `idle` nanoseconds after the other events.
    fn holds(events: &[TestEvent], idle: u64) -> bool {
        let first = [TestEvent("n2", "applied", &[("index", 1)]), TestEvent("n1", "applied", &[("index", 2)])];
        let mut invariant = CatchUp::unless("lost-power");
        for event in first.iter().chain(events) {
            invariant.observe(event).unwrap();
        }

        invariant.now = idle;
        invariant.finish().is_ok()
    }

    #[test]
    fn a_node_may_lack_only_recent_entries() {
        assert!(holds(&[], GRACE - 1));
        assert!(!holds(&[], GRACE));
    }

    #[test]
    fn a_snapshot_counts_until_the_next_restart() {
        let events = [TestEvent("n2", "restored", &[("index", 2)]), TestEvent("n2", "started", &[])];
        assert!(holds(&events[..1], GRACE));
        assert!(!holds(&events, GRACE));
    }

    #[test]
    fn entries_that_a_failover_took_back_are_not_missed() {
        assert!(holds(&[TestEvent("n1", "applied", &[("index", 1)])], GRACE));
    }

    #[test]
    fn faulty_nodes_need_not_catch_up() {
        for event in ["twinned", "stopped", "lost-power"] {
            assert!(holds(&[TestEvent("n2", event, &[])], GRACE), "{event}");
        }
    }
}
