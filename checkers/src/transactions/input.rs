//! The input of a check of transactions: the workload, the options, and the errors for a history that does not fit them.

use thiserror::Error;

use crate::History;
use crate::history::Value;
use crate::levels::Level;

/// The kind of objects that the transactions use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Workload {
    /// Lists, to which transactions append: `["append", key, value]`, `["r", key, [values]]`.
    ListAppend,
    /// Registers, which transactions write: `["w", key, value]`, `["r", key, value]`.
    RwRegister,
}

impl Workload {
    /// All workloads.
    pub const ALL: [Workload; 2] = [Workload::ListAppend, Workload::RwRegister];

    /// The name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Workload::ListAppend => "list-append",
            Workload::RwRegister => "rw-register",
        }
    }

    /// A one-line description.
    pub fn summary(self) -> &'static str {
        match self {
            Workload::ListAppend => {
                "transactions over lists: txn [[r k nil] [append k v]], returning [[r k [v ...]] [append k v]]"
            }
            Workload::RwRegister => "transactions over registers: txn [[r k nil] [w k v]], returning [[r k v] [w k v]]",
        }
    }

    /// Returns the workload with this name.
    pub fn from_name(name: &str) -> Option<Workload> {
        Workload::ALL.into_iter().find(|workload| workload.name() == name)
    }

    /// Guesses the workload from the first micro-operation that is specific to one. Returns `None` if there is none.
    pub fn guess(history: &History) -> Option<Workload> {
        let transactions = || history.operations().filter(|operation| operation.function() == "txn");

        let mut invoked = transactions().flat_map(|operation| micro_operations(operation.argument()));
        if let Some(workload) = invoked.find_map(Workload::from_write) {
            return Some(workload);
        }

        // Without writes, the values that were read may decide.
        transactions().flat_map(|operation| micro_operations(operation.result())).find_map(Workload::from_read)
    }

    fn from_write(micro_operation: &[Value]) -> Option<Workload> {
        let [Value::Text(word), ..] = micro_operation else { return None };
        match &**word {
            "append" => Some(Workload::ListAppend),
            "w" => Some(Workload::RwRegister),
            _ => None,
        }
    }

    fn from_read(micro_operation: &[Value]) -> Option<Workload> {
        let [Value::Text(word), _, value, ..] = micro_operation else { return None };
        match (&**word, value) {
            ("r", Value::Nil) => None,
            ("r", Value::List(_)) => Some(Workload::ListAppend),
            ("r", _) => Some(Workload::RwRegister),
            _ => None,
        }
    }
}

/// Returns the parts of each micro-operation. Anything other than a list counts as empty.
fn micro_operations(transaction: &Value) -> impl Iterator<Item = &[Value]> {
    items(transaction).iter().map(items)
}

fn items(value: &Value) -> &[Value] {
    if let Value::List(items) = value { items } else { &[] }
}

/// Additional sources for the version order of a register: guarantees of the system that the history alone does not
/// reveal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Options {
    /// Each key by itself is linearizable: if a transaction ended before another began, its accesses to a key come
    /// first.
    pub linearizable_keys: bool,
    /// Each key by itself is sequentially consistent: the accesses of a session to a key take effect in its order.
    pub sequential_keys: bool,
    /// In each transaction, the version that was read from a key directly precedes the version that was written to it.
    pub wfr_keys: bool,
}

/// A history that does not consist of such transactions.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum TransactionMismatch {
    /// An operation other than `txn`.
    #[error("operation {index} has the function {function:?}: expected only `txn`")]
    OtherFunction {
        /// Its index in the file.
        index: u64,
        /// The function that was found.
        function: String,
    },
    /// A value that is not a list of micro-operations.
    #[error("operation {index} contains {found}: expected {expected}")]
    Malformed {
        /// Its index in the file.
        index: u64,
        /// The value that was found.
        found: String,
        /// The expected form.
        expected: &'static str,
    },
    /// A value that was written twice, so that the source of its reads is ambiguous.
    #[error(
        "operations {first} and {second} both write {value} to key {key}: expected each value to be written to a key once"
    )]
    Repeated {
        /// The key.
        key: Value,
        /// The value.
        value: Value,
        /// The index of one of them.
        first: u64,
        /// The index of the other one.
        second: u64,
    },
    /// A level for single operations.
    #[error("{} is a level for single operations: expected one for transactions, such as serializable", .0.name())]
    OtherLevel(Level),
}
