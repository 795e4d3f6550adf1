//! The situations of a comparison in words, and the table with all figures of one.

use super::cell::{Cell, duration};
use super::failures::{ANSWERED, MEDIAN, TAIL};
use super::table::{NO_TOPIC, Table};
use super::{Figure, Group, MeasuredMode, Service, Situation, Study, distinct};
use crate::text::{counted, listed, visible};

/// Selects a figure of a situation.
pub(super) type Measure = fn(&Situation) -> Option<Figure>;

/// The kind of a request.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Kind {
    Read,
    Write,
    /// An order until it is accepted.
    Accepted,
    /// An order until it is done. It is a write, under the name that tells it from the acceptance.
    Done,
}

impl Kind {
    pub(crate) const BOTH: [Kind; 2] = [Kind::Read, Kind::Write];

    /// Returns the kinds that have columns for a group of clients.
    pub(crate) fn shown_for(group: &Group) -> Vec<Kind> {
        let kinds: &[Kind] =
            if group.accepted.is_some() { &[Kind::Read, Kind::Accepted, Kind::Done] } else { &Kind::BOTH };
        kinds.iter().copied().filter(|kind| kind.of(group).requests > 0).collect()
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Kind::Read => "read",
            Kind::Write => "write",
            Kind::Accepted => "accepted",
            Kind::Done => "done",
        }
    }

    pub(crate) fn of(self, group: &Group) -> Service {
        match self {
            Kind::Read => group.reads,
            Kind::Write | Kind::Done => group.writes,
            Kind::Accepted => group.accepted.unwrap_or_default(),
        }
    }
}

impl MeasuredMode {
    /// Returns the mode's service in the situation and for the group with these names. It is empty if there is none.
    pub(super) fn service(&self, situation: &Situation, group: &Group, kind: Kind) -> Service {
        let own = self.situation(&situation.name).and_then(|own| own.groups().find(|other| other.name == group.name));
        own.map(|group| kind.of(group)).unwrap_or_default()
    }

    /// Returns true if the failure aims at the leader, and the mode has none.
    pub(super) fn loses_another_node(&self, failure: &Situation) -> bool {
        failure.name == "leader" && self.situation(&failure.name).is_some_and(|own| own.leaders.is_empty())
    }

    pub(super) fn situation(&self, name: &str) -> Option<&Situation> {
        self.situations.iter().find(|situation| situation.name == name)
    }

    pub(super) fn failures(&self) -> &[Situation] {
        self.situations.get(1..).unwrap_or_default()
    }

    /// Returns the figure of the situation in which its mean is greatest.
    pub(super) fn worst(&self, measure: Measure) -> Option<Figure> {
        self.situations.iter().filter_map(measure).max_by(|one, other| one.mean.total_cmp(&other.mean))
    }
}

impl Situation {
    /// Returns the name without its target: `region` for `region:eu`.
    pub(super) fn kind(&self) -> &str {
        self.name.split_once(':').map_or(&self.name, |(kind, _)| kind)
    }

    pub(super) fn groups(&self) -> impl Iterator<Item = &Group> {
        std::iter::once(&self.all).chain(&self.regions).chain(&self.sides)
    }

    /// Returns the title, or one line for all of the failures that differ only in their region.
    pub(super) fn legend(&self, failures: &[&Situation]) -> String {
        let is_alike = |other: &Situation| other.kind() == self.kind() && other.name != other.kind();
        let is_one_of_several = is_alike(self) && failures.iter().filter(|other| is_alike(other)).count() > 1;
        match self.kind() {
            "region" if is_one_of_several => "region:NAME: all its nodes are down".to_owned(),
            "partition" if is_one_of_several => "partition:NAME: the region is cut off, with its clients".to_owned(),
            _ => self.title(),
        }
    }

    pub(super) fn is_slowness(&self) -> bool {
        self.kind().starts_with("slow-")
    }

    /// The failure in two words, one for each line of a heading.
    pub(super) fn heading(&self) -> [String; 2] {
        let words = match self.name.split_once(':') {
            Some(("partition", region)) => [region, "cut off"],
            Some(("slow-node", target)) => [target, "slow"],
            Some(("slow-sync", target)) => [target, "syncs slowly"],
            Some(("nodes", count)) => return [visible(&format!("{count} nodes")), "down".to_owned()],
            Some((_, target)) => [target, "down"],
            None => match self.name.as_str() {
                "none" => ["no", "failure"],
                "node" => ["a node", "down"],
                role @ ("leader" | "follower" | "witness") => [role, "down"],
                "slow-node" => ["a node", "slow"],
                "slow-sync" => ["a node", "syncs slowly"],
                "pause" => ["leader", "paused"],
                "bridge" => ["partial", "partition"],
                "partition" => ["network", "partition"],
                other => [other, ""],
            },
        };
        words.map(visible)
    }

    /// Examples: `leader down`, `partition`.
    pub(super) fn short_title(&self) -> String {
        if self.name == "partition" { self.name.clone() } else { self.heading().join(" ").trim_end().to_owned() }
    }

