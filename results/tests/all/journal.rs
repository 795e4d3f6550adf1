//! Tests of writing, reading and merging campaign journals.

use std::fs;
use std::path::PathBuf;

use shakedown_results::RunRecord;
use shakedown_results::store::journal::{
    CAMPAIGN_SCHEMA, CampaignRecord, JOURNAL, Journal, Subject, Writer, earlier, keep_earlier, write_whole,
};

use crate::fixtures::record;

fn campaign() -> CampaignRecord {
    let subject = |mode: &str| Subject {
        runs: format!("raft-kv-{mode}-kv-{{seed}}"),
        command: format!("shakedown run raft-kv --mode {mode} --seed {{seed}}"),
    };
    CampaignRecord {
        schema: CAMPAIGN_SCHEMA.to_owned(),
        version: "0.1.0".to_owned(),
        seeds: [0, 4],
        build: "b1".to_owned(),
        has_kept_results: false,
        open_ended: false,
        part: None,
        subjects: vec![subject("log"), subject("lease")],
    }
}

fn run(mode: &str, seed: u64) -> RunRecord {
    RunRecord { run: format!("raft-kv-{mode}-kv-{seed}"), seed, ..record() }
}

fn part(name: &str, seeds: &[u64]) -> Journal {
    let runs = seeds.iter().flat_map(|seed| [run("lease", *seed), run("log", *seed)]).collect();
    Journal { folder: PathBuf::from(name), campaign: campaign(), runs }
}

#[test]
fn merged_parts_equal_a_single_campaign() {
    let (folder, one) = (tempfile::tempdir().expect("files can be written"), part("one", &[0, 1, 2, 3]));
    let (campaign, runs) = Journal::merge(&[part("a", &[3, 1]), part("b", &[0, 2, 3])]).expect("no run is missing");
    let names: Vec<&str> = runs.iter().map(|run| &*run.run).collect();
    assert_eq!(names[..3], ["raft-kv-log-kv-0", "raft-kv-lease-kv-0", "raft-kv-log-kv-1"]);
    write_whole(folder.path(), &campaign, &runs).expect("files can be written");
    let merged = fs::read(folder.path().join(JOURNAL)).expect("it exists");
    let (campaign, runs) = Journal::merge(&[one]).expect("no run is missing");
    write_whole(folder.path(), &campaign, &runs).expect("files can be written");
    assert_eq!(merged, fs::read(folder.path().join(JOURNAL)).expect("it exists"));
}

#[test]
fn merging_reports_missing_differing_and_foreign_runs() {
    let merged = |parts: &[Journal]| Journal::merge(parts).expect_err("it is refused").to_string();
    let missing = merged(&[part("a", &[0])]);
    assert!(missing.starts_with("3 seeds are missing: 1..4: run their shards again"), "{missing}");
    let mut other = part("b", &[0, 1, 2, 3]);
    other.runs[0].events_hash = "another".to_owned();
    let differs = merged(&[part("a", &[0]), other]);
    assert!(differs.starts_with("raft-kv-lease-kv-0 differs between a and b"), "{differs}");
    let of = |nth, seeds: &[u64]| {
        let mut one = part("a", seeds);
        (one.campaign.part, one.campaign.open_ended) = (Some([nth, 3]), true);
        one
    };
    assert_eq!(merged(&[of(1, &[0, 3]), of(3, &[2])]), "shard 2 of 3 is missing");
    assert!(Journal::merge(&[of(1, &[0]), of(2, &[]), of(3, &[2])]).is_ok(), "each went as far as it could");
    let mut other = part("b", &[0]);
    other.campaign.subjects.pop();
    let different = merged(&[part("a", &[0]), other]);
    assert_eq!(different, "a and b define different campaigns: only one has raft-kv-lease-kv-SEED");
}

#[test]
fn runs_of_earlier_campaigns_are_kept_until_they_are_repeated() {
    let folder = tempfile::tempdir().expect("files can be written");
    let names = |repeated: &str| -> Vec<String> {
        earlier(folder.path(), |run| run == repeated).into_iter().map(|run| run.run).collect()
    };
    keep_earlier(folder.path()).expect("there is nothing to keep");
    assert!(names("").is_empty());
    for runs in [vec![run("log", 0), run("log", 1)], vec![run("log", 1), run("lease", 0)]] {
        write_whole(folder.path(), &campaign(), &runs).expect("files can be written");
        keep_earlier(folder.path()).expect("files can be written");
    }
    assert_eq!(names(""), ["raft-kv-lease-kv-0", "raft-kv-log-kv-1", "raft-kv-log-kv-0"]);
    assert_eq!(names("raft-kv-log-kv-1"), ["raft-kv-lease-kv-0", "raft-kv-log-kv-0"]);
}

#[test]
fn an_incomplete_last_line_is_ignored() {
    let folder = tempfile::tempdir().expect("files can be written");
    assert_eq!(Journal::read(folder.path()).expect("there is none"), None);
    let mut writer = Writer::begin(folder.path(), &campaign(), &[run("log", 0)]).expect("files can be written");
    writer.append(&run("lease", 0)).expect("files can be written");
    let busy = Writer::begin(folder.path(), &campaign(), &[]).expect_err("one is there").to_string();
    assert!(busy.starts_with("another campaign is writing to "), "{busy}");
    let path = folder.path().join(JOURNAL);
    let text = fs::read_to_string(&path).expect("it exists");
    fs::write(&path, &text[..text.len() - 9]).expect("files can be written");
    let journal = Journal::read(folder.path()).expect("it can be read").expect("it exists");
    assert_eq!((journal.runs.len(), &*journal.runs[0].run), (1, "raft-kv-log-kv-0"));
    assert_eq!(journal.resumed(&campaign()).expect("it is the same").len(), 1);
}
