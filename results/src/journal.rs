//! The journal of a campaign, `runs.jsonl`: a header that describes the campaign, then a line for each finished run.
//!
//! Each line is appended immediately, so that a killed campaign can be resumed and the parts of several machines can be
//! merged. The content doesn't depend on the machine: the same seeds give the same bytes, regardless of interruptions
//! and of the number of machines.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::fs::{self, File, TryLockError};
use std::io::{self, BufRead, BufReader, Write};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::directory::{WriteError, read_record, write_file};
use crate::record::RunRecord;

/// The schema of a [`CampaignRecord`].
pub const CAMPAIGN_SCHEMA: &str = "shakedown/campaign/1";
/// The file name of the journal.
pub const JOURNAL: &str = "runs.jsonl";
/// The file that the writer of a journal keeps locked.
const LOCK: &str = ".journal";

/// The definition of a campaign.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CampaignRecord {
    /// [`CAMPAIGN_SCHEMA`].
    pub schema: String,
    /// The version of Shakedown.
    pub version: String,
    /// A hash of the program. Another build makes another campaign.
    pub build: String,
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
}

impl CampaignRecord {
    /// Returns the names of all runs in order, each with its command.
    pub fn runs(&self) -> impl Iterator<Item = (String, String)> {
        let [from, to] = self.seeds;
        let of_seed = |seed: u64| {
            let command = move |subject: &Subject| subject.command.replace("{seed}", &seed.to_string());
            self.subjects.iter().map(move |subject| (subject.run(seed), command(subject)))
        };
        (from..to).flat_map(of_seed)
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
    #[error("part {part} of {parts} is missing")]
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
    #[error("{missing}: run their parts again with --resume, which executes only the missing runs")]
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
        let named = ranges.iter().map(|(from, to)| match to - from {
            1 => from.to_string(),
            _ => format!("{from}..{to}"),
        });
        const SHOWN: usize = 20;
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
        let end = bytes.iter().rposition(|byte| *byte == b'\n').unwrap_or(0);
        let mut lines = bytes[..end].split(|byte| *byte == b'\n').zip(1..);
        let malformed = |line, error: serde_json::Error| JournalError::Malformed {
            path: path.clone(),
            line,
            problem: error.to_string(),
        };
        let Some((first, _)) = lines.next().filter(|(first, _)| !first.is_empty()) else { return Ok(None) };
        let campaign = serde_json::from_slice(first).map_err(|error| malformed(1, error))?;
        let run = |(text, line)| serde_json::from_slice(text).map_err(|error| malformed(line, error));
        let runs = lines.map(run).collect::<Result<_, _>>()?;
        Ok(Some(Journal { folder: folder.to_owned(), campaign, runs }))
    }

    /// Returns the campaign of a directory, if it has a readable journal.
    pub fn campaign_of(folder: &Path) -> Option<CampaignRecord> {
        let mut first = String::new();
        BufReader::new(File::open(folder.join(JOURNAL)).ok()?).read_line(&mut first).ok()?;
        serde_json::from_slice(first.as_bytes()).ok()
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
        let mut known: BTreeMap<&str, (&RunRecord, &Path)> = BTreeMap::new();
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
        let parts: BTreeSet<[u64; 2]> = parts.iter().filter_map(|part| part.campaign.part).collect();
        if let Some(&[_, count]) = parts.first()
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
        if missing.is_empty() || campaign.open_ended {
            return Ok((campaign, runs));
        }
        Err(JournalError::Missing { missing: Seeds(missing) })
    }
}

