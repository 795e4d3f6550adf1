//! Chooses the writes that are worth an experiment, the places within them, and the reads that may see them.
//!
//! Writes with the same route, status and statements are one kind, and only one of each kind is tried.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;
use std::time::Duration;

use regex::Regex;
use shakedown_simulator::plan::StatementName;

use super::script::{Act, Side, Step};
use super::statements::{Effect, Statement, is_reading, pattern};
use super::suite::{Exchange, Suite, is_variable};

/// At most this many of the suite's reads are chosen to show the state after a write.
const MAX_READS: usize = 8;
const MAX_READS_OF_ROUTE: usize = 3;
/// The number of holds, and of cuts, within one write.
const MAX_POINTS: usize = 6;
/// Finding a later statement of a request would take too long, since each send is decoded until it comes.
const MAX_STATEMENTS: usize = 300;
/// A suite that waits longer for background work still gets only this time in a search.
pub(crate) const MAX_PAUSE: Duration = Duration::from_secs(30);
const MIN_HOLD: Duration = Duration::from_millis(200);
/// A longer hold would test timeouts.
const MAX_HOLD: Duration = Duration::from_secs(2);

/// These routes show the state of a process, which a restart rightly changes.
static OPERATIONAL: LazyLock<Regex> =
    LazyLock::new(|| pattern(r"(?i)/[_.-]?(metrics|health\w*|ready\w*|live(z|ness)|ping|debug|actuator)(/|$)"));

/// The requests of a suite that may write, and those that can show a state.
pub(crate) struct Choice<'a> {
    pub suite: &'a Suite,
    nodes: &'a [String],
    pub writes: Vec<usize>,
    reads: Vec<usize>,
}

impl<'a> Choice<'a> {
    /// Methods tell writes from reads if the suite has both kinds. Otherwise its statements do, if any of them writes.
    pub(crate) fn new(suite: &'a Suite, nodes: &'a [String]) -> Choice<'a> {
        let exchanges = &suite.exchanges;
        let useful = (0..exchanges.len()).filter(|at| !OPERATIONAL.is_match(exchanges[*at].route()));

