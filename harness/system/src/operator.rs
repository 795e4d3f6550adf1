//! Administrative commands to a running system.

/// An administrative command, such as a leadership transfer or a membership change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Command {
    /// One of the names in [`Properties::operator`](super::Properties::operator).
    pub name: &'static str,
    /// The nodes that the command applies to.
    pub nodes: Vec<String>,
}
