//! The clock of a simulated machine, which can jump and drift.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::sync::Notify;

use super::Sent;

/// The clock of a machine. It survives process restarts, can be set ahead or back, and can run fast or slow. Its rate
/// applies to both readings and sleeps. Clones share one clock.
#[derive(Clone, Debug)]
pub struct Clock(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    elapsed: fn() -> Duration,
    sleep: Option<fn(Duration) -> Sent<'static, ()>>,
    /// True if tokio's timers run at the rate of this clock.
    drives_timers: bool,
    state: Mutex<State>,
    /// False while the state is the initial one. Most clocks never change, and are read without the lock.
    has_changed: AtomicBool,
    changed: Arc<Notify>,
}

/// The state of the clock at its last change.
#[derive(Clone, Copy, Debug)]
struct State {
    /// The true time of the last change.
    since: Duration,
    /// The monotonic time at the last change.
    monotonic: Duration,
    /// The clock's speed relative to true time.
    rate: f64,
    /// The offset of the wall clock, in nanoseconds. It is summed here and clamped only when read, so that opposite
    /// jumps cancel out.
    offset: i64,
}

impl State {
    const CORRECT: State = State { since: Duration::ZERO, monotonic: Duration::ZERO, rate: 1.0, offset: 0 };

    #[inline]
    fn monotonic_at(&self, now: Duration) -> Duration {
        let passed = now.saturating_sub(self.since);
        let advanced = match self.rate {
            1.0 => passed,
            rate => Duration::try_from_secs_f64(passed.as_secs_f64() * rate).unwrap_or(Duration::MAX),
        };
        self.monotonic.saturating_add(advanced)
    }
}

impl Clock {
    /// Creates a clock without offset or drift, which sleeps on tokio's timers. `elapsed` returns the time since the
    /// simulation began.
    pub fn new(elapsed: fn() -> Duration) -> Clock {
        Clock::create(elapsed, None, false)
    }

    /// Creates a clock without offset or drift, for a simulator without tokio's timers.
    pub fn with_sleep(elapsed: fn() -> Duration, sleep: fn(Duration) -> Sent<'static, ()>) -> Clock {
        Clock::create(elapsed, Some(sleep), false)
    }

    fn create(
        elapsed: fn() -> Duration,
        sleep: Option<fn(Duration) -> Sent<'static, ()>>,
        drives_timers: bool,
    ) -> Clock {
        let (state, has_changed) = (Mutex::new(State::CORRECT), AtomicBool::new(false));
        Clock(Arc::new(Inner { elapsed, sleep, drives_timers, state, has_changed, changed: Arc::default() }))
    }

    /// The wall-clock time, counted from the start of the simulation. It can be set ahead and back, but never reads
    /// below zero.
    pub fn now(&self) -> Duration {
        let state = self.state();
        let monotonic = state.monotonic_at((self.0.elapsed)());
        let offset = Duration::from_nanos(state.offset.unsigned_abs());
        if state.offset < 0 { monotonic.saturating_sub(offset) } else { monotonic.saturating_add(offset) }
    }

    /// The monotonic time: runs at the clock's rate and cannot be set. Measure timeouts and leases with it.
    pub fn monotonic(&self) -> Duration {
        let now = (self.0.elapsed)();
        if self.0.has_changed.load(Ordering::Acquire) { self.state().monotonic_at(now) } else { now }
    }

    /// Sleeps until the [monotonic](Clock::monotonic) time has advanced by `duration`. Setting the clock does not
    /// affect the sleep; changing its rate does.
    pub async fn sleep(&self, duration: Duration) {
        let (until, mut left) = (self.monotonic().saturating_add(duration), duration);
        loop {
            tokio::select! {
                biased;
                () = self.sleep_at_present_rate(left) => return,
                () = self.0.changed.notified() => left = until.saturating_sub(self.monotonic()),
            }
            // A sleep of zero awaits the timer too, like `tokio::time::sleep`.
            if left.is_zero() && !duration.is_zero() {
                return;
            }
        }
    }

    async fn sleep_at_present_rate(&self, duration: Duration) {
        match self.0.sleep {
            Some(sleep) => sleep(self.true_time(duration)).await,
            None if self.0.drives_timers => tokio::time::sleep(duration).await,
            None => tokio::time::sleep(self.true_time(duration)).await,
        }
    }

    /// Moves the wall clock ahead, or back if negative.
    pub fn jump(&self, nanoseconds: i64) {
        self.update(|state| state.offset = state.offset.saturating_add(nanoseconds));
    }