        let (mut reads, mut writes): (Vec<usize>, Vec<usize>) =
            useful.clone().partition(|at| is_reading(&exchanges[*at].request.method));
        let has_writing_statement = |at: &usize| exchanges[*at].statements.iter().any(Statement::writes);
        if (reads.is_empty() || writes.is_empty()) && useful.clone().any(|at| has_writing_statement(&at)) {
            (writes, reads) = useful.partition(has_writing_statement);
        }
        Choice { suite, nodes, writes, reads }
    }

    /// One accepted write of each kind: the first whose object some read names, or else the first.
    pub(crate) fn kinds(&self) -> Vec<usize> {
        let read_names =
            BTreeSet::from_iter(self.reads.iter().flat_map(|read| names_in(&self.exchange(*read).request.target)));
        let is_read =
            |write: usize| names_of(self.exchange(write)).iter().any(|name| read_names.contains(name.as_str()));

        let mut ranked =
            Vec::from_iter(self.writes.iter().copied().filter(|write| self.exchange(*write).is_accepted()));
        ranked.sort_by_cached_key(|write| !is_read(*write));

        let mut seen = BTreeSet::new();
        ranked.retain(|write| seen.insert(kind(self.exchange(*write))));
        ranked.sort_unstable();
        ranked
    }

    /// The writes that follow each other and touch the same thing, the first of each two kinds. One may be refused, as
    /// the first that finds a limit reached.
    pub(crate) fn pairs(&self) -> Vec<[usize; 2]> {
        let mut seen = BTreeSet::new();
        let mut pairs = Vec::from_iter(self.writes.array_windows().copied());

        pairs.retain(|pair| {
            let [one, other] = pair.map(|write| self.exchange(write));
            one.is_accepted()
                && one.request != other.request
                && are_related(one, other)
                && seen.insert([one, other].map(kind))
        });
        pairs
    }

    pub(crate) fn exchange(&self, request: usize) -> &'a Exchange {
        &self.suite.exchanges[request]
    }

    /// The plain control of a write. It waits for as long as the suite did before its next write.
    pub(crate) fn step(&self, request: usize, other: usize, min_wait: Duration) -> Step {
        let last = request.max(other);
        let next_write = self.writes.get(self.writes.partition_point(|write| *write <= last));
        let next = next_write.map_or(self.suite.exchanges.last(), |write| self.suite.exchanges.get(*write));
        let waited_ms = next.map_or(0, |next| next.sent.at_ms.saturating_sub(self.exchange(last).answered.at_ms));

        Step {
            request,
            other,
            act: Act::serial(&[Side::A]),
            reads: self.reads_of(request),
            wait: Duration::from_millis(waited_ms).min(MAX_PAUSE).max(min_wait),
            skipped_readers: Vec::new(),
            rereads: false,
        }
    }

    /// The reads that name the same object come first, and then the nearest ones.
    fn reads_of(&self, write: usize) -> Vec<usize> {
        let names = names_of(self.exchange(write));

        let mut ranked = self.reads.clone();
        ranked.sort_by_cached_key(|read| {
            let is_related = names_in(&self.exchange(*read).request.target).any(|name| names.contains(name));
            (!is_related, read.abs_diff(write), *read < write)
        });

        let mut chosen: Vec<usize> = Vec::new();
        for read in ranked {
            let exchange = self.exchange(read);
            let alike = Vec::from_iter(
                chosen.iter().map(|at| self.exchange(*at)).filter(|other| other.route() == exchange.route()),
            );
            if alike.len() < MAX_READS_OF_ROUTE && alike.iter().all(|other| other.request != exchange.request) {
                chosen.push(read);
            }
            if chosen.len() == MAX_READS {
                break;
            }
        }
        chosen
    }

    /// A hold that gives this request the time to end.
    pub(crate) fn hold_for(&self, other: usize) -> Duration {
        (MIN_HOLD + 3 * self.exchange(other).duration()).min(MAX_HOLD)
    }

    /// The places at which a write is held, the most promising first: where a node acts on what it has read, before the
    /// first write of each transaction, and before each commit. `None` sends both requests at once, which also overlaps them if they share a connection.
    pub(crate) fn holds(&self, write: usize) -> Vec<Option<StatementName>> {
        let points = self.points(write);
        let mut ranked = Vec::from_iter(points.iter().filter(|point| point.follows_read || point.begins_transaction));
        ranked.sort_by_key(|point| !point.follows_read);
        ranked.extend(points.iter().filter(|point| point.statement.effect == Effect::Commit && !point.follows_read));

        // The write lock may keep the other request waiting. But so may a mutex that a thread holds while it takes that lock.
        let names = ranked.into_iter().flat_map(|point| [&point.name].into_iter().chain(&point.lock));
        let mut holds = Vec::from_iter(names.take(MAX_POINTS).cloned().map(Some));
        holds.insert(holds.len().min(1), None);
        holds
    }

    /// The places at which a node is stopped, the most promising first: between two of its transactions, and then within
    /// the changes of its files, which nobody rolls back.
    pub(crate) fn cuts(&self, write: usize) -> Vec<StatementName> {
        let points = self.points(write);
        let is_between = |point: &&Point<'_>| point.is_between_transactions();
        let in_files = |point: &&Point<'_>| {
            !is_between(point) && point.statement.effect != Effect::Write && point.statement.writes()
        };

        let cuts = points.iter().filter(is_between).chain(points.iter().filter(in_files));
        cuts.take(MAX_POINTS).map(|point| point.name.clone()).collect()
    }

    /// True if a node makes several transactions for this write.
    pub(crate) fn has_several_transactions(&self, write: usize) -> bool {
        self.points(write).iter().any(Point::is_between_transactions)
    }

    /// The writes and commits of a request before which a node can be caught.
    fn points(&self, write: usize) -> Vec<Point<'a>> {
        let exchange = self.exchange(write);
        let statements = exchange.own_statements();
        let statements = &statements[..statements.len().min(MAX_STATEMENTS)];
        let mut writers: BTreeMap<usize, Writer<'_>> = BTreeMap::new();
        let mut counts: BTreeMap<(usize, &str), u32> = BTreeMap::new();
        let mut points: Vec<Point<'a>> = Vec::new();

        // A transaction may have several syncs and locks, so each of those only counts if no surer sign is there.
        let is_there = |effect: &Effect| statements.iter().any(|statement| statement.effect == *effect);
        let separator = [Effect::MoveFile, Effect::LockFile].into_iter().find(is_there).unwrap_or(Effect::SyncFile);
        for (position, statement) in statements.iter().enumerate() {
            let nth = counts.entry((statement.node, &statement.name)).or_default();
            *nth += 1;
            if is_relayed(statement, exchange, &statements[..position]) {
                continue;
            }

            let name = StatementName {
                node: self.nodes[statement.node].clone(),
                statement: statement.name.clone(),
                nth: *nth,
            };
            let writer = writers.entry(statement.node).or_default();
            if statement.effect == Effect::LockFile {
                writer.last_lock = Some(name.clone());
            }

            let follows_write = writer.last_write.is_some();
            let follows_read = writer.has_read && statement.writes();
            let is_repeated = statements.get(position + 1).is_some_and(|next| next.name == statement.name);
            let Some(begins_transaction) = writer.advance(statement, separator, is_repeated) else { continue };
            if points.last().is_none_or(|last| last.statement.order != statement.order) {
                points.push(Point {
                    statement,
                    name,
                    lock: writer.last_lock.take(),
                    begins_transaction,
                    follows_write,
                    follows_read,
                });
            }
        }
        points
    }
}

