//! **Bank**: transfers move money between accounts, so every snapshot of all accounts has the same total.
//!
//! ```text
//!   p0  ├─ transfer 5 from a to b ─┤
//!   p1      ├─ read a=5 b=0 ─┤                    forbidden: 5 of 10 are in neither account
//! ```
//!
//! *When to use it:* for stores that promise snapshots of several objects. Read skew and lost updates violate it, and
//! it needs no order of the operations. Unless the total is given, money lost before the first read goes unnoticed.
//!
//! *Method:* compares the sum of each read with the given total, or else with the total of most reads. All reads must
//! show the same accounts: the given ones, or else those that most reads show. If the accounts are not given and no
//! read ever shows a balance of 0, empty accounts may be absent, and a missing account counts as empty.
//!
//! *Source:* `jepsen.tests.bank`, which requires the total and the accounts, and allows missing accounts as long as the
//! total is right. *Cost:* linear in the size of the reads.
//!
//! Stale reads and unexplained transfers preserve the total. For linearizable or strict serializable stores, the option
//! `linearizable` therefore also requires one order of the transfers that explains all reads (`order.rs`).

mod order;
mod selection;

use std::fmt;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::History;
use crate::history::{Operation, Outcome, Value};

use super::objects::{Object, anomaly, objects, others};
use super::{Findings, Options};

pub(super) fn judge(history: &History, options: &Options, mut findings: Findings) -> Findings {
    for object in objects(history) {
        let before = findings.anomalies.len();
        judge_object(&object, options, &mut findings);
        // The search for an order is unnecessary if a read is already wrong by itself.
        if options.linearizable && findings.anomalies.len() == before {
            match order::judge(&object) {
                Ok(anomaly) => findings.anomalies.extend(anomaly),
                Err(reason) => findings.undecided = Some(reason),
            }
        }
    }
    if findings.judged == 0 && !history.is_empty() {
        findings.undecided = Some("no read of the accounts succeeded".to_owned());
    }
    findings
}

/// The name of an account. Integer names are also the indices of a list.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Account<'a> {
    Number(i64),
    Named(&'a Value),
}

impl<'a> Account<'a> {
    fn new(name: &'a Value) -> Account<'a> {
        match name {
            Value::Int(number) => Account::Number(*number),
            name => Account::Named(name),
        }
    }
}

impl fmt::Display for Account<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Account::Number(number) => number.fmt(f),
            Account::Named(name) => name.fmt(f),
        }
    }
}

fn balances(read: Operation<'_>) -> impl Iterator<Item = (Account<'_>, Option<i64>)> {
    accounts_of(read.result())
}

/// Returns the accounts with their balances; a list holds the accounts 0, 1, 2 …. The balance is `None` for nil.
fn accounts_of(value: &Value) -> impl Iterator<Item = (Account<'_>, Option<i64>)> {
    let (entries, items): (&[(Value, Value)], &[Value]) = match value {
        Value::Map(entries) => (entries, &[]),
        Value::List(items) => (&[], items),
        _ => (&[], &[]),
    };
    let named = entries.iter().map(|(name, balance)| (Account::new(name), balance));
    let listed = (0..).map(Account::Number).zip(items);
    named.chain(listed).map(|(account, balance)| match balance {
        Value::Int(balance) => (account, Some(*balance)),
        _ => (account, None),
    })
}

#[derive(Clone, Copy)]
struct Snapshot<'a> {
    read: Operation<'a>,
    /// `None` if a balance is unknown.
    total: Option<i128>,
    /// Index of the set of accounts that it shows.
    accounts: usize,
}

/// The reads of one bank.
#[derive(Default)]
struct Snapshots<'a> {
    all: Vec<Snapshot<'a>>,
    /// The distinct sets of accounts, in order of first appearance.
    accounts: Vec<Vec<Account<'a>>>,
    /// The first read with a balance of 0.
    empty: Option<Snapshot<'a>>,
    nil: Vec<(Operation<'a>, Account<'a>)>,
    negative: Vec<(Operation<'a>, Account<'a>, i64)>,
}

