//! The flags of `maelstrom test`, with Maelstrom's names and defaults. Plans store them.

use std::fmt::Display;
use std::ops::RangeInclusive;
use std::path::PathBuf;

use clap::{Args, ValueEnum};
use serde::{Deserialize, Serialize};
use shakedown_simulator::faults::{Injector, Kind, THERE, is_of_clients};

use super::network::Peer;
use super::topology::Topology;
use crate::error::DefinitionError;
use crate::workloads::{Shape, WorkloadKind};

/// Maelstrom's default, in seconds.
const USUAL_INTERVAL: f64 = 10.0;
const NONE: &str = "none";

/// The kinds of faults, in the order of their turns. Maelstrom has the first one.
fn nemeses() -> Vec<Kind> {
    const FIRST: [Kind; 7] =
        [Kind::Partition, Kind::Kill, Kind::Crash, Kind::Pause, Kind::OneWay, Kind::Duplicate, Kind::LateMessage];

    let others = Kind::supported_by(Injector::Maelstrom).into_iter().filter(|kind| !FIRST.contains(kind));
    FIRST.into_iter().chain(others).collect()
}

#[derive(Args, Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Options {
    /// The requests of the clients, and their check
    #[arg(short, long, value_enum, default_value = "lin-kv", value_name = "NAME")]
    pub(super) workload: WorkloadKind,
    /// The program of a node
    #[arg(long, value_name = "FILE")]
    pub(super) bin: PathBuf,
    /// Arguments for the program
    pub(super) arguments: Vec<String>,
    /// Number of nodes, which are then called n0, n1 and so on
    #[arg(long, value_name = "N")]
    node_count: Option<usize>,
    /// Without --node-count: the names of the nodes, or their number [default: n1,n2,n3,n4,n5]
    #[arg(short, long, visible_alias = "node", value_delimiter = ',', value_name = "LIST")]
    nodes: Option<Vec<String>>,
    /// Seconds during which clients send requests: 20, 20s or 2m
    #[arg(long, visible_aliases = ["time", "duration"], default_value_t = 60, value_name = "SECONDS")]
    #[arg(value_parser = whole_seconds)]
    pub(super) time_limit: u64,
    /// Requests a second, of all clients together
    #[arg(long, default_value_t = 5.0)]
    pub(super) rate: f64,
    /// Number of clients; with the suffix n, for each node
    #[arg(long, visible_alias = "clients", default_value = "1n", value_name = "N")]
    concurrency: String,
    /// Mean delay of messages between nodes and services
    #[arg(long, default_value_t = 0, value_name = "MILLISECONDS")]
    pub(super) latency: u64,
    /// Distribution of that delay
    #[arg(long, value_enum, default_value = "constant", value_name = "NAME")]
    pub(super) latency_dist: Distribution,
    /// Faults to inject, comma-separated [default: none]
    #[arg(long, visible_alias = "faults", value_delimiter = ',', value_name = "LIST", value_parser = [Kind::names(&nemeses()), vec![NONE]].concat())]
    pub(super) nemesis: Vec<String>,
    /// Mean duration of a fault [default: 10; with faults that Maelstrom lacks, short enough for each kind to occur]
    #[arg(long, value_name = "SECONDS")]
    pub(super) nemesis_interval: Option<f64>,
    /// For broadcast: the neighbours that nodes are offered
    #[arg(long, value_enum, default_value = "grid", value_name = "NAME")]
    pub(super) topology: Topology,
    /// The share of requests that must succeed: `total`, or a number from 0 to 1
    #[arg(long, value_name = "SHARE", value_parser = share)]
    pub(super) availability: Option<f64>,
    /// For transactions: the levels to check, comma-separated
    #[arg(long, visible_aliases = ["consistency", "claim"], value_delimiter = ',', default_value = "strict-serializable", value_name = "LIST")]
    pub(super) consistency_models: Vec<String>,
    /// For transactions and kafka: number of keys in use at a time
    #[arg(long, visible_alias = "keys", default_value_t = Shape::USUAL.key_count, value_name = "N")]
    pub(super) key_count: usize,
    /// Most reads and writes in a transaction
    #[arg(long, default_value_t = Shape::USUAL.max_txn_length, value_name = "N")]
    pub(super) max_txn_length: usize,
    /// For transactions and kafka: number of writes after which a new key replaces an old one
    #[arg(long, default_value_t = Shape::USUAL.max_writes_per_key, value_name = "N")]
    pub(super) max_writes_per_key: i64,
    /// Wait ten seconds before the final reads, as Maelstrom does, even if the nodes talk only to clients
    #[arg(long)]
    pub(super) full_recovery: bool,
    /// Print what nodes write to standard error
    #[arg(long)]
    #[serde(skip)]
    pub(super) log_stderr: bool,
    /// Print each message when it is sent
    #[arg(long)]
    #[serde(skip)]
    pub(super) log_net_send: bool,
    /// Print each message when it arrives
    #[arg(long)]
    #[serde(skip)]
    pub(super) log_net_recv: bool,
}

