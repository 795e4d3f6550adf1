//! Tries every order of events in a small cluster, up to a bound: `shakedown explore`.
//!
//! ```text
//!   Explored (a system as pure steps) ──► world    a cluster with its messages and clients; one move at a time
//!                                           │
//!                                         moves    the next events that are worth trying
//!                                         search   breadth-first by disturbances; merges states by a 128-bit hash;
//!                                           │      judges each distinct history whenever a client gets an answer
//!                                         scope    combinations of disturbances that can be searched completely
//!
//!   story    a counterexample in words
//! ```
//!
//! Random runs repeat the frequent orders. A violation that needs three events in an exact order is found here, or
//! excluded up to the bound. The search does not use turmoil, and these rules keep it small:
//!
//! - A message that is not delayed takes no time. A delayed message arrives at any later moment or never, so loss and
//!   delay are one case.
//! - A crash during a step is a crash before it, or after it with its messages lost.
//! - The first client of a node may do anything, a later one only reads, and the last operation is a read.
//! - Only one node loses its disk, though it may do so repeatedly.
//! - Claims about the end of a run, such as `eventual`, are not judged.
//!
//! The search needs optimisation, and no engine.

mod course;
mod moves;
mod past;
pub mod scope;
pub mod search;
mod story;
pub mod systems;
pub mod world;
