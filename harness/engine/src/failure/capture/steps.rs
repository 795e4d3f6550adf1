//! Joins the notes of a built-in system's driver into steps, and links each step to its messages and its causes.

use std::collections::BTreeMap;

use shakedown_results::record::step::{Change, Input, Step, Subject, Write};
use shakedown_results::record::traffic::{Instant, StateChange, Traffic};
use shakedown_simulator::simulation::trace::chronicle::{Act, Chronicle, Mark};
use shakedown_system::steps::{self as notes, Exchange, Line, Note, StepId, Variable};

const LAST_ROWS: usize = 3;
/// The number of marks within which the other process of a node reads the same datagram.
const TWIN_LAG: usize = 10_000;

/// Adds the steps and the states. The messages must be complete.
pub(crate) fn add_to(traffic: &mut Traffic, chronicle: &Chronicle, nodes: &[String]) {
    let mut linker = Linker {
        traffic,
        nodes,
        messages: BTreeMap::new(),
        senders: BTreeMap::new(),
        operations: BTreeMap::new(),
        exchanges: BTreeMap::new(),
        requesters: BTreeMap::new(),
        hosts: vec![HostState::default(); nodes.len()],
        memories: vec![Memory::default(); 2 * nodes.len()],
        owners: Vec::new(),
        variables: Vec::new(),
    };
    for (position, message) in linker.traffic.messages.iter().enumerate() {
        for order in message.order.into_iter().chain(message.read.map(|read| read.order)) {
            linker.messages.entry(order).or_default().push(position);
        }
    }

    linker.share_datagrams_of_twins(&chronicle.marks);
    chronicle.marks.iter().for_each(|mark| linker.follow(mark));
    linker.drop_replies_to_earlier_requests();
    (0..linker.owners.len()).for_each(|step| linker.complete(step));
    linker.traffic.transactions = linker.names_of_transactions();
    traffic.states.sort_by_key(|change| change.order);
    put_rare_lines_first(&mut traffic.steps);
}

/// A row has room for few lines, and the rarest one tells its step from the others.
fn put_rare_lines_first(steps: &mut [Step]) {
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for line in steps.iter().flat_map(|step| &step.sources) {
        *counts.entry(line.clone()).or_default() += 1;
    }
    steps.iter_mut().for_each(|step| step.sources.sort_by_key(|line| counts[line]));
}

struct Linker<'a> {
    traffic: &'a mut Traffic,
    nodes: &'a [String],
    /// By the orders of their sending and of their reading. Duplicates share their sending.
    messages: BTreeMap<u64, Vec<usize>>,
    senders: BTreeMap<usize, StepId>,
    /// The latest operation that made each request.
    operations: BTreeMap<Exchange, Option<u64>>,
    /// The exchange of each message that a node sent.
    exchanges: BTreeMap<usize, Exchange>,
    /// The operation of each age that a request had.
    requesters: BTreeMap<Subject, u64>,
    hosts: Vec<HostState>,
    /// Those of the nodes, then those of their twins.
    memories: Vec<Memory<'a>>,
    /// For each step, the position of its memory and the variables that it has set.
    owners: Vec<usize>,
    variables: Vec<Vec<&'a Variable>>,
}

#[derive(Clone, Default)]
struct HostState {
    /// The first step of the running process. Any other process is its twin.
    process: Option<StepId>,
    current: Option<StepId>,
    last_read: u64,
    sending: Option<(StepId, Exchange, Option<Line>)>,
}

#[derive(Clone, Default)]
struct Memory<'a> {
    variables: BTreeMap<(&'a str, &'a str), &'a Variable>,
    by_field: BTreeMap<&'a str, StepId>,
    by_subject: BTreeMap<Subject, StepId>,
}

/// A read that begins a step.
struct Reading<'a> {
    order: u64,
    process: StepId,
    /// The receiver, the sender and the first bytes.
    datagram: (usize, notes::Input, &'a [u8]),
}

impl Reading<'_> {
    fn from_pair(pair: &[Mark]) -> Option<Reading<'_>> {
        let [read, next] = pair else { return None };
        let (Act::Read(head, _), Act::Step(_, Note::Began { process, input, .. })) = (&read.act, &next.act) else {
            return None;
        };
        Some(Reading { order: read.order, process: *process, datagram: (read.host, *input, head) })
    }
}

impl<'a> Linker<'a> {
    /// Both processes of a node may read one datagram. The traffic has only the later read.
    fn share_datagrams_of_twins(&mut self, marks: &[Mark]) {
        for (position, pair) in marks.windows(2).enumerate() {
            let Some(own) = Reading::from_pair(pair).filter(|own| !self.messages.contains_key(&own.order)) else {
                continue;
            };
            let later = marks[position..].windows(2).take(TWIN_LAG).filter_map(Reading::from_pair);
            let mut twins = later.filter(|other| other.process != own.process && other.datagram == own.datagram);

            if let Some(messages) = twins.find_map(|twin| self.messages.get(&twin.order)) {
                self.messages.insert(own.order, messages.clone());
            }
        }
    }

