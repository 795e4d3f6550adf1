//! Runs the turn of a host. Ready threads run in the order in which they became ready, each for one slice at most.

use std::time::Duration;

use super::Tracer;
use super::clock::{MICROSECOND, MILLISECOND, Nanos};
use super::host::Source;
use super::thread::{Reason, Wait};
use super::watchdog::BusyPeriod;
use crate::linux::calls::{Failure, aio, timers};
use crate::linux::protocol::Report;
use crate::linux::sys::descriptors::{interest, poll};
use crate::linux::sys::tracee::Tid;
use crate::{Clocks, Error};

pub(crate) const TURN: Nanos = MILLISECOND;
const SLICE: Nanos = 200 * MICROSECOND;

/// The state of a thread after a step.
pub(crate) enum Step {
    Continues,
    Yields,
    Waits(Wait),
}

impl Tracer {
    pub(super) fn run_turn(&mut self, host: usize, clocks: Clocks) -> Result<Report, Error> {
        let start = clocks.uptime.as_nanos() as Nanos;
        self.hosts[host].first_uptime.get_or_insert(start);
        self.hosts[host].clock.set(clocks);
        self.hosts[host].held = None;
        self.hosts[host].free_writes = 0;
        self.hosts[host].free_calls = 0;
        self.count_turn(host);
        self.steps += 1;

        let next = self.run_threads(host, start)?;
        let woken_hosts = self.find_woken_hosts(host);
        self.check_files()?;

        Ok(Report::Turn {
            notices: std::mem::take(&mut self.hosts[host].notices),
            crashes: std::mem::take(&mut self.crashes),
            gaps: self.hosts[host].gaps.take_new(),
            changes: std::mem::take(&mut self.disks.changes),
            next: next.map(|uptime| Duration::from_nanos(uptime as u64)),
            closed: std::mem::take(&mut self.hosts[host].closed_sockets),
            woken_hosts,
            switches: std::mem::take(&mut self.switch_notes),
            files: std::mem::take(&mut self.file_notes),
            steps: self.steps,
            position: self.position(),
        })
    }

    fn count_turn(&mut self, host: usize) {
        for turns_left in self.hosts[host].waiting.values_mut().filter_map(|wait| wait.turns_left.as_mut()) {
            *turns_left -= 1;
        }
        self.wake_where(host, |wait| wait.turns_left == Some(0));
        aio::count_turn(self, host);
    }

    /// Returns the uptime at which the host next has work. That is `start` if the work does not wait for the clock.
    fn run_threads(&mut self, host: usize, start: Nanos) -> Result<Option<Nanos>, Error> {
        let end = start + TURN;
        let clock = self.hosts[host].clock;
        // A host whose uptime stands still has no time left, but must still answer.
        let busy_until = end.max(clock.now() + SLICE);

        loop {
            self.wake_due(host)?;
            self.wake_polled(host);
            if self.hosts[host].ready.is_empty() && std::mem::take(&mut self.hosts[host].has_used_terminal) {
                self.await_terminals(host);
                self.wake_polled(host);
            }

            while self.hosts[host].ready.is_empty() {
                self.hosts[host].busy_period = BusyPeriod::default();
                match self.hosts[host].next_deadline() {
                    Some(deadline) if deadline < end => clock.advance_to(deadline),
                    _ if self.hosts[host].counts_turns() => return Ok(Some(start)),
                    later => return Ok(later),
                }
                if self.wake_due(host)? {
                    self.wake_polled(host);
                }
            }
            if clock.now() >= busy_until {
                return Ok(Some(start));
            }

            let round_end = clock.now() + SLICE;
            while clock.now() < round_end
                && let Some(thread) = self.hosts[host].ready.pop_front()
            {
                self.run_thread(host, thread)?;
                if std::mem::take(&mut self.ends_turn) {
                    self.hosts[host].held = Some(thread);
                    self.serve_descriptors(host);
                    return Ok(Some(start));
                }
            }
        }
    }

