//! The modules that release 0.2.0 offered in the root of `shakedown`.

pub use crate::failure::turning;

/// The released part of `shakedown-compare`.
pub mod compare {
    pub use shakedown_compare::{Measured, SamePlans};
}
