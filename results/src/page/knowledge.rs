//! The information available to a node when it answered: the messages that could have reached it, and how recent its
//! knowledge of the other nodes was.
//!
//! ```text
//!   n1  ──●────────────────────░░░░░░░░░░░░░░░░░░░░░      no node had told n2 of these events on n1
//!          ╲                                       ╎
//!   n2  ────●──────────────────────────────────────A      when it answered A
//! ```
//!
//! An event can only influence another if a chain of messages leads from one to the other (Lamport 1978). Information
//! carried by clients is ignored.

use std::collections::HashMap;

use litemap::LiteMap;
use serde_json::Value as Json;
use shakedown_checkers::Outcome;
use shakedown_checkers::sorting::SharedSort;

use crate::explain::witness::Witness;
use crate::record::trace::{MessageLine, TraceLine};
use crate::text::{seconds, visible};

/// Longer silence than this between cooperating nodes is unusual, in nanoseconds.
const LONG: u64 = 100_000_000;

/// The last answer of a witness, and the information available to its node.
pub struct Knowledge<'a> {
    /// The operation's letter.
    pub letter: &'a str,
    /// The node that answered.
    pub node: &'a str,
    /// The time of the answer, in simulated nanoseconds.
    pub at: u64,
    /// For each other node, the latest time about which it could know anything.
    pub newest: LiteMap<&'a str, Option<u64>>,
}

impl<'a> Knowledge<'a> {
    /// Analyses the last operation of a witness whose answering node is known. Returns `None` if there is only one
    /// node.
    pub fn of(
        witness: &'a Witness,
        nodes: &'a [String],
        trace: &'a [TraceLine],
        messages: &'a [MessageLine],
    ) -> Option<Knowledge<'a>> {
        let nodes: Vec<&str> = nodes.iter().map(String::as_str).collect();
        if nodes.len() < 2 || messages.is_empty() {
            return None;
        }
        let operation = |line: &TraceLine| line.fields.get("operation").and_then(Json::as_u64);
        let answers: HashMap<u64, &TraceLine> = trace
            .iter()
            .filter(|line| line.event == "answered" && nodes.contains(&&*line.node))
            .filter_map(|line| Some((operation(line)?, line)))
            .collect();
        let (last, answer) = witness
            .proofs
            .iter()
            // Operations that timed out ended long after the answer.
            .filter(|proof| proof.outcome == Outcome::Ok)
            .filter_map(|proof| Some((proof, *answers.get(&proof.index)?)))
            .max_by_key(|(_, answer)| answer.time)?;
        let (node, at) = (&*answer.node, answer.time);
        let mut between: Vec<&MessageLine> = messages
            .iter()
            .filter(|message| message.sent <= at && nodes.contains(&&*message.from) && nodes.contains(&&*message.to))
            .collect();
        // In reverse order of time, so that the influence of a message's receiver is known before the message is
        // examined.
        between.shared_sort_by_key(|message| std::cmp::Reverse(message.arrived.unwrap_or(message.sent)));
        let mut known: HashMap<&str, u64> = HashMap::from([(node, at)]);
        for message in between {
            if message.arrived.is_some_and(|at| known.get(&*message.to).is_some_and(|until| at <= *until)) {
                let until = known.entry(&message.from).or_default();
                *until = message.sent.max(*until);
            }
        }

        let others = nodes.iter().filter(|other| **other != node);
        let newest = others.map(|other| (*other, known.get(other).copied())).collect();
        Some(Knowledge { letter: &last.letter, node, at, newest })
    }

    /// Returns true if it hadn't heard from some node for an unusually long time.
    pub fn is_out_of_date(&self) -> bool {
        self.newest.values().any(|newest| newest.is_none_or(|newest| self.at - newest >= LONG))
    }

    /// Describes its knowledge of each other node, oldest first.
    pub fn sentence(&self) -> String {
        let mut others: Vec<(&str, Option<u64>)> = self.newest.iter().map(|(node, newest)| (*node, *newest)).collect();
        others.shared_sort_by_key(|(_, newest)| *newest);
        let unknown = others.into_iter().map(|(node, newest)| match newest {
            None => format!("anything on {}", visible(node)),
            Some(newest) => {
                let before = (self.at - newest) / 1_000_000;
                format!("the last {before} ms on {}", visible(node))
            }
        });
        let unknown: Vec<String> = unknown.collect();
        format!(
            "When {} answered {} at {} s, no chain of messages between nodes had brought it news of {}.",
            visible(self.node),
            self.letter,
            seconds(self.at),
            unknown.join(" or ")
        )
    }
}
