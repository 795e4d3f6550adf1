//! The HTML page of a recorded history or log. It is the page of a run, without the parts that only a run has.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use shakedown_checkers::file::internal::VerdictKind;
use shakedown_checkers::{Anomaly, Consistency, History, Verdict};
use shakedown_results::page::{self, RunPage, Source};
use shakedown_results::record::{ONLY_MODE, nemesis};
use shakedown_results::store::directory;
use shakedown_results::{
    AnomalyRecord, ClaimRecord, EXPECTED_TOTAL, Marks, Messages, Outcomes, Phases, RUN_SCHEMA, RunRecord, VerdictWord,
};
use shakedown_simulator::run::judge;

use super::file_result::FileResult;
use super::reading;
use super::rules::{DrawnLog, RuleResults};
use crate::output::{CliError, command};

/// Writes `DIR/NAME.html` and returns its path.
pub(super) fn write(result: &FileResult, out: &Path) -> Result<PathBuf, CliError> {
    let checked = &result.checked;
    let notes = checked.history.notes().iter().map(|note| format!("note: {note}"));
    let reading: Vec<String> =
        reading::sentences(&checked.reading).chain(notes).chain(result.readable_hints()).collect();

    let source = Source::History(checked.question.as_ref());
    let html = render(&record(result), &checked.history, source, &reading, checked.reading.has_skipped);
    checked.question.iter().try_for_each(super::own_model::confirm)?;
    save(&html, &result.file, out)
}

/// Like [`write`], for a log that rules have judged.
pub(super) fn write_log(results: &RuleResults, drawn: &DrawnLog, file: &str, out: &Path) -> Result<PathBuf, CliError> {
    let notes = results.notes.iter().chain(&drawn.notes).map(|note| format!("note: {note}"));
    let unjudged = results.judged.iter().filter_map(|(rule, judgement)| {
        judgement.as_ref().err().map(|reason| format!("{} was not judged: {reason}", rule.name))
    });
    let reading: Vec<String> = reading::sentences(&results.reading).chain(notes).chain(unjudged).collect();

    let record = record_of_log(results, drawn, file);
    save(&render(&record, &drawn.history, Source::Log, &reading, results.reading.has_skipped), file, out)
}

fn render(record: &RunRecord, history: &History, source: Source<'_>, reading: &[String], has_skipped: bool) -> String {
    let page = RunPage { record, history, trace: &[], messages: &[], plan: &serde_json::Value::Null };
    page::render_answered(&page, source, reading, has_skipped)
}

fn save(html: &str, file: &str, out: &Path) -> Result<PathBuf, CliError> {
    let _root = directory::prepare(out)?;

    // File names often repeat in different folders, so the name includes the folder.
    let place = if file == "-" { "standard-input" } else { file.trim_start_matches(['.', '/', '-']) };
    let name = format!("{}.html", place.replace(['/', '\\'], "-"));
    Ok(directory::write_beside(out, &name, html)?)
}

fn word(verdict: &Verdict) -> VerdictWord {
    match verdict {
        Verdict::Valid => VerdictWord::Valid,
        Verdict::Invalid(_) => VerdictWord::Invalid,
        Verdict::Unknown(_) => VerdictWord::Unknown,
    }
}

/// The guarantees that were checked, with their verdicts. A fingerprint is no guarantee, so the levels that decide it
/// take its place.
fn claims(result: &FileResult) -> Vec<ClaimRecord> {
    let claim = |claim: &str, verdict| ClaimRecord { claim: claim.to_owned(), summary: String::new(), verdict };
    let (verdict, fingerprint) = (word(result.checked.answer.verdict()), result.checked.answer.fingerprint());
    match result.checked.consistency {
        Consistency::Level(level) => vec![claim(level.name(), verdict)],
        Consistency::Invariant => {
            vec![claim(&format!("the {} invariant", result.checked.model.unwrap_or("given")), verdict)]
        }
        Consistency::Fingerprint => {
            let broken = fingerprint.just_above().into_iter().map(|(level, _)| (level, VerdictWord::Invalid));
            let undecided = fingerprint.undecided().map(|(level, _)| (level, VerdictWord::Unknown));
            let held = fingerprint.strongest().into_iter().map(|level| (level, VerdictWord::Valid));
            broken.chain(undecided).chain(held).map(|(level, verdict)| claim(level.name(), verdict)).collect()
        }
    }
}