impl<'a> Snapshots<'a> {
    fn new(object: &Object<'a>) -> Snapshots<'a> {
        let mut found = Snapshots::default();
        let mut places: FxHashMap<Vec<Account<'a>>, usize> = FxHashMap::default();
        let mut last = 0;
        for read in object.completed("read").filter(|read| *read.result() != Value::Nil) {
            let like_last = found
                .accounts
                .get(last)
                .is_some_and(|known| balances(read).map(|(account, _)| account).eq(known.iter().copied()));
            if !like_last {
                let shown: Vec<Account<'a>> = balances(read).map(|(account, _)| account).collect();
                last = *places.entry(shown).or_insert_with_key(|shown| {
                    found.accounts.push(shown.clone());
                    found.accounts.len() - 1
                });
            }
            let total = balances(read).try_fold(0, |sum, (_, balance)| Some(sum + i128::from(balance?)));
            let snapshot = Snapshot { read, total, accounts: last };
            found.all.push(snapshot);
            if found.empty.is_none() && balances(read).any(|(_, balance)| balance == Some(0)) {
                found.empty = Some(snapshot);
            }
            found.nil.extend(balances(read).find(|(_, balance)| balance.is_none()).map(|(account, _)| (read, account)));
            let below = |(account, balance): (_, Option<i64>)| Some((read, account, balance.filter(|b| *b < 0)?));
            found.negative.extend(balances(read).find_map(below));
        }
        found
    }

    /// Returns the first of the reads that have the most common value of a property.
    fn usual<T: Copy + Eq + std::hash::Hash>(&self, of: impl Fn(&Snapshot<'a>) -> Option<T>) -> Option<Snapshot<'a>> {
        let mut votes: FxHashMap<T, (usize, usize)> = FxHashMap::default();
        for (at, which) in self.all.iter().enumerate().filter_map(|(at, read)| Some((at, of(read)?))) {
            votes.entry(which).or_insert((0, at)).0 += 1;
        }
        let (_, first) = votes.into_values().max_by_key(|(votes, first)| (*votes, usize::MAX - first))?;
        Some(self.all[first])
    }
}

fn judge_object(object: &Object<'_>, options: &Options, findings: &mut Findings) {
    let name = object.name();
    let snapshots = Snapshots::new(object);
    let describe_read =
        |read: Operation<'_>| format!("client {} read the accounts{name} {}", read.client(), read.ended());

    findings.judged += snapshots.all.len();
    findings.count("reads", snapshots.all.len());

    findings.count("nil-balances", snapshots.nil.len());
    let nil = snapshots.nil.iter();
    let mut nil =
        nil.map(|(read, account)| (*read, format!("{}, and account {account} had no balance", describe_read(*read))));
    findings.list("nil-balance", &mut nil.clone());
    if let Some((read, sentence)) = nil.next() {
        findings.anomalies.push(anomaly("nil-balance", [read], sentence + &others(snapshots.nil.len(), "read")));
    }

    findings.count("negative-balances", snapshots.negative.len());
    let negative = snapshots.negative.iter().filter(|_| !options.negative_balances);
    let mut negative = negative.map(|(read, account, balance)| {
        (*read, format!("{}, and account {account} held {balance}", describe_read(*read)))
    });
    findings.list("negative-value", &mut negative.clone());
    if let Some((read, sentence)) = negative.next() {
        let sentence = sentence + &others(snapshots.negative.len(), "read");
        findings.anomalies.push(anomaly("negative-value", [read], sentence));
    }

    judge_accounts(&snapshots, options, &describe_read, findings);
    judge_totals(&snapshots, options, &describe_read, findings);
}

/// Reports the reads that show other accounts than the expected ones.
fn judge_accounts<'a>(
    snapshots: &Snapshots<'a>,
    options: &'a Options,
    describe_read: &dyn Fn(Operation<'a>) -> String,
    findings: &mut Findings,
) {
    let usual = snapshots.usual(|read| Some(read.accounts));
    let expected: FxHashSet<Account<'a>> = match (&options.accounts, usual) {
        (Some(given), _) => given.iter().map(Account::new).collect(),
        (None, Some(usual)) => snapshots.accounts[usual.accounts].iter().copied().collect(),
        (None, None) => return,
    };

    let differs = |shown: &Vec<Account<'a>>| {
        shown.len() != expected.len() || shown.iter().any(|account| !expected.contains(account))
    };
    let is_wrong: Vec<bool> = snapshots.accounts.iter().map(differs).collect();
    let wrong_reads: Vec<&Snapshot<'a>> = snapshots.all.iter().filter(|read| is_wrong[read.accounts]).collect();
    let Some(first) = wrong_reads.first().copied().copied() else { return };

    // If some read shows an account with balance 0, a missing account is a violation. That read is then part of the
    // proof.
    let (read, witness) = match (&options.accounts, snapshots.empty, usual) {
        (Some(_), ..) => (first, None),
        (None, Some(empty), Some(usual)) if is_wrong[empty.accounts] => (empty, Some(usual.read)),
        (None, Some(empty), _) => (first, Some(empty.read)),
        (None, None, _) => return,
    };
    findings.count("different-accounts", wrong_reads.len());

    let shown = &snapshots.accounts[read.accounts];
    let shown_set: FxHashSet<Account<'a>> = shown.iter().copied().collect();
    let lacking =
        expected.iter().filter(|account| !shown_set.contains(account)).min_by_key(|account| account.to_string());
    let unexpected = shown.iter().find(|account| !expected.contains(account));
    let problem = match (lacking, unexpected) {
        (Some(account), _) => format!("account {account} was missing"),
        (None, Some(account)) => format!("there was an account {account}"),
        (None, None) => return,
    };

    let against = match witness {
        Some(other) => {
            let verb = if lacking.is_some() { "found it" } else { "did not find it" };
            format!(", where client {} {verb} {}", other.client(), other.ended())
        }
        None => " compared with the given accounts".to_owned(),
    };
    let sentence = format!("{}, and {problem}{against}{}", describe_read(read.read), others(wrong_reads.len(), "read"));
    findings.anomalies.push(anomaly("different-accounts", [read.read].into_iter().chain(witness), sentence));
}

fn judge_totals<'a>(
    snapshots: &Snapshots<'a>,
    options: &Options,
    describe_read: &dyn Fn(Operation<'a>) -> String,
    findings: &mut Findings,
) {
    let usual = snapshots.usual(|read| read.total);
    let (expected, witness) = match (options.total, usual) {
        (Some(given), _) => (i128::from(given), None),
        (None, Some(usual)) => (usual.total.unwrap_or_default(), Some(usual.read)),
        (None, None) => return,
    };

    let wrong: Vec<WrongTotal<'a>> = snapshots.all.iter().filter_map(|read| WrongTotal::new(read, expected)).collect();
    findings.count("wrong-totals", wrong.len());
    let Some(first) = wrong.first() else { return };

    // `max_by_key` returns the last of equal items, so the reversal selects the earliest read.
    let worst = wrong.iter().rev().max_by_key(|one| one.off_by).unwrap_or(first);
    findings.at_least("off-by-max", u64::try_from(worst.off_by).unwrap_or(u64::MAX));

    let against = match witness {
        Some(other) => format!("than client {} found {}", other.client(), other.ended()),
        None => format!("than the expected {expected}"),
    };
    let describe =
        |one: &WrongTotal<'a>| format!("{}, and they held {} {against}", describe_read(one.read), one.amounts());
    findings.list("wrong-total", &mut wrong.iter().map(|one| (one.read, describe(one))));

    let mut sentence = describe(first) + &others(wrong.len(), "read");
    if wrong.len() > 1 {
        let process = worst.read.client();
        let ended = worst.read.ended();
        sentence += &format!("; the largest difference is that of client {process} {ended}: {}", worst.amounts());
    }
    findings.anomalies.push(anomaly("wrong-total", [first.read].into_iter().chain(witness), sentence));
}

struct WrongTotal<'a> {
    read: Operation<'a>,
    total: i128,
    off_by: u128,
    is_too_low: bool,
}

impl<'a> WrongTotal<'a> {
    /// Returns `None` if the total is right or unknown.
    fn new(snapshot: &Snapshot<'a>, expected: i128) -> Option<WrongTotal<'a>> {
        let total = snapshot.total.filter(|total| *total != expected)?;
        Some(WrongTotal { read: snapshot.read, total, off_by: total.abs_diff(expected), is_too_low: total < expected })
    }

    /// `95 together, 5 less`.
    fn amounts(&self) -> String {
        format!("{} together, {} {}", self.total, self.off_by, if self.is_too_low { "less" } else { "more" })
    }
}

pub(super) fn mismatch(operation: Operation<'_>) -> Option<String> {
    if operation.function() != "read" || operation.outcome() != Outcome::Ok {
        return None;
    }
    let is_balance = |value: &Value| matches!(value, Value::Int(_) | Value::Nil);
    let fine = match operation.result() {
        Value::Nil => true,
        Value::Map(entries) => entries.iter().all(|(_, balance)| is_balance(balance)),
        Value::List(items) => items.iter().all(is_balance),
        _ => false,
    };
    (!fine).then(|| format!("expected a map of accounts to whole numbers as its result, found {}", operation.result()))
}
