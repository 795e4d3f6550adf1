//! Runs raft-kv in moonpool's simulator, which has streams instead of datagrams: each host opens one to every host that it
//! writes to, and sends its name first.

use std::cell::RefCell;
use std::collections::HashMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use cluster::{Datagram, LATENCY_MS, SocketQueue, Time};
use futures::io::BufReader;
use futures::{AsyncReadExt, AsyncWriteExt};
use moonpool_sim::executor::{Executor, spawn, until_stalled};
use moonpool_sim::network::SimNetworkProvider;
use moonpool_sim::providers::SimTimeProvider;
use moonpool_sim::{
    ChaosConfiguration, LatencyDistribution, NetworkConfiguration, NetworkProvider, SimWorld, TcpListenerTrait,
    TimeProvider,
};
use send_wrapper::SendWrapper;

type Stream = <SimNetworkProvider as NetworkProvider>::TcpStream;

thread_local! {
    static NOW: RefCell<Option<SimTimeProvider>> = const { RefCell::new(None) };
}

const TIME: Time = Time {
    elapsed: || provider().now(),
    sleep: |time| {
        let provider = provider();
        Box::pin(async move { provider.sleep(time).await.expect("the simulation is still running") })
    },
};

fn provider() -> SimTimeProvider {
    NOW.with_borrow(|now| now.clone().expect("it is set before the simulation begins"))
}

fn main() {
    cluster::measure("moonpool 0.8", simulate);
}

fn simulate(seed: u64) -> u64 {
    let none = LatencyDistribution::default();
    let [start, end] = LATENCY_MS.map(Duration::from_millis);
    let network = NetworkConfiguration {
        bind_latency: none.clone(),
        accept_latency: none.clone(),
        connect_latency: none.clone(),
        read_latency: none,
        write_latency: LatencyDistribution::Uniform { start, end },
        chaos: ChaosConfiguration::disabled(),
    };
    let mut sim = SimWorld::new_with_network_config_and_seed(network, seed);
    NOW.set(Some(sim.time_provider()));
    Executor::new(seed).block_on(async move {
        for name in cluster::nodes().iter() {
            let socket = connect(&sim, name);
            spawn(
                "node",
                SendWrapper::new(async move {
                    cluster::serve(socket, seed, TIME).await.expect("nothing fails");
                }),
            );
        }
        let clients = cluster::clients().into_iter().enumerate().map(|(number, name)| {
            spawn("client", SendWrapper::new(cluster::operate(connect(&sim, &name), number, seed, TIME)))
        });
        let clients: Vec<_> = clients.collect();
        while clients.iter().any(|client| !client.is_finished()) {
            until_stalled().await;
            sim.step();
        }
        let mut answered = 0;
        for client in clients {
            answered += client.await.expect("clients never panic");
        }
        answered
    })
}

/// Connects a host to the network.
fn connect(sim: &SimWorld, own: &Arc<str>) -> Arc<SocketQueue> {
    let (socket, mut sent) = SocketQueue::new(Arc::clone(own));
    let (network, inbox, own) = (sim.network_provider(), Arc::clone(&socket), Arc::clone(own));
    let (outgoing, name) = (network.clone(), Arc::clone(&own));
    spawn("listener", async move {
        let listener = network.bind(&own).await.expect("the name is free");
        while let Ok((stream, _)) = listener.accept().await {
            let inbox = Arc::clone(&inbox);
            spawn("reader", async move { _ = read(&inbox, stream).await });
        }
    });
    spawn("writer", async move {
        let mut streams = HashMap::new();
        while let Some(datagram) = sent.recv().await {
            write(&outgoing, &name, &mut streams, datagram).await.expect("the network never fails");
        }
    });
    socket
}

/// Delivers all datagrams that arrive on a stream.
async fn read(inbox: &SocketQueue, stream: Stream) -> io::Result<()> {
    let mut stream = BufReader::new(stream);
    let from = String::from_utf8(frame(&mut stream).await?).map_err(io::Error::other)?;
    let from: Arc<str> = from.into();
    loop {
        inbox.deliver((Arc::clone(&from), frame(&mut stream).await?));
    }
}

async fn frame(stream: &mut BufReader<Stream>) -> io::Result<Vec<u8>> {
    let mut length = [0; 4];
    stream.read_exact(&mut length).await?;
    let mut bytes = vec![0; u32::from_le_bytes(length) as usize];
    stream.read_exact(&mut bytes).await?;
    Ok(bytes)
}

async fn write(
    network: &SimNetworkProvider,
    own: &str,
    streams: &mut HashMap<Arc<str>, Stream>,
    (to, bytes): Datagram,
) -> io::Result<()> {
    let framed = |bytes: &[u8]| [&(bytes.len() as u32).to_le_bytes(), bytes].concat();
    if !streams.contains_key(&to) {
        let mut stream = network.connect(&to).await?;
        stream.write_all(&framed(own.as_bytes())).await?;
        streams.insert(Arc::clone(&to), stream);
    }
    let stream = streams.get_mut(&to).expect("it was just opened");
    stream.write_all(&framed(&bytes)).await
}