    /// The failure at the end of a sentence: `with the leader down`, `in a partition`.
    pub(super) fn circumstance(&self) -> String {
        let title = self.short_title();
        match self.name.as_str() {
            "partition" | "bridge" => format!("in a {title}"),
            "leader" | "follower" | "witness" | "pause" => format!("with the {title}"),
            _ if self.kind() == "region" => format!("with region {title}"),
            _ => format!("with {title}"),
        }
    }

    /// Example: `node: one node is down`.
    pub(super) fn title(&self) -> String {
        match self.name.as_str() {
            "none" => "no failure".to_owned(),
            name => visible(&format!("{name}: {}", self.description)),
        }
    }
}

/// Returns one situation of each name that any of the modes was in. Normal operation comes first.
pub(super) fn situations<'a>(modes: &[&'a MeasuredMode]) -> Vec<&'a Situation> {
    let all = || modes.iter().flat_map(|mode| &mode.situations);
    let names = distinct(all().map(|situation| &situation.name));
    names.into_iter().filter_map(|name| all().find(|situation| situation.name == *name)).collect()
}

impl Study {
    /// The heading of a group of clients. An even split has no majority, whatever its names in JSON say.
    pub(super) fn group_label(&self, situation: &Situation, group: &Group) -> String {
        let is_half = |(name, nodes): &&(String, usize)| {
            situation.name == format!("partition:{name}") && 2 * nodes == self.nodes as usize
        };
        let is_side = situation.sides.contains(group);

        match self.scenario.regions.iter().find(is_half) {
            Some((region, _)) if is_side && group.name == "minority" => format!("{region}'s half"),
            Some(_) if is_side => "other half".to_owned(),
            _ => group.name.clone(),
        }
    }

    /// Returns all figures of one situation.
    pub(super) fn details<'a>(&self, modes: &[&'a MeasuredMode], situation: &Situation) -> Table<'a> {
        let modes: Vec<&MeasuredMode> =
            modes.iter().copied().filter(|mode| mode.situation(&situation.name).is_some()).collect();
        let mut table = Table::new(self, situation.title(), &modes);

        let quantities = [
            (["answered", "in time, %"], ANSWERED),
            (["median", "latency, ms"], MEDIAN),
            (["p99", "latency, ms"], TAIL),
        ];
        for (topic, quantity) in quantities {
            for group in situation.groups() {
                table.add_clients(topic, &self.group_label(situation, group), situation, group, quantity);
            }
        }

        let measures: [(&str, Measure); 2] =
            [("write outage", |one| one.write_outage_ms), ("blocked", |one| one.blocked_ms)];
        for (name, measure) in measures {
            table.add_measured(name, "ms", &|mode| Cell::number(mode.situation(&situation.name).and_then(measure)));
        }
        table.add_risk(NO_TOPIC, situation);
        table.add_harm(situation);
        table
    }

    /// Returns true if no transaction was blocked for more than half of the time for which its coordinator was down.
    pub(super) fn avoids_blocking(&self, mode: &MeasuredMode) -> bool {
        mode.coordinator_blocks_ms.is_some_and(|time| time.most <= self.scenario.failure_ms as f64 / 2.0)
    }

    /// Names the modes that avoid blocking. Returns `None` if none of them prepares transactions.
    pub(super) fn blocking(&self, modes: &[&MeasuredMode]) -> Option<String> {
        modes.iter().find_map(|mode| mode.coordinator_blocks_ms)?;
        let measured = modes.iter().filter(|mode| self.blocks(mode).is_some());
        let (free, blocked): (Vec<&MeasuredMode>, Vec<&MeasuredMode>) =
            measured.partition(|mode| self.blocks(mode) == Some(false));
        let names = |modes: &[&MeasuredMode]| listed(&modes.iter().map(|mode| self.label(mode)).collect::<Vec<_>>());

        // Locks are taken before the coordinator dies and released after it returns, so they can outlast the failure.
        let longest = Figure::from_values(
            blocked.iter().filter_map(|mode| Some(mode.coordinator_blocks_ms?.most)).reduce(f64::max),
        );
        let long = format!(
            "for up to {} s when a coordinator is down for {}",
            Cell::seconds(longest).text,
            duration(self.scenario.failure_ms)
        );
        let nobody = self.no_mode(|mode| self.is_chosen(mode) || self.blocks(mode) == Some(true));

        match (free.len(), blocked.len()) {
            (0, 0) => None,
            (0, _) => Some(format!("{nobody} avoids blocking: prepared transactions hold their locks {long}")),
            (_, 0) => Some(format!("Blocking is avoided by {}", names(&free))),
            (_, others) => {
                let others = if others > 2 { counted(others as u64, "other mode") } else { names(&blocked) };
                Some(format!("Blocking is avoided by {}; in {others}, transactions hold locks {long}", names(&free)))
            }
        }
    }
}
