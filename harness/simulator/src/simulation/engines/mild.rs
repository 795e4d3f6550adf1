//! The engine of the mild simulation, on the hosts and the TCP of turmoil. It is frozen: stored plans depend on its
//! behaviour, so it only gets fixes.

use std::collections::VecDeque;
use std::net::{IpAddr, SocketAddr};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::task::{Context, Poll};

use shakedown_record::spans::SpanId;
use turmoil::{LinkIter, Protocol, Segment, SentRef, Sim};

use super::{Engine, Process, StepError, simulation};
use crate::simulation::host::{Host, LinkRules, host_context, time};
use crate::simulation::network::fabric::{Carriage, Due, Fabric};
use crate::simulation::network::streams;
use crate::simulation::trace::tap::Content;

/// The engine of the mild simulation, with one turmoil host for each host. Every link is held, so that turmoil never
/// delivers messages itself.
pub(crate) struct Turmoil {
    pub(super) sim: Sim<'static>,
    pub(super) names: Vec<Arc<str>>,
    pub(super) addresses: Vec<IpAddr>,
    /// The links, in the order in which turmoil lists them.
    pub(super) links: Vec<Link>,
}

/// The messages on a link, in the order in which turmoil lists them.
pub(super) struct Link {
    pub(super) one: Host,
    pub(super) other: Host,
    messages: VecDeque<Carried>,
}

/// A message that the fabric has received.
#[derive(Clone, Copy)]
struct Carried {
    from: Host,
    to: Host,
    carriage: Carriage,
    due: Due,
    /// The position among all messages that the fabric received.
    number: usize,
}

impl Turmoil {
    /// Creates the hosts, which start in this order.
    pub(crate) fn new(seed: u64, hosts: Vec<(Arc<str>, Process)>) -> Turmoil {
        streams::forget_all();
        let mut settings = simulation(seed);
        if shakedown_machine::IS_SUPPORTED {
            // `tokio::net` needs tokio's I/O driver, which is simulated too.
            settings.enable_tokio_io();
        }
        // At the end of a long partition, all held messages arrive at once. turmoil panics if its buffers are too
        // small.
        let mut sim = settings.tcp_capacity(1 << 16).udp_capacity(1 << 16).build();

        let names: Vec<Arc<str>> = hosts.iter().map(|(name, _)| Arc::clone(name)).collect();
        for (host, (name, process)) in hosts.into_iter().enumerate() {
            sim.host(&*name, move || {
                let process = host_context::with_waker(host, process());
                async move {
                    process.await;
                    Ok(())
                }
            });
        }

        // Holding every link keeps turmoil from delivering messages itself.
        for (at, one) in names.iter().enumerate() {
            for other in &names[at + 1..] {
                sim.hold(&**one, &**other);
            }
        }

        let addresses: Vec<IpAddr> = names.iter().map(|name| sim.lookup(&**name)).collect();
        let mut links = Vec::new();
        let host_at = |address: IpAddr| addresses.iter().position(|known| *known == address).unwrap_or(0);
        sim.links(|all| {
            for link in all {
                let (one, other) = link.pair();
                links.push(Link { one: host_at(one), other: host_at(other), messages: VecDeque::new() });
            }
        });
        Turmoil { sim, names, addresses, links }
    }
}

impl Link {
    /// Passes the new messages to the fabric, and delivers those that are due. Returns true if any was delivered.
    fn carry(
        &mut self,
        sent: LinkIter<'_>,
        addresses: &[IpAddr],
        fabric: &mut Fabric,
        rules: &mut dyn LinkRules,
        step: u64,
    ) -> bool {
        let mut at = 0;
        let mut has_delivered = false;
        for message in sent {
            if at == self.messages.len() {
                self.take(&message, addresses, fabric, rules, step);
            }

            // A message delivered now arrives in the next step.
            let Carried { due, number, .. } = self.messages[at];
            if !matches!(due, Due::At(due) if due <= step + 1) {
                at += 1;
                continue;
            }

            fabric.deliver(rules, number, step);
            if let Some(cause) = fabric.passages[number].cause {
                streams::arrives(message.pair(), cause.with(SpanId::message(number)));
            }
            message.deliver();
            has_delivered = true;
            // turmoil removes the delivered message from the link before it adds another one.
            self.messages.remove(at);
        }
        has_delivered
    }

