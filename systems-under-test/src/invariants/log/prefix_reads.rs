//! The invariant on reads that a node answers from its own state.

use std::collections::BTreeMap;

use shakedown_checkers::{Claim, Rule};

use crate::system::{Invariant, Observation, Violation};

/// The guarantee of modes in which nodes answer reads from their own state.
pub(crate) const PREFIX_READS: Rule =
    Rule { name: "prefix-reads", summary: "every read returns the state after some prefix of the committed log" };

/// **Prefix reads:** a read answered from a node's own state returns the value after some prefix of the committed log.
#[derive(Default)]
pub(crate) struct PrefixReads {
    /// The index up to which the committed log is known.
    applied: u64,
    judged: u64,
    /// The changes of each key, in the order of the log.
    changes: BTreeMap<u64, Vec<Change>>,
}

struct Change {
    index: u64,
    /// The digest of the new value.
    value: u64,
}

impl Invariant for PrefixReads {
    fn name(&self) -> &'static str {
        PREFIX_READS.name
    }

    fn claim(&self) -> Option<Claim> {
        Some(Claim::Rule(PREFIX_READS))
    }

    fn judged(&self) -> u64 {
        self.judged
    }

    fn observe(&mut self, observation: &dyn Observation) -> Result<(), Violation> {
        match observation.event() {
            "applied" => {
                self.note_applied(observation);
                Ok(())
            }
            "read-locally" => self.check_read(observation),
            _ => Ok(()),
        }
    }
}

impl PrefixReads {
    /// Extends the known log by an applied entry. Every node reports each entry, and only the first report counts.
    fn note_applied(&mut self, observation: &dyn Observation) {
        let Some(index) = observation.number("index") else { return };
        if index != self.applied + 1 {
            return;
        }

        self.applied = index;
        if let Some(key) = observation.number("key")
            && let Some(value) = observation.number("value")
        {
            self.changes.entry(key).or_default().push(Change { index, value });
        }
    }

    /// Checks that a read returned the value that its key has at the index which the node had applied.
    fn check_read(&mut self, observation: &dyn Observation) -> Result<(), Violation> {
        let Some(index) = observation.number("index") else { return Ok(()) };
        let Some(key) = observation.number("key") else { return Ok(()) };
        self.judged += 1;

        let returned = observation.number("value");
        let expected = self.value_at(key, index);
        let is_known_prefix = index <= self.applied;
        if is_known_prefix && returned == expected {
            return Ok(());
        }

        Err(Violation(format!(
            "{} returned {} for key {key} at index {index} of the log, where the value is {}",
            observation.node(),
            describe(returned),
            describe(expected)
        )))
    }

    /// The digest of a key's value after the entries up to `index`. `None` if none of those entries wrote the key.
    fn value_at(&self, key: u64, index: u64) -> Option<u64> {
        let changes = self.changes.get(&key)?;
        let count = changes.partition_point(|change| change.index <= index);
        let latest = changes[..count].last()?;
        Some(latest.value)
    }
}

fn describe(value: Option<u64>) -> String {
    match value {
        Some(value) => value.to_string(),
        None => "nothing".to_owned(),
    }
}
