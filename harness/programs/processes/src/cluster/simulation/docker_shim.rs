//! The programs `docker` and `docker-compose` of the tests. Each is a script that reports its words, and then waits for
//! another script, which prints the reply and exits.

use std::collections::BTreeMap;
use std::path::PathBuf;

use shakedown_supervisor::{Error, REPORTS, Supervisor};
use tokio::sync::{mpsc, oneshot};

use crate::cluster::docker::{Reply, Request};

/// A report is this word, the number of further words, and those. Each ends with a zero byte.
const MARK: &str = "shakedown-docker";

pub(crate) struct DockerShim {
    /// A shell may need several writes for one report.
    unfinished: BTreeMap<i32, Vec<u8>>,
    requests: mpsc::UnboundedSender<Request>,
    pub receiver: Option<mpsc::UnboundedReceiver<Request>>,
    awaited: Vec<(i32, oneshot::Receiver<Reply>)>,
}

/// The folder that precedes the `PATH` of the tests.
pub(crate) fn folder() -> PathBuf {
    super::directory().join(".docker")
}

impl DockerShim {
    pub(crate) fn install(supervisor: &mut Supervisor) -> Result<DockerShim, Error> {
        let folder = folder();
        let script = format!(
            "#!/bin/sh\nreply={}/reply-$$\nrm -f $reply\nprintf '%s\\0' {MARK} $(($# + 1)) \"$0\" \"$@\" >> {REPORTS}/docker\n\
             until [ -e $reply ]; do sleep 0.05; done\n. $reply\n",
            folder.display()
        );

        supervisor.empty_directory(&folder)?;
        for name in ["docker", "docker-compose"] {
            supervisor.write_script(&folder.join(name), &script)?;
        }

        let (requests, receiver) = mpsc::unbounded_channel();
        Ok(DockerShim { unfinished: BTreeMap::new(), requests, receiver: Some(receiver), awaited: Vec::new() })
    }

    /// Returns false if these bytes of a process are another kind of report.
    pub(crate) fn read(&mut self, process: i32, bytes: &[u8]) -> bool {
        if !self.unfinished.contains_key(&process) && !bytes.starts_with(MARK.as_bytes()) {
            return false;
        }

        let report = self.unfinished.entry(process).or_default();
        report.extend(bytes);
        if let Some(command) = words_of(report) {
            self.unfinished.remove(&process);
            let (reply, awaited) = oneshot::channel();
            self.awaited.push((process, awaited));
            _ = self.requests.send(Request { command, caller: process, reply });
        }
        true
    }

    pub(crate) fn send_replies(&mut self, supervisor: &mut Supervisor) -> Result<(), Error> {
        for (process, mut awaited) in std::mem::take(&mut self.awaited) {
            let Ok(Reply { output, error, status }) = awaited.try_recv() else {
                self.awaited.push((process, awaited));
                continue;
            };

            let [output, error] = [output, error].map(|text| text.replace('\'', r"'\''"));
            let script = format!("printf %s '{output}'; printf %s '{error}' >&2; exit {status}\n");
            supervisor.write_file(&folder().join(format!("reply-{process}")), script.as_bytes())?;
        }
        Ok(())
    }
}

/// `None` until the report is complete.
fn words_of(report: &[u8]) -> Option<Vec<String>> {
    let text = String::from_utf8_lossy(report);
    let mut words = text.strip_suffix('\0')?.split('\0').skip(1);

    let count: usize = words.next()?.parse().ok()?;
    let words = Vec::from_iter(words.map(str::to_owned));
    (words.len() == count).then_some(words)
}
