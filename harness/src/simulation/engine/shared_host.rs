//! Runs all nodes and clients on one turmoil host, for systems that allow it with `Properties::shares_runtime`.
//!
//! In each step, turmoil runs one tokio runtime for each of its hosts, busy or not. That would take half of the time of
//! a run. Here, a step runs one runtime, and in it only those nodes that have something to do.

use std::cell::RefCell;
use std::future::{Future, poll_fn};
use std::net::IpAddr;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, Wake, Waker};

use tokio::task::LocalSet;
use turmoil::Sim;

use super::{Engine, Process, simulation, time};
use crate::simulation::fabric::Fabric;
use crate::simulation::host::{Host, LinkRules};
use crate::simulation::host_context;

/// All nodes and clients on one turmoil host.
pub struct SharedHost {
    sim: Sim<'static>,
    processes: Vec<Process>,
    hosts: Rc<[Tasks]>,
}

/// The tasks of a node, or of the clients of a host.
struct Tasks {
    running: RefCell<LocalSet>,
    signal: Arc<Signal>,
}

/// Remembers that some of the tasks are ready, and wakes the future that runs them.
struct Signal {
    is_ready: AtomicBool,
    runner: Arc<OnceLock<Waker>>,
}

impl Wake for Signal {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if !self.is_ready.swap(true, Ordering::Relaxed)
            && let Some(runner) = self.runner.get()
        {
            runner.wake_by_ref();
        }
    }
}

impl Tasks {
    /// Runs the tasks until none is ready.
    fn run(&self, waker: &Waker) {
        let is_ready = &self.signal.is_ready;
        // Most hosts are idle, and a load is much cheaper than a swap.
        while is_ready.load(Ordering::Relaxed) && is_ready.swap(false, Ordering::Relaxed) {
            _ = Pin::new(&mut *self.running.borrow_mut()).poll(&mut Context::from_waker(waker));
        }
    }
}

impl SharedHost {
    /// Creates the hosts, which start in this order.
    pub fn new(seed: u64, processes: Vec<Process>) -> SharedHost {
        let runner = Arc::new(OnceLock::new());
        let tasks = |_: &Process| Tasks {
            running: RefCell::default(),
            signal: Arc::new(Signal { is_ready: AtomicBool::new(false), runner: Arc::clone(&runner) }),
        };
        let hosts: Rc<[Tasks]> = processes.iter().map(tasks).collect();
        let mut sim = simulation(seed).build();
        let running = Rc::clone(&hosts);
        sim.host("cluster", move || {
            let (runner, hosts) = (Arc::clone(&runner), Rc::clone(&running));
            let wakers: Vec<Waker> = hosts.iter().map(|host| Waker::from(Arc::clone(&host.signal))).collect();
            poll_fn(move |context| {
                runner.get_or_init(|| context.waker().clone());
                time::cached(|| hosts.iter().zip(&wakers).for_each(|(host, waker)| host.run(waker)));
                Poll::Pending
            })
        });
        let mut engine = SharedHost { sim, processes, hosts };
        (0..engine.hosts.len()).for_each(|host| engine.start(host));
        engine
    }
}

impl Engine for SharedHost {
    fn addresses(&self) -> Vec<(Arc<str>, IpAddr)> {
        Vec::new()
    }

    fn step(&mut self) -> Result<(), String> {
        time::set_stepped(true);
        self.sim.step().map(|_| ()).map_err(|error| error.to_string())
    }

    fn carry(&mut self, _: &mut Fabric, _: &mut dyn LinkRules, _: u64) {}

    fn stop(&mut self, host: Host, _: bool, _: &mut Fabric, _: &mut dyn LinkRules, _: u64) {
        host_context::drop_on(host, || drop(self.hosts[host].running.take()));
    }

    fn step_aborted(&mut self, _: &mut Fabric, _: &mut dyn LinkRules, _: u64) {}

    fn start(&mut self, host: Host) {
        let Tasks { running, signal } = &self.hosts[host];
        let tasks = LocalSet::new();
        {
            let _spawns_here = tasks.enter();
            tasks.spawn_local(self.processes[host]());
        }
        running.replace(tasks);
        signal.wake_by_ref();
    }

    fn reset(&mut self, _: &[Host]) -> u64 {
        0
    }
}
