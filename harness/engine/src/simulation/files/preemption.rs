//! Lets the threads and blocking tasks of a node lose their turn before and after a call for a file.

use std::path::Path;
use std::time::Duration;

use crate::simulation::choices::ChoiceKind;
use crate::simulation::event::FieldValue;
use crate::simulation::host_context;
use crate::simulation::shared::shared;

pub fn around<R>(call: &'static str, path: &Path, perform: impl FnOnce() -> R) -> R {
    if host_context::is_recording() {
        return perform();
    }

    offer_turn("before", call, path);
    let result = perform();
    offer_turn("after", call, path);
    result
}

fn offer_turn(when: &'static str, call: &'static str, path: &Path) {
    match decide_wait(when, call, path) {
        None => {}
        Some(Duration::ZERO) => shakedown_machine::kernel::take_turns(),
        Some(wait) => std::thread::sleep(wait),
    }
}

fn decide_wait(when: &'static str, call: &'static str, path: &Path) -> Option<Duration> {
    let (shared, host) = shared()?;
    let chooser = shared.chooser.as_ref()?;
    if !chooser.may_choose(ChoiceKind::Preemption, host) || shared.disks[host].check_process().is_err() {
        return None;
    }

    let decision = chooser.decide(chooser.next_thread_point(host), 1)?;
    chooser.record(decision, || {
        let file = path.file_name().unwrap_or_default().to_string_lossy();
        [("when", when), ("call", call), ("file", &file)]
            .map(|(name, text)| (name, FieldValue::Text(text.into())))
            .into()
    });
    Some(Duration::from_millis(decision.wait_ms.into()))
}
