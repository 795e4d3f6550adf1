//! async_singleflight, which joins concurrent calls for one key. Each node fetches prices from its neighbour in this way, and
//! gives a request five seconds. After the faults, every price can be read again.
//!
//! In 0.4.0, a cancelled leader leaves its key behind, and all later calls for that key wait forever. 0.5.0 has the fix.
use std::io::Error;
use std::sync::Arc;

use async_singleflight::Group;
use parts::{HomeClient, STORE};
use shakedown::prelude::*;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

const BACKEND: u16 = 9000;
const ITEMS: [u8; 3] = [1, 2, 3];

struct Prices;

impl System for Prices {
    type Client = HomeClient;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        serve(node)
    }

    fn client(&self, client: Client) -> HomeClient {
        HomeClient(client)
    }
}

async fn serve(node: Node) -> Result<(), Failure> {
    let backend = parts::neighbour(&node);
    let group = Arc::new(Group::new());
    let answer = move |item: u8| {
        let backend = backend.clone();
        let group = group.clone();
        async move {
            let key = item.to_string();
            let (price, _, _) = timeout(Duration::from_secs(5), group.work(&key, fetch(&backend, item))).await?;
            price.ok_or_else(|| Error::other("the backend failed"))
        }
    };
    tokio::try_join!(parts::echo(BACKEND), parts::serve(STORE, answer))?;
    Ok(())
}

async fn fetch(backend: &str, item: u8) -> std::io::Result<u8> {
    let mut stream = TcpStream::connect((backend, BACKEND)).await?;
    stream.write_u8(item).await?;
    stream.read_u8().await
}

fn main() {
    let reads = Operations::<u8, u8>::new(|draw| draw.pick(&ITEMS));
    let reads = reads.finally("every price can be read", ITEMS, |reads, _| {
        if reads.ok().count() == ITEMS.len() { Ok(()) } else { Err("a price is missing".to_owned()) }
    });
    parts::with_arguments(shakedown::test(Prices).workload(reads)).run();
}
