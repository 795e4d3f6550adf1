//! Modes that are named by their numbers: `n5-r2-w4` has five replicas of each key, reads from two and writes to four.
//! A level of Cassandra can stand for R, for W or for both: `n9-rlocal-weach`, `each-quorum-n9`. `abd-n5` is `abd` with
//! majorities of five.

use std::fmt;

use shakedown_checkers::Claim;

use crate::runtime::process::MAX_NODES;
use crate::system::SystemWithModes;
use crate::system::paths::Quorum;

use super::defects::Bug;
use super::levels::Levels;
use super::{EVENTUAL, LINEARIZABLE, QuorumCache, READ_YOUR_WRITES, Settings};

/// The forms of these names, for messages.
pub const FORMS: &str = "nN-rR-wW, LEVEL-nN or abd-nN, where R and W are numbers or levels: one, quorum, all, \
                         local-one, local-quorum (local), each-quorum (each)";

/// A mode with any number of replicas (N), read quorum (R) and write quorum (W).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quorums {
    copies: usize,
    levels: Levels,
    is_atomic: bool,
}

/// The name of a mode has impossible numbers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ModeError {
    name: String,
    problem: String,
    /// The most similar mode that works.
    example: String,
}

impl fmt::Display for ModeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "mode {}: {}; try {}", self.name, self.problem, self.example)
    }
}

impl std::error::Error for ModeError {}

impl Quorums {
    /// Reads a name of the form `nN-rR-wW`, `LEVEL-nN` or `abd-nN`. Returns `None` for a name of another form.
    ///
    /// # Errors
    /// If N is zero or above the limit of nodes, or if R or W is zero or above N.
    pub fn named(name: &str) -> Result<Option<Quorums>, ModeError> {
        let Some(asked) = Name::parse(name) else { return Ok(None) };
        let copies = clamp_copies(asked.copies);
        let Some(read) = parse_quorum(asked.read, copies) else { return Ok(None) };
        let Some(write) = parse_quorum(asked.write, copies) else { return Ok(None) };

        // Clamping N, R and W to their ranges gives the nearest valid mode. If that changes a number, the name is
        // invalid, and the error suggests the clamped mode.
        let levels = Levels { read: clamp_quorum(read, copies), write: clamp_quorum(write, copies) };
        let nearest = Quorums { copies, levels, is_atomic: asked.is_atomic };

        let problem = if copies != asked.copies {
            format!("N must be from 1 to {MAX_NODES}, the limit of nodes")
        } else if levels.read != read {
            format!("R must be from 1 to N, which is {copies}")
        } else if levels.write != write {
            format!("W must be from 1 to N, which is {copies}")
        } else {
            return Ok(Some(nearest));
        };
        Err(ModeError { name: name.to_owned(), problem, example: nearest.name() })
    }

    fn name(self) -> String {
        if self.is_atomic {
            format!("abd-n{}", self.copies)
        } else {
            format!("n{}-r{}-w{}", self.copies, short_name(self.levels.read), short_name(self.levels.write))
        }
    }

    /// The store in this mode. It needs at least N nodes.
    pub fn system(self, bug: Option<Bug>) -> QuorumCache {
        let reads = size_in_settings(self.levels.read);
        let writes = size_in_settings(self.levels.write);
        let settings = if self.is_atomic {
            Settings { reads, writes, ..Settings::atomic() }
        } else {
            Settings::quorums(reads, writes)
        };

        // The settings express plain numbers fully. Only quorums that depend on zones need the levels.
        let levels = if self.levels.depend_on_zones() { Some(self.levels) } else { None };
        QuorumCache { copies: Some(self.copies), levels, ..QuorumCache::new(settings, bug) }
    }

    /// The guarantees that follow from the numbers.
    pub fn claims(self) -> &'static [Claim] {
        if self.is_atomic {
            LINEARIZABLE
        } else if self.levels.intersect(self.copies) {
            READ_YOUR_WRITES
        } else {
            EVENTUAL
        }
    }

    /// A one-line description.
    pub fn summary(self) -> String {
        let effect = if self.is_atomic {
            "linearizable registers without clocks, as in abd"
        } else if self.levels.intersect(self.copies) {
            "the quorums intersect, so clients see their own writes"
        } else {
            "the quorums need not intersect, so it is only eventually consistent"
        };

        let reads = in_words(self.levels.read);
        let writes = in_words(self.levels.write);
        format!("of {} replicas, reads use {reads}, and writes {writes}; {effect}", self.copies)
    }
}

/// The parts of a mode's name.
struct Name<'a> {
    copies: usize,
    read: &'a str,
    write: &'a str,
    is_atomic: bool,
}

