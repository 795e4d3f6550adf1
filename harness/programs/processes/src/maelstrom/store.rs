//! Maelstrom's figures of a test, and its files: `store/WORKLOAD/TIME/` with `results.edn`, the history and the logs.

use std::collections::BTreeMap;
use std::error::Error;
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value as Json, json};
use shakedown_checkers::{Operation, Outcome};
use shakedown_engine::campaign;
use shakedown_results::VerdictWord;
use shakedown_results::export::jepsen;
use shakedown_results::store::directory;
use shakedown_results::store::owned::Folder;

use super::Tested;
use crate::workloads::checks::{AVAILABLE, by_function, never_succeeded, requests};

/// The names of the counts of messages in a run's record.
pub(crate) const NET_FIGURES: [&str; 4] =
    ["client-messages-sent", "client-messages-received", "server-messages-sent", "server-messages-received"];

impl Tested {
    /// The content of `results.edn`.
    pub fn results(&self) -> Json {
        let record = &self.run.record;
        let requests = requests(self.workload, &self.run.execution.history);

        let mut all = stats(&requests);
        all["by-f"] = by_function(&requests).iter().map(|(function, some)| (*function, stats(some))).collect();
        let ok_fraction = ratio(count(&requests, Outcome::Ok) as u64, requests.len());

        let [asked, answered, sent, received] = NET_FIGURES.map(|name| record.figures.get(name).copied().unwrap_or(0));
        json!({
            // These checkers of Maelstrom only draw and list, and are always valid.
            "perf": {"latency-graph": {"valid?": true}, "rate-graph": {"valid?": true}, "valid?": true},
            "timeline": {"valid?": true},
            "exceptions": {"valid?": true},
            "stats": all,
            "availability": {"valid?": self.validity_of(|claim| claim == AVAILABLE.name), "ok-fraction": ok_fraction},
            "net": {
                "all": net(asked + sent, answered + received, requests.len()),
                "clients": net(asked, answered, requests.len()),
                "servers": net(sent, received, requests.len()),
                "valid?": true,
            },
            "workload": self.results_of_workload(),
            "warnings": self.warnings,
            "valid?": validity(record.verdict),
        })
    }

    fn validity_of(&self, is_meant: fn(&str) -> bool) -> Json {
        let claims = self.run.record.claims.iter().filter(|claim| is_meant(&claim.claim));
        validity(claims.map(|claim| claim.verdict).max().unwrap_or(VerdictWord::Valid))
    }

    fn results_of_workload(&self) -> Json {
        let record = &self.run.record;
        let mut anomalies: BTreeMap<&str, Vec<Json>> = BTreeMap::new();
        for anomaly in &record.anomalies {
            let example = json!({"sentence": anomaly.sentence, "ops": anomaly.operations});
            anomalies.entry(&anomaly.name).or_default().push(example);
        }

        let sentences = record.anomalies.iter().map(|anomaly| anomaly.sentence.as_str());
        let mut results = self.figures.clone();
        results["errors"] = sentences.chain(record.undecided.as_deref()).collect();
        results["anomaly-types"] = anomalies.keys().map(|name| format!(":{name}")).collect();
        results["anomalies"] = json!(anomalies);
        results["valid?"] = self.validity_of(|claim| claim != AVAILABLE.name);
        results
    }

    /// The words with which Maelstrom ends a test. Scripts look for them.
    pub fn last_words(&self) -> &'static str {
        match self.run.record.verdict {
            VerdictWord::Valid => "Everything looks good!",
            VerdictWord::Invalid => "Analysis invalid!",
            VerdictWord::Unknown => "Errors occurred during analysis, but no anomalies found.",
        }
    }

    /// The log of the node whose mistake has ended the test, relative to the directory of the test.
    pub fn log_of_culprit(&self) -> Option<String> {
        self.culprit.map(|node| log_file(&self.run.record.nodes[node]))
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

        let [history, lines] = jepsen::history_files(&self.run.execution.history, &str::to_owned);
        let results = edn(&self.results(), 0) + "\n";
        let mut log: String = lines.1.lines().flat_map(|line| ["INFO  jepsen.util - ", line, "\n"]).collect();
        log.extend(["INFO  jepsen.core - ", &results, "\n", self.last_words(), "\n"]);
        for (name, text) in [history, lines, ("results.edn", results), ("jepsen.log", log)] {
            folder.write(name, text.as_bytes())?;
        }
        folder.write("messages.svg", self.messages_svg.as_bytes())?;

        fs::create_dir_all(path.join("node-logs"))?;
        for (node, log) in self.run.record.nodes.iter().zip(&self.logs) {
            folder.write(&log_file(node), log.as_bytes())?;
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

fn log_file(node: &str) -> String {
    format!("node-logs/{node}.log")
}

fn stats(requests: &[Operation<'_>]) -> Json {
    let [ok, fail, info] = [Outcome::Ok, Outcome::Fail, Outcome::Info].map(|outcome| count(requests, outcome));
    let valid = validity(if never_succeeded(requests).is_some() { VerdictWord::Unknown } else { VerdictWord::Valid });
    json!({"valid?": valid, "count": requests.len(), "ok-count": ok, "fail-count": fail, "info-count": info})
}

fn count(requests: &[Operation<'_>], outcome: Outcome) -> usize {
    requests.iter().filter(|request| request.outcome() == outcome).count()
}

fn net(sent: u64, received: u64, requests: usize) -> Json {
    json!({"send-count": sent, "recv-count": received, "msg-count": sent, "msgs-per-op": ratio(sent, requests)})
}

fn ratio(count: u64, requests: usize) -> f64 {
    (count as f64 / requests.max(1) as f64 * 1e6).round() / 1e6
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
    use super::super::figures::quantiles;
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
