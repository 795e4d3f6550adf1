//! The server and the client of mini-redis, the example of the tokio project.

use mini_redis::{client, server};
use shakedown::kv::Operation;
use shakedown::prelude::*;
use tokio::net::TcpListener;

#[derive(Clone)]
struct MiniRedis;

impl System for MiniRedis {
    type Client = Asker;

    fn node(&self, _: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        async {
            let listener = TcpListener::bind("0.0.0.0:6379").await?;
            server::run(listener, std::future::pending::<()>()).await.map_err(|error| error as Failure)
        }
    }

    fn client(&self, client: Client) -> Asker {
        Asker { server: format!("{}:6379", client.home()), open: None }
    }
}

struct Asker {
    server: String,
    /// The connection, unless the last answer is missing.
    open: Option<client::Client>,
}

impl Asker {
    async fn ask(&mut self, operation: &Operation) -> mini_redis::Result<Option<i64>> {
        let mut connection = match self.open.take() {
            Some(open) => open,
            None => client::connect(&self.server).await?,
        };
        let value = match *operation {
            Operation::Write { key, value } => {
                connection.set(&key.to_string(), value.to_string().into()).await?;
                None
            }
            Operation::Read { key } => connection.get(&key.to_string()).await?,
            Operation::Cas { .. } => return Err("mini-redis has no transactions".into()),
        };
        self.open = Some(connection);
        Ok(value.map(|value| String::from_utf8_lossy(&value).parse()).transpose()?)
    }
}

impl Invoke<Kv> for Asker {
    async fn invoke(&mut self, operation: &Operation) -> Outcome<Option<i64>> {
        match tokio::time::timeout(Duration::from_millis(500), self.ask(operation)).await {
            Ok(Ok(value)) => Outcome::Ok(value),
            Ok(Err(error)) if matches!(operation, Operation::Cas { .. }) => Outcome::Fail(error.to_string()),
            Ok(Err(error)) => Outcome::Info(error.to_string()),
            Err(_) => Outcome::Info("no answer".to_owned()),
        }
    }
}

/// It keeps its values in memory, so the faults stop no process.
#[test]
fn mini_redis_is_linearizable() {
    let test = shakedown::test(MiniRedis).nodes(1).faults(&["delay", "loss", "partition", "pause", "reset"]);
    crate::repeats(200, test.workload(Kv::default()).claim(Linearizable));
}
