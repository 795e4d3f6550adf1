//! Answers the system calls of the code that runs on a simulated host: the clocks of `std::time`, and random bytes.
//!
//! Each run has a thread of its own, for two reasons. The package `shakedown-machine` intercepts the calls of that
//! thread alone. And libraries keep random state for each thread, such as the keys of `HashMap`, which a second run on
//! the same thread would continue.

use std::cell::{Cell, RefCell};
use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Waker};
use std::time::Duration;

use cpu_time::ThreadTime;
use rand::Rng;
use rand_xoshiro::Xoshiro256PlusPlus;
use shakedown_machine::{Answers, simulate};
use shakedown_record::trace::START_SECONDS;
use shakedown_system::Clock;

use super::real_resources::opens;
use super::{host_context, shared, time};
use crate::simulation::chance::Seed;
use crate::simulation::disk::files::calls::DISKS;
use crate::simulation::host::{Host, NOBODY};
use crate::simulation::network::sockets::SOCKETS;
use crate::simulation::scheduling::schedules;

pub use crate::simulation::scheduling::schedules::Schedules;

/// `SystemTime::now` at the start of a run.
pub(crate) const START_DATE: Duration = Duration::from_secs(START_SECONDS);
/// The uptime of all machines at the start of a run.
const START_UPTIME: Duration = Duration::from_secs(1);
/// turmoil advances the clock of each new runtime by this time. Machine clocks get the same offset, so that the
/// instants of `std` and tokio are equal unless the clock has a fault.
const RUNTIME_START: Duration = Duration::from_millis(1);
/// The number of equal readings after which a stopped clock advances, so that a loop that waits for a time ends.
const IDLE_READINGS: u32 = 1_000;

static ANSWERS: Answers = Answers {
    uptime,
    date,
    sleep,
    pass,
    random,
    opens,
    files: || Some(&DISKS),
    network: || Some(&SOCKETS),
    address: shared::address_of,
    owner: host_context::current,
};

/// The clocks and the randomness of a host, as the operating system would report them.
struct Machine {
    clock: Clock,
    random: Xoshiro256PlusPlus,
    /// The uptime until which the host is busy with blocking sleeps or busy waits.
    busy_until: Duration,
    /// The last reading of the uptime, and the number of equal readings.
    last: (Duration, u32),
}