    /// Multiplies the clock's rate. The displayed time does not jump.
    ///
    /// # Panics
    /// If `factor` is not above zero.
    pub fn speed_up(&self, factor: f64) {
        assert!(factor > 0.0, "the factor must be positive");
        self.update(|state| {
            let rate = state.rate * factor;
            // Removes the rounding error when a slowdown and a speedup cancel out.
            state.rate = if (rate - 1.0).abs() < 1e-9 { 1.0 } else { rate };
        });
    }

    fn update(&self, change: impl FnOnce(&mut State)) {
        let now = (self.0.elapsed)();
        let mut state = self.0.state.lock().unwrap_or_else(PoisonError::into_inner);
        (state.monotonic, state.since) = (state.monotonic_at(now), now);
        change(&mut state);
        self.0.has_changed.store(true, Ordering::Release);
        drop(state);
        self.0.changed.notify_waiters();
    }

    fn state(&self) -> State {
        match self.0.has_changed.load(Ordering::Acquire) {
            true => *self.0.state.lock().unwrap_or_else(PoisonError::into_inner),
            false => State::CORRECT,
        }
    }
}

#[doc(hidden)]
impl Clock {
    /// Like [`Clock::new`], for a machine whose tokio runtime reads this clock.
    pub fn driving_timers(elapsed: fn() -> Duration) -> Clock {
        Clock::create(elapsed, None, true)
    }

    /// Converts a duration on this clock to true time.
    pub fn true_time(&self, duration: Duration) -> Duration {
        true_time(duration, self.state().rate)
    }

    /// Completes when the clock is next set or changes its rate. `None` unless it sleeps on tokio's timers, and
    /// those run in true time.
    pub fn next_change(&self) -> Option<tokio::sync::futures::OwnedNotified> {
        (self.0.sleep.is_none() && !self.0.drives_timers).then(|| Arc::clone(&self.0.changed).notified_owned())
    }
}

/// Converts a duration on a clock of this rate to true time. Saturates for a clock that has almost stopped.
fn true_time(left: Duration, rate: f64) -> Duration {
    if rate == 1.0 { left } else { Duration::try_from_secs_f64(left.as_secs_f64() / rate).unwrap_or(Duration::MAX) }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    thread_local! {
        static TRUE_TIME: Cell<Duration> = const { Cell::new(Duration::ZERO) };
    }

    fn at(milliseconds: u64) {
        TRUE_TIME.set(Duration::from_millis(milliseconds));
    }

    #[test]
    fn rate_changes_and_jumps_do_not_change_earlier_time() {
        at(0);
        let clock = Clock::new(|| TRUE_TIME.get());
        at(100);
        clock.speed_up(2.0);
        assert_eq!(clock.now(), Duration::from_millis(100));
        at(150);
        assert_eq!(clock.now(), Duration::from_millis(200));
        clock.jump(-50_000_000);
        assert_eq!(clock.now(), Duration::from_millis(150));
        assert_eq!(clock.monotonic(), Duration::from_millis(200));
        clock.speed_up(0.5);
        at(160);
        assert_eq!(clock.clone().now(), Duration::from_millis(160));
    }

    #[test]
    fn opposite_jumps_cancel_out_even_below_zero() {
        at(2_000);
        let clock = Clock::new(|| TRUE_TIME.get());
        clock.jump(-5_000_000_000);
        assert_eq!(clock.now(), Duration::ZERO);
        at(3_000);
        clock.jump(5_000_000_000);
        assert_eq!(clock.now(), Duration::from_secs(3));
    }

    #[test]
    fn sleep_on_a_stopped_clock_never_ends() {
        assert_eq!(true_time(Duration::from_secs(3), 0.5), Duration::from_secs(6));
        assert_eq!(true_time(Duration::MAX, 1e-6), Duration::MAX);
    }

    #[test]
    fn sleep_follows_the_rate_but_not_the_wall_clock() {
        at(0);
        let clock = Clock::new(|| TRUE_TIME.get());
        let mover = clock.clone();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().expect("the runtime starts");
        let real = std::time::Instant::now();
        runtime.block_on(async move {
            let move_it = async {
                tokio::task::yield_now().await;
                mover.jump(7_200_000_000_000);
                mover.speed_up(1e9);
            };
            tokio::join!(clock.sleep(Duration::from_secs(3600)), move_it);
            assert!(clock.monotonic() < Duration::from_secs(3600), "{:?}", clock.monotonic());
        });
        assert!(real.elapsed() < Duration::from_secs(60));
    }
}