struct Point<'a> {
    statement: &'a Statement,
    name: StatementName,
    /// The last lock of a file that its node has taken since its previous point.
    lock: Option<StatementName>,
    begins_transaction: bool,
    /// True if its node has written for this request before.
    follows_write: bool,
    /// True if its node has read something since its last write.
    follows_read: bool,
}

impl Point<'_> {
    fn is_between_transactions(&self) -> bool {
        self.begins_transaction && self.follows_write
    }
}

/// Follows the transactions of one node.
#[derive(Default)]
struct Writer<'a> {
    is_in_transaction: bool,
    has_open_write: bool,
    has_read: bool,
    last_write: Option<&'a str>,
    last_lock: Option<StatementName>,
}

impl<'a> Writer<'a> {
    /// Returns `None` unless the statement is a point, and otherwise true for the first write of a transaction. `separator`
    /// is the call that comes between two transactions of files.
    fn advance(&mut self, statement: &'a Statement, separator: Effect, is_repeated: bool) -> Option<bool> {
        let had_open_write = self.has_open_write;
        let is_repetition = self.last_write == Some(&statement.name);
        if statement.writes() {
            self.last_write = Some(&statement.name);
            self.has_read = false;
        }

        match statement.effect {
            Effect::Read => {
                self.has_read = true;
                None
            }
            Effect::Begin => {
                self.is_in_transaction = true;
                None
            }
            Effect::SyncFile | Effect::LockFile => {
                self.has_open_write &= statement.effect != separator;
                None
            }
            Effect::Commit => {
                self.is_in_transaction = false;
                std::mem::take(&mut self.has_open_write).then_some(false)
            }
            Effect::Write => {
                self.has_open_write = self.is_in_transaction;
                Some(!had_open_write || !self.is_in_transaction)
            }
            Effect::WriteFile | Effect::MoveFile => {
                self.has_open_write = statement.effect == Effect::WriteFile;
                // A log that is never synced may have several transactions in a row of writes, so its last one counts too.
                let is_within_row = had_open_write && is_repetition && is_repeated;
                (!is_within_row).then_some(!had_open_write)
            }
        }
    }
}

/// True if a proxy only passes on a request.
fn is_relayed(statement: &Statement, exchange: &Exchange, earlier: &[Statement]) -> bool {
    let Some((method, target)) = &statement.request else { return false };
    let (sender, (asked_method, asked_target)) = earlier
        .iter()
        .rev()
        .find_map(|other| other.request.as_ref().map(|(method, target)| (Some(other.node), (method, target))))
        .unwrap_or((None, (&exchange.request.method, &exchange.request.target)));

    sender != Some(statement.node) && method == asked_method && asked_target.ends_with(target.as_str())
}

fn kind(exchange: &Exchange) -> (&str, u16, BTreeSet<&str>) {
    let writes = exchange.own_statements().iter().filter(|statement| statement.writes());
    (exchange.route(), exchange.response.status, writes.map(|statement| statement.name.as_str()).collect())
}

fn are_related(one: &Exchange, other: &Exchange) -> bool {
    let objects = |exchange: &Exchange| {
        let written = exchange.own_statements().iter().filter(|statement| statement.writes());
        let names = written.filter_map(Statement::object).chain(names_in(&exchange.request.target));
        BTreeSet::from_iter(names.map(str::to_owned))
    };
    one.route() == other.route() || !objects(one).is_disjoint(&objects(other))
}

/// The names in a request and in its answer.
fn names_of(Exchange { request, response, .. }: &Exchange) -> BTreeSet<String> {
    let texts = [request.target.as_bytes(), &request.body, &response.body].map(String::from_utf8_lossy);
    texts.iter().flat_map(|text| names_in(text)).map(str::to_owned).collect()
}

