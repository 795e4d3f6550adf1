//! A power loss that needs no model of a file system: the disk hangs, and then the power fails.
//!
//! ```text
//!   ──[ stop, copy the directory ]── no sync returns ──[ kill, put the copy back ]──
//! ```
//!
//! Every sync that returned began before the copy, and the copy is a state that the directory really had. So a server
//! that syncs before it answers loses nothing.

use std::io;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant, SystemTime};

use rustix::process::Signal;
use walkdir::WalkDir;

use super::protocol::PowerCut;
use super::{Keeper, empty};
use crate::process_tree;

/// A thread stops only after its present sync.
const STOP_LIMIT: Duration = Duration::from_secs(10);

impl Keeper {
    pub(super) fn hold_syncs(&self) -> io::Result<()> {
        // A thread in a held sync would never stop, so the hold comes second.
        let copied = self.stop_all().and_then(|()| {
            self.syncs().hold();
            replace(self.copy(), &self.site.directory)
        });

        if !self.is_paused {
            self.signal_all(Signal::CONT);
        }
        copied
    }

    pub(super) fn cut_power(&mut self, load_began: SystemTime) -> io::Result<PowerCut> {
        // The processes must not open a further file after the question.
        self.signal_all(Signal::STOP);
        let bypass = self.syncs().bypass();
        self.kill_all();
        if let Some(means) = bypass {
            return Ok(PowerCut::OnlyKilled(format!("the server uses {means}, with which writes need no sync")));
        }
        let has_data = *self.has_data.get_or_insert_with(|| has_changed(&self.site.directory, load_began));

        let is_full = self.capacity.is_some();
        is_full.then(|| self.fill(false)).transpose()?;
        replace(&self.site.directory, self.copy())?;
        is_full.then(|| self.fill(true)).transpose()?;
        Ok(if has_data { PowerCut::SetBack } else { PowerCut::NoData })
    }

    fn copy(&self) -> &Path {
        self.site.copy.as_deref().expect("a plan with a power loss has a place for the copy")
    }

    fn stop_all(&self) -> io::Result<()> {
        let began = Instant::now();
        for attempt in 1_u32.. {
            self.signal_all(Signal::STOP);
            if process_tree::stand_still() {
                break;
            }
            if began.elapsed() > STOP_LIMIT {
                return Err(io::Error::other("its processes did not stop"));
            }

            // A parent in `vfork` waits for its child, which may have stopped.
            if attempt.is_multiple_of(500) {
                self.signal_all(Signal::CONT);
            }
            std::thread::sleep(Duration::from_millis(1));
        }
        Ok(())
    }
}

/// True if a file below the directory has changed since this time.
fn has_changed(directory: &Path, since: SystemTime) -> bool {
    let statuses = WalkDir::new(directory).min_depth(1).into_iter().flatten().flat_map(|entry| entry.metadata());
    statuses.filter(|status| !status.is_dir()).any(|file| file.modified().is_ok_and(|at| at > since))
}

/// `cp` keeps holes, hard links, modes and times.
fn replace(target: &Path, source: &Path) -> io::Result<()> {
    empty(target)?;
    let output = Command::new("cp").arg("-a").arg(source.join(".")).arg(target).output()?;
    if output.status.success() { Ok(()) } else { Err(io::Error::other(String::from_utf8_lossy(&output.stderr).trim())) }
}
