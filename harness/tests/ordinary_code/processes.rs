//! Each node behaves as a process on a machine of its own, or the test fails with what to write instead.

use std::fs::{self, File, OpenOptions};
use std::io::Write;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::mpsc;
use std::{fmt, thread};

use shakedown::prelude::*;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::sleep;

use super::starter::{completing, report, starting};

const MOMENT: Duration = Duration::from_millis(20);

#[test]
fn exit_ends_one_node_and_fails_the_test() {
    let in_task = starting(|_| async { Ok(tokio::spawn(async { std::process::exit(0) }).await?) });
    let in_thread = starting(|_| async {
        tokio::task::spawn_blocking(|| std::process::exit(0)).await.unwrap();
        Ok(())
    });
    for test in [starting(|_| async { std::process::exit(0) }), in_task, in_thread] {
        let report = report(test.check());
        assert!(report.contains("n1 exited: it called exit(0)"), "{report}");
    }
}

#[test]
fn a_supervisor_starts_a_process_again_but_excuses_no_panic() {
    let third_start_succeeds = |node: Node| async move {
        // No destructor runs after `exit`.
        let mut buffered = std::io::BufWriter::new(OpenOptions::new().create(true).append(true).open("log")?);
        assert_eq!(fs::read("log")?, b"");
        match node.start {
            1 => buffered.write_all(b"unflushed").map(|()| std::process::exit(1))?,
            2 => Err("no database".into()),
            _ => Ok(()),
        }
    };
    completing(third_start_succeeds).restarts(true).seeds(0..4).nodes(3).run();
    assert!(report(starting(|_| async { panic!("a bug") }).restarts(true).check()).contains("n1 panicked: a bug"));
    assert!(
        report(starting(|_| async { Err("bad config".into()) }).restarts(true).check())
            .contains("n1 exited: bad config")
    );
    let in_thread = |_| async { Ok(tokio::task::spawn_blocking(|| panic!("a bug")).await?) };
    assert!(report(starting(in_thread).restarts(true).check()).contains("n1 panicked: a bug"));
}

#[test]
fn a_full_disk_excuses_its_error_but_no_panic_of_a_thread() {
    let writer = |panics: bool| {
        let serve = move |_| async move {
            let mut file = File::create("log")?;
            loop {
                let written = file.write_all(b"entry");
                if written.is_err() && panics {
                    tokio::task::spawn_blocking(|| panic!("a bug")).await?;
                }
                written?;
                sleep(MOMENT).await;
            }
        };
        starting(serve).faults(&["full"]).seeds(0..4)
    };

    writer(false).run();
    assert!(report(writer(true).check()).contains("n1 panicked: a bug"));
}

#[test]
fn a_thread_keeps_its_turn_while_its_panic_waits_to_be_printed() {
    let (locks, is_locked) = mpsc::channel();
    let (panics, is_panicking) = mpsc::channel();

    // All threads of a test share its captured output, which is locked while a value is formatted. With `--nocapture`,
    // the panic does not wait.
    let slow_text = fmt::from_fn(move |_| {
        locks.send(()).unwrap();
        _ = is_panicking.recv_timeout(Duration::from_secs(30));
        thread::sleep(Duration::from_millis(500));
        Ok(())
    });
    let printer = thread::spawn(move || eprint!("{slow_text}"));
    is_locked.recv().unwrap();

    let start = move |_| {
        let panics = panics.clone();
        async move {
            let worker = thread::spawn(move || {
                _ = panics.send(());
                panic!("a bug");
            });
            sleep(MOMENT).await;
            assert!(worker.is_finished(), "the node ran during the panic");
            Ok(())
        }
    };
    completing(start).mild().run();
    printer.join().unwrap();
}

#[test]
fn each_node_has_its_own_variables_and_directory() {
    let here = std::env::current_dir().unwrap();
    let start = |node: Node| async move {
        let own = format!("/srv/{}", node.name);
        fs::create_dir_all(&own)?;
        std::env::set_current_dir(&own)?;
        fs::write("state", "x")?;
        sleep(MOMENT).await;
        assert_eq!(std::env::current_dir()?, Path::new(&own));
        assert_eq!(
            fs::metadata(format!("{own}/../{}/state", node.name))?.ino(),
            File::open("./state")?.metadata()?.ino()
        );
        let read = || ["ID", "HOSTNAME", "REGION"].map(|name| std::env::var(name).unwrap());
        assert_eq!(tokio::task::spawn_blocking(read).await?, [&*node.name.to_uppercase(), &node.name, "eu"]);
        Ok(())
    };
    completing(start).nodes(3).env("REGION", "eu").env_of_each("ID", str::to_uppercase).run();
    assert!(std::env::current_dir().unwrap() == here && std::env::var("ID").is_err());
}

