//! postcard-rpc, calls from a host to a device. Each node is a gateway to a device that answers every call, over the crate's
//! own transport for tests. So no call waits forever.
//!
//! 0.11.7 sends a request before it registers for the reply, and drops a reply that arrives in between. 0.11.8 has the fix.
use std::io::Error;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

use parts::{HomeClient, STORE};
use postcard_rpc::header::{VarHeader, VarKey, VarSeqKind};
use postcard_rpc::host_client::test_channels::new_from_channels;
use postcard_rpc::{Endpoint, endpoint};
use serde::{Deserialize, Serialize};
use shakedown::prelude::*;
use tokio::sync::mpsc;

endpoint!(Ping, (), (), "ping");

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Request {
    Ping,
    CountWaiting,
}

struct Gateway;

impl System for Gateway {
    type Client = HomeClient;

    fn node(&self, _: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        serve()
    }

    fn client(&self, client: Client) -> HomeClient {
        HomeClient(client)
    }
}

async fn serve() -> Result<(), Failure> {
    let (to_device, requests) = mpsc::channel(16);
    let (replies, from_device) = mpsc::channel(16);
    tokio::spawn(device(requests, replies));

    let host = new_from_channels(to_device, from_device, VarSeqKind::Seq4);
    let waiting = Arc::new(AtomicUsize::new(0));
    let answer = move |request| {
        let host = host.clone();
        let waiting = waiting.clone();
        async move {
            if let Request::Ping = request {
                waiting.fetch_add(1, SeqCst);
                let reply = host.send_resp::<Ping>(&()).await;
                waiting.fetch_sub(1, SeqCst);
                reply.map_err(|error| Error::other(format!("{error:?}")))?;
            }
            Ok(waiting.load(SeqCst))
        }
    };
    Ok(parts::serve(STORE, answer).await?)
}

async fn device(mut requests: mpsc::Receiver<Vec<u8>>, replies: mpsc::Sender<Vec<u8>>) {
    while let Some(frame) = requests.recv().await {
        let (request, _) = VarHeader::take_from_slice(&frame).expect("a channel keeps frames whole");
        let reply = VarHeader { key: VarKey::Key8(Ping::RESP_KEY), seq_no: request.seq_no };
        _ = replies.send(reply.write_to_vec()).await;
    }
}

fn main() {
    let pings = Operations::<_, usize>::new(|_| Request::Ping);
    let pings = pings.finally("every call returns", [Request::CountWaiting], |reads, _| match reads.ok().next() {
        Some((_, 0)) => Ok(()),
        Some((_, waiting)) => Err(format!("calls that still wait: {waiting}")),
        None => Err("no count of the calls".to_owned()),
    });
    parts::with_arguments(shakedown::test(Gateway).workload(pings)).run();
}
