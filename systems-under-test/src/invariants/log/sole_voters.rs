//! Elections that a power failure undoes. Invariants that remember terms use this to forget such an election.
//!
//! The only voter of a cluster wins at once, and reports that before its new term is durable. It sends nothing until
//! the sync. If the term is lost before then, no other node has seen it, and a later election may use it again.

use std::collections::BTreeMap;

use crate::system::Observation;

use super::term_won;

#[derive(Default)]
pub(super) struct SoleVoters {
    /// The terms that nodes have won alone, until they acknowledge an entry.
    unconfirmed: BTreeMap<String, u64>,
}

impl SoleVoters {
    /// Observes an event. Returns a term if the event shows that the term was lost: a node won it as the only voter,
    /// and has restarted in an older term before it acknowledged any entry.
    pub(crate) fn lost_term(&mut self, observation: &dyn Observation) -> Option<u64> {
        let node = observation.node();
        match observation.event() {
            // The node is the only voter, so it wins before its term is durable.
            "role" if observation.text("voters") == Some(node) => {
                if let Some(term) = term_won(observation) {
                    self.unconfirmed.insert(node.to_owned(), term);
                }
                None
            }
            // An acknowledgement follows a sync, which has made the term durable too.
            "acknowledged" => {
                self.unconfirmed.remove(node);
                None
            }
            "recovered-from-disk" => {
                let won_term = self.unconfirmed.remove(node)?;
                let recovered_term = observation.number("term")?;
                if recovered_term < won_term { Some(won_term) } else { None }
            }
            _ => None,
        }
    }
}
