//! The end of a server that no fault has killed. Its status and its log tell the kind of [`Death`], and the engine's
//! rule decides whether a fault excuses it.

use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use rustix::process::Signal;
use shakedown_results::visible;
use shakedown_simulator::run::nemesis::excuses::{CLEAN_STATUSES, Death, Excuse};
use shakedown_supervisor::Crash;
use tokio::time::Instant;

use super::{Node, State};
use crate::cluster::host::{Ended, Failed, SIGNALLED, Symptom};
use crate::cluster::keeper::protocol::Program;
use crate::driver::followed_by;
use crate::output::{Tail, gist, shortened};
use crate::verdict::EXIT;

/// The statuses after a panic of Go, of Rust, and of either if it aborts.
const PANIC_STATUSES: [i32; 3] = [2, 101, SIGNALLED + Signal::ABORT.as_raw()];
/// The words of C, Go and SQLite for ENOSPC and EIO. The first letters vary in case.
const DISK_ERRORS: [&str; 5] = ["o space left", "nput/output error", "I/O error", "disk is full", "ENOSPC"];
/// The parts of a line that reports an error, in lower case.
const ERRORS: [&str; 7] = ["error", "fatal", "panic", "assert", "exception", "fail", "abort"];
/// The parts of the lines with which Python and Java, Rust, Ruby, Go's HTTP server and asyncio report the death of a thread.
const DEAD_THREADS: [&str; 5] = [
    "Exception in thread ",
    " panicked at ",
    " terminated with exception",
    "http: panic serving ",
    "Task exception was never retrieved",
];
/// The message of an exit is in the last errors of this time.
const LAST_WORDS: Duration = Duration::from_secs(1);
const MAX_ERRORS: usize = 2;

pub(crate) struct Exit {
    pub description: String,
    /// The [`gist`] of its last words.
    message: String,
    /// As a shell reports it. `None` if no server ran.
    status: Option<i32>,
    death: Death,
    /// The line that reports the panic of which it died.
    panic: Option<String>,
}

impl Exit {
    pub(crate) fn is_clean(&self) -> bool {
        self.death == Death::Clean
    }

    pub(crate) fn is_success(&self) -> bool {
        self.status == Some(0)
    }

    /// True for a death by a signal that reports a bug. A panic may end with SIGABRT, but has its own message.
    pub(crate) fn is_crash(&self) -> bool {
        let signal = self.status.and_then(|status| Signal::from_named_raw(status - SIGNALLED));
        let is_fatal = matches!(signal, Some(Signal::ABORT | Signal::TRAP | Signal::SYS)) && self.panic.is_none();
        is_fatal || matches!(self.death, Death::Crash | Death::BusError)
    }

    pub(crate) fn is_panic(&self) -> bool {
        self.death == Death::Panic
    }

    pub(crate) fn has_run(&self) -> bool {
        self.status.is_some()
    }
}

/// The facts in a node's log, since its start, that tell a panic from a deliberate exit.
#[derive(Default)]
pub(crate) struct Symptoms {
    last_panic: Option<String>,
    has_disk_error: bool,
    /// True if Go has turned SIGSEGV into a panic.
    has_caught_crash: bool,
    last_errors: VecDeque<(Instant, String)>,
    last_line: Option<(Instant, String)>,
}

impl Symptoms {
    pub(crate) fn push(&mut self, line: &str, now: Instant) {
        let start = line[..line.floor_char_boundary(400)].to_owned();
        // Rust prints the message of a panic below its place.
        let follows_panic = self.last_line.as_ref().is_some_and(|(_, last)| last.contains(" panicked at "));
        let lower = start.to_lowercase();
        if follows_panic || ERRORS.iter().any(|error| lower.contains(error)) {
            self.last_errors.push_back((now, start.clone()));
            self.last_errors.drain(..self.last_errors.len().saturating_sub(MAX_ERRORS));
        }
        self.last_line = Some((now, start));

        if line.starts_with("panic: ") || line.starts_with("fatal error: ") || line.contains(" panicked at ") {
            self.last_panic = Some(shortened(line.trim_end_matches(':')));
        }
        self.has_caught_crash |= line.starts_with("[signal SIGSEGV");
        self.has_disk_error |= DISK_ERRORS.iter().any(|error| line.contains(error));
    }

    /// The last errors and the last line. That line is arbitrary after a signal, and in the stacks of a panic.
    fn message(&self, death: Death, now: Instant) -> String {
        let is_recent = |(at, _): &&(Instant, String)| now - *at <= LAST_WORDS;
        let mut lines = Vec::from_iter(self.last_errors.iter().filter(is_recent));
        if self.last_panic.is_none() && !matches!(death, Death::Crash | Death::BusError) {
            lines.extend(self.last_line.iter().filter(is_recent));
        }
        gist(lines.into_iter().map(|(_, line)| line.as_str()))
    }

