//! Finds the stored runs of a campaign, and their reductions.

use std::path::Path;

use shakedown_engine::campaign;
use shakedown_results::RunRecord;
use shakedown_results::store::directory;
use shakedown_results::store::journal::CampaignRecord;

/// Adds to each run of a journal the directory of its files and the command that repeats it.
pub(crate) fn found(mut records: Vec<RunRecord>, of: &CampaignRecord, out: &Path) -> Vec<RunRecord> {
    for record in &mut records {
        // The directory may hold a run of the same name from another campaign.
        let kept = directory::find(out, &record.run, |kept| kept.events_hash == record.events_hash);
        record.directory = kept.and_then(|kept| kept.directory);
        if let Some(folder) = &record.directory {
            record.replay = campaign::replay(Path::new(folder));
        } else if let Some(subject) = of.subjects.iter().find(|subject| subject.run(record.seed) == record.run) {
            record.replay = subject.command_for(record.seed);
        }
    }
    records
}

/// Returns the stored reduction of a run, with a replay command for its current directory.
pub(crate) fn stored_reduction(original: &RunRecord) -> Option<RunRecord> {
    let reduced = directory::reduction_of(original)?;
    Some(RunRecord { replay: campaign::replay(Path::new(reduced.directory.as_ref()?)), ..reduced })
}
