//! **Bank**: clients transfer money between accounts, and the total must not change. A system needs transactions, or a
//! compare-and-set of all accounts at once.

use rand::{Rng, RngExt};
use serde::{Deserialize, Serialize};
use shakedown_checkers::invariants::{Invariant, Options};
use shakedown_checkers::{Consistency, History, Level, Question, Rule, Subject, Value};

use crate::check::figures_of;
use crate::set::WRITES_KEPT;
use crate::txn::{Found, Next, Program, Step};
use crate::workload::nodes_read_last;
use crate::{Check, FinalRead, Invocation, Workload, final_state};

/// The promise of stores whose transactions are atomic and read consistent snapshots.
pub const TOTALS_CONSTANT: Rule = Rule {
    name: "totals-constant",
    summary: "money is neither made nor lost: every read of all accounts has the same total",
};

/// The promise of stores that prevent two withdrawals from spending the same money.
pub const NO_OVERDRAFT: Rule = Rule { name: "no-overdraft", summary: "no account ever has a negative balance" };

/// The weakest level that implies both rules, because it has causal snapshots without lost updates.
const SNAPSHOTS: &[Level] = &[Level::ParallelSnapshotIsolation];

/// Clients transfer money between a few accounts, and read all of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Bank {
    /// Number of accounts; their keys start from 0.
    pub accounts: u32,
    /// Initial balance of each account.
    pub balance: i64,
}

impl Default for Bank {
    /// Six accounts with 20 each.
    fn default() -> Bank {
        Bank { accounts: 6, balance: 20 }
    }
}

/// An operation, also in plans.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(tag = "f", rename_all = "kebab-case", deny_unknown_fields)]
pub enum BankOperation {
    /// Gives all accounts the same balance, unless they are already open. Client 0 does this first.
    Open {
        /// Number of accounts.
        accounts: u32,
        /// Balance of each account.
        balance: i64,
    },
    /// Reads the balances of all accounts at one moment.
    Read {
        /// Number of accounts.
        accounts: u32,
    },
    /// Transfers money. Fails if the balance is too low.
    Transfer {
        /// The account to debit.
        from: u32,
        /// The account to credit.
        to: u32,
        /// The amount.
        amount: i64,
    },
}

/// The error of a transfer that exceeds the balance.
pub const NOT_ENOUGH: &str = "there is not enough money";

/// The error of a read so stale that it shows no accounts, and therefore no total.
pub const NOT_OPEN: &str = "no account is open yet";

impl Program for BankOperation {
    type Answer = Vec<i64>;

    fn next(&self, found: &[Found]) -> Next {
        match (*self, found) {
            (BankOperation::Open { accounts, .. } | BankOperation::Read { accounts }, []) => {
                Next::Steps((0..accounts).map(Step::Read).collect())
            }
            (BankOperation::Open { accounts, balance }, [Found::Nothing, ..]) if found.len() == accounts as usize => {
                Next::Steps((0..accounts).map(|account| Step::Write(account, balance)).collect())
            }
            (BankOperation::Read { .. }, [Found::Nothing, ..])
                if found.iter().all(|account| *account == Found::Nothing) =>
            {
                Next::Abort(NOT_OPEN)
            }
            (BankOperation::Transfer { from, to, .. }, []) => Next::Steps(vec![Step::Read(from), Step::Read(to)]),
            (BankOperation::Transfer { from, to, .. }, [..]) if from == to => Next::Commit,
            (BankOperation::Transfer { from, to, amount }, [has, gets]) => {
                let (has, gets) = (has.number().unwrap_or(0), gets.number().unwrap_or(0));
                if has < amount {
                    return Next::Abort(NOT_ENOUGH);
                }
                Next::Steps(vec![Step::Write(from, has - amount), Step::Write(to, gets + amount)])
            }
            _ => Next::Commit,
        }
    }

    fn answer(&self, found: Vec<Found>) -> Vec<i64> {
        match self {
            BankOperation::Read { .. } => found.iter().map(|balance| balance.number().unwrap_or(0)).collect(),
            BankOperation::Open { .. } | BankOperation::Transfer { .. } => Vec::new(),
        }
    }
}

impl Workload for Bank {
    type Planned = BankOperation;
    type Operation = BankOperation;
    /// The balances that a read returned, by account; empty for other operations.
    type Value = Vec<i64>;
    type Memory = ();

