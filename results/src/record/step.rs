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
    /// The kinds of its records, each with the time at which the node saw its sync end.
    pub writes: Vec<(&'static str, Option<u64>)>,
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
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Input {
    Start,
    Message(usize),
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

impl Traffic {
    pub fn input(&self, step: &Step) -> Option<&Message> {
        if let Input::Message(message) = step.input { self.messages.get(message) } else { None }
    }

    /// The messages that the client of an operation read after its last request, in that order.
    pub fn replies(&self, operation: u64) -> Vec<usize> {
        let own = self.messages.iter().enumerate().filter(|(_, message)| message.operation == Some(operation));
        let (mut replies, requests): (Vec<_>, Vec<_>) = own.partition(|(_, message)| message.to == "clients");
        let asked = requests.last().and_then(|(_, request)| request.order);

        replies.retain(|(_, reply)| reply.read.map(|read| read.order) > asked);
        replies.sort_by_key(|(_, reply)| reply.read);
        replies.into_iter().map(|(position, _)| position).collect()
    }
}

impl Step {
    pub fn has_effects(&self) -> bool {
        !(self.changes.is_empty() && self.writes.is_empty() && self.sent.is_empty())
    }
}
