//! What the interception assumes about the standard library, which promises none of it. A program tries each assumption
//! once, when it first needs it, and refuses the features whose assumptions fail.
//!
//! | assumptions | tried | refused |
//! | --- | --- | --- |
//! | [`CALLS`] | when a run starts | in each run, because a call that bypasses the simulation can't be seen |
//! | [`THREADS`] | when a process starts a thread | that call |
//! | those of `process/exit.rs` | when a process exits | that simulation |

mod calls;
#[cfg(test)]
mod tests;
mod threads;

use std::sync::OnceLock;
use std::thread;

use super::threads::unsimulated;

pub static CALLS: Assumptions = Assumptions::new(calls::ALL);
pub static THREADS: Assumptions = Assumptions::new(threads::ALL);

struct Assumption {
    /// The name of the feature in the standard library.
    feature: &'static str,
    holds: fn() -> bool,
}

/// Assumptions that are tried together.
pub struct Assumptions {
    all: &'static [Assumption],
    broken: OnceLock<Vec<&'static str>>,
}

impl Assumptions {
    const fn new(all: &'static [Assumption]) -> Assumptions {
        Assumptions { all, broken: OnceLock::new() }
    }

    /// The features whose assumptions fail, or could not be tried.
    pub fn broken(&self) -> &[&'static str] {
        unsimulated(|| self.broken.get_or_init(|| try_apart(self.all)))
    }

    pub fn refusals(&self) -> Vec<String> {
        self.broken().iter().copied().map(refusal).collect()
    }
}

/// Uses a new thread, because the first run of a program must not differ from later ones in its thread-local values.
fn try_apart(all: &'static [Assumption]) -> Vec<&'static str> {
    let started = thread::Builder::new().spawn(|| try_each(all));

    match started.map(|thread| thread.join()) {
        Ok(Ok(broken)) => broken,
        _ => all.iter().map(|assumption| assumption.feature).collect(),
    }
}

fn try_each(all: &[Assumption]) -> Vec<&'static str> {
    all.iter().filter(|assumption| !(assumption.holds)()).map(|assumption| assumption.feature).collect()
}

/// The description of a refused feature.
pub fn refusal(feature: &str) -> String {
    let known = env!("CARGO_PKG_RUST_VERSION");
    format!("{feature} can't be simulated with this version of Rust: update Shakedown, or build with Rust {known}")
}
