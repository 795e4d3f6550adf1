//! Services that use the clocks, the randomness, the maps and the threads of the standard library repeat.

#![cfg(all(target_os = "linux", target_env = "gnu", target_pointer_width = "64"))]
#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

#[cfg(feature = "cache")]
mod cache;
// The test that `shakedown init` writes.
mod first_test;
mod harsh;
mod kept;
#[cfg(all(feature = "postgres", feature = "redis"))]
mod manual;
mod network;
#[cfg(feature = "object-store")]
mod object_store;
mod operations;
mod planted;
mod processes;
mod real_calls;
mod real_sockets;
mod reporter;
mod starter;

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::{Instant, SystemTime};

use shakedown::kv::Operation;
use shakedown::net::{TcpListener, TcpStream};
use shakedown::prelude::*;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::sync::Mutex;

use reporter::test_of;

/// Runs the test twice and compares everything that happened.
fn repeats(report: fn() -> String) {
    let hashes = || {
        let passed = test_of(report).check().unwrap_or_else(|failure| panic!("{failure}"));
        passed.runs.into_iter().map(|run| run.events_hash).collect::<Vec<_>>()
    };
    let (first, second) = (hashes(), hashes());
    assert_eq!(first, second);
    assert_ne!(first[0], first[1], "each seed gives another run");
}

#[test]
fn the_date_repeats() {
    repeats(|| format!("{:?}", SystemTime::now().duration_since(SystemTime::UNIX_EPOCH)));
}

#[test]
fn the_order_of_a_map_repeats() {
    repeats(|| format!("{:?}", (0..20).map(|n| (n, ())).collect::<HashMap<_, _>>().keys().next()));
}

#[test]
fn a_file_that_is_read_once_in_the_program_changes_no_plan() {
    static IS_CONFIGURED: std::sync::LazyLock<bool> = std::sync::LazyLock::new(|| std::fs::read("settings").is_ok());
    repeats(|| IS_CONFIGURED.to_string());
}

#[test]
fn temporary_names_repeat() {
    repeats(|| {
        tempfile::Builder::new().make(|path| Ok(path.to_owned())).map_or(String::new(), |made| format!("{made:?}"))
    });
}

#[test]
fn a_blocking_sleep_takes_simulated_time_only() {
    let begun = Instant::now();
    repeats(|| {
        let begun = Instant::now();
        std::thread::sleep(Duration::from_secs(3_600));
        assert_eq!(begun.elapsed(), Duration::from_secs(3_600));
        String::new()
    });
    assert!(begun.elapsed() < Duration::from_secs(3_600));
}

#[test]
#[ignore = "long"]
fn a_busy_wait_ends() {
    repeats(|| {
        let wait = || {
            let until = Instant::now() + Duration::from_millis(3);
            while Instant::now() < until {}
        };
        wait();
        std::thread::spawn(wait).join().expect("it ends");
        String::new()
    });
}

/// A deadline may be computed with one clock and awaited with the other.
#[test]
fn instants_of_std_and_tokio_are_equal() {
    let report = || {
        assert_eq!(Instant::now(), tokio::time::Instant::now().into_std());
        String::new()
    };
    test_of(report).faults(&["crash", "delay"]).run();
}

#[test]
fn clock_faults_reach_the_standard_library() {
    let report = || {
        thread_local! { static LATEST: std::cell::Cell<Option<SystemTime>> = const { std::cell::Cell::new(None) } }
        let now = SystemTime::now();
        let before = LATEST.replace(Some(now));
        assert!(before.is_none_or(|before| before <= now), "the clock went back");
        String::new()
    };
    test_of(report).nodes(1).faults(&["delay"]).run();
    let failure = test_of(report).nodes(1).faults(&["clock-jump"]).seeds(0..20).check().expect_err("clocks jump");
    assert!(failure.to_string().contains("the clock went back"), "{failure}");
}

/// Uses a directory as a service would, and describes what it finds there.
fn use_files() -> String {
    use std::io::{Read, Seek, SeekFrom, Write};
    let folder = unwritten();
    std::fs::create_dir_all(folder.join("inner")).unwrap();
    let log = folder.join("log");
    let mut file = std::fs::OpenOptions::new().create(true).append(true).read(true).open(&log).unwrap();
    writeln!(file, "{:?}", SystemTime::now()).unwrap();
    file.sync_all().unwrap();
    let mut text = String::new();
    file.seek(SeekFrom::Start(0)).unwrap();
    file.try_clone().unwrap().read_to_string(&mut text).unwrap();
    assert_eq!(std::fs::metadata(&log).unwrap().len(), text.len() as u64);
    assert_eq!(std::fs::copy(&log, folder.join("copy")).unwrap(), text.len() as u64);
    std::fs::rename(folder.join("copy"), folder.join("inner/old")).unwrap();
    let names: Vec<_> = std::fs::read_dir(&folder).unwrap().map(|entry| entry.unwrap().file_name()).collect();
    std::fs::remove_dir_all(folder.join("inner")).unwrap();
    assert!(!folder.join("inner").exists() && folder.canonicalize().unwrap().is_dir());
    format!("{} {names:?}", text.lines().count())
}

