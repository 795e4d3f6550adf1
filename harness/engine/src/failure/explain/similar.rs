//! The earlier events that a violation is probably about, such as the first vote before a second one in the same term.
//! They are a guess, so `explanation.json` has them and no report does.

use shakedown_checkers::sorting::SharedSort;
use shakedown_results::TraceLine;
use shakedown_results::record::traffic::DEFECT_MARK;

/// Returns the `count` events up to `last` that are most similar to it, in order of time.
pub(crate) fn leading_to<'a>(trace: &'a [TraceLine], last: &TraceLine, count: usize) -> Vec<&'a TraceLine> {
    let trace = &trace[..trace.partition_point(|line| line.time <= last.time)];
    // Events after `last` may have the same time.
    let trace = trace.iter().rposition(|line| line == last).map_or(trace, |position| &trace[..=position]);

    // Says for the event's name, its node and each field whether a line has that of `last`.
    let shared = |line: &TraceLine| {
        let fields = last.fields.iter().map(|(name, value)| line.fields.get(name) == Some(value));
        [line.event == last.event, line.node == last.node].into_iter().chain(fields).collect::<Vec<bool>>()
    };

    // Rare fields weigh more than common ones.
    let mut lines_with = vec![0_usize; last.fields.len() + 2];
    for line in trace {
        lines_with.iter_mut().zip(shared(line)).for_each(|(lines, is_shared)| *lines += usize::from(is_shared));
    }
    let weight = |line: &TraceLine| -> f64 {
        let weights = lines_with.iter().map(|&lines| (trace.len() as f64 / lines.max(1) as f64).ln());
        weights.zip(shared(line)).filter_map(|(weight, is_shared)| is_shared.then_some(weight)).sum()
    };

    let mut places: Vec<(f64, usize)> = trace.iter().map(weight).zip(0..).collect();
    // This event would give a planted defect away.
    places.retain(|(_, place)| trace[*place].event != DEFECT_MARK);
    // Among equally similar events, the later ones are kept.
    places.shared_sort_by(|one, other| other.0.total_cmp(&one.0).then(other.1.cmp(&one.1)));
    places.truncate(count);
    places.shared_sort_by_key(|(_, place)| *place);
    places.into_iter().map(|(_, place)| &trace[place]).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value as Json, json};

    use super::*;

    #[test]
    fn the_most_similar_earlier_events_are_found() {
        let line = |time, node: &str, event: &str, fields: Json| TraceLine {
            time,
            node: node.to_owned(),
            event: event.to_owned(),
            fields: fields.as_object().cloned().unwrap_or_default(),
        };
        let mut trace = vec![line(1, "n3", "voted", json!({"term": 1, "candidate": "n3"}))];
        trace.extend((2..90).map(|time| line(time, "n2", "appended", json!({"term": 1, "index": time}))));
        trace.push(line(90, "n3", "voted", json!({"term": 1, "candidate": "n1"})));
        trace.push(line(90, "n2", "appended", json!({"term": 1, "index": 90})));
        assert_eq!(leading_to(&trace, &trace[89], 2), [&trace[0], &trace[89]]);
        assert_eq!(leading_to(&trace, &trace[89], 100).last(), Some(&&trace[89]));
    }
}
