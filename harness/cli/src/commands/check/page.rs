//! The HTML page of a recorded history. It is the page of a run, without the parts that only a run has.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use shakedown_checkers::Verdict;
use shakedown_engine::judge;
use shakedown_results::page::{self, RunPage};
use shakedown_results::record::ONLY_MODE;
use shakedown_results::{ClaimRecord, Messages, Outcomes, Phases, RUN_SCHEMA, RunRecord, VerdictWord, directory};

use super::file_result::FileResult;
use crate::commands::{CliError, command};

/// Writes `DIR/NAME.html` and returns its path.
pub(super) fn write(result: &FileResult, out: &Path) -> Result<PathBuf, CliError> {
    let name = Path::new(&result.file).file_name().map_or("history".into(), |name| name.to_string_lossy().into_owned());
    let _root = directory::prepare(out)?;
    let record = record(result, &name);
    let history = &result.history;
    let page = RunPage { record: &record, history, trace: &[], messages: &[], plan: &serde_json::Value::Null };
    let notes = history.notes().iter().map(|note| format!("note: {note}"));
    let reading: Vec<String> = result.reading.sentences().chain(notes).collect();
    let page = page::render_checked(&page, &reading, result.reading.has_skipped);
    // File names often repeat in different folders, so the name includes the folder.
    let place = result.file.trim_start_matches(['.', '/', '-']);
    let file = format!("{}.html", place.replace(['/', '\\'], "-"));
    Ok(directory::write_beside(out, &file, &page)?)
}

fn record(result: &FileResult, name: &str) -> RunRecord {
    let (answer, history) = (&result.answer, &result.history);
    let consistency = result.consistency.name();
    let verdict = answer.verdict();
    let word = match verdict {
        Verdict::Valid => VerdictWord::Valid,
        Verdict::Invalid(_) => VerdictWord::Invalid,
        Verdict::Unknown(_) => VerdictWord::Unknown,
    };
    let [ok, fail, info] = history.outcomes();
    RunRecord {
        schema: RUN_SCHEMA.to_owned(),
        run: name.to_owned(),
        system: name.to_owned(),
        mode: ONLY_MODE.to_owned(),
        workload: result.model.unwrap_or("unknown").to_owned(),
        seed: 0,
        defect: None,
        planted_bug: None,
        verdict: word,
        claims: vec![ClaimRecord { claim: consistency.to_owned(), summary: String::new(), verdict: word }],
        fingerprint: answer.fingerprint().strongest().into_iter().map(|level| level.name().to_owned()).collect(),
        ruled_out_by: result.ruled_out_by(),
        anomalies: verdict.anomalies().iter().map(|one| judge::proved(one, consistency, true, history)).collect(),
        mixed_versions: None,
        operations: Outcomes { ok, fail, info },
        faults: 0,
        recovered: true,
        simulated_seconds: 0.0,
        seconds: result.seconds,
        version: env!("CARGO_PKG_VERSION").to_owned(),
        plan_hash: String::new(),
        events_hash: String::new(),
        directory: None,
        undecided: if let Verdict::Unknown(undecided) = verdict { Some(undecided.reason.clone()) } else { None },
        replay: command(),
        nodes: Vec::new(),
        roles: Vec::new(),
        applied_faults: Vec::new(),
        phases: Phases::default(),
        reach: BTreeMap::new(),
        messages: Messages::default(),
        figures: BTreeMap::new(),
        shrunk: None,
        turning_point: None,
        place: None,
        cause: None,
    }
}
