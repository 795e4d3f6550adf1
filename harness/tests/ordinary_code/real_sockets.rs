//! Resets, buffers, options and messages of sockets are the same in a node as on the real machine. The engine's own tests
//! compare the timeouts.

use std::io::{ErrorKind, IoSlice, Read};
use std::mem::MaybeUninit;
use std::net::{Ipv4Addr, Ipv6Addr, Shutdown, SocketAddr};
use std::time::Duration;

use fastrand::Rng;
use socket2::{Domain, MaybeUninitSlice, SockRef, Socket, TcpKeepalive, Type};
use tokio::io::{AsyncReadExt, AsyncWriteExt, Interest};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::time::timeout;

use super::real_calls::{compare, line, settle};
use super::starter::{report, starting};

async fn connected() -> [TcpStream; 2] {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let (server, _) = listener.accept().await.unwrap();

    client.set_nodelay(true).unwrap();
    server.set_nodelay(true).unwrap();
    [client, server]
}

fn call_with_stream(rng: &mut Rng, stream: &TcpStream) -> String {
    let socket = SockRef::from(stream);
    let mut bytes = vec![rng.u8(1..); rng.usize(1..6)];

    match rng.u8(..12) {
        0 | 1 => line(format!("send {bytes:?}"), socket.send(&bytes)),
        2 => line(format!("sendmsg {bytes:?}"), socket.send_vectored(&[IoSlice::new(&bytes), IoSlice::new(b"!")])),
        3..=5 => line("read".to_owned(), (&*socket).read(&mut bytes).map(|length| (length, bytes))),
        6 => {
            let [one, other] = &mut [[MaybeUninit::uninit(); 2]; 2];
            line(
                "recvmsg".to_owned(),
                socket.recv_vectored(&mut [MaybeUninitSlice::new(one), MaybeUninitSlice::new(other)]),
            )
        }
        7 => line("shut down".to_owned(), socket.shutdown(Shutdown::Write)),
        8 => line("linger".to_owned(), socket.set_linger(Some(Duration::ZERO))),
        9 => line("error".to_owned(), socket.take_error().map(|error| error.map(|error| error.kind()))),
        _ => line("peer".to_owned(), socket.peer_addr().map(drop)),
    }
}

#[test]
fn the_two_versions_of_ip_share_a_port_as_real_ones() {
    fn listen(address: SocketAddr, is_only_v6: bool) -> std::io::Result<Socket> {
        let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
        if address.is_ipv6() {
            socket.set_only_v6(is_only_v6)?;
        }
        socket.bind(&address.into())?;
        socket.listen(1).map(|()| socket)
    }
    if std::net::TcpListener::bind("[::1]:0").is_err() {
        return eprintln!("skipped: this machine has no IPv6");
    }

    compare(1, |_, _| async {
        let first = listen((Ipv4Addr::LOCALHOST, 0).into(), false).unwrap();
        let port = first.local_addr().unwrap().as_socket().unwrap().port();
        let second = listen((Ipv6Addr::LOCALHOST, port).into(), true);
        let third = listen((Ipv6Addr::LOCALHOST, port).into(), true);
        vec![line("second".to_owned(), second.map(drop)), line("third".to_owned(), third.map(drop))]
    });
}

#[test]
fn connections_end_as_real_ones() {
    compare(100, |mut rng, _| async move {
        let mut ends = Vec::from(connected().await);
        let closes_at = rng.usize(..8);

        let mut lines = Vec::new();
        for nth in 0..12 {
            if nth == closes_at {
                ends.pop();
                lines.push("1: close".to_owned());
            } else {
                let at = rng.usize(..ends.len());
                lines.push(format!("{at}: {}", call_with_stream(&mut rng, &ends[at])));
            }
            settle().await;
        }
        lines
    });
}

#[test]
fn a_writer_waits_for_its_reader_as_a_real_one() {
    compare(1, |_, _| async {
        let [mut writer, mut reader] = connected().await;
        let bytes = vec![7; 32 << 20];

        let mut written = writer.write(&bytes).await.unwrap();
        while let Ok(more) = timeout(Duration::from_millis(100), writer.write(&bytes[written..])).await {
            written += more.unwrap();
            assert!(written < bytes.len(), "the buffers are finite");
        }

        let mut received = Vec::new();
        let write = async move { writer.write_all(&bytes[written..]).await };
        let (wrote, read) = tokio::join!(write, reader.read_to_end(&mut received));

        // A read can reach the end before the runtime has heard of it.
        tokio::time::sleep(Duration::from_millis(100)).await;
        let readiness = reader.ready(Interest::READABLE).await.map(|ready| ready.is_read_closed());
        vec![line("write".to_owned(), wrote), line("read".to_owned(), read), line("ready".to_owned(), readiness)]
    });
}

#[test]
fn options_are_stored_and_inherited_as_real_ones() {
    compare(20, |mut rng, _| async move {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let socket = SockRef::from(&listener);
        let seconds = Duration::from_secs(rng.u64(1..100));
        let keepalive = TcpKeepalive::new().with_time(seconds).with_interval(seconds).with_retries(rng.u32(1..100));
        let results = [
            socket.set_tcp_keepalive(&keepalive),
            socket.set_tcp_keepalive(&TcpKeepalive::new().with_retries(200)),
            socket.set_tcp_user_timeout(Some(seconds)),
            socket.set_tcp_nodelay(rng.bool()),
            socket.set_send_buffer_size(rng.usize(8_000..100_000)),
            socket.set_linger(Some(seconds)),
        ];

        let _client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (accepted, _) = listener.accept().await.unwrap();
        let socket = SockRef::from(&accepted);
        vec![
            format!("{results:?}"),
            format!("{:?}", (socket.keepalive(), socket.tcp_keepalive_time(), socket.tcp_keepalive_retries())),
            format!("{:?}", (socket.tcp_user_timeout(), socket.tcp_nodelay(), socket.send_buffer_size())),
            format!("{:?}", (socket.linger(), socket.r#type())),
        ]
    });
}

#[test]
fn datagrams_are_cut_and_limited_as_real_ones() {
    compare(10, |mut rng, _| async move {
        let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let address = socket.local_addr().unwrap();
        let too_long = socket.send_to(&[0; 65_508], address).await;
        socket.send_to(&vec![1; rng.usize(..8)], address).await.unwrap();
        settle().await;

        let buffer = &mut [MaybeUninit::uninit(); 4];
        let (length, flags, from) =
            SockRef::from(&socket).recv_from_vectored(&mut [MaybeUninitSlice::new(buffer)]).unwrap();
        vec![line("send".to_owned(), too_long), format!("{length} {flags:?} {}", from.as_socket() == Some(address))]
    });
}

#[test]
fn other_options_are_refused_by_name() {
    let binds_freely = starting(|_| async {
        let [stream, _] = connected().await;
        SockRef::from(&stream).set_tcp_cork(true).expect("it is only a hint");
        assert_eq!(SockRef::from(&stream).set_freebind_v4(true).unwrap_err().kind(), ErrorKind::Unsupported);
        Ok(())
    });

    let report = report(binds_freely.check());
    assert!(report.contains("on n1, the socket option IP_FREEBIND"), "{report}");
}
