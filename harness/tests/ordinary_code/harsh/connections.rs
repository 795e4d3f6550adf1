//! Bugs in the use of TCP.

use std::sync::atomic::{AtomicI64, Ordering};

use socket2::{SockRef, TcpKeepalive};
use tokio::sync::Mutex;
use tokio::time::sleep;

use super::*;

#[test]
fn a_write_arrives_in_pieces() {
    let report = only_harsh_finds(|has_bug| {
        let handle = move |mut stream: TcpStream| async move {
            loop {
                let mut request = [0; 8];
                let length =
                    if has_bug { stream.read(&mut request).await? } else { stream.read_exact(&mut request).await? };
                if length == 0 {
                    return Ok(());
                }
                stream.write_all(&request).await?;
            }
        };
        test_of(echoes(), move |_| accept(80, handle))
    });

    assert!(report.contains("clients wrote 8 bytes, which TCP split after"), "{report}");
}

/// Subscribes to n1, which sends the number of its start and then nothing.
async fn follow(start_of_n1: &AtomicI64, has_keepalive: bool) -> io::Result<()> {
    let mut stream = TcpStream::connect("n1:81").await?;
    if has_keepalive {
        let time = Duration::from_secs(20);
        SockRef::from(&stream).set_tcp_keepalive(&TcpKeepalive::new().with_time(time).with_interval(time))?;
    }

    loop {
        start_of_n1.store(stream.read_i64().await?, Ordering::SeqCst);
    }
}

#[test]
fn only_keepalive_notices_a_machine_without_power() {
    async fn node(node: Node, has_bug: bool) -> io::Result<()> {
        tokio::spawn(accept(81, move |mut stream| async move {
            stream.write_i64(node.start.into()).await?;
            stream.read_to_end(&mut Vec::new()).await.map(drop)
        }));

        let known = Arc::new(AtomicI64::new(0));
        let followed = Arc::clone(&known);
        tokio::spawn(async move {
            while follow(&followed, !has_bug).await.is_err() {
                sleep(Duration::from_millis(50)).await;
            }
        });

        let lag = |known: Arc<AtomicI64>, _| async move {
            Ok(Caller::new("n1", 81).call(0).await? - known.load(Ordering::SeqCst))
        };
        serve(80, known, lag).await
    }

    let workload = Numbers::new(|_| 0).finally("no node lags", [0], |reads, _| match reads.ok().next() {
        Some((_, 0)) => Ok(()),
        other => Err(format!("{other:?}")),
    });
    let report = only_harsh_finds(|has_bug| {
        test_of(workload.clone(), move |context| node(context, has_bug)).nodes(3).faults(&["power-loss"]).seeds(0..24)
    });

    assert!(report.contains("needs a machine that goes silent"), "{report}");
}

#[test]
fn outages_outlast_a_timeout_of_half_a_minute() {
    async fn forward(upstream: Arc<Mutex<Option<TcpStream>>>, request: i64, has_bug: bool) -> io::Result<i64> {
        let mut upstream = upstream.try_lock().map_err(io::Error::other)?;
        let mut stream = match upstream.take() {
            Some(stream) => stream,
            None => TcpStream::connect("n2:81").await?,
        };

        stream.write_i64(request).await?;
        let answer = timeout(Duration::from_secs(30), stream.read_i64()).await;
        if answer.is_ok() || has_bug {
            *upstream = Some(stream);
        }
        answer?
    }

    let report = only_harsh_finds(|has_bug| {
        let node = move |_| async move {
            tokio::spawn(echo(81));
            serve(80, Arc::default(), move |upstream, request| forward(upstream, request, has_bug)).await
        };
        test_of(echoes(), node).nodes(2).clients(1).faults(&["partition"]).time(Duration::from_secs(3))
    });

    assert!(report.contains("The run passes without the partition"), "{report}");
}

#[test]
fn a_service_over_tcp_gets_the_faults_of_tcp() {
    let service = Service(Arc::new(|_| Box::pin(echo(80))));
    let summary = shakedown::test(service).workload(echoes()).nodes(1).clients(1).seeds(0..12).check().unwrap();

    let faults = || summary.runs.iter().flat_map(|run| &run.applied_faults);
    assert!(faults().all(|fault| !["late-message", "duplicate"].contains(&&*fault.kind)), "{summary}");
    for kind in ["reset", "stall", "partition"] {
        assert!(faults().any(|fault| fault.kind == kind && fault.was_felt()), "{kind}: {summary}");
    }
    assert!(summary.runs.iter().all(|run| run.phases.healed > 5_700_000_000), "a load ended early");
}