/// A directory that exists only on simulated disks.
fn unwritten() -> std::path::PathBuf {
    std::env::temp_dir().join("shakedown-simulated-only")
}

#[test]
#[ignore = "long"]
fn files_of_the_standard_library_are_simulated() {
    repeats(use_files);
    repeats(|| std::thread::spawn(use_files).join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)));
    assert!(!unwritten().exists(), "a node wrote a real file");
    // Configuration and certificates are real files.
    repeats(|| std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.toml")).unwrap()[..9].to_owned());
}

#[test]
fn files_of_the_standard_library_lose_unsynced_data_with_the_power() {
    let report = || {
        let append = |name: &str| {
            let path = std::env::temp_dir().join(name);
            let mut file = std::fs::OpenOptions::new().create(true).append(true).open(path).unwrap();
            std::io::Write::write_all(&mut file, b"x").unwrap();
            (file.metadata().unwrap().len(), file)
        };
        let ((synced, file), (unsynced, _)) = (append("synced"), append("unsynced"));
        file.sync_all().unwrap();
        std::fs::File::open(std::env::temp_dir()).unwrap().sync_all().unwrap();
        assert_eq!(synced, unsynced, "a byte was lost");
        String::new()
    };
    test_of(report).nodes(1).faults(&["kill"]).run();
    let failure = test_of(report).nodes(1).faults(&["power-loss"]).seeds(0..20).check().expect_err("data is lost");
    assert!(failure.to_string().contains("a byte was lost"), "{failure}");
}

#[test]
#[ignore = "long"]
fn threads_repeat() {
    repeats(|| {
        let (send, results) = std::sync::mpsc::channel();
        for number in 0..4 {
            let send = send.clone();
            std::thread::spawn(move || send.send((number, Instant::now())));
        }
        drop(send);
        format!("{:?}", results.iter().map(|(number, _)| number).collect::<Vec<_>>())
    });
}

/// Simulations run in parallel, and all locks of parking_lot share their queues.
#[test]
#[ignore = "long"]
fn threads_with_locks_of_parking_lot_repeat() {
    macro_rules! repeats_with {
        ($locks:ident) => {
            repeats(|| {
                let shared = Arc::new(($locks::Mutex::new(Vec::new()), $locks::Condvar::new()));
                for number in 0..4 {
                    let shared = Arc::clone(&shared);
                    std::thread::spawn(move || {
                        shared.0.lock().push(number);
                        shared.1.notify_one();
                    });
                }
                let mut numbers = shared.0.lock();
                while numbers.len() < 4 {
                    shared.1.wait(&mut numbers);
                }
                format!("{numbers:?}")
            });
        };
    }

    repeats_with!(parking_lot);
    repeats_with!(parking_lot_12);
}

/// Starts a task when it is dropped, as the connections of some pools do to return to them.
struct Returning;

impl Drop for Returning {
    fn drop(&mut self) {
        tokio::spawn(async {});
    }
}

#[test]
fn values_of_a_killed_process_may_start_tasks() {
    let report = || {
        let held = (Returning, Returning);
        tokio::task::spawn_local(async move {
            std::future::pending::<()>().await;
            drop(held);
        });
        String::new()
    };
    test_of(report).faults(&["kill"]).run();
}

#[test]
fn clock_faults_reach_only_the_threads_of_their_node() {
    static WRONG: std::sync::Mutex<Vec<Duration>> = std::sync::Mutex::new(Vec::new());
    let report = || {
        std::thread::spawn(|| {
            for _ in 0..5 {
                let begun = Instant::now();
                std::thread::sleep(Duration::from_millis(5));
                let slept = begun.elapsed();
                if !(5..10).contains(&slept.as_millis()) {
                    WRONG.lock().expect("nothing panics").push(slept);
                }
            }
        });
        String::new()
    };
    test_of(report).faults(&["clock-drift"]).run();
    assert_eq!(*WRONG.lock().expect("nothing panics"), []);
}

