//! The journal of a campaign, `runs.jsonl`: a header that describes the campaign, then a line for each finished run.
//!
//! Each line is appended immediately, so that a killed campaign can be resumed and the parts of several machines can be
//! merged. The content doesn't depend on the machine: the same seeds give the same bytes, regardless of interruptions
//! and of the number of machines.

mod earlier;
mod takeover;
mod writer;

use std::collections::HashMap;
use std::fmt;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::record::RunRecord;
use crate::store::directory::WriteError;

pub use earlier::{earlier, keep_earlier};
pub use takeover::{EARLIER_SUMMARY, INDEX, JUNIT, SUMMARY, Takeover};
pub use writer::{Lock, Writer, write_whole};

/// The schema of a [`CampaignRecord`].
pub const CAMPAIGN_SCHEMA: &str = "shakedown/campaign/1";
/// The file name of the journal.
pub const JOURNAL: &str = "runs.jsonl";
/// The largest number of seeds in a campaign.
pub const MAX_SEEDS: u64 = 1_000_000;

/// The definition of a campaign.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CampaignRecord {
    /// [`CAMPAIGN_SCHEMA`].
    pub schema: String,
    /// The version of Shakedown.
    pub version: String,
    /// A hash of the program. Another build makes another campaign.
    pub build: String,
    /// True if the first shard of a divided campaign must have the results of the kept failures.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_kept_results: bool,
    /// The first seed, and the one after the last.
    pub seeds: [u64; 2],
    /// True if the campaign may end early, because of a time limit or a maximum number of failures.
    pub open_ended: bool,
    /// The systems to test with each seed, in order.
    pub subjects: Vec<Subject>,
    /// The number of this part, starting at 1, and the number of parts. `None` for an undivided campaign.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub part: Option<[u64; 2]>,
}

/// A system in a mode, with a workload and options.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subject {
    /// The names of its runs, with `{seed}` in place of the seed.
    pub runs: String,
    /// The command that executes a run, with `{seed}` in place of the seed.
    pub command: String,
}

impl Subject {
    /// Returns the name of the run for a seed.
    pub fn run(&self, seed: u64) -> String {
        self.runs.replace("{seed}", &seed.to_string())
    }

    /// Returns the command that executes the run of a seed.
    pub fn command_for(&self, seed: u64) -> String {
        self.command.replace("{seed}", &seed.to_string())
    }
}

impl CampaignRecord {
    /// Parses the first line of a journal.
    fn parse(line: &[u8]) -> Result<CampaignRecord, serde_json::Error> {
        let campaign: CampaignRecord = serde_json::from_slice(line)?;
        let problem = match (campaign.seeds, campaign.part) {
            ([from, to], _) if from > to || to - from > MAX_SEEDS => {
                format!("found the seeds {from}..{to}, expected at most {MAX_SEEDS} seeds")
            }
            (_, Some([part, parts])) if !(1..=parts).contains(&part) => format!("there is no shard {part} of {parts}"),
            _ => return Ok(campaign),
        };
        Err(serde::de::Error::custom(problem))
    }

    /// Returns the names of all runs in order, each with its command.
    pub fn runs(&self) -> impl Iterator<Item = (String, String)> {
        let [from, to] = self.seeds;
        (from..to)
            .flat_map(|seed| self.subjects.iter().map(move |subject| (subject.run(seed), subject.command_for(seed))))
    }
}

