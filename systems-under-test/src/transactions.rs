//! Transactions over several shards: atomic commitment, and sagas.

pub mod saga;
pub mod two_phase_commit;
