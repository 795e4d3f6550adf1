//! Ends a run that makes no progress, or that outgrows its machine.
//!
//! | checked | a run ends if |
//! | --- | --- |
//! | at each stop | a host stops again and again without completing a call |
//! | after each slice | a host never rests, and mostly polls |
//! | at each new thread | there are too many |
//! | after each turn | the files are too large |
//! | ten times in a real second | a thread computes or sleeps without a stop, or its host uses too much memory |

use std::collections::BTreeMap;

use libc::*;
use rustix::process::{Resource, getrlimit};

use super::Tracer;
use super::clock::{MILLISECOND, Nanos};
use crate::linux::calls::machine::TOTAL_MEMORY;
use crate::linux::sandbox::views::MAX_BYTES;
use crate::linux::sys::descriptors::is_ready;
use crate::linux::sys::tracee::{self, Tid};
use crate::linux::table;
use crate::{Error, Limit, MAX_PROCESSES, MAX_THREADS};

pub(crate) const TICK_MICROS: u64 = 10_000;
/// The checks that read several files of `/proc` are made only at one in this many ticks.
const TICKS_PER_CHECK: u32 = 10;

/// Time passes in any loop, so the deadlines of a run would end it. But it costs a million stops for each simulated second.
const MAX_BUSY_CALLS: u64 = 20_000_000;
/// A call that only waits or fails counts as this many, since finite work has few of them.
const WEIGHT_OF_POLL: u64 = 10;
#[rustfmt::skip]
const POLLS: [i64; 16] = [
    SYS_clock_gettime, SYS_gettimeofday, SYS_time, SYS_sched_yield, SYS_nanosleep, SYS_clock_nanosleep, SYS_futex, SYS_wait4,
    SYS_waitid, SYS_poll, SYS_ppoll, SYS_select, SYS_pselect6, SYS_epoll_wait, SYS_epoll_pwait, SYS_getrusage,
];
/// A host with this many signals or retried calls, and no completed call, is in an endless loop.
const MAX_FRUITLESS_STOPS: u32 = 100_000;

/// A thread that has others beside it is first interrupted after this CPU time. Go's sweeper spins while one is preempted.
const EARLY_INTERRUPT: Nanos = 8 * MILLISECOND;
const FIRST_INTERRUPT_CENTIS: u64 = 15;
/// A thread that computes for this many CPU seconds without a system call ends the run as undecided.
const LONGEST_SPIN_SECONDS: u64 = 20;
/// A thread that waits for a CPU or a disk does not count as sleeping, so load can't reach this limit.
const LONGEST_SLEEP_TICKS: u32 = 100;

/// A period in which a host always had a ready thread.
#[derive(Default)]
pub(crate) struct BusyPeriod {
    /// See [`WEIGHT_OF_POLL`].
    weighted_calls: u64,
    /// An index of the journal's entries.
    first_entry: Option<usize>,
    /// The stops since the host last completed a call.
    fruitless_stops: u32,
}

impl BusyPeriod {
    pub(crate) fn add_call(&mut self, number: i64, result: i64) {
        self.fruitless_stops = 0;
        self.weighted_calls += if result < 0 || POLLS.contains(&number) { WEIGHT_OF_POLL } else { 1 };
    }
}

/// A stop after which a thread is where it was before.
pub(crate) enum Fruitless {
    Signal(i32),
    Attempt { call: i64 },
}

/// The state of the watchdog while it waits for one stop.
#[derive(Default)]
pub(crate) struct Watch {
    pub has_interrupted: bool,
    /// The CPU time after which the thread is next interrupted, to see whether it spins.
    interrupt_centis: Option<u64>,
    first_cpu_centis: Option<u64>,
    /// The CPU time for which the thread has run so far.
    pub centis: u64,
    sleeping_ticks: u32,
    /// True until the [`EARLY_INTERRUPT`], if the thread gets one.
    awaits_early_interrupt: bool,
    /// The CPU time of the process at the first tick.
    first_cpu_time: Option<Nanos>,
}

impl Watch {
    pub(crate) fn interrupting(has_threads: bool) -> Watch {
        Watch {
            interrupt_centis: Some(FIRST_INTERRUPT_CENTIS),
            awaits_early_interrupt: has_threads,
            ..Watch::default()
        }
    }

    fn interrupt_early(&mut self, thread: Tid, process: Tid) {
        let Some(now) = tracee::cpu_time(process) else { return };
        if now >= *self.first_cpu_time.get_or_insert(now) + EARLY_INTERRUPT {
            self.awaits_early_interrupt = false;
            self.has_interrupted = thread.interrupt().is_ok();
        }
    }
}

impl Tracer {
    pub(super) fn count_fruitless_stop(&mut self, thread: Tid, stop: Fruitless) -> Result<(), Error> {
        let period = &mut self.hosts[self.threads[&thread].host].busy_period;
        period.fruitless_stops += 1;
        if period.fruitless_stops < MAX_FRUITLESS_STOPS {
            return Ok(());
        }

        let activity = match stop {
            Fruitless::Signal(signal) => format!("gets signal {signal}"),
            Fruitless::Attempt { call } => format!("tries `{}`", table::name(call)),
        };
        Err(self.stuck(thread, &format!("{activity} in an endless loop")))
    }

    fn stuck(&self, thread: Tid, activity: &str) -> Error {
        Error::Unsupported(format!("a thread of `{}` that {activity}", self.program_name(thread)))
    }

