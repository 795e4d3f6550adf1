//! Draws the configuration of a run of programs. Faults hide each other, so each run has few kinds. A campaign has few
//! seeds, so they take turns instead of leaving the themes to chance.

use std::ops::RangeInclusive;

use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_xoshiro::Xoshiro256PlusPlus;

use super::{Candidate, Load, Programs};
use crate::faults::{Kind, Tag};
use crate::search::pick;
use crate::simulation::chance::Seed;

/// The least number of clients under a dense load (`Theme::Crowd`), unless the user has chosen a number.
const CROWD: u32 = 8;
/// Large values take several writes, fill logs and pages, and so bring compactions about. In the first round of the
/// themes, the stops get values that they can tear, and the sparse run the largest. Each further round shifts the sizes by one.
const MAX_BYTES: [u32; THEME_COUNT] = [1 << 16, 0, 1 << 13, 1 << 9, 1 << 18];

#[derive(Clone, Copy, PartialEq)]
enum Theme {
    /// Processes stop briefly, also during other faults and during their recovery.
    Stops,
    /// Nodes are silent or dead until leases and timeouts expire.
    Outages,
    /// Many clients meet few faults, and their threads switch often.
    Crowd,
    /// The other kinds.
    Rest,
    /// A long load meets a few stops inside rare steps. Many restarts would repair the damage of the first ones.
    Sparse,
}

/// Consecutive seeds take the themes in turn, so this many have them all.
pub const THEME_COUNT: usize = 5;
const THEMES: [Theme; THEME_COUNT] = [Theme::Stops, Theme::Outages, Theme::Crowd, Theme::Rest, Theme::Sparse];

impl Theme {
    /// A few faults are worth a run only if they are kills, and requests show which steps are rare.
    fn suits(self, programs: &Programs) -> bool {
        self != Theme::Sparse || programs.load == Load::Requests && programs.faults.iter().any(Candidate::kills)
    }
}

pub(super) struct Style {
    /// A repeated one is drawn more often.
    pub faults: Vec<Candidate>,
    pub clients: u32,
    /// The most objects of an era.
    pub objects: u32,
    /// The number of operations before each episode.
    pub load: RangeInclusive<u64>,
    pub density: Density,
    /// The size of the largest value.
    pub most_bytes: u32,
    /// The share of the kills that wait for a rare step, and strike inside it.
    pub in_steps: f64,
    /// The shares of the faults that last for seconds or minutes, that another one overlaps, and whose recovery is
    /// struck.
    pub long: f64,
    pub overlapped: f64,
    pub struck: f64,
    /// The share of the outages during which the load goes on.
    pub lagging: f64,
    pub aims_at_leader: bool,
    pub is_crowded: bool,
    /// True if threads also switch between system calls.
    pub switches: bool,
}

/// The number of episodes.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Density {
    /// For each second of the scenario.
    PerSecond(u64),
    /// In the whole run. The last one strikes where a rare step commits.
    Few(u64),
}

impl Candidate {
    /// True if the node has a new process afterwards.
    pub(super) fn stops(&self) -> bool {
        let is_single = !matches!(self.kind, Kind::RollingRestart | Kind::CrashLoop);
        self.kind.has(Tag::Kills) && is_single
            || self.kind == Kind::GracefulStop
            || self.command.as_ref().is_some_and(|command| command.stops)
    }

    /// True if the process ends at once, and a correct system survives that at any time.
    pub(super) fn kills(&self) -> bool {
        self.stops() && !self.is_delicate() && self.kind != Kind::GracefulStop
    }

    pub(super) fn is_maintenance(&self) -> bool {
        self.command.as_ref().is_some_and(|command| command.is_maintenance)
    }

    pub(super) fn overlaps(&self) -> bool {
        self.command.as_ref().is_some_and(|command| command.overlaps)
    }

    pub(super) fn is_for(&self, node: &str) -> bool {
        self.role.as_ref().is_none_or(|role| role.iter().any(|member| member == node))
    }

    /// True if the process lives on, but others wait for it in vain.
    pub(super) fn silences(&self) -> bool {
        matches!(self.kind, Kind::Pause | Kind::PauseClients | Kind::Partition | Kind::OneWay | Kind::Stall)
    }

    /// True if a correct system may lose data when another fault comes on top.
    pub(super) fn is_delicate(&self) -> bool {
        self.kind.has(Tag::Damages) || self.is_command()
    }

    fn is_command(&self) -> bool {
        self.command.is_some()
    }

    fn is_outage(&self) -> bool {
        matches!(self.kind, Kind::Pause | Kind::PauseClients | Kind::Partition)
    }

