//! automerge 0.12.0, a CRDT. Promises: the sync protocol brings two peers to the same document over "a reliable in-order
//! stream", and its state "should be persisted" for further sessions with the same peer (`automerge::sync`). So all
//! replicas have all acknowledged elements in the end. Each node keeps its document and its states in synced files.
//!
//! Options: `forgetful` begins each session with a new state.
use std::sync::{Arc, Mutex};

use automerge::sync::{Message, State, SyncDoc};
use automerge::transaction::Transactable;
use automerge::{AutoCommit, ROOT, ReadDoc};
use parts::{STORE, SetClient};
use shakedown::Set;
use shakedown::prelude::*;
use shakedown::set::{SetOperation, WRITES_KEPT};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::OwnedReadHalf;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, watch};

struct Automerge {
    is_forgetful: bool,
}

impl System for Automerge {
    type Client = SetClient;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        serve(node, self.is_forgetful)
    }

    fn client(&self, client: Client) -> SetClient {
        SetClient(client)
    }
}

struct Replica {
    document: Mutex<AutoCommit>,
    changed: watch::Sender<()>,
    is_forgetful: bool,
}

async fn serve(node: Node, is_forgetful: bool) -> Result<(), Failure> {
    let document = match std::fs::read("document") {
        Ok(bytes) => AutoCommit::load(&bytes)?,
        Err(_) => AutoCommit::new(),
    };
    let replica = Arc::new(Replica { document: Mutex::new(document), changed: watch::Sender::new(()), is_forgetful });
    let me = node.number();
    for (number, peer) in node.cluster.iter().cloned().enumerate().skip(me + 1) {
        let replica = replica.clone();
        tokio::spawn(async move {
            loop {
                if let Ok(mut stream) = TcpStream::connect((&*peer, 7001)).await
                    && stream.write_u8(me as u8).await.is_ok()
                {
                    _ = replica.sync(number, stream).await;
                }
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        });
    }
    let syncs = replica.clone();
    let accept = async move {
        let listener = TcpListener::bind(("0.0.0.0", 7001)).await?;
        loop {
            let (mut stream, _) = listener.accept().await?;
            let replica = syncs.clone();
            tokio::spawn(async move {
                let peer = stream.read_u8().await?;
                replica.sync(peer.into(), stream).await
            });
        }
    };
    let answer = move |operation| {
        let replica = replica.clone();
        async move { replica.perform(&operation) }
    };
    tokio::select! {
        accepted = accept => accepted,
        served = parts::serve(STORE, answer) => Ok(served?),
    }
}

impl Replica {
    fn perform(&self, operation: &SetOperation) -> std::io::Result<Vec<i64>> {
        let mut document = self.document.lock().expect("nobody panics while holding it");
        let SetOperation::Add { element } = operation else {
            return Ok(document.keys(ROOT).filter_map(|key| key.parse().ok()).collect());
        };
        document.put(ROOT, element.to_string(), true).map_err(std::io::Error::other)?;
        save("document", &document.save())?;
        self.changed.send_replace(());
        Ok(Vec::new())
    }

    /// A session with a peer, which ends with the connection or after five seconds of silence.
    async fn sync(&self, peer: usize, stream: TcpStream) -> std::io::Result<()> {
        let file = format!("state-{peer}");
        let state = std::fs::read(&file).ok().filter(|_| !self.is_forgetful);
        let mut state = state.map_or_else(State::new, |bytes| State::decode(&bytes).expect("it was saved whole"));
        let (read, mut write) = stream.into_split();
        let (send, mut received) = mpsc::unbounded_channel();
        tokio::spawn(receive(read, send));
        let mut changed = self.changed.subscribe();
        loop {
            if let Some(message) = self.next_message(&mut state) {
                write.write_u32(message.len() as u32).await?;
                write.write_all(&message).await?;
            }
            tokio::select! {
                message = received.recv() => {
                    let Some(message) = message else { return Ok(()) };
                    self.receive(&mut state, &message)?;
                    save(&file, &state.encode())?;
                }
                _ = changed.changed() => {}
                // A peer that lost power does not close its connection.
                () = tokio::time::sleep(Duration::from_secs(5)) => return Ok(()),
            }
        }
    }

    fn next_message(&self, state: &mut State) -> Option<Vec<u8>> {
        let mut document = self.document.lock().expect("nobody panics while holding it");
        document.sync().generate_sync_message(state).map(Message::encode)
    }

    fn receive(&self, state: &mut State, message: &[u8]) -> std::io::Result<()> {
        let mut document = self.document.lock().expect("nobody panics while holding it");
        let before = document.get_heads();
        let message = Message::decode(message).expect("the connection keeps it whole");
        document.sync().receive_sync_message(state, message).map_err(std::io::Error::other)?;
        if document.get_heads() != before {
            save("document", &document.save())?;
            self.changed.send_replace(());
        }
        Ok(())
    }
}

async fn receive(mut read: OwnedReadHalf, to: mpsc::UnboundedSender<Vec<u8>>) -> std::io::Result<()> {
    loop {
        let mut message = vec![0; read.read_u32().await? as usize];
        read.read_exact(&mut message).await?;
        _ = to.send(message);
    }
}

/// Replaces a file at once, also if the power fails.
fn save(file: &str, bytes: &[u8]) -> std::io::Result<()> {
    let new = format!("{file}.new");
    std::fs::write(&new, bytes)?;
    std::fs::File::open(&new)?.sync_all()?;
    std::fs::rename(new, file)?;
    std::fs::File::open(".")?.sync_all()
}

fn main() {
    let is_forgetful = std::env::args().any(|argument| argument == "forgetful");
    let seeds = std::env::args().find_map(|argument| argument.parse().ok()).unwrap_or(40);
    shakedown::test(Automerge { is_forgetful }).workload(Set).claim(WRITES_KEPT).seeds(0..seeds).run();
}
