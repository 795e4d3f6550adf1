//! Short names of clients, for lanes and columns. Different clients of a history never share one.

use std::collections::{HashMap, HashSet};

use shakedown_checkers::{History, Operation};

use super::long_values::LongValue;
use super::witness::client_words;

/// The columns beside a lane, in the picture of a proof and in the timeline.
pub(crate) const LANE: usize = 12;

/// The labels of the processes that have names.
pub(crate) fn client_labels(history: &History, columns: usize) -> HashMap<u32, String> {
    let named = history.operations().map(Operation::process).filter(|process| history.client_name(*process).is_some());
    let processes = HashSet::<u32>::from_iter(named);
    let names = Vec::from_iter(processes.iter().map(|process| client_words(history, *process)));

    let by_name = labels_by_name(names.clone(), columns);
    processes.into_iter().zip(names).map(|(process, name)| (process, by_name[&name].clone())).collect()
}

/// Names that differ in more places than a label can show get a number.
fn labels_by_name(names: Vec<String>, columns: usize) -> HashMap<String, String> {
    let names = LongValue::all(names);
    let labels = Vec::from_iter(names.iter().map(|name| name.within(columns)));
    let mut uses: HashMap<&str, usize> = HashMap::new();
    for label in &labels {
        *uses.entry(label).or_default() += 1;
    }

    let mut by_name = HashMap::new();
    for (nth, (name, label)) in names.iter().zip(&labels).enumerate() {
        let label = if uses[label.as_str()] == 1 {
            label.clone()
        } else {
            let number = format!(" ({})", nth + 1);
            name.within(columns.saturating_sub(number.len())) + &number
        };
        by_name.insert(name.text.clone(), label);
    }
    by_name
}

#[cfg(test)]
mod tests {
    use unicode_width::UnicodeWidthStr;

    use super::*;

    #[test]
    fn labels_fit_and_differ_however_many_parts_of_the_names_vary() {
        for filler in ["-service-of-zone-", "東京の倉庫の係"] {
            let name = |n: usize| (0..6).map(|bit| format!("{filler}{}", (n >> bit) & 1)).collect::<String>();

            let labels = labels_by_name((0..64).map(name).collect(), LANE);

            assert_eq!(HashSet::<&String>::from_iter(labels.values()).len(), 64, "{labels:?}");
            assert!(labels.values().all(|label| label.width() <= LANE), "{labels:?}");
        }
    }
}
