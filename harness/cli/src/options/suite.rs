//! Reads a suite: a TOML file that lists the runs of a regular campaign, for example every night.
//!
//! ```toml
//! seeds = "0..100"
//!
//! [[run]]
//! system = "raft-kv"
//! mode = "lease"
//! faults = "network,clock"
//! ```

use std::collections::HashSet;
use std::path::Path;

use serde::Deserialize;
use shakedown_engine::catalogue::Pairing;
use shakedown_results::Place;
use toml::Spanned;

use super::selection::{ScenarioArguments, Selected, wanted};
use crate::output::CliError;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Suite {
    /// The seeds, as a string in the format of `--seeds`.
    seeds: Option<String>,
    /// A table `[[run]]` for each entry.
    run: Vec<Spanned<Row>>,
}

/// One `[[run]]`, with the names of the command line.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct Row {
    /// A system, or a system file. That is looked for in the working directory, and then from the suite upwards.
    system: Option<String>,
    /// As the flag of `shakedown run`.
    mode: Option<String>,
    /// As the flag of `shakedown run`.
    workload: Option<String>,
    /// As the flag of `shakedown run`.
    faults: Option<String>,
    /// As the flag of `shakedown run`.
    nodes: Option<u32>,
    /// As the flag of `shakedown run`.
    regions: Option<String>,
    /// As the flag of `shakedown run`.
    rtt: Option<String>,
    /// As the flag of `shakedown run`.
    network: Option<String>,
    /// As the flag of `shakedown run`.
    clients: Option<u32>,
    /// As the flag of `shakedown run`.
    operations: Option<u32>,
    /// As the flag of `shakedown run`.
    time: Option<String>,
    /// As the flag of `shakedown run`.
    rollout: Option<String>,
    /// As the flag of `shakedown run`.
    #[serde(default)]
    heal_all: bool,
    /// As the flag of `shakedown run`.
    defect: Option<String>,
}

impl ScenarioArguments {
    fn for_row(row: Row, suite: &Path) -> ScenarioArguments {
        ScenarioArguments {
            system: row.system.map(|system| super::real::near(suite, system)),
            system_file: None,
            claim: Vec::new(),
            mode: row.mode,
            workload: row.workload,
            faults: row.faults.unwrap_or_else(|| "all".to_owned()),
            nodes: row.nodes,
            regions: row.regions,
            rtt: row.rtt,
            network: row.network,
            clients: row.clients,
            operations: row.operations,
            time: row.time.unwrap_or_else(|| "6s".to_owned()),
            rollout: row.rollout,
            heal_all: row.heal_all,
            defect: row.defect,
        }
    }
}

/// The rows of a suite file. [`read`] reports a file that cannot be read.
pub(crate) fn rows(file: &Path) -> Vec<ScenarioArguments> {
    let text = std::fs::read_to_string(file).unwrap_or_default();
    let rows = toml::from_str(text.trim_start_matches('\u{feff}')).map(|suite: Suite| suite.run).unwrap_or_default();
    rows.into_iter().map(|row| ScenarioArguments::for_row(row.into_inner(), file)).collect()
}

/// Reads a suite file. Returns the runs, and the seeds if the file sets them.
pub(crate) fn read<'a>(
    file: &Path,
    pairings: &'a [Box<dyn Pairing>],
) -> Result<(Vec<Selected<'a>>, Option<String>), CliError> {
    let name = file.display();
    let text = std::fs::read_to_string(file).map_err(|error| CliError(format!("{name}: {error}")))?;
    // Editors on Windows begin files with a byte order mark.
    let text = text.trim_start_matches('\u{feff}');
    let suite: Suite = toml::from_str(text).map_err(|error| {
        let line = line_at(text, error.span().map_or(0, |span| span.start));
        CliError(format!("{name}:{line}: {}", error.message().trim_end()))
    })?;

    let mut all = Vec::new();
    for row in suite.run {
        let line = line_at(text, row.span().start);
        let arguments = ScenarioArguments::for_row(row.into_inner(), file);
        let of_row =
            wanted(&arguments, pairings).map_err(|CliError(error)| CliError(format!("{name}:{line}: {error}")))?;
        for (pairing, mut scenario) in of_row {
            scenario.place = Some(Place { file: path_in_repository(file), line: line as u32 });
            all.push((pairing, scenario));
        }
    }
    if all.is_empty() {
        return Err(CliError(format!("{name}: there is nothing to run: expected at least one [[run]]")));
    }

    // Rows may overlap: each run is done once.
    let mut run_names = HashSet::new();
    all.retain(|(pairing, scenario)| run_names.insert(pairing.run_name(scenario, "0")));
    Ok((all, suite.seeds))
}

fn line_at(text: &str, offset: usize) -> usize {
    text.bytes().take(offset).filter(|byte| *byte == b'\n').count() + 1
}

/// The path from the root of the Git repository, which code scanning and annotations expect. Outside a repository, the
/// path as the user typed it.
pub(crate) fn path_in_repository(file: &Path) -> String {
    let whole = file.canonicalize().ok();
    let root = whole.as_deref().and_then(|whole| whole.ancestors().skip(1).find(|folder| folder.join(".git").exists()));
    let inner = root.zip(whole.as_deref()).and_then(|(root, whole)| whole.strip_prefix(root).ok());
    let Some(inner) = inner else { return file.display().to_string() };
    inner.components().map(|part| part.as_os_str().to_string_lossy()).collect::<Vec<_>>().join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn places_are_relative_to_the_repository() {
        let root = tempfile::tempdir().expect("a temporary folder can be created");
        let suite = root.path().join("suites/nightly.toml");
        std::fs::create_dir_all(root.path().join("suites")).expect("a folder can be made");
        std::fs::write(&suite, "").expect("a file can be written");
        assert_eq!(path_in_repository(&suite), suite.display().to_string());
        std::fs::create_dir(root.path().join(".git")).expect("a folder can be made");
        assert_eq!(path_in_repository(&suite), "suites/nightly.toml");
    }
}
