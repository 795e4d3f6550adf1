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

pub(crate) static CALLS: Assumptions = Assumptions::new(calls::ALL);
pub(crate) static THREADS: Assumptions = Assumptions::new(threads::ALL);

struct Assumption {
    /// The name of the feature in the standard library.
    feature: &'static str,
    holds: fn() -> bool,
}

/// Assumptions that are tried together.
pub(crate) struct Assumptions {
    all: &'static [Assumption],
    /// `None` if the trial itself failed.
    broken: OnceLock<Option<Vec<&'static str>>>,
}

impl Assumptions {
    const fn new(all: &'static [Assumption]) -> Assumptions {
        Assumptions { all, broken: OnceLock::new() }
    }

    /// A sentence for each feature whose assumption fails, or could not be tried.
    pub(crate) fn refusals(&self) -> Vec<String> {
        match unsimulated(|| self.broken.get_or_init(|| try_apart(self.all))) {
            Some(broken) => broken.iter().copied().map(refusal).collect(),
            None => self.all.iter().map(|assumption| untried(assumption.feature)).collect(),
        }
    }
}

/// Uses a new thread, because the first run of a program must not differ from later ones in its thread-local values.
fn try_apart(all: &'static [Assumption]) -> Option<Vec<&'static str>> {
    thread::Builder::new().spawn(|| try_each(all)).ok()?.join().ok()
}

fn untried(feature: &str) -> String {
    format!("{feature} may not be simulated: the thread that tries it panicked or could not start")
}

fn try_each(all: &[Assumption]) -> Vec<&'static str> {
    all.iter().filter(|assumption| !(assumption.holds)()).map(|assumption| assumption.feature).collect()
}

/// The description of a refused feature.
pub(crate) fn refusal(feature: &str) -> String {
    let known = env!("CARGO_PKG_RUST_VERSION");
    format!("{feature} can't be simulated with this version of Rust: update Shakedown, or build with Rust {known}")
}
