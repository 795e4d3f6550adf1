//! The timer of a node loop, which waits for a datagram or for its next deadline.
//!
//! [`Clock::sleep`] would create, register and remove a timer for each wait. An alarm keeps its timer. If the next
//! deadline is the same or later, tokio does not even register it again.

use std::pin::Pin;
use std::time::Duration;

use tokio::sync::futures::OwnedNotified;
use tokio::time::{Instant, Sleep, sleep};

use crate::system::Clock;

/// A reusable timer on the clock of a machine. It may wake its task between two waits.
pub(crate) struct Alarm {
    clock: Clock,
    /// `None` if the clock does not use tokio's timers.
    parts: Option<Parts>,
}

struct Parts {
    timer: Pin<Box<Sleep>>,
    change: Pin<Box<OwnedNotified>>,
}

impl Alarm {
    /// Creates an alarm. It needs the runtime of the node.
    pub(crate) fn new(clock: &Clock) -> Alarm {
        let parts = |change| Parts { timer: Box::pin(sleep(Duration::ZERO)), change: Box::pin(change) };
        Alarm { clock: clock.clone(), parts: clock.next_change().map(parts) }
    }

    /// Waits for an event, at most as long as [`Clock::sleep`] would.
    pub(crate) async fn wait(&mut self, event: impl Future<Output = ()>, limit: Duration) {
        tokio::select! {
            biased;
            () = event => {}
            () = self.sleep(limit) => {}
        }
    }

    async fn sleep(&mut self, duration: Duration) {
        let Alarm { clock, parts } = self;
        let (until, mut left) = (clock.monotonic().saturating_add(duration), duration);
        while let Some(Parts { timer, change }) = parts
            && let Some(deadline) = Instant::now().checked_add(clock.true_time(left))
        {
            timer.as_mut().reset(deadline);
            tokio::select! {
                biased;
                () = timer => return,
                () = change.as_mut() => left = until.saturating_sub(clock.monotonic()),
            }
            change.set(clock.next_change().expect("the clock uses tokio's timers"));
            if left.is_zero() && !duration.is_zero() {
                return;
            }
        }
        clock.sleep(left).await;
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use proptest::prelude::*;

    use super::*;

    thread_local! {
        static START: Cell<Option<Instant>> = const { Cell::new(None) };
    }

    fn elapsed() -> Duration {
        START.get().map_or(Duration::ZERO, |start| start.elapsed())
    }

    /// The times at which waits end. Each has the delay of its event and its limit, in milliseconds. Meanwhile the clock
    /// changes its rate after each of the pauses in `changes`.
    fn ends(waits: &[(u64, u64)], changes: &[(u64, f64)], uses_alarm: bool) -> Vec<Duration> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
        runtime.expect("it needs no files").block_on(async {
            START.set(Some(Instant::now()));
            let clock = Clock::new(elapsed);
            let change = async {
                for (pause, factor) in changes {
                    sleep(Duration::from_millis(*pause)).await;
                    clock.speed_up(*factor);
                }
            };
            let wait = async {
                let (mut alarm, mut ends) = (Alarm::new(&clock), Vec::new());
                for (delay, limit) in waits {
                    let event = sleep(Duration::from_millis(*delay));
                    let limit =
                        if *limit == 0 && delay % 2 == 0 { Duration::MAX } else { Duration::from_millis(*limit) };
                    match uses_alarm {
                        true => alarm.wait(event, limit).await,
                        false => tokio::select! { biased; () = event => {}, () = clock.sleep(limit) => {} },
                    }
                    ends.push(elapsed());
                    sleep(Duration::from_millis(delay % 3)).await;
                }
                ends
            };
            tokio::join!(biased; change, wait).1
        })
    }

    proptest! {
        #[test]
        fn waits_end_when_they_would_with_a_sleep_of_the_clock(
            waits in prop::collection::vec((0..40u64, 0..40u64), 1..20),
            changes in prop::collection::vec((0..60u64, 0.3..3.0), 0..6),
        ) {
            prop_assert_eq!(ends(&waits, &changes, true), ends(&waits, &changes, false));
        }
    }
}