/// What a [`Register`] does between the comparison and the change of a conditional write.
#[derive(Clone, Copy)]
enum Between {
    SpawnBlocking,
    Thread,
    /// It answers in two parts and does not hold the lock.
    Write,
}

/// A key-value store on one node, over TCP.
#[derive(Clone)]
struct Register(Between);

type Values = Arc<Mutex<BTreeMap<u32, i64>>>;

impl System for Register {
    type Client = RegisterClient;

    fn node(&self, _: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        let between = self.0;
        async move {
            let (listener, values) = (TcpListener::bind(("0.0.0.0", 80)).await?, Values::default());
            loop {
                let (stream, _) = listener.accept().await?;
                let values = Arc::clone(&values);
                tokio::spawn(async move { answer(stream, &values, between).await.unwrap_or_default() });
            }
        }
    }

    fn client(&self, client: Client) -> RegisterClient {
        RegisterClient(client)
    }
}

async fn answer(stream: TcpStream, values: &Values, between: Between) -> std::io::Result<()> {
    let mut stream = BufReader::new(stream);
    let mut line = String::new();
    stream.read_line(&mut line).await?;
    let before = |key| async move { values.lock().await.get(&key).copied() };
    let result = match serde_json::from_str(&line)? {
        Operation::Read { key } => before(key).await,
        Operation::Write { key, value } => values.lock().await.insert(key, value),
        Operation::Cas { key, expected, new } => {
            if before(key).await != expected {
                return stream.write_all(b"\"other\"\n").await;
            }
            match between {
                Between::SpawnBlocking => {
                    let begun = tokio::time::Instant::now();
                    let work = tokio::task::spawn_blocking(|| std::thread::sleep(Duration::from_millis(3)));
                    work.await.expect("it sleeps");
                    assert!(begun.elapsed() >= Duration::from_millis(3));
                }
                Between::Thread => {
                    let (send, result) = tokio::sync::oneshot::channel();
                    std::thread::spawn(move || send.send(line.len()));
                    result.await.expect("it sends");
                }
                Between::Write => stream.write_all(b" ").await?,
            }
            values.lock().await.insert(key, new)
        }
    };
    stream.write_all(format!("{}\n", serde_json::to_string(&result)?).as_bytes()).await
}

struct RegisterClient(Client);

impl RegisterClient {
    async fn ask(&self, operation: &Operation) -> std::io::Result<String> {
        let mut stream = BufReader::new(TcpStream::connect((&*self.0.cluster[0], 80)).await?);
        stream.write_all(format!("{}\n", serde_json::to_string(operation)?).as_bytes()).await?;
        let mut answer = String::new();
        stream.read_line(&mut answer).await?;
        Ok(answer)
    }
}

impl Invoke<Kv> for RegisterClient {
    async fn invoke(&mut self, operation: &Operation) -> Outcome<Option<i64>> {
        match tokio::time::timeout(Duration::from_millis(400), self.ask(operation)).await {
            Ok(Ok(answer)) if answer.contains("other") => Outcome::Fail("another value".to_owned()),
            Ok(Ok(answer)) if matches!(operation, Operation::Read { .. }) => {
                serde_json::from_str(&answer).map_or(Outcome::Ok(None), Outcome::Ok)
            }
            Ok(Ok(answer)) if answer.ends_with('\n') => Outcome::Ok(None),
            _ => Outcome::Info("no answer".to_owned()),
        }
    }
}

fn one_key() -> Kv {
    let mut workload = Kv::default();
    workload.keys = Some(1);
    workload
}

fn test_of_register(between: Between) -> Test<Register, Kv> {
    let out = concat!(env!("CARGO_TARGET_TMPDIR"), "/ordinary-code");
    shakedown::test(Register(between)).nodes(1).workload(one_key()).operations(30).out(out)
}

#[test]
fn blocking_tasks_take_simulated_time_and_repeat() {
    test_of_register(Between::SpawnBlocking).seeds(0..3).faults(&["crash", "delay"]).verify_determinism().run();
}

#[test]
fn results_of_threads_repeat() {
    test_of_register(Between::Thread).seeds(0..3).faults(&["crash", "delay"]).verify_determinism().run();
}

#[test]
#[ignore = "long"]
fn random_schedules_find_a_race_between_tasks() {
    let test = test_of_register(Between::Write).claim(Linearizable).faults(&[]).seeds(0..40);
    let test = test.clients(4).operations(100).time(Duration::from_secs(1));
    test.clone().run();
    let failure = test.schedules(Schedules::Random).check().expect_err("a conditional write is not atomic");
    assert!(failure.to_string().contains("linearizable is broken"), "{failure}");
}
