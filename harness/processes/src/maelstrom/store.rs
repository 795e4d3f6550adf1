//! Maelstrom's figures of a test, and its files: `store/WORKLOAD/TIME/` with `results.edn`, the history and the logs.

use std::collections::BTreeSet;
use std::error::Error;
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value as Json, json};
use shakedown_checkers::invariants::set_full::{Fate, elements};
use shakedown_checkers::{Operation, Outcome, Value};
use shakedown_engine::campaign;
use shakedown_engine::runner::MILLISECOND;
use shakedown_results::owned::Folder;
use shakedown_results::{VerdictWord, directory, jepsen};

use super::Tested;
use crate::workloads::WorkloadKind;
use crate::workloads::checks::{AVAILABLE, by_function, final_reads, missing_in, never_succeeded};

/// The names of the counts of messages in a run's record.
pub const NET_FIGURES: [&str; 4] =
    ["client-messages-sent", "client-messages-received", "server-messages-sent", "server-messages-received"];

impl Tested {
    /// The content of `results.edn`.
    pub fn results(&self) -> Json {
        let (record, history) = (&self.run.record, &self.run.execution.history);
        let verdict_of = |is_availability: bool| {
            let claims = record.claims.iter().filter(|claim| (claim.claim == AVAILABLE.name) == is_availability);
            validity(claims.map(|claim| claim.verdict).max().unwrap_or(VerdictWord::Valid))
        };
        let mut stats = counts(&history.operations().collect::<Vec<_>>());
        stats["valid?"] =
            validity(if never_succeeded(history).is_some() { VerdictWord::Unknown } else { VerdictWord::Valid });
        stats["by-f"] =
            by_function(history).iter().map(|(function, all)| (self.function(function), counts(all))).collect();
        let share = |count: u64| (count as f64 / history.len().max(1) as f64 * 1e6).round() / 1e6;
        let net = |sent, received| json!({"send-count": sent, "recv-count": received, "msg-count": sent, "msgs-per-op": share(sent)});
        let [asked, answered, sent, received] = NET_FIGURES.map(|name| record.figures.get(name).copied().unwrap_or(0));
        let mut workload = self.figures_of_workload();
        workload["errors"] = record
            .anomalies
            .iter()
            .map(|anomaly| anomaly.sentence.as_str())
            .chain(record.undecided.as_deref())
            .collect();
        workload["anomaly-types"] = record.anomalies.iter().map(|anomaly| format!(":{}", anomaly.name)).collect();
        workload["valid?"] = verdict_of(false);
        json!({
            "stats": stats,
            "availability": {"valid?": verdict_of(true), "ok-fraction": share(record.operations.ok as u64)},
            "net": {"all": net(asked + sent, answered + received), "clients": net(asked, answered), "servers": net(sent, received), "valid?": true},
            "workload": workload,
            "valid?": validity(record.verdict),
        })
    }

