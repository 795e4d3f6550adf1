//! Runs raft-kv in madsim.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use cluster::{LATENCY_MS, PORT, SocketQueue, Time};
use madsim::net::Endpoint;
use madsim::runtime::{NodeHandle, Runtime};
use madsim::time::TimeHandle;
use send_wrapper::SendWrapper;

const TIME: Time =
    Time { elapsed: || TimeHandle::current().elapsed(), sleep: |time| Box::pin(madsim::time::sleep(time)) };

fn main() {
    cluster::measure("madsim 0.2", simulate);
}

fn simulate(seed: u64) -> u64 {
    let mut config = madsim::Config::default();
    config.net.send_latency = Duration::from_millis(LATENCY_MS[0])..Duration::from_millis(LATENCY_MS[1]);
    Runtime::with_seed_and_config(seed, config).block_on(async move {
        for name in cluster::nodes().iter() {
            let host = host(name);
            let socket = connect(&host, name).await;
            host.spawn(SendWrapper::new(async move {
                cluster::serve(socket, seed, TIME).await.expect("nothing fails");
            }));
        }
        let mut clients = Vec::new();
        for (number, name) in cluster::clients().iter().enumerate() {
            let host = host(name);
            let socket = connect(&host, name).await;
            clients.push(host.spawn(SendWrapper::new(cluster::operate(socket, number, seed, TIME))));
        }
        let mut answered = 0;
        for client in clients {
            answered += client.await.expect("clients never panic");
        }
        answered
    })
}

fn host(name: &str) -> NodeHandle {
    madsim::runtime::Handle::current().create_node().name(name).ip(address(name).ip()).build()
}

/// Nodes are `10.0.0.1` and on, clients `10.0.1.1` and on.
fn address(name: &str) -> SocketAddr {
    let number = name[1..].parse().expect("names end with a number");
    SocketAddr::new(Ipv4Addr::new(10, 0, u8::from(name.starts_with('c')), number).into(), PORT)
}

fn name(ip: IpAddr) -> Arc<str> {
    let IpAddr::V4(ip) = ip else { unreachable!("all addresses are of version 4") };
    let [_, _, is_client, number] = ip.octets();
    format!("{}{number}", if is_client == 1 { 'c' } else { 'n' }).into()
}

/// Connects a host to the network.
async fn connect(host: &NodeHandle, own: &Arc<str>) -> Arc<SocketQueue> {
    let (socket, mut sent) = SocketQueue::new(Arc::clone(own));
    let endpoint = host.spawn(Endpoint::bind(address(own))).await.expect("it never panics").expect("the port is free");
    let (endpoint, inbox) = (Arc::new(endpoint), Arc::clone(&socket));
    let incoming = Arc::clone(&endpoint);
    host.spawn(async move {
        let mut buffer = vec![0; 65_536];
        while let Ok((length, from)) = incoming.recv_from(0, &mut buffer).await {
            inbox.deliver((name(from.ip()), buffer[..length].to_vec()));
        }
    });
    host.spawn(async move {
        while let Some((to, bytes)) = sent.recv().await {
            endpoint.send_to(address(&to), 0, &bytes).await.expect("the network never fails");
        }
    });
    socket
}
