//! Marks the lines at which a protocol decides, for the story of a failure. In other runs, these functions do nothing.
//!
//! Outputs pass through buffers, and may wait for a sync. The recorder recognises them by their content when they leave,
//! and so learns their step and their line. An output without a mark belongs to the step in which it leaves. A helper
//! with `#[track_caller]` passes on the line of its caller.

use std::cell::RefCell;
use std::panic::Location;

use serde::Serialize;

use crate::description::summary::Tree;
use crate::system::steps::{self, Line};

pub(super) enum Decision {
    Send(Tree),
    Write(Tree),
    Other,
}

thread_local! {
    static DECISIONS: RefCell<Vec<(Line, Decision)>> = const { RefCell::new(Vec::new()) };
}

/// Marks the decision to send a packet that contains this message.
#[track_caller]
#[inline(always)]
pub fn send<T: Serialize>(message: T) -> T {
    if steps::are_recorded() {
        add(Decision::Send(Tree::of(&message)));
    }
    message
}

/// Marks the decision to write a record that contains this value.
#[track_caller]
#[inline(always)]
pub fn write<T: Serialize>(record: T) -> T {
    if steps::are_recorded() {
        add(Decision::Write(Tree::of(&record)));
    }
    record
}

/// Marks any other decision.
#[track_caller]
#[inline]
pub fn here() {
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
