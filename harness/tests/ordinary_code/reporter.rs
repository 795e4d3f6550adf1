//! A system whose nodes only call a function and report its result.

use shakedown::prelude::*;

/// Each node reports what this function returns, every 40 ms.
pub struct Reporter(fn() -> String);

impl System for Reporter {
    type Client = Nobody;

    fn node(&self, _: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        let report = self.0;
        async move {
            loop {
                tracing::info!(event = "report", value = report());
                tokio::time::sleep(Duration::from_millis(40)).await;
            }
        }
    }

    fn client(&self, _: Client) -> Nobody {
        Nobody
    }
}

pub struct Nobody;

/// Operations that do nothing.
pub type Idle = Operations<(), ()>;

impl Invoke<Idle> for Nobody {
    async fn invoke(&mut self, (): &()) -> Outcome<()> {
        tokio::time::sleep(Duration::from_millis(30)).await;
        Outcome::Ok(())
    }
}

pub fn test_of(report: fn() -> String) -> Test<Reporter, Idle> {
    let out = concat!(env!("CARGO_TARGET_TMPDIR"), "/ordinary-code");
    shakedown::test(Reporter(report))
        .nodes(2)
        .workload(Idle::new(|_| ()))
        .seeds(0..3)
        .time(Duration::from_secs(1))
        .out(out)
}
