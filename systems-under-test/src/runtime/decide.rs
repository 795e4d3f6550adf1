//! Marks the lines at which a protocol decides, for the story of a failure. In other runs, these functions do nothing.
//!
//! Outputs pass through buffers, and may wait for a sync. The recorder recognises them by their content when they leave,
//! and so learns their step and their line. An output without a mark belongs to the step that passes it to the
//! driver. A helper with `#[track_caller]` passes on the line of its caller.

use std::cell::RefCell;
use std::panic::Location;

use serde::Serialize;

use crate::description::summary::Tree;
use crate::system::steps::{self, Line};

pub(super) enum Decision {
    Send(Pattern),
    /// Like `Send`, but the line of the mark has not decided.
    Forward(Pattern),
    Withdraw(Pattern),
    Write(Pattern),
    Other,
}

/// The means by which an output is recognised.
#[derive(PartialEq)]
pub(super) enum Pattern {
    Content(Tree),
    Kind(&'static str),
}

thread_local! {
    static DECISIONS: RefCell<Vec<(Line, Decision)>> = const { RefCell::new(Vec::new()) };
}

/// Marks the decision to send a packet that contains this message.
#[track_caller]
#[inline(always)]
pub(crate) fn send<T: Serialize>(message: T) -> T {
    if steps::are_recorded() {
        add(Decision::Send(Pattern::Content(Tree::new(&message))));
    }
    message
}

/// Marks the decision to write a record that contains this value.
#[track_caller]
#[inline(always)]
pub(crate) fn write<T: Serialize>(record: T) -> T {
    if steps::are_recorded() {
        add(Decision::Write(Pattern::Content(Tree::new(&record))));
    }
    record
}

/// Like [`send`], for a packet whose content is not complete yet. `kind` is the name of its variant.
#[track_caller]
#[inline]
pub(crate) fn send_kind(kind: &'static str) {
    if steps::are_recorded() {
        add(Decision::Send(Pattern::Kind(kind)));
    }
}

/// Like [`write()`], for a record that another layer builds. `kind` is the name of its variant or type.
#[track_caller]
#[inline]
pub(crate) fn write_kind(kind: &'static str) {
    if steps::are_recorded() {
        add(Decision::Write(Pattern::Kind(kind)));
    }
}

/// Assigns a message to the current step, without naming a line.
#[inline]
pub(crate) fn forward(message: &impl Serialize) {
    if steps::are_recorded() {
        add(Decision::Forward(Pattern::Content(Tree::new(message))));
    }
}

/// Takes back the mark of a message that will not leave, such as one to the node itself.
#[inline]
pub(crate) fn withdraw(message: &impl Serialize) {
    if steps::are_recorded() {
        add(Decision::Withdraw(Pattern::Content(Tree::new(message))));
    }
}

/// Marks any other decision.
#[track_caller]
#[inline]
pub(crate) fn here() {
    if steps::are_recorded() {
        add(Decision::Other);
    }
}

#[track_caller]
#[cold]
fn add(decision: Decision) {
    let line = Location::caller();
    DECISIONS.with_borrow_mut(|decisions| decisions.push((line, decision)));
}

/// Returns the decisions since the last call.
pub(super) fn take() -> Vec<(Line, Decision)> {
    DECISIONS.take()
}
