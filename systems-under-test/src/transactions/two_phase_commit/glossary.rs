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

pub(super) fn glossary() -> Glossary {
    let all = meanings(&lemmas::of(Protocol::ReplicatedLog));
    Glossary::default().events(EVENTS).events(DISK).invariants(&[lemmas::AGREEMENT.meaning]).invariants(&all)
}
