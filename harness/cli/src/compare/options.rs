//! The options that describe a comparison. A scenario file has the same names:
//!
//! ```toml
//! compare = ["raft-kv/lease", "quorum-cache/n5-r2-w4"]
//! regions = { eu = 2, us = 1 }
//! rtt = { eu-us = "80ms" }
//! rate = 500
//! lose = ["region:eu", "leader"]
//! ```

use std::fmt;
use std::path::Path;

use clap::Args;
use serde::Deserialize;
use serde::de::{Deserializer, Error, MapAccess, SeqAccess, Visitor};
use toml::Spanned;

use crate::output::CliError;

// Each value stays text until the flags and the file are merged, so that both get the same errors.
#[derive(Args, Clone, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct Options {
    /// The systems or modes to compare: raft-kv, raft-kv/lease, or any quorums such as quorum-cache/n5-r2-w4 and
    /// quorum-cache/n9-rlocal-weach [default:
    /// raft-kv, paxos-kv, bft-kv, quorum-cache, multi-primary, two-phase-commit and saga]
    #[arg(value_delimiter = ',', value_name = "SYSTEM")]
    #[serde(deserialize_with = "list")]
    pub compare: Vec<String>,
    /// Compare only these modes, comma-separated
    #[arg(long, visible_alias = "mode", value_delimiter = ',', value_name = "LIST")]
    #[serde(deserialize_with = "list")]
    pub modes: Vec<String>,
    /// The guarantees that you need, such as linearizable. The modes that promise them come first
    #[arg(long, visible_aliases = ["claim", "consistency"], value_delimiter = ',', value_name = "LIST")]
    #[serde(deserialize_with = "list")]
    pub need: Vec<String>,
    /// The failures to survive, each in a run of its own: node, node:NAME, nodes:COUNT, leader, follower, witness,
    /// region:NAME, partition:REGION, slow-node, slow-node:ROLE, slow-sync, slow-sync:ROLE, bridge, pause, or none. `region` and `partition` alone
    /// stand for each region [default: region, or without regions partition; node; and further ones for some systems]
    #[arg(long, value_delimiter = ',', value_name = "LIST")]
    #[serde(deserialize_with = "list")]
    pub lose: Vec<String>,
    /// The duration of each failure [default: 2s; longer with long round trips or timeouts]
    #[arg(long, value_name = "D")]
    #[serde(deserialize_with = "text")]
    pub lose_for: Option<String>,
    /// The number of nodes in each region: eu=2,us=2,asia=1. Each region has the same number of clients
    #[arg(long, value_name = "LIST")]
    #[serde(deserialize_with = "text")]
    pub regions: Option<String>,
    /// The round-trip time of each pair of regions: eu-us=80ms,eu-asia=210ms,us-asia=150ms. Without regions, that of
    /// all hosts: 10ms, 0.2ms [default: 4ms]
    #[arg(long, value_delimiter = ',', value_name = "LIST")]
    #[serde(deserialize_with = "list")]
    pub rtt: Vec<String>,
    /// The region of the leader [default: another node leads in each plan; for `node` and `slow-node`, the first region]
    #[arg(long, value_name = "REGION")]
    #[serde(deserialize_with = "text")]
    pub leader: Option<String>,
    /// The region of the witness, which is the last node [default: another one in each plan]
    #[arg(long, value_name = "REGION", visible_alias = "arbiter")]
    #[serde(deserialize_with = "text", alias = "arbiter")]
    pub witness: Option<String>,
    /// The duration of a sync to disk: 2ms, 0.1ms [default: up to 1ms]
    #[arg(long, value_name = "D")]
    #[serde(deserialize_with = "text")]
    pub sync: Option<String>,
    /// Requests per second from all clients, up to 50000 [default: enough for every figure]
    #[arg(long, value_name = "N", allow_negative_numbers = true)]
    #[serde(deserialize_with = "text")]
    pub rate: Option<String>,
    /// The share of requests that only read [default: 50%]
    #[arg(long, value_name = "SHARE", allow_negative_numbers = true)]
    #[serde(deserialize_with = "text")]
    pub reads: Option<String>,
    /// Number of keys, or of the items that orders compete for [default: 100, for transactions and orders 1000]
    #[arg(long, visible_alias = "key-count", value_name = "N")]
    #[serde(deserialize_with = "text")]
    pub keys: Option<String>,
    /// The exponent of the Zipf distribution of keys; YCSB uses 0.99 [default: 0, which is uniform]
    #[arg(long, value_name = "X", allow_negative_numbers = true)]
    #[serde(deserialize_with = "text")]
    pub skew: Option<String>,
    /// The workload for the modes that serve it: registers, list-append, saga or set [default: the first of these]
    #[arg(long, short)]
    #[serde(deserialize_with = "text")]
    pub workload: Option<String>,
    /// The time within which an answer counts towards availability [default: 400ms and five round trips]
    #[arg(long, value_name = "D")]
    #[serde(deserialize_with = "text")]
    pub deadline: Option<String>,
    /// The time for which the clients of all modes wait for one node [default: 120ms, or a multiple that covers
    /// eight round trips]
    #[arg(long, value_name = "D")]
    #[serde(deserialize_with = "text", alias = "client-timeout")]
    pub timeout: Option<String>,
    /// The number of further timeouts after which a client gives up [default: 6]
    #[arg(long, value_name = "N", allow_negative_numbers = true)]
    #[serde(deserialize_with = "text")]
    pub retries: Option<String>,
    /// The node that a client asks after a timeout: nearest or random [default: nearest]
    #[arg(long, value_name = "CHOICE")]
    #[serde(deserialize_with = "text")]
    pub next_node: Option<String>,
    /// The time to detect a failure: the election timeout, or the lease of a primary [default: 150ms, or a multiple
    /// that covers ten round trips]
    #[arg(long, value_name = "D")]
    #[serde(deserialize_with = "text")]
    pub detect: Option<String>,
    /// Repeat the comparison for several values of rate, rtt, reads, nodes or leader, and draw a curve for each mode:
    /// rate=100,1000,10000
    #[arg(long, value_name = "OPTION=LIST")]
    #[serde(deserialize_with = "text")]
    pub sweep: Option<String>,
    /// The longest round trip of a sweep, to which those between the regions are scaled.
    #[arg(skip)]
    #[serde(skip)]
    pub swept_rtt_ms: Option<f64>,
    #[arg(skip)]
    #[serde(skip)]
    pub has_real_servers: bool,
    /// Compare strategies for changing the version instead of modes: all, or a list: see --rollout of `run`. The
    /// systems are then those with several versions, each in one mode
    #[arg(long, value_delimiter = ',', value_name = "LIST")]
    #[serde(deserialize_with = "list")]
    pub rollout: Vec<String>,
    /// The plans for each mode and failure: their number, or A..B [default: 5, rounded up to a multiple of the nodes]
    #[arg(long, visible_alias = "test-count", value_name = "N")]
    #[serde(deserialize_with = "text")]
    pub seeds: Option<String>,
    /// Number of nodes [default: 5, or those of the regions, or the copies of a named mode]
    #[arg(long, visible_alias = "node-count", value_name = "N")]
    #[serde(deserialize_with = "text")]
    pub nodes: Option<String>,
    /// Maximum number of clients; a low rate uses fewer. Each client opens connections as needed [default: 10]
    #[arg(long, visible_alias = "concurrency", value_name = "N")]
    #[serde(deserialize_with = "text")]
    pub clients: Option<String>,
    /// Simulated time that is measured without a failure: 6s, 1500ms [default: 2s, longer with long round trips;
    /// 6s for rollouts and service-tiers]
    #[arg(long, visible_aliases = ["duration", "time-limit"], value_name = "D")]
    #[serde(deserialize_with = "text")]
    pub time: Option<String>,
}

