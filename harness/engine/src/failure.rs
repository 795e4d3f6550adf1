//! Reduces, explains and keeps a failing run. All parts work by running its plan again, mostly with a change.
//!
//! | module | content |
//! | --- | --- |
//! | `shrink` | removes the parts of a plan that the failure does not need |
//! | `variants` | the same plan with other timings |
//! | `experiments` | tests each possible cause |
//! | `capture` | records and labels the content of messages |
//! | `explain` | combines these into an explanation |
//! | `kept` | stores a failure as a regression test |
//! | `reproduction` | replays and reduces the plans of any pairing |

pub mod capture;
pub mod experiments;
pub mod explain;
pub mod kept;
pub mod reproduction;
pub mod shrink;
pub(crate) mod variants;