    fn fatal_panic(&self, status: Option<i32>) -> Option<&String> {
        if PANIC_STATUSES.contains(&status?) { self.last_panic.as_ref() } else { None }
    }

    /// The kind of an exit that is not clean.
    fn death(&self, status: Option<i32>) -> Death {
        match status.and_then(|status| Signal::from_named_raw(status - SIGNALLED)) {
            Some(Signal::SEGV | Signal::ILL | Signal::FPE) => Death::Crash,
            Some(Signal::BUS) => Death::BusError,
            _ if self.has_caught_crash && status == Some(2) => Death::Crash,
            _ if self.fatal_panic(status).is_some() && !self.has_disk_error => Death::Panic,
            _ => Death::PossibleDiskError,
        }
    }
}

pub(super) fn reports_dead_thread(line: &str) -> bool {
    DEAD_THREADS.iter().any(|part| line.contains(part))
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
        let signals = self.stop_signal().into_iter().chain([Signal::PIPE.as_raw()]);
        let of_signals = Vec::from_iter(signals.map(|signal| SIGNALLED + signal));
        [&CLEAN_STATUSES[..], &of_signals, &self.recipe.exits_after_sigterm].concat()
    }

    pub(super) fn stop_signal(&self) -> Option<i32> {
        self.recipe.service.as_ref()?.stop_signal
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
        let message = symptoms.message(death, Instant::now());
        Exit { description, message, status, death, panic: symptoms.fatal_panic(status).cloned() }
    }

    pub(super) fn exit_of_child(&self, Crash { name, signal }: &Crash) -> Exit {
        let symptoms = &self.state.borrow().symptoms;
        let status = Some(SIGNALLED + signal);
        let death = symptoms.death(status);

        let description = format!("its child process `{}` ended ({})", visible(name), Failed::Signal(*signal));
        let message = symptoms.message(death, Instant::now());
        Exit { description, message, status, death, panic: symptoms.fatal_panic(status).cloned() }
    }

    /// True if the system file allows the crash of a child, or would allow the same exit of the server.
    pub(super) fn allows_crash(&self, exit: &Exit) -> bool {
        self.recipe.children_may_crash
            || self.excuse_for(exit).is_some()
            || self.recorder.nemesis.borrow().excuses(self.position, exit.death)
            || self.policy_allows(exit)
    }

    pub(super) fn report_crash(&self, exit: &Exit) {
        let tail = &self.state.borrow().tail;
        let reason = exit.panic.clone().unwrap_or_else(|| tail.last());
        let sentence =
            format!("on {}, {}, and `children_may_crash` is not set: {reason}", self.name(), exit.description);

        match self.suspicion(Symptom::Exit) {
            Some(suspicion) => self.recorder.give_up(format!("{sentence}. {suspicion}")),
            None => self.fail(exit, tail, sentence),
        }
    }

    /// A setup that SIGTERM interrupts has to fail, and starts over.
    pub(super) fn exit_of_setup(&self, description: String) -> Exit {
        let death = if self.state.borrow().is_terminating { Death::Clean } else { Death::PossibleDiskError };
        let message = self.state.borrow().symptoms.message(death, Instant::now());
        Exit { description, message, status: None, death, panic: None }
    }

    pub(super) fn exited(self: &Rc<Node>, exit: &Exit) {
        let recorder = &self.recorder;
        let end = &exit.description;
        self.mark(end);
        if self.is_dismissed.get() {
            return;
        }
        if self.is_stopped_by_test() {
            if exit.is_crash() || exit.is_panic() {
                let tail = std::mem::take(&mut self.state.borrow_mut().tail);
                self.report(exit, &tail, true, None);
            }
            return;
        }

        if self.completes_with(exit) {
            self.has_completed.set(true);
            return self.kill(false);
        }
        if recorder.began.get().is_none() && self.restart_before_load(exit) {
            return;
        }

        let tail = std::mem::take(&mut self.state.borrow_mut().tail);
        if recorder.began.get().is_none() {
            let objection = self.objection_to_restart(exit).or_else(|| self.advice_on_suite());
            self.kill(false);
            let problem = match self.recipe.service {
                Some(_) => "exited before the tests began".to_owned(),
                None => format!("did not start{}, or did not stay in the foreground", self.as_user()),
            };
            let message = followed_by(format!("{} {problem}: {end}{tail}", self.name()), objection);
            return recorder.abort(self.with_remarks(message, &tail));
        }

        let State { is_terminating, is_losing_power, .. } = *self.state.borrow();
        let is_kill_due = is_losing_power || is_terminating && !recorder.nemesis.borrow().is_in_grace(self.position);
        let objection = self.objection_to_restart(exit);
        let suspect = self.suspect_job(exit);
        let is_allowed = if is_kill_due {
            // The nemesis already counts the node as stopped.
            self.excuse_for(exit).is_some() || self.policy_allows(exit)
        } else {
            self.record_exit(exit)
        };

        if !is_allowed && recorder.error.get().is_none() {
            self.report(exit, &tail, is_terminating, objection);
            recorder.note_suspect(suspect);
        }
        self.last_words.replace(tail);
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

    /// Stops the node, and arranges its next start. Returns true if a fault or the policy for restarts allows the exit.
    fn record_exit(&self, exit: &Exit) -> bool {
        let recorder = &self.recorder;
        let excuse = self.excuse_for(exit);
        let is_allowed = self.policy_allows(exit);
        if is_allowed && excuse.is_none() {
            self.count_restart(exit);
        }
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
            nemesis.restart_after(self.position, self.backoff().as_millis() as u64);
        }
        recorder.downtimes.borrow_mut().begin(self.position, recorder.now());
        true
    }

    /// Fails the run, unless a limit of Shakedown may have caused the exit.
    fn report(&self, exit: &Exit, tail: &Tail, got_sigterm: bool, objection: Option<String>) {
        let recorder = &self.recorder;
        let when = if got_sigterm { " after SIGTERM" } else { "" };
        let reason = exit.panic.clone().unwrap_or_else(|| tail.last());
        let mut sentence = format!("{} exited{when}: {}: {reason}", self.name(), exit.description);
        if let Some(suspicion) = self.suspicion(Symptom::Exit) {
            return recorder.give_up(format!("{sentence}. {suspicion}"));
        }

        if self.recipe.has_sync_filter
            && let Some(advice) = recorder.time.blame_sync_filter(&format!("{reason}{tail}"))
        {
            return recorder.abort(format!("{sentence}. {advice}"));
        }

        let may_be_deliberate = exit.death == Death::PossibleDiskError && exit.panic.is_none();
        if got_sigterm
            && may_be_deliberate
            && let Some(status) = exit.status
        {
            sentence +=
                &format!(". If that is a clean shutdown, set `exits_after_sigterm = [{status}]` beside its `start`");
        }
        if !got_sigterm && let Some(advice) = objection.or_else(|| self.advice_on_exit(exit)) {
            sentence = format!("{}. {advice}", sentence.trim_end_matches('.'));
        }
        self.fail(exit, tail, sentence);
    }

    fn fail(&self, exit: &Exit, tail: &Tail, sentence: String) {
        let seconds = self.recorder.now() as f64 / 1e9;
        let title = format!("The last lines of {} before its exit at {seconds:.3} s", self.name());
        self.recorder.add_listing(tail.listing(title, |_| false));

        let reason = format!("{}: {}: {}", self.role(), exit.description, exit.message);
        self.recorder.fail(EXIT, None, self.with_remarks(sentence, tail), reason);
    }

    /// A sentence on the refusal that may explain a symptom.
    pub(crate) fn suspicion(&self, symptom: Symptom) -> Option<String> {
        let gap = self.host.suspect_gap(symptom)?;
        let advice = self.testbed.advise_real_time("If it needs that, use");
        Some(format!("On {}, the simulation had refused {gap}{advice}", self.name()))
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
            (2, "[signal SIGSEGV: segmentation violation code=0x1 addr=0x0]", Death::Crash),
            (139, "No space left on device", Death::Crash),
        ] {
            let mut symptoms = Symptoms::default();
            symptoms.push(line, Instant::now());
            assert_eq!(symptoms.death(Some(status)), death, "{line}");
        }
    }

    #[test]
    fn the_message_of_an_exit_has_its_errors_without_their_details() {
        let message = |log: &str, death| {
            let mut symptoms = Symptoms::default();
            log.lines().for_each(|line| symptoms.push(line, Instant::now()));
            symptoms.message(death, Instant::now())
        };

        let refusal = "04 Jan 10:15 [71] FATAL: /tmp/xyz/db/pid is empty\nshutting down";
        assert_eq!(message(refusal, Death::PossibleDiskError), "FATAL pid is empty; shutting down");
        assert_eq!(message("served /a\nthe lock is stale", Death::PossibleDiskError), "the lock is stale");
        assert_eq!(message("served /a", Death::Crash), "");

        let panic = "thread 'main' panicked at src/log.rs:2:5:\nno entry 7\nnote: run with a backtrace";
        assert_eq!(message(panic, Death::Panic), "thread main panicked at log rs; no entry");
    }
}
