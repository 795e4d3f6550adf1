//! Results of calls that Linux may give, and that a service must not rely on never getting.

use std::fs;
use std::io::Write;

use tokio::net::lookup_host;
use tokio::time::sleep;

use super::*;

#[test]
fn a_listing_is_not_sorted() {
    let node = async |has_bug: bool| {
        fs::create_dir("segments")?;
        (1..=5).try_for_each(|number| fs::write(format!("segments/{number}"), ""))?;

        let mut names: Vec<_> = fs::read_dir("segments")?.map(|entry| entry.unwrap().file_name()).collect();
        if !has_bug {
            names.sort();
        }
        assert!(names.is_sorted(), "the segments are out of order");
        echo(80).await
    };

    let report = only_harsh_finds(|has_bug| test_of(echoes(), move |_| node(has_bug)));
    assert!(report.contains("in the order of a hash"), "{report}");
}

#[test]
fn a_full_disk_takes_a_part_of_a_write() {
    async fn append(file: Arc<fs::File>, request: i64, has_bug: bool) -> io::Result<i64> {
        let before = file.metadata()?.len();
        assert!(before.is_multiple_of(8), "a record is torn");
        let written = (&*file).write_all(&request.to_be_bytes());
        if written.is_err() && !has_bug {
            file.set_len(before)?;
        }
        written.map(|()| request)
    }
    async fn node(has_bug: bool) -> io::Result<()> {
        let file = fs::File::options().create(true).append(true).open("log")?;
        serve(80, Arc::new(file), move |file, request| append(file, request, has_bug)).await
    }

    let report = only_harsh_finds(|has_bug| test_of(echoes(), move |_| node(has_bug)).faults(&["full"]));
    assert!(report.contains("the full disk took only"), "{report}");
}

#[test]
fn accept_fails_only_on_request() {
    let test = || test_of(echoes(), |_| echo(80));
    test().run();

    let report = report(test().failing_accepts().check());
    assert!(report.contains("had no descriptor left"), "{report}");
}

#[test]
fn a_client_vanishes_after_it_has_connected() {
    let node = async |has_bug: bool| {
        let listener = TcpListener::bind("0.0.0.0:80").await?;
        loop {
            let (mut stream, _) = listener.accept().await?;
            if has_bug {
                _ = stream.peek(&mut [0]).await;
            }
            tokio::spawn(async move {
                while let Ok(request) = stream.read_i64().await {
                    _ = stream.write_i64(request).await;
                }
            });
        }
    };

    let test = |has_bug| test_of(echoes(), move |_| node(has_bug)).faults(&["partition", "reset"]).seeds(0..24);
    let report = only_harsh_finds(test);
    assert!(report.contains("left a connection open for good"), "{report}");
}

/// n1 forwards each request to n2.
async fn gateway(node: Node, has_bug: bool) -> io::Result<()> {
    if &*node.name == "n2" {
        return tokio::try_join!(echo(80), echo(81)).map(drop);
    }

    sleep(Duration::from_millis(1)).await;
    let first = lookup_host("n2:81").await?.next().expect("n2 has an address").ip().to_string();
    let host = if has_bug { first } else { "n2".to_owned() };
    serve(80, Arc::new(host), |host, request| async move { Caller::new(&host, 81).call(request).await }).await
}

#[test]
fn a_node_comes_back_under_a_new_address() {
    let test = |has_bug| test_of(echoes(), move |node| gateway(node, has_bug)).nodes(2).faults(&["crash"]).seeds(0..24);
    test(true).fixed_addresses().run();

    let report = only_harsh_finds(test);
    assert!(report.contains("came back under a new address"), "{report}");
}
