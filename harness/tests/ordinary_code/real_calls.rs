//! Random sequences of calls for files and sockets have the same results and errors in a node as on the real machine.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use fastrand::Rng;
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream, UdpSocket, UnixListener, UnixStream};

use super::starter::completing;

/// Runs each seed in a directory of its own, for real and in a node, and compares the lines.
pub fn compare<F>(seeds: u64, calls: fn(Rng, PathBuf) -> F)
where
    F: Future<Output = Vec<String>> + 'static,
{
    let folder = tempfile::tempdir().unwrap();
    let root = folder.path().to_owned();
    let all = move || {
        let root = root.clone();
        async move {
            let mut lines = Vec::new();
            for seed in 0..seeds {
                fs::create_dir_all(root.join(seed.to_string())).unwrap();
                lines.push(calls(Rng::with_seed(seed), root.join(seed.to_string())).await);
            }
            lines
        }
    };
    let simulated = Arc::new(Mutex::new(Vec::new()));
    let (in_node, kept) = (all.clone(), Arc::clone(&simulated));
    let start = move |_| {
        let (lines, kept) = (in_node(), Arc::clone(&kept));
        async move {
            let lines = lines.await;
            *kept.lock().unwrap() = lines;
            Ok(())
        }
    };
    completing(start).time(Duration::from_secs(5)).run();
    assert_eq!(fs::read_dir(&folder).unwrap().count(), 0, "the node made real files");
    let real = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(all());
    assert_eq!(simulated.lock().unwrap().len(), real.len());
    for (seed, (real, simulated)) in real.iter().zip(&*simulated.lock().unwrap()).enumerate() {
        if let Some(at) = real.iter().zip(simulated).position(|(real, simulated)| real != simulated) {
            panic!("seed {seed}:\n{}\nreal:      {}\nsimulated: {}", real[..at].join("\n"), real[at], simulated[at]);
        }
    }
}

pub fn line<T: std::fmt::Debug>(call: String, result: io::Result<T>) -> String {
    format!("{call}: {:?}", result.map_err(|error| (error.kind(), error.raw_os_error())))
}

const NAMES: [&str; 7] = ["a", "b", "./a", "d", "d/a", "d/e", "d/e/a"];

fn call_with_path(rng: &mut Rng, root: &Path, open: &mut Vec<File>) -> String {
    let (name, other) = (NAMES[rng.usize(..NAMES.len())], NAMES[rng.usize(..NAMES.len())]);
    let (path, second) = (root.join(name), root.join(other));
    match rng.u8(..13) {
        0 | 1 => line(format!("mkdir {name}"), fs::create_dir(path)),
        2 => line(format!("rmdir {name}"), fs::remove_dir(path)),
        3 => line(format!("unlink {name}"), fs::remove_file(path)),
        4 => line(format!("rename {name} {other}"), fs::rename(path, second)),
        5 => line(format!("link {name} {other}"), fs::hard_link(path, second)),
        6 => line(format!("read {name}"), fs::read(path)),
        7 => {
            let both = fs::metadata(path).and_then(|one| Ok((one.is_dir(), one.ino() == fs::metadata(second)?.ino())));
            line(format!("stat {name} {other}"), both)
        }
        8 => {
            let names = fs::read_dir(path).map(|entries| entries.map(|entry| entry.unwrap().file_name()));
            line(format!("list {name}"), names.map(Iterator::collect::<std::collections::BTreeSet<_>>))
        }
        _ => {
            let flags @ [read, write, append, truncate, create, new] =
                [2, 3, 1, 1, 3, 1].map(|of_4| rng.u8(..4) < of_4);
            let mut options = OpenOptions::new();
            options.read(read).write(write).append(append).truncate(truncate).create(create).create_new(new);
            // An open directory is known by its path, and does not follow a rename.
            let opened = options.open(path).map(|file| open.extend(file.metadata().unwrap().is_file().then_some(file)));
            line(format!("open {name} {flags:?}"), opened)
        }
    }
}

fn call_with_file(rng: &mut Rng, open: &mut Vec<File>) -> String {
    let (at, number) = (rng.usize(..open.len()), rng.u64(..12));
    let (mut file, mut bytes) = (&open[at], vec![rng.u8(1..); rng.usize(..6)]);
    match rng.u8(..13) {
        0 | 1 => line(format!("write {at} {bytes:?}"), file.write(&bytes)),
        2 => line(format!("pwrite {at} {bytes:?} {number}"), file.write_at(&bytes, number)),
        3 => line(format!("read {at}"), file.read(&mut bytes).map(|length| (length, bytes))),
        4 => line(format!("pread {at} {number}"), file.read_at(&mut bytes, number).map(|length| (length, bytes))),
        5 => {
            let to = [SeekFrom::Start(number), SeekFrom::Current(number as i64 - 6), SeekFrom::End(number as i64 - 6)];
            let to = to[rng.usize(..3)];
            line(format!("seek {at} {to:?}"), file.seek(to))
        }
        6 => line(format!("truncate {at} {number}"), file.set_len(number)),
        7 => line(format!("sync {at}"), file.sync_all().and_then(|()| file.metadata()).map(|known| known.len())),
        8 => line(format!("lock {at}"), file.try_lock().map_err(io::Error::from)),
        9 => line(format!("lock shared {at}"), file.try_lock_shared().map_err(io::Error::from)),
        10 => line(format!("unlock {at}"), file.unlock()),
        11 => line(format!("dup {at}"), file.try_clone().map(|copy| open.push(copy))),
        _ => {
            open.remove(at);
            format!("close {at}")
        }
    }
}

