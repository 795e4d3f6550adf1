//! The hosts of the harsh simulation for nodes that are whole programs: their kernels, network, disks, clocks and
//! choices. A supervisor runs the programs, so these hosts need no runtimes.
//!
//! Programs take time to start. The hosts count it, whereas the times of a plan and its run begin with the load.

mod watches;

use std::cell::RefCell;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use shakedown_machine::Socket;
use shakedown_record::spans::{SpanContext, SpanId};
use shakedown_system::Clock;

use super::events::digest::Digest;
use super::start::{engine, hosts};
use super::step::triggers::kind_of;
use super::{Execution, MILLISECOND, Passage, TraceEvent};
use crate::plan::Plan;
use crate::plan::change::Change;
use crate::run::nemesis::{Action, Nemesis, Strike};
use crate::simulation::chance::{Seed, mix};
use crate::simulation::disk::{SimulatedDisk, WRITE_BACK_MS};
use crate::simulation::host::host_context::FieldValue;
use crate::simulation::host::machine::START_DATE;
use crate::simulation::host::{Host, NOBODY, current};
use crate::simulation::network::boundaries::{self, Boundary, Detail};
use crate::simulation::network::fabric::Fabric;
use crate::simulation::network::kernel::{self, Descriptor, Exchanges, Kernel, NameServer, Network};
use crate::simulation::scheduling::choices::{ChoiceKind, Chooser, Decision, Point};
use crate::simulation::trace::tap::{Content, Cut, Tap};
use watches::Watch;

/// Some programs subtract their timeouts from the uptime.
const START_UPTIME: Duration = Duration::from_secs(1_000);
/// Lower than [`START_UPTIME`], so that a program can tell that the machine has booted again.
const UPTIME_AFTER_REBOOT: Duration = Duration::from_secs(100);
/// A [`Clock`] reads no less than zero, so each begins this far ahead, and can be set back.
const HEADROOM: Duration = Duration::from_secs(365 * 86_400);
/// Repeated changes of a file in one turn are told apart up to this number. Later ones share one kind.
const MAX_EARLIER_CALLS: u64 = 7;

/// The hosts of the run on this thread.
pub struct ProgramHosts {
    network: Network,
    fabric: Fabric,
    chooser: Arc<Chooser>,
    clocks: Vec<Clock>,
    /// The time since the Unix epoch at which the hosts start.
    pub start_date: Duration,
    /// The reading of each monotonic clock at its host's last reboot, in whole seconds.
    booted_at: Vec<Duration>,
    /// The disks of the nodes.
    pub disks: Vec<Arc<SimulatedDisk>>,
    /// The triggers of the plan.
    watches: RefCell<Vec<Watch>>,
    /// The calls at which faults have begun.
    strikes: RefCell<Vec<Strike>>,
    pub exchanges: Exchanges,
    /// The number of messages that the nemesis knows.
    observed: usize,
    /// The milliseconds since the hosts started.
    step: u64,
    /// The step in which the load began.
    began: Option<u64>,
}

impl Exchanges {
    /// Counts a packet with data. The nodes are the first hosts.
    pub fn count(&mut self, from: Host, to: Host, nodes: usize) {
        let is_from_node = from < nodes;
        let is_to_node = to < nodes;

        if is_to_node && !is_from_node {
            self.requests += 1;
        }
        if is_from_node && !is_to_node {
            self.answers += 1;
        }
    }
}

/// The content of the messages of a run.
pub struct Wiretap {
    pub tap: Box<Tap>,
    pub passages: Vec<Passage>,
    /// The step in which the load began.
    pub began: u64,
}

impl Wiretap {
    /// The bytes of each message, and of each change of a file.
    pub fn contents_mut(&mut self) -> impl Iterator<Item = &mut [u8]> {
        let Tap { messages, files, .. } = &mut *self.tap;
        let of_messages = messages.iter_mut().filter_map(|message| match &mut message.content {
            Content::Datagram(bytes) | Content::Described(_, bytes) | Content::Data(_, bytes) => Some(bytes),
            Content::Connect(_) | Content::Close | Content::Reset | Content::Omitted(_) => None,
        });
        of_messages.chain(files.iter_mut().map(|(.., change)| &mut change.bytes)).map(Vec::as_mut_slice)
    }
}

