//! Random schedules of the mild simulation: delays that change the order in which the tasks of a node run.

use std::cell::{Cell, RefCell};
use std::sync::Arc;
use std::time::Duration;

use rand::RngExt;
use rand_xoshiro::Xoshiro256PlusPlus;

use crate::simulation::chance::Seed;
use crate::simulation::host::current::current;

/// The order in which the tasks of a node run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Schedules {
    /// Tasks race in most seeds. In the mild simulation, they run in the order in which they became ready.
    #[default]
    Fair,
    /// Tasks race in every seed. In the mild simulation, a task may have to wait for some milliseconds before it reads
    /// from or writes to a connection.
    Random,
}

/// Share of the operations on connections before which a task waits, in a random schedule.
const DELAYED: f64 = 0.25;
/// The longest wait, in milliseconds.
const MAX_DELAY: u64 = 3;

thread_local! {
    static SCHEDULES: Cell<Schedules> = const { Cell::new(Schedules::Fair) };
    /// For each host, the stream from which its delays are drawn.
    static STREAMS: RefCell<Vec<Xoshiro256PlusPlus>> = const { RefCell::new(Vec::new()) };
}

/// Chooses the schedules of the run on this thread.
pub fn choose(schedules: Schedules) {
    SCHEDULES.set(schedules);
}

/// Gives each host of the run on this thread its random stream.
pub(crate) fn set_hosts(seed: Seed, hosts: &[Arc<str>]) {
    STREAMS.set(hosts.iter().map(|name| seed.stream(&format!("schedule/{name}"))).collect());
}

/// Draws how long the current task has to wait before it uses a connection.
pub(crate) fn draw_delay() -> Option<Duration> {
    if SCHEDULES.get() == Schedules::Fair {
        return None;
    }
    STREAMS.with_borrow_mut(|streams| {
        let stream = streams.get_mut(current())?;
        stream.random_bool(DELAYED).then(|| Duration::from_millis(stream.random_range(1..=MAX_DELAY)))
    })
}