#[derive(Clone, Copy, Debug, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Distribution {
    Constant,
    Uniform,
    Exponential,
}

fn share(text: &str) -> Result<f64, &'static str> {
    if text == "total" { Ok(1.0) } else { text.parse().map_err(|_| "expected `total`, or a number from 0 to 1") }
}

fn whole_seconds(text: &str) -> Result<u64, &'static str> {
    let seconds = match text.strip_suffix('m') {
        Some(minutes) => minutes.parse().map(|minutes: u64| minutes.saturating_mul(60)),
        None => text.strip_suffix('s').unwrap_or(text).parse(),
    };
    seconds.map_err(|_| "expected whole seconds or minutes: 20, 20s, 2m")
}

impl Options {
    /// Reads `--faults none` and `--nodes 3` as `run` does. For Maelstrom, `3` would be the name of a single node.
    pub fn with_values_of_run(mut self) -> Options {
        self.nemesis.retain(|name| name != NONE);

        match self.nodes.as_deref() {
            Some([only]) if let Ok(count) = only.parse() => {
                Options { node_count: self.node_count.or(Some(count)), nodes: None, ..self }
            }
            _ => self,
        }
    }

    fn node_count(&self) -> usize {
        self.node_count.or(self.nodes.as_ref().map(Vec::len)).unwrap_or(5)
    }

    pub(super) fn nodes(&self) -> Vec<String> {
        match (self.node_count, &self.nodes) {
            (None, None) => (1..=self.node_count()).map(|node| format!("n{node}")).collect(),
            (None, Some(names)) if self.unusable_name().is_none() => names.clone(),
            _ => (0..self.node_count()).map(|node| format!("n{node}")).collect(),
        }
    }

    /// A name in `--nodes` that plans don't allow, or that belongs to another node, a client or a service.
    pub(super) fn unusable_name(&self) -> Option<&str> {
        let names = self.nodes.as_ref()?;
        for (position, name) in names.iter().enumerate() {
            let is_plain = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
            let is_reserved = is_of_clients(name) || name == THERE || name == "nemesis";
            if !is_plain || is_reserved || Peer::named(name, &names[..position]).is_some() {
                return Some(name);
            }
        }
        None
    }

    /// The kinds in `--nemesis`, in the order of their turns.
    pub(super) fn faults(&self) -> Vec<Kind> {
        nemeses().into_iter().filter(|kind| self.nemesis.iter().any(|name| name == kind.name())).collect()
    }

    /// The kinds for which there are enough nodes.
    pub(super) fn possible_faults(&self) -> Vec<Kind> {
        self.faults().into_iter().filter(|kind| kind.is_felt_by(self.node_count())).collect()
    }

    pub(super) fn nemesis_interval(&self) -> f64 {
        self.nemesis_interval.unwrap_or_else(|| match &self.possible_faults()[..] {
            [] | [Kind::Partition] => USUAL_INTERVAL,
            kinds => USUAL_INTERVAL.min(self.time_limit as f64 / 2.0 / kinds.len() as f64),
        })
    }

    /// 0 if `concurrency` is invalid.
    pub(super) fn clients(&self) -> usize {
        let (count, factor) =
            self.concurrency.strip_suffix('n').map_or((&*self.concurrency, 1), |count| (count, self.node_count()));
        count.parse::<usize>().unwrap_or(0).saturating_mul(factor)
    }

    /// Each node has a client, if only for the final reads.
    pub(super) fn clients_with_readers(&self) -> usize {
        self.clients().max(self.node_count())
    }

    pub(super) fn validate(&self) -> Result<(), DefinitionError> {
        within("--node-count", self.node_count(), 1..=100)?;
        within(&format!("--concurrency {}: the number of clients", self.concurrency), self.clients(), 1..=1_000)?;
        within("--time-limit", self.time_limit, 1..=3_600)?;
        // Each read of a set returns all elements, so memory grows with the square.
        let most = if matches!(self.workload, WorkloadKind::Broadcast | WorkloadKind::GSet) { 3e4 } else { 1e6 };
        within("--rate times --time-limit", self.rate * self.time_limit as f64, 0.0..=most)?;
        within("--latency", self.latency, 0..=10_000)?;
        within("--nemesis-interval", self.nemesis_interval(), 0.01..=3_600.0)?;
        within("--availability", self.availability.unwrap_or(0.0), 0.0..=1.0)?;
        within("--key-count", self.key_count, 1..=10_000)?;
        within("--max-txn-length", self.max_txn_length, 1..=100)?;
        within("--max-writes-per-key", self.max_writes_per_key, 1..=i64::MAX)
    }
}

fn within<T: PartialOrd + Display>(what: &str, value: T, range: RangeInclusive<T>) -> Result<(), DefinitionError> {
    if range.contains(&value) {
        Ok(())
    } else {
        Err(DefinitionError::out_of_range(what, value, format!("{} to {}", range.start(), range.end())))
    }
}
