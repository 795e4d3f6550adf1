//! Answers the syncs of a host's processes: at once, late, with an error, or never.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use std::{io, thread};

use rand::RngExt;
use shakedown_machine::sync_filter::{Call, SyncFilter};
use shakedown_simulator::simulation::chance::Seed;

use super::protocol::SyncFault;

#[derive(Clone)]
pub(crate) struct Syncs {
    filter: Arc<SyncFilter>,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    /// Each fault, with the number of syncs that it has delayed or failed.
    faults: BTreeMap<u32, (SyncFault, u64)>,
    calls: u64,
    is_holding: bool,
    bypass: Option<&'static str>,
}

impl Syncs {
    /// Covers all processes that this thread starts from now on.
    pub(crate) fn supervise() -> io::Result<Syncs> {
        let syncs = Syncs { filter: Arc::new(SyncFilter::install().map_err(explained)?), state: Arc::default() };
        let supervisor = syncs.clone();
        thread::spawn(move || {
            loop {
                if let Some(call) = supervisor.filter.receive() {
                    supervisor.answer(&call);
                }
            }
        });
        Ok(syncs)
    }

    /// Begins or ends a fault. Returns the number of syncs that it has delayed or failed.
    pub(crate) fn set(&self, id: u32, fault: Option<SyncFault>) -> u64 {
        let faults = &mut self.state().faults;
        let ended = faults.remove(&id);
        faults.extend(fault.map(|fault| (id, (fault, 0))));
        ended.map_or(0, |(_, count)| count)
    }

    pub(crate) fn hold(&self) {
        self.state().is_holding = true;
    }

    /// See [`Call::bypass`].
    pub(crate) fn bypass(&self) -> Option<&'static str> {
        self.state().bypass
    }

    /// Must be called when all processes have ended.
    pub(crate) fn forget_processes(&self) {
        let mut state = self.state();
        state.is_holding = false;
        state.bypass = None;
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn answer(&self, &Call { id, bypass }: &Call) {
        let state = &mut *self.state();
        if bypass.is_some() {
            state.bypass = bypass;
            return self.filter.allow(id);
        }
        if state.is_holding {
            return;
        }

        state.calls += 1;
        let mut delay_ms = 0;
        for (fault, count) in state.faults.values_mut() {
            if Seed(fault.seed).stream(&state.calls.to_string()).random_bool(fault.failure) {
                *count += 1;
                return self.filter.fail(id);
            }
            *count += u64::from(fault.delay_ms > 0);
            delay_ms += fault.delay_ms;
        }
        if delay_ms == 0 {
            return self.filter.allow(id);
        }

        let filter = Arc::clone(&self.filter);
        thread::spawn(move || {
            thread::sleep(Duration::from_millis(delay_ms));
            filter.allow(id);
        });
    }
}

/// `seccomp(2)` lists the errors.
fn explained(error: io::Error) -> io::Error {
    let cause = match error.kind() {
        io::ErrorKind::ResourceBusy => "another one exists already, as under the mirrored networking of WSL2",
        io::ErrorKind::InvalidInput => "the kernel is older than Linux 5.19",
        _ => return error,
    };
    io::Error::other(format!("{cause}: {error}"))
}
