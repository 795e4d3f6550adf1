//! A tonic service. The clients use the generated client.

use services::ledger::ledger_client::LedgerClient;
use services::ledger::{self, Change, Key};
use shakedown::kv::Operation;
use shakedown::prelude::*;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Response, Status};

#[derive(Clone)]
struct Ledgers;

impl System for Ledgers {
    type Client = Accountant;

    fn node(&self, _: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        async { Ok(ledger::serve().await?) }
    }

    fn client(&self, client: Client) -> Accountant {
        let ledger = Endpoint::from_shared(format!("http://{}:50051", client.home())).expect("the URL is valid");
        Accountant(LedgerClient::new(ledger.timeout(Duration::from_millis(500)).connect_lazy()))
    }
}

struct Accountant(LedgerClient<Channel>);

impl Accountant {
    async fn ask(&mut self, operation: &Operation) -> Result<Response<ledger::Value>, Status> {
        match *operation {
            Operation::Read { key } => self.0.read(Key { key }).await,
            Operation::Write { key, value } => self.0.write(Change { key, value, expected: None }).await,
            Operation::Cas { key, expected, new } => {
                let expected = Some(ledger::Value { value: expected });
                self.0.write(Change { key, value: new, expected }).await
            }
        }
    }
}

impl Invoke<Kv> for Accountant {
    async fn invoke(&mut self, operation: &Operation) -> Outcome<Option<i64>> {
        match self.ask(operation).await {
            Ok(answer) => Outcome::Ok(answer.into_inner().value),
            Err(status) if status.code() == Code::FailedPrecondition => Outcome::Fail(status.message().to_owned()),
            Err(status) => Outcome::Info(status.to_string()),
        }
    }
}

/// The ledger keeps its accounts in memory, so the faults stop no process.
#[test]
fn the_ledger_is_linearizable() {
    let test = shakedown::test(Ledgers).nodes(1).faults(&["delay", "loss", "partition", "pause", "reset"]);
    crate::repeats(200, test.workload(Kv::default()).claim(Linearizable));
}
