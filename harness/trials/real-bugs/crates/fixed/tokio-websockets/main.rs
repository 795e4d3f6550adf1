//! tokio-websockets, a WebSocket library. Each node uploads documents to its neighbour over one connection, with a task that
//! writes and a task that reads receipts. It reconnects after an error, so uploads work again after the faults.
//!
//! In 0.11.0, the reader replaces the waker of a writer that waits for room in the send buffer. 0.11.1 has the fix.
use std::io::Error;
use std::sync::Arc;

use futures_util::{SinkExt, StreamExt};
use parts::{HomeClient, STORE};
use shakedown::prelude::*;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, oneshot};
use tokio::time::sleep;
use tokio_websockets::{ClientBuilder, Message, ServerBuilder};

struct Uploader;

impl System for Uploader {
    type Client = HomeClient;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        serve(node)
    }

    fn client(&self, client: Client) -> HomeClient {
        HomeClient(client)
    }
}

struct Upload {
    document: Vec<u8>,
    sent: oneshot::Sender<()>,
}

async fn serve(node: Node) -> Result<(), Failure> {
    let (uploads, queue) = mpsc::channel(16);
    tokio::spawn(upload(parts::neighbour(&node), queue));

    let answer = move |size: usize| {
        let uploads = uploads.clone();
        async move {
            let (sent, done) = oneshot::channel();
            uploads.try_send(Upload { document: vec![0; size], sent }).map_err(Error::other)?;
            done.await.map_err(Error::other)
        }
    };
    tokio::try_join!(receive(), parts::serve(STORE, answer))?;
    Ok(())
}

async fn upload(to: Arc<str>, mut queue: mpsc::Receiver<Upload>) {
    loop {
        if let Ok(stream) = TcpStream::connect((&*to, 80)).await {
            let (mut writer, mut receipts) = ClientBuilder::new().take_over(stream).split();
            let reader = tokio::spawn(async move { while let Some(Ok(_)) = receipts.next().await {} });
            while let Some(upload) = queue.recv().await
                && writer.send(Message::binary(upload.document)).await.is_ok()
            {
                _ = upload.sent.send(());
            }
            reader.abort();
        }
        sleep(Duration::from_millis(100)).await;
    }
}

async fn receive() -> std::io::Result<()> {
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    loop {
        let (stream, _) = listener.accept().await?;
        let mut socket = ServerBuilder::new().serve(stream);
        tokio::spawn(async move {
            while let Some(Ok(_)) = socket.next().await {
                _ = socket.send(Message::text("received")).await;
            }
        });
    }
}

fn main() {
    let sizes = Operations::<i64, ()>::new(|draw| draw.range(1..=64_000));
    parts::with_arguments(shakedown::test(Uploader).workload(sizes)).run();
}