    fn name(&self) -> &'static str {
        "bank"
    }

    fn summary(&self) -> &'static str {
        "transfers between six accounts, and reads of all of them: the total never changes"
    }

    fn parameters(&self) -> serde_json::Value {
        serde_json::json!(self)
    }

    fn with_parameters(&self, parameters: &serde_json::Value) -> Result<Bank, String> {
        match crate::workload::parameters_as::<Bank>(parameters)? {
            bank @ Bank { accounts: 2..=1_000, balance: 1..=1_000_000_000 } => Ok(bank),
            _ => Err("expected `accounts` from 2 to 1000, and `balance` from 1 to 1000000000".to_owned()),
        }
    }

    fn setup(&self) -> Vec<BankOperation> {
        vec![BankOperation::Open { accounts: self.accounts, balance: self.balance }]
    }

    fn plan(&self, _: u32, _: u32, operations: usize, chance: &mut impl Rng) -> Vec<BankOperation> {
        let mut draw = |_| {
            if chance.random_range(0..10) < 4 {
                return BankOperation::Read { accounts: self.accounts };
            }
            let from = chance.random_range(0..self.accounts);
            let to = (from + chance.random_range(1..self.accounts)) % self.accounts;
            BankOperation::Transfer { from, to, amount: chance.random_range(1..=(self.balance + 1) / 2) }
        };
        (0..operations).map(&mut draw).collect()
    }

    /// Transfers money from a different account at each attempt, until one has enough.
    fn probe(&self, client: u32, attempt: u32) -> Vec<BankOperation> {
        let from = client.wrapping_add(attempt) % self.accounts;
        vec![BankOperation::Transfer { from, to: (from + 1) % self.accounts, amount: 1 }]
    }

    /// All clients together read all accounts through every node.
    fn last_look(&self, client: u32, clients: u32, nodes: &[String]) -> Vec<FinalRead<BankOperation>> {
        let read = BankOperation::Read { accounts: self.accounts };
        nodes_read_last(client, clients, nodes)
            .map(|node| FinalRead { operation: read, at: Some(node.clone()) })
            .collect()
    }

    fn resolve(planned: &BankOperation, (): &()) -> BankOperation {
        *planned
    }

    fn invocation(operation: &BankOperation) -> Invocation {
        let (function, value) = match *operation {
            BankOperation::Open { accounts, balance } => {
                ("open", Value::List((0..accounts).map(|_| Value::Int(balance)).collect()))
            }
            BankOperation::Read { .. } => ("read", Value::Nil),
            BankOperation::Transfer { from, to, amount } => {
                let part = |name: &str, value: i64| (Value::text(name), Value::Int(value));
                let parts = [part("amount", amount), part("from", from.into()), part("to", to.into())];
                ("transfer", Value::Map(parts.into()))
            }
        };
        Invocation { function, key: None, value }
    }

    fn completion(operation: &BankOperation, balances: &Vec<i64>) -> Value {
        match operation {
            BankOperation::Read { .. } => Value::List(balances.iter().copied().map(Value::Int).collect()),
            BankOperation::Open { .. } | BankOperation::Transfer { .. } => Bank::invocation(operation).value,
        }
    }

    /// In a linearizable store, a single order of all transfers explains the balances of every read, not only their
    /// total. In a store with stale reads, it explains at least the final balances.
    fn checks(&self) -> Vec<Check> {
        let linearizable = Question {
            invariants: Options { linearizable: true, ..self.options() },
            ..Question::new(Subject::Invariant(Invariant::Bank), Consistency::Invariant)
        };
        let mut checks = self.rules();
        checks.extend([
            Check::question(Level::StrictSerializable, linearizable.clone()),
            Check::question(Level::Linearizable, linearizable.clone()),
            final_state::explained_by(linearizable),
        ]);
        checks
    }

    /// A retried transfer may move its money twice, so only the total can be checked.
    fn checks_with_repeats(&self) -> Vec<Check> {
        let mut checks = self.rules();
        checks.push(Check::invariant(WRITES_KEPT, Invariant::Bank, self.options()).in_the_last_look());
        checks
    }

    fn figures(&self, history: &History) -> Vec<(&'static str, u64)> {
        figures_of(history, Invariant::Bank, &self.options())
    }
}

impl Bank {
    fn options(&self) -> Options {
        Options {
            total: Some(i64::from(self.accounts) * self.balance),
            accounts: Some((0..self.accounts).map(|account| Value::Int(account.into())).collect()),
            ..Options::default()
        }
    }

