//! The roles that nodes believed to have over time, derived from the trace.

use std::collections::{BTreeMap, HashMap};
use std::fmt;

use serde_json::Value as Json;
use shakedown_checkers::History;

use crate::record::RunRecord;
use crate::record::trace::TraceLine;
use crate::text::visible;

/// The state of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum State<'a> {
    /// Running, without a reported role.
    Up,
    /// In a role that at most one node should have at a time: `leader`, `primary`.
    Holds(&'a str),
    /// In a temporary role: `candidate`.
    Passes(&'a str),
    /// In the role that most nodes have most of the time: `follower`.
    Usual(&'a str),
    /// Paused in a role that at most one node should have. Another node may hold the role when this one resumes.
    HoldsStill(&'a str),
    /// Paused.
    Still,
    /// Not running.
    Down,
}

impl State<'_> {
    /// Returns the text shown on the page.
    pub(crate) fn word(self) -> String {
        match self {
            State::Up => "up".to_owned(),
            State::Holds(role) | State::Passes(role) | State::Usual(role) => visible(role),
            State::HoldsStill(role) => format!("paused {}", visible(role)),
            State::Still => "paused".to_owned(),
            State::Down => "down".to_owned(),
        }
    }

    fn is_paused(self) -> bool {
        matches!(self, State::Still | State::HoldsStill(_))
    }

    /// Returns the CSS class.
    pub(crate) fn class(self) -> &'static str {
        match self {
            State::Up => "up",
            State::Holds(_) | State::HoldsStill(_) => "leader",
            State::Passes(_) => "candidate",
            State::Usual(_) => "follower",
            State::Still | State::Down => "down",
        }
    }
}

/// A time range in which a node kept its state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Band<'a> {
    /// In simulated nanoseconds.
    pub from: u64,
    /// In simulated nanoseconds.
    pub to: u64,
    pub state: State<'a>,
    pub epoch: Option<Epoch>,
    /// The version of the process, if versions change during the run.
    pub version: Option<u64>,
}

impl Band<'_> {
    /// Example: `v2 leader`.
    pub(crate) fn word(&self) -> String {
        let version = self.version.map(|version| format!("v{version} ")).unwrap_or_default();
        version + &self.state.word()
    }

    /// Returns `term 3` for a leader, and `as of term 3` for other nodes, which may not report a later term.
    pub(crate) fn epoch_words(&self) -> Option<String> {
        let is_exclusive = matches!(self.state, State::Holds(_) | State::HoldsStill(_));
        self.epoch.map(|epoch| if is_exclusive { epoch.to_string() } else { format!("as of {epoch}") })
    }

    /// Example: `v2 leader, term 3`.
    pub(crate) fn words(&self) -> String {
        let epoch = self.epoch_words().map(|epoch| format!(", {epoch}")).unwrap_or_default();
        self.word() + &epoch
    }
}

/// The words that the field `term_name` of an event may have.
const TERM_NAMES: [&str; 3] = ["ballot", "epoch", "view"];

/// The number of a leadership period, such as `term 3`, or of the token of a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Epoch {
    /// The word for it: `term`, `token`, or one of [`TERM_NAMES`].
    pub name: &'static str,
    pub number: u64,
}

impl fmt::Display for Epoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.name, self.number)
    }
}

impl Epoch {
    pub(crate) fn from_line(line: &TraceLine) -> Option<Epoch> {
        let (field, number) = ["term", "epoch"].into_iter().find_map(|field| Some((field, line.number(field)?)))?;
        let own_name = TERM_NAMES.into_iter().find(|name| line.text("term_name") == Some(name));

        // The holder of a lock reports its token in the field for terms.
        let name = if line.text("role") == Some("holder") { "token" } else { own_name.unwrap_or(field) };
        Some(Epoch { name, number })
    }
}