    fn follow(&mut self, mark: &'a Mark) {
        let Some(host) = self.hosts.get_mut(mark.host) else {
            return self.follow_client(mark);
        };

        match &mark.act {
            Act::Step(step, note) => self.take_note(mark, *step, note),
            Act::Read(..) => host.last_read = mark.order,
            Act::Sent(..) => self.send(mark),
            Act::Event("stopped", None) if host.process.is_some() => {
                *host = HostState::default();
                self.end_process(mark, false);
                self.end_process(mark, true);
            }
            Act::Event("twin-ended", None) => self.end_process(mark, true),
            // Those of the simulation have no source.
            Act::Event(_, Some(_)) if let Some(step) = host.current => self.traffic.steps[step].events.push(mark.order),
            _ => {}
        }
    }

    /// Collects the replies to the last request of each operation. A client also reads late replies to earlier ones.
    fn follow_client(&mut self, mark: &Mark) {
        let Some(&[position, ..]) = self.messages.get(&mark.order).map(Vec::as_slice) else { return };
        let Some(operation) = self.traffic.messages[position].operation else { return };
        let replies = self.traffic.replies.entry(operation).or_default();

        match mark.act {
            Act::Sent(..) => replies.clear(),
            Act::Read(_, reader) if reader == Some(operation) => replies.push(position),
            _ => {}
        }
    }

    /// An operation can make several requests, such as one for a session. Its last reply tells which one completed it.
    fn drop_replies_to_earlier_requests(&mut self) {
        for replies in self.traffic.replies.values_mut() {
            let last = replies.last().and_then(|last| self.exchanges.get(last));
            replies.retain(|reply| self.exchanges.get(reply) == last);
        }
    }

    fn take_note(&mut self, mark: &Mark, id: StepId, note: &'a Note) {
        if let Note::Began { process, input, after } = note {
            self.begin(mark, id, *process, *input);
            self.traffic.steps[id].causes.extend(after);
        }

        let step = &mut self.traffic.steps[id];
        match note {
            Note::Began { .. } => {}
            Note::Concerns(subjects) => {
                step.subjects.extend(subjects);
                if let Input::Message(request) = step.input
                    && let Some(operation) = self.traffic.messages[request].operation
                {
                    self.requesters
                        .extend(subjects.iter().filter(|(noun, _)| *noun == "age").map(|age| (*age, operation)));
                }
            }
            Note::Decided(line) if step.sources.contains(&source(line)) => {}
            Note::Decided(line) => {
                step.sources.push(source(line));
                self.traffic.source_files.insert(line.file().to_owned());
            }
            Note::Set(variable) => self.variables[id].push(variable),
            Note::Wrote(kind, content) => {
                step.writes.push(Write { kind: kind.clone(), content: content.clone(), synced: None })
            }
            Note::Synced => step.writes.iter_mut().for_each(|write| _ = write.synced.get_or_insert(mark.time)),
            Note::Sends { exchange, line } => self.hosts[mark.host].sending = Some((id, *exchange, *line)),
        }
    }

    fn begin(&mut self, mark: &Mark, id: StepId, process: StepId, input: notes::Input) {
        let host = &mut self.hosts[mark.host];
        host.current = Some(id);
        let mut step = Step {
            node: self.nodes[mark.host].clone(),
            is_twin: *host.process.get_or_insert(process) != process,
            instant: Instant { at: mark.time, order: mark.order },
            ..Step::default()
        };

        step.input = match (input, self.messages.get(&host.last_read).map(|read| read[0])) {
            (notes::Input::Packet { node, exchange }, Some(message)) => {
                if node.is_none() {
                    let latest = self.operations.entry(exchange).or_default();
                    *latest = self.traffic.messages[message].operation.max(*latest);
                }
                step.instant.order = host.last_read;
                step.causes.extend(self.senders.get(&message));
                Input::Message(message)
            }
            (notes::Input::Start, _) => Input::Start,
            (notes::Input::Timer, _) => Input::Timer,
            (notes::Input::Sync, _) => Input::Sync,
            (notes::Input::Batch, _) => Input::Batch,
            (notes::Input::Packet { .. }, None) => Input::UnknownMessage,
        };

        // A panic can remove the notes of a step, which then stays empty.
        self.owners.resize(id + 1, mark.host + usize::from(step.is_twin) * self.nodes.len());
        self.variables.resize(id + 1, Vec::new());
        self.traffic.steps.resize(id, Step { instant: step.instant, ..Step::default() });
        self.traffic.steps.push(step);
    }

    fn send(&mut self, mark: &Mark) {
        let Some((step, exchange, line)) = self.hosts[mark.host].sending else { return };
        for position in self.messages.get(&mark.order).into_iter().flatten() {
            let message = &mut self.traffic.messages[*position];
            let is_reply = !self.nodes.contains(&message.to);
            message.operation = if is_reply { self.operations.get(&exchange).copied().flatten() } else { None };
            message.source = line.map(source);
            self.traffic.source_files.extend(line.map(|line| line.file().to_owned()));

            self.exchanges.insert(*position, exchange);
            self.senders.insert(*position, step);
            if !message.is_duplicate {
                self.traffic.steps[step].sent.push(*position);
            }
        }
    }