fn record(result: &FileResult) -> RunRecord {
    let (answer, history) = (&result.checked.answer, &result.checked.history);
    let (verdict, claims, above) = (answer.verdict(), claims(result), answer.fingerprint().just_above());
    let proved = |anomaly: &Anomaly| {
        let level =
            above.iter().find(|(_, other)| result.checked.consistency == Consistency::Fingerprint && *other == anomaly);
        let breaks = level.map(|(level, _)| level.name()).or(claims.first().map(|claim| &*claim.claim));
        judge::proved(anomaly, breaks.unwrap_or_default(), true, history)
    };
    let anomalies = verdict.anomalies().iter().map(proved).collect();
    let total = result.checked.question.as_ref().and_then(|question| question.invariants.total);
    let total = total.map(|total| (EXPECTED_TOTAL.to_owned(), total.cast_unsigned()));

    RunRecord {
        verdict: word(verdict),
        claims,
        fingerprint: answer.fingerprint().strongest().into_iter().map(|level| level.name().to_owned()).collect(),
        ruled_out_by: result.ruled_out_by(),
        anomalies,
        seconds: result.seconds,
        undecided: if let Verdict::Unknown(undecided) = verdict { Some(undecided.reason.clone()) } else { None },
        figures: total.into_iter().collect(),
        ..unjudged_record(&result.file, result.checked.model.unwrap_or("unknown"), history)
    }
}

fn record_of_log(results: &RuleResults, drawn: &DrawnLog, file: &str) -> RunRecord {
    let claims = results.judgements().map(|(rule, judgement)| ClaimRecord {
        claim: rule.name.to_owned(),
        summary: rule.summary.to_owned(),
        verdict: word(&judgement.verdict),
    });

    let broken =
        results.judgements().flat_map(|(rule, judgement)| judgement.verdict.anomalies().iter().map(move |_| rule));
    let anomalies = broken.zip(&drawn.anomalies).zip(&results.proofs).map(|((rule, anomaly), steps)| AnomalyRecord {
        why: steps.iter().map(|(line, step)| format!("line {line}: {step}")).collect(),
        ..judge::proved(anomaly, rule.name, true, &drawn.history)
    });

    let mut doubts = results.judgements().filter(|(_, judgement)| matches!(judgement.verdict, Verdict::Unknown(_)));
    let doubt = doubts.next().map(|(_, judgement)| judgement.sentence.clone());

    RunRecord {
        verdict: match results.verdict() {
            VerdictKind::Valid => VerdictWord::Valid,
            VerdictKind::Invalid => VerdictWord::Invalid,
            VerdictKind::Unknown => VerdictWord::Unknown,
        },
        claims: claims.collect(),
        anomalies: anomalies.collect(),
        undecided: results.undecided.clone().or(doubt),
        ..unjudged_record(file, results.model, &drawn.history)
    }
}

fn unjudged_record(file: &str, model: &str, history: &History) -> RunRecord {
    let name = Path::new(file).file_name().map_or("history".into(), |name| name.to_string_lossy().into_owned());
    let applied_faults = nemesis::records(history);
    let [ok, fail, info] = history.outcomes();
    RunRecord {
        schema: RUN_SCHEMA.to_owned(),
        run: name.clone(),
        system: name,
        mode: ONLY_MODE.to_owned(),
        workload: model.to_owned(),
        seed: 0,
        defect: None,
        planted_bug: None,
        verdict: VerdictWord::Unknown,
        claims: Vec::new(),
        fingerprint: Vec::new(),
        ruled_out_by: Vec::new(),
        anomalies: Vec::new(),
        mixed_versions: None,
        operations: Outcomes { ok, fail, info },
        faults: applied_faults.len(),
        recovered: true,
        simulated_seconds: 0.0,
        seconds: 0.0,
        version: env!("CARGO_PKG_VERSION").to_owned(),
        plan_hash: String::new(),
        events_hash: String::new(),
        directory: None,
        undecided: None,
        replay: command(),
        nodes: Vec::new(),
        roles: Vec::new(),
        applied_faults,
        phases: Phases::default(),
        reach: BTreeMap::new(),
        messages: Messages::default(),
        evidence: None,
        programs: None,
        marks: Marks::default(),
        figures: BTreeMap::new(),
        shrunk: None,
        turning_point: None,
        place: None,
        cause: None,
    }
}
