//! redis-async, a client of Redis. Each node publishes messages, and answers once its own subscription has delivered them.
//! It subscribes again after an error, so messages arrive again after the faults.
//!
//! 0.16.1 sets no keepalive, so a subscriber never notices that the server has lost its connection. 0.17.0 has the fix.
use std::io::Error;

use futures_util::StreamExt;
use parts::{HomeClient, STORE};
use redis_async::client::{paired_connect, pubsub_connect};
use redis_async::resp::FromResp;
use redis_async::resp_array;
use shakedown::prelude::*;
use shakedown::stand_ins::Cache;
use tokio::sync::broadcast;
use tokio::time::{sleep, timeout};

struct Chat;

impl System for Chat {
    type Client = HomeClient;

    fn node(&self, _: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        serve()
    }

    fn client(&self, client: Client) -> HomeClient {
        HomeClient(client)
    }
}

async fn serve() -> Result<(), Failure> {
    let room = broadcast::Sender::new(64);
    let subscriber = room.clone();
    tokio::spawn(async move {
        loop {
            _ = subscribe(&subscriber).await;
            sleep(Duration::from_millis(100)).await;
        }
    });

    let answer = move |message| {
        let delivered = room.subscribe();
        async move { timeout(Duration::from_secs(1), publish(message, delivered)).await? }
    };
    Ok(parts::serve(STORE, answer).await?)
}

async fn subscribe(room: &broadcast::Sender<String>) -> Result<(), redis_async::error::Error> {
    let connection = pubsub_connect("cache", 6379).await?;
    let mut messages = connection.subscribe("chat").await?;
    while let Some(message) = messages.next().await {
        _ = room.send(String::from_resp(message?)?);
    }
    Ok(())
}

async fn publish(message: String, mut delivered: broadcast::Receiver<String>) -> std::io::Result<()> {
    let connection = paired_connect("cache", 6379).await.map_err(Error::other)?;
    connection.send::<i64>(resp_array!["PUBLISH", "chat", &message]).await.map_err(Error::other)?;
    while delivered.recv().await.map_err(Error::other)? != message {}
    Ok(())
}

fn main() {
    let messages = Operations::<_, ()>::new(|draw| format!("message {}", draw.unique()));
    parts::with_arguments(shakedown::test(Chat).with(Cache::named("cache")).workload(messages)).run();
}
