//! Watches nodes that run a newer version. While others run the old one, a caller sends them few requests, and none any
//! more once they fail too often.

use std::collections::{BTreeMap, BTreeSet};

use crate::system::{Invariant, Observation, Violation};

/// The share of requests that newer nodes get, in percent.
pub(crate) const SHARE: u64 = 10;
/// The number of requests after which a node is judged.
const ENOUGH: u32 = 10;
/// The share of failed requests, in percent, from which a node gets no more. A false alarm costs little, because a good
/// new version does the same as the old one.
const TOO_MANY: u32 = 30;

/// The version of a node, and its failures, as seen by a caller.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Health {
    /// True if the node has announced a newer version.
    pub is_newer: bool,
    /// True if the node gets no further requests.
    pub is_withdrawn: bool,
    /// The number of requests that it answered or failed, and of those that failed.
    ended: u32,
    failed: u32,
}

impl Health {
    /// A node that has just begun to run a version.
    pub(crate) fn for_version(is_newer: bool) -> Health {
        Health { is_newer, ..Health::default() }
    }

    /// Counts the end of a request.
    pub(crate) fn count(&mut self, is_ok: bool) {
        self.ended += 1;
        self.failed += u32::from(!is_ok);
    }

    /// The sum over several nodes.
    pub(crate) fn combined(all: impl Iterator<Item = Health>) -> Health {
        all.fold(Health::default(), |sum, health| Health {
            ended: sum.ended + health.ended,
            failed: sum.failed + health.failed,
            ..sum
        })
    }

    /// True if requests fail too often.
    pub(crate) fn is_bad(self) -> bool {
        self.ended >= ENOUGH && self.failed * 100 >= self.ended * TOO_MANY
    }
}

/// **Canary withdrawn:** while other nodes run the old version, a newer one gets at most a fifth of the requests, and none
/// after ten of them have failed. The rule holds from the moment at which the gateway knows the versions.
#[derive(Default)]
pub(crate) struct CanaryWithdrawn {
    gateway: String,
    services: BTreeSet<String>,
    /// The service nodes that an operator keeps out of service.
    idle: BTreeSet<String>,
    /// The nodes that run the newer version.
    newer: BTreeMap<String, Watched>,
    /// The requests at these nodes that have not ended.
    open: BTreeMap<u64, String>,
}

#[derive(Default)]
struct Watched {
    /// The requests of this node, and of all nodes, while others run the old version.
    own: u64,
    all: u64,
    failed: u64,
}

/// The number of requests by which a node may exceed its share, as the first ones may all be its own.
const SPARE: u64 = 10;

impl CanaryWithdrawn {
    /// Counts an attempt of the gateway. One that its own policies refuse, and that has no number, is a request too.
    fn asked(&mut self, callee: &str, attempt: Option<u64>) -> Result<(), Violation> {
        let mut serving = self.services.difference(&self.idle);
        let is_mixed = serving.any(|service| !self.newer.contains_key(service));
        self.newer.values_mut().for_each(|watched| watched.all += u64::from(is_mixed));
        let (Some(Watched { own, all, failed }), Some(attempt)) = (self.newer.get_mut(callee), attempt) else {
            return Ok(());
        };
        self.open.insert(attempt, callee.to_owned());
        *own += u64::from(is_mixed);
        match is_mixed {
            true if *failed >= u64::from(ENOUGH) => Err(Violation(format!(
                "{} still sent requests to the new version on {callee} after {failed} of them had failed",
                self.gateway
            ))),
            true if *own * 100 > *all * SHARE * 2 + SPARE * 100 => {
                Err(Violation(format!("the new version on {callee} got {own} of {all} requests")))
            }
            _ => Ok(()),
        }
    }
}

impl Invariant for CanaryWithdrawn {
    fn name(&self) -> &'static str {
        "canary-withdrawn"
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        let (node, callee) = (seen.node(), seen.text("callee").unwrap_or_default());
        match (seen.event(), seen.number("attempt")) {
            ("role", _) if seen.text("role") == Some("service") => _ = self.services.insert(node.to_owned()),
            ("role", _) if seen.text("role") == Some("gateway") => {
                // A new process does not know the versions yet.
                node.clone_into(&mut self.gateway);
                self.newer.clear();
                self.idle.clear();
            }
            ("serving-began", _) => _ = self.idle.remove(callee),
            ("serving-ended", _) => _ = self.idle.insert(callee.to_owned()),
            ("canary-began", _) => _ = self.newer.insert(callee.to_owned(), Watched::default()),
            ("canary-ended", _) => _ = self.newer.remove(callee),
            ("attempt", attempt) if node == self.gateway => return self.asked(callee, attempt),
            ("attempt-ended", Some(attempt)) => {
                let is_failure = matches!(seen.text("outcome"), Some("failed" | "timed-out"));
                let callee = self.open.remove(&attempt);
                if let Some(watched) = callee.and_then(|callee| self.newer.get_mut(&callee)) {
                    watched.failed += u64::from(is_failure);
                }
            }
            _ => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// While the old nodes are down, their breakers refuse most requests, and only those of the new version are sent.
    #[test]
    fn refused_requests_count_for_the_share_of_the_new_version() {
        let judge = |every: u64| {
            let mut rule = CanaryWithdrawn { services: ["n2", "n3"].map(str::to_owned).into(), ..Default::default() };
            rule.newer.insert("n3".to_owned(), Watched::default());
            (0..200).try_for_each(|nth| match nth % every {
                0 => rule.asked("n3", Some(nth)),
                _ => rule.asked("n2", None),
            })
        };
        assert!(judge(10).is_ok() && judge(3).is_err());
    }

    #[test]
    fn a_node_is_judged_after_enough_requests() {
        let mut health = Health::default();
        (1..ENOUGH).for_each(|_| health.count(false));
        assert!(!health.is_bad());
        health.count(false);
        assert!(health.is_bad());
        (0..30).for_each(|_| health.count(true));
        assert!(!health.is_bad());
        let good = Health { ended: 90, ..Health::default() };
        let bad = Health { ended: 10, failed: 7, ..Health::default() };
        assert!(bad.is_bad() && !Health::combined([good, bad].into_iter()).is_bad(), "the average hides it");
    }
}