/// Describes the difference between two campaigns, if there is one.
fn difference(one: &CampaignRecord, other: &CampaignRecord) -> Option<String> {
    let seeds = |campaign: &CampaignRecord| format!("{}..{}", campaign.seeds[0], campaign.seeds[1]);
    let subjects = |campaign: &CampaignRecord| campaign.subjects.iter().map(|of| of.runs.clone()).collect::<Vec<_>>();
    if one.version != other.version {
        return Some(format!("version {} and version {}", one.version, other.version));
    }
    if one.build != other.build {
        return Some("they were run by different builds of shakedown".to_owned());
    }
    if let (Some([_, one]), Some([_, other])) = (one.part, other.part)
        && one != other
    {
        return Some(format!("parts of {one} and parts of {other}"));
    }
    if one.seeds != other.seeds {
        return Some(format!("seeds {} and seeds {}", seeds(one), seeds(other)));
    }
    let (mine, theirs) = (subjects(one), subjects(other));
    let odd = mine.iter().find(|of| !theirs.contains(of)).or_else(|| theirs.iter().find(|of| !mine.contains(of)));
    odd.map(|of| format!("only one has {}", of.replace("{seed}", "SEED")))
}

/// Returns the journal line of a run, without the fields that depend on the machine.
fn line(run: &RunRecord) -> String {
    let run = RunRecord { seconds: 0.0, directory: None, replay: String::new(), ..run.clone() };
    serde_json::to_string(&run).expect("a run can be serialized")
}

/// The name given to the journal of an interrupted campaign when another one starts in the same directory.
const SET_ASIDE: &str = "runs.interrupted.jsonl";

/// Renames the journal of an interrupted campaign, so that another one can start in the same directory. Returns the
/// number of its runs and the new path.
///
/// # Errors
/// If it can't be read or renamed.
pub fn set_aside(folder: &Path) -> Result<Option<(usize, PathBuf)>, JournalError> {
    let path = folder.join(JOURNAL);
    let Some(campaign) = Journal::campaign_of(folder).filter(|campaign| !campaign.open_ended) else { return Ok(None) };
    let failed = |source| JournalError::Io { path: path.clone(), source };
    let lines = BufReader::new(File::open(&path).map_err(failed)?).split(b'\n').count();
    let parts = campaign.part.map_or(1, |[_, parts]| parts as usize);
    let (runs, planned) = (lines.saturating_sub(1), campaign.runs().count() / parts);
    if runs == 0 || runs >= planned {
        return Ok(None);
    }
    let aside = folder.join(SET_ASIDE);
    fs::rename(&path, &aside).map_err(failed)?;
    Ok(Some((runs, aside)))
}

/// The runs of earlier campaigns in the same directory, one line each.
const EARLIER: &str = "runs.earlier.jsonl";
/// The maximum number of earlier runs to keep.
const MOST_EARLIER: usize = 2_000;

/// Keeps the runs of the present campaign of a directory, so that the overview page of the next one lists them, too.
/// The newest ones come last.
///
/// # Errors
/// If they can't be written.
pub fn keep_earlier(folder: &Path) -> Result<(), WriteError> {
    let Ok(journal) = File::open(folder.join(JOURNAL)) else { return Ok(()) };
    let before = fs::read_to_string(folder.join(EARLIER)).unwrap_or_default();
    let mut newest: VecDeque<String> = before.split_inclusive('\n').map(str::to_owned).collect();
    let mut journal = BufReader::new(journal);
    let mut line = String::new();
    let mut is_first = true;
    // The last line of an interrupted campaign may be incomplete.
    while journal.read_line(&mut line).is_ok_and(|_| line.ends_with('\n')) {
        let run = std::mem::take(&mut line);
        // The first line describes the campaign.
        if !std::mem::take(&mut is_first) {
            newest.push_back(run);
        }
        if newest.len() > MOST_EARLIER {
            newest.pop_front();
        }
    }
    if newest.is_empty() { Ok(()) } else { write_file(folder, EARLIER, &String::from_iter(newest)).map(|_| ()) }
}

