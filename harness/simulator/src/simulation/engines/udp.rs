//! Runs each node on a turmoil host of its own, and carries its datagrams on turmoil's links: `--network turmoil`.
//!
//! A datagram waits on its held link until the fabric lets it arrive, and is dropped there if a fault loses it.

use std::net::IpAddr;
use std::sync::Arc;
use std::task::{Context, Poll};

use turmoil::Protocol;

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
            for (link, ends) in all.zip(&self.turmoil.links) {
                let (mut has_lost, mut has_others) = (false, false);
                for message in link {
                    let Protocol::Udp(datagram) = message.protocol() else { continue };
                    let transit = udp::number_of(&datagram.0).map(|number| self.mailboxes.take_transit(number));
                    match transit {
                        Some(Transit::Arrives) => message.deliver(),
                        Some(Transit::Waits) => {}
                        Some(Transit::Lost) | None => {
                            has_lost = true;
                            continue;
                        }
                    }
                    has_others = true;
                }
                // turmoil can only drop all messages of a link at once.
                only_lost.extend((has_lost && !has_others).then_some((ends.one, ends.other)));
            }
        });
        only_lost.into_iter().for_each(|(one, other)| self.turmoil.clear(one, other));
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
