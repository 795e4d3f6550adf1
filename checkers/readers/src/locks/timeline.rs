//! Turns the lines of a log into the events of each lock, in order of time. A lease that expires ends without a line of its
//! own.

use std::collections::BTreeMap;
use std::sync::Arc;

use shakedown_history::locks::{LockEntry, LockEvent};

use super::fields::Kind;
use super::{LockEvents, Row};

/// An event with its time and line.
struct Event {
    at: u64,
    kind: Kind,
    holder: Arc<str>,
    token: Option<u64>,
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
    line: u32,
}

/// The state of one lock while its events are read.
#[derive(Default)]
struct Lock {
    leases: BTreeMap<Arc<str>, Lease>,
    asked: BTreeMap<Arc<str>, u64>,
    entries: Vec<(LockEntry, u32)>,
    lacks_tokens: bool,
    /// The process that got the lock last.
    latest: Option<Arc<str>>,
}

/// Builds the events of all locks. `unit` is the length in nanoseconds of the unit of times that are plain numbers.
pub(super) fn of(rows: Vec<Row>, unit: f64) -> LockEvents {
    let mut locks: BTreeMap<Option<Arc<str>>, Vec<Event>> = BTreeMap::new();
    for row in rows.into_iter().filter(|row| !row.is_refused) {
        locks.entry(row.lock.clone()).or_default().extend(events(&row, unit));
    }
    let mut log = LockEvents::default();
    for (name, mut events) in locks {
        events.sort_by_key(|event| event.at);
        let mut lock = Lock::default();
        events.into_iter().for_each(|event| lock.add(event));
        let from = log.entries.len();
        log.lacks_tokens |= lock.lacks_tokens;
        let (entries, lines): (Vec<LockEntry>, Vec<u32>) = lock.finish().into_iter().unzip();
        log.entries.extend(entries);
        log.lines.extend(lines);
        log.locks.push((name, from..log.entries.len()));
    }
    log
}

/// The events in a line. A lease is two: its beginning and its end.
fn events(row: &Row, unit: f64) -> impl Iterator<Item = Event> + use<> {
    let time = |moment: Option<super::Moment>| moment.map(|moment| moment.nanoseconds(unit));
    let acquired = time(row.acquired);
    let at = time(row.time).or(acquired).unwrap_or_default();
    let event = |at: u64, kind| Event {
        at,
        kind,
        holder: row.holder.clone().unwrap_or_else(|| "a client".into()),
        token: row.token,
        asked: time(row.asked),
        expires: time(row.expires).or(row.lasts.map(|lasts| time(row.renewed).unwrap_or(at).saturating_add(lasts))),
        line: row.line,
    };
    let events = match (row.kind, acquired) {
        (Some(kind), _) => [Some(event(at, kind)), None],
        (None, Some(acquired)) if row.holder.as_deref() == Some("") => [Some(event(acquired, Kind::Vacated)), None],
        (None, Some(acquired)) => {
            let end = time(row.released).map(|released| Event { expires: None, ..event(released, Kind::Ended) });
            [Some(event(acquired, Kind::Acquired)), end]
        }
        (None, None) => [Some(event(at, Kind::Accessed)), None],
    };
    events.into_iter().flatten()
}

impl Lock {
    fn add(&mut self, event: Event) {
        let Event { at, kind, holder, token, asked, expires, line } = event;
        let lease = self.leases.get_mut(&holder);
        match (kind, lease) {
            (Kind::Asked, _) => _ = self.asked.insert(holder, at),
            // Ignores the end or renewal of an old lease if its holder already has a newer one.
            (Kind::Renewed | Kind::Ended, Some(lease)) if token.is_some() && token < lease.token => {}
            (Kind::Renewed, Some(lease)) => lease.expires = expires.or(lease.expires),
            // Some logs repeat a lease whenever it is renewed, or list it at the lock service and at its holder.
            // Without a token, the line may also be a new lease after a crash.
            (Kind::Acquired, Some(lease))
                if token.is_some() && lease.token == token && lease.expires.is_none_or(|end| at <= end) =>
            {
                lease.expires = expires.or(lease.expires);
            }
            (Kind::Acquired, lease) => {
                if let Some(replaced) = lease {
                    replaced.expires = replaced.expires.map(|end| end.min(at));
                }
                self.end(&holder, None);
                self.latest = Some(Arc::clone(&holder));
                self.lacks_tokens |= token.is_none();
                let asked = asked.or_else(|| self.asked.remove(&holder)).unwrap_or(at);
                self.leases.insert(Arc::clone(&holder), Lease { token, expires, line });
                self.push(at, LockEvent::Acquired { holder, token: token.unwrap_or_default(), asked }, line);
            }
            (Kind::Ended, _) => self.end(&holder, Some((at, line))),
            (Kind::Vacated, _) => {
                if let Some(latest) = self.latest.take() {
                    self.end(&latest, Some((at, line)));
                }
            }
            (Kind::Began, _) => self.push(at, LockEvent::Began { holder, token: token.unwrap_or_default() }, line),
            (Kind::Fenced, _) => self.push(at, LockEvent::Fenced { holder }, line),
            (Kind::Accessed, _) => {
                if let Some(token) = token {
                    self.push(at, LockEvent::Accepted { holder, token }, line);
                }
            }
            (Kind::Renewed | Kind::Refused, _) => {}
        }
    }

    /// Ends the lease of a process, at this time or when it expires, whichever is first.
    fn end(&mut self, holder: &Arc<str>, released: Option<(u64, u32)>) {
        let Some(lease) = self.leases.remove(holder) else { return };
        let expired = lease.expires.map(|at| (at, lease.line));
        if let Some((at, line)) = released.into_iter().chain(expired).min_by_key(|(at, _)| *at) {
            self.push(at, LockEvent::Lost { holder: Arc::clone(holder) }, line);
        }
    }

    fn push(&mut self, at: u64, event: LockEvent, line: u32) {
        self.entries.push((LockEntry { at, event }, line));
    }

    fn finish(mut self) -> Vec<(LockEntry, u32)> {
        let open: Vec<Arc<str>> = self.leases.keys().cloned().collect();
        open.iter().for_each(|holder| self.end(holder, None));
        self.entries.sort_by_key(|(entry, _)| entry.at);
        self.entries
    }
}
