//! **Comments**: clients write a post, a comment on it, and a like of the comment, each after seeing what it refers to.
//! No client may see the comment and then miss the post.
//!
//! Every part is a register, so a store that supports [`registers`](crate::registers) also supports this workload. The
//! relevant levels are those of causal order.

use std::collections::BTreeSet;

use rand::{Rng, RngExt};
use serde::{Deserialize, Serialize};
use serde_json::json;
use shakedown_checkers::{ModelName, Subject, Value};

use crate::reader::numbers;
use crate::registers::RegistersOperation;
use crate::workload::{Rounds, nodes_read_last, unique, unique_for_probe};
use crate::{Check, FinalRead, Invocation, Outcome, Reader, Registers, Workload};

/// Clients post, comment on posts that they have seen, like comments that they have seen, and read threads from the
/// like back to the post.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Comments {
    /// Number of threads, which clients start one after the other throughout the run.
    pub threads: u32,
}

impl Default for Comments {
    /// 80 threads.
    fn default() -> Comments {
        Comments { threads: 80 }
    }
}

/// Number of keys per thread: 3n holds the post of thread n, 3n + 1 the comment, and 3n + 2 the like.
const PARTS: u32 = 3;

/// A planned operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "f", rename_all = "kebab-case", deny_unknown_fields)]
pub enum Planned {
    /// Starts a thread.
    Post {
        /// The thread.
        thread: u32,
        /// The post: a number that nobody else writes.
        text: i64,
    },
    /// Likes the comment if this client has seen it; otherwise comments on the post if it has seen that; otherwise
    /// reads the post.
    Answer {
        /// The thread.
        thread: u32,
        /// The comment or the like: a number that nobody else writes.
        text: i64,
    },
    /// Reads one part of a thread.
    Read {
        /// The thread.
        thread: u32,
        /// The part: 0 is the post, 1 the comment, 2 the like.
        part: u32,
    },
}

/// The keys under which a client has seen a value.
pub type Memory = BTreeSet<u32>;

impl Workload for Comments {
    type Planned = Planned;
    type Operation = RegistersOperation;
    /// The value that a read returned.
    type Value = Option<i64>;
    type Memory = Memory;