impl ProgramHosts {
    pub fn new(plan: &Plan) -> ProgramHosts {
        let names = hosts::names(plan);
        let nodes = plan.nodes.len();
        let machines = plan.machines().cloned().unwrap_or_default();
        let chooser = engine::chooser(plan, &machines, nodes);

        let network = Network::new(plan.seed, names.len());
        kernel::install(Some(Kernel::new(network.addresses(), nodes, Arc::clone(&chooser))));
        let mut fabric = hosts::fabric(plan, &names);
        fabric.tap = Some(Box::default());

        boundaries::watch(watched_boundaries(plan), nodes);

        ProgramHosts {
            network,
            fabric,
            chooser,
            clocks: names.iter().map(|name| clock_of(name, plan)).collect(),
            start_date: START_DATE,
            booted_at: vec![Duration::ZERO; names.len()],
            disks: hosts::disks(plan, &names[..nodes]),
            watches: RefCell::new(plan.search.triggers.iter().map(|trigger| Watch::new(trigger, plan)).collect()),
            strikes: RefCell::default(),
            exchanges: Exchanges::default(),
            observed: 0,
            step: 0,
            began: None,
        }
    }

    pub fn address(host: Host) -> Ipv4Addr {
        kernel::first_address_of(host)
    }

    /// Runs `act` as code of this host at the current simulated time, so that it may use or drop the host's sockets.
    pub fn on<R>(&self, host: Host, act: impl FnOnce() -> R) -> R {
        current::at_time(host, self.step * MILLISECOND, act)
    }

    pub fn uptime(&self, host: Host) -> Duration {
        let reading = self.on(host, || self.clocks[host].monotonic());
        START_UPTIME + reading - self.booted_at[host]
    }

    /// Sets the uptime of a host back by whole seconds, to about `UPTIME_AFTER_REBOOT`. Returns the time by which it
    /// goes back.
    pub fn reboot(&mut self, host: Host) -> Duration {
        let whole_seconds = (self.uptime(host) - UPTIME_AFTER_REBOOT).as_secs();
        let lost = Duration::from_secs(whole_seconds);
        self.booted_at[host] += lost;
        lost
    }

    /// True in the steps in which the disks write old changes back.
    pub fn is_write_back_due(&self) -> bool {
        self.step.is_multiple_of(WRITE_BACK_MS)
    }

    /// The time since the Unix epoch.
    pub fn date(&self, host: Host) -> Duration {
        let reading = self.on(host, || self.clocks[host].now());
        // Each clock was set ahead by `HEADROOM` when it was created.
        self.start_date - HEADROOM + reading
    }

    /// Opens a socket for a program on this host: a stream socket with `is_stream`, or else a datagram socket.
    pub fn socket(&self, host: Host, program: u32, is_stream: bool) -> Box<dyn Socket> {
        let socket = Descriptor::open(host, is_stream).expect("the hosts have a kernel");
        socket.set_program(program);
        Box::new(socket)
    }

    pub fn is_listening(&self, host: Host, port: u16) -> bool {
        kernel::with(|kernel| kernel.is_listening(host, port)) == Some(true)
    }

    pub fn has_any_listener(&self, host: Host) -> bool {
        kernel::with(|kernel| kernel.has_any_listener(host)) == Some(true)
    }

    /// The ports on which a host has ever listened.
    pub fn served_ports(&self, host: Host) -> Vec<u16> {
        kernel::with(|kernel| kernel.served_ports(host)).unwrap_or_default()
    }

    /// The address of the host's latest attempt to connect that failed at once. Each such attempt is returned only
    /// once.
    pub fn take_refused(&self, host: Host) -> Option<SocketAddr> {
        kernel::with(|kernel| kernel.take_refused(host))?
    }