    /// Called after each slice of a thread.
    pub(super) fn check_busy_period(&mut self, host: usize, thread: Tid) -> Result<(), Error> {
        let period = &mut self.hosts[host].busy_period;
        let first_entry = *period.first_entry.get_or_insert(self.journal.entries.len());
        if period.weighted_calls < MAX_BUSY_CALLS {
            return Ok(());
        }

        let activity = self
            .describe_commonest_call(host, first_entry)
            .unwrap_or_else(|| format!("`{}` made no system call", self.program_name(thread)));
        Err(Error::Unsupported(format!("a busy loop of millions of system calls, in which {activity}")))
    }

    fn describe_commonest_call(&self, host: usize, first_entry: usize) -> Option<String> {
        let mut counts = BTreeMap::new();
        for entry in self.journal.entries.iter().skip(first_entry).filter(|entry| usize::from(entry.host) == host) {
            *counts.entry((entry.program_name, entry.call)).or_insert(0_u32) += 1;
        }

        let ((program, call), _) = counts.into_iter().max_by_key(|(_, count)| *count)?;
        let program = &self.journal.program_names[usize::from(program)];
        Some(format!("`{program}` mostly called `{}`", table::name(call.into())))
    }

    fn too_large(&mut self, what: String) -> Error {
        self.limit = Some(Limit::Size);
        Error::Unsupported(what)
    }

    pub(super) fn check_files(&mut self) -> Result<(), Error> {
        if self.views.are_overfull() {
            return Err(self.too_large(format!("more than {} GiB of files", MAX_BYTES >> 30)));
        }
        Ok(())
    }

    /// Called before a thread is added.
    pub(super) fn check_count(&mut self) -> Result<(), Error> {
        if self.processes.len() >= MAX_PROCESSES || self.threads.len() >= MAX_THREADS {
            return Err(self.too_large(format!("more than {MAX_PROCESSES} processes or {MAX_THREADS} threads")));
        }

        // A `fork` that the real machine refuses would look like a bug. The user's other programs need a share too.
        let allowed = getrlimit(Resource::Nproc).current.unwrap_or(u64::MAX);
        if self.threads.len() as u64 >= allowed / 4 * 3 {
            return Err(self.out_of_processes());
        }
        Ok(())
    }

    pub(super) fn out_of_processes(&mut self) -> Error {
        self.too_large("more processes and threads than `ulimit -u` leaves room for".to_owned())
    }

    /// Stops a thread that computes without end, so that a debugger can show its stack.
    fn give_up_on(&mut self, thread: Tid, host: usize) -> Error {
        if thread.interrupt().is_ok() && rustix::io::retry_on_intr(|| tracee::wait(Some(thread))).is_ok() {
            self.hosts[host].held = Some(thread);
            self.limit = Some(Limit::Computing);
        }
        self.stuck(thread, &format!("made no system call for {LONGEST_SPIN_SECONDS} CPU seconds"))
    }

    /// Called at each tick while a thread runs.
    pub(super) fn check_thread(&mut self, thread: Tid, watch: &mut Watch) -> Result<(), Error> {
        if watch.awaits_early_interrupt
            && let Some(state) = self.threads.get(&thread)
        {
            watch.interrupt_early(thread, state.process);
        }

        self.ticks = self.ticks.wrapping_add(1);
        if !self.ticks.is_multiple_of(TICKS_PER_CHECK) {
            return Ok(());
        }

        if is_ready(self.channel.stream(), libc::POLLRDHUP) {
            return Err(Error::Failed("the run has ended".to_owned()));
        }

        let (Some(state), Some(usage)) = (self.threads.get(&thread), Usage::from_thread(thread)) else { return Ok(()) };
        let host = state.host;
        self.check_memory(host)?;

        watch.centis = usage.cpu_centis - *watch.first_cpu_centis.get_or_insert(usage.cpu_centis);
        if watch.centis >= 100 * LONGEST_SPIN_SECONDS {
            return Err(self.give_up_on(thread, host));
        }

        if let Some(due) = &mut watch.interrupt_centis
            && watch.centis >= *due
        {
            *due *= 2;
            watch.has_interrupted = thread.interrupt().is_ok();
        }

        watch.sleeping_ticks = if usage.is_sleeping { watch.sleeping_ticks + 1 } else { 0 };
        if watch.sleeping_ticks >= LONGEST_SLEEP_TICKS {
            let number = thread.proc_text("syscall").split(' ').next().and_then(|number| number.parse().ok());
            let call = table::name(number.unwrap_or(-1));
            return Err(self.stuck(thread, &format!("waits for the real machine in {call}")));
        }
        Ok(())
    }

    fn check_memory(&mut self, host: usize) -> Result<(), Error> {
        let processes = self.processes_of(host);
        let exceeds = |file, label| {
            let kib: i64 = processes.iter().map(|process| size_in_kib(&process.proc_text(file), label)).sum();
            kib > TOTAL_MEMORY >> 10
        };

        // The first sum is cheap, but it counts a shared page for each process.
        if exceeds("status", "VmRSS:") && exceeds("smaps_rollup", "Pss:") {
            return Err(self.too_large(format!("a host that uses more than {} GiB of memory", TOTAL_MEMORY >> 30)));
        }
        Ok(())
    }
}

fn size_in_kib(status: &str, label: &str) -> i64 {
    let size = status.lines().find_map(|line| line.strip_prefix(label)?.strip_suffix("kB"));
    size.and_then(|size| size.trim().parse().ok()).unwrap_or(0)
}

struct Usage {
    is_sleeping: bool,
    cpu_centis: u64,
}

impl Usage {
    fn from_thread(thread: Tid) -> Option<Usage> {
        let text = thread.proc_text("stat");
        let mut fields = text.rsplit_once(") ")?.1.split(' ');

        let is_sleeping = fields.next()? == "S";
        let user: u64 = fields.nth(10)?.parse().ok()?;
        let system: u64 = fields.next()?.parse().ok()?;
        Some(Usage { is_sleeping, cpu_centis: user + system })
    }
}
