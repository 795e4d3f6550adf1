//! The words in which reports describe the events and invariants.

use shakedown_system::Glossary;

use super::Protocol;
use super::proof::lemmas;
use crate::description::glossary::DISK;
use crate::runtime::proof::meanings;

const EVENTS: &[(&str, &str)] = &[
    ("all-voted", "had all votes on {transaction}"),
    ("learnt-from-peer", "learned from another node how {transaction} had ended"),
    ("recovered-ended", "found on its disk that {transaction} had ended with {outcome}"),
    ("took-over", "began a ballot to end {transaction}"),
    ("gave-way", "aborted a transaction, to avoid a deadlock with an older one"),
    ("came-after-end", "received steps of a transaction that had already ended"),
    ("began-after-end", "reopened {transaction}, which had already ended"),
    ("spent", ""),
];

const HEADLINES: &[(&str, &str, &str)] = &[
    ("shard", "prepared", "prepared transaction {key}"),
    ("backup", "polling", "took over {key} from its coordinator, and asked the other participants for their states"),
    ("coordinator", "commit", "decided to commit {key}"),
    ("coordinator", "abort", "decided to abort {key}"),
    ("shard", "pre-committed", "pre-committed its part of {key}"),
    ("shard", "committed", "committed its part of {key}"),
    ("shard", "aborted", "aborted its part of {key}"),
    ("locks", "", ""),
    ("data", "", ""),
];

pub(super) fn glossary() -> Glossary {
    let all = meanings(&lemmas::of(Protocol::ReplicatedLog));
    Glossary::default()
        .headlines(HEADLINES)
        .events(EVENTS)
        .events(DISK)
        .invariants(&[lemmas::AGREEMENT.meaning])
        .invariants(&all)
}
