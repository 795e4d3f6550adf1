//! The parts that several programs here need: requests and answers as JSON over the simulated TCP, clients for three
//! workloads, and a journal.
mod defaults;
mod journal;

use std::future::Future;
use std::io::{Error, Result};

use serde::{Serialize, de::DeserializeOwned};
use shakedown::Set;
use shakedown::kv::KvOperation;
use shakedown::prelude::*;
use shakedown::set::SetOperation;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, sleep, timeout, timeout_at};

pub use defaults::{HomeClient, neighbour, with_arguments};
pub use journal::Journal;

/// Answers requests on a port until the process ends. A connection closes without an answer if `answer` fails.
///
/// # Errors
/// If the port is taken.
pub async fn serve<Q, A, F>(port: u16, answer: impl Fn(Q) -> F + Clone + Send + 'static) -> Result<()>
where
    Q: DeserializeOwned + Send,
    A: Serialize + Send,
    F: Future<Output = Result<A>> + Send,
{
    let listener = TcpListener::bind(("0.0.0.0", port)).await?;
    loop {
        let (mut stream, _) = listener.accept().await?;
        let answer = answer.clone();
        tokio::spawn(async move {
            let mut request = Vec::new();
            stream.read_to_end(&mut request).await?;
            let answer = answer(serde_json::from_slice(&request)?).await?;
            stream.write_all(&serde_json::to_vec(&answer)?).await
        });
    }
}

/// Sends a request over a new connection and waits for the answer.
///
/// # Errors
/// If the connection breaks, or does not answer within the time.
pub async fn call<A: DeserializeOwned>(to: (&str, u16), request: &impl Serialize, within: Duration) -> Result<A> {
    let answer = async {
        let mut stream = TcpStream::connect(to).await?;
        stream.write_all(&serde_json::to_vec(request)?).await?;
        stream.shutdown().await?;
        let mut answer = Vec::new();
        stream.read_to_end(&mut answer).await?;
        Ok(serde_json::from_slice(&answer)?)
    };
    timeout(within, answer).await.map_err(Error::other)?
}

/// Returns each byte after 5 ms, over connections that stay open, until the process ends.
///
/// # Errors
/// If the port is taken.
pub async fn echo(port: u16) -> Result<()> {
    let listener = TcpListener::bind(("0.0.0.0", port)).await?;
    loop {
        let (mut stream, _) = listener.accept().await?;
        tokio::spawn(async move {
            while let Ok(byte) = stream.read_u8().await {
                sleep(Duration::from_millis(5)).await;
                if stream.write_u8(byte).await.is_err() {
                    return;
                }
            }
        });
    }
}

/// The port on which the nodes of a store answer clients.
pub const STORE: u16 = 8000;

/// The answer of a store: the result, or why nothing happened. A node that does not lead has done nothing and names the
/// leader's number, if it knows it.
pub type StoreAnswer = std::result::Result<std::result::Result<Option<i64>, String>, Option<usize>>;

/// A client of a key-value store that answers on [`STORE`]. It sends requests to the node that it believes to lead.
pub struct StoreClient {
    client: Client,
    leader: usize,
    patience: Duration,
}

impl StoreClient {
    /// Creates a client that starts with its home node.
    pub fn new(client: Client) -> StoreClient {
        let leader = client.number as usize % client.cluster.len();
        StoreClient { client, leader, patience: Duration::from_millis(900) }
    }

    /// Sets the time in which an operation must be answered. The default is 900 ms.
    #[must_use]
    pub fn patience(self, patience: Duration) -> StoreClient {
        StoreClient { patience, ..self }
    }
}

impl Invoke<Kv> for StoreClient {
    async fn invoke(&mut self, operation: &KvOperation) -> Outcome<Option<i64>> {
        let until = Instant::now() + self.patience;
        while Instant::now() < until {
            let node = self.client.cluster[self.leader].clone();
            let answer = call::<StoreAnswer>((&node, STORE), operation, self.patience);
            match timeout_at(until, answer).await {
                Ok(Ok(Ok(Ok(value)))) => {
                    shakedown::tracing::info!(event = "answered", node = &*node);
                    return Outcome::Ok(value);
                }
                Ok(Ok(Ok(Err(why)))) => return Outcome::Fail(why),
                Ok(Ok(Err(leader))) => self.leader = leader.unwrap_or(self.leader + 1) % self.client.cluster.len(),
                _ => {
                    self.leader = (self.leader + 1) % self.client.cluster.len();
                    sleep(Duration::from_millis(20)).await;
                    return Outcome::Info("no answer".to_owned());
                }
            }
            sleep(Duration::from_millis(10)).await;
        }
        Outcome::Fail("no node leads".to_owned())
    }
}

/// A client of nodes that each have a replica of a set. It asks its home node, ten times per second.
pub struct SetClient(pub Client);

impl Invoke<Set> for SetClient {
    async fn invoke(&mut self, operation: &SetOperation) -> Outcome<Vec<i64>> {
        let home = self.0.home().clone();
        self.invoke_at(&home, operation).await
    }

    async fn invoke_at(&mut self, node: &str, operation: &SetOperation) -> Outcome<Vec<i64>> {
        sleep(Duration::from_millis(100)).await;
        let answer = call((node, STORE), operation, Duration::from_millis(900)).await;
        answer.map_or_else(|error| Outcome::Info(error.to_string()), Outcome::Ok)
    }
}
