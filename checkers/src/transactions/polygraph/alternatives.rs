//! Explains violations in which no order is forced: lists the few possible choices, each with the contradiction that
//! follows from it.
//!
//! ```text
//!   T4 wrote x before T7 ──► a cycle
//!   T7 wrote x before T4 ──► T5 read from T4 ──► another cycle
//!                        └─► T5 read from T6 ──► a read without a source
//! ```
//!
//! *Method:* it looks for a choice all of whose alternatives lead to contradictions, either by inference alone or after
//! further choices. Explanations with the fewest choices come first.
//!
//! *Cost:* a saturation of a few transactions for each alternative that is tried; bounded.

use crate::history::OperationId;
use crate::transactions::allowance::Allowance;
use crate::transactions::explain::Explainer;
use crate::verdict::Anomaly;

use super::proof::Proof;
use super::saturation::{Choice, End, Problem, Saturation};
use super::versions::INITIAL;
use super::{NO_ORDER, unreduced};

/// The most choices in a sequence.
const DEEPEST: usize = 4;

/// The most sequences that are tried.
const TRIED: usize = 20_000;

/// The most contradictions in an explanation.
const MAX_ALTERNATIVES: usize = 8;

/// Describes the contradictions of a problem without an order. `original` are the rows of its transactions in the whole
/// history.
pub(super) fn explain(
    problem: &Problem<'_>,
    explainer: &Explainer<'_, '_>,
    original: &[u32],
    allowance: &Allowance,
) -> Anomaly {
    let mut search = Alternatives { problem, allowance, tried: 0 };
    let Some(cases) = (1..=DEEPEST).find_map(|depth| search.contradictory(&[], depth)) else {
        return unreduced(original.to_vec());
    };

    let name = |row: u32| match row {
        INITIAL => "the initial state".to_owned(),
        row => explainer.name(original[row as usize]),
    };
    let assumed = |choice: &Choice| match *choice {
        Choice::Order { key, first, second } => {
            format!("{} wrote key {} before {}", name(first), explainer.key(key), name(second))
        }
        Choice::Source { read, source } => {
            let read = problem.versions.reads()[read as usize];
            format!("{} read key {} from {}", name(read.row), explainer.key(read.key), name(source))
        }
    };

    let mut conditions = Vec::new();
    let mut names = Vec::new();
    let mut anomaly = Anomaly { proof: original.iter().copied().map(OperationId).collect(), ..Anomaly::default() };
    for choices in &cases {
        let (saturation, end) = search.after(choices);
        let End::Contradiction(contradiction) = end else { return unreduced(original.to_vec()) };
        let found = Proof::new(&saturation, &contradiction).explain(explainer, original);
        let condition: Vec<String> = choices.iter().map(assumed).collect();
        let condition = condition.join(", and ");
        anomaly.why.push(format!("if {condition}: {}", found.why.join("; ")));
        conditions.push(condition);
        names.push(found.name);
        if anomaly.edges.is_empty() {
            anomaly.edges = found.edges;
        }
    }

    anomaly.sentence = format!("{}: each of these cases contradicts what was read", conditions.join(", or "));
    anomaly.name = if names.iter().all(|name| *name == names[0]) { names[0] } else { NO_ORDER };
    anomaly
}

struct Alternatives<'a, 'p> {
    problem: &'a Problem<'p>,
    allowance: &'a Allowance,
    tried: usize,
}

impl<'a> Alternatives<'a, '_> {
    /// Infers what follows from a sequence of choices.
    fn after(&self, choices: &[Choice]) -> (Saturation<'a>, End) {
        let mut saturation = Saturation::new(self.problem);
        let mut end = saturation.run(self.allowance);
        for &choice in choices {
            if !matches!(end, End::Fixpoint) {
                break;
            }
            end = saturation.assume(choice, self.allowance);
        }
        (saturation, end)
    }

    /// Returns the sequences that extend `choices` by at most `depth` choices and lead to contradictions, if they cover
    /// all alternatives.
    fn contradictory(&mut self, choices: &[Choice], depth: usize) -> Option<Vec<Vec<Choice>>> {
        self.tried += 1;
        if self.tried > TRIED || self.allowance.is_late() {
            return None;
        }
        let (saturation, end) = self.after(choices);
        match end {
            End::Contradiction(_) => return Some(vec![choices.to_vec()]),
            End::GaveUp(_) => return None,
            End::Fixpoint if depth == 0 => return None,
            End::Fixpoint => {}
        }
        open(&saturation).into_iter().find_map(|alternatives| {
            let mut all: Vec<Vec<Choice>> = Vec::new();
            for alternative in alternatives {
                all.extend(self.contradictory(&[choices, &[alternative]].concat(), depth - 1)?);
                if all.len() > MAX_ALTERNATIVES {
                    return None;
                }
            }
            Some(all)
        })
    }
}

/// Returns the alternatives of each open choice.
fn open(saturation: &Saturation<'_>) -> Vec<Vec<Choice>> {
    let pairs = saturation.open.iter().filter(|_| !saturation.problem.shape.is_free).map(|&pair| {
        let (one, other) = saturation.writer(pair);
        let order = |first, second| Choice::Order { key: pair.key, first, second };
        vec![order(one, other), order(other, one)]
    });
    let reads = saturation.ambiguous.iter().map(|ambiguous| {
        let source = |&source: &u32| Choice::Source { read: ambiguous.read, source };
        ambiguous.candidates.iter().map(source).collect()
    });
    pairs.chain(reads).collect()
}
