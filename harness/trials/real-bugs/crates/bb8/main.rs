//! bb8 0.9.1, a connection pool. Promise: `retry_connection`, on by default, makes the pool "automatically retry connection
//! creation" until `connection_timeout` has expired. The test expects more than that: no request times out while the
//! database can be reached. A second task of the service measures that.
//!
//! Options: `load` sends 50 requests per second, which must succeed again within two seconds after the faults.
use std::sync::{Arc, Mutex};

use bb8::{ManageConnection, Pool};
use shakedown::kv::KvOperation;
use shakedown::prelude::*;
use shakedown::requests::RequestOperation;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout};

/// The first node is the database, the others are services.
struct Service {
    most_connections: u32,
}

impl System for Service {
    type Client = Caller;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        let size = self.most_connections;
        async move { if node.number() == 0 { Ok(parts::echo(5432).await?) } else { service(&node, size).await } }
    }

    fn client(&self, client: Client) -> Caller {
        Caller(client)
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        vec![Box::new(TimesOutForAReason)]
    }
}

async fn service(node: &Node, size: u32) -> Result<(), Failure> {
    let connections = Connections { database: node.cluster[0].clone() };
    let probe = Connections { database: node.cluster[0].clone() };
    let pool = Pool::builder().max_size(size).connection_timeout(Duration::from_secs(1)).build_unchecked(connections);
    let last_failure = Arc::new(Mutex::new(Instant::now()));
    let failed = last_failure.clone();
    let probes = async move {
        loop {
            let asked = async { probe.connect().await?.ask(0).await };
            if asked.await.is_err() {
                *failed.lock().expect("nobody panics while holding it") = Instant::now();
            }
            sleep(Duration::from_millis(20)).await;
        }
    };
    let answer = move |query: u8| {
        let (pool, last_failure) = (pool.clone(), last_failure.clone());
        async move {
            let Ok(mut connection) = pool.get().await else {
                let reached = last_failure.lock().expect("nobody panics while holding it").elapsed();
                shakedown::tracing::info!(event = "times-out", reached_ms = reached.as_millis() as u64);
                return Err(std::io::Error::other("no connection"));
            };
            connection.ask(query).await
        }
    };
    tokio::select! {
        served = parts::serve(80, answer) => Ok(served?),
        () = probes => Ok(()),
    }
}

struct TimesOutForAReason;

impl Invariant for TimesOutForAReason {
    fn name(&self) -> &'static str {
        "times-out-for-a-reason"
    }

    fn observe(&mut self, event: &dyn Observation) -> Result<(), Violation> {
        match (event.event(), event.number("reached_ms")) {
            ("times-out", Some(reached)) if reached >= 500 => {
                let node = event.node();
                Err(Violation(format!(
                    "a request of {node} timed out, although the database answered for {reached} ms"
                )))
            }
            _ => Ok(()),
        }
    }
}

struct Connections {
    database: Arc<str>,
}

struct Connection {
    stream: TcpStream,
    /// False from the start of a query to the end of its answer.
    is_idle: bool,
}

impl Connection {
    async fn ask(&mut self, query: u8) -> std::io::Result<u8> {
        self.is_idle = false;
        let answer = async {
            self.stream.write_u8(query).await?;
            self.stream.read_u8().await
        };
        let answer = timeout(Duration::from_millis(200), answer).await??;
        self.is_idle = true;
        Ok(answer)
    }
}

impl ManageConnection for Connections {
    type Connection = Connection;
    type Error = std::io::Error;

    async fn connect(&self) -> std::io::Result<Connection> {
        let stream = timeout(Duration::from_millis(200), TcpStream::connect((&*self.database, 5432))).await??;
        Ok(Connection { stream, is_idle: true })
    }

    async fn is_valid(&self, connection: &mut Connection) -> std::io::Result<()> {
        connection.ask(0).await.map(drop)
    }

    fn has_broken(&self, connection: &mut Connection) -> bool {
        !connection.is_idle
    }
}

struct Caller(Client);

impl Caller {
    async fn ask(&self, patience: Duration) -> Result<(), String> {
        let service = &self.0.cluster[1 + self.0.number as usize % (self.0.cluster.len() - 1)];
        parts::call::<u8>((service, 80), &7, patience).await.map(drop).map_err(|error| error.to_string())
    }
}

impl Invoke<Requests> for Caller {
    async fn invoke(&mut self, _: &RequestOperation) -> Outcome<i64> {
        self.ask(Duration::from_millis(500)).await.map_or_else(Outcome::Info, |()| Outcome::Ok(1))
    }
}

impl Invoke<Kv> for Caller {
    async fn invoke(&mut self, _: &KvOperation) -> Outcome<Option<i64>> {
        self.ask(Duration::from_secs(2)).await.map_or_else(Outcome::Info, |()| Outcome::Ok(None))
    }
}

fn main() {
    let seeds = std::env::args().find_map(|argument| argument.parse().ok()).unwrap_or(100);
    // A paused service would mistake its own pause for one of the pool.
    let faults = ["partition", "crash", "kill"];
    if std::env::args().any(|argument| argument == "load") {
        let test = shakedown::test(Service { most_connections: 4 }).nodes(2).faults(&faults).seeds(0..seeds);
        return test.workload(Requests::rate(50)).claim(Recovers::within(Duration::from_secs(2))).run();
    }
    let test = shakedown::test(Service { most_connections: 1 }).nodes(2).clients(2).faults(&faults).seeds(0..seeds);
    test.workload(Kv::default()).time(Duration::from_secs(12)).run();
}