/// Such a test falls back to the mild simulation, whose sockets are those of turmoil.
#[test]
fn a_client_on_tokio_reaches_a_server_on_turmoil() {
    async fn node() -> io::Result<()> {
        let listener = turmoil::net::TcpListener::bind("0.0.0.0:80").await?;
        loop {
            let (mut stream, _) = listener.accept().await?;
            tokio::spawn(async move {
                while let Ok(request) = stream.read_i64().await {
                    _ = stream.write_i64(request).await;
                }
            });
        }
    }

    test_of(echoes(), |_| node()).seeds(0..1).run();
}

#[test]
#[ignore = "long"]
fn a_loop_that_misses_the_end_of_a_stream_is_endless() {
    let node = |_| async {
        tokio::spawn(async {
            sleep(Duration::from_millis(1)).await;
            TcpStream::connect("localhost:81").await.map(drop)
        });
        tokio::spawn(accept(81, |mut stream| async move {
            while stream.read_u8().await.is_err() {}
            Ok(())
        }));
        echo(80).await
    };

    let report =
        report(test_of(echoes(), node).clients(1).operations(1).seeds(0..1).idle(Duration::from_secs(2)).check());
    assert!(report.contains("endless loop"), "{report}");
}

#[test]
#[ignore = "long"]
fn a_reduction_keeps_the_backend_of_a_proxy() {
    let starts_only_once = |node: Node| async move {
        if &*node.name == "n2" {
            return echo(80).await;
        }
        if node.start > 1 {
            return std::future::pending().await;
        }
        serve(80, Arc::new(()), |_, request| async move { Caller::new("n2", 80).call(request).await }).await
    };

    let report = report(test_of(echoes(), starts_only_once).nodes(2).faults(&["kill"]).check());
    assert!(report.contains("no-recovery") && !report.contains("No fault is needed"), "{report}");
}

#[test]
#[ignore = "long"]
fn a_reduction_keeps_the_node_without_which_all_answers_are_wrong() {
    let forgets_its_backend = |node: Node| async move {
        if &*node.name == "n2" {
            return echo(80).await;
        }

        let has_backend = node.start == 1 && tokio::net::lookup_host("n2:80").await.is_ok();
        serve(80, Arc::new(()), move |_, request| async move { Ok(if has_backend { request } else { -1 }) }).await
    };

    let report = report(test_of(echoes(), forgets_its_backend).nodes(2).faults(&["kill"]).check());
    assert!(report.contains("without the kill"), "{report}");
}

/// n1 refuses each request with -1, and n2 answers 7. As with HTTP/2, each connection has a task of its own.
struct FailsOver;

impl System for FailsOver {
    type Client = FailsOver;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        let answer: i64 = if &*node.name == "n2" { 7 } else { -1 };
        async move { Ok(serve(80, Arc::new(answer), |answer, _| async move { Ok(*answer) }).await?) }
    }

    fn client(&self, _: Client) -> FailsOver {
        FailsOver
    }
}

impl Invoke<Numbers> for FailsOver {
    async fn invoke(&mut self, request: &i64) -> Outcome<i64> {
        let request = *request;
        for node in ["n1", "n2"] {
            let call = tokio::spawn(async move { Caller::new(node, 80).call(request).await });
            if let Ok(Ok(Ok(answer @ 0..))) = timeout(Duration::from_millis(200), call).await {
                return Outcome::Ok(answer);
            }
        }
        Outcome::Info("no answer".to_owned())
    }
}

#[test]
fn a_report_names_the_node_that_answered_after_a_failover() {
    let workload = Numbers::new(|_| 1).model("it echoes", (), |_, request| *request);
    let test = shakedown::test(FailsOver).workload(workload).nodes(2).clients(1).faults(&[]).seeds(0..1);
    let report = report(test.time(Duration::from_millis(200)).check());

    for part in ["got 7 for 1 at", "but the model gives 1 in its first state", "n2 answered client"] {
        assert!(report.contains(part), "{part}: {report}");
    }
}
