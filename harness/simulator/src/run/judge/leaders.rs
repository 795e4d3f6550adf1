//! The succession of leaders in a run, from its `role` events.

use crate::run::runner::TraceEvent;
use crate::simulation::host::Host;

#[derive(Default)]
pub(crate) struct Leaders {
    /// Neighbours have different hosts.
    takeovers: Vec<Takeover>,
    /// The hosts that claim the role now.
    claimants: Vec<Host>,
    term: Option<u64>,
}

struct Takeover {
    host: Host,
    time: u64,
}

impl Leaders {
    pub(crate) fn new<'a>(
        events: impl Iterator<Item = &'a TraceEvent>,
        role: &str,
        first_fault: Option<u64>,
    ) -> Leaders {
        let mut leaders = Leaders::default();
        for event in events {
            match event.event {
                "role" if event.text("role") == Some(role) => leaders.claim(event, first_fault),
                "role" | "stopped" => leaders.resign(event),
                _ => {}
            }
        }
        leaders
    }

    /// The number of times that the role moved to another node. `None` if no node ever had it.
    pub(crate) fn changes(&self) -> Option<u64> {
        (self.takeovers.len() as u64).checked_sub(1)
    }

    pub(crate) fn at(&self, time: u64) -> Option<Host> {
        self.takeovers.iter().rfind(|takeover| takeover.time <= time).map(|takeover| takeover.host)
    }

    fn claim(&mut self, event: &TraceEvent, first_fault: Option<u64>) {
        let term = event.number("term").or_else(|| event.number("epoch"));
        if term.is_some() && term < self.term {
            return;
        }

        // Without terms, a claim beside the leader may be out of date, as after a pause. It counts once the leader resigns.
        let has_led = self.takeovers.iter().any(|takeover| takeover.host == event.host);
        let is_calm = first_fault.is_none_or(|time| event.time < time);
        let is_doubtful = term.is_none() && self.has_leader() && (has_led || is_calm);

        self.term = self.term.max(term);
        if !is_doubtful {
            self.take_over(event.host, event.time);
        }
        self.claimants.push(event.host);
    }

    fn resign(&mut self, event: &TraceEvent) {
        self.claimants.retain(|host| *host != event.host);
        if !self.has_leader()
            && let Some(&host) = self.claimants.last()
        {
            self.take_over(host, event.time);
            self.claimants.push(host);
        }
    }

    fn has_leader(&self) -> bool {
        self.takeovers.last().is_some_and(|last| self.claimants.contains(&last.host))
    }

    /// Makes all earlier claims obsolete.
    fn take_over(&mut self, host: Host, time: u64) {
        self.claimants.clear();
        if self.takeovers.last().is_none_or(|last| last.host != host) {
            self.takeovers.push(Takeover { host, time });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::simulation::host::host_context::FieldValue;

    fn role(host: Host, role: &str, term: Option<u64>) -> TraceEvent {
        let mut fields = vec![("role", FieldValue::Text(role.to_owned()))];
        fields.extend(term.map(|term| ("term", FieldValue::Number(term))));
        TraceEvent { time: 1, host, event: "role", fields }
    }

    fn changes(events: &[TraceEvent]) -> Option<u64> {
        Leaders::new(events.iter(), "leader", Some(0)).changes()
    }

    #[test]
    fn only_a_current_term_at_another_node_is_a_failover() {
        let events = [(0, 1), (0, 2), (1, 4), (2, 3)].map(|(host, term)| role(host, "leader", Some(term)));

        assert_eq!(changes(&[role(0, "follower", None)]), None);
        assert_eq!(changes(&events[..2]), Some(0));
        assert_eq!(changes(&events), Some(1));
    }

    #[test]
    fn without_terms_a_former_leader_counts_once_its_successor_resigns() {
        for (resigning, expected) in [(0, 1), (1, 2)] {
            let events = [(0, "leader"), (1, "leader"), (0, "leader"), (resigning, "follower")];
            assert_eq!(changes(&events.map(|(host, name)| role(host, name, None))), Some(expected));
        }
    }
}
