//! The steps of the nodes of a built-in system, as their driver recorded them. Steps and messages are known by their
//! positions in the [`Traffic`].

use super::traffic::{Instant, Message, Traffic};

/// A thing that several steps can concern, such as `("key", 7)`.
pub type Subject = (&'static str, u64);

/// The work of a node on one input.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Step {
    pub node: String,
    pub is_twin: bool,
    pub instant: Instant,
    pub input: Input,
    pub changes: Vec<Change>,
    pub writes: Vec<Write>,
    pub sent: Vec<usize>,
    /// The lines at which the protocol decided.
    pub sources: Vec<String>,
    /// The [`Instant::order`] of each event that it reported.
    pub events: Vec<u64>,
    pub subjects: Vec<Subject>,
    /// The step that sent its input, or those whose work it continues.
    pub causes: Vec<usize>,
    /// The node's last steps that changed a variable about one of these subjects, and each of its fields.
    pub memory: Vec<(usize, Option<Subject>)>,
    /// Steps with lower ranks get their rows first. `None` after the failure.
    pub rank: Option<u32>,
    pub is_unrelated: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Write {
    pub kind: String,
    pub content: String,
    /// The time at which the node saw the sync end.
    pub synced: Option<u64>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Input {
    Start,
    Message(usize),
    UnknownMessage,
    Timer,
    Sync,
    /// The end of a batch of inputs.
    #[default]
    Batch,
}

/// A change of a field, or of the row `key` in a table. A restart changes what the previous process had.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Change {
    pub field: &'static str,
    pub key: String,
    pub before: Option<String>,
    pub after: Option<String>,
    pub is_on_topic: bool,
    pub subjects: Vec<Subject>,
}

/// A variable that tells much about its protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Headline {
    pub field: &'static str,
    /// Empty for any value.
    pub value: &'static str,
    /// The words for a change to that value, with `{key}` and `{value}`. Empty if the variable is only shown.
    pub template: &'static str,
}

impl Traffic {
    pub fn input(&self, step: &Step) -> Option<&Message> {
        if let Input::Message(message) = step.input { self.messages.get(message) } else { None }
    }
}

impl Change {
    pub fn variable(&self) -> String {
        variable(self.field, &self.key)
    }
}

/// The name of a field, or of a row of its table: `data[7]`.
pub fn variable(field: &str, key: &str) -> String {
    if key.is_empty() { field.to_owned() } else { format!("{field}[{key}]") }
}

impl Step {
    pub fn has_effects(&self) -> bool {
        !(self.changes.is_empty() && self.writes.is_empty() && self.sent.is_empty())
    }
}
