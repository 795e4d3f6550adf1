//! Invariants of replicated logs, checked against the events of all nodes. Use them for a system that has a log and no
//! proof that judges its steps.
//!
//! | invariant | property | in the Raft paper |
//! | --- | --- | --- |
//! | [`ElectionSafety`] | a term has at most one leader | figure 3 |
//! | [`LogMatching`] | logs that share an entry are identical up to that entry | figure 3 |
//! | [`LeaderCompleteness`] | a new leader has all committed entries | figure 3 |
//! | [`StateMachineSafety`] | all nodes apply the same entry at an index | figure 3 |
//! | [`AppliesInOrder`] | a node applies every entry in sequence | §5.3 |
//! | [`PersistentState`] | a restart loses no vote and no acknowledged entry | figure 2 |
//! | [`CurrentReads`] | a read that bypasses the log misses no entry that was applied before it arrived | |
//! | [`PrefixReads`] | a local read returns the state after a prefix of the committed log | |
//!
//! The field `chain` of an event is a digest of the node's log up to an entry. Equal digests mean equal logs.

mod applies_in_order;
mod current_reads;
mod election_safety;
mod leader_completeness;
mod log_matching;
mod persistent_state;
mod prefix_reads;
mod sole_voters;
mod state_machine_safety;

use crate::system::Observation;

pub(crate) use applies_in_order::AppliesInOrder;
pub(crate) use current_reads::CurrentReads;
pub(crate) use election_safety::ElectionSafety;
pub(crate) use leader_completeness::LeaderCompleteness;
pub(crate) use log_matching::LogMatching;
pub(crate) use persistent_state::PersistentState;
pub(crate) use prefix_reads::{PREFIX_READS, PrefixReads};
pub(crate) use state_machine_safety::StateMachineSafety;

// The claim that several of these invariants decide. A client gets its response when the entry is applied, so an
// acknowledged write is lost if a later leader lacks an applied entry, or if another entry replaces it. Modes that
// acknowledge entries before they are synced do not make this claim.
pub(crate) use shakedown_workloads::set::WRITES_KEPT;

/// Returns the term in which a node has become the leader, if the event reports that.
pub(crate) fn term_won(seen: &dyn Observation) -> Option<u64> {
    let is_election = seen.event() == "role" && matches!(seen.text("role"), Some("leader" | "primary"));
    if is_election { seen.number("term") } else { None }
}
