//! The end of a server that no fault has killed. Its status and its log tell the kind of [`Death`], and the engine's
//! rule decides whether a fault excuses it.

use rustix::process::Signal;
use shakedown_engine::run::nemesis::excuses::{CLEAN_STATUSES, Death, Excuse, RESTART_MS};
use shakedown_engine::run::runner::Finding;

use super::{Node, State};
use crate::cluster::host::{Ended, Failed, SIGNALLED, Symptom};
use crate::cluster::keeper::protocol::Program;
use crate::definition::Restart;
use crate::driver::followed_by;
use crate::output::{Tail, shortened};
use crate::verdict::EXIT;

/// The statuses after a panic of Go, of Rust, and of either if it aborts.
const PANIC_STATUSES: [i32; 3] = [2, 101, SIGNALLED + Signal::ABORT.as_raw()];
/// The words of C, Go and SQLite for ENOSPC and EIO. The first letters vary in case.
const DISK_ERRORS: [&str; 5] = ["o space left", "nput/output error", "I/O error", "disk is full", "ENOSPC"];

pub struct Exit {
    description: String,
    /// As a shell reports it. `None` if no server ran.
    status: Option<i32>,
    death: Death,
    /// The line that reports the panic of which it died.
    panic: Option<String>,
}

impl Exit {
    pub fn is_clean(&self) -> bool {
        self.death == Death::Clean
    }
}

/// The facts in a node's log, since its start, that tell a panic from a deliberate exit.
#[derive(Default)]
pub struct Symptoms {
    last_panic: Option<String>,
    has_disk_error: bool,
}

impl Symptoms {
    pub fn push(&mut self, line: &str) {
        if line.starts_with("panic: ") || line.starts_with("fatal error: ") || line.contains(" panicked at ") {
            self.last_panic = Some(shortened(line.trim_end_matches(':')));
        }
        self.has_disk_error |= DISK_ERRORS.iter().any(|error| line.contains(error));
    }

    fn fatal_panic(&self, status: Option<i32>) -> Option<&String> {
        if PANIC_STATUSES.contains(&status?) { self.last_panic.as_ref() } else { None }
    }

    /// The kind of an exit that is not clean.
    fn death(&self, status: Option<i32>) -> Death {
        match status.and_then(|status| Signal::from_named_raw(status - SIGNALLED)) {
            Some(Signal::SEGV | Signal::ILL | Signal::FPE) => Death::Crash,
            Some(Signal::BUS) => Death::BusError,
            _ if self.fatal_panic(status).is_some() && !self.has_disk_error => Death::Panic,
            _ => Death::PossibleDiskError,
        }
    }
}

fn status_of(ended: &Ended) -> Option<i32> {
    match ended {
        Ok(()) => Some(0),
        Err(Failed::Status(status)) => Some(*status),
        Err(Failed::Signal(signal)) => Some(SIGNALLED + signal),
        Err(Failed::Other(_)) => None,
    }
}

impl Node {
    /// SIGPIPE follows from SIGTERM too, if that has ended the `tee` behind a server.
    pub(super) fn statuses_after_sigterm(&self) -> Vec<i32> {
        [&CLEAN_STATUSES[..], &[SIGNALLED + Signal::PIPE.as_raw()], &self.recipe.exits_after_sigterm].concat()
    }

    pub(super) fn is_clean(&self, ended: &Ended) -> bool {
        let Some(status) = status_of(ended) else { return false };
        CLEAN_STATUSES.contains(&status)
            || self.state.borrow().is_terminating && self.statuses_after_sigterm().contains(&status)
    }

    pub(super) fn exit_of_server(&self, program: &Program, ended: Ended) -> Exit {
        let symptoms = &self.state.borrow().symptoms;
        let status = status_of(&ended);
        let death = if self.is_clean(&ended) { Death::Clean } else { symptoms.death(status) };

        let may_be_orphan = self.state.borrow().is_terminating && death != Death::Clean;
        let which = if may_be_orphan { "a process of " } else { "" };
        let description = format!("{which}`{}` ended ({})", program.name(), ended.err().unwrap_or(Failed::Status(0)));
        Exit { description, status, death, panic: symptoms.fatal_panic(status).cloned() }
    }

    /// A setup that SIGTERM interrupts has to fail, and starts over.
    pub(super) fn exit_of_setup(&self, description: String) -> Exit {
        let death = if self.state.borrow().is_terminating { Death::Clean } else { Death::PossibleDiskError };
        Exit { description, status: None, death, panic: None }
    }

    pub(super) fn exited(&self, exit: &Exit) {
        let recorder = &self.recorder;
        let end = &exit.description;
        self.mark(end);
        if self.is_dismissed.get() {
            return;
        }

        let tail = std::mem::take(&mut self.state.borrow_mut().tail);
        if recorder.began.get().is_none() {
            self.kill(false);
            return recorder.abort(followed_by(
                format!(
                    "{} did not start{}, or did not stay in the foreground: {end}{tail}",
                    self.name(),
                    self.as_user()
                ),
                self.host.gaps(),
            ));
        }

        let State { is_terminating, is_losing_power, .. } = *self.state.borrow();
        let is_kill_due = is_losing_power || is_terminating && !recorder.nemesis.borrow().is_in_grace(self.position);
        let is_allowed = if is_kill_due {
            // The nemesis already counts the node as stopped.
            self.excuse_for(exit).is_some() || self.policy_allows(exit)
        } else {
            self.record_exit(exit)
        };

        if !is_allowed && recorder.error.get().is_none() {
            self.report(exit, &tail, is_terminating);
        }
    }

