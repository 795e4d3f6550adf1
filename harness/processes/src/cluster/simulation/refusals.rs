//! Tells whether a program may have ended because the simulation refused one of its calls.
//!
//! Runtimes probe for calls such as `io_uring_setup` at every start. So only the first refusal of a call is suspect: a
//! program that has outlived it has a fallback.

use std::time::Duration;

/// A program without a fallback ends within this time.
const SUSPECT: Duration = Duration::from_secs(1);

/// The refused calls of one host, in the order of their first refusals.
#[derive(Default)]
pub struct Refusals(Vec<Refusal>);

struct Refusal {
    program: String,
    call: &'static str,
    /// The time since the load began. `None` before that.
    at: Option<Duration>,
}

impl Refusals {
    pub fn note(&mut self, program: String, call: &'static str, at: Option<Duration>) {
        if self.0.iter().all(|refusal| refusal.program != program || refusal.call != call) {
            self.0.push(Refusal { program, call, at });
        }
    }

    /// The latest call for which the host has not yet shown a fallback.
    pub fn suspect(&self, now: Option<Duration>) -> Option<&'static str> {
        let latest = self.0.last()?;
        let is_suspect = match (latest.at, now) {
            (_, None) => true,
            // The host has become ready since.
            (None, Some(_)) => false,
            (Some(at), Some(now)) => now < at + SUSPECT,
        };
        is_suspect.then_some(latest.call)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_recent_first_refusal_is_suspect() {
        let at = |ms| Some(Duration::from_millis(ms));
        let mut refusals = Refusals::default();

        refusals.note("node".to_owned(), "io_uring_setup", None);
        assert_eq!(refusals.suspect(None), Some("io_uring_setup"));
        refusals.note("node".to_owned(), "io_uring_setup", at(100));
        assert_eq!(refusals.suspect(at(100)), None);

        refusals.note("cp".to_owned(), "splice", None);
        refusals.note("node".to_owned(), "splice", at(200));
        assert_eq!(refusals.suspect(at(300)), Some("splice"));
        assert_eq!(refusals.suspect(at(1_200)), None);
    }
}
