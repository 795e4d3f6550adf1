//! deadpool 0.13.1, a connection pool. Promise: `max_size` is the "Maximum size of the pool", and `Pool::resize` "changes
//! the `max_size` of the pool dropping excess objects and/or making space for new ones". A service keeps connections to a
//! database in a pool, and makes the pool smaller and larger with the load.
//!
//! Options: `fixed` never resizes the pool.
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use deadpool::Runtime::Tokio1;
use deadpool::managed::{Manager, Metrics, Pool, RecycleResult};
use shakedown::prelude::*;
use shakedown::requests::RequestOperation;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// The first node is the database, the others are services.
struct Service {
    resizes: bool,
}

/// The sizes that a pool has in turn.
const SIZES: [usize; 2] = [2, 8];

impl System for Service {
    type Client = Caller;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        let resizes = self.resizes;
        async move { if node.number() == 0 { Ok(parts::echo(5432).await?) } else { service(node, resizes).await } }
    }

    fn client(&self, client: Client) -> Caller {
        Caller(client)
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        vec![Box::new(MostConnections)]
    }
}

struct MostConnections;

impl Invariant for MostConnections {
    fn name(&self) -> &'static str {
        "most-connections"
    }

    fn observe(&mut self, event: &dyn Observation) -> Result<(), Violation> {
        match (event.event(), event.number("open"), event.number("most")) {
            ("connects", Some(open), Some(most)) if open >= most => Err(Violation(format!(
                "the pool of {} opened one more connection when it had {open} and was to have at most {most}",
                event.node()
            ))),
            _ => Ok(()),
        }
    }
}

/// Opens connections and counts them.
struct Connections {
    database: Arc<str>,
    open: Arc<AtomicUsize>,
    most: Arc<AtomicUsize>,
}

struct Connection {
    stream: TcpStream,
    /// False from the start of a query to the end of its answer.
    is_idle: bool,
    _open: Counted,
}

struct Counted(Arc<AtomicUsize>);

impl Drop for Counted {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Relaxed);
    }
}

impl Manager for Connections {
    type Type = Connection;
    type Error = std::io::Error;

    async fn create(&self) -> Result<Connection, std::io::Error> {
        let open = self.open.fetch_add(1, Relaxed);
        let _open = Counted(self.open.clone());
        shakedown::tracing::info!(event = "connects", open, most = self.most.load(Relaxed));
        Ok(Connection { stream: TcpStream::connect((&*self.database, 5432)).await?, is_idle: true, _open })
    }

    async fn recycle(&self, connection: &mut Connection, _: &Metrics) -> RecycleResult<std::io::Error> {
        if connection.is_idle { Ok(()) } else { Err(std::io::Error::other("a query was given up").into()) }
    }
}

async fn service(node: Node, resizes: bool) -> Result<(), Failure> {
    let most = Arc::new(AtomicUsize::new(SIZES[1]));
    let connections = Connections { database: node.cluster[0].clone(), open: Arc::default(), most: most.clone() };
    let pool = Pool::<Connections>::builder(connections).max_size(SIZES[1]).runtime(Tokio1);
    let pool = pool.create_timeout(Some(Duration::from_millis(200))).build()?;
    let queried = pool.clone();
    let answer = move |query: u8| {
        let pool = queried.clone();
        async move {
            let mut connection = pool.get().await.map_err(std::io::Error::other)?;
            connection.is_idle = false;
            connection.stream.write_u8(query).await?;
            let answer = connection.stream.read_u8().await?;
            connection.is_idle = true;
            Ok(answer)
        }
    };
    let resize = async {
        for size in SIZES.into_iter().cycle() {
            tokio::time::sleep(Duration::from_millis(500)).await;
            if resizes {
                most.store(size, Relaxed);
                pool.resize(size);
            }
        }
    };
    tokio::select! {
        served = parts::serve(80, answer) => Ok(served?),
        () = resize => Ok(()),
    }
}

struct Caller(Client);

impl Invoke<Requests> for Caller {
    async fn invoke(&mut self, _: &RequestOperation) -> Outcome<i64> {
        let service = &self.0.cluster[1 + self.0.number as usize % (self.0.cluster.len() - 1)];
        match parts::call::<u8>((service, 80), &7, Duration::from_millis(300)).await {
            Ok(7) => Outcome::Ok(1),
            Ok(other) => panic!("the database answered {other}"),
            Err(_) => Outcome::Info("no answer".to_owned()),
        }
    }
}

fn main() {
    let resizes = !std::env::args().any(|argument| argument == "fixed");
    let seeds = std::env::args().find_map(|argument| argument.parse().ok()).unwrap_or(40);
    shakedown::test(Service { resizes })
        .nodes(2)
        .workload(Requests::rate(200))
        .claim(Recovers::within(Duration::from_secs(2)))
        .seeds(0..seeds)
        .run();
}