impl Options {
    /// Reads a scenario file.
    pub(crate) fn read(file: &Path) -> Result<Options, CliError> {
        let name = file.display();
        let text = std::fs::read_to_string(file).map_err(|error| CliError(format!("--scenario {name}: {error}")))?;
        // Editors on Windows begin files with a byte order mark.
        let text = text.trim_start_matches('\u{feff}');
        toml::from_str(text).map_err(|error| {
            let before = text.bytes().take(error.span().map_or(0, |span| span.start));
            let line = 1 + before.filter(|byte| *byte == b'\n').count();
            CliError(format!("{name}:{line}: {}", error.message().trim_end()))
        })
    }

    /// Takes the options that are not set from `file`.
    pub(crate) fn or(self, file: Options) -> Options {
        let either = |own: Vec<String>, other| if own.is_empty() { other } else { own };
        Options {
            compare: either(self.compare, file.compare),
            modes: either(self.modes, file.modes),
            need: either(self.need, file.need),
            lose: either(self.lose, file.lose),
            rollout: either(self.rollout, file.rollout),
            lose_for: self.lose_for.or(file.lose_for),
            regions: self.regions.or(file.regions),
            rtt: either(self.rtt, file.rtt),
            leader: self.leader.or(file.leader),
            witness: self.witness.or(file.witness),
            sync: self.sync.or(file.sync),
            rate: self.rate.or(file.rate),
            reads: self.reads.or(file.reads),
            keys: self.keys.or(file.keys),
            skew: self.skew.or(file.skew),
            workload: self.workload.or(file.workload),
            deadline: self.deadline.or(file.deadline),
            timeout: self.timeout.or(file.timeout),
            retries: self.retries.or(file.retries),
            next_node: self.next_node.or(file.next_node),
            detect: self.detect.or(file.detect),
            sweep: self.sweep.or(file.sweep),
            swept_rtt_ms: self.swept_rtt_ms,
            has_real_servers: self.has_real_servers,
            seeds: self.seeds.or(file.seeds),
            nodes: self.nodes.or(file.nodes),
            clients: self.clients.or(file.clients),
            time: self.time.or(file.time),
        }
    }

