//! The harsh simulation finds bugs that the mild one misses, and passes the same services once they are fixed.

mod connections;
mod endings;
mod processes;
mod races;
mod results;

use std::io;
use std::pin::Pin;
use std::sync::Arc;

use shakedown::prelude::*;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

use super::starter::report;

type Numbers = Operations<i64, i64>;
type Process = Pin<Box<dyn Future<Output = io::Result<()>>>>;

/// A service that answers a number with a number.
#[derive(Clone)]
struct Service(Arc<dyn Fn(Node) -> Process + Send + Sync>);

impl System for Service {
    type Client = Caller;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        let process = (self.0)(node);
        async { Ok(process.await?) }
    }

    fn client(&self, client: Client) -> Caller {
        Caller::new(client.home(), 80)
    }
}

/// Keeps its connection as long as its calls complete.
struct Caller {
    address: String,
    stream: Option<TcpStream>,
}

impl Caller {
    fn new(node: &str, port: u16) -> Caller {
        Caller { address: format!("{node}:{port}"), stream: None }
    }

    async fn call(&mut self, request: i64) -> io::Result<i64> {
        let mut stream = match self.stream.take() {
            Some(stream) => stream,
            None => TcpStream::connect(&self.address).await?,
        };

        stream.write_i64(request).await?;
        let answer = stream.read_i64().await?;
        self.stream = Some(stream);
        Ok(answer)
    }
}

impl Invoke<Numbers> for Caller {
    async fn invoke(&mut self, request: &i64) -> Outcome<i64> {
        match timeout(Duration::from_millis(500), self.call(*request)).await {
            Ok(Ok(answer)) => Outcome::Ok(answer),
            _ => Outcome::Info("no answer".to_owned()),
        }
    }
}

async fn accept<F>(port: u16, handle: impl Fn(TcpStream) -> F) -> io::Result<()>
where
    F: Future<Output = io::Result<()>> + Send + 'static,
{
    let listener = TcpListener::bind(("0.0.0.0", port)).await?;
    loop {
        tokio::spawn(handle(listener.accept().await?.0));
    }
}

async fn serve<S, F>(
    port: u16,
    state: Arc<S>,
    answer: impl Fn(Arc<S>, i64) -> F + Copy + Send + 'static,
) -> io::Result<()>
where
    S: Send + Sync + 'static,
    F: Future<Output = io::Result<i64>> + Send,
{
    let handle = move |mut stream: TcpStream| {
        let state = Arc::clone(&state);
        async move {
            loop {
                let request = stream.read_i64().await?;
                let answer = answer(Arc::clone(&state), request).await?;
                stream.write_i64(answer).await?;
            }
        }
    };
    accept(port, handle).await
}

async fn echo(port: u16) -> io::Result<()> {
    serve(port, Arc::new(()), |_, request| async move { Ok(request) }).await
}

fn echoes() -> Numbers {
    Numbers::new(|draw| draw.unique()).always("each answer equals its request", |calls| {
        calls.ok().find(|(request, answer)| request != answer).map_or(Ok(()), |call| Err(format!("{call:?}")))
    })
}

/// A small test of one node without faults.
fn test_of<F>(workload: Numbers, node: impl Fn(Node) -> F + Send + Sync + 'static) -> Test<Service, Numbers>
where
    F: Future<Output = io::Result<()>> + 'static,
{
    let test = shakedown::test(Service(Arc::new(move |context| Box::pin(node(context))))).workload(workload);
    test.nodes(1).clients(3).faults(&[]).seeds(0..8).time(Duration::from_millis(500))
}

/// Checks that only the harsh simulation of the service with the bug fails, and returns that report.
#[track_caller]
fn only_harsh_finds(test: impl Fn(bool) -> Test<Service, Numbers>) -> String {
    test(false).run();
    test(true).mild().seeds(0..2).run();
    report(test(true).check())
}
