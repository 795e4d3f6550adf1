//! A node with data and the witness. Each passes packets and time to its state machine, and says which records the
//! outputs need.

use std::time::Duration;

use crate::consensus::raft::{Index, NodeId};
use crate::description::state::{ShowState, ShownState};
use crate::description::summary::FieldNames;
use crate::runtime::decide;
use crate::runtime::journal::Journal;
use crate::runtime::storage::Recovered;
use crate::runtime::{Boot, Context, Durability, Needs, Protocol, driver, storage};
use crate::stores::store::storage::{Record, Save, Storage};
use crate::system::{Address, Failure, Node};

use super::leading::Waiting;
use super::message::{FIELD_NAMES, Packet, Process, Report, Ruling};
use super::policy::Policy;
use super::replica::{Output, Replica, ReplicaEvent, Start};
use super::witness::{Grant, Witness};
use super::{Bug, PORT, data_nodes};

/// Runs a node until its process dies. The last node is the witness.
pub(crate) async fn serve(node: Node, policy: Policy, bug: Option<Bug>) -> Result<(), Failure> {
    let socket = node.bind(PORT)?;
    let config = Config { policy, bug, span: None };

    if node.number() == usize::from(data_nodes(&node.cluster)) {
        let opened = storage::open(&node.disk, None).await?;
        driver::run::<WitnessNode>(node, socket, opened.into(), config).await
    } else {
        let (storage, found) = Storage::open(node.disk.clone(), None).await?;
        driver::run::<DataNode>(node, socket, Recovered { storage, found }, config).await
    }
}

pub(super) struct Config {
    pub policy: Policy,
    pub bug: Option<Bug>,
    /// The number of entries between two checkpoints, if it is not the usual one.
    pub span: Option<Index>,
}

#[derive(Clone, Hash)]
pub(super) struct WitnessNode {
    witness: Witness,
    written: Grant,
}

pub(super) enum WitnessOutput {
    Ruling(NodeId, Ruling),
    EpochBegan(u64),
}

impl Protocol for WitnessNode {
    type Config = Config;
    type Packet = Packet;
    type Output = WitnessOutput;
    type Storage = Journal<Grant>;
    type Proof = ();

    fn recover(boot: Boot<Self>, cx: &mut Context<Self>) -> WitnessNode {
        let written = boot.found.last().copied().unwrap_or_default();
        tracing::info!(event = "role", role = "witness", term_name = "epoch", term = written.epoch);

        let mode = (boot.config.policy, boot.config.bug);
        WitnessNode { witness: Witness::new(written, data_nodes(&cx.host.cluster), mode, cx.time.now), written }
    }

    fn handle(&mut self, from: Address, packet: Packet, cx: &mut Context<Self>) {
        let (Packet::Report(report), Some(sender)) = (packet, cx.host.node_at(&from)) else { return };
        let before = self.witness.grant();
        for (to, ruling) in self.witness.report(sender, report, cx.time.now) {
            cx.output(Needs::Everything, WitnessOutput::Ruling(to, decide::send(ruling)));
        }

        if self.witness.grant() != before {
            decide::write(self.witness.grant());
        }
    }

    fn deadline(&self) -> Duration {
        Duration::MAX
    }

    fn settle(&mut self, cx: &mut Context<Self>) {
        let grant = self.witness.grant();
        if grant != self.written {
            cx.write(grant, Durability::Barrier);
        }
        if grant.epoch != self.written.epoch {
            cx.output(Needs::Everything, WitnessOutput::EpochBegan(grant.epoch));
        }
        self.written = grant;
    }

    fn emit(&mut self, output: WitnessOutput, cx: &mut Context<Self>) {
        match output {
            WitnessOutput::Ruling(to, ruling) => cx.send_to_node(to, &Packet::Ruling(ruling)),
            WitnessOutput::EpochBegan(term) => tracing::info!(event = "epoch-began", term),
        }
    }

    fn wants_checkpoint(records: usize) -> bool {
        records > 0
    }

    fn checkpoint(&mut self) -> Option<Vec<Grant>> {
        Some(vec![self.written])
    }
}

#[derive(Clone, Hash)]
pub(super) struct DataNode {
    pub replica: Replica,
    bug: Option<Bug>,
    out: Vec<Output>,
}