    /// The effect of a fault on this incarnation that explains an exit.
    fn excuse_for(&self, exit: &Exit) -> Option<Excuse> {
        let state = self.state.borrow();
        let excuses = [
            (Excuse::Sigterm, state.is_terminating),
            (Excuse::HangingDisk, state.is_losing_power),
            (Excuse::DamagedFiles, self.is_damaged.get()),
            (Excuse::FaultyDisk, state.has_failed_syncs),
        ];
        excuses.into_iter().find(|(excuse, applies)| *applies && excuse.covers(exit.death)).map(|(excuse, _)| excuse)
    }

    fn policy_allows(&self, exit: &Exit) -> bool {
        let restarts = match self.recipe.restart {
            Restart::Never => false,
            Restart::OnFailure => exit.status != Some(0),
            Restart::Always => true,
        };
        let is_bug = matches!(exit.death, Death::Panic | Death::BusError | Death::Crash);
        let breaks_on_sigterm = is_bug && self.state.borrow().is_terminating;
        restarts && !breaks_on_sigterm && self.host.suspect_gap(Symptom::Exit).is_none()
    }

    /// Stops the node, and arranges its next start. Returns true if a fault or the policy for restarts allows the exit.
    fn record_exit(&self, exit: &Exit) -> bool {
        let recorder = &self.recorder;
        let excuse = self.excuse_for(exit);
        let is_allowed = self.policy_allows(exit);
        self.kill(false);
        recorder.emit_text(self.position, "stopped", "message", &exit.description);

        let mut nemesis = recorder.nemesis.borrow_mut();
        let was_asked = nemesis.is_in_grace(self.position);
        let is_handled = nemesis.record_death(self.position, exit.death);
        let needs_restart = match excuse {
            _ if is_handled => false,
            Some(excuse) => excuse != Excuse::DamagedFiles,
            None if is_allowed => {
                self.must_come_back.set(true);
                recorder.restarts.update(|restarts| restarts + 1);
                true
            }
            None => return false,
        };

        if needs_restart && !was_asked {
            nemesis.restart_after(self.position, RESTART_MS);
        }
        recorder.downtimes.borrow_mut().begin(self.position, recorder.now());
        true
    }

    /// Fails the run, unless a limit of Shakedown may have caused the exit.
    fn report(&self, exit: &Exit, tail: &Tail, got_sigterm: bool) {
        let recorder = &self.recorder;
        let when = if got_sigterm { " after SIGTERM" } else { "" };
        let reason = exit.panic.clone().unwrap_or_else(|| tail.last());
        let mut sentence = format!("{} exited{when}: {}: {reason}", self.name(), exit.description);
        if let Some(suspicion) = self.suspicion(Symptom::Exit) {
            return recorder.give_up(format!("{sentence}. {suspicion}"));
        }

        // A signal can interrupt a sync on its way to the keeper, which it can't on a real disk.
        let last_lines = format!("{reason}{tail}").to_lowercase();
        if self.recipe.has_sync_filter
            && !recorder.is_simulated()
            && ["interrupted system call", "eintr"].iter().any(|text| last_lines.contains(text))
        {
            return recorder
                .abort(format!("{sentence}. Faults of syncs need a server that repeats a sync after EINTR"));
        }

        let may_be_deliberate = exit.death == Death::PossibleDiskError && exit.panic.is_none();
        if got_sigterm
            && may_be_deliberate
            && let Some(status) = exit.status
        {
            sentence +=
                &format!(". If that is a clean shutdown, set `exits_after_sigterm = [{status}]` beside its `start`");
        }
        let sentence = followed_by(sentence, self.host.gaps());
        recorder.add_listing(tail.listing(format!("The last lines of {} before its exit", self.name()), |_| false));
        recorder.findings.borrow_mut().push(Finding { name: EXIT, claim: None, sentence, at: recorder.now() });
    }

    /// A sentence on the refusal that may explain a symptom.
    pub fn suspicion(&self, symptom: Symptom) -> Option<String> {
        let gap = self.host.suspect_gap(symptom)?;
        Some(format!("On {}, the simulation had refused {gap}. If it needs that, use --simulate=false", self.name()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_status_and_the_log_tell_the_kind_of_a_death() {
        for (status, line, death) in [
            (2, "panic: close of nil channel", Death::Panic),
            (2, "panic: nil map, with fsync=true", Death::Panic),
            (101, "thread 'main' panicked at src/main.rs:2:5:", Death::Panic),
            (2, "panic: write wal: no space left on device", Death::PossibleDiskError),
            (1, "thread 'worker' panicked at src/main.rs:2:5:", Death::PossibleDiskError),
            (134, "cannot continue", Death::PossibleDiskError),
            (139, "No space left on device", Death::Crash),
        ] {
            let mut symptoms = Symptoms::default();
            symptoms.push(line);
            assert_eq!(symptoms.death(Some(status)), death, "{line}");
        }
    }
}
