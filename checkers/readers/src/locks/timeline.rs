//! Turns the rows of a log into the events of each lock, in order of time. A lease that expires ends without a line of its
//! own.

use std::collections::BTreeMap;
use std::sync::Arc;

use shakedown_history::locks::{LockEntry, LockEvent};

use super::fields::Kind;
use super::rows::Row;
use super::{LockEvents, Mark, Renewal};
use crate::records::Times;

/// An event with its time and line.
#[derive(Clone)]
struct Event {
    at: u64,
    kind: Kind,
    holder: Arc<str>,
    token: Option<u64>,
    /// `None` if the log does not say.
    is_shared: Option<bool>,
    /// True for an acquisition inside another one of its holder, which is released later.
    is_nested: bool,
    /// The time at which the process asked for the lock.
    asked: Option<u64>,
    /// The end of the lease, unless it is renewed.
    expires: Option<u64>,
    line: u32,
}

/// A lease that has not ended yet.
struct Lease {
    token: Option<u64>,
    expires: Option<u64>,
    /// The time for which a renewal extends the lease, unless it names another.
    length: Option<u64>,
    /// The time of the acquisition or of the last renewal, and true for a renewal.
    since: (u64, bool),
    /// The number of releases before the one that ends it.
    depth: u32,
    /// The number of shared holds that its holder has beside this exclusive one.
    shared_holds: u32,
    /// A later end, if a repeated acquisition was a renewal.
    maybe_expires: Option<u64>,
    mark: Mark,
    line: u32,
}

/// The state of one lock while its events are read.
#[derive(Default)]
struct Lock {
    /// The lease of each process that has ever had one.
    leases: BTreeMap<Arc<str>, Option<Lease>>,
    asked: BTreeMap<Arc<str>, u64>,
    entries: Vec<(LockEntry, u32, Mark)>,
    renewals: BTreeMap<u32, Renewal>,
    lacks_tokens: bool,
    plain_reads: usize,
    /// The greatest length of a lease.
    usual_length: Option<u64>,
    /// The process that got the lock last.
    latest: Option<Arc<str>>,
}

/// Builds the events of all locks.
pub(super) fn of(rows: Vec<Row>, times: &Times) -> LockEvents {
    let mut locks: BTreeMap<Option<Arc<str>>, Vec<Event>> = BTreeMap::new();
    for row in rows {
        locks.entry(row.lock.clone()).or_insert_with(|| Vec::with_capacity(2)).extend(events(row, times));
    }
    let mut log = LockEvents::default();
    for (name, mut events) in locks {
        events.sort_by_key(|event| event.at);
        mark_nested(&mut events);
        let usual_length = events.iter().filter_map(|event| event.expires?.checked_sub(event.at)).max();
        let mut lock = Lock { usual_length, ..Lock::default() };
        events.into_iter().for_each(|event| lock.add(event));
        let from = log.entries.len();
        log.lacks_tokens |= lock.lacks_tokens;
        log.plain_reads += lock.plain_reads;
        log.renewals.extend(std::mem::take(&mut lock.renewals));
        for (entry, line, mark) in lock.finish() {
            log.entries.push(entry);
            log.lines.push(line);
            log.marks.push(mark);
        }
        log.locks.push((name, from..log.entries.len()));
    }
    log
}

/// The events in a row. A lease is two: its beginning and its end.
fn events(row: Row, times: &Times) -> impl Iterator<Item = Event> + use<> {
    let Row { line, holder, token, kind, is_shared, .. } = row;
    let [asked, renewed, released, expires] = [row.asked, row.renewed, row.released, row.expires]
        .map(|moment| moment.map(|moment| times.nanoseconds(moment)));
    let at = times.nanoseconds(row.at);
    let expires = expires.or(row.lasts.map(|lasts| renewed.unwrap_or(at).saturating_add(lasts)));
    let event = Event { at, kind, holder, token, is_shared, is_nested: false, asked, expires, line };
    let end = released.filter(|_| kind == Kind::Acquired).map(|at| Event { at, kind: Kind::Released, ..event.clone() });
    [Some(event), end].into_iter().flatten()
}

