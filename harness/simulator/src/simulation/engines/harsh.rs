//! The engine of the harsh simulation. Each host has a tokio runtime of its own, which runs only in the steps in which
//! it has work, and gets its sockets from the simulated [`kernel`].

mod process;
pub(crate) mod reactor;
mod yields;

use std::net::IpAddr;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::task::{Context, Poll};

use super::{Engine, Process, StepError};
use crate::simulation::chance::Seed;
use crate::simulation::host::current::{self, step};
use crate::simulation::host::{Host, LinkRules, host_context, machine};
use crate::simulation::network::fabric::Fabric;
use crate::simulation::network::kernel::{self, Kernel, Network};
use crate::simulation::scheduling::choices::{ChoiceKind, Chooser};
use crate::simulation::scheduling::preemption;
use process::Running;
use yields::Yields;

pub(crate) struct Runtimes {
    seed: Seed,
    hosts: Vec<Slot>,
    network: Network,
    chooser: Arc<Chooser>,
    /// True if a power loss closes connections as a kill does.
    closes_at_power_loss: bool,
    turns: u64,
}

struct Slot {
    name: Arc<str>,
    program: Process,
    yields: Option<Arc<Yields>>,
    starts: u32,
    running: Option<Running>,
    is_suspended: bool,
}

impl Slot {
    fn next_step(&self) -> u64 {
        match &self.running {
            Some(running) if !self.is_suspended => running.next_step(),
            _ => u64::MAX,
        }
    }
}

impl Runtimes {
    /// Creates the hosts, which start in this order. The service's own nodes come first.
    pub(crate) fn new(
        seed: u64,
        programs: Vec<(Arc<str>, Process)>,
        own_nodes: usize,
        chooser: &Arc<Chooser>,
        closes_at_power_loss: bool,
    ) -> Runtimes {
        let network = Network::new(seed, programs.len());
        kernel::install(Some(Kernel::new(network.addresses(), own_nodes, Arc::clone(chooser))));
        shakedown_machine::kernel::on_thread_ready(preemption::after);

        let mut engine = Runtimes {
            seed: Seed(seed),
            hosts: Vec::new(),
            network,
            chooser: Arc::clone(chooser),
            closes_at_power_loss,
            turns: 0,
        };
        for (host, (name, program)) in programs.into_iter().enumerate() {
            let yields = Yields::new(host, chooser);
            engine.hosts.push(Slot { name, program, yields, starts: 0, running: None, is_suspended: false });
            engine.start(host);
        }
        engine
    }

    fn end_process(&mut self, host: Host, sudden: bool) {
        // The sockets close first, because a process that is killed runs no destructor that could still write.
        kernel::with(|kernel| kernel.close_all(host, sudden));

        let running = self.hosts[host].running.take();
        host_context::drop_on(host, || drop(running));
        machine::unblock(host);
    }

    fn wake_for_sockets(&mut self) {
        for host in kernel::with(Kernel::take_woken).unwrap_or_default() {
            if let Some(running) = &mut self.hosts[host].running {
                running.due = 0;
            }
        }
    }
}

impl Drop for Runtimes {
    fn drop(&mut self) {
        kernel::install(None);
        (0..self.hosts.len()).for_each(|host| self.end_process(host, true));
    }
}

impl Engine for Runtimes {
    fn addresses(&self) -> Vec<(Arc<str>, IpAddr)> {
        self.hosts.iter().map(|slot| Arc::clone(&slot.name)).zip(self.network.addresses().iter().copied()).collect()
    }

    fn chooser(&self) -> Option<Arc<Chooser>> {
        Some(Arc::clone(&self.chooser))
    }

    fn poll_step(&mut self, _: &mut Context<'_>) -> Poll<Result<(), StepError>> {
        let step = step();
        for (host, slot) in self.hosts.iter_mut().enumerate() {
            if slot.next_step() > step {
                continue;
            }

            self.turns += 1;
            let running = slot.running.as_mut().expect("only a running process has work");
            let run = || catch_unwind(AssertUnwindSafe(|| running.run(step)));
            match current::stepping(host, || machine::with_steady_clock(run)) {
                Ok(departure) => self.network.delay_until(host, departure),
                Err(panicked) => {
                    // The runner ends the process.
                    running.blocked_until = u64::MAX;
                    return Poll::Ready(Err(StepError::Panicked(panicked)));
                }
            }
        }
        Poll::Ready(Ok(()))
    }

    fn carry(&mut self, fabric: &mut Fabric, rules: &mut dyn LinkRules, step: u64) {
        self.network.carry(fabric, rules, step);
        self.wake_for_sockets();
    }

    fn stop(&mut self, host: Host, sudden: bool, _: &mut Fabric, _: &mut dyn LinkRules, _: u64) {
        self.end_process(host, sudden);
    }

    fn step_aborted(&mut self, _: &mut Fabric, _: &mut dyn LinkRules, _: u64) {}

    fn start(&mut self, host: Host) {
        if self.hosts[host].running.is_some() {
            self.end_process(host, false);
        }
        kernel::with(|kernel| kernel.power_on(host));

        let slot = &mut self.hosts[host];
        slot.starts += 1;
        let seed = self.seed.below(&format!("runtime/{}/{}", slot.name, slot.starts)).0;
        slot.running = Some(current::stepping(host, || Running::start(&slot.program, seed, slot.yields.as_ref())));
    }

    fn move_host(&mut self, host: Host) -> Option<IpAddr> {
        let decision = self.chooser.decide_next(ChoiceKind::NewAddress, host, 1)?;
        self.chooser.record(decision, Vec::new);
        kernel::with(|kernel| kernel.move_machine(host))
    }

    fn reset(&mut self, hosts: &[Host]) -> u64 {
        let connections = kernel::with(|kernel| kernel.reset(hosts)).unwrap_or(0);
        self.wake_for_sockets();
        connections
    }

    fn cut_power(&mut self, host: Host) -> u64 {
        if self.closes_at_power_loss {
            return 0;
        }
        kernel::with(|kernel| kernel.power_off(host)).unwrap_or(0)
    }

    fn suspend(&mut self, host: Host, is_suspended: bool) {
        self.hosts[host].is_suspended = is_suspended;
        shakedown_machine::kernel::suspend_threads(host, is_suspended);
    }

    fn wake(&mut self, host: Host) {
        if let Some(running) = &mut self.hosts[host].running {
            running.due = 0;
            current::stepping(host, || running.update_block(step()));
        }
    }

    fn next_step(&self) -> u64 {
        self.hosts.iter().map(Slot::next_step).fold(self.network.next_step(), u64::min)
    }

    fn turns(&self) -> u64 {
        self.turns
    }

    fn last_arrival(&self) -> Option<u64> {
        self.network.last_arrival()
    }

    fn arrive_by(&mut self, latest: u64, _: &mut Fabric) {
        self.network.arrive_by(latest);
    }
}
