//! The JSON lines that Shakedown exchanges with the programs of users: clients, Maelstrom's nodes and models.

pub(crate) mod bodies;
#[cfg_attr(not(unix), path = "protocol/no_dialogue.rs")]
pub(crate) mod dialogue;
pub(crate) mod own_model;
pub(crate) mod session;
pub(crate) mod starts;
pub(crate) mod values;
