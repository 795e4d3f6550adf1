//! A record of the traced system calls of a run. Compare two of them to verify that the run repeats.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::hash::{BuildHasher, RandomState};
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::Xxh3;

/// The traced system calls of a run, in their order.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Journal {
    pub(crate) entries: Vec<Entry>,
    pub(crate) hosts: Vec<String>,
    pub(crate) program_names: Vec<String>,
    pub(crate) call_names: BTreeMap<u16, String>,
    pub(crate) executables: BTreeSet<PathBuf>,
    /// True if the record could not be taken from the supervisor process.
    pub(crate) is_lost: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Entry {
    /// The time since the host's first turn.
    pub micros: u64,
    pub host: u16,
    pub program_name: u16,
    /// The low bits of its id.
    pub thread: u16,
    pub call: u16,
    pub result: u32,
    pub written_hash: u32,
}

impl Journal {
    /// A hash of all calls. It is random for a lost journal.
    pub fn digest(&self) -> u64 {
        if self.is_lost {
            return RandomState::new().hash_one(());
        }

        let mut hash = Xxh3::new();
        for entry in &self.entries {
            let place = u64::from(entry.host) << 32 | u64::from(entry.thread) << 16 | u64::from(entry.call);
            let outcome = u64::from(entry.result) << 32 | u64::from(entry.written_hash);
            hash.update([entry.micros, place, outcome].map(u64::to_le_bytes).as_flattened());
        }
        hash.digest()
    }

    /// Describes the first call in which two runs differ. A lost journal differs from every other.
    pub fn first_difference(&self, other: &Journal) -> Option<String> {
        if self.is_lost || other.is_lost {
            return Some("the record of the system calls of a run was lost".to_owned());
        }

        let common = self.entries.iter().zip(&other.entries).take_while(|(ours, theirs)| ours == theirs).count();
        let (ours, theirs) = match (self.entries.get(common), other.entries.get(common)) {
            (None, None) => return None,
            (None, Some(_)) => return other.first_difference(self),
            (Some(ours), theirs) => (ours, theirs),
        };

        let call = self.call_name(ours);
        let difference = match theirs {
            Some(theirs) if (theirs.host, theirs.thread) == (ours.host, ours.thread) => {
                if theirs.call != ours.call {
                    format!("called `{call}` in one run and `{}` in the other", other.call_name(theirs))
                } else if theirs.written_hash != ours.written_hash {
                    format!("wrote other bytes with `{call}`")
                } else if theirs.result != ours.result {
                    format!("got another result from `{call}`")
                } else {
                    format!("called `{call}` at another time")
                }
            }
            _ => format!("called `{call}` in only one of the runs"),
        };

        let program = &self.program_names[usize::from(ours.program_name)];
        let host = &self.hosts[usize::from(ours.host)];
        Some(format!("`{program}` on {host} {difference}, {:.3} s after the start", ours.micros as f64 / 1e6))
    }

    /// True if the other run began with the calls of this one.
    pub fn is_beginning_of(&self, other: &Journal) -> bool {
        !self.is_lost && !other.is_lost && other.entries.starts_with(&self.entries)
    }

    /// The programs, scripts and libraries that were executed or mapped as code.
    pub fn executables(&self) -> &BTreeSet<PathBuf> {
        &self.executables
    }

    fn call_name(&self, entry: &Entry) -> &str {
        self.call_names.get(&entry.call).map_or("?", String::as_str)
    }
}

impl fmt::Debug for Journal {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Journal").field("calls", &self.entries.len()).finish_non_exhaustive()
    }
}
