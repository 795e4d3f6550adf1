//! Lets the threads and blocking tasks of a node lose their turn: when they start, when they wake, and before and after
//! a call for a file.

use std::path::Path;
use std::time::Duration;

use super::choices::ChoiceKind;
use crate::simulation::host::host_context;
use crate::simulation::host::shared::shared;
use crate::simulation::trace::event::FieldValue;

pub(crate) fn around<R>(call: &'static str, path: &Path, perform: impl FnOnce() -> R) -> R {
    if host_context::is_recording() {
        return perform();
    }

    let file = path.file_name().unwrap_or_default().to_string_lossy();
    offer_turn(&[("when", "before"), ("call", call), ("file", &file)]);
    let result = perform();
    offer_turn(&[("when", "after"), ("call", call), ("file", &file)]);
    result
}

pub(crate) fn after(call: &'static str) {
    offer_turn(&[("when", "after"), ("call", call)]);
}

fn offer_turn(place: &[(&'static str, &str)]) {
    match decide_wait(place) {
        None => {}
        Some(Duration::ZERO) => shakedown_machine::kernel::take_turns(),
        Some(wait) => std::thread::sleep(wait),
    }
}

fn decide_wait(place: &[(&'static str, &str)]) -> Option<Duration> {
    let (shared, host) = shared()?;
    let chooser = shared.chooser.as_ref()?;
    if !chooser.may_choose(ChoiceKind::Preemption, host) || shared.disks[host].check_process().is_err() {
        return None;
    }

    let decision = chooser.decide(chooser.next_point(ChoiceKind::Preemption, host), 1)?;
    chooser.record(decision, || place.iter().map(|&(name, text)| (name, FieldValue::Text(text.into()))).collect());
    Some(Duration::from_millis(decision.wait_ms.into()))
}
