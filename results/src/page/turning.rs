//! The time at which a failure became unavoidable.

use super::log::{self, LogRow};
use crate::explain::transactions::Transaction;
use crate::record::TurningPoint;
use crate::record::trace::TraceLine;
use crate::text::{counted, seconds};

/// The maximum number of trace lines shown between the two moments.
const BETWEEN: usize = 14;

/// The results of the alternative continuations of a run.
pub(crate) struct Turning {
    pub sentence: String,
    /// The time range in which the failure became likely, if there is one: `1.583..1.612`.
    pub stretch: Option<String>,
    pub rows: Vec<ForkRow>,
    /// The last trace lines in that range.
    pub between: Vec<LogRow>,
}

/// A moment from which alternative continuations were tried.
pub(crate) struct ForkRow {
    /// Example: `1.583`.
    pub at: String,
    /// The width of the bar, at most 60.
    pub width: usize,
    /// The number of continuations that failed in the same way.
    pub failed: usize,
}

impl Turning {
    pub(crate) fn new(turning: &TurningPoint, trace: &[TraceLine], transactions: &[Transaction<'_>]) -> Turning {
        let TurningPoint { futures, moments } = turning;
        let row = |fork: &crate::record::Fork| ForkRow {
            at: seconds(fork.at),
            width: 60 * fork.failed / (*futures).max(1),
            failed: fork.failed,
        };
        let rows = moments.iter().map(row).collect();

        let Some((before, after)) = turning.between() else {
            return Turning { sentence: without_turn(turning), stretch: None, rows, between: Vec::new() };
        };

        let sentence = format!(
            "At {} s, the outcome was still open: of {} with different timing of messages, clients and faults from then on, {} failed in the same way. With different timing from {} s on, {} did.",
            seconds(before.at),
            counted(*futures as u64, "run"),
            before.failed,
            seconds(after.at),
            after.failed,
        );

        let mut between = log::between(trace, before.at, after.at, BETWEEN);
        log::name_transactions(&mut between, transactions);
        Turning { sentence, stretch: Some(format!("{}..{}", seconds(before.at), seconds(after.at))), rows, between }
    }
}

/// Describes continuations among which no moment stands out.
fn without_turn(TurningPoint { futures, moments }: &TurningPoint) -> String {
    let failed = || moments.iter().map(|fork| fork.failed);
    let (least, most) = (failed().min().unwrap_or(0), failed().max().unwrap_or(0));
    let runs = counted(*futures as u64, "run");
    let count = match (least, most) {
        (_, 0) => "none".to_owned(),
        _ if least == *futures => "all".to_owned(),
        _ if least == most => least.to_string(),
        _ => format!("between {least} and {most}"),
    };
    format!("From each of these moments on, {runs} had different timing, and {count} of them failed in the same way.")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::Fork;

    #[test]
    fn without_a_turn_the_sentence_gives_the_figures() {
        let sentence = |failed: &[usize]| {
            let moments = failed.iter().map(|&failed| Fork { at: 0, failed }).collect();
            Turning::new(&TurningPoint { futures: 12, moments }, &[], &[]).sentence
        };
        assert!(sentence(&[0, 0, 0]).contains("12 runs had different timing, and none of them failed"));
        assert!(sentence(&[12, 12]).contains("all of them failed"));
        assert!(sentence(&[7, 2, 5]).contains("between 2 and 7 of them failed"));
    }
}
