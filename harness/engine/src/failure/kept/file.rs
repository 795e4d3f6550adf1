//! Reads and writes the files of kept failures.

use std::fmt::Display;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use shakedown_results::{plural, visible};
use thiserror::Error;

use super::{KeptFailure, SCHEMA};
use crate::catalogue::break_lines;

/// The usual folder, below the current directory.
pub const FOLDER: &str = "shakedown-regressions";

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct KeptFile {
    pub path: PathBuf,
    pub failure: KeptFailure,
}

#[derive(Debug, Error)]
#[error("{}: {problem}", path.display())]
pub struct KeptError {
    pub path: PathBuf,
    pub problem: String,
}

impl KeptError {
    pub fn new(path: &Path, problem: impl Display) -> KeptError {
        KeptError { path: path.to_owned(), problem: problem.to_string() }
    }
}

#[derive(Deserialize)]
struct Head {
    schema: String,
}

impl KeptFile {
    /// Reads the kept failures in a folder and below it, in the order of their names. A missing folder has none.
    pub fn read_all(folder: &Path) -> Vec<Result<KeptFile, KeptError>> {
        let mut paths: Vec<PathBuf> = match fs::read_dir(folder) {
            Ok(entries) => entries.flatten().map(|entry| entry.path()).collect(),
            Err(error) if error.kind() == ErrorKind::NotFound && !folder.is_symlink() => Vec::new(),
            Err(error) => return vec![Err(KeptError::new(folder, error))],
        };
        // Editors and macOS leave hidden files.
        paths.retain(|path| !path.file_name().unwrap_or_default().as_encoded_bytes().starts_with(b"."));
        paths.sort();

        let mut files = Vec::new();
        for path in paths {
            let is_json = path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("json"));
            if path.is_dir() && !path.is_symlink() {
                files.extend(KeptFile::read_all(&path));
            } else if is_json || path.is_symlink() || KeptFile::is_at(&path) {
                files.push(KeptFile::read(&path));
            }
        }
        files
    }

    /// True if the file claims to hold a kept failure.
    pub fn is_at(path: &Path) -> bool {
        text_of(path).is_ok_and(|text| serde_json::from_str(&text).is_ok_and(|Head { schema }| schema == SCHEMA))
    }

    pub fn read(path: &Path) -> Result<KeptFile, KeptError> {
        let text = text_of(path)?;
        let Head { schema } = serde_json::from_str(&text).map_err(|error| KeptError::new(path, error))?;
        if schema != SCHEMA {
            return Err(KeptError::new(path, format_args!("found the schema {schema:?}, expected {SCHEMA:?}")));
        }

        let failure: KeptFailure = serde_json::from_str(&text).map_err(|error| KeptError::new(path, error))?;
        if failure.runs == 0 {
            return Err(KeptError::new(path, "`runs` is 0, expected at least 1"));
        }
        if failure.accepted.as_ref().is_some_and(|accepted| accepted.reason.trim().is_empty()) {
            return Err(KeptError::new(path, "an accepted failure needs a reason"));
        }
        if failure.accepted.iter().flat_map(|accepted| accepted.rates.values()).any(|rate| !rate.is_possible()) {
            return Err(KeptError::new(path, "in `rates`, `failed` is greater than `runs`"));
        }
        Ok(KeptFile { path: path.to_owned(), failure })
    }

    /// Adds a failure to a folder. If the folder has it already, only an acceptance is added to its file.
    pub fn add(folder: &Path, failure: KeptFailure) -> Result<KeptFile, KeptError> {
        let path = folder.join(file_name(&failure));
        let mut file = KeptFile { path, failure };

        if file.path.exists() {
            let accepted = file.failure.accepted;
            file = KeptFile::read(&file.path)?;
            if accepted.is_none() {
                return Ok(file);
            }
            file.failure.accepted = accepted;
        }

        fs::create_dir_all(folder).map_err(|error| KeptError::new(folder, error))?;
        file.write().map(|()| file)
    }

    /// Tells the user what has been kept.
    pub fn receipt(&self) -> Vec<String> {
        let KeptFailure { runs, original, accepted, .. } = &self.failure;
        let runs = original.iter().fold(usize::from(*runs), |all, original| all + usize::from(original.runs));
        let mut lines =
            vec![format!("kept in {}, as a search of {}. Commit the file", self.path.display(), plural(runs, "run"))];

        if let Some(accepted) = accepted {
            lines.push("from now on, a run passes if it has only these anomalies:".to_owned());
            lines.extend(accepted.anomalies.iter().map(|anomaly| format!("  {anomaly}")));
        }
        lines.iter().map(|line| visible(line)).collect()
    }

    pub fn write(&self) -> Result<(), KeptError> {
        let json = serde_json::to_string(&self.failure).expect("a kept failure has a JSON form");
        fs::write(&self.path, break_lines(&json)).map_err(|error| KeptError::new(&self.path, error))
    }
}

fn text_of(path: &Path) -> Result<String, KeptError> {
    let text = fs::read_to_string(path).map_err(|error| KeptError::new(path, error))?;
    // Editors on Windows begin files with a byte order mark.
    Ok(text.trim_start_matches('\u{feff}').to_owned())
}

/// Example: `raft-kv-log-kv-3f2a91c0.json`.
fn file_name(failure: &KeptFailure) -> String {
    let plan = &failure.plan;
    let subject = match &failure.test {
        Some(test) if test.call > 1 => format!("{}-{}", test.name, test.call),
        Some(test) => test.name.clone(),
        None => format!("{}-{}-{}", plan.system.name, plan.system.mode, plan.workload.name),
    };

    let words = subject.split(|c: char| !c.is_ascii_alphanumeric() && c != '_').filter(|word| !word.is_empty());
    format!("{:.120}-{:.8}.json", words.collect::<Vec<_>>().join("-"), plan.content_hash())
}
