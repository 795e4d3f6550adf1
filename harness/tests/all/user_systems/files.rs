//! Tests services that keep their data in files with `shakedown::fs`.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufWriter};

use shakedown::fs::{self, blocking};
use shakedown::kv::KvOperation;
use shakedown::prelude::*;
use shakedown::system::Socket;
use tokio::io::AsyncWriteExt;

/// The method by which a store saves its values.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Saves {
    /// Appends to a log and syncs it before it answers.
    InLog,
    /// Appends to a log, and answers before the data is durable.
    InUnsyncedLog,
    /// Replaces the file in one step.
    ByRename,
    /// Overwrites the file, which is incomplete for a moment.
    ByOverwriting,
}

pub struct FileStore(pub Saves);

type Values = BTreeMap<u32, i64>;

/// Reads the log up to its last complete line. The rest was torn by a power loss.
async fn read_log() -> io::Result<(fs::File, Values)> {
    fs::create_dir_all("data").await?;
    let mut options = fs::OpenOptions::new();
    let log = options.create(true).append(true).read(true).open("data/log").await?;
    fs::File::open("data").await?.sync_all().await?;
    let content = fs::read("data/log").await?;
    let whole = content.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1);
    log.set_len(whole as u64).await?;
    // The process may have been killed before it synced the last lines. Nobody may read them until they are durable.
    log.sync_all().await?;
    let lines = content[..whole].lines().map(|line| serde_json::from_str::<(u32, i64)>(&line?).map_err(Into::into));
    Ok((log, lines.collect::<io::Result<_>>()?))
}

impl Saves {
    fn replaces(self) -> bool {
        matches!(self, Saves::ByRename | Saves::ByOverwriting)
    }

    /// Replaces the file of a store that writes all values at once.
    fn replace(self, values: &Values) -> io::Result<()> {
        let path = if self == Saves::ByRename { "values.new" } else { "values" };
        let mut file = BufWriter::new(blocking::File::create(path)?);
        serde_json::to_writer(&mut file, &values.iter().collect::<Vec<_>>())?;
        file.into_inner()?.sync_all()?;
        if self == Saves::ByRename {
            blocking::rename(path, "values")?;
        }
        blocking::File::open(".")?.sync_all()
    }
}

async fn serve(socket: Socket, saves: Saves) -> Result<(), Failure> {
    let (mut log, mut values) = if saves.replaces() {
        // The process may have been killed between the rename and the sync.
        blocking::File::open(".")?.sync_all()?;
        let saved = blocking::read("values").map(|text| serde_json::from_slice::<Vec<(u32, i64)>>(&text));
        (None, saved.unwrap_or(Ok(Vec::new()))?.into_iter().collect())
    } else {
        let (log, values) = read_log().await?;
        (Some(log), values)
    };
    loop {
        let (from, bytes) = socket.receive().await;
        let operation: KvOperation = serde_json::from_slice(&bytes)?;
        let answer: Result<Option<i64>, ()> = match operation {
            KvOperation::Read { key } => Ok(values.get(&key).copied()),
            KvOperation::Cas { key, expected, .. } if values.get(&key).copied() != expected => Err(()),
            KvOperation::Write { key, value } | KvOperation::Cas { key, new: value, .. } => {
                values.insert(key, value);
                if let Some(log) = &mut log {
                    log.write_all(format!("[{key},{value}]\n").as_bytes()).await?;
                    if saves == Saves::InLog {
                        log.sync_data().await?;
                    }
                } else {
                    let saved = values.clone();
                    tokio::task::spawn_blocking(move || saves.replace(&saved)).await??;
                }
                Ok(None)
            }
        };
        socket.send(&from, &serde_json::to_vec(&answer)?);
    }
}

impl System for FileStore {
    type Client = FileClient;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        let saves = self.0;
        async move { serve(node.bind(7000)?, saves).await }
    }

    fn client(&self, client: Client) -> FileClient {
        FileClient(client)
    }
}

pub struct FileClient(Client);

