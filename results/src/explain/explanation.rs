//! The explanation of a failure: `explanation.json`.
//!
//! Runs are deterministic, so a cause can be tested: the engine changes one part of the failing plan, and runs it again.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use shakedown_checkers::History;

use crate::explain::cause::{Cause, harm_in, seen_by_clients};
use crate::explain::diagram::{Diagram, Listing};
use crate::explain::transactions::{ShortNames, transactions};
use crate::record::trace::TraceLine;
use crate::record::{RunRecord, VerdictWord};

/// The schema of [`Explanation`].
pub(crate) const EXPLANATION_SCHEMA: &str = "shakedown/explanation/1";

/// Everything that is known about a failure beyond its verdict.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Explanation {
    /// [`EXPLANATION_SCHEMA`].
    pub schema: String,
    /// The facts that the failing run gives.
    pub cause: Cause,
    /// The run before reduction.
    pub original: Option<Original>,
    /// The variants of the plan that were run, in the order of the faults' starts.
    pub experiments: Vec<Experiment>,
    /// The passing run whose plan differs least.
    pub nearest: Option<NearestPass>,
    /// The messages that led to the failure, or the first ones of a real run that has none.
    pub diagram: Option<Diagram>,
    /// The runs of the same plan with other latencies.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timings: Option<Timings>,
    /// Measurements of a real run, each with its name.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub figures: Vec<(String, String)>,
    /// The names of the transactions whose operations are known, by their identifiers.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub transactions: BTreeMap<u64, String>,
}

/// Counts runs with other latencies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timings {
    /// The runs with the same failure.
    pub failed: usize,
    /// All runs.
    pub tried: usize,
}

impl Timings {
    /// False if the plan passes after almost any change, so that a pass without a fault says nothing about that fault.
    pub(crate) fn can_show_causes(self) -> bool {
        self.failed > (self.tried / 5).max(1)
    }
}

impl Explanation {
    /// An explanation without experiments.
    pub fn new(cause: Cause) -> Explanation {
        Explanation { schema: EXPLANATION_SCHEMA.to_owned(), cause, ..Explanation::default() }
    }

    /// Explains a failure from its files alone, for runs that were stored without an explanation.
    pub fn for_run(record: &RunRecord, history: &History, trace: &[TraceLine]) -> Option<Explanation> {
        Cause::new(record, history, trace, None).map(Explanation::new)
    }

    /// Gives each transaction the short name that the diagram has for it.
    pub fn with_names(mut self, trace: &[TraceLine]) -> Explanation {
        let names = ShortNames::new(&transactions(trace, Some(&self)));
        let differences = self.nearest.iter_mut().flat_map(|nearest| &mut nearest.differences);
        // In the passing run, the same identifier may belong to another operation.
        let sides = if self.transactions.is_empty() { 2 } else { 1 };
        let actions = differences.flat_map(|one| [&mut one.failing, &mut one.passing].into_iter().take(sides));
        let words = actions.flatten().map(|action| &mut action.words);

        for text in words.chain(&mut self.cause.facts).chain([&mut self.cause.symptom]) {
            *text = names.apply(text);
        }
        self
    }

    /// True if clients saw harm in the original run, but not in this reduced one.
    pub(crate) fn has_lost_harm(&self, record: &RunRecord) -> bool {
        self.original.as_ref().is_some_and(|original| original.harm.is_some()) && seen_by_clients(record).is_none()
    }

    /// The output and the stacks of programs that stand beside the moments.
    pub(crate) fn listings(&self) -> Vec<Listing> {
        Listing::first_of(self.diagram.as_ref().map_or(&[], Diagram::listings))
    }

    /// True if a claim was broken before reduction.
    pub(crate) fn was_broken(&self, claim: &str) -> bool {
        self.original.as_ref().is_some_and(|original| original.broken.iter().any(|broken| broken == claim))
    }
}

/// The failure of a run before it was reduced. Reduction keeps one violation, and may lose its consequences.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Original {
    /// The sentence of the first anomaly that clients saw.
    pub harm: Option<String>,
    /// The broken claims.
    pub broken: Vec<String>,
}

impl Original {
    /// Takes the facts from the record of the unreduced run.
    pub fn new(record: &RunRecord) -> Original {
        let broken = record.claims.iter().filter(|claim| claim.verdict == VerdictWord::Invalid);
        Original { harm: harm_in(record), broken: broken.map(|claim| claim.claim.clone()).collect() }
    }
}

/// A run of the failing plan with one change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Experiment {
    /// The change of the plan.
    #[serde(flatten)]
    pub change: Change,
    /// The result of the changed plan.
    pub result: Trial,
    /// True if the failure disappeared, but the changed plan has it again with other latencies.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fails_retimed: bool,
    /// True if clients no longer saw harm, but a node still broke a lemma.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ends_harm: bool,
}

/// A change of a plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "change", rename_all = "kebab-case")]
pub enum Change {
    /// The fault is left out.
    Without {
        /// The `id` of the fault.
        fault: u32,
    },
    /// The fault is replaced by one of a milder kind, such as `kill` for `power-loss`.
    Milder {
        /// The `id` of the fault.
        fault: u32,
        /// The new kind.
        kind: String,
    },
    /// The fault ends sooner.
    Shorter {
        /// The `id` of the fault.
        fault: u32,
        /// The new duration.
        lasts_ms: u64,
    },
    /// Messages have other latencies.
    Retimed {
        /// The seed of the new latencies.
        seed: u64,
    },
    /// An operation is left out.
    WithoutOperation {
        /// The index of its invocation in the failing run.
        operation: u64,
    },
}

/// The result of an experiment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Trial {
    /// Every claim held.
    Passed,
    /// The run failed in the same way.
    Failed,
    /// The run failed, but in another way.
    FailedOtherwise,
    /// The run has no verdict, or its plan is invalid.
    Undecided,
}

/// A passing run beside the failing one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NearestPass {
    /// The difference between the plans.
    #[serde(flatten)]
    pub change: Change,
    /// The steps that have other values in the two runs, earliest first.
    pub differences: Vec<Difference>,
    /// The text of the passing plan, which is stored as `passing.json`.
    #[serde(skip)]
    pub plan: Option<String>,
}

/// A step of a node or a client that has other values in the two runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Difference {
    /// The node, or a client.
    pub node: String,
    /// The step in the failing run. Earlier releases stored any number of actions.
    pub failing: Vec<Action>,
    /// The step in the passing run.
    pub passing: Vec<Action>,
}

/// An action of a node or a client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Action {
    /// In simulated nanoseconds.
    pub at: u64,
    /// Example: `sent Vote term=2 to n3`.
    pub words: String,
}
