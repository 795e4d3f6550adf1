//! The failing and undecided runs of a campaign, each with the reduction of its cause. The overview page and the
//! reports for CI systems describe failures through this module.

use std::path::Path;

use litemap::LiteMap;

use crate::explain::cause::harm_in;
use crate::explain::verdict::failing;
use crate::record::{RunRecord, VerdictWord};
use crate::terminal::what_failed;
use crate::text::shortened;

/// The system, the mode, the workload, the defect and the first anomaly. A campaign reduces one run for each.
pub(crate) type CauseKey<'a> = (&'a str, &'a str, &'a str, Option<&'a str>, Option<&'a str>);

pub(crate) fn cause(run: &RunRecord) -> CauseKey<'_> {
    let first = run.anomalies.first().filter(|_| run.verdict == VerdictWord::Invalid);
    (&run.system, &run.mode, &run.workload, run.defect.as_deref(), first.map(|anomaly| anomaly.name.as_str()))
}

#[derive(Clone, Copy)]
pub(crate) struct Reduction<'a> {
    pub original: &'a RunRecord,
    pub reduced: &'a RunRecord,
}

/// The reductions of a campaign by cause. A merged campaign can have one from each shard.
pub(crate) struct Reductions<'a>(LiteMap<CauseKey<'a>, Vec<Reduction<'a>>>);

impl<'a> Reductions<'a> {
    pub(crate) fn new(runs: &'a [RunRecord], reduced: &'a [RunRecord]) -> Reductions<'a> {
        let mut causes: LiteMap<CauseKey<'a>, Vec<Reduction<'a>>> = LiteMap::new();
        for reduced in reduced {
            let is_original = |run: &&RunRecord| reduced.shrunk.as_ref().is_some_and(|shrunk| shrunk.from == run.run);
            if let Some(original) = runs.iter().find(is_original) {
                causes.entry(cause(original)).or_default().push(Reduction { original, reduced });
            }
        }
        Reductions(causes)
    }

    pub(crate) fn failure(&self, run: &'a RunRecord) -> Failure<'a> {
        let all = self.0.get(&cause(run)).map_or(&[][..], Vec::as_slice);
        let own = all.iter().find(|reduction| reduction.original.run == run.run);
        Failure { run, reduction: own.or(all.first()).copied() }
    }
}

/// A failing or undecided run.
#[derive(Clone, Copy)]
pub(crate) struct Failure<'a> {
    pub run: &'a RunRecord,
    /// The reduction of this run, or else of another one with the same cause.
    pub reduction: Option<Reduction<'a>>,
}

/// The maximum length of an anomaly's sentence, in characters.
const SENTENCE: usize = 400;

impl<'a> Failure<'a> {
    /// The run that was reduced for this cause, or else this one.
    pub(crate) fn representative(self) -> Failure<'a> {
        Failure { run: self.reduction.map_or(self.run, |reduction| reduction.original), ..self }
    }

    /// The reduction, if it is of this run and not of another one with the same cause.
    pub(crate) fn reduced(&self) -> Option<&'a RunRecord> {
        self.reduction.filter(|reduction| reduction.original.run == self.run.run).map(|reduction| reduction.reduced)
    }

    fn shown(&self) -> &'a RunRecord {
        self.reduced().unwrap_or(self.run)
    }

    pub(crate) fn headline(&self) -> String {
        what_failed(self.shown())
    }

    /// The anomaly. An undecided run has none.
    pub(crate) fn sentence(&self) -> Option<String> {
        failing(self.shown()).map(|anomaly| shortened(&anomaly.sentence, SENTENCE))
    }

    /// The first anomaly that clients saw, unless [`Failure::sentence`] describes one. A reduced run often ends at a broken
    /// invariant, before any client is affected.
    pub(crate) fn harm(&self) -> Option<String> {
        failing(self.shown()).filter(|anomaly| anomaly.operations.is_empty())?;
        let here = harm_in(self.shown()).map(|harm| format!("Harm: {harm}"));
        here.or_else(|| Some(format!("Harm in the original run: {}", harm_in(self.run)?)))
    }

    /// The headline, the anomaly and the harm in one line.
    pub(crate) fn line(&self) -> String {
        let ended = |text: String| if text.ends_with(['.', '…']) { text } else { text + "." };
        let first = match self.sentence() {
            Some(sentence) => format!("{}: {sentence}", self.headline()),
            None => self.headline(),
        };
        [Some(first), self.harm()].into_iter().flatten().map(ended).collect::<Vec<_>>().join(" ")
    }
}

/// The path of a run's page from the directory of its campaign, if the run was kept.
pub(crate) fn page_of(run: &RunRecord) -> Option<String> {
    Some(format!("{}/report.html", folder_of(run)?))
}

/// The name of a run's directory. It has a number if the run was written beside an earlier one.
pub fn folder_of(run: &RunRecord) -> Option<&str> {
    let name = Path::new(run.directory.as_ref()?).file_name().and_then(|name| name.to_str());
    Some(name.filter(|name| name.starts_with(&run.run)).unwrap_or(&run.run))
}