    /// True for the kinds of [`Theme::Rest`].
    fn is_other(&self) -> bool {
        !self.stops() && !matches!(self.kind, Kind::Pause | Kind::Partition)
    }

    fn stops_or_silences(&self) -> bool {
        self.stops() || self.silences()
    }
}

impl Style {
    pub(crate) fn draw(programs: &Programs, seed: u64, clients: Option<u32>) -> Style {
        let turn = seed as usize % THEME_COUNT;
        let theme = if THEMES[turn].suits(programs) { THEMES[turn] } else { Theme::Rest };
        let round = seed as usize / THEME_COUNT;
        let chance = &mut Seed(seed).stream("style");

        // Only its own clients talk to a node.
        let few = chance.random_range(2..=3).max(programs.serving.len() as u32);
        let usual = Style {
            faults: faults(theme, programs, chance),
            clients: clients.unwrap_or(if theme == Theme::Crowd { few.max(CROWD) } else { few }),
            objects: pick(&[1, 1, 2, 4], chance),
            load: 0..=pick(&[3, 8], chance),
            density: Density::PerSecond(12),
            most_bytes: MAX_BYTES[(turn + round) % MAX_BYTES.len()],
            in_steps: 0.0,
            long: 0.0,
            overlapped: 0.4,
            struck: 0.3,
            lagging: 0.0,
            aims_at_leader: programs.leader_ms.is_some() && !matches!(theme, Theme::Stops | Theme::Sparse),
            is_crowded: false,
            switches: false,
        };

        let style = match theme {
            Theme::Stops => Style { struck: 0.75, in_steps: 0.3, ..usual },
            Theme::Outages => {
                Style { long: 0.8, lagging: 0.15, overlapped: 0.2, objects: pick(&[1, 1, 1, 2], chance), ..usual }
            }
            Theme::Crowd => Style {
                load: 60..=160,
                density: Density::PerSecond(2),
                lagging: 0.8,
                is_crowded: true,
                switches: true,
                ..usual
            },
            Theme::Rest => Style { long: 0.2, lagging: 0.4, load: 0..=16, switches: chance.random_bool(0.3), ..usual },
            Theme::Sparse => Style {
                load: 120..=240,
                objects: pick(&[4, 16], chance),
                density: Density::Few(chance.random_range(1..=3)),
                in_steps: 1.0,
                ..usual
            },
        };
        Style { overlapped: programs.overlap.map_or(style.overlapped, f64::from), ..style }
    }
}

fn faults(theme: Theme, programs: &Programs, chance: &mut Xoshiro256PlusPlus) -> Vec<Candidate> {
    let mut some = |is_wanted: fn(&Candidate) -> bool, most| sample(&programs.faults, is_wanted, most, chance);

    let mut groups = match theme {
        Theme::Stops => {
            vec![some(Candidate::stops, 4), some(|one| one.kind.has(Tag::Kills), 2), some(Candidate::is_outage, 1)]
        }
        Theme::Outages => vec![
            some(Candidate::is_outage, 3),
            some(Candidate::is_outage, 3),
            some(Candidate::stops_or_silences, 1),
            some(|one| one.kind == Kind::Kill, 2),
            some(|one| one.kind == Kind::Kill, 2),
        ],
        // A restart would restore from the disk what a race has lost in memory.
        Theme::Crowd => vec![
            some(Candidate::is_outage, 2),
            some(Candidate::is_other, 1),
            some(|one| one.is_command() && !one.stops(), 1),
        ],
        Theme::Rest => {
            vec![some(Candidate::is_other, 4), some(Candidate::is_command, 1), some(Candidate::stops_or_silences, 2)]
        }
        Theme::Sparse => vec![some(Candidate::kills, 3)],
    };
    if theme != Theme::Crowd {
        groups.push(some(Candidate::is_command, 1));
    }

    let mut faults = groups.concat();
    if faults.is_empty() {
        faults = some(|_| true, 4);
    }

    // The first fault of a list gets at least half of the entries.
    if programs.are_listed
        && theme != Theme::Sparse
        && let Some(first) = programs.faults.first()
    {
        faults.retain(|other| other != first);
        faults.extend(std::iter::repeat_n(first.clone(), faults.len().max(1)));
    }
    faults
}

fn sample(
    all: &[Candidate],
    is_wanted: fn(&Candidate) -> bool,
    most: usize,
    chance: &mut Xoshiro256PlusPlus,
) -> Vec<Candidate> {
    let wanted: Vec<&Candidate> = all.iter().filter(|candidate| is_wanted(candidate)).collect();
    wanted.sample(chance, most).map(|candidate| (*candidate).clone()).collect()
}