    /// Makes `localhost` mean this node for a program and its children.
    pub fn set_home(&self, program: u32, node: Host) {
        kernel::with(|kernel| kernel.homes.insert(program, node));
    }

    /// Leads each of these ports of the clients' `localhost` to a port of a node, and no other port.
    pub fn publish(&self, ports: impl Iterator<Item = (u16, (Host, u16))>) {
        let published = ports.map(|(port, (node, target))| (port, (ProgramHosts::address(node), target).into()));
        kernel::with(|kernel| kernel.published = Some(published.collect()));
    }

    /// Lets a function answer the questions that any host sends to this address of its loopback interface.
    pub fn serve_names(&self, address: SocketAddr, answer: impl Fn(Host, &[u8]) -> Option<Vec<u8>> + 'static) {
        kernel::with(|kernel| kernel.name_server = Some(NameServer { address, answer: Box::new(answer) }));
    }

    pub fn has_carried_messages(&self) -> bool {
        !self.fabric.passages.is_empty()
    }

    /// Attributes the next messages of a client program to the operation with this index.
    pub fn attribute(&self, program: u32, operation: u64) {
        kernel::with(|kernel| kernel.operations.insert(program, SpanContext::root(SpanId::operation(operation))));
    }

    /// The time for which a thread is suspended at the host's `nth` system call of this kind. `None` if the thread is
    /// not preempted there.
    pub fn preemption(&self, host: Host, (kind, nth): (u32, u32)) -> Option<Duration> {
        let decision = self.decide_preemption(host, kind, nth)?;
        Some(Duration::from_millis(decision.wait_ms.into()))
    }

