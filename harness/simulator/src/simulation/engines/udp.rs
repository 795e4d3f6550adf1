//! Runs each node on a turmoil host of its own, and carries its datagrams on turmoil's links: `--network turmoil`.
//!
//! A datagram waits on its held link until the fabric lets it arrive, and is dropped there if a fault loses it.

use std::net::IpAddr;
use std::sync::Arc;
use std::task::{Context, Poll};

use turmoil::{LinkIter, Protocol};

use super::{Engine, Process, StepError, Turmoil};
use crate::simulation::host::{Host, LinkRules, host_context};
use crate::simulation::network::fabric::Fabric;
use crate::simulation::network::mailboxes::Mailboxes;
use crate::simulation::network::udp::{self, Transit};

/// A turmoil host for each host, for systems that use only datagrams.
pub(crate) struct UdpHosts {
    turmoil: Turmoil,
    mailboxes: Arc<Mailboxes>,
}

impl UdpHosts {
    /// Creates the hosts, and makes the ports of `mailboxes` use turmoil's sockets.
    pub(crate) fn new(seed: u64, hosts: Vec<(Arc<str>, Process)>, mailboxes: &Arc<Mailboxes>) -> UdpHosts {
        let turmoil = Turmoil::new(seed, hosts);
        mailboxes.use_udp(turmoil.addresses.clone());
        UdpHosts { turmoil, mailboxes: Arc::clone(mailboxes) }
    }
}

impl Engine for UdpHosts {
    /// None: the hosts make no connections.
    fn addresses(&self) -> Vec<(Arc<str>, IpAddr)> {
        Vec::new()
    }

    fn poll_step(&mut self, context: &mut Context<'_>) -> Poll<Result<(), StepError>> {
        self.turmoil.poll_step(context)
    }

    fn carry(&mut self, fabric: &mut Fabric, rules: &mut dyn LinkRules, step: u64) {
        self.mailboxes.carry(fabric, rules, step);

        let mut only_lost = Vec::new();
        self.turmoil.sim.links(|all| {
            for (sent, link) in all.zip(&self.turmoil.links) {
                let Datagrams { has_lost, has_others } = deliver_due(sent, &self.mailboxes);
                // turmoil can only drop all messages of a link at once.
                if has_lost && !has_others {
                    only_lost.push((link.one, link.other));
                }
            }
        });

        for (one, other) in only_lost {
            self.turmoil.clear(one, other);
        }
    }

    fn stop(&mut self, host: Host, _: bool, _: &mut Fabric, _: &mut dyn LinkRules, _: u64) {
        let Turmoil { sim, names, .. } = &mut self.turmoil;
        host_context::drop_on(host, || sim.crash(&*names[host]));
    }

    fn step_aborted(&mut self, _: &mut Fabric, _: &mut dyn LinkRules, _: u64) {}

    fn start(&mut self, host: Host) {
        self.turmoil.start(host);
    }

    fn reset(&mut self, _: &[Host]) -> u64 {
        0
    }
}

/// The datagrams on a link.
#[derive(Default)]
struct Datagrams {
    has_lost: bool,
    /// True if one waits, or was just delivered.
    has_others: bool,
}

fn deliver_due(sent: LinkIter<'_>, mailboxes: &Mailboxes) -> Datagrams {
    let mut datagrams = Datagrams::default();
    for message in sent {
        let Protocol::Udp(datagram) = message.protocol() else { continue };
        match udp::number_of(&datagram.0).map(|number| mailboxes.take_transit(number)) {
            Some(Transit::Arrives) => {
                message.deliver();
                datagrams.has_others = true;
            }
            Some(Transit::Waits) => datagrams.has_others = true,
            Some(Transit::Lost) | None => datagrams.has_lost = true,
        }
    }
    datagrams
}
