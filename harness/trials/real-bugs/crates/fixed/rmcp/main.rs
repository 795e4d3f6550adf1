//! rmcp, the SDK of the Model Context Protocol. Each node calls a server on its own machine, over one TCP connection for all
//! requests. The server answers every call, so no call waits forever.
//!
//! 2.0.0 drops the first part of a line if another branch of its `select!` wins before the rest arrives. 2.1.0 has the fix.
use std::io::Error;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

use parts::{HomeClient, STORE};
use rmcp::{ServerHandler, ServiceExt};
use serde::{Deserialize, Serialize};
use shakedown::prelude::*;
use tokio::net::{TcpListener, TcpStream};

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Request {
    ListTools,
    CountWaiting,
}

struct Agent;

impl System for Agent {
    type Client = HomeClient;

    fn node(&self, _: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        serve()
    }

    fn client(&self, client: Client) -> HomeClient {
        HomeClient(client)
    }
}

struct Tools;

impl ServerHandler for Tools {}

async fn serve() -> Result<(), Failure> {
    let listener = TcpListener::bind("127.0.0.1:9000").await?;
    let (outgoing, (incoming, _)) = tokio::try_join!(TcpStream::connect("127.0.0.1:9000"), listener.accept())?;
    let (server, client) = tokio::join!(Tools.serve(incoming), ().serve(outgoing));
    let _server = server?;
    let client = Arc::new(client?);

    let waiting = Arc::new(AtomicUsize::new(0));
    let answer = move |request| {
        let client = client.clone();
        let waiting = waiting.clone();
        async move {
            if let Request::ListTools = request {
                waiting.fetch_add(1, SeqCst);
                let reply = client.list_tools(None).await;
                waiting.fetch_sub(1, SeqCst);
                reply.map_err(Error::other)?;
            }
            Ok(waiting.load(SeqCst))
        }
    };
    Ok(parts::serve(STORE, answer).await?)
}

fn main() {
    let calls = Operations::<_, usize>::new(|_| Request::ListTools);
    let calls = calls.finally("every call returns", [Request::CountWaiting], |reads, _| match reads.ok().next() {
        Some((_, 0)) => Ok(()),
        Some((_, waiting)) => Err(format!("calls that still wait: {waiting}")),
        None => Err("no count of the calls".to_owned()),
    });
    parts::with_arguments(shakedown::test(Agent).workload(calls)).run();
}