    /// Lets the fabric decide when a new message arrives.
    fn take(
        &mut self,
        message: &SentRef<'_>,
        addresses: &[IpAddr],
        fabric: &mut Fabric,
        rules: &mut dyn LinkRules,
        step: u64,
    ) {
        let is_from_one = message.pair().0.ip() == addresses[self.one];
        let (from, to) = if is_from_one { (self.one, self.other) } else { (self.other, self.one) };
        let carriage = match message.protocol() {
            Protocol::Tcp(_) => Carriage::Stream,
            Protocol::Udp(_) => Carriage::Datagram,
        };
        let (bytes, cause) = match message.protocol() {
            Protocol::Tcp(Segment::Data(_, data)) => (data.len(), streams::cause(message.pair())),
            _ => (0, None),
        };

        let due = fabric.take(rules, from, to, carriage, step);
        let number = fabric.describe(bytes, cause);
        if let Some(tap) = &mut fabric.tap {
            tap.record(content_of(message));
        }
        self.messages.push_back(Carried { from, to, carriage, due, number });
    }

    fn has_only_lost_messages(&self) -> bool {
        !self.messages.is_empty() && self.messages.iter().all(|message| message.due == Due::Never)
    }
}

/// The ends and the content of a message, sufficient to notice changes.
#[derive(PartialEq)]
struct Description {
    ends: (SocketAddr, SocketAddr),
    content: String,
}

fn describe(message: SentRef<'_>) -> Description {
    let content = match message.protocol() {
        // The `Debug` output of a SYN changes when its process ends.
        Protocol::Tcp(Segment::Syn(_)) => "SYN".to_owned(),
        other => format!("{other:?}"),
    };
    Description { ends: message.pair(), content }
}

fn content_of(message: &SentRef<'_>) -> Content {
    let ends = message.pair();
    match message.protocol() {
        Protocol::Tcp(Segment::Syn(_)) => Content::Connect(ends),
        Protocol::Tcp(Segment::Data(_, bytes)) => Content::Data(ends, bytes.to_vec()),
        Protocol::Tcp(Segment::Fin(_)) => Content::Close,
        Protocol::Tcp(Segment::Rst) => Content::Reset,
        Protocol::Udp(datagram) => Content::Datagram(datagram.0.to_vec()),
    }
}

impl Engine for Turmoil {
    fn addresses(&self) -> Vec<(Arc<str>, IpAddr)> {
        self.names.iter().cloned().zip(self.addresses.iter().copied()).collect()
    }

    fn poll_step(&mut self, _: &mut Context<'_>) -> Poll<Result<(), StepError>> {
        time::follow_turmoil(true);
        Poll::Ready(match catch_unwind(AssertUnwindSafe(|| self.sim.step())) {
            Ok(stepped) => stepped.map(|_| ()).map_err(|error| StepError::Failed(error.to_string())),
            Err(panicked) => Err(StepError::Panicked(panicked)),
        })
    }

    fn arrive_by(&mut self, latest: u64, fabric: &mut Fabric) {
        let messages = self.links.iter_mut().flat_map(|link| &mut link.messages);
        let mut late = Vec::from_iter(messages.filter(|message| matches!(message.due, Due::At(due) if due > latest)));

        // On a link, the last messages of a process are in the order in which tokio has dropped its tasks.
        late.sort_by_key(|message| message.number);
        for message in late {
            message.due = fabric.hasten(message.from, message.to, message.carriage, latest);
        }
    }

    fn carry(&mut self, fabric: &mut Fabric, rules: &mut dyn LinkRules, step: u64) {
        self.ask_again(fabric, rules, step);

        let Turmoil { sim, links, addresses, .. } = self;
        let mut spent = Vec::new();
        sim.links(|all| {
            for (sent, link) in all.zip(links.iter_mut()) {
                let has_delivered = link.carry(sent, addresses, fabric, rules, step);
                // A message that was just delivered is still on the link, and clearing the link would drop it.
                if !has_delivered && link.has_only_lost_messages() {
                    spent.push((link.one, link.other));
                    link.messages.clear();
                }
            }
        });

        // Lost messages stay on turmoil's links, and would slow down every send.
        for (one, other) in spent {
            self.clear(one, other);
        }
    }

    fn stop(&mut self, host: Host, sudden: bool, fabric: &mut Fabric, rules: &mut dyn LinkRules, step: u64) {
        let name = Arc::clone(&self.names[host]);
        let before = self.on_links();
        host_context::drop_on(host, || self.sim.crash(&*name));
        let after = self.on_links();
        let has_new: Vec<bool> = before.iter().zip(&after).map(|(before, after)| before != after).collect();
        self.take_last_messages(&has_new, sudden.then_some(host), fabric, rules, step);
    }

    fn step_aborted(&mut self, fabric: &mut Fabric, rules: &mut dyn LinkRules, step: u64) {
        self.take_last_messages(&vec![true; self.links.len()], None, fabric, rules, step);
    }