    fn end_process(&mut self, mark: &Mark, is_twin: bool) {
        let node = owner(&self.nodes[mark.host], is_twin);
        self.traffic.states.push(StateChange { node, at: mark.time, order: mark.order, fields: Vec::new() });
    }

    /// Names each transaction after the operation whose requests have its age: `#5`, and `#5.2` for a retry.
    fn names_of_transactions(&self) -> BTreeMap<u64, String> {
        let mut names = BTreeMap::new();
        let mut attempts: BTreeMap<u64, u32> = BTreeMap::new();

        for Variable { subjects, .. } in self.variables.iter().flatten() {
            if let [("transaction", id), age] = &subjects[..]
                && let Some(operation) = self.requesters.get(age)
                && !names.contains_key(id)
            {
                let nth = *attempts.entry(*operation).and_modify(|nth| *nth += 1).or_insert(1);
                names.insert(*id, if nth == 1 { format!("#{operation}") } else { format!("#{operation}.{nth}") });
            }
        }

        // A retry can begin and end within one call of the protocol.
        let mut others = 1..;
        for (_, id) in
            self.traffic.steps.iter().flat_map(|step| &step.subjects).filter(|(noun, _)| *noun == "transaction")
        {
            names.entry(*id).or_insert_with(|| format!("T{}", others.next().unwrap_or_default()));
        }
        names
    }

    /// Turns the variables of a step into changes.
    fn complete(&mut self, id: StepId) {
        let step = &mut self.traffic.steps[id];
        let memory = &mut self.memories[self.owners[id]];
        let variables = &self.variables[id];
        // A twin continues no earlier twin.
        if step.is_twin && step.input == Input::Start {
            *memory = Memory::default();
        }
        step.changes = memory.update(variables, step.input == Input::Start);

        // A restart or a snapshot changes whole tables, and is not about each of their rows.
        let tables = step.changes.chunk_by(|one, next| one.field == next.field);
        step.subjects
            .extend(tables.flat_map(|table| table.iter().rev().take(LAST_ROWS)).flat_map(|change| &change.subjects));
        step.subjects.sort_unstable();
        step.subjects.dedup();
        memory.link(id, step);

        if !variables.is_empty() {
            let fields = variables.iter().map(|one| [one.field, &one.key, one.value.as_deref().unwrap_or("")]);
            self.traffic.states.push(StateChange {
                node: owner(&step.node, step.is_twin),
                at: step.instant.at,
                order: step.instant.order + 1,
                fields: fields.map(|parts| parts.map(str::to_owned)).collect(),
            });
        }
    }
}

impl<'a> Memory<'a> {
    /// A start lists the whole state. The first one changes nothing.
    fn update(&mut self, variables: &[&'a Variable], is_start: bool) -> Vec<Change> {
        let is_first = is_start && self.variables.is_empty();
        let lost = if is_start { std::mem::take(&mut self.variables) } else { BTreeMap::new() };
        let mut touched = Vec::from_iter(lost.into_values().map(|old| (old, Some(old))));
        touched.extend(variables.iter().map(|new| (*new, self.variables.insert((new.field, &new.key), new))));
        if is_first {
            return Vec::new();
        }

        let position = |field: &str| touched.iter().find(|(one, _)| one.field == field).map(|(one, _)| one.position);
        let mut changes = BTreeMap::new();
        for (Variable { field, key, .. }, old) in &touched {
            let new = self.variables.get(&(*field, &**key));
            changes.entry((position(field), field, key.len(), key)).or_insert_with(|| Change {
                field,
                key: key.clone(),
                is_on_topic: false,
                before: old.and_then(|old| old.value.clone()),
                after: new.and_then(|new| new.value.clone()),
                subjects: new.or(old.as_ref()).map(|one| one.subjects.clone()).unwrap_or_default(),
            });
        }
        changes.into_values().filter(|change| change.before != change.after).collect()
    }

    fn link(&mut self, id: StepId, step: &mut Step) {
        let about = step.subjects.iter().filter_map(|subject| Some((*self.by_subject.get(subject)?, Some(*subject))));
        step.memory = about.chain(self.by_field.values().map(|earlier| (*earlier, None))).collect();

        for change in &step.changes {
            self.by_field.insert(if step.input == Input::Start { "" } else { change.field }, id);
            self.by_subject.extend(change.subjects.iter().map(|subject| (*subject, id)));
        }
    }
}

fn owner(node: &str, is_twin: bool) -> String {
    if is_twin { format!("{node} (twin)") } else { node.to_owned() }
}

/// Example: `src/consensus/raft.rs:12`, wherever the package was compiled.
fn source(line: Line) -> String {
    let file = line.file().replace('\\', "/");
    format!("{}:{}", &file[file.rfind("src/").unwrap_or(0)..], line.line())
}
