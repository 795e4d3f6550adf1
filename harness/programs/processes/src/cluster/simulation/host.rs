//! A host in simulated time: carries out the orders that a keeper gets in real time.

use std::io;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll};

use rustix::process::Signal;
use shakedown_simulator::simulation::host::host_context::current_operation;
use shakedown_supervisor::{Boot, ProgramId, Supervisor};
use shakedown_system::Local;
use tokio::io::AsyncWrite;

use super::pipes::Receivers;
use super::{Simulation, docker_shim};
use crate::cluster::host::{Failed, Host, Refusal, Running, Symptom};
use crate::cluster::keeper::protocol::{Answer, Order, PowerCut, Program};
use crate::error::HostError;

pub(crate) struct SimulatedHost {
    pub simulation: Rc<Simulation>,
    pub position: usize,
}

impl SimulatedHost {
    fn order<R>(&self, act: impl FnOnce(&mut Supervisor) -> R) -> R {
        self.simulation.order(self.position, act)
    }

    fn has_container(&self) -> bool {
        self.simulation.containers.all.get(self.position).is_some_and(|container| !container.is_plain())
    }

    /// No erasure reaches the bind mounts and the shared volumes of a service.
    fn has_changed_shared_files(&self) -> Result<bool, HostError> {
        let has_image = self.simulation.containers.has_image(self.position);
        Ok(has_image && !self.order(|supervisor| supervisor.take_shared_changes(self.position))?.is_empty())
    }

    /// The next messages of the program belong to the operation of this task, if it has one.
    fn attribute(&self, program: ProgramId) {
        if let Some(operation) = current_operation() {
            self.simulation.hosts.borrow().attribute(program.number(), operation);
        }
    }

    fn obey(&self, order: &Order) -> Result<String, HostError> {
        let SimulatedHost { ref simulation, position } = *self;
        let slot = &simulation.slots[position];
        let directory = super::directory().join(&slot.name);

        match order {
            Order::Pause => slot.is_paused.set(true),
            Order::Resume => slot.is_paused.set(false),
            Order::Terminate(harmless) => self.order(|supervisor| {
                supervisor.watch_orphans(position, harmless.clone());
                supervisor.terminate_host(position);
            }),
            Order::SignalFirst { signal, harmless } => self.order(|supervisor| {
                supervisor.watch_orphans(position, harmless.clone());
                supervisor.signal_first(position, *signal);
            }),
            Order::Kill => {
                simulation.hosts.borrow_mut().stop(position);
                self.order(|supervisor| supervisor.kill_host(position));
                simulation.pipes.borrow_mut().close_all_of(position);
                // As with SIGSTOP, the pause ends with its processes.
                slot.is_paused.set(false);
            }
            // The disk is new, but a service that has ended may have left files in its volumes.
            Order::Wipe if simulation.time_under_load().is_none() && self.has_container() => {
                self.reboot(Boot::Fresh)?
            }
            Order::Wipe if simulation.time_under_load().is_none() => {
                self.order(|supervisor| supervisor.empty_directory(&directory))?;
            }
            Order::Erase if self.has_changed_shared_files()? => {
                return Err(HostError::failed("its data may be in files that it shares"));
            }
            Order::Wipe | Order::Erase => {
                self.order(|supervisor| supervisor.empty_directory(&directory))?;
                self.reboot(Boot::Fresh)?;
            }
            Order::Write(name, content) => simulation.write_file(&directory.join(name), content)?,
            Order::Connect(port) if simulation.hosts.borrow().is_listening(position, *port) => {}
            Order::Connect(_) => return Err(io::Error::from(io::ErrorKind::ConnectionRefused).into()),
            Order::FindPort if simulation.hosts.borrow().has_any_listener(position) => {}
            Order::FindPort => return Err(HostError::NoPort),
            Order::Fill(is_full) => self.order(|supervisor| supervisor.fill_disk(position, *is_full)),
            Order::Settle => self.order(|supervisor| simulation.disks.borrow_mut().settle(position, supervisor))?,
            Order::Syncs(fault, what) => {
                return Ok(simulation.disks.borrow_mut().disturb(position, *fault, *what).to_string());
            }
            Order::HoldSyncs => simulation.disks.borrow_mut().hold_syncs(position),
            Order::CutPower(_) => return self.cut_power(),
            _ => unreachable!("a simulated plan has no fault that needs this order"),
        }
        Ok(String::new())
    }

