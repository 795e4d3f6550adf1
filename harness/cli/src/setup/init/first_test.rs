//! A first test: a service hands out ids, and must never repeat one, whatever happens to its machine.
//!
//! Replace `serve` with the `async fn` behind your `main`, and `ask` with a call of your client.

use std::collections::BTreeSet;
use std::io;

use serde::{Deserialize, Serialize};
use shakedown::prelude::*;
#[cfg(not(all(target_os = "linux", target_env = "gnu")))]
use shakedown::{fs, net};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
#[cfg(all(target_os = "linux", target_env = "gnu"))]
use tokio::{fs, net};

/// Ordinary tokio code. The length of a file is the last id.
async fn serve() -> io::Result<()> {
    let mut file = fs::OpenOptions::new().create(true).append(true).open("last-id").await?;
    fs::File::open(".").await?.sync_all().await?;
    let listener = net::TcpListener::bind("0.0.0.0:7000").await?;

    loop {
        let (mut client, _) = listener.accept().await?;
        file.write_all(b".").await?;
        file.flush().await?;
        file.sync_all().await?; // Remove this line to see a failure.

        let id = file.metadata().await?.len();
        _ = client.write_u64(id).await;
    }
}

async fn ask(address: &str, request: &Request) -> io::Result<u64> {
    match request {
        Request::NextId => net::TcpStream::connect(address).await?.read_u64().await,
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Request {
    NextId,
}

struct Ids;

impl System for Ids {
    type Client = Caller;

    fn node(&self, _: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        let service = serve();
        async { Ok(service.await?) }
    }

    fn client(&self, client: Client) -> Caller {
        Caller { address: format!("{}:7000", client.home()) }
    }
}

struct Caller {
    address: String,
}

impl Invoke<Operations<Request, u64>> for Caller {
    async fn invoke(&mut self, request: &Request) -> Outcome<u64> {
        // After an error or a timeout, nobody knows whether the request took effect.
        match tokio::time::timeout(Duration::from_millis(500), ask(&self.address, request)).await {
            Ok(Ok(id)) => Outcome::Ok(id),
            Ok(Err(error)) => Outcome::Info(error.to_string()),
            Err(_) => Outcome::Info("timeout".to_owned()),
        }
    }
}

#[test]
fn ids_are_unique() {
    let workload =
        Operations::new(|_| Request::NextId).always("no id is repeated", |calls: &Calls<'_, Request, u64>| {
            let mut seen = BTreeSet::new();
            match calls.ok().find(|(_, id)| !seen.insert(**id)) {
                Some((_, id)) => Err(format!("the id {id} was handed out twice")),
                None => Ok(()),
            }
        });

    shakedown::test(Ids).nodes(1).workload(workload).require_flags().run();
}