/// Matches acquisitions and releases like brackets. A holder that acquires again may also have crashed in between, so
/// only the release of the outer acquisition shows that the lock is reentrant.
fn mark_nested(events: &mut [Event]) {
    /// The open acquisitions of a holder with a token, each with the finished ones inside it.
    type Open = Vec<(usize, Vec<usize>)>;
    let mut open: BTreeMap<(Arc<str>, Option<u64>), Open> = BTreeMap::new();
    for at in 0..events.len() {
        let key = || (Arc::clone(&events[at].holder), events[at].token);
        match events[at].kind {
            Kind::Acquired => open.entry(key()).or_default().push((at, Vec::new())),
            Kind::Released => {
                let Some(stack) = open.get_mut(&key()) else { continue };
                let Some((outer, inner)) = stack.pop() else { continue };
                events[at].is_shared = events[at].is_shared.or(events[outer].is_shared);
                inner.into_iter().for_each(|inner| events[inner].is_nested = true);
                stack.last_mut().into_iter().for_each(|(_, inner)| inner.push(outer));
            }
            Kind::Expired => _ = open.remove(&key()),
            _ => {}
        }
    }
}

impl Lock {
    /// Applies the next event to the lease of its holder.
    fn add(&mut self, event: Event) {
        let Event { at, kind, ref holder, token, is_nested, line, .. } = event;
        let is_new = !self.leases.contains_key(holder);
        let lease = self.leases.get_mut(holder).and_then(Option::as_mut);
        let is_live = lease.as_ref().is_some_and(|lease| lease.expires.is_none_or(|end| at <= end));
        let hold_mark =
            if lease.as_ref().is_some_and(|lease| lease.mark == Mark::Shared) { Mark::Shared } else { Mark::Plain };
        let holder = Arc::clone(holder);
        let is_shared = event.is_shared == Some(true);

        match (kind, lease) {
            (Kind::Asked, _) => _ = self.asked.insert(holder, at),
            // Ignores the end or renewal of an old lease if its holder already has a newer one.
            (Kind::Renewed | Kind::Released | Kind::Expired | Kind::Follows, Some(lease))
                if token.is_some() && token < lease.token => {}
            (Kind::Renewed, Some(lease)) => lease.renew(&event),
            // The holder acquires again in the same mode.
            (Kind::Acquired, Some(lease)) if is_nested && is_live && is_shared == (hold_mark == Mark::Shared) => {
                lease.depth += 1;
                lease.mark = if token.is_some() && !is_shared { Mark::MaybeReentrant } else { lease.mark };
                lease.renew(&event);
            }
            // A shared hold inside an exclusive one.
            (Kind::Acquired, Some(lease)) if is_nested && is_live && is_shared => lease.shared_holds += 1,
            // An exclusive hold inside shared ones.
            (Kind::Acquired, Some(lease)) if is_nested && is_live => {
                let shared_holds = lease.depth + 1;
                self.begin(event, Mark::Plain).shared_holds = shared_holds;
            }
            // Some logs repeat a lease whenever it is renewed, or list it at the lock service and at its holder.
            // Without a token, the line may also be a new lease after a crash.
            (Kind::Acquired | Kind::Leads, Some(lease)) if token.is_some() && lease.token == token && is_live => {
                lease.expires = event.expires.or(lease.expires);
                lease.maybe_expires =
                    lease.length.filter(|_| event.expires.is_none()).map(|length| at.saturating_add(length));
            }
            // The log may begin while a process holds the lock.
            (Kind::Renewed, None) => _ = self.begin(event, if is_new { Mark::Plain } else { Mark::Revived }),
            (Kind::Acquired | Kind::Leads, _) => _ = self.begin(event, Mark::Plain),
            (Kind::Released, Some(lease)) if is_shared && lease.shared_holds > 0 => lease.shared_holds -= 1,
            (Kind::Released, Some(lease)) if lease.depth > 0 => lease.depth -= 1,
            // The shared holds remain after the exclusive one.
            (Kind::Released, Some(lease)) if is_live && lease.shared_holds > 0 => {
                let depth = lease.shared_holds - 1;
                let expires = lease.expires;
                self.end(&holder, Some((at, line)));
                self.begin(Event { is_shared: Some(true), expires, ..event }, Mark::Shared).depth = depth;
            }
            (Kind::Released | Kind::Expired | Kind::Follows, _) => self.end(&holder, Some((at, line))),
            // The line need not name a holder, so it ends the latest lease.
            (Kind::Vacated, _) => self.latest.take().into_iter().for_each(|latest| self.end(&latest, Some((at, line)))),
            (Kind::Began, _) => {
                self.push(at, LockEvent::Began { holder, token: token.unwrap_or_default() }, line, hold_mark)
            }
            (Kind::Fenced, _) => self.push(at, LockEvent::Fenced { holder }, line, Mark::Plain),
            (Kind::Wrote | Kind::Read, _) => match token {
                Some(token) if kind == Kind::Read => {
                    self.push(at, LockEvent::Accepted { holder, token }, line, hold_mark)
                }
                Some(token) => self.push(at, LockEvent::Accepted { holder, token }, line, Mark::Plain),
                None if kind == Kind::Wrote => self.push(at, LockEvent::Began { holder, token: 0 }, line, Mark::Write),
                None => self.plain_reads += 1,
            },
            (Kind::Refused, _) => {}
        }
    }

