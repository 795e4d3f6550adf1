//! The statement of a lemma, and the way of its violation from a node to the verdict: through one event of the trace.

use shakedown_checkers::{Claim, Rule};

use crate::system::{Invariant, Meaning, Observation, Violation};

const BROKEN: &str = "lemma-broken";

/// Holds for every protocol.
pub(crate) const PERSISTENT_STATE: Lemma = Lemma::new(
    "persistent-state",
    "a node's disk must yield whatever its messages have promised",
    "others count on what a node has acknowledged, also after its restart",
);

/// The lemma about omissions. Each proof has its own list of duties.
pub(crate) const DUTIES: Lemma = Lemma::new(
    "duties",
    "a node must take the steps that its messages and its timers call for",
    "nodes can wait for ever, or stay out of date until other traffic repairs that",
);

/// One step of the argument why a protocol is safe.
#[derive(Clone, Copy)]
pub(crate) struct Lemma {
    pub meaning: Meaning,
    /// The guarantee that the lemma decides, and an event without which a run has not tested it.
    decides: Option<(Rule, &'static str)>,
    /// True if its check assumes no other lemma. The others are reported only until one of them breaks.
    pub is_theorem: bool,
}

impl Lemma {
    pub(crate) const fn new(name: &'static str, statement: &'static str, risk: &'static str) -> Lemma {
        Lemma { meaning: Meaning::untitled(name, risk).with_rule(statement), decides: None, is_theorem: false }
    }

    pub(crate) const fn theorem(self) -> Lemma {
        Lemma { is_theorem: true, ..self }
    }

    /// Makes the lemma hold only in the modes that claim this guarantee.
    pub(crate) const fn deciding(self, guarantee: Rule, occasion: &'static str) -> Lemma {
        Lemma { decides: Some((guarantee, occasion)), ..self }
    }

    pub(crate) fn name(&self) -> &'static str {
        self.meaning.invariant
    }

    pub(crate) fn claim(&self) -> Option<Claim> {
        self.decides.map(|(guarantee, _)| Claim::Rule(guarantee))
    }

    pub(crate) fn is_occasion(&self, seen: &dyn Observation) -> bool {
        self.decides.is_some_and(|(_, occasion)| seen.event() == occasion)
    }

    pub(crate) fn invariant(&self) -> Box<dyn Invariant> {
        Box::new(Reported { lemma: *self, occasions: 0, is_broken: false })
    }

    /// Fails if the event reports a violation of this lemma.
    pub(crate) fn check(&self, seen: &dyn Observation) -> Result<(), Violation> {
        if seen.event() == BROKEN && seen.text("lemma") == Some(self.name()) {
            return Err(Violation(seen.text("fact").unwrap_or_default().to_owned()));
        }
        Ok(())
    }
}

pub(crate) fn meanings(lemmas: &[Lemma]) -> Vec<Meaning> {
    lemmas.iter().map(|lemma| lemma.meaning).collect()
}

/// A violation of a lemma.
pub(crate) struct Broken {
    pub lemma: &'static Lemma,
    pub fact: String,
}

impl Broken {
    pub(crate) fn report(&self) {
        tracing::info!(event = BROKEN, lemma = self.lemma.name(), fact = self.fact);
    }
}

struct Reported {
    lemma: Lemma,
    occasions: u64,
    is_broken: bool,
}

impl Invariant for Reported {
    fn name(&self) -> &'static str {
        self.lemma.name()
    }

    fn claim(&self) -> Option<Claim> {
        self.lemma.claim()
    }

    fn judged(&self) -> u64 {
        self.occasions
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        self.occasions += u64::from(self.lemma.is_occasion(seen));
        self.lemma.check(seen).inspect_err(|_| self.is_broken = true)
    }

    fn figures(&self) -> Vec<(&'static str, u64)> {
        if self.is_broken { vec![("broken-lemma", 1)] } else { Vec::new() }
    }
}
