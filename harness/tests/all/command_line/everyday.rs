//! The rule for input: a file that holds a violation is never `valid`, whatever happens to it every day.
//!
//! Each file follows from its number. `SHAKEDOWN_INPUTS` sets how many are tried, `SHAKEDOWN_FIRST` the first one.

mod beside_values;
mod changes;
mod logs;
mod meanings;
mod pipes;
mod random_names;
mod statuses;
mod stores;
mod unjudged;
mod written;
mod zeros;

use std::collections::BTreeMap;

use fastrand::Rng;

use crate::command_line::ci_campaigns::{output, text};
use logs::{Layout, Log};

/// The number of files for one call of the command.
const AT_ONCE: usize = 500;

fn seeds() -> std::ops::Range<u64> {
    let number = |name: &str| std::env::var(name).ok().and_then(|text| text.parse().ok());
    let first = number("SHAKEDOWN_FIRST").unwrap_or(0);
    first..first + number("SHAKEDOWN_INPUTS").unwrap_or(600)
}

fn with_model(model: Option<&str>) -> Vec<&str> {
    model.into_iter().flat_map(|model| ["--model", model]).collect()
}

/// The verdict of each file, or `refused`.
fn verdicts(options: &[&str], files: &[&str]) -> Vec<String> {
    let folder = tempfile::tempdir().expect("files can be written");
    let names: Vec<String> = (0..files.len()).map(|nth| nth.to_string()).collect();
    for (name, file) in names.iter().zip(files) {
        std::fs::write(folder.path().join(name), file).expect("files can be written");
    }
    let mut arguments = vec!["check", "--format", "json"];
    arguments.extend(options.iter().copied().chain(names.iter().map(String::as_str)));
    let checked = output(folder.path(), &arguments);
    let verdict = |line| {
        let line: serde_json::Value = serde_json::from_str(line).expect("each line is JSON");
        line["verdict"].as_str().unwrap_or("refused").to_owned()
    };
    let verdicts: Vec<String> = text(&checked.stdout).lines().map(verdict).collect();
    assert_eq!(verdicts.len(), files.len(), "{}", text(&checked.stderr));
    verdicts
}

#[test]
fn unchanged_files_are_judged_in_every_layout() {
    for is_broken in [true, false] {
        for log in Log::all(is_broken, &mut Rng::with_seed(0)) {
            let layouts: Vec<Layout> = Layout::ALL.into_iter().filter(|layout| log.fits(*layout)).collect();
            let files: Vec<String> = layouts.iter().map(|layout| log.text(*layout)).collect();
            // Editors may drop the last line ending.
            let files: Vec<&str> = files.iter().flat_map(|file| [file, file.trim_end_matches('\n')]).collect();
            for (file, verdict) in files.iter().zip(verdicts(&with_model(log.model), &files)) {
                assert_eq!(verdict, if is_broken { "invalid" } else { "valid" }, "{file}");
            }
        }
    }
}

#[test]
fn no_everyday_change_makes_a_violation_valid() {
    let mut by_model: BTreeMap<Option<&str>, Vec<(String, String)>> = BTreeMap::new();
    for seed in seeds() {
        let rng = &mut Rng::with_seed(seed);
        let logs = Log::all(true, rng);
        let log = &logs[rng.usize(..logs.len())];
        let layouts: Vec<Layout> = Layout::ALL.into_iter().filter(|layout| log.fits(*layout)).collect();
        let layout = layouts[rng.usize(..layouts.len())];
        let (change, file) = changes::changed(log.clone(), layout, rng);
        by_model
            .entry(log.model)
            .or_default()
            .push((format!("input {seed}: {}, {layout:?}, {change}", log.name), file));
    }
    let (mut counts, mut passed) = (BTreeMap::<String, u64>::new(), Vec::new());
    for (model, files) in
        by_model.iter().flat_map(|(model, files)| files.chunks(AT_ONCE).map(move |files| (model, files)))
    {
        let texts: Vec<&str> = files.iter().map(|(_, file)| &**file).collect();
        for (file, verdict) in files.iter().zip(verdicts(&with_model(*model), &texts)) {
            passed.extend((verdict == "valid").then_some(file));
            *counts.entry(verdict).or_default() += 1;
        }
    }
    println!("{counts:?}");
    let shown: Vec<String> = passed
        .iter()
        .take(20)
        .map(|(name, file)| {
            format!(
                "{name}
{file}"
            )
        })
        .collect();
    assert!(
        passed.is_empty(),
        "{} are valid:
{}",
        passed.len(),
        shown.join(
            "
"
        )
    );
    // A reader that refuses everything would pass, too.
    let inputs = seeds().count() as u64;
    assert!(inputs < 100 || 3 * counts["invalid"] > inputs, "{counts:?}");
}
