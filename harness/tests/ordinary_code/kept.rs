//! The way of a user from a failing test to a kept failure and its fix. Each step runs this program in a scratch project.

use std::path::Path;
use std::process::Command;
use std::time::Duration;
use std::{env, fs};

use serde::{Deserialize, Serialize};
use shakedown::prelude::*;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

const NAME: &str = "kept::a_kept_failure_survives_a_change_of_timing_and_passes_after_the_fix";
/// Makes the test run this version of the service: `broken`, `slower` or `fixed`.
const VERSION: &str = "TICKETS_VERSION";

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Request {
    Next,
}

type Load = Operations<Request, u64>;

/// Hands out numbers, and replaces the file of the last one by a rename.
struct Tickets(String);

impl System for Tickets {
    type Client = Customer;

    fn node(&self, _: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        let version = self.0.clone();
        async move {
            let listener = TcpListener::bind("0.0.0.0:7000").await?;
            let mut last: u64 = fs::read_to_string("last").map_or(Ok(0), |text| text.parse())?;
            loop {
                let (mut stream, _) = listener.accept().await?;
                if version == "slower" {
                    tokio::time::sleep(Duration::from_millis(3)).await;
                }

                last += 1;
                fs::write("next", last.to_string())?;
                fs::File::open("next")?.sync_all()?;
                fs::rename("next", "last")?;
                if version == "fixed" {
                    fs::File::open(".")?.sync_all()?;
                }

                tracing::info!(event = "sold", last);
                _ = stream.write_u64(last).await;
            }
        }
    }

    fn client(&self, _: Client) -> Customer {
        Customer
    }
}

struct Customer;

impl Invoke<Load> for Customer {
    async fn invoke(&mut self, _: &Request) -> Outcome<u64> {
        let ticket = async { TcpStream::connect("n1:7000").await?.read_u64().await };
        match tokio::time::timeout(Duration::from_millis(500), ticket).await {
            Ok(Ok(ticket)) => Outcome::Ok(ticket),
            _ => Outcome::Info("no answer".to_owned()),
        }
    }
}

fn test_tickets(version: String) {
    let load = Load::new(|_| Request::Next).always("tickets differ", |calls| {
        let mut seen = std::collections::BTreeSet::new();
        calls
            .ok()
            .try_for_each(|(_, ticket)| if seen.insert(*ticket) { Ok(()) } else { Err(format!("{ticket} twice")) })
    });
    shakedown::test(Tickets(version)).nodes(1).workload(load).faults(&["power-loss"]).seeds(0..4).out("runs").run();
}

fn expect(passes: bool, project: &Path, variables: &[(&str, &str)]) -> String {
    let mut command = Command::new(env::current_exe().expect("the program exists"));
    command
        .args([NAME, "--exact", "--include-ignored", "--nocapture"])
        .current_dir(project)
        .envs(variables.iter().copied());

    let output = command.output().expect("it starts");
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert_eq!(output.status.success(), passes, "{text}");
    text
}

#[test]
#[ignore = "long"]
fn a_kept_failure_survives_a_change_of_timing_and_passes_after_the_fix() -> std::io::Result<()> {
    if let Ok(version) = env::var(VERSION) {
        test_tickets(version);
        return Ok(());
    }

    let project = tempfile::tempdir()?;
    let project = project.path();
    let found = expect(false, project, &[(VERSION, "broken")]);
    let run = found.split(' ').find_map(|word| word.strip_prefix("SHAKEDOWN_KEEP=")).expect(&found);
    let page = fs::read_to_string(project.join(run).join("report.html"))?;
    assert!(found.contains("lost the rename of next to last") && page.contains(" kept.rs:"), "{found}");

    expect(true, project, &[(VERSION, "broken"), ("SHAKEDOWN_KEEP", run)]);
    assert!(expect(false, project, &[(VERSION, "slower")]).contains(".json fails in run"));
    assert!(fs::read_to_string(project.join("runs/junit.xml"))?.contains("failures=\"1\""));
    assert!(expect(true, project, &[(VERSION, "fixed")]).contains(".json passed"));

    expect(true, project, &[(VERSION, "broken"), ("SHAKEDOWN_KEEP", run), ("SHAKEDOWN_ACCEPT", "known")]);
    assert!(expect(true, project, &[(VERSION, "broken")]).contains("which is accepted: known"));
    assert!(expect(true, project, &[(VERSION, "fixed")]).contains("no longer fails"));

    let file = fs::read_dir(project.join("shakedown-regressions"))?.next().expect("it was kept")?.path();
    fs::write(&file, fs::read_to_string(&file)?.replace(NAME, "renamed"))?;
    assert!(expect(false, project, &[(VERSION, "fixed")]).contains("no test `renamed`"));
    Ok(())
}
