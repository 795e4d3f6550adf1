//! The real cluster of one run.
//!
//! ```text
//!   run ──► node ────┐                       ┌─ keeper of n1 ────── the server      each keeper is the first
//!       ──► tester ──┤                       │
//!       ──► clients ─┴─► host ──orders─────► ├─ keeper of n2 ────── the server      process of its namespaces
//!       ──► router ◄─────────────packets───► └─ keeper of clients ─ client programs
//! ```
//!
//! Everything on the left shares one thread, and writes to the driver's recorder. In simulated time, the [`simulation`]
//! takes the place of the keepers and the router. Two traits hide that from the left side: [`Host`] for each machine, and
//! [`Testbed`](testbed::Testbed) for all that the machines share.

mod addresses;
mod archive;
mod certificates;
mod clients;
mod clock;
mod docker;
mod evidence;
mod host;
mod keeper;
mod kept_host;
pub(crate) mod kept_testbed;
mod localhost;
mod node;
mod prober;
mod recipe;
mod reports;
mod router;
mod run;
mod servers;
mod setups;
pub(crate) mod simulation;
pub(crate) mod testbed;
mod tester;

pub(crate) use clock::library as faketime_library;
pub(crate) use evidence::Evidence;
pub use evidence::keep_open_logs;
pub(crate) use host::Input;
pub(crate) use host::{Host, Running};
pub(crate) use keeper::protocol::{Order, Program};
pub use keeper::serve_if_keeper;
pub use kept_host::missing_namespaces;
pub(crate) use kept_host::missing_sync_filter;
pub(crate) use prober::follow_script;
pub(crate) use recipe::check_fault;
pub(crate) use recipe::{check, outside};
pub(crate) use run::erase_under_tests;
pub(crate) use run::execute;
pub use simulation::check as check_simulation;