#[test]
fn files_behave_as_real_ones() {
    // CI repeats this test under valgrind, where each seed takes a second.
    let seeds = if std::env::var_os("UNDER_VALGRIND").is_some() { 30 } else { 300 };
    compare(seeds, |mut rng, root| async move {
        let mut open = Vec::new();
        let call = |_| match open.is_empty() || rng.bool() {
            true => call_with_path(&mut rng, &root, &mut open),
            false => call_with_file(&mut rng, &mut open),
        };
        (0..80).map(call).collect()
    });
}

/// Long enough for a message over the loopback, which is delivered at once for real, and in 1 ms in a node.
pub async fn settle() {
    tokio::time::sleep(Duration::from_millis(3)).await;
}

/// Defines the sequence for a kind of stream. Both ends of each connection are in one list.
macro_rules! streams {
    ($name:ident, $listener:ty, $stream:ty, $first:expr, $address:expr) => {
        async fn $name(mut rng: Rng, root: PathBuf) -> Vec<String> {
            let listener: $listener = $first(&root).await;
            let (address, mut ends, mut lines) = ($address(&listener), Vec::<($stream, bool)>::new(), Vec::new());
            for _ in 0..25 {
                let (at, mut bytes) = (rng.usize(..ends.len().max(1)), vec![rng.u8(1..); rng.usize(1..6)]);
                lines.push(match (rng.u8(..9), ends.get_mut(at)) {
                    (0, _) | (_, None) => {
                        line("connect".to_owned(), <$stream>::connect(&address).await.map(|end| ends.push((end, true))))
                    }
                    (1 | 2, _) => match tokio::time::timeout(Duration::ZERO, listener.accept()).await {
                        Ok(next) => line("accept".to_owned(), next.map(|(end, _)| ends.push((end, true)))),
                        Err(_) => "nothing to accept".to_owned(),
                    },
                    (3 | 4, Some((end, _))) => line(format!("write {at} {bytes:?}"), end.try_write(&bytes)),
                    (5, Some((end, is_open @ true))) => {
                        *is_open = false;
                        line(format!("shut down {at}"), end.shutdown().await)
                    }
                    (_, Some((end, _))) => {
                        line(format!("read {at}"), end.try_read(&mut bytes).map(|length| (length, bytes)))
                    }
                });
                settle().await;
            }
            drop(listener);
            lines.push(line("connect late".to_owned(), <$stream>::connect(&address).await.map(drop)));
            lines
        }
    };
}

streams!(
    over_tcp,
    TcpListener,
    TcpStream,
    async |_| TcpListener::bind("127.0.0.1:0").await.unwrap(),
    |listener: &TcpListener| listener.local_addr().unwrap()
);
streams!(
    over_unix,
    UnixListener,
    UnixStream,
    async |root: &Path| UnixListener::bind(root.join("socket")).unwrap(),
    |listener: &UnixListener| listener.local_addr().unwrap().as_pathname().unwrap().to_owned()
);

#[test]
fn tcp_streams_behave_as_real_ones() {
    compare(30, over_tcp);
}

#[test]
fn unix_streams_behave_as_real_ones() {
    compare(30, over_unix);
}

#[test]
fn datagrams_behave_as_real_ones() {
    compare(30, |mut rng, _| async move {
        let bind = async || UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let (sockets, mut lines) = ([bind().await, bind().await], Vec::new());
        let addresses = sockets.each_ref().map(|socket| socket.local_addr().unwrap());
        for _ in 0..25 {
            settle().await;
            let (at, to, mut bytes) = (rng.usize(..2), rng.usize(..2), vec![rng.u8(1..); rng.usize(..6)]);
            let (call, received) = match rng.u8(..4) {
                0 | 1 => {
                    lines.push(line(
                        format!("send {at} {to} {bytes:?}"),
                        sockets[at].try_send_to(&bytes, addresses[to]),
                    ));
                    continue;
                }
                2 => ("peek", sockets[at].try_peek_from(&mut bytes)),
                _ => ("receive", sockets[at].try_recv_from(&mut bytes)),
            };
            lines.push(line(
                format!("{call} {at}"),
                received.map(|(length, from)| (length, bytes, from == addresses[0])),
            ));
        }
        lines
    });
}