/// Returns the states of each node in order, up to `end`.
pub(crate) fn bands<'a>(record: &'a RunRecord, trace: &'a [TraceLine], end: u64) -> Vec<(&'a str, Vec<Band<'a>>)> {
    let rows: HashMap<&str, usize> = record.nodes.iter().enumerate().map(|(row, node)| (node.as_str(), row)).collect();
    let mut bands: Vec<Vec<Band<'a>>> = vec![Vec::new(); record.nodes.len()];
    let changes_versions = trace.iter().any(|line| line.event == "installed");
    let mut versions: Vec<Option<u64>> = vec![changes_versions.then_some(1); record.nodes.len()];
    if changes_versions {
        // Every node gets a lane, even if it reports no role.
        let first = Band { from: 0, to: end, state: State::Up, epoch: None, version: Some(1) };
        bands.iter_mut().for_each(|bands| bands.push(first));
    }

    // The state of each node before it was paused.
    let mut before_pause: Vec<(State<'a>, Option<Epoch>)> = vec![(State::Up, None); record.nodes.len()];
    for line in trace {
        let Some(&row) = rows.get(line.node.as_str()) else { continue };
        let (state, epoch) = match (line.event.as_str(), line.fields.get("role").and_then(Json::as_str)) {
            ("installed", _) => {
                versions[row] = line.number("version");
                continue;
            }
            ("started", _) => (State::Up, None),
            ("stopped", _) => (State::Down, None),
            ("role", Some(role)) if record.roles.iter().any(|held| held == role) => {
                (State::Holds(role), Epoch::from_line(line))
            }
            ("role", Some(role)) => (State::Passes(role), Epoch::from_line(line)),
            ("paused", _) => match bands[row].last() {
                Some(Band { state: State::Holds(role), epoch, .. }) => (State::HoldsStill(role), *epoch),
                _ => (State::Still, None),
            },
            ("resumed", _) if bands[row].last().is_some_and(|last| last.state.is_paused()) => before_pause[row],
            _ => continue,
        };

        let bands = &mut bands[row];
        // Programs start before their trace does.
        if bands.is_empty() && matches!(state, State::Down | State::Still) {
            bands.push(Band { from: 0, to: end, state: State::Up, epoch: None, version: None });
        }
        if let Some(last) = bands.last()
            && state.is_paused()
            && !last.state.is_paused()
        {
            before_pause[row] = (last.state, last.epoch);
        }

        // The new state ends the last band. A band without duration is dropped.
        if let Some(last) = bands.last_mut() {
            if last.state == state && last.epoch == epoch {
                continue;
            }
            last.to = line.time;
            if last.from == last.to {
                bands.pop();
            }
        }
        bands.push(Band { from: line.time, to: end.max(line.time), state, epoch, version: versions[row] });
    }

    let usual = usual(&bands);
    for band in bands.iter_mut().flatten() {
        if let State::Passes(role) = band.state
            && usual == Some(role)
        {
            band.state = State::Usual(role);
        }
    }

    record.nodes.iter().map(String::as_str).zip(bands).collect()
}

/// Returns the role that nodes spent the most time in, except for exclusive ones.
fn usual<'a>(bands: &[Vec<Band<'a>>]) -> Option<&'a str> {
    let mut times: BTreeMap<&'a str, u64> = BTreeMap::new();
    for band in bands.iter().flatten() {
        if let State::Passes(role) = band.state {
            *times.entry(role).or_default() += band.to - band.from;
        }
    }
    times.into_iter().max_by_key(|(_, time)| *time).map(|(role, _)| role)
}

/// The node that answered an operation, with the role it believed to have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Answer<'a> {
    pub node: &'a str,
    pub role: Option<&'a str>,
    pub epoch: Option<Epoch>,
}

impl Answer<'_> {
    /// Example: `n1, leader of term 2`.
    pub(crate) fn words(&self) -> String {
        let node = visible(self.node);
        match (self.role, self.epoch) {
            (Some(role), Some(epoch)) => format!("{node}, {} of {epoch}", visible(role)),
            (Some(role), None) => format!("{node}, {}", visible(role)),
            (None, Some(epoch)) => format!("{node}, in {epoch}"),
            (None, None) => node,
        }
    }
}

/// Returns the nodes that a checked file names, with the index of each operation.
pub(crate) fn recorded_answers(history: &History) -> impl Iterator<Item = (u64, Answer<'_>)> {
    let answer = |node| Answer { node, role: None, epoch: None };
    history.operations().filter_map(move |operation| Some((operation.index(), answer(operation.node()?))))
}

/// Returns the last answer to each operation, by the operation's index.
pub(crate) fn answers(trace: &[TraceLine]) -> HashMap<u64, Answer<'_>> {
    trace
        .iter()
        .filter(|line| line.event == "answered")
        .filter_map(|line| {
            let operation = line.fields.get("operation")?.as_u64()?;
            let role = line.fields.get("role").and_then(Json::as_str);
            Some((operation, Answer { node: &line.node, role, epoch: Epoch::from_line(line) }))
        })
        .collect()
}