/// An error while reading or merging journals.
#[derive(Debug, Error)]
pub enum JournalError {
    /// A file can't be read.
    #[error("{path}: {source}")]
    Io {
        /// The file.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// A line isn't a valid record.
    #[error("{path}:{line}: {problem}")]
    Malformed {
        /// The file.
        path: PathBuf,
        /// The line, starting at 1.
        line: usize,
        /// The error.
        problem: String,
    },
    /// Two directories hold different campaigns.
    #[error("{one} and {other} define different campaigns: {difference}")]
    OtherCampaign {
        /// The first directory.
        one: PathBuf,
        /// The second directory.
        other: PathBuf,
        /// The difference.
        difference: String,
    },
    /// The same plan has produced different results.
    #[error(
        "{run} differs between {one} and {other}: the system is not deterministic; `shakedown doctor` shows the first event that differs"
    )]
    Differs {
        /// The run.
        run: String,
        /// The first directory.
        one: PathBuf,
        /// The second directory.
        other: PathBuf,
    },
    /// A part of the campaign is missing.
    #[error("shard {part} of {parts} is missing")]
    NoPart {
        /// The part, starting at 1.
        part: u64,
        /// The number of parts.
        parts: u64,
    },
    /// Another process is writing to this directory.
    #[error("another campaign is writing to {0}: choose another --out")]
    Busy(PathBuf),
    /// A file can't be written.
    #[error(transparent)]
    Unwritten(#[from] WriteError),
    /// Some runs are missing.
    #[error("{missing}: run their shards again with --resume, which executes only the missing runs")]
    Missing {
        /// Their seeds.
        missing: Seeds,
    },
}

/// Seeds with missing runs.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Seeds(Vec<u64>);

impl fmt::Display for Seeds {
    /// Example: `3 seeds are missing: 4, 7..9`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut ranges: Vec<(u64, u64)> = Vec::new();
        for &seed in &self.0 {
            match ranges.last_mut() {
                Some((_, end)) if *end == seed => *end += 1,
                _ => ranges.push((seed, seed + 1)),
            }
        }

        const SHOWN: usize = 20;
        let named = ranges.iter().map(|(from, to)| match to - from {
            1 => from.to_string(),
            _ => format!("{from}..{to}"),
        });
        let mut names: Vec<String> = named.take(SHOWN).collect();
        if ranges.len() > SHOWN {
            names.push("…".to_owned());
        }

        let are = if self.0.len() == 1 { "seed is" } else { "seeds are" };
        write!(f, "{} {are} missing: {}", self.0.len(), names.join(", "))
    }
}

/// The journal of a directory.
#[derive(Clone, Debug, PartialEq)]
pub struct Journal {
    /// The directory.
    pub folder: PathBuf,
    /// The campaign.
    pub campaign: CampaignRecord,
    /// The finished runs.
    pub runs: Vec<RunRecord>,
}

impl Journal {
    /// Reads the journal of a directory, if there is one. An incomplete last line is ignored, because that run hadn't
    /// finished.
    ///
    /// # Errors
    /// If it can't be read, or another line is invalid.
    pub fn read(folder: &Path) -> Result<Option<Journal>, JournalError> {
        let path = folder.join(JOURNAL);
        let bytes = match fs::read(&path) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(source) => return Err(JournalError::Io { path, source }),
        };

        let complete_end = bytes.iter().rposition(|byte| *byte == b'\n').unwrap_or(0);
        let mut lines = bytes[..complete_end].split(|byte| *byte == b'\n').zip(1..);
        let malformed = |line, error: serde_json::Error| JournalError::Malformed {
            path: path.clone(),
            line,
            problem: error.to_string(),
        };

