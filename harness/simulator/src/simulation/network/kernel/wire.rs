//! Carries the payloads of packets over turmoil's links. Each machine has a turmoil host as its network card.
//!
//! The links have no latency of their own, so turmoil takes steps only while a payload is due.

use std::cell::{Cell, RefCell};
use std::net::{IpAddr, Ipv4Addr};
use std::rc::Rc;
use std::time::Duration;

use tokio::sync::mpsc::{self, UnboundedReceiver, UnboundedSender};
use turmoil::Sim;
use turmoil::net::UdpSocket;

use super::packet::Packet;
use crate::simulation::engines::simulation;
use crate::simulation::host::Host;

const PORT: u16 = 1;
/// turmoil's own first address, so that hosts have the same addresses in both simulations.
const FIRST_ADDRESS: Ipv4Addr = Ipv4Addr::new(192, 168, 0, 1);

pub(crate) fn first_address_of(host: Host) -> Ipv4Addr {
    Ipv4Addr::from_bits(FIRST_ADDRESS.to_bits() + host as u32)
}

pub(crate) struct Wire {
    sim: Sim<'static>,
    pub addresses: Vec<IpAddr>,
    cards: Vec<UnboundedSender<Frame>>,
    received: Rc<Received>,
}

struct Frame {
    to: IpAddr,
    /// A payload, followed by the position of its packet.
    bytes: Vec<u8>,
}

#[derive(Default)]
struct Received {
    frames: RefCell<Vec<Vec<u8>>>,
    /// The length of the longest frame so far.
    longest: Cell<usize>,
}

impl Wire {
    pub(crate) fn new(seed: u64, hosts: usize) -> Wire {
        let mut settings = simulation(seed);
        settings.min_message_latency(Duration::ZERO).max_message_latency(Duration::ZERO).udp_capacity(1 << 30);
        let mut wire =
            Wire { sim: settings.build(), addresses: Vec::new(), cards: Vec::new(), received: Rc::default() };

        for host in 0..hosts {
            let address = IpAddr::from(first_address_of(host));
            let (card, outgoing) = mpsc::unbounded_channel();
            wire.sim.client(address, run_card(outgoing, Rc::clone(&wire.received)));
            wire.addresses.push(address);
            wire.cards.push(card);
        }

        // The cards bind their ports.
        wire.step();
        wire
    }

    /// Replaces each payload by the one that the receiver's card has got.
    pub(crate) fn transfer(&mut self, packets: &mut [Packet]) {
        let mut sent = 0;
        for (position, packet) in packets.iter_mut().enumerate() {
            if packet.bytes.is_empty() || packet.route.is_loopback() {
                continue;
            }

            let mut bytes = std::mem::take(&mut packet.bytes);
            bytes.extend_from_slice(&position.to_ne_bytes());
            self.received.longest.update(|longest| longest.max(bytes.len()));
            _ = self.cards[packet.route.from.host].send(Frame { to: self.addresses[packet.route.to.host], bytes });
            sent += 1;
        }

        while self.received.frames.borrow().len() < sent {
            self.step();
        }

        for mut frame in self.received.frames.take() {
            let position = usize::from_ne_bytes(*frame.last_chunk().expect("a frame ends with its position"));
            frame.truncate(frame.len() - size_of::<usize>());
            packets[position].bytes = frame;
        }
    }

    fn step(&mut self) {
        self.sim.step().expect("every two cards have a link");
    }
}

async fn run_card(mut outgoing: UnboundedReceiver<Frame>, received: Rc<Received>) -> turmoil::Result {
    let socket = Rc::new(UdpSocket::bind((Ipv4Addr::UNSPECIFIED, PORT)).await?);
    tokio::task::spawn_local(receive(Rc::clone(&socket), received));

    while let Some(Frame { to, bytes }) = outgoing.recv().await {
        socket.try_send_to(&bytes, (to, PORT))?;
    }
    Ok(())
}

async fn receive(socket: Rc<UdpSocket>, received: Rc<Received>) {
    let mut buffer = Vec::new();
    while socket.readable().await.is_ok() {
        if buffer.len() < received.longest.get() {
            buffer = vec![0; received.longest.get()];
        }
        if let Ok((length, _)) = socket.try_recv_from(&mut buffer) {
            received.frames.borrow_mut().push(buffer[..length].to_vec());
        }
    }
}
