//! The folder that etcd's robustness tests write: `client-N/operations.json` and `client-N/watch.json`.

use std::io::{self, Read};
use std::path::{Path, PathBuf};

use shakedown_history::ReadError;

use crate::source::text::open;

pub(super) struct EtcdReport {
    clients: Vec<PathBuf>,
}

impl EtcdReport {
    pub(crate) fn in_folder(folder: &Path) -> Option<EtcdReport> {
        let entries = folder.read_dir().ok()?.flatten();
        let clients = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with("client-"));
        let mut report = EtcdReport { clients: clients.map(|entry| entry.path()).collect() };
        report.clients.sort();

        report.files("operations.json").next()?;
        Some(report)
    }

    /// The operations of all clients, as one text.
    pub(crate) fn operations(&self) -> Result<Box<dyn Read + Send>, ReadError> {
        let mut all: Box<dyn Read + Send> = Box::new(io::empty());
        for file in self.files("operations.json") {
            all = Box::new(all.chain(open(&file, None)?).chain(&b"\n"[..]));
        }
        Ok(all)
    }

    pub(crate) fn note(&self) -> Option<String> {
        let watchers = self.files("watch.json").count();
        (watchers > 0).then(|| {
            format!("the watches were not judged (watch.json of {watchers} of {} clients)", self.clients.len())
        })
    }

    fn files(&self, name: &str) -> impl Iterator<Item = PathBuf> {
        self.clients.iter().map(move |client| client.join(name)).filter(|file| file.symlink_metadata().is_ok())
    }
}