    fn begin(
        &mut self,
        Event { at, holder, token, is_shared, asked, expires, line, .. }: Event,
        mark: Mark,
    ) -> &mut Lease {
        if let Some(Some(replaced)) = self.leases.get_mut(&holder) {
            replaced.expires = replaced.expires.map(|end| end.min(at));
            replaced.maybe_expires = replaced.maybe_expires.map(|end| end.min(at));
        }
        self.end(&holder, None);
        self.latest = Some(Arc::clone(&holder));
        let mark = if is_shared == Some(true) { Mark::Shared } else { mark };
        self.lacks_tokens |= token.is_none() && mark == Mark::Plain;
        let asked = asked.or_else(|| self.asked.remove(&holder)).unwrap_or(at);
        let (length, since) = (expires.map(|end| end.saturating_sub(at)), (at, false));
        let acquired = LockEvent::Acquired { holder: Arc::clone(&holder), token: token.unwrap_or_default(), asked };
        self.push(at, acquired, line, mark);
        let lease = Lease { token, expires, length, since, depth: 0, shared_holds: 0, maybe_expires: None, mark, line };
        self.leases.entry(holder).or_default().insert(lease)
    }

    /// Ends the lease of a process, at this time or when it expires, whichever is first. Without either, the process
    /// may have crashed after its last renewal.
    fn end(&mut self, holder: &Arc<str>, released: Option<(u64, u32)>) {
        let Some(lease) = self.leases.get_mut(holder).and_then(Option::take) else { return };
        if let (Some((_, line)), (at, true)) = (released, lease.since)
            && line != lease.line
        {
            self.renewals.insert(line, Renewal { at, line: lease.line });
        }

        let expired = lease.expires.map(|at| (at, lease.line));
        let lost = LockEvent::Lost { holder: Arc::clone(holder) };
        let maybe_end = lease.maybe_expires.map(|end| released.map_or(end, |(at, _)| at.min(end)));
        if let Some(at) = maybe_end.filter(|end| Some(*end) > lease.expires && lease.mark != Mark::Shared) {
            return self.push(at, lost, lease.line, Mark::UsualLength);
        }
        match (released.into_iter().chain(expired).min_by_key(|(at, _)| *at), lease.since, self.usual_length) {
            (Some((at, line)), ..) => self.push(at, lost, line, lease.mark),
            _ if lease.mark == Mark::Shared => {}
            (None, (at, _), Some(length)) => self.push(at.saturating_add(length), lost, lease.line, Mark::UsualLength),
            (None, (at, true), _) => self.push(at, lost, lease.line, Mark::LastRenewal),
            _ => {}
        }
    }

    fn push(&mut self, at: u64, event: LockEvent, line: u32, mark: Mark) {
        self.entries.push((LockEntry { at, event }, line, mark));
    }

    fn finish(mut self) -> Vec<(LockEntry, u32, Mark)> {
        let holders: Vec<Arc<str>> = self.leases.keys().cloned().collect();
        holders.iter().for_each(|holder| self.end(holder, None));
        self.entries.sort_by_key(|(entry, ..)| entry.at);
        self.entries
    }
}

impl Lease {
    fn renew(&mut self, event: &Event) {
        self.length = event.expires.map(|end| end.saturating_sub(event.at)).or(self.length);
        self.expires = self.length.map(|length| event.at.saturating_add(length));
        (self.since, self.line, self.maybe_expires) = ((event.at, true), event.line, None);
    }
}
