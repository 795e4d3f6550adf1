//! Carries IPv4 packets between the links of the hosts, and drops, delays or repeats them as the active faults say.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::os::fd::OwnedFd;
use std::rc::Rc;

use shakedown_results::Messages;
use shakedown_simulator::plan::Plan;
use shakedown_simulator::run::runner::{Exchanges, MILLISECOND};
use shakedown_simulator::simulation::chance::mix;
use shakedown_simulator::simulation::host::{Delivery, LinkRules};
use tokio::net::unix::pipe::Receiver;

use super::addresses::NETWORK;
use crate::driver::Recorder;

/// Each packet costs two system calls, so they are larger than on Ethernet.
pub(crate) const MTU: usize = 9_000;
/// Like a real queue, that of the delayed packets drops what exceeds it.
const MAX_DELAYED: usize = 50_000;

pub(crate) struct Router {
    recorder: Rc<Recorder>,
    /// These are no pipes, but tokio waits for them in the same way.
    links: Vec<Receiver>,
    /// The least and the greatest latency from each host to each, in nanoseconds.
    latencies: Vec<Vec<[u64; 2]>>,
    /// For each pair of hosts, the arrival of its latest packet without faults. Latency alone reorders nothing.
    arrivals: RefCell<BTreeMap<(usize, usize), u64>>,
    /// The receiver and the content, by time of arrival and number.
    delayed: RefCell<BTreeMap<(u64, u64), Packet>>,
}

type Packet = (usize, Vec<u8>);

impl Router {
    /// Routes in tasks of its own, except that the caller must [`flush`](Router::flush) every millisecond.
    pub(crate) fn start(recorder: &Rc<Recorder>, plan: &Plan, links: Vec<OwnedFd>) -> io::Result<Rc<Router>> {
        let register = |link: OwnedFd| {
            rustix::io::ioctl_fionbio(&link, true)?;
            Receiver::from_owned_fd_unchecked(link)
        };
        let (latencies, links) =
            (latencies(plan, links.len()), links.into_iter().map(register).collect::<io::Result<_>>()?);
        let (arrivals, delayed) = Default::default();
        let router = Rc::new(Router { recorder: Rc::clone(recorder), links, latencies, arrivals, delayed });
        recorder.exchanges.set((!router.links.is_empty()).then(Exchanges::default));
        for from in 0..router.links.len() {
            tokio::task::spawn_local(Rc::clone(&router).serve(from));
        }
        Ok(router)
    }

    async fn serve(self: Rc<Router>, from: usize) {
        let mut packet = [0; MTU];
        while self.links[from].readable().await.is_ok() {
            tokio::task::coop::consume_budget().await;
            let Ok(length) = self.links[from].try_read(&mut packet) else { continue };
            if let Some(to) = receiver(&packet[..length]).filter(|to| *to < self.links.len()) {
                self.route(from, to, &packet[..length]);
            }
        }
    }

    fn route(&self, from: usize, to: usize, packet: &[u8]) {
        if let Some(mut exchanges) = self.recorder.exchanges.get()
            && has_data(packet)
        {
            exchanges.count(from, to, self.recorder.nodes.len());
            self.recorder.exchanges.set(Some(exchanges));
        }

        let (packets, mut nemesis) = (&self.recorder.packets, self.recorder.nemesis.borrow_mut());
        packets.update(|all| Messages { sent: all.sent + 1, bytes: all.bytes + packet.len() as u64, ..all });
        let (number, mut delayed) = (packets.get().sent, self.delayed.borrow_mut());
        let (Delivery::Late(late_ms), ..MAX_DELAYED) = (nemesis.delivery(from, to, number, None), delayed.len()) else {
            return packets.update(|all| Messages { lost: all.lost + 1, ..all });
        };
        packets.update(|all| Messages { delivered: all.delivered + 1, ..all });
        let now = self.recorder.now();
        let on_time = self.arrival(from, to, number, now);
        for after_ms in [0].into_iter().chain(nemesis.extra(from, to, number, packet).copies_after) {
            match on_time + (late_ms + after_ms) * MILLISECOND {
                due if due > now => _ = delayed.insert((due, number), (to, packet.to_vec())),
                _ => _ = rustix::io::write(&self.links[to], packet),
            }
        }
    }

    fn arrival(&self, from: usize, to: usize, number: u64, now: u64) -> u64 {
        let [least, most] = self.latencies[from][to];
        // While the cluster starts, the run's clock stands still.
        if most == 0 || now == 0 {
            return now;
        }
        let mut arrivals = self.arrivals.borrow_mut();
        let latest = arrivals.entry((from, to)).or_default();
        *latest = (now + least + mix(&[number]) % (most - least + 1)).max(*latest);
        *latest
    }

    /// Delivers the delayed packets that are due.
    pub(crate) fn flush(&self) {
        let due = ..(self.recorder.now() + MILLISECOND / 2, 0);
        for (_, (to, packet)) in self.delayed.borrow_mut().extract_if(due, |_, _| true) {
            _ = rustix::io::write(&self.links[to], &packet);
        }
    }
}

fn receiver(packet: &[u8]) -> Option<usize> {
    let (host, network) = packet.get(16..20).filter(|_| packet[0] >> 4 == 4)?.split_last()?;
    usize::from(*host).checked_sub(1).filter(|_| network == NETWORK)
}

/// False for the packets of TCP that only open, refuse, confirm or close. `packet` is one of IPv4.
fn has_data(packet: &[u8]) -> bool {
    const TCP: u8 = 6;

    let segment = packet.get(4 * usize::from(packet[0] & 0xf)..).unwrap_or_default();
    packet[9] != TCP || segment.get(12).is_some_and(|offset| segment.len() > 4 * usize::from(offset >> 4))
}

fn latencies(plan: &Plan, hosts: usize) -> Vec<Vec<[u64; 2]>> {
    let deployment = &plan.deployment;
    let of_nodes = plan.nodes.iter().filter_map(|node| deployment.region_of(node));
    let regions: Vec<usize> = of_nodes.chain(0..deployment.regions.len()).collect();
    let latency = |from: usize, to: usize| {
        let rtt = regions.get(from).zip(regions.get(to)).and_then(|(from, to)| deployment.rtt(*from, *to));
        rtt.map_or(plan.latency_ms.map(|time| time * MILLISECOND), |rtt| [rtt * MILLISECOND / 2; 2])
    };
    (0..hosts).map(|from| (0..hosts).map(|to| latency(from, to)).collect()).collect()
}