    /// The first flag that is set and describes the load, the network or the failures.
    pub(crate) fn first_of_load_test(&self) -> Option<&'static str> {
        let flags = [
            ("--regions", self.regions.is_some()),
            ("--sync", self.sync.is_some()),
            ("--lose", !self.lose.is_empty()),
            ("--lose-for", self.lose_for.is_some()),
            ("--rate", self.rate.is_some()),
            ("--reads", self.reads.is_some()),
            ("--keys", self.keys.is_some()),
            ("--skew", self.skew.is_some()),
            ("--workload", self.workload.is_some()),
            ("--deadline", self.deadline.is_some()),
            ("--rtt", !self.rtt.is_empty()),
            ("--timeout", self.timeout.is_some()),
            ("--retries", self.retries.is_some()),
            ("--next-node", self.next_node.is_some()),
            ("--detect", self.detect.is_some()),
            ("--sweep", self.sweep.is_some()),
        ];
        flags.into_iter().find(|(_, is_set)| *is_set).map(|(flag, _)| flag)
    }
}

fn text<'de, D: Deserializer<'de>>(value: D) -> Result<Option<String>, D::Error> {
    Flag::deserialize(value).map(|Flag(text)| Some(text))
}

fn list<'de, D: Deserializer<'de>>(value: D) -> Result<Vec<String>, D::Error> {
    let Flag(text) = Flag::deserialize(value)?;
    Ok(text.split(',').map(str::trim).filter(|item| !item.is_empty()).map(str::to_owned).collect())
}

/// A value of the file, written as on the command line: a list as `a,b`, a table as `a=1,b=2`.
struct Flag(String);

impl<'de> Deserialize<'de> for Flag {
    fn deserialize<D: Deserializer<'de>>(value: D) -> Result<Flag, D::Error> {
        value.deserialize_any(FlagVisitor).map(Flag)
    }
}

struct FlagVisitor;

impl<'de> Visitor<'de> for FlagVisitor {
    type Value = String;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a text, a number, a list or a table")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<String, E> {
        Ok(text.to_owned())
    }

    fn visit_i64<E: Error>(self, number: i64) -> Result<String, E> {
        Ok(number.to_string())
    }

    fn visit_f64<E: Error>(self, number: f64) -> Result<String, E> {
        Ok(number.to_string())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<String, A::Error> {
        let mut items = Vec::new();
        while let Some(Flag(item)) = list.next_element()? {
            items.push(item);
        }
        Ok(items.join(","))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut table: A) -> Result<String, A::Error> {
        let mut items = Vec::new();
        while let Some((key, Flag(value))) = table.next_entry::<Spanned<String>, Flag>()? {
            items.push((key.span().start, format!("{}={value}", key.get_ref())));
        }
        // The parser sorts keys by name, but regions keep the order of the file.
        items.sort_unstable();
        Ok(items.into_iter().map(|(_, item)| item).collect::<Vec<_>>().join(","))
    }
}
