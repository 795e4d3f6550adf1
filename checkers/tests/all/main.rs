//! Tests every checker against its definition, against other checkers, and on histories with known verdicts. All tests
//! are in one binary, which is linked only once.

mod access_texts;
mod adya;
mod blame;
mod causal;
mod causal_choices;
mod causal_transactions;
mod corpora;
mod damaged;
#[path = "../definition/mod.rs"]
mod definition;
#[allow(dead_code, reason = "each test needs some of it")]
mod definitions;
#[path = "../effort/mod.rs"]
mod effort;
mod etcd;
mod exact_values;
mod external;
mod following;
mod forms;
#[allow(dead_code, reason = "each test draws some of it")]
mod generate;
mod initial_by_key;
mod invariants;
mod lattice;
mod limits;
mod linearizability;
mod metamorphic;
mod objects;
mod orders;
mod overlapping;
mod planted;
mod questions;
mod read_back;
mod readers;
mod registers;
mod serial;
mod stale_answers;
mod stale_replicas;
mod stores;
mod transactions;
mod unconfirmed;
mod versions;