impl Invoke<Kv> for FileClient {
    async fn invoke(&mut self, operation: &KvOperation) -> Outcome<Option<i64>> {
        assert!(fs::read("data/log").await.is_err_and(|error| error.to_string().contains("clients of a test")));
        let Ok(socket) = self.0.bind(0) else { return Outcome::Fail("no port is free".to_owned()) };
        let home = Address { host: self.0.home().clone(), port: 7000 };
        socket.send(&home, &serde_json::to_vec(operation).expect("an operation has a JSON form"));
        let answer = tokio::time::timeout(Duration::from_millis(300), socket.receive()).await;
        match answer.map(|(_, bytes)| serde_json::from_slice(&bytes)) {
            Ok(Ok(Ok(value))) => Outcome::Ok(value),
            Ok(Ok(Err(()))) => Outcome::Fail("it holds another value".to_owned()),
            _ => Outcome::Info("no answer".to_owned()),
        }
    }
}

fn store(saves: Saves) -> Test<FileStore, Kv> {
    let test = test(FileStore(saves)).nodes(1).workload(Kv::default()).claim(Linearizable);
    test.faults(&["power-loss", "kill", "full", "slow-sync"]).seeds(0..12).time(Duration::from_secs(3))
}

#[test]
#[ignore = "long"]
fn a_store_that_syncs_its_files_keeps_every_write() {
    for saves in [Saves::InLog, Saves::ByRename] {
        let summary =
            store(saves).verify_determinism().check().unwrap_or_else(|failure| panic!("{saves:?}: {failure}"));
        assert!(summary.runs.iter().map(|run| run.operations.ok).sum::<usize>() > 500, "{summary}");
    }
}

#[test]
#[ignore = "long"]
fn a_store_that_does_not_sync_or_overwrites_in_place_loses_data() {
    let out = tempfile::tempdir().expect("files can be written");
    let failure = store(Saves::InUnsyncedLog).out(out.path()).check().expect_err("it answers too early");
    assert!(failure.to_string().contains("linearizable is broken"), "{failure}");

    let report = store(Saves::ByOverwriting).out(out.path()).check().expect_err("its file is damaged").to_string();
    let report = report.split_whitespace().collect::<Vec<_>>().join(" ");
    let is_torn = report.contains("EOF while parsing");
    let is_empty = report.contains("read nil") && report.contains("the loss of unsynced data");
    assert!(is_torn || is_empty, "{report}");

    let torn = store(Saves::ByOverwriting).mild().out(out.path()).check().expect_err("its file is torn");
    assert!(torn.to_string().contains("EOF while parsing"), "{torn}");
}

#[test]
fn files_outside_a_node_are_refused() {
    let error = blocking::read("log").expect_err("no node runs here");
    assert!(error.to_string().contains("use std::fs here"), "{error}");
}

/// A service that writes two equal files in a blocking task, one after the other.
struct Pair;

impl System for Pair {
    type Client = Idle;

    #[expect(clippy::manual_async_fn, reason = "an async function would borrow the system")]
    fn node(&self, _: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        async {
            assert!(blocking::read("one").ok() == blocking::read("two").ok(), "the task was interrupted");
            for number in 0_u32.. {
                let write = move || {
                    blocking::write("one", number.to_le_bytes())?;
                    std::thread::sleep(Duration::from_millis(20));
                    blocking::write("two", number.to_le_bytes())
                };
                tokio::task::spawn_blocking(write).await??;
            }
            Ok(())
        }
    }

    fn client(&self, _: Client) -> Idle {
        Idle
    }
}

struct Idle;

impl Invoke<Kv> for Idle {
    async fn invoke(&mut self, _: &KvOperation) -> Outcome<Option<i64>> {
        tokio::time::sleep(Duration::from_millis(30)).await;
        Outcome::Ok(None)
    }
}

#[test]
fn a_kill_interrupts_a_blocking_task() {
    let out = tempfile::tempdir().expect("files can be written");
    let test = test(Pair).nodes(1).workload(Kv::default()).faults(&["kill"]).seeds(0..12).out(out.path());
    let failure = test.time(Duration::from_secs(2)).check().expect_err("it writes one file only");
    assert!(failure.to_string().contains("the task was interrupted"), "{failure}");
}