    /// Maelstrom's name of a function. Shakedown's checkers know a broadcast as an add.
    fn function<'a>(&self, name: &'a str) -> &'a str {
        if name == "add" && self.workload == WorkloadKind::Broadcast { "broadcast" } else { name }
    }

    fn figures_of_workload(&self) -> Json {
        let history = &self.run.execution.history;
        let number = |value: &Value| if let Value::Int(number) = value { Some(*number) } else { None };
        match self.workload {
            WorkloadKind::Broadcast | WorkloadKind::GSet => {
                let mut all = elements(history).unwrap_or_default();
                let missing = final_reads(history).into_iter().flat_map(|read| missing_in(history, read));
                let missing: BTreeSet<&Value> = missing.map(|add| add.argument()).collect();
                all.iter_mut().filter(|one| missing.contains(one.element)).for_each(|one| one.fate = Fate::Lost);
                let with =
                    |fates: &[Fate]| all.iter().filter(|element| fates.contains(&element.fate)).collect::<Vec<_>>();
                let (stable, lost) = (with(&[Fate::Stable, Fate::Stale]), with(&[Fate::Lost]));
                let latencies: Vec<u64> =
                    stable.iter().map(|element| element.after.unwrap_or(0) / MILLISECOND).collect();
                json!({
                    "attempt-count": history.operations().filter(|operation| operation.function() == "add").count(),
                    "stable-count": stable.len(),
                    "stale-count": latencies.iter().filter(|latency| **latency > 0).count(),
                    "never-read-count": with(&[Fate::NeverRead]).len(),
                    "lost-count": lost.len(),
                    "lost": lost.iter().map(|lost| number(lost.element)).collect::<Json>(),
                    "stable-latencies": quantiles(latencies),
                })
            }
            WorkloadKind::GCounter | WorkloadKind::PnCounter => {
                json!({"final-reads": final_reads(history).iter().map(|read| number(read.result())).collect::<Json>()})
            }
            _ => json!({}),
        }
    }

    /// Writes the directory of the test below `store`, and returns it.
    ///
    /// # Errors
    /// If a file can't be written.
    pub fn save(&mut self, store: &Path) -> Result<PathBuf, Box<dyn Error + Send + Sync>> {
        let root = store.join(&self.run.record.workload);
        let _root = directory::prepare(&root)?;
        let path = self.run.save(&root, &campaign::replay)?;
        let mut folder = Folder::lock(&path)?;
        let histories =
            jepsen::history_files(&self.run.execution.history, &|function| self.function(function).to_owned());
        for (name, text) in histories.into_iter().chain([("results.edn", edn(&self.results(), 0) + "\n")]) {
            folder.write(name, text.as_bytes())?;
        }
        fs::create_dir_all(path.join("node-logs"))?;
        for (node, log) in self.run.record.nodes.iter().zip(&self.logs) {
            folder.write(&format!("node-logs/{node}.log"), log.as_bytes())?;
        }
        Ok(path)
    }
}

/// Points `latest` to a test, in the store and in the folder of its workload. What Maelstrom has left there is renamed.
///
/// # Errors
/// If a link can't be written.
pub fn link_latest(test: &Path) -> Result<(), Box<dyn Error>> {
    for parent in test.ancestors().skip(1).take(2) {
        let mut folder = Folder::lock(parent)?;
        if !folder.origin("latest").is_replaceable() {
            folder.set_aside("latest", "old")?;
        }
        folder.link("latest", test.strip_prefix(parent)?)?;
    }
    Ok(())
}

fn validity(verdict: VerdictWord) -> Json {
    if verdict == VerdictWord::Unknown { ":unknown".into() } else { (verdict == VerdictWord::Valid).into() }
}

fn counts(operations: &[Operation<'_>]) -> Json {
    let [ok, fail, info] = [Outcome::Ok, Outcome::Fail, Outcome::Info]
        .map(|outcome| operations.iter().filter(|one| one.outcome() == outcome).count());
    json!({"count": operations.len(), "ok-count": ok, "fail-count": fail, "info-count": info})
}

/// As in Jepsen, the quantile q of n values is the one at the position ⌊nq⌋.
fn quantiles(mut values: Vec<u64>) -> Json {
    values.sort_unstable();
    let at = |quantile: f64| values.get((values.len() as f64 * quantile) as usize).or(values.last()).copied();
    [0.0, 0.5, 0.95, 0.99, 1.0].into_iter().map(|quantile: f64| (quantile.to_string(), at(quantile))).collect()
}

/// Keys become keywords unless they are numbers, and so do words that begin with a colon.
fn edn(json: &Json, indent: usize) -> String {
    match json {
        Json::Null => "nil".to_owned(),
        Json::String(word) if word.starts_with(':') && !word.contains(' ') => word.clone(),
        Json::Array(items) => format!("[{}]", items.iter().map(|item| edn(item, indent)).collect::<Vec<_>>().join(" ")),
        Json::Object(entries) => {
            let entries = entries.iter().map(|(key, value)| {
                let key = if key.parse::<f64>().is_ok() { key.clone() } else { format!(":{key}") };
                format!("{key} {}", edn(value, indent + key.len() + 2))
            });
            format!("{{{}}}", entries.collect::<Vec<_>>().join(&format!(",\n{:indent$} ", "")))
        }
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn latencies_are_written_as_maelstrom_writes_them() {
        let written = edn(&json!({"q": quantiles((1..=20).rev().collect()), "valid?": ":unknown"}), 0);
        assert_eq!(
            written.split_whitespace().collect::<Vec<_>>().join(" "),
            "{:q {0 1, 0.5 11, 0.95 20, 0.99 20, 1 20}, :valid? :unknown}"
        );
    }
}