/// Returns the runs of earlier campaigns in a directory, except for those that `is_repeated` names. Runs whose pages are
/// still there have a directory.
pub fn earlier(folder: &Path, is_repeated: impl Fn(&str) -> bool) -> Vec<RunRecord> {
    let text = fs::read_to_string(folder.join(EARLIER)).unwrap_or_default();
    let mut names: BTreeSet<String> = BTreeSet::new();
    let mut runs = Vec::new();
    // If a run was repeated, the last time counts.
    for mut run in text.lines().rev().filter_map(|line| serde_json::from_slice::<RunRecord>(line.as_bytes()).ok()) {
        if is_repeated(&run.run) || !names.insert(run.run.clone()) {
            continue;
        }
        let of = |name: &str| {
            let place = folder.join(name);
            let record = read_record(&place).ok()?;
            Some(RunRecord { directory: Some(place.display().to_string()), ..record })
        };
        run.directory = of(&run.run).filter(|kept| kept.events_hash == run.events_hash).and_then(|kept| kept.directory);
        let shrunk = run.directory.as_ref().and_then(|_| of(&format!("{}-shrunk", run.run)));
        runs.push(run);
        runs.extend(shrunk);
    }
    runs
}

/// A journal that is open for writing. While it exists, no other campaign can write to the same directory.
#[derive(Debug)]
pub struct Writer {
    path: PathBuf,
    file: File,
    _lock: Lock,
}

/// The right to write to a directory. While it exists, no other campaign can write there.
#[derive(Debug)]
pub struct Lock {
    folder: PathBuf,
    _file: File,
}

impl Lock {
    /// Locks a directory.
    ///
    /// # Errors
    /// If it can't be written, or another campaign is writing there.
    pub fn take(folder: &Path) -> Result<Lock, JournalError> {
        let unwritten = |source| JournalError::Unwritten(WriteError { path: folder.to_owned(), source });
        let file = File::options().create(true).truncate(false).write(true).open(folder.join(LOCK));
        let file = file.map_err(unwritten)?;
        match file.try_lock() {
            Ok(()) => Ok(Lock { folder: folder.to_owned(), _file: file }),
            Err(TryLockError::WouldBlock) => Err(JournalError::Busy(folder.to_owned())),
            Err(TryLockError::Error(source)) => Err(unwritten(source)),
        }
    }
}

impl Writer {
    /// Creates the journal of a directory, starting with the runs that are already finished.
    ///
    /// # Errors
    /// If it can't be written, or another campaign is writing there.
    pub fn begin(folder: &Path, campaign: &CampaignRecord, known: &[RunRecord]) -> Result<Writer, JournalError> {
        Writer::begin_locked(Lock::take(folder)?, campaign, known)
    }

    /// As [`Writer::begin`], in a directory that is locked already.
    ///
    /// # Errors
    /// If it can't be written.
    pub fn begin_locked(lock: Lock, campaign: &CampaignRecord, known: &[RunRecord]) -> Result<Writer, JournalError> {
        let path = write_whole(&lock.folder, campaign, known)?;
        let opened = File::options().append(true).open(&path);
        let file = opened.map_err(|source| JournalError::Unwritten(WriteError { path: path.clone(), source }))?;
        Ok(Writer { path, file, _lock: lock })
    }

    /// Appends a finished run.
    ///
    /// # Errors
    /// If it can't be written.
    pub fn append(&mut self, run: &RunRecord) -> Result<(), WriteError> {
        let written = self.file.write_all((line(run) + "\n").as_bytes());
        written.map_err(|source| WriteError { path: self.path.clone(), source })
    }
}

/// Writes a complete journal, with the runs in this order.
///
/// # Errors
/// If it can't be written.
pub fn write_whole(folder: &Path, campaign: &CampaignRecord, runs: &[RunRecord]) -> Result<PathBuf, WriteError> {
    let mut text = serde_json::to_string(campaign).expect("a campaign can be serialized") + "\n";
    runs.iter().for_each(|run| text.push_str(&(line(run) + "\n")));
    write_file(folder, JOURNAL, &text)
}