    fn start(&mut self, host: Host) {
        self.sim.bounce(&*self.names[host]);
    }

    fn reset(&mut self, hosts: &[Host]) -> u64 {
        let addresses: Vec<IpAddr> = hosts.iter().map(|host| self.addresses[*host]).collect();
        streams::reset(&addresses)
    }
}

impl Turmoil {
    /// The messages on each link.
    fn on_links(&self) -> Vec<Vec<Description>> {
        let mut messages = Vec::new();
        self.sim.links(|all| messages.extend(all.map(|link| link.map(describe).collect())));
        messages
    }

    /// Asks the fabric again about held messages, in their original order.
    fn ask_again(&mut self, fabric: &mut Fabric, rules: &mut dyn LinkRules, step: u64) {
        let held = self.links.iter_mut().flat_map(|link| &mut link.messages).filter(|message| message.due == Due::Held);
        let mut held: Vec<&mut Carried> = held.collect();
        held.sort_by_key(|message| message.number);
        for message in held {
            message.due = fabric.ask_again(rules, message.from, message.to, message.carriage, step);
        }
    }

    /// Passes the last messages of an ended process to the fabric in a fixed order.
    ///
    /// tokio drops the tasks of a process in an order that depends on the number of tasks spawned earlier in the whole
    /// program. A dropped stream sends FIN, or RST if data was unread, or both when its halves are dropped separately.
    /// The messages are therefore sorted by address, and if a stream sends both, only the RST counts.
    ///
    /// `has_new` selects the links with new messages. On the others, only messages that were just delivered remain.
    /// With `sudden`, the process loses all messages except the ends of its streams.
    fn take_last_messages(
        &mut self,
        has_new: &[bool],
        sudden: Option<Host>,
        fabric: &mut Fabric,
        rules: &mut dyn LinkRules,
        step: u64,
    ) {
        /// The order of the messages of one stream.
        const DATA: u8 = 0;
        const RESET: u8 = 1;
        const FINISHED: u8 = 2;
        struct LastMessage {
            link: usize,
            at: usize,
            ends: (SocketAddr, SocketAddr),
            carriage: Carriage,
            rank: u8,
            content: Option<Content>,
        }
        let Turmoil { sim, links, addresses, .. } = self;
        let mut words: Vec<LastMessage> = Vec::new();
        sim.links(|all| {
            for (number, (link, known)) in all.zip(links.iter()).enumerate().filter(|(number, _)| has_new[*number]) {
                for (at, message) in link.enumerate().skip(known.messages.len()) {
                    let (carriage, rank) = match message.protocol() {
                        Protocol::Tcp(Segment::Syn(_) | Segment::Data(..)) => (Carriage::Stream, DATA),
                        Protocol::Tcp(Segment::Rst) => (Carriage::StreamEnd, RESET),
                        Protocol::Tcp(Segment::Fin(_)) => (Carriage::StreamEnd, FINISHED),
                        Protocol::Udp(_) => (Carriage::Datagram, DATA),
                    };
                    let content = fabric.tap.is_some().then(|| content_of(&message));
                    words.push(LastMessage { link: number, at, ends: message.pair(), carriage, rank, content });
                }
            }
        });
        words.sort_by_key(|word| (word.ends, word.rank, word.at));
        let mut before: Option<(SocketAddr, SocketAddr)> = None;
        for LastMessage { link, at, ends, carriage, rank, content } in words {
            let Link { one, other, messages } = &mut links[link];
            let (from, to) = if ends.0.ip() == addresses[*one] { (*one, *other) } else { (*other, *one) };
            let due = match carriage {
                Carriage::StreamEnd if rank == FINISHED && before == Some(ends) => Due::Never,
                Carriage::Stream | Carriage::Datagram if sudden == Some(from) => Due::Never,
                _ => {
                    let due = fabric.take(rules, from, to, carriage, step);
                    if let (Some(tap), Some(content)) = (&mut fabric.tap, content) {
                        tap.record(content);
                    }
                    due
                }
            };
            before = (rank == RESET).then_some(ends);
            if messages.len() <= at {
                messages.resize(at + 1, Carried { from, to, carriage, due: Due::Never, number: 0 });
            }
            messages[at] = Carried { from, to, carriage, due, number: fabric.latest() };
        }
    }

    /// Removes all messages from a link. In turmoil, a partition drops them, and the following hold keeps later ones.
    pub(super) fn clear(&mut self, one: Host, other: Host) {
        let (one, other) = (&*self.names[one], &*self.names[other]);
        self.sim.partition(one, other);
        self.sim.hold(one, other);
    }
}
