//! Reports and records each run of a campaign as it finishes.

use std::collections::BTreeMap;
use std::sync::PoisonError;

use shakedown_engine::campaign::cause;
use shakedown_engine::catalogue::JudgedRun;
use shakedown_results::VerdictWord;
use shakedown_results::store::directory::WriteError;
use shakedown_results::store::journal::Writer;
use shakedown_results::terminal::what_failed;

use crate::output::progress::Progress;
use crate::output::{print, program, warn};

use super::FOUND;

/// Number of failing runs to print for each cause.
const SHOWN_PER_CAUSE: usize = 1;

pub(super) struct Reporter<'a> {
    pub progress: Progress,
    pub journal: Option<&'a mut Writer>,
    json: bool,
    /// Print each failure at once, before it is shrunk.
    verbose: bool,
    /// Failures described so far, by cause.
    shown: BTreeMap<String, usize>,
    /// Descriptions of failing runs whose files were not kept, by run name.
    pub findings: BTreeMap<String, String>,
    /// Runs whose files or journal line could not be written.
    pub unwritten: usize,
}

impl<'a> Reporter<'a> {
    pub(crate) fn new(progress: Progress, journal: Option<&'a mut Writer>, json: bool, verbose: bool) -> Reporter<'a> {
        let (shown, findings) = (BTreeMap::new(), BTreeMap::new());
        Reporter { progress, journal, json, verbose, shown, findings, unwritten: 0 }
    }

    pub(crate) fn take(&mut self, judged: &JudgedRun, error: Option<WriteError>) {
        let record = &judged.record;
        self.progress.finished(record);
        if self.json {
            if let Ok(line) = serde_json::to_string(record) {
                print(line);
            }
        } else if record.effect() != VerdictWord::Valid {
            let shown = self.shown.entry(cause(record)).or_default();
            *shown += 1;
            if *shown <= SHOWN_PER_CAUSE && self.verbose {
                self.progress.aside(|| print(judged.verbose_block(program())));
            } else if *shown <= SHOWN_PER_CAUSE {
                if record.verdict == VerdictWord::Invalid {
                    self.progress.aside(|| warn(format_args!("seed {}: {}", record.seed, what_failed(record))));
                }

                let finding = judged.finding(program());
                FOUND.lock().unwrap_or_else(PoisonError::into_inner).push(finding.clone());
                if record.directory.is_none() {
                    self.findings.insert(record.run.clone(), finding);
                }
            }
        }
        if let Some(error) = error {
            self.unwritten += 1;
            self.progress.aside(|| warn(format_args!("error: {} was not saved: {error}", record.run)));
        }
        // `--resume` must repeat a run that a mistake has aborted.
        let journal = if record.is_void() { None } else { self.journal.as_mut() };
        if let Some(error) = journal.and_then(|journal| journal.append(record).err()) {
            // Reports a broken journal once. `--resume` repeats the runs that are missing from the journal.
            self.unwritten += 1;
            self.journal = None;
            self.progress.aside(|| warn(format_args!("error: {error}")));
        }
    }
}
