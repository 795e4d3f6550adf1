//! **Workloads**: the operations that clients perform on a system under test, and the checks for their histories.
//!
//! ```text
//!   Workload::plan ──► planned operations ──resolve──► operation ──Invoke::invoke──► Outcome
//!                        (in plan.json)       │                        (the system)      │
//!                                             └── invocation ► history ◄── completion ───┘
//!                                                                 │
//!                                                         Workload::checks
//! ```
//!
//! A [`Workload`] defines its operations, generates them from a seed, and names its checks. A system supports a
//! workload if its client implements [`Invoke`] for it. See [`kv`] for an example; [`txn`] explains how a store
//! supports all transactional workloads with a single function. For operations of your own, start with [`Operations`].

#![warn(unreachable_pub)]

pub mod append;
pub mod bank;
pub mod cart;
pub mod comments;
pub mod counter;
mod era;
mod final_state;
mod interned;
pub mod kv;
pub mod long_fork;
pub mod lost_commits;
pub mod operations;
mod reader;
pub mod registers;
pub mod requests;
pub mod saga;
pub mod set;
pub mod transactional;
pub mod txn;
pub mod write_skew;

mod check;
#[cfg(test)]
mod testing;
mod workload;

pub use append::{Append, AppendOperation};
pub use bank::{Bank, BankOperation};
pub use cart::{Cart, CartOperation};
pub use check::{Check, Judge, LAST_LOOK};
pub use comments::Comments;
pub use counter::{Counter, CounterOperation};
pub use era::Era;
pub use interned::interned;
pub use kv::{Kv, KvOperation};
pub use long_fork::LongFork;
pub use operations::Operations;
pub use reader::Reader;
pub use registers::{Registers, RegistersOperation};
pub use requests::{RequestOperation, Requests};
pub use saga::{Saga, SagaAnswer, SagaOperation};
pub use set::{Set, SetOperation};
pub use transactional::{ListAppend, RwRegister};
pub use workload::{FINAL_READ_ATTEMPTS, FinalRead, Invocation, Invoke, OpenLoad, Outcome, Workload};
pub use workload::{nodes_read_last, unique, unique_for_probe};
pub use write_skew::{WriteSkew, WriteSkewOperation};
