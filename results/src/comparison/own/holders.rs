//! The table for locks: how long two nodes held the lock at once, what that lost, and which locks outlive a lock server.

use super::median;
use crate::comparison::cell::{Cell, duration, percent};
use crate::comparison::table::{NO_TOPIC, Table};
use crate::comparison::{MeasuredMode, ModeRecord, Study};
use crate::text::{counted, listed, visible};

const HARMLESS: &str = "Two holders are harmless where the resource refuses or cuts off a former holder";

pub(super) fn table<'a>(study: &Study, modes: &[&'a MeasuredMode]) -> Table<'a> {
    let mut table = Table::new(study, "Lock holders", modes);
    table.add(NO_TOPIC, "", "two nodes held the lock at once", &|mode| {
        // The median would hide a plan with a far longer overlap.
        Cell::text(match mode.most.get("several-holders-ns").copied().unwrap_or(0) {
            0 => "never".to_owned(),
            time => format!("for up to {}", duration(time.div_ceil(1_000_000))),
        })
    });
    let is_harmless = |mode: &&MeasuredMode| keeps_elements(mode) && median(mode, "holders-overlapped") > 0;
    let harmless = modes.iter().any(is_harmless).then(|| HARMLESS.to_owned());
    Table {
        result: Some(
            harmless.into_iter().chain(survivors(modes)).chain([losses(modes)]).collect::<Vec<_>>().join(". "),
        ),
        note: "For this time, two nodes believed that they held the lock. It is the most in any run.",
        ..table
    }
}

fn names(modes: &[&MeasuredMode]) -> String {
    listed(&modes.iter().map(|mode| visible(&mode.mode)).collect::<Vec<_>>())
}

/// Names the modes that answer most writes without a lock server, if others do not.
fn survivors(modes: &[&MeasuredMode]) -> Option<String> {
    let share = |mode: &MeasuredMode| Some(mode.situation("node:lock-server")?.all.writes.availability?.mean);
    let going: Vec<&MeasuredMode> = modes.iter().copied().filter(|mode| share(mode) > Some(0.5)).collect();
    let stopped = modes.iter().filter_map(|mode| share(mode)).filter(|share| *share <= 0.5).reduce(f64::max)?;
    let others =
        if stopped > 0.0 { format!("at most {} % of them", percent(100.0 * stopped)) } else { "none".to_owned() };
    let sentence = format!("With a lock server down, writes go on in {}; the others answer {others}", names(&going));
    (!going.is_empty()).then_some(sentence)
}

/// Returns the most elements that a plan lost. The median could hide rare losses.
fn lost(mode: &ModeRecord) -> u64 {
    mode.most.get("lost").copied().unwrap_or(0)
}

/// Returns true if the mode promises that no acknowledged element is lost.
fn keeps_elements(mode: &ModeRecord) -> bool {
    mode.guarantee("linearizable").is_some_and(|guarantee| guarantee.claimed)
}

/// Names the modes that promise to lose no element, and says for each other one whether it lost some. Without the
/// promise, a mode that lost none was lucky.
fn losses(modes: &[&MeasuredMode]) -> String {
    let (safe, others): (Vec<&MeasuredMode>, Vec<&MeasuredMode>) = modes.iter().partition(|mode| keeps_elements(mode));
    let promise = match safe.len() {
        0 => "No mode promises to lose nothing".to_owned(),
        _ if others.is_empty() => "Each mode promises to lose nothing".to_owned(),
        1 => format!("Only {} promises to lose nothing", names(&safe)),
        _ => format!("Only {} promise to lose nothing", names(&safe)),
    };
    let (lucky, losing): (Vec<&MeasuredMode>, Vec<&MeasuredMode>) = others.iter().partition(|mode| lost(mode) == 0);
    let losses =
        losing.iter().map(|mode| format!("{} lost up to {}", visible(&mode.mode), counted(lost(mode), "element")));
    let lucky = (!lucky.is_empty()).then(|| format!("{} may lose some, but did not here", names(&lucky)));
    std::iter::once(promise).chain(losses).chain(lucky).collect::<Vec<_>>().join("; ")
}
