//! The triggers of a plan of programs. Each waits for a call of one node.

use crate::plan::{CallKind, ExactCall, Onset, Plan, Trigger};
use crate::run::nemesis::{Nemesis, Strike};
use crate::run::runner::step::triggers::{Triggers, kind_of};
use crate::search::programs::boundaries::PATIENCE_MS;
use crate::simulation::host::Host;
use crate::simulation::network::boundaries::{Boundary, Crossing};

/// One trigger, and its progress towards the call at which it fires.
pub(super) struct Watch {
    trigger: Trigger,
    /// The faults that the trigger starts.
    faults: Vec<u32>,
    /// `None` for any node.
    node: Option<Host>,
    state: State,
}

enum State {
    /// The plan names the exact call. `matching_calls` is the number of such calls since the trigger's time.
    Counting {
        call: ExactCall,
        matching_calls: u32,
    },
    /// The trigger chooses among the kinds of calls that occur.
    Choosing {
        kinds: Triggers,
        /// Replaces `kinds` at the first change of a file. Until then, a trigger for the disk waits for a sent message,
        /// because some nodes have no files.
        for_disk: Option<Triggers>,
    },
    Fired,
}

impl State {
    /// The state of a trigger before any call. A trigger for the disk waits for a sent message until a file changes,
    /// because some nodes have no files.
    fn initial(trigger: &Trigger) -> State {
        if let Some(call) = trigger.call.clone() {
            return State::Counting { call, matching_calls: 0 };
        }

        if trigger.boundary == Boundary::Disk {
            let for_disk = Some(waiting_at(Boundary::Disk, trigger));
            State::Choosing { kinds: waiting_at(Boundary::Send, trigger), for_disk }
        } else {
            State::Choosing { kinds: waiting_at(trigger.boundary, trigger), for_disk: None }
        }
    }
}

/// A copy of the trigger that waits at this boundary.
fn waiting_at(boundary: Boundary, trigger: &Trigger) -> Triggers {
    Triggers::new(&[Trigger { boundary, ..trigger.clone() }])
}

/// A trigger that fires without its call.
pub(super) struct OverdueTrigger {
    pub node: Host,
    pub name: String,
}

impl Watch {
    pub(crate) fn new(trigger: &Trigger, plan: &Plan) -> Watch {
        let faults: Vec<_> = plan.faults.iter().filter(|fault| trigger.starts(&fault.begins)).collect();

        // The first fault decides whose calls count.
        let node = match faults.first().map(|fault| &fault.begins) {
            Some(Onset::On { node: Some(node), .. }) => plan.nodes.iter().position(|name| name == node),
            _ => None,
        };

        Watch {
            trigger: trigger.clone(),
            faults: faults.iter().map(|fault| fault.id).collect(),
            node,
            state: State::initial(trigger),
        }
    }

    /// True if a call of this host may still fire the trigger.
    fn covers(&self, host: Host) -> bool {
        self.node.is_none_or(|node| node == host) && !matches!(self.state, State::Fired)
    }

    pub(crate) fn wants_files_of(&self, host: Host) -> bool {
        self.trigger.boundary == Boundary::Disk && self.covers(host)
    }

    /// Offers one call of a node to the trigger. If the trigger fires, returns the [`Strike`]: the faults that begin,
    /// and a trigger with which a later run can hit the same call.
    pub(crate) fn take_at(&mut self, crossing: &Crossing, nemesis: &Nemesis, now_ms: u64) -> Option<Strike> {
        if !self.covers(crossing.host) {
            return None;
        }

        let kind = kind_of(&crossing.detail, nemesis);
        let trigger = match &mut self.state {
            State::Counting { call, matching_calls } => {
                let is_armed = self.trigger.after_ms <= nemesis.planned_time();
                let is_awaited = match &call.kind {
                    CallKind::Hash(hash) => crossing.boundary == self.trigger.boundary && kind == *hash,
                    CallKind::Change(change) => crossing.change() == Some(change),
                };
                if is_armed && is_awaited {
                    *matching_calls += 1;
                }
                if *matching_calls < call.nth {
                    return None;
                }
                self.trigger.clone()
            }
            State::Choosing { kinds, for_disk } => {
                // The node does use files, so a trigger for the disk stops waiting for a sent message.
                if crossing.boundary == Boundary::Disk
                    && let Some(kinds_of_disk) = for_disk.take()
                {
                    *kinds = kinds_of_disk;
                }

                let name = kinds.take_at(crossing, nemesis, nemesis.planned_time())?;
                exact_trigger(name, crossing.boundary, kind, now_ms)
            }
            State::Fired => return None,
        };

        self.state = State::Fired;
        Some(Strike { faults: self.faults.clone(), node: crossing.host, trigger })
    }

    /// Fires the trigger if its call has not come in time. `now_ms` is the time since the load began, and `planned_ms`
    /// is the time in the plan, which leaves out the nemesis's waits.
    pub(crate) fn take_overdue(&mut self, planned_ms: u64, now_ms: u64) -> Option<OverdueTrigger> {
        let name = match &mut self.state {
            State::Counting { call, .. } => {
                let deadline_ms = self.trigger.after_ms.saturating_add(call.within_ms?);
                if planned_ms < deadline_ms {
                    return None;
                }
                self.trigger.name.clone()
            }
            State::Choosing { kinds, .. } => {
                // A trigger without an exact call gives up at the first multiple of `PATIENCE_MS` after its time.
                if !now_ms.is_multiple_of(PATIENCE_MS) {
                    return None;
                }
                kinds.take_armed(planned_ms)?
            }
            State::Fired => return None,
        };

        // Without a call, a trigger that names no node fires on the first node.
        self.state = State::Fired;
        Some(OverdueTrigger { node: self.node.unwrap_or(0), name })
    }
}

/// The trigger with which a reduced plan repeats a strike: at the first call of this kind, from just before now on.
fn exact_trigger(name: String, boundary: Boundary, kind: u64, now_ms: u64) -> Trigger {
    let call = ExactCall { kind: CallKind::Hash(kind), nth: 1, within_ms: Some(1) };
    Trigger { name, after_ms: now_ms.saturating_sub(1), boundary, seed: 0, call: Some(call) }
}