#[test]
fn no_real_file_changes() {
    let real = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    // The simulation hides the temporary directory, but not the project.
    let is_visible = !real.path().starts_with(std::env::temp_dir());
    let folder = if is_visible { real } else { tempfile::tempdir_in(".").unwrap() };
    let root = std::path::absolute(folder.path()).unwrap();
    fs::create_dir(root.join("inner")).unwrap();
    ["a", "b", "c", "inner/d"].iter().for_each(|name| fs::write(root.join(name), "real").unwrap());
    let state = |root: &Path| {
        let of = |name: &str| (fs::read(root.join(name)).unwrap(), fs::metadata(root.join(name)).unwrap().mode());
        (["a", "b", "c", "inner/d"].map(of), fs::read_dir(root).unwrap().count())
    };
    let (before, seen) = (state(&root), root.clone());
    let change = move |_| {
        let root = seen.clone();
        async move {
            fs::set_permissions(root.join("a"), std::os::unix::fs::PermissionsExt::from_mode(0o600))?;
            OpenOptions::new().append(true).open(root.join("a"))?.write_all(b"!")?;
            fs::rename(root.join("b"), root.join("moved"))?;
            fs::remove_dir_all(root.join("inner"))?;
            tempfile::NamedTempFile::new_in(&root)?.persist(root.join("new"))?;
            let mut names: Vec<_> = fs::read_dir(&root)?.map(|entry| entry.unwrap().file_name()).collect();
            names.sort();
            assert_eq!(names, ["a", "c", "moved", "new"]);
            assert_eq!((fs::read_to_string(root.join("a"))?, root.join("b").exists()), ("real!".to_owned(), false));
            Ok(fs::write("/etc/shakedown-simulated-only", "x")?)
        }
    };
    completing(change).run();
    assert!(state(&root) == before && !Path::new("/etc/shakedown-simulated-only").exists());
}

#[test]
fn a_thread_that_waits_for_sockets_is_refused_by_name() {
    let serve_in_thread = |_| async {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
        let socket = tokio::net::TcpSocket::new_v4()?;
        socket.bind(([0, 0, 0, 0], 81).into())?;
        let listener = {
            let _entered = runtime.enter();
            socket.listen(1)?
        };
        std::thread::spawn(move || runtime.block_on(std::future::pending::<()>()));
        tokio::time::sleep(std::time::Duration::from_millis(100)).await;
        drop(listener);
        Ok(())
    };
    assert!(report(completing(serve_in_thread).check()).contains("epoll_wait: a thread of its own waits for sockets"));
}

#[test]
fn what_is_not_simulated_is_refused_by_name() {
    let shrugs = || completing(|_| async { Ok(_ = std::os::unix::fs::symlink("a", "link-of-a-simulated-node")) });
    assert!(report(shrugs().check()).contains("on n1, symlink: the simulated disk has only files and directories"));
    shrugs().allow("symlink").run();
    assert!(fs::symlink_metadata("link-of-a-simulated-node").is_err());
}

#[test]
fn a_real_unix_socket_is_not_reached() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("real");
    let listener = std::os::unix::net::UnixListener::bind(&path).unwrap();
    listener.set_nonblocking(true).unwrap();
    let connect =
        move |_| std::future::ready(std::os::unix::net::UnixStream::connect(&path).map(drop).map_err(Into::into));
    let report = report(starting(connect).check());
    assert!(report.contains("n1 exited: No such file or directory"), "{report}");
    assert!(listener.accept().is_err());
}

#[test]
fn the_file_of_a_unix_socket_outlives_its_process() {
    let bind = |node: Node| async move {
        let is_left =
            fs::metadata("admin").is_ok_and(|file| std::os::unix::fs::FileTypeExt::is_socket(&file.file_type()));
        assert_eq!(is_left, tokio::net::UnixListener::bind("admin").is_err(), "start {}", node.start);
        Ok(())
    };
    completing(bind).faults(&["kill"]).seeds(0..3).run();
}

#[test]
fn writes_with_o_dsync_survive_a_power_loss() {
    let log = |flags| {
        let append = move |_| async move {
            let open = |name| OpenOptions::new().create(true).append(true).custom_flags(flags).open(name);
            let (mut log, mut acknowledged) = (open("log")?, open("acknowledged")?);
            File::open(".")?.sync_all()?;
            assert!(log.metadata()?.len() >= acknowledged.metadata()?.len(), "an entry was lost");
            loop {
                log.write_all(b"x")?;
                acknowledged.set_len(log.metadata()?.len())?;
                acknowledged.flush().and_then(|()| acknowledged.sync_all())?;
                sleep(MOMENT).await;
            }
        };
        starting(append).faults(&["power-loss"]).seeds(0..8)
    };
    log(libc::O_DSYNC).run();
    assert!(report(log(0).check()).contains("an entry was lost"));
}