impl Name<'_> {
    fn parse(name: &str) -> Option<Name<'_>> {
        // The form `nN-rR-wW`.
        if let Some(rest) = name.strip_prefix('n')
            && let Some((copies, quorums)) = rest.split_once("-r")
        {
            let (read, write) = quorums.split_once("-w")?;
            return Some(Name { copies: parse_number(copies)?, read, write, is_atomic: false });
        }

        // The forms `abd-nN` and `LEVEL-nN`. A number cannot stand for the level.
        let (level, copies) = name.rsplit_once("-n")?;
        let copies = parse_number(copies)?;
        if level == "abd" {
            Some(Name { copies, read: "quorum", write: "quorum", is_atomic: true })
        } else if parse_number(level).is_none() {
            Some(Name { copies, read: level, write: level, is_atomic: false })
        } else {
            None
        }
    }
}

/// Reads decimal digits, without a sign.
fn parse_number(digits: &str) -> Option<usize> {
    if digits.is_empty() || !digits.bytes().all(|digit| digit.is_ascii_digit()) {
        return None;
    }

    // A number that overflows is reported as too large, not as an unknown mode.
    Some(digits.parse().unwrap_or(usize::MAX))
}

/// Reads a number or a level, which may be spelt as Cassandra does: `LOCAL_QUORUM`.
fn parse_quorum(text: &str, copies: usize) -> Option<Quorum> {
    let normalized = text.to_ascii_lowercase().replace('_', "-");
    let quorum = match normalized.as_str() {
        "one" => Quorum::Of(1),
        "two" => Quorum::Of(2),
        "three" => Quorum::Of(3),
        "quorum" => Quorum::Of(copies / 2 + 1),
        "all" => Quorum::Of(copies),
        "local-one" => Quorum::LocalOne,
        "local" | "local-quorum" => Quorum::Local,
        "each" | "each-quorum" => Quorum::Each,
        digits => Quorum::Of(parse_number(digits)?),
    };
    Some(quorum)
}

/// Clamps the number of replicas (N) to the limit of nodes. Zero becomes the default number.
fn clamp_copies(asked: usize) -> usize {
    if asked == 0 { super::COPIES } else { asked.min(MAX_NODES) }
}

/// Clamps a numeric quorum to `1..=copies`. A level that depends on zones stays unchanged.
fn clamp_quorum(quorum: Quorum, copies: usize) -> Quorum {
    match quorum {
        Quorum::Of(size) => Quorum::Of(size.clamp(1, copies)),
        level => level,
    }
}

/// R or W for the [`Settings`]. For a quorum that depends on zones, this is only a lower bound.
fn size_in_settings(quorum: Quorum) -> u8 {
    match quorum {
        Quorum::Of(size) => size as u8,
        Quorum::LocalOne | Quorum::Local | Quorum::Each => 1,
    }
}

fn short_name(quorum: Quorum) -> String {
    match quorum {
        Quorum::Of(size) => size.to_string(),
        Quorum::LocalOne => "local-one".to_owned(),
        Quorum::Local => "local".to_owned(),
        Quorum::Each => "each".to_owned(),
    }
}

fn in_words(quorum: Quorum) -> String {
    match quorum {
        Quorum::Of(size) => size.to_string(),
        Quorum::LocalOne => "one in the client's region".to_owned(),
        Quorum::Local => "a majority in the client's region".to_owned(),
        Quorum::Each => "a majority in each region".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use crate::system::{Recovery, System};

    use super::*;

    #[test]
    fn claims_and_recovery_follow_from_the_numbers() {
        for (name, claims, recovery) in [
            ("n5-r2-w4", READ_YOUR_WRITES, Recovery::AllBut(1)),
            ("n5-r2-w3", EVENTUAL, Recovery::AllBut(2)),
            ("n5-r1-w5", READ_YOUR_WRITES, Recovery::All),
            ("local-quorum-n6", EVENTUAL, Recovery::All),
            ("each-quorum-n9", READ_YOUR_WRITES, Recovery::All),
            ("n9-rLOCAL_QUORUM-wEACH_QUORUM", READ_YOUR_WRITES, Recovery::All),
            ("n9-rlocal-one-weach", EVENTUAL, Recovery::All),
            ("n5-rone-wquorum", EVENTUAL, Recovery::AllBut(2)),
            ("abd-n4", LINEARIZABLE, Recovery::AllBut(1)),
            ("abd-n7", LINEARIZABLE, Recovery::AllBut(3)),
        ] {
            let quorums = Quorums::named(name).unwrap().unwrap();
            assert_eq!((quorums.claims(), quorums.system(None).properties().recovery), (claims, recovery), "{name}");
        }
    }

    #[test]
    fn impossible_numbers_are_refused_with_a_mode_that_works() {
        for name in [
            "n3-r4-w1",
            "n3-r1-w0",
            "n0-r1-w1",
            "abd-n0",
            "abd-n64",
            "each-quorum-n0",
            "n3-rlocal-w4",
            "n99999999999999999999-r300-w1",
        ] {
            let error = Quorums::named(name).unwrap_err();
            assert!(matches!(Quorums::named(&error.example), Ok(Some(_))), "{error}");
        }
        for name in ["abd", "r2-w2", "n3-r1", "n-r1-w1", "n+3-r1-w1", "near-cache-ttl", ""] {
            assert_eq!(Quorums::named(name), Ok(None));
        }
    }
}
