//! The tuning of a run, and the timeouts that it gives to all clients alike.

use std::time::Duration;

use crate::system::tuning::{ClientPolicy, Terms};
pub(crate) use crate::system::tuning::{Switch, Tuning};

/// Under an open load, writes that start over without a limit would multiply the load.
pub(crate) const CONFLICTS: usize = 8;

/// The client policy in force. Each method takes a system's own value, which holds without a policy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Retries(Option<ClientPolicy>);

impl Retries {
    pub(crate) fn current(terms: &Terms) -> Retries {
        Retries(terms.policy.as_ref().and_then(|policy| policy()))
    }

    pub(crate) fn has_policy(self) -> bool {
        self.0.is_some()
    }

    pub(crate) fn shuffles_nodes(self) -> bool {
        self.0.is_some_and(|policy| policy.shuffles_nodes)
    }

    pub(crate) fn timeout(self, own: Duration) -> Duration {
        self.0.map_or(own, |policy| policy.timeout)
    }

    /// The time after which a node gives up a request, so that its client still hears of that.
    pub(crate) fn before_timeout(self, own: Duration) -> Duration {
        self.0.map_or(own, |policy| policy.timeout * 3 / 4)
    }

    pub(crate) fn patience(self, own: Duration) -> Duration {
        self.0.map_or(own, |policy| policy.patience)
    }

    pub(crate) fn pause(self, own: Duration) -> Duration {
        self.0.map_or(own, |policy| policy.pause)
    }

    /// The number of lost conflicts after which a write fails.
    pub(crate) fn conflicts(self) -> usize {
        self.0.map_or(usize::MAX, |_| CONFLICTS)
    }
}