thread_local! {
    /// The machines of the hosts.
    static MACHINES: RefCell<Vec<Machine>> = const { RefCell::new(Vec::new()) };
    /// The randomness of code outside any host, such as the keys of the thread's maps.
    static RANDOM: RefCell<Option<Xoshiro256PlusPlus>> = const { RefCell::new(None) };
    /// True while a clock is read. Outside a host's runtime, tokio reads the clock of the operating system, which must
    /// not lead back here.
    static IS_READING: Cell<bool> = const { Cell::new(false) };
    /// The uptime of the process that [`with_steady_clock`] runs, and the number of readings that may still use it.
    static STEADY: Cell<(Duration, u32)> = const { Cell::new((Duration::ZERO, 0)) };
    /// The CPU time of threads started by [`run_apart`].
    static TIME_APART: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

/// Runs a simulation on a thread of its own.
///
/// # Panics
/// If the code of a node blocks forever.
pub fn run_apart<T: Send>(seed: u64, schedules: Schedules, run: impl FnOnce() -> T + Send) -> T {
    let mut result = None;
    on_new_thread(seed, schedules, Box::new(|| result = Some(run())));
    result.expect("a panic of the run was passed on")
}

/// The part of [`run_apart`] that is compiled once, instead of once for each system and workload.
fn on_new_thread(seed: u64, schedules: Schedules, run: Box<dyn FnOnce() + Send + '_>) {
    let apart = || {
        schedules::choose(schedules);
        RANDOM.set(Some(Seed(seed).stream("machine")));
        // The default seed of fastrand depends on the number of threads that the program has started.
        fastrand::seed(Seed(seed).below("fastrand").0);
        let simulating = simulate(&ANSWERS);
        run();
        drop(simulating);
        ThreadTime::now().as_duration()
    };
    let took = shakedown_machine::apart(apart).unwrap_or_else(|stuck| panic!("seed {seed}: {stuck}"));
    TIME_APART.set(TIME_APART.get() + took);
}

/// The CPU time of all runs that this thread has waited for.
pub fn time_apart() -> Duration {
    TIME_APART.get()
}

/// Sets the machines of the run on this thread. Client hosts have no clock of their own, and get a correct one.
pub(crate) fn set_machines(seed: Seed, hosts: &[Arc<str>], clocks: impl Iterator<Item = Clock>) {
    let clocks = clocks.chain(std::iter::repeat_with(|| Clock::new(time::elapsed)));
    let machine = |(name, clock): (&Arc<str>, Clock)| Machine {
        clock,
        random: seed.stream(&format!("machine/{name}")),
        busy_until: Duration::ZERO,
        last: (Duration::ZERO, 0),
    };
    MACHINES.set(hosts.iter().zip(clocks).map(machine).collect());
    schedules::set_hosts(seed, hosts);
}

/// Acts on the machine whose code runs.
fn with_current<R>(act: impl FnOnce(&mut Machine) -> R) -> Option<R> {
    MACHINES.try_with(|machines| machines.try_borrow_mut().ok()?.get_mut(host_context::current()).map(act)).ok()?
}

/// Reads a clock of the current machine, or the true time outside any machine.
fn read(clock: impl FnOnce(&Clock) -> Duration) -> Duration {
    let true_time = || Duration::from_nanos(host_context::now());
    if IS_READING.replace(true) {
        return true_time();
    }
    let time = with_current(|machine| machine.clock.clone()).map_or_else(true_time, |known| clock(&known));
    IS_READING.set(false);
    time
}

/// Runs a step of a process whose runtime follows the machine's clock. tokio reads that often, and it stands still
/// until a blocking call advances it.
pub(in crate::simulation) fn with_steady_clock<R>(act: impl FnOnce() -> R) -> R {
    STEADY.set((uptime(), IDLE_READINGS));
    let result = act();
    STEADY.take();
    result
}

fn uptime() -> Duration {
    if let (now, readings @ 1..) = STEADY.get() {
        STEADY.set((now, readings - 1));
        return now;
    }

    // tokio reads the clock ten times in each step, while no host runs.
    if host_context::current() == NOBODY {
        return START_UPTIME + Duration::from_nanos(host_context::now());
    }
    let now = START_UPTIME + read(Clock::monotonic);
    let of_machine = |machine: &mut Machine| {
        let now = now + RUNTIME_START;
        let times = if machine.last.0 == now { machine.last.1 + 1 } else { 0 };
        machine.last = (now, times);
        if times > IDLE_READINGS {
            machine.busy_until = machine.busy_until.max(now) + Duration::from_micros(1);
        }
        machine.busy_until.max(now)
    };
    with_current(of_machine).unwrap_or(now)
}

fn date() -> Duration {
    let busy = uptime().saturating_sub(START_UPTIME + RUNTIME_START + read(Clock::monotonic));
    START_DATE + read(Clock::now) + busy
}

fn sleep(duration: Duration) {
    let until = uptime().saturating_add(duration);
    STEADY.take();
    with_current(|machine| machine.busy_until = until);
}

/// The time by which blocking calls have advanced the current machine's clock.
pub(in crate::simulation) fn lead() -> Duration {
    let lead = |machine: &mut Machine| match machine.busy_until {
        until if until <= machine.last.0 => Duration::ZERO,
        until => until.saturating_sub(START_UPTIME + RUNTIME_START + machine.clock.monotonic()),
    };
    with_current(lead).unwrap_or_default()
}

/// True if a blocking call of the current process lasts beyond this step.
pub(in crate::simulation) fn is_blocked() -> bool {
    let (_, steady_readings) = STEADY.get();
    steady_readings == 0 && lead() >= Duration::from_millis(1)
}

/// The number of steps until the clock of the current process has advanced by this time.
pub(in crate::simulation) fn steps_until(duration: Duration) -> u64 {
    let left = lead().saturating_add(duration);
    let true_time = with_current(|machine| machine.clock.true_time(left)).unwrap_or(left);
    true_time.as_nanos().div_ceil(1_000_000).try_into().unwrap_or(u64::MAX)
}

/// Ends the blocking calls of a process that has ended.
pub(in crate::simulation) fn unblock(host: Host) {
    MACHINES.with_borrow_mut(|machines| machines[host].busy_until = Duration::ZERO);
    shakedown_machine::kernel::reset_thread_clocks(host);
}

/// Advances the clock of the host's runtime, because tokio does not while a blocking task runs. If the duration does
/// not fit into the current step, marks the node as busy instead.
fn pass(duration: Duration) {
    let reached = time::elapsed().saturating_sub(Duration::from_nanos(host_context::now()));
    let is_within = time::can_pass() && reached + duration <= Duration::from_millis(1);
    if is_within && tokio::runtime::Handle::try_current().is_ok() {
        // The future advances the clock when it is first polled.
        _ = pin!(tokio::time::advance(duration)).poll(&mut Context::from_waker(Waker::noop()));
    } else {
        sleep(duration);
    }
}

fn random(bytes: &mut [u8]) {
    if with_current(|machine| machine.random.fill_bytes(bytes)).is_none() {
        RANDOM.with_borrow_mut(|random| random.as_mut().map(|random| random.fill_bytes(bytes)));
    }
}
