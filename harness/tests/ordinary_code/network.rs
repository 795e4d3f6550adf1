//! Services and clients that use `tokio::net` and `std::net` run on the simulated network.

use std::collections::BTreeMap;
use std::io::{Error, Result};
use std::sync::{Arc, Mutex};

use shakedown::kv::Operation;
use shakedown::net as simulated;
use shakedown::prelude::*;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net;

/// The types over which a [`Register`] talks.
#[derive(Clone, Copy)]
enum Over {
    Tokio,
    Shakedown,
    /// A listener of the standard library, and datagrams.
    Std,
}

/// A register on one node. It answers each request after 2 ms.
struct Register(Over);

type Values = Arc<Mutex<BTreeMap<u32, i64>>>;
/// The value that was read, or the reason why nothing changed.
type Answer = std::result::Result<Option<i64>, String>;

impl System for Register {
    type Client = Asker;

    fn node(&self, _: Node) -> impl Future<Output = std::result::Result<(), Failure>> + 'static {
        let over = self.0;
        async move {
            let values = Values::default();
            let listener = match over {
                Over::Shakedown => {
                    let listener = simulated::TcpListener::bind("0.0.0.0:70").await?;
                    loop {
                        tokio::spawn(serve(listener.accept().await?.0, Arc::clone(&values)));
                    }
                }
                Over::Tokio => net::TcpListener::bind("0.0.0.0:70").await?,
                Over::Std => {
                    tokio::spawn(echo());
                    let listener = std::net::TcpListener::bind("[::]:70")?;
                    listener.set_nonblocking(true)?;
                    net::TcpListener::from_std(listener)?
                }
            };
            assert_eq!(listener.local_addr()?.port(), 70);
            tokio::spawn(async {
                // The write half ends the stream when it is dropped, here after the simulation.
                let own = net::TcpStream::connect("127.0.0.1:70").await;
                let _halves = own.expect("the listener is ready").into_split();
                std::future::pending::<()>().await;
            });
            loop {
                let (stream, from) = listener.accept().await?;
                // A connection that was reset has no peer any more.
                assert_eq!(stream.peer_addr().unwrap_or(from), from);
                let (read, write) = stream.into_split();
                tokio::spawn(serve(tokio::io::join(read, write), Arc::clone(&values)));
            }
        }
    }

    fn client(&self, client: Client) -> Asker {
        Asker(client, self.0)
    }
}

async fn echo() -> Result<()> {
    let (socket, mut bytes) = (net::UdpSocket::bind("0.0.0.0:71").await?, [0; 100]);
    loop {
        let (length, from) = socket.recv_from(&mut bytes).await?;
        socket.send_to(&bytes[..length], from).await?;
    }
}

async fn serve<S: AsyncRead + AsyncWrite + Unpin>(stream: S, values: Values) -> Result<()> {
    let (mut stream, mut line) = (BufReader::new(stream), String::new());
    while stream.read_line(&mut line).await? > 0 {
        tokio::time::sleep(Duration::from_millis(2)).await;
        let answer: Answer = {
            let mut values = values.lock().map_err(|_| Error::other("poisoned"))?;
            match serde_json::from_str(&line)? {
                Operation::Read { key } => Ok(values.get(&key).copied()),
                Operation::Cas { key, expected, .. } if values.get(&key).copied() != expected => {
                    Err("another value".to_owned())
                }
                Operation::Write { key, value } | Operation::Cas { key, new: value, .. } => {
                    Ok(values.insert(key, value))
                }
            }
        };
        line.clear();
        stream.write_all(format!("{}\n", serde_json::to_string(&answer)?).as_bytes()).await?;
    }
    Ok(())
}

struct Asker(Client, Over);

async fn talk<S: AsyncRead + AsyncWrite + Unpin>(stream: S, operation: &Operation) -> Result<Answer> {
    let (mut stream, mut line) = (BufReader::new(stream), String::new());
    stream.write_all(format!("{}\n", serde_json::to_string(operation)?).as_bytes()).await?;
    stream.read_line(&mut line).await?;
    Ok(serde_json::from_str(&line)?)
}

impl Asker {
    async fn ask(&self, operation: &Operation) -> Result<Answer> {
        let home = (&**self.0.home(), 70);
        match self.1 {
            Over::Shakedown => talk(simulated::TcpStream::connect(home).await?, operation).await,
            Over::Tokio => talk(net::TcpStream::connect(home).await?, operation).await,
            Over::Std => {
                let socket = net::UdpSocket::bind("0.0.0.0:0").await?;
                socket.connect((home.0, 71)).await?;
                socket.send(b"hello").await?;
                let mut bytes = [0; 9];
                assert_eq!(socket.recv(&mut bytes).await?, 5);
                talk(net::TcpStream::connect(home).await?, operation).await
            }
        }
    }
}

impl Invoke<Kv> for Asker {
    async fn invoke(&mut self, operation: &Operation) -> Outcome<Option<i64>> {
        match tokio::time::timeout(Duration::from_millis(400), self.ask(operation)).await {
            Ok(Ok(Ok(value))) => Outcome::Ok(value),
            Ok(Ok(Err(why))) => Outcome::Fail(why),
            Ok(Err(error)) => Outcome::Info(error.to_string()),
            Err(_) => Outcome::Info("no answer".to_owned()),
        }
    }
}

fn test_of(over: Over) -> Test<Register, Kv> {
    let out = concat!(env!("CARGO_TARGET_TMPDIR"), "/network");
    let test = shakedown::test(Register(over)).nodes(1).workload(Kv::default()).claim(Linearizable).seeds(0..6);
    test.faults(&["partition", "loss", "delay", "reset", "stall"]).out(out)
}

fn answered(test: Test<Register, Kv>) -> usize {
    let summary = test.verify_determinism().check().unwrap_or_else(|failure| panic!("{failure}"));
    summary.runs.iter().map(|run| run.operations.ok).sum()
}

#[test]
#[ignore = "long"]
fn tokio_net_is_as_fast_as_the_simulated_types() {
    let tokio = answered(test_of(Over::Tokio).mild());
    let simulated = answered(test_of(Over::Shakedown).mild());
    assert!(tokio > 500 && tokio.abs_diff(simulated) < simulated / 20, "{tokio} and {simulated} operations");
}

#[test]
#[ignore = "long"]
fn listeners_of_the_standard_library_and_datagrams_work() {
    let answered = answered(test_of(Over::Std));
    assert!(answered > 300, "{answered} operations");
}
