//! Judges the data of a service whose only load are its tests. The service is its own model: runs without faults say what
//! its reads may show, and an experiment must show the same. `docs/processes/probes.md` has the rules.
//!
//! ```text
//!   a run of the tests ──wire──► suite ──choice──► trials ──► search: many trials in each run
//!                                                                │ a suspect
//!                                     a plan with one probe ◄────┘
//!                                              └──► confirmation: its experiment and its controls, each in a run of its own
//! ```
//!
//! Each run follows a [`script`]: the tests run up to a request, and the prober then sends their further requests itself.
//! Only a confirmation can fail a campaign.

pub(crate) mod choice;
mod confirmation;
mod judge;
mod lab;
pub(crate) mod renaming;
pub(crate) mod script;
mod search;
pub(crate) mod state;
pub(crate) mod statements;
pub(crate) mod suite;
pub(crate) mod wire;

pub(crate) use confirmation::run;
pub(crate) use lab::Lab;
pub(crate) use search::search;
