//! Converts `run/1`, which kept all later facts among its `figures`, and texts in the names of these.

use std::collections::BTreeMap;

use crate::coverage::{Coverage, Erasure, TestUse};
use crate::evidence::Evidence;
use crate::programs::{Excuses, ProgramFacts, Repetitions, SecondRun, Waited};
use crate::severity::Severity;
use crate::{Marks, RUN_SCHEMA, RunRecord};

const FIRST_SCHEMA: &str = "shakedown/run/1";

/// Converts a record of any schema to the present one. The old fields are among the present ones.
pub fn run(mut record: RunRecord) -> RunRecord {
    if record.schema != FIRST_SCHEMA {
        return record;
    }

    let mut figures = Figures(record.figures);
    RUN_SCHEMA.clone_into(&mut record.schema);
    record.evidence = figures.evidence(record.faults as u64);
    record.programs = figures.programs().map(Box::new);
    record.marks = figures.marks();
    record.figures = figures.0;
    record
}

/// Each method removes the figures that it reads.
struct Figures(BTreeMap<String, u64>);

impl Figures {
    fn take(&mut self, name: &str) -> Option<u64> {
        self.0.remove(name)
    }

    fn count(&mut self, name: &str) -> u64 {
        self.take(name).unwrap_or(0)
    }

    fn has(&mut self, name: &str) -> bool {
        self.take(name).is_some()
    }

    /// The figures with this prefix, by the rest of their names.
    fn counts(&mut self, prefix: &str) -> BTreeMap<String, u64> {
        let found = self.0.extract_if(.., |name, _| name.starts_with(prefix));
        found.map(|(name, count)| (name[prefix.len()..].to_owned(), count)).collect()
    }

    fn names<T: FromIterator<String>>(&mut self, prefix: &str) -> T {
        self.counts(prefix).into_keys().collect()
    }

    fn marks(&mut self) -> Marks {
        Marks {
            is_probe: false,
            is_accepted: self.has("accepted-failure"),
            is_kept: self.has("kept-failure"),
            is_example: self.has("allowed-example"),
            excluded: self.names("excluded-"),
            probes: self.count("reduced-probes") as usize,
        }
    }

    fn evidence(&mut self, faults_planned: u64) -> Option<Evidence> {
        Some(Evidence {
            runs: 1,
            operations_planned: self.take("worth-operations-planned")?,
            operations_run: self.count("worth-operations-run"),
            operations_ok: self.count("worth-operations-ok"),
            faults_planned,
            faults_dropped: self.count("worth-faults-dropped"),
            faults_effective: self.counts("worth-faults-effective:"),
            failovers: self.take("worth-failovers"),
            faults_at_leader: self.count("worth-faults-at-leader"),
            writes_read_back: self.take("worth-writes-read-back"),
            severity: self.severity(),
        })
    }

    fn severity(&mut self) -> Option<Severity> {
        Some(Severity {
            overlaps: self.take("worth-faults-overlapping")?,
            in_recovery: self.count("worth-faults-in-recovery"),
            longest_outage_ms: self.count("worth-longest-fault-ms"),
            longest_kill_ms: self.count("worth-longest-kill-ms"),
            longest_silence_ms: self.count("worth-longest-silence-ms"),
            switches: self.count("worth-switches"),
            important: self.names("worth-important:"),
            unswitched: self.names("worth-unswitched:"),
        })
    }

    fn programs(&mut self) -> Option<ProgramFacts> {
        let repetitions = self.take("real-repetitions-failed").zip(self.take("real-repetitions"));

        Some(ProgramFacts {
            startup_ns: self.take("real-startup-ns")?,
            is_aborted: self.has("real-aborted"),
            waited: Waited {
                total_ms: self.count("real-waited-ms"),
                missed_leader: self.has("real-missed-leader"),
                missed_service: self.has("real-missed-service"),
            },
            coverage: self.coverage(),
            excuses: Excuses {
                restarts: self.count("real-restarts"),
                refusals: self.count("real-refusals"),
                child_crashes: self.count("real-allowed-crashes"),
                dead_threads: self.counts("real-dead-thread:"),
                failed_starts: self.counts("real-excused:"),
            },
            allowed: self.counts("real-allowed:").into_iter().map(|(name, at)| (name, at as usize)).collect(),
            out_of_reach: self.names("real-out-of-reach:"),
            environment: self.take("real-environment"),
            second_run: self.second_run(),
            repetitions: repetitions.map(|(failed, all)| Repetitions { failed, all }),
            first_client: self.take("real-first-client"),
        })
    }

    fn second_run(&mut self) -> Option<SecondRun> {
        let difference = self.counts("real-differed:").into_keys().next();

        match (difference, self.has("real-beginning-repeated"), self.has("real-repeated")) {
            (Some(difference), ..) => Some(SecondRun::Differs(difference)),
            (None, true, _) => Some(SecondRun::SameBeginning),
            (None, false, true) => Some(SecondRun::Same),
            (None, false, false) => None,
        }
    }

    fn coverage(&mut self) -> Coverage {
        let mut tests: BTreeMap<String, TestUse> = BTreeMap::new();
        for (figure, count) in self.counts("worth-test-") {
            let Some((name, test)) = figure.split_once(':') else { continue };
            let used = tests.entry(test.to_owned()).or_default();
            match name {
                "starts" => used.starts = count,
                "failures" => used.failures = count,
                "kills" => used.kills = count,
                "more-skips" => used.more_skips = count,
                "final" => used.as_final = count,
                "excused" => used.excused = count,
                _ => {}
            }
        }

        let erasure = match self.take("worth-erasure") {
            Some(0) => Some(Erasure::Untried),
            Some(1) => Some(Erasure::Unnoticed),
            Some(2) => Some(Erasure::Noticed),
            _ => None,
        };
        Coverage { last_faults: self.names("worth-last-fault:"), tests, erasure, probes: None }
    }
}
