//! The parts of the real machine that a simulated run is set into.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{env, fs};

use shakedown_supervisor::files::Layer;

use super::{Containers, Stop};
use crate::probes::wire::Wire;

#[derive(Default)]
pub(crate) struct Surroundings {
    pub project: PathBuf,
    pub containers: Containers,
    /// The directories whose changes all hosts see.
    pub shared: Vec<PathBuf>,
    /// The directories whose changes are real.
    pub real: Vec<PathBuf>,
    /// The directories whose files are copied out after the run.
    pub kept: Vec<PathBuf>,
    /// The changes that the setups have made outside their data directories.
    pub layer: Layer,
    /// For each node, see [`Recipe::files_of_setup`](crate::cluster::recipe::Recipe::files_of_setup).
    pub files_of_setups: Vec<Option<Arc<[u8]>>>,
    /// The run begins no earlier than this time since the Unix epoch.
    pub earliest_date: Duration,
    pub stop: Option<Stop>,
    /// Only the run of a probe has one.
    pub wire: Option<Wire>,
}

impl Surroundings {
    /// As in real time, the hosts share the project and the temporary files.
    pub(crate) fn for_run(project: &Path, stop: Option<Stop>) -> Surroundings {
        let shared = vec!["/tmp".into(), env::temp_dir(), project.to_owned()];
        Surroundings { project: project.to_owned(), shared, stop, ..Surroundings::default() }
    }

    /// A setup builds programs in the project, and fills the caches of its compiler. A folder that holds the home is
    /// no project.
    pub(crate) fn for_setup(project: &Path) -> Surroundings {
        let home = env::home_dir().and_then(|home| home.canonicalize().ok());
        let caches = env::var_os("XDG_CACHE_HOME").map(PathBuf::from).or_else(|| Some(home.as_ref()?.join(".cache")));
        if let Some(caches) = &caches {
            // If the folder were missing, the caches would be in memory, and be copied to each host of each run.
            _ = fs::create_dir(caches);
        }

        let mut real: Vec<PathBuf> = caches.into_iter().chain(project.canonicalize()).collect();
        real.retain(|directory| !home.as_ref().is_some_and(|home| home.starts_with(directory)));
        Surroundings { real, ..Surroundings::default() }
    }
}