    /// The rules that each read must satisfy separately.
    fn rules(&self) -> Vec<Check> {
        let allowing_overdrafts = Options { negative_balances: true, ..self.options() };
        vec![
            Check::invariant(TOTALS_CONSTANT, Invariant::Bank, allowing_overdrafts).following_from(SNAPSHOTS),
            Check::invariant(NO_OVERDRAFT, Invariant::Bank, self.options())
                .only_for_anomaly("negative-value")
                .following_from(SNAPSHOTS),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Outcome::{Info, Ok};
    use crate::testing::{Judged, distinct_final_reads, planned, round_trips_through_json};

    #[test]
    fn transfers_use_two_existing_accounts() {
        for operation in planned(&Bank::default()) {
            match operation {
                BankOperation::Transfer { from, to, amount } => assert!(from != to && from.max(to) < 6 && amount > 0),
                BankOperation::Read { accounts } => assert_eq!(accounts, 6),
                BankOperation::Open { .. } => panic!("accounts are opened once"),
            }
        }
        assert_eq!(distinct_final_reads(&Bank::default(), 3), 5);
        round_trips_through_json(&Bank::default());
    }

    #[test]
    fn transfers_keep_the_total_and_never_overdraw() {
        let transfer = BankOperation::Transfer { from: 2, to: 0, amount: 5 };
        let found = |from, to| [Found::Number(from), Found::Number(to)];
        assert_eq!(transfer.next(&found(5, 1)), Next::Steps(vec![Step::Write(2, 0), Step::Write(0, 6)]));
        assert_eq!(transfer.next(&found(4, 1)), Next::Abort(NOT_ENOUGH));
        let open = BankOperation::Open { accounts: 2, balance: 9 };
        assert_eq!(open.next(&found(5, 1)), Next::Commit, "it was open before");
        let read = BankOperation::Read { accounts: 2 };
        assert_eq!(read.next(&[Found::Nothing, Found::Nothing]), Next::Abort(NOT_OPEN));
        assert_eq!(read.next(&[Found::Number(1), Found::Nothing]), Next::Commit, "a partial opening is reported");
    }

    #[test]
    fn earlier_reads_show_which_of_many_unknown_transfers_took_effect() {
        let bank = Bank { accounts: 2, balance: 1_000 };
        let transfer = |amount| BankOperation::Transfer { from: 0, to: 1, amount };
        let read = |moved: i64| (0, BankOperation::Read { accounts: 2 }, Ok(vec![1_000 - moved, 1_000 + moved]));
        let unknown = |process, amount| (process, transfer(amount), Info("timed out".to_owned()));

        let mut operations = vec![(0, bank.setup()[0], Ok(Vec::new()))];
        operations.extend((1..=3).flat_map(|nth| [unknown(nth, 1), read(nth as i64)]));
        operations.extend((4..50).map(|process| unknown(process, 10)));
        operations.push(read(3));
        assert!(Judged::new(&bank, &operations).broken().is_empty());
    }

    #[test]
    fn a_read_must_match_the_transfer_before_it() {
        let bank = Bank { accounts: 2, balance: 10 };
        let transfer = (0, BankOperation::Transfer { from: 0, to: 1, amount: 3 }, Ok(Vec::new()));
        let judged = |balances: [i64; 2]| {
            let read = (0, BankOperation::Read { accounts: 2 }, Ok(balances.to_vec()));
            let rules = Judged::new(&bank, &[(0, bank.setup()[0], Ok(Vec::new())), transfer.clone(), read]).rules;
            let names = ["totals-constant", "no-overdraft", "strict-serializable", "linearizable", "writes-kept"];
            assert_eq!(rules.iter().map(|(name, _)| *name).collect::<Vec<_>>(), names);
            assert!(rules[2].1 == rules[3].1 && rules[3].1 == rules[4].1, "each has to explain this read: {rules:?}");
            [0, 1, 2].map(|at| rules[at].1.concat())
        };
        assert_eq!(judged([7, 13]), ["", "", ""]);
        assert_eq!(judged([7, 10]), ["wrong-total", "", "wrong-total"]);
        assert_eq!(judged([-1, 21]), ["", "negative-value", "negative-value"]);
        assert_eq!(judged([10, 10]), ["", "", "stale-read"]);
        assert_eq!(judged([8, 12]), ["", "", "unexplained-balances"]);
    }
}
