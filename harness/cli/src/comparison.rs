//! Measures modes as a load test does, to show the guarantees and the costs of each.
//!
//! ```text
//!   setting, load, failure ──plans──► runs ──► sample ──statistics──► availability, latency, staleness, risk
//!                                       └────► totals ──► guarantees, traffic ◄── examples
//! ```
//!
//! Requests arrive at a fixed rate, answered or not. Clients that wait for each answer would send few requests during an
//! outage, and so hide it (coordinated omission). Every mode gets the same requests and faults, so that differences come
//! from the mode. A partition shows whether it chooses availability or consistency (Gilbert & Lynch 2002), and the run
//! without a failure shows what consistency costs (Abadi 2012).

mod arithmetic;
pub(crate) mod contestant;
mod copies;
pub mod defaults;
pub mod examples;
pub mod failure;
pub(crate) mod guarantees;
pub mod load;
mod orders;
pub(crate) mod plans;
mod risk;
mod rollouts;
mod sample;
pub(crate) mod setting;
mod statistics;
mod totals;
pub(crate) mod variations;

pub use plans::SamePlans;
pub use totals::Measured;