        let Some((first, _)) = lines.next().filter(|(first, _)| !first.is_empty()) else { return Ok(None) };
        let campaign = CampaignRecord::parse(first).map_err(|error| malformed(1, error))?;
        let run = |(text, line)| serde_json::from_slice(text).map_err(|error| malformed(line, error));
        let runs = lines.map(run).collect::<Result<_, _>>()?;
        Ok(Some(Journal { folder: folder.to_owned(), campaign, runs }))
    }

    /// Returns the campaign of a directory, if it has a readable journal.
    pub fn campaign_of(folder: &Path) -> Option<CampaignRecord> {
        let mut first = String::new();
        BufReader::new(File::open(folder.join(JOURNAL)).ok()?).read_line(&mut first).ok()?;
        CampaignRecord::parse(first.as_bytes()).ok()
    }

    /// Returns the finished runs, for resuming the same campaign.
    ///
    /// # Errors
    /// If the directory holds another campaign.
    pub fn resumed(self, campaign: &CampaignRecord) -> Result<Vec<RunRecord>, JournalError> {
        match difference(&self.campaign, campaign) {
            None => Ok(self.runs),
            Some(difference) => Err(JournalError::OtherCampaign {
                one: self.folder,
                other: PathBuf::from("the command line"),
                difference,
            }),
        }
    }

    /// Merges the parts of a campaign. The runs come in the order in which a single process would have executed them.
    ///
    /// # Errors
    /// If the journals belong to different campaigns, a run has two different results, or runs are missing.
    pub fn merge(parts: &[Journal]) -> Result<(CampaignRecord, Vec<RunRecord>), JournalError> {
        let Some(first) = parts.first() else {
            return Err(JournalError::Missing { missing: Seeds::default() });
        };
        let mut known: HashMap<&str, (&RunRecord, &Path)> = HashMap::new();
        for part in parts {
            if let Some(difference) = difference(&first.campaign, &part.campaign) {
                let (one, other) = (first.folder.clone(), part.folder.clone());
                return Err(JournalError::OtherCampaign { one, other, difference });
            }
            for run in &part.runs {
                let (record, folder) = known.entry(&run.run).or_insert((run, &part.folder));
                if *record != run {
                    let (one, other) = (folder.to_path_buf(), part.folder.clone());
                    return Err(JournalError::Differs { run: run.run.clone(), one, other });
                }
            }
        }
        let parts: Vec<[u64; 2]> = parts.iter().filter_map(|part| part.campaign.part).collect();
        if let Some(&[_, count]) = parts.iter().min()
            && let Some(part) = (1..=count).find(|part| !parts.contains(&[*part, count]))
        {
            return Err(JournalError::NoPart { part, parts: count });
        }
        let campaign = CampaignRecord { part: None, ..first.campaign.clone() };
        let (mut runs, mut missing) = (Vec::with_capacity(known.len()), Vec::new());
        for seed in campaign.seeds[0]..campaign.seeds[1] {
            for subject in &campaign.subjects {
                match known.remove(&*subject.run(seed)) {
                    Some((record, _)) => runs.push(record.clone()),
                    None if missing.last() == Some(&seed) => {}
                    None => missing.push(seed),
                }
            }
        }
        // Each run of a probe follows the runs of its seed.
        let mut probes = Vec::from_iter(known.into_values().map(|(record, _)| record).filter(|run| run.marks.is_probe));
        probes.sort_by_key(|run| &run.run);
        for probe in probes {
            runs.insert(runs.partition_point(|run| run.seed <= probe.seed), probe.clone());
        }

        if missing.is_empty() || campaign.open_ended {
            return Ok((campaign, runs));
        }
        Err(JournalError::Missing { missing: Seeds(missing) })
    }
}

/// Describes the difference between two campaigns, if there is one.
fn difference(one: &CampaignRecord, other: &CampaignRecord) -> Option<String> {
    let seeds = |campaign: &CampaignRecord| format!("{}..{}", campaign.seeds[0], campaign.seeds[1]);
    let subjects =
        |campaign: &CampaignRecord| campaign.subjects.iter().map(|subject| subject.runs.clone()).collect::<Vec<_>>();

    if one.version != other.version {
        return Some(format!("version {} and version {}", one.version, other.version));
    }
    if one.build != other.build {
        return Some(
            "they were run by different builds of shakedown, or with other system files or kept failures".to_owned(),
        );
    }
    if let (Some([_, one]), Some([_, other])) = (one.part, other.part)
        && one != other
    {
        return Some(format!("a split into {one} shards and one into {other}"));
    }
    if one.seeds != other.seeds {
        return Some(format!("seeds {} and seeds {}", seeds(one), seeds(other)));
    }

    let mine = subjects(one);
    let theirs = subjects(other);
    let unshared = mine
        .iter()
        .find(|subject| !theirs.contains(subject))
        .or_else(|| theirs.iter().find(|subject| !mine.contains(subject)));
    unshared.map(|subject| format!("only one has {}", subject.replace("{seed}", "SEED")))
}
