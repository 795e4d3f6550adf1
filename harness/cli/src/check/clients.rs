//! Detects files that are per-client logs of a single history.

use std::collections::BTreeSet;

use shakedown_checkers::History;

pub(super) struct Recording {
    file: String,
    /// The first and the last time, if the events have times.
    times: Option<(u64, u64)>,
    processes: BTreeSet<String>,
}

impl Recording {
    pub(crate) fn new(file: &str, history: &History) -> Recording {
        let processes = history.operations().map(|operation| operation.process()).collect::<BTreeSet<_>>();
        let processes = processes
            .into_iter()
            .map(|process| history.client_name(process).map_or_else(|| process.to_string(), str::to_owned));
        Recording { file: file.to_owned(), times: history.times(), processes: processes.collect() }
    }

    fn overlaps(&self, other: &Recording) -> bool {
        matches!((self.times, other.times), (Some(one), Some(other)) if one.0 <= other.1 && other.0 <= one.1)
    }
}

/// Returns a note if the files look like one history, logged by each client separately: their times overlap, and no
/// process occurs in two of them.
pub(super) fn of_one_history(recordings: &[Recording]) -> Option<String> {
    let (first, others) = recordings.split_first()?;
    let mut processes = first.processes.clone();
    let is_one = !others.is_empty()
        && recordings.iter().all(|one| !one.processes.is_empty())
        && others.iter().all(|one| {
            let are_new = one.processes.is_disjoint(&processes);
            processes.extend(one.processes.iter().cloned());
            are_new && recordings.iter().any(|other| other.file != one.file && one.overlaps(other))
        });
    is_one.then(|| {
        format!(
            "these {} files look like one history: their times overlap, and each client is in one file only. Each file was judged \
             separately; --join judges them together",
            recordings.len()
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn recording(file: &str, times: (u64, u64), processes: &[&str]) -> Recording {
        let processes = processes.iter().map(|name| (*name).to_owned()).collect();
        Recording { file: file.to_owned(), times: Some(times), processes }
    }

    #[test]
    fn overlapping_times_and_distinct_processes_suggest_one_history() {
        let one = || recording("a", (1, 8), &["0"]);
        assert!(of_one_history(&[one(), recording("b", (5, 10), &["1"])]).is_some());
        assert_eq!(of_one_history(&[one()]), None);
        assert_eq!(of_one_history(&[one(), recording("b", (5, 10), &["0", "1"])]), None);
        assert_eq!(of_one_history(&[one(), recording("b", (9, 10), &["1"])]), None);
    }
}