    /// Records that a preemption has taken effect. Returns its event, if the plan lists it.
    pub fn record_preemption(
        &self,
        host: Host,
        (kind, nth): (u32, u32),
        describe: impl FnOnce() -> Vec<(&'static str, FieldValue)>,
    ) -> Option<TraceEvent> {
        let decision = self.decide_preemption(host, kind, nth)?;
        self.chooser.record(decision, describe);
        self.chooser.take_events().pop()
    }

    fn decide_preemption(&self, host: Host, kind_of_call: u32, nth: u32) -> Option<Decision> {
        let kind = ChoiceKind::Preemption;
        if !self.chooser.may_choose(kind, host) {
            return None;
        }
        self.chooser.decide(Point { kind, host, of: kind_of_call, nth }, 1)
    }

    /// Carries out an action on clocks or connections. Any other action is returned, for the caller to carry out.
    pub fn perform(&mut self, action: Action, nemesis: &mut Nemesis) -> Option<Action> {
        match action {
            Action::MoveClock { node, by } => self.on(node, || self.clocks[node].jump(by)),
            Action::SpeedClock { node, factor } => self.on(node, || self.clocks[node].speed_up(factor)),
            Action::Reset { hosts, fault } => {
                let connections = self.reset_connections(&hosts);
                nemesis.count_effect(fault, "connections reset", connections);
            }
            other => return Some(other),
        }
        None
    }

    /// Resets all connections from and to these hosts. Returns their number.
    pub fn reset_connections(&mut self, hosts: &[Host]) -> u64 {
        for host in hosts {
            self.record_cut(*host, Cut::Reset);
        }
        self.on(NOBODY, || kernel::with(|kernel| kernel.reset(hosts))).unwrap_or(0)
    }

    /// Closes the sockets of a host whose programs are killed.
    pub fn stop(&mut self, host: Host) {
        self.record_cut(host, Cut::Stop);
        let loses_last_messages = false;
        self.on(host, || kernel::with(|kernel| kernel.close_all(host, loses_last_messages)));
    }

    /// Switches a host on or off. While it is off, its peers get no packet from it, not even one that closes a
    /// connection.
    pub fn set_power(&self, host: Host, has_power: bool) {
        if has_power {
            kernel::with(|kernel| kernel.power_on(host));
        } else {
            kernel::with(|kernel| kernel.power_off(host));
        }
    }

    fn record_cut(&mut self, host: Host, cut: Cut) {
        if let Some(tap) = &mut self.fabric.tap {
            tap.cuts.push((self.step, host, cut));
        }
    }

    /// Marks this step as the time 0 of the run. Returns false if the load began in an earlier step.
    pub fn begin_load(&mut self) -> bool {
        let began = *self.began.get_or_insert(self.step);
        began == self.step
    }

    /// Ends a millisecond in which the programs have run. No runtime of tokio may be active, because turmoil has its
    /// own.
    pub fn end_step(&mut self, nemesis: &mut Nemesis) {
        self.fire_triggers(nemesis);
        self.fire_overdue_triggers(nemesis);
        self.collect_syncs();

        current::at_time(NOBODY, self.step * MILLISECOND, || self.network.carry(&mut self.fabric, nemesis, self.step));
        self.observe_new_messages(nemesis);

        // The sockets have called their own wakers, so the kernel's list of woken hosts is only cleared.
        kernel::with(Kernel::take_woken);
        self.step += 1;
    }

    /// Records the syncs and changes of files in this step, once the load has begun.
    fn collect_syncs(&mut self) {
        if self.began.is_none() {
            return;
        }

        let Some(tap) = &mut self.fabric.tap else { return };
        for (node, disk) in self.disks.iter().enumerate() {
            tap.collect(self.step, node, disk);
        }
    }

    /// Tells the nemesis which links the new messages have used, and counts the requests and answers among them.
    fn observe_new_messages(&mut self, nemesis: &mut Nemesis) {
        let nodes = self.node_count();
        for passage in &self.fabric.passages[self.observed..] {
            nemesis.observe_link(passage.from, passage.to);
            // Only data counts as an exchange, because a refused connection has packets too.
            if passage.bytes > 0 {
                self.exchanges.count(passage.from, passage.to, nodes);
            }
        }
        self.observed = self.fabric.passages.len();

        let on_nodes = kernel::with(|kernel| std::mem::take(&mut kernel.exchanges_on_nodes)).unwrap_or_default();
        self.exchanges.requests += on_nodes.requests;
        self.exchanges.answers += on_nodes.answers;
    }

    /// Only nodes have a disk here.
    fn node_count(&self) -> usize {
        self.disks.len()
    }

    /// True if a fault waits for a change of this host's files.
    pub fn watches_files(&self, host: Host, nemesis: &Nemesis) -> bool {
        if self.began.is_none() {
            return false;
        }

        let has_trigger = self.watches.borrow().iter().any(|watch| watch.wants_files_of(host));
        let is_node = host < self.node_count();
        has_trigger || (is_node && nemesis.watches_calls())
    }

    /// Records that a program is about to change a file, so that a fault can begin there. `earlier` is the number of
    /// such calls on this descriptor in the program's current turn to run. `path` is the file's, below the node's directory.
    pub fn announce_change(&self, host: Host, call: &'static str, descriptor: i32, earlier: u64, path: Option<&str>) {
        // Each repetition is a kind of its own, so that a fault can also come between two writes.
        let repetition = earlier.min(MAX_EARLIER_CALLS);
        let number = mix(&[descriptor as u64, repetition]);
        let change = path.map(|path| Change::for_call(call, path));
        boundaries::cross(host, Boundary::Disk, || Detail::OfFile(call, number, change));
    }

    /// Offers the calls that programs have made since the last time to the faults that wait for a call. Returns true if
    /// a fault begins at one of them. Each such call is recorded as a `Strike`.
    pub fn fire_triggers(&self, nemesis: &mut Nemesis) -> bool {
        // Calls from before the load start no fault, but must be taken so that they do not count later.
        let crossings = boundaries::take();
        let Some(now_ms) = self.ms_since_load_began() else { return false };

        let mut strikes = self.strikes.borrow_mut();
        let earlier_strikes = strikes.len();
        for crossing in &crossings {
            // The nemesis itself may wait for this call, if the plan has a timeline with an open window.
            let kind = kind_of(&crossing.detail, nemesis);
            if let Some(strike) = nemesis.strikes_at(crossing.host, (crossing.boundary, kind), crossing.change()) {
                strikes.push(strike);
            }

            // So may each trigger of the plan.
            for watch in self.watches.borrow_mut().iter_mut() {
                if let Some(strike) = watch.take_at(crossing, nemesis, now_ms) {
                    nemesis.observe(crossing.host, &strike.trigger.name, None, None, now_ms);
                    strikes.push(strike);
                }
            }
        }
        strikes.len() > earlier_strikes
    }

    /// Fires the triggers whose calls have not come in time.
    fn fire_overdue_triggers(&mut self, nemesis: &mut Nemesis) {
        let Some(now_ms) = self.ms_since_load_began() else { return };

        for watch in self.watches.get_mut() {
            if let Some(overdue) = watch.take_overdue(nemesis.planned_time(), now_ms) {
                nemesis.observe(overdue.node, &overdue.name, None, None, now_ms);
            }
        }
    }

    /// The seed that decides where threads are switched between two system calls.
    pub fn seed_of_switches(plan: &Plan) -> u64 {
        let branch_seed = plan.branch.map_or(0, |branch| branch.seed);
        mix(&[Seed(plan.seed).below("switches").0, branch_seed])
    }

    /// The milliseconds since the load began. `None` before that.
    fn ms_since_load_began(&self) -> Option<u64> {
        Some(self.step - self.began?)
    }

    /// Adds the messages, the choices and the digest to the recording of the run. Returns the content of all messages,
    /// including those from before the load.
    pub fn finish(&mut self, execution: &mut Execution) -> Wiretap {
        let began = self.began.unwrap_or(self.step);
        let passages = std::mem::take(&mut self.fabric.passages);
        execution.passages = since_load(&passages, began);
        execution.messages = self.fabric.counts;
        execution.choices = self.chooser.take_choices();
        execution.programs.strikes = self.strikes.take();

        let mut digest = Digest::default();
        for event in &execution.trace {
            digest.add(event);
        }
        execution.hash = digest.finish(&execution.history, self.fabric.digest.digest());

        let mut tap = self.fabric.tap.take().unwrap_or_default();
        tap.ended = self.step.saturating_sub(1);
        Wiretap { tap, passages, began }
    }
}

impl Drop for ProgramHosts {
    fn drop(&mut self) {
        kernel::install(None);
    }
}

/// The boundaries at which a fault of this plan may begin.
fn watched_boundaries(plan: &Plan) -> Vec<Boundary> {
    let mut watched = Vec::new();
    for trigger in &plan.search.triggers {
        // Sends are always watched: some nodes have no files, so a trigger for the disk waits for a send at first.
        watched.extend([trigger.boundary, Boundary::Send]);
    }

    // The windows of a timeline can wait for calls too.
    if plan.has_windows() {
        watched.extend([Boundary::Send, Boundary::Receive, Boundary::Disk, Boundary::Connection]);
    }
    watched
}

/// The messages from the step `began` on, with times that count from that step.
fn since_load(passages: &[Passage], began: u64) -> Vec<Passage> {
    let of_load = passages.iter().filter(|passage| passage.sent >= began);
    of_load
        .map(|passage| Passage {
            sent: passage.sent - began,
            arrived: passage.arrived.map(|step| step - began),
            ..*passage
        })
        .collect()
}

/// Creates the clock of a host.
fn clock_of(host: &str, plan: &Plan) -> Clock {
    // Some programs take their random seed from the date, so the dates differ, though by less than a step.
    let skew = Seed(plan.seed).below(&format!("skew/{host}")).0 % MILLISECOND;
    let clock = hosts::clock(plan);
    clock.jump(HEADROOM.as_nanos() as i64 + skew as i64);
    clock
}
