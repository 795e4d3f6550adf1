//! What the clients of all systems share: the choice of a node, and the wait for its answer.

pub mod asker;
pub mod route;