    fn spawn(self: Rc<Self>, program: &Program, streams_of: Option<i32>) -> Running {
        self.simulation.hosts.borrow().set_power(self.position, true);
        let mut command = self.simulation.environment.borrow_mut().command(program);
        if self.simulation.docker.is_some()
            && !program.is_in_image
            && let Some(path) = command.env.get_mut("PATH")
        {
            *path = format!("{}:{path}", docker_shim::folder().display());
        }

        let home = program.home;
        let program = self.order(|supervisor| supervisor.spawn_with(self.position, &command, streams_of));

        self.attribute(program);
        if let Some(node) = home {
            self.simulation.hosts.borrow().set_home(program.number(), node);
            // The tests before the load only prepare the data.
            if let (Some(wire), Some(_)) = (&self.simulation.wire, self.simulation.time_under_load()) {
                wire.tape().tests.push(program.number());
            }
        }
        let Receivers { output, errors, exit, crashes } =
            self.simulation.pipes.borrow_mut().open(self.position, program);

        let guard = Guard { host: Rc::clone(&self), program };
        let ended = Box::pin(async move {
            let _guard = guard;
            exit.await.unwrap_or(Err(Failed::Signal(Signal::KILL.as_raw())))
        });
        Running { input: Box::new(Input { host: self, program }), output, errors, ended, crashes }
    }

    fn cut_power(&self) -> Result<String, HostError> {
        self.simulation.hosts.borrow().set_power(self.position, false);
        self.obey(&Order::Kill)?;

        let has_image = self.simulation.containers.has_image(self.position);
        let disks = &self.simulation.disks;
        let cut = self.order(|supervisor| disks.borrow_mut().lose_power(self.position, has_image, supervisor))?;
        if !matches!(cut, PowerCut::OnlyKilled(_)) {
            self.reboot(Boot::Saved)?;
        }
        Ok(serde_json::json!(cut).to_string())
    }

    fn reboot(&self, boot: Boot) -> Result<(), HostError> {
        self.obey(&Order::Kill)?;

        let lost_uptime = self.simulation.hosts.borrow_mut().reboot(self.position);
        self.order(|supervisor| supervisor.reboot(self.position, boot, lost_uptime));
        Ok(())
    }
}

impl Host for SimulatedHost {
    fn query(&self, order: &Order) -> Local<'static, Answer> {
        let answer = self.obey(order);
        Box::pin(async { answer })
    }

    fn run(self: Rc<Self>, program: &Program) -> io::Result<Running> {
        Ok(self.spawn(program, None))
    }

    fn run_with_streams_of(self: Rc<Self>, program: &Program, process: i32) -> io::Result<Running> {
        Ok(self.spawn(program, Some(process)))
    }

    fn suspect_gap(&self, symptom: Symptom) -> Option<String> {
        self.simulation.slots[self.position].gaps.borrow().suspect(symptom, self.simulation.time_under_load())
    }

    fn take_refusal(&self) -> Option<Refusal> {
        let hosts = self.simulation.hosts.borrow();
        let address = hosts.take_refused(self.position)?;

        let nodes = &self.simulation.recorder.nodes;
        if let Some(published) = &self.simulation.containers.published
            && address.ip().is_loopback()
            && self.position >= nodes.len()
        {
            let ports = Vec::from_iter(published.iter().map(|(port, (node, _))| format!("{port} ({})", nodes[*node])));
            let ports = if ports.is_empty() { "no port".to_owned() } else { ports.join(", ") };
            let sentence = format!("Its connection to {address} was refused; the services publish {ports}");
            return Some(Refusal { sentence, is_misaddressed: true });
        }

        let mut served = Vec::new();
        let mut is_misaddressed = !self.simulation.containers.declared_ports.contains(&address.port());
        for (node, name) in nodes.iter().enumerate() {
            let ports = hosts.served_ports(node);
            served.extend(ports.iter().map(|port| format!("{name}:{port}")));
            is_misaddressed &= !ports.contains(&address.port());
        }

        let served = if served.is_empty() { "no port".to_owned() } else { served.join(", ") };
        let sentence = format!("Its connection to {address} was refused; the nodes have listened on {served}");
        Some(Refusal { sentence, is_misaddressed })
    }

    fn gaps(&self) -> Option<String> {
        let slot = &self.simulation.slots[self.position];
        let summary = slot.gaps.borrow().summary(self.simulation.time_under_load());
        summary.map(|summary| format!("On {}, the simulation {summary}", slot.name))
    }
}

/// Kills a program when it is dropped.
struct Guard {
    host: Rc<SimulatedHost>,
    program: ProgramId,
}

impl Drop for Guard {
    fn drop(&mut self) {
        if self.host.simulation.pipes.borrow().is_running(self.program) {
            self.host.order(|supervisor| supervisor.kill(self.program));
        }
    }
}

struct Input {
    host: Rc<SimulatedHost>,
    program: ProgramId,
}

impl AsyncWrite for Input {
    fn poll_write(self: Pin<&mut Self>, _: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.host.attribute(self.program);
        self.host.order(|supervisor| supervisor.write_input(self.program, bytes));
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

impl Drop for Input {
    fn drop(&mut self) {
        self.host.order(|supervisor| supervisor.close_input(self.program));
    }
}