pub(super) enum DataOutput {
    Appended { index: Index, term: u64, chain: u32 },
    Tell(ReplicaEvent),
    Send(NodeId, Packet),
    Report(Report),
    Answers(Answers),
}

/// The replies of a batch, and the acknowledgements among them.
#[derive(Default)]
pub(super) struct Answers {
    replies: Vec<(Address, Packet)>,
    acknowledgements: Vec<ReplicaEvent>,
}

impl Protocol for DataNode {
    type Config = Config;
    type Packet = Packet;
    type Output = DataOutput;
    type Storage = Storage;
    type Proof = ();

    fn recover(boot: Boot<Self>, cx: &mut Context<Self>) -> DataNode {
        let Boot { config: Config { policy, bug, span }, found, .. } = boot;
        let epoch = found.state.map_or(0, |state| state.term);
        let start = Start { epoch, snapshot: found.snapshot, log: found.log };
        report_recovery(&start);

        let me = Process { node: cx.host.me, start: cx.host.start };
        let mut replica = Replica::new(me, data_nodes(&cx.host.cluster), (policy, bug), start);
        replica.tune(cx.host.terms.tuning);
        if let Some(span) = span {
            replica = replica.with_span(span);
        }
        DataNode { replica, bug, out: Vec::new() }
    }

    fn handle(&mut self, from: Address, packet: Packet, cx: &mut Context<Self>) {
        if let Packet::Request(request) = packet {
            self.replica.request(from, request, cx.time, &mut self.out);
        } else if let Some(sender) = cx.host.node_at(&from) {
            self.replica.receive(sender, packet, cx.time.now, &mut self.out);
        }
    }

    fn deadline(&self) -> Duration {
        self.replica.deadline()
    }

    fn tick(&mut self, cx: &mut Context<Self>) {
        self.replica.tick(cx.time.now, &mut self.out);
    }

    fn settle(&mut self, cx: &mut Context<Self>) {
        self.replica.settle(cx.time.now, &mut self.out);
        self.submit(cx);
    }

    fn emit(&mut self, output: DataOutput, cx: &mut Context<Self>) {
        match output {
            DataOutput::Appended { index, term, chain } => tracing::info!(event = "appended", index, term, chain),
            DataOutput::Tell(event) => report(event),
            DataOutput::Send(node, packet) => cx.send_to_node(node, &packet),
            // The lease begins when the report is sent. A slow sync before it must not shorten the lease.
            DataOutput::Report(report) => {
                let witness = cx.host.nodes() - 1;
                cx.send_to_node(witness, &Packet::Report(Report { sent: cx.time.now, ..report }));
            }
            DataOutput::Answers(answers) => self.answer(answers, cx),
        }
    }

    fn resume(&mut self, durable: Option<Index>, cx: &mut Context<Self>) {
        if let Some(end) = durable {
            self.replica.synced(end, cx.time.now, &mut self.out);
            self.submit(cx);
        }
    }

    fn values_in(record: &Record) -> Vec<i64> {
        Vec::from_iter(record.written())
    }
}

impl DataNode {
    fn submit(&mut self, cx: &mut Context<Self>) {
        let of_entries =
            if self.bug == Some(Bug::LastReplicaUnclean) { Durability::LazyByDefect } else { Durability::Forced };
        let mut answers = Answers::default();

        for output in self.out.drain(..) {
            match output {
                Output::WriteEpoch(epoch) => write_superseding(Record::State(epoch, None, 0), cx),
                Output::WriteTruncation(index) => write_superseding(Record::Truncate(index), cx),
                Output::WriteEntry(index, chain, entry) => {
                    cx.output(Needs::Nothing, DataOutput::Appended { index, term: entry.term, chain });
                    cx.write(Record::Entry(entry), of_entries);
                }
                Output::WriteSnapshot(snapshot, base) => cx.save(Save::Snapshot(Box::new(snapshot), base)),
                // Replicas write entries in parallel with the primary, which counts its own copy once it is durable.
                Output::Send(to, packet @ Packet::Append(_)) => cx.output(Needs::Written, DataOutput::Send(to, packet)),
                Output::Send(to, packet) => cx.output(Needs::Everything, DataOutput::Send(to, packet)),
                // A report describes this batch. The log may have grown by the time that it leaves.
                Output::Report => cx.output(Needs::Everything, DataOutput::Report(self.replica.report(cx.time.now))),
                Output::Reply(client, reply) => answers.replies.push((client, Packet::Reply(reply))),
                Output::Tell(event) => {
                    if let ReplicaEvent::Acknowledged(..) = event {
                        answers.acknowledgements.push(event);
                    }
                    cx.output(Needs::Nothing, DataOutput::Tell(event));
                }
            }
        }

        if !answers.replies.is_empty() {
            cx.output(Needs::Written, DataOutput::Answers(answers));
        }
        if cx.has_writes() {
            cx.track(self.replica.end());
        }
    }

