//! Describes the recorded syncs and changes of files.

use shakedown_results::plural;
use shakedown_results::record::traffic::{DiskSync, FileChange};
use shakedown_simulator::run::runner::{MILLISECOND, host_name};
use shakedown_simulator::simulation::disk::file_system::log::{Action, LoggedChange};
use shakedown_simulator::simulation::trace::tap::{Cut, Tap};

use super::{label, plain};

pub(crate) fn syncs(tap: &Tap, nodes: &[String]) -> Vec<DiskSync> {
    let syncs = tap.syncs.iter().map(|(began, node, sync)| {
        let ended = began + sync.lasts.as_millis() as u64;
        let mut stops = tap.cuts.iter().filter(|(_, host, cut)| host == node && *cut == Cut::Stop);
        let is_cut_short = stops.any(|(step, ..)| (began + 1..=ended).contains(step));
        DiskSync {
            node: host_name(nodes, *node).to_owned(),
            began: began * MILLISECOND,
            ended: (!is_cut_short).then_some(ended * MILLISECOND),
            is_faulty: sync.is_faulty,
            file: sync.file.clone(),
            order: sync.order,
        }
    });
    syncs.collect()
}

pub(crate) fn changes(tap: &Tap, nodes: &[String]) -> Vec<FileChange> {
    let changes = tap.files.iter().map(|(step, node, change)| {
        let (action, object) = words(change);
        FileChange {
            node: host_name(nodes, *node).to_owned(),
            at: step * MILLISECOND,
            action,
            words: format!("{action} {object}"),
            bytes: change.bytes.clone(),
            is_loss: change.is_loss,
            order: change.order,
        }
    });
    changes.collect()
}

/// The verb and the rest of the sentence.
fn words(LoggedChange { action, subject, length, bytes, is_loss, .. }: &LoggedChange) -> (&'static str, String) {
    let size = plural(*length, "byte");
    let undone = format!("of {subject}, which no sync of the directory had made durable");

    match (action, is_loss) {
        (Action::Create, false) => ("created", subject.clone()),
        (Action::Rename, false) => ("renamed", subject.clone()),
        (Action::Remove, false) => ("removed", subject.clone()),
        (Action::Resize, false) => ("resized", format!("{subject} to {size}")),
        (Action::Write, false) => ("wrote", format!("{size} to {subject}{}", excerpt(subject, bytes))),
        (Action::Create, true) => ("lost the creation", undone),
        (Action::Rename, true) => ("lost the rename", undone),
        (Action::Remove, true) => ("lost the removal", undone),
        (Action::Write | Action::Resize, true) => ("lost data", format!("of {subject} that no sync had made durable")),
    }
}

/// Continues a sentence with some bytes of a file. No parser may understand such a piece, so any hint of a credential
/// hides all of it.
pub fn excerpt(file: &str, bytes: &[u8]) -> String {
    match label::text(bytes) {
        Some(text) if !text.trim().is_empty() && ![file, text].into_iter().any(label::may_have_credential) => {
            format!(": {}", plain::whole(bytes))
        }
        _ => String::new(),
    }
}
