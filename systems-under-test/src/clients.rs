//! What the clients of all systems share: the choice of a node, and the wait for its answer.

pub(crate) mod asker;
pub(crate) mod route;
