//! Clocks, sleep and randomness for threads that a simulation has started.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use super::{Clocks, Event, Wait, draw, here};
use crate::{Answers, Opened};

/// Readings of a clock that stands still, after which the thread sleeps, so that a loop that waits for a time ends.
const IDLE_READINGS: u32 = 100;
const IDLE_SLEEP: Duration = Duration::from_micros(100);

thread_local! {
    /// The random numbers of a thread other than that of the simulation.
    pub(crate) static RANDOM: RefCell<u64> = const { RefCell::new(0) };
    /// The last reading of the clocks, and the number of equal readings.
    static LAST_READING: Cell<(Clocks, u32)> =
        const { Cell::new((Clocks { uptime: Duration::ZERO, date: Duration::ZERO }, 0)) };
}

/// The answers for threads that a simulation has started.
pub(crate) static OF_THREADS: Answers = Answers {
    uptime: || read_clocks().uptime,
    date: || read_clocks().date,
    sleep: |duration| {
        if let Some(here) = here() {
            let until = (OF_THREADS.uptime)().saturating_add(duration);
            here.wait(Wait { event: Event::Time, deadline: Some(until) });
        }
    },
    pass: |_| {},
    random: |bytes| {
        RANDOM.with_borrow_mut(|random| {
            for chunk in bytes.chunks_mut(8) {
                chunk.copy_from_slice(&draw(random).to_le_bytes()[..chunk.len()]);
            }
        });
    },
    opens: |opened| {
        if let Some(here) = here() {
            let path = match opened {
                Opened::File(path) => Some(path.to_owned()),
                Opened::Socket => None,
            };
            here.threads.lock().opened.push(path);
        }
    },
    files: || here()?.threads.state.try_lock().ok()?.files,
    // The simulation runs its network on its own thread.
    network: || None,
    address: |name| {
        let address = here()?.threads.lock().address;
        address(name)
    },
    owner: || usize::MAX,
};

/// The clocks on a thread other than that of the simulation.
fn read_clocks() -> Clocks {
    let read = || {
        let here = here()?;
        let state = here.threads.state.try_lock().ok()?;
        Some(state.clocks_of(state.known.get(&here.id)?.owner))
    };
    let (last, times) = LAST_READING.get();
    // A memory allocator may read the clock while this thread holds the lock.
    let Some(now) = read() else { return last };
    let times = if last.uptime == now.uptime { times + 1 } else { 0 };
    LAST_READING.set((now, times % IDLE_READINGS));
    if times < IDLE_READINGS {
        return now;
    }
    (OF_THREADS.sleep)(IDLE_SLEEP);
    read().unwrap_or(now)
}