/// The words of a text that may name an object.
fn names_in(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric() && !"-_".contains(letter)).filter(|word| is_variable(word))
}

#[cfg(test)]
pub(super) mod tests {
    use shakedown_engine::failure::capture::{HttpRequest, HttpResponse};
    use shakedown_simulator::plan::RequestName;

    use super::*;
    use crate::probes::suite::path_pattern;
    use crate::probes::wire::{Caller, Transfer};

    pub(crate) fn exchange(line: &str, answer: &str, statements: &[(&str, Effect)]) -> Exchange {
        let (method, target) = line.split_once(' ').unwrap();
        let statements = (1..).zip(statements).map(|(order, (name, effect))| Statement {
            node: 0,
            order,
            name: (*name).to_owned(),
            effect: *effect,
            request: None,
            may_be_idle: false,
        });
        Exchange {
            name: RequestName { route: format!("{method} {}", path_pattern(target, |_| false)), nth: 1 },
            caller: Caller { host: 1, program: 0, to: ([127, 0, 0, 1], 80).into() },
            request: HttpRequest { method: method.to_owned(), target: target.to_owned(), ..HttpRequest::default() },
            response: HttpResponse { status: 200, headers: Vec::new(), body: answer.into() },
            sent: Transfer { end: 0, order: 0, at_ms: 0 },
            answered: Transfer { end: 0, order: 100, at_ms: 0 },
            statements: statements.collect(),
        }
    }

    /// The holds and the cuts of a write with these statements.
    fn places(statements: &[(&str, Effect)]) -> [String; 2] {
        let suite = Suite { exchanges: vec![exchange("POST /", "", statements)], ..Suite::default() };
        let nodes = ["app".to_owned()];
        let choice = Choice::new(&suite, &nodes);

        let holds = choice.holds(0).into_iter().flatten().collect();
        [holds, choice.cuts(0)].map(|names: Vec<StatementName>| {
            Vec::from_iter(names.iter().map(|name| format!("{} {}", name.statement, name.nth))).join(", ")
        })
    }

    #[test]
    fn one_transaction_needs_no_cut() {
        let [begin, update, commit] = [("BEGIN", Effect::Begin), ("UPDATE", Effect::Write), ("COMMIT", Effect::Commit)];

        assert_eq!(places(&[begin, ("SELECT", Effect::Read), update, update, commit]), ["UPDATE 1, COMMIT 1", ""]);
        assert_eq!(places(&[update, begin, update, commit]), ["UPDATE 1, UPDATE 2, COMMIT 1", "UPDATE 2"]);
    }

    #[test]
    fn a_write_that_follows_a_read_is_held_first() {
        let [begin, insert, select] = [("BEGIN", Effect::Begin), ("INSERT", Effect::Write), ("SELECT", Effect::Read)];

        assert_eq!(places(&[begin, insert, select, insert])[0], "INSERT 2, INSERT 1");
    }

    #[test]
    fn a_rename_ends_a_transaction_of_files() {
        let [write, rename] = [("write", Effect::WriteFile), ("rename", Effect::MoveFile)];

        let [holds, cuts] = places(&[write, write, write, rename, write, rename]);
        assert_eq!(holds, "write 1, write 4");
        assert_eq!(cuts, "write 4, write 1, write 3, rename 1, rename 2");
    }

    #[test]
    fn a_write_is_also_held_before_its_lock() {
        let [lock, write] = [("lock", Effect::LockFile), ("write", Effect::WriteFile)];

        assert_eq!(places(&[lock, lock, write, write])[0], "write 1, lock 2");
    }

    #[test]
    fn a_lock_separates_transactions_unless_a_journal_is_removed() {
        let [lock, write, remove] =
            [("lock", Effect::LockFile), ("write", Effect::WriteFile), ("remove", Effect::MoveFile)];

        assert!(places(&[lock, write, write, lock, write])[1].starts_with("write 3,"));
        assert!(places(&[lock, write, lock, write, remove, lock, write])[1].starts_with("write 3,"));
    }

    #[test]
    fn a_write_is_read_by_its_object_and_not_by_a_health_check() {
        let lines = ["GET /items/8", "POST /items/7/buy", "GET /health", "GET /items", "GET /items", "GET /items/7"];
        let suite = Suite { exchanges: lines.map(|line| exchange(line, "", &[])).into(), ..Suite::default() };

        assert_eq!(Choice::new(&suite, &[]).reads_of(1), [5, 0, 3]);
    }
}