    /// Drops the replies of a batch with acknowledgements if the lease has ended while the batch waited for the disk.
    /// The clients ask again.
    fn answer(&self, answers: Answers, cx: &mut Context<Self>) {
        if !answers.acknowledgements.is_empty() && !self.replica.may_answer(cx.time.now) {
            if self.bug != Some(Bug::ReplyOutlivesLease) {
                return report(ReplicaEvent::LeaseEnded);
            }

            // The replies leave only now, so the rules must judge them again.
            report(ReplicaEvent::DefectTriggered);
            answers.acknowledgements.into_iter().for_each(report);
        }

        answers.replies.iter().for_each(|(client, reply)| cx.send(client, reply));
    }
}

/// Writes a record after which the held messages belong to an earlier epoch, or speak of removed entries.
fn write_superseding(record: Record, cx: &mut Context<DataNode>) {
    cx.drop_held();
    cx.write(record, Durability::Barrier);
}

fn report_recovery(&Start { epoch, ref log, .. }: &Start) {
    let end = log.last_index();
    if end > 0 || epoch > 0 {
        tracing::info!(event = "recovered-from-disk", entries = end, term = epoch, chain = log.chain_at(end));
    }
    if log.base().index > 0 {
        tracing::info!(event = "restored", index = log.base().index);
    }
    tracing::info!(event = "role", role = "replica", term_name = "epoch", term = epoch);
}

fn report(event: ReplicaEvent) {
    match event {
        ReplicaEvent::Leads(term, end) => {
            tracing::info!(event = "role", role = "primary", term_name = "epoch", term, end = end.index);
            tracing::info!(event = "promoted", term);
        }
        ReplicaEvent::Deposed(term) => {
            tracing::info!(event = "role", role = "replica", term_name = "epoch", term);
            tracing::info!(event = "deposed", term);
        }
        ReplicaEvent::Rewound(from, count, commit) => tracing::info!(event = "log-truncated", from, count, commit),
        ReplicaEvent::Compacted(index) => tracing::info!(event = "snapshot-taken", index),
        ReplicaEvent::Installed(index, chain, commit) => {
            tracing::info!(event = "snapshot-installed", index, chain, commit);
            tracing::info!(event = "restored", index);
        }
        ReplicaEvent::Applied(index, term, chain, None) => tracing::info!(event = "applied", index, term, chain),
        ReplicaEvent::Applied(index, term, chain, Some((key, value))) => {
            tracing::info!(event = "applied", index, term, chain, key, value);
        }
        ReplicaEvent::Acknowledged(index, term, chain) => {
            tracing::info!(event = "write-acknowledged", index, term, chain);
        }
        ReplicaEvent::LeaseEnded => tracing::info!(event = "lease-ended"),
        ReplicaEvent::Waits(Waiting::Ends) => tracing::info!(event = "fell-back"),
        ReplicaEvent::Waits(Waiting::Resumes) => tracing::info!(event = "replica-caught-up"),
        ReplicaEvent::ReadLocally(key, Some(value), index) => tracing::info!(event = "read-locally", key, value, index),
        ReplicaEvent::ReadLocally(key, None, index) => tracing::info!(event = "read-locally", key, index),
        ReplicaEvent::DefectTriggered => tracing::info!(event = "defect-bit"),
    }
}

impl ShowState for WitnessNode {
    fn show_state(&self, state: &mut ShownState) {
        self.witness.show_state(state);
    }

    fn renamed_fields(&self) -> FieldNames {
        FIELD_NAMES
    }
}

impl ShowState for DataNode {
    fn show_state(&self, state: &mut ShownState) {
        self.replica.show_state(state);
    }

    fn renamed_fields(&self) -> FieldNames {
        FIELD_NAMES
    }
}