    fn run_thread(&mut self, host: usize, thread: Tid) -> Result<(), Error> {
        match self.run_slice(host, thread) {
            Ok(Step::Waits(wait)) => {
                if let Reason::Futex(waiter) = wait.reason {
                    self.futex_waiters.push(waiter);
                }
                self.hosts[host].waiting.insert(thread, wait);
            }
            Ok(Step::Continues) => self.hosts[host].ready.push_front(thread),
            Ok(Step::Yields) => self.hosts[host].ready.push_back(thread),
            Err(Failure::Gone) => {}
            Err(Failure::Fatal(error)) => return Err(error),
            Err(Failure::Errno(error)) => {
                return Err(Error::Failed(format!("tracing `{}`: {error}", self.program_name(thread))));
            }
        }
        Ok(())
    }

    fn run_slice(&mut self, host: usize, thread: Tid) -> Result<Step, Failure> {
        let process = self.thread(thread).process;
        if self.process(process).is_stopped {
            return Ok(Step::Waits(Wait::because(Reason::Stopped)));
        }

        let clock = self.hosts[host].clock;
        let start = clock.now();
        let mut step = Step::Continues;
        while matches!(step, Step::Continues) && !self.ends_turn {
            let step_start = clock.now();
            step = match self.thread(thread).call.take() {
                Some(call) => self.handle(call)?,
                None => self.resume(thread, start + SLICE)?,
            };
            clock.step();
            // As on Linux, two readings of the CPU time always differ. Programs wait for that to calibrate their timers.
            self.process(process).cpu_time += clock.now() - step_start;
            self.ends_turn |= self.is_at_stop();
        }

        self.check_busy_period(host, thread)?;
        Ok(step)
    }

    /// Ends the wait of a thread, if it has one.
    pub(crate) fn wake(&mut self, thread: Tid) {
        let Some(state) = self.threads.get(&thread) else { return };
        let host = &mut self.hosts[state.host];
        let Some(wait) = host.waiting.remove(&thread) else { return };

        host.ready.push_back(thread);
        host.needs_turn = true;
        if matches!(wait.reason, Reason::Futex(_)) {
            self.futex_waiters.retain(|waiter| waiter.thread != thread);
        }
    }

    pub(crate) fn wake_where(&mut self, host: usize, is_over: impl Fn(&Wait) -> bool) {
        let waits = self.hosts[host].waiting.iter();
        let threads: Vec<Tid> = waits.filter(|(_, wait)| is_over(wait)).map(|(thread, _)| *thread).collect();

        for thread in threads {
            self.wake(thread);
        }
    }

    /// Returns true if a timer expired.
    fn wake_due(&mut self, host: usize) -> Result<bool, Error> {
        let clock = self.hosts[host].clock;
        self.wake_where(host, |wait| clock.has_passed(wait.deadline));
        timers::expire(self, host)
    }

    /// Serves our own descriptors, and wakes the threads whose descriptors are ready.
    fn wake_polled(&mut self, host: usize) {
        let mut interests = vec![interest(&self.hosts[host].epoll.0, libc::POLLIN)];
        let mut threads = Vec::new();
        for (thread, wait) in &self.hosts[host].waiting {
            for (file, events) in &wait.files {
                interests.push(interest(file, *events));
                threads.push(*thread);
            }
        }

        while poll(&mut interests, 0) && interests[0].revents != 0 {
            self.serve_descriptors(host);
        }

        for (thread, polled) in threads.into_iter().zip(&interests[1..]) {
            if polled.revents != 0 {
                self.wake(thread);
            }
        }
    }

    /// Moves the bytes of the standard streams, and notes the sockets that were closed.
    pub(crate) fn serve_descriptors(&mut self, host: usize) {
        for event in self.hosts[host].epoll.take_events() {
            match Source::new(event.u64) {
                Source::Pipes(program) => self.serve_pipes(program),
                Source::Doorbell(socket) => {
                    if self.network.remove_if_closed(socket, event.events) {
                        self.hosts[host].closed_sockets.push(socket);
                    }
                }
            }
        }
    }

    fn find_woken_hosts(&mut self, current: usize) -> Vec<usize> {
        self.hosts[current].needs_turn = false;

        let mut woken = Vec::new();
        for host in (0..self.hosts.len()).filter(|host| *host != current) {
            if self.hosts_interact {
                self.wake_polled(host);
            }
            if std::mem::take(&mut self.hosts[host].needs_turn) {
                woken.push(host);
            }
        }
        woken
    }
}
