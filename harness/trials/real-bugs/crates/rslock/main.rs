//! rslock 0.10.0, a lock on several Redis servers. Promise: it implements the algorithm Redlock, with which one client at a
//! time holds a lock, and which works "as long as the majority of Redis nodes are up". Jobs on two services take turns
//! with a lock of one second, as in its README.
//!
//! Options: `long` takes locks of five seconds.
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex};

use rslock::LockManager;
use shakedown::kv::KvOperation;
use shakedown::prelude::*;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, sleep, timeout};

/// The first nodes are Redis servers, the others are services.
struct Jobs {
    lock_for: Duration,
}

const SERVERS: usize = 3;

impl System for Jobs {
    type Client = Asker;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        let lock_for = self.lock_for;
        async move { if node.number() < SERVERS { redis().await } else { service(node, lock_for).await } }
    }

    fn client(&self, client: Client) -> Asker {
        Asker(client)
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        vec![Box::new(Turns::default())]
    }
}

/// One service at a time holds the lock, and one that reaches most servers gets a free lock within 1.2 s.
#[derive(Default)]
struct Turns {
    /// The service that holds the lock, and until when, in nanoseconds.
    held: Option<(String, u64)>,
    /// Since when a service is refused although it reaches most servers, and nobody holds the lock.
    refused: BTreeMap<String, u64>,
}

impl Invariant for Turns {
    fn name(&self) -> &'static str {
        "turns"
    }

    fn observe(&mut self, event: &dyn Observation) -> Result<(), Violation> {
        let (node, now) = (event.node().to_owned(), event.at());
        match event.event() {
            "locked" => {
                if let Some((holder, until)) = &self.held
                    && now < *until
                {
                    return Err(Violation(format!("{node} got the lock while {holder} held it")));
                }
                self.held = Some((node, now + event.number("valid").unwrap_or(0) * 1_000_000));
                self.refused.clear();
            }
            "released" => self.held = None,
            // Redlock allows this refusal: a lock whose release is lost or late stays until it expires.
            "refused" if event.text("why") == Some("Resource is unavailable") => drop(self.refused.remove(&node)),
            "refused" if event.number("reached") > Some(SERVERS as u64 / 2) => {
                let waited = Duration::from_nanos(now - *self.refused.entry(node.clone()).or_insert(now));
                if waited >= Duration::from_millis(1_200) {
                    let why = event.text("why").unwrap_or_default();
                    return Err(Violation(format!("{node} reached most servers, and got no lock for 1.2 s: {why}")));
                }
            }
            "refused" => drop(self.refused.remove(&node)),
            _ => {}
        }
        Ok(())
    }
}

/// The commands that the crate sends: `SET key value NX PX time`, and its two scripts, which prolong or remove the key if it
/// still has the value.
async fn redis() -> Result<(), Failure> {
    let listener = TcpListener::bind(("0.0.0.0", 6379)).await?;
    let keys = Arc::new(Mutex::new(HashMap::<String, (String, Instant)>::new()));
    loop {
        let (stream, _) = listener.accept().await?;
        let (mut stream, keys) = (BufReader::new(stream), keys.clone());
        tokio::spawn(async move {
            while let Ok(command) = read(&mut stream).await {
                let command: Vec<&str> = command.iter().map(String::as_str).collect();
                let until = |time: &str| Instant::now() + Duration::from_millis(time.parse().unwrap_or(0));
                let answer = {
                    let mut keys = keys.lock().expect("nobody panics while holding it");
                    keys.retain(|_, (_, until)| *until > Instant::now());
                    match *command {
                        ["SET", key, ..] if keys.contains_key(key) => "$-1\r\n",
                        ["SET", key, value, "NX", "PX", time] => {
                            keys.insert(key.to_owned(), (value.to_owned(), until(time)));
                            "+OK\r\n"
                        }
                        ["EVALSHA", _, _, key, value, ..] if keys.get(key).is_none_or(|held| held.0 != value) => {
                            ":0\r\n"
                        }
                        ["EVALSHA", _, _, key, value, time] => {
                            keys.insert(key.to_owned(), (value.to_owned(), until(time)));
                            ":1\r\n"
                        }
                        ["EVALSHA", _, _, key, _] => {
                            keys.remove(key);
                            ":1\r\n"
                        }
                        _ => "+OK\r\n",
                    }
                };
                stream.write_all(answer.as_bytes()).await?;
            }
            std::io::Result::Ok(())
        });
    }
}

/// Reads a command: the number of its words, and each with its length.
async fn read(stream: &mut BufReader<TcpStream>) -> std::io::Result<Vec<String>> {
    let mut words = Vec::new();
    for _ in 0..number(stream).await? {
        let mut word = vec![0; number(stream).await? + 2];
        stream.read_exact(&mut word).await?;
        word.truncate(word.len() - 2);
        words.push(word.iter().map(|byte| char::from(*byte)).collect());
    }
    Ok(words)
}

async fn number(stream: &mut BufReader<TcpStream>) -> std::io::Result<usize> {
    let mut line = String::new();
    stream.read_line(&mut line).await?;
    line.trim().get(1..).and_then(|digits| digits.parse().ok()).ok_or_else(|| std::io::ErrorKind::InvalidData.into())
}

/// Runs one short job after the other. Each connects to the servers, as the example in the README does.
async fn service(node: Node, lock_for: Duration) -> Result<(), Failure> {
    let servers = node.cluster[..SERVERS].to_vec();
    let work = async {
        loop {
            let mut manager = LockManager::new(servers.iter().map(|server| format!("redis://{server}")).collect());
            manager.set_retry(1, Duration::from_millis(1));
            match manager.lock("job", lock_for).await {
                Ok(lock) => {
                    shakedown::tracing::info!(event = "locked", valid = lock.validity_time);
                    sleep(Duration::from_millis(50).min(Duration::from_millis(lock.validity_time as u64))).await;
                    shakedown::tracing::info!(event = "released");
                    lock.release().await;
                }
                Err(error) => {
                    let mut reached = 0_u64;
                    for server in &servers {
                        let connected = timeout(Duration::from_millis(50), TcpStream::connect((&**server, 6379))).await;
                        reached += u64::from(matches!(connected, Ok(Ok(_))));
                    }
                    shakedown::tracing::info!(event = "refused", reached, why = %error);
                }
            }
            sleep(Duration::from_millis(50 + 20 * node.number() as u64)).await;
        }
    };
    tokio::select! {
        served = parts::serve(80, async |(): ()| Ok(())) => Ok(served?),
        () = work => Ok(()),
    }
}

struct Asker(Client);

impl Invoke<Kv> for Asker {
    async fn invoke(&mut self, _: &KvOperation) -> Outcome<Option<i64>> {
        let services = &self.0.cluster[SERVERS..];
        let service = &services[self.0.number as usize % services.len()];
        match parts::call::<()>((service, 80), &(), Duration::from_millis(300)).await {
            Ok(()) => Outcome::Ok(None),
            Err(error) => Outcome::Info(error.to_string()),
        }
    }
}

fn main() {
    let lock_for = Duration::from_secs(if std::env::args().any(|argument| argument == "long") { 5 } else { 1 });
    let seeds = std::env::args().find_map(|argument| argument.parse().ok()).unwrap_or(40);
    let test = shakedown::test(Jobs { lock_for }).nodes(5).workload(Kv::default()).time(Duration::from_secs(20));
    test.faults(&["partition", "pause"]).seeds(0..seeds).run();
}