#[test]
fn the_locks_of_a_killed_process_are_released() {
    let lock = |_| async {
        let file = File::create("lock")?;
        file.try_lock()?;
        assert!(File::open("lock")?.try_lock_shared().is_err());
        std::thread::spawn(move || (std::thread::park(), file));
        Ok(())
    };
    completing(lock).faults(&["kill", "crash"]).seeds(0..4).run();
}

#[test]
fn sigterm_arrives_and_a_slow_process_is_killed() {
    let stops_after = |time: u64| {
        let serve = move |_| async move {
            assert!(!fs::exists("stopping")?, "it was killed before it had flushed");
            signal(SignalKind::terminate())?.recv().await;
            tracing::info!(event = "stopping");
            fs::write("stopping", "")?;
            sleep(Duration::from_millis(time)).await;
            fs::remove_file("stopping")?;
            std::process::exit(0)
        };
        let test = starting(serve).nodes(3).seeds(0..3).graceful_stop(Duration::from_millis(200));
        test.on_event("the signal arrives", "stopping", |(): &mut (), _| Ok(()))
    };
    stops_after(100).run();
    let is_back =
        |(): &mut (), event: &dyn Observation| if event.at() < 600_000_000 { Ok(()) } else { Err("late".to_owned()) };
    stops_after(100).graceful_stop(Duration::from_secs(30)).on_event("it is back soon", "started", is_back).run();
    let fails = |_| async { signal(SignalKind::terminate())?.recv().await.map_or(Ok(()), |()| Err("no flush".into())) };
    assert!(report(starting(fails).graceful_stop(MOMENT).check()).contains("n1 exited: no flush"));
    let report = report(stops_after(300).check());
    assert!(report.contains("it was killed before it had flushed") && report.contains("after SIGTERM"), "{report}");
}

#[test]
fn a_runtime_of_its_own_fails_with_what_to_write() {
    #[tokio::main]
    async fn main() -> std::io::Result<()> {
        tokio::net::TcpListener::bind("0.0.0.0:1").await.map(drop)
    }
    let in_thread = starting(|_| async { Ok(std::thread::spawn(main).join().unwrap()?) });
    for test in [starting(|_| async { Ok(main()?) }), in_thread] {
        let report = report(test.check());
        assert!(report.contains("`#[tokio::main]` function") && report.contains("`async fn`"), "{report}");
    }
    let in_place = starting(|_| async { tokio::task::block_in_place(|| Ok(())) });
    assert!(report(in_place.check()).contains("use tokio::task::spawn_blocking"));
}

/// Parallel runs would find the lock taken, at moments that depend on the operating system.
#[test]
fn a_static_lock_gives_the_verdict_of_one_core() {
    static LOCK: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());
    let work = |_| async {
        loop {
            let _held = LOCK.try_lock()?;
            sleep(MOMENT).await;
        }
    };
    starting(work).seeds(0..12).run();
}

#[test]
fn a_static_that_outlives_its_run_is_named() {
    static STARTS: AtomicU32 = AtomicU32::new(0);
    let count = |_| async {
        tracing::info!(event = "start", nth = STARTS.fetch_add(1, Ordering::Relaxed));
        Ok(())
    };
    assert!(report(starting(count).check()).contains("likely cause a `static`"));
}

#[cfg(feature = "cache")]
#[test]
#[ignore = "long"]
fn a_service_that_never_starts_is_reported_with_its_own_error() {
    struct Stuck;
    impl System for Stuck {
        type Client = Asker;
        fn node(&self, _: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
            tracing::warn!("the migration failed");
            std::future::pending()
        }
        fn client(&self, client: Client) -> Asker {
            Asker(client)
        }
    }
    struct Asker(Client);
    impl Invoke<Kv> for Asker {
        async fn invoke(&mut self, _: &shakedown::kv::KvOperation) -> Outcome<Option<i64>> {
            sleep(MOMENT).await;
            Outcome::Info(format!("{} is silent", self.0.home()))
        }
    }
    let test = shakedown::test(Stuck).with(shakedown::stand_ins::Cache::named("cache")).workload(Kv::default());
    let report = report(test.time(Duration::from_secs(1)).check());
    assert!(report.contains("even without faults") && report.contains("was: the migration failed"), "{report}");
}
