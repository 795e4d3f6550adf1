//! The trait [`Engine`], which runs the hosts, and its four implementations.
//!
//! | engine | runs | used for |
//! | --- | --- | --- |
//! | `harsh` | a tokio runtime for each host, only when it has work | services |
//! | `shared` | all nodes on one host of turmoil | systems with `shares_runtime`, such as the built-in ones |
//! | `udp` | each of their nodes on a host of turmoil | the same, with `--network turmoil` |
//! | `mild` | each node on a host of turmoil, with its TCP | `Test::mild`, stored plans, and platforms without interception |

pub(crate) mod harsh;
mod mild;
mod shared;
mod udp;

use std::any::Any;
use std::future::Future;
use std::io;
use std::net::IpAddr;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use shakedown_system::{Backend, Local, Socket};
use turmoil::Builder;

use super::host::{Exit, Host, Instance, LinkRules, ProcessExit, host_context, time};
use super::network::fabric::Fabric;
use super::network::mailboxes::Mailboxes;
use super::scheduling::choices::Chooser;
use super::trace::{spans, usage};

pub(crate) use mild::Turmoil;
pub(crate) use shared::Driver;
pub(crate) use shared::SharedHost;
pub(crate) use udp::UdpHosts;

/// The resolution of simulated time.
const STEP: Duration = Duration::from_millis(1);

/// A simulator that runs the hosts.
pub(crate) trait Engine {
    /// The name and the address of each host that can connect to others.
    fn addresses(&self) -> Vec<(Arc<str>, IpAddr)>;

    /// The source of yields, preemptions and split writes, if the engine makes such choices.
    fn chooser(&self) -> Option<Arc<Chooser>> {
        None
    }

    /// Simulates one millisecond on every host.
    fn poll_step(&mut self, context: &mut Context<'_>) -> Poll<Result<(), StepError>>;

    /// Passes the messages sent since the last call to the fabric, and delivers those that are due.
    fn carry(&mut self, fabric: &mut Fabric, rules: &mut dyn LinkRules, step: u64);

    /// Stops a process. The fabric receives the closing segments of its streams in a fixed order, which does not depend
    /// on the order in which the tasks are dropped. With `sudden`, all other messages sent since the last call of
    /// [`Engine::carry`] are lost.
    fn stop(&mut self, host: Host, sudden: bool, fabric: &mut Fabric, rules: &mut dyn LinkRules, step: u64);

    /// Handles a panic that aborted a step and dropped the tasks of a process. The messages sent meanwhile are treated
    /// as in [`Engine::stop`].
    fn step_aborted(&mut self, fabric: &mut Fabric, rules: &mut dyn LinkRules, step: u64);

    fn start(&mut self, host: Host);

    /// May give a stopped host a new address, and returns that.
    fn move_host(&mut self, _host: Host) -> Option<IpAddr> {
        None
    }

    /// Resets all connections from and to these hosts. Returns their number.
    fn reset(&mut self, hosts: &[Host]) -> u64;

    /// Makes a machine silent until its next start, before its process is stopped. Returns the number of connections
    /// whose peers learn nothing.
    fn cut_power(&mut self, _host: Host) -> u64 {
        0
    }

    fn suspend(&mut self, host: Host, is_suspended: bool) {
        host_context::pause(host, is_suspended);
    }

    /// Makes a process run in the next step, because it has got a signal or its clock has another rate.
    fn wake(&mut self, _host: Host) {}

    /// The first step in which a host or the network has work. It may lie in the past.
    fn next_step(&self) -> u64 {
        0
    }

    /// Lets at most this many steps before [`Engine::next_step`] pass, and returns their number. An engine that does not
    /// know the timers of its hosts stops when one fires.
    fn poll_idle(&mut self, _context: &mut Context<'_>, most: u64) -> Poll<u64> {
        Poll::Ready(most)
    }

    /// The number of times that a process has run, if idle ones do not.
    fn turns(&self) -> u64 {
        0
    }

    /// The step by which late packets have arrived, and lost ones have been sent again.
    fn last_arrival(&self) -> Option<u64> {
        None
    }

    /// Lets the messages that the engine carries arrive by this step.
    fn arrive_by(&mut self, _latest: u64, _fabric: &mut Fabric) {}
}

/// The reason for which a step did not complete.
pub(crate) enum StepError {
    /// A task that a process spawned has panicked, or the simulation itself.
    Panicked(Box<dyn Any + Send>),
    /// The simulation cannot continue.
    Failed(String),
}

/// Completes a future whose steps never wait, like those of [`Turmoil`].
pub(crate) fn at_once<T>(future: impl Future<Output = T>) -> T {
    match pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(output) => output,
        Poll::Pending => unreachable!("a step waits only inside a shared host"),
    }
}

/// Creates the future of a process. Called again for each restart.
pub(crate) type Process = Box<dyn Fn() -> Local<'static, ()>>;

/// A simulation in steps of a millisecond.
pub(super) fn simulation(seed: u64) -> Builder {
    time::follow_turmoil(false);
    let mut settings = Builder::new();
    settings.tick_duration(STEP).simulation_duration(Duration::MAX).epoch(std::time::UNIX_EPOCH).rng_seed(seed);
    settings
}

/// Connects the context of a node or client to the simulation.
pub(crate) struct HostBackend {
    process: Instance,
    mailboxes: Arc<Mailboxes>,
}

impl HostBackend {
    pub(crate) fn new(process: Instance, mailboxes: Arc<Mailboxes>) -> HostBackend {
        HostBackend { process, mailboxes }
    }
}

impl Backend for HostBackend {
    fn bind(&self, port: u16) -> io::Result<Socket> {
        usage::record(|usage| usage.datagrams = true);
        self.mailboxes.bind(self.process, port)
    }

    fn spawn(&self, task: Local<'static, ()>) {
        let cause = spans::current(None);
        let task = async move {
            spans::handle(cause);
            task.await;
        };
        tokio::task::spawn_local(host_context::run_on(self.process.host, task));
    }
}

/// Runs the process of a node, and records its exit.
pub(crate) fn process<F, E>(host: Host, future: F) -> Local<'static, ()>
where
    F: Future<Output = Result<(), E>> + 'static,
    E: std::fmt::Display,
{
    Box::pin(host_context::run_on(host, async move {
        let (how, message) = match future.await {
            Ok(()) => (Exit::Success, "its process ended".to_owned()),
            Err(error) => (Exit::Failure, error.to_string()),
        };
        host_context::exited(ProcessExit { time: host_context::now(), host, how, message, place: None });
        std::future::pending::<()>().await;
    }))
}