    fn name(&self) -> &'static str {
        "comments"
    }

    fn summary(&self) -> &'static str {
        "post, comment on seen posts, like seen comments: every reply is visible only with what it refers to"
    }

    fn parameters(&self) -> serde_json::Value {
        json!({"threads": self.threads})
    }

    fn with_parameters(&self, parameters: &serde_json::Value) -> Result<Comments, String> {
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Parameters {
            threads: u32,
        }
        match crate::workload::parameters_as::<Parameters>(parameters)? {
            Parameters { threads: 0 } => Err("expected `threads` from 1".to_owned()),
            Parameters { threads } => Ok(Comments { threads }),
        }
    }

    fn plan(&self, client: u32, clients: u32, operations: usize, chance: &mut impl Rng) -> Vec<Planned> {
        let rounds = Rounds::new(self.threads, clients, operations);
        let mut planned: Vec<Planned> = Vec::with_capacity(operations + 2);
        let mut started = None;
        while planned.len() < operations {
            let (nth, text) = (planned.len(), unique(client, clients, planned.len()));
            if let Some(thread) = rounds.own(client, nth).filter(|thread| started != Some(*thread)) {
                started = Some(thread);
                planned.push(Planned::Post { thread, text });
                continue;
            }
            let thread = rounds.current(chance.random_range(0..clients), nth);
            if chance.random_bool(0.4) {
                planned.push(Planned::Answer { thread, text });
            } else {
                planned.extend((0..PARTS).rev().map(|part| Planned::Read { thread, part }));
            }
        }
        planned.truncate(operations);
        planned
    }

    /// Starts a thread that occurs in no plan.
    fn probe(&self, client: u32, attempt: u32) -> Vec<Planned> {
        vec![Planned::Post { thread: self.threads + client, text: unique_for_probe(client, attempt) }]
    }

    /// All clients together read every post at every node.
    fn last_look(&self, client: u32, clients: u32, nodes: &[String]) -> Vec<FinalRead<Planned>> {
        let look =
            |thread, node: &String| FinalRead { operation: Planned::Read { thread, part: 0 }, at: Some(node.clone()) };
        let nodes = nodes_read_last(client, clients, nodes);
        nodes.flat_map(|node| (0..self.threads).map(move |thread| look(thread, node))).collect()
    }

    /// Reads the comments and the likes too.
    fn reads_of_round(&self, reader: Reader<'_>) -> Vec<FinalRead<Planned>> {
        let writes = reader.history.operations().filter(|operation| operation.function() == "write");
        let keys = numbers(writes.filter_map(|write| write.key()));

        let reads: Vec<_> = keys.iter().map(|key| Planned::Read { thread: key / PARTS, part: key % PARTS }).collect();
        reader.share_of(&reads)
    }

    fn resolve(planned: &Planned, seen: &Memory) -> RegistersOperation {
        match *planned {
            Planned::Post { thread, text } => RegistersOperation::Write { key: PARTS * thread, value: text },
            Planned::Read { thread, part } => RegistersOperation::Read { key: PARTS * thread + part },
            Planned::Answer { thread, text } => {
                let post = PARTS * thread;
                match (seen.contains(&post), seen.contains(&(post + 1))) {
                    (_, true) => RegistersOperation::Write { key: post + 2, value: text },
                    (true, false) => RegistersOperation::Write { key: post + 1, value: text },
                    (false, false) => RegistersOperation::Read { key: post },
                }
            }
        }
    }

    fn remember(seen: &mut Memory, operation: &RegistersOperation, outcome: &Outcome<Option<i64>>) {
        match (operation, outcome) {
            (RegistersOperation::Read { key }, Outcome::Ok(Some(_)))
            | (RegistersOperation::Write { key, .. }, Outcome::Ok(_)) => {
                seen.insert(*key);
            }
            _ => {}
        }
    }

    fn invocation(operation: &RegistersOperation) -> Invocation {
        Registers::invocation(operation)
    }

    fn completion(operation: &RegistersOperation, value: &Option<i64>) -> Value {
        Registers::completion(operation, value)
    }

    fn checks(&self) -> Vec<Check> {
        vec![Check::Levels(Subject::Objects(ModelName::Kv))]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Outcome::Ok;
    use crate::testing::{Judged, all_differ, distinct_final_reads, planned, round_trips_through_json};
    use shakedown_checkers::Level;

    #[test]
    fn threads_start_once_and_are_read_at_every_node() {
        let all = planned(&Comments::default());
        let threads = all.iter().filter_map(|planned| match planned {
            Planned::Post { thread, .. } if *thread < 80 => Some(*thread),
            _ => None,
        });
        let threads: Vec<u32> = threads.collect();
        assert!(threads.len() == 80 && all_differ(threads));
        assert!(all_differ(all.iter().filter_map(|planned| match planned {
            Planned::Post { text, .. } | Planned::Answer { text, .. } => Some(text),
            Planned::Read { .. } => None,
        })));
        assert_eq!(distinct_final_reads(&Comments::default(), 3), 5 * 80);
        round_trips_through_json(&Comments::default());
    }

    #[test]
    fn clients_reply_only_to_what_they_have_seen() {
        let mut seen = Memory::default();
        let answer = Planned::Answer { thread: 2, text: 7 };
        Comments::remember(&mut seen, &RegistersOperation::Read { key: 6 }, &Ok(None));
        assert_eq!(Comments::resolve(&answer, &seen), RegistersOperation::Read { key: 6 }, "there is nothing yet");
        Comments::remember(&mut seen, &RegistersOperation::Read { key: 6 }, &Ok(Some(3)));
        assert_eq!(Comments::resolve(&answer, &seen), RegistersOperation::Write { key: 7, value: 7 });
        Comments::remember(&mut seen, &RegistersOperation::Read { key: 7 }, &Ok(Some(4)));
        assert_eq!(Comments::resolve(&answer, &seen), RegistersOperation::Write { key: 8, value: 7 });
    }

    #[test]
    fn a_comment_without_its_post_breaks_causal_order() {
        let write = |process, key, value| (process, RegistersOperation::Write { key, value }, Ok(None));
        let read = |process, key, value| (process, RegistersOperation::Read { key }, Ok(value));
        let ran = |post| [write(0, 0, 1), read(1, 0, Some(1)), write(1, 1, 2), read(2, 1, Some(2)), read(2, 0, post)];
        let judged = Judged::new(&Comments::default(), &ran(None));
        assert!(!judged.holds(Level::WritesFollowReads) && !judged.holds(Level::Causal), "{:?}", judged.levels);
        assert!(judged.holds(Level::Pram), "each session by itself is right");
        assert!(Judged::new(&Comments::default(), &ran(Some(1))).holds(Level::Linearizable));
    }
}
