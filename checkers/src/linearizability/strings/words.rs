//! Describes violations of strings in words.

use shakedown_history::internal::in_quotes;

use crate::history::{NEVER, Operation, OperationId, Outcome};
use crate::linearizability::automaton::Effect;
use crate::linearizability::dead_end::MAX_QUOTED;
use crate::linearizability::registers::{Access, INITIAL};
use crate::linearizability::sentence::{LISTED, of_zone};
use crate::linearizability::zones::Clash;
use crate::verdict::Anomaly;
use crate::words::counted;

use super::GrowingString;
use super::blocks::Violation;
use super::pieces::Pieces;

pub(super) fn describe(
    string: &GrowingString<'_>,
    pieces: &Pieces<'_>,
    violation: &Violation,
    proof: Vec<OperationId>,
) -> Anomaly {
    let words = Words { string, pieces };
    let (name, sentence, mut sources) = match violation {
        Violation::NoPieces { get } => words.no_pieces(*get),
        Violation::Twice { get, change } => words.repeated_text(*get, *change),
        Violation::Apart { gets } => words.incompatible(*gets),
        Violation::Clash { accesses, clash } => words.clash(accesses, clash, &proof),
    };
    sources.retain(|id| !proof.contains(id));
    sources.sort_unstable();
    sources.dedup();
    let mut why: Vec<String> = proof.iter().chain(&sources).take(LISTED).map(|&id| words.line(id)).collect();
    if let Violation::Clash { clash: Clash { zones: Some(zones), .. }, accesses } = violation {
        why.extend(zones.iter().map(|zone| words.zone(zone, accesses)));
    }
    Anomaly { name, proof, sources, sentence, why, ..Anomaly::default() }
}

/// Quotes a string. A very long one is reduced to its end and its length.
pub(super) fn quoted(text: &str) -> String {
    let characters = text.chars().count();
    if characters <= MAX_QUOTED {
        return in_quotes(text);
    }
    let end: String = text.chars().skip(characters - MAX_QUOTED).collect();
    format!("{} ({characters} characters)", in_quotes(&format!("…{end}")))
}

/// The number of characters that are shown of what nothing explains.
const LONG: usize = 48;

/// The name, the sentence, and related operations.
type Description = (&'static str, String, Vec<OperationId>);

struct Words<'a, 's> {
    string: &'s GrowingString<'a>,
    pieces: &'s Pieces<'a>,
}

impl<'a> Words<'a, '_> {
    fn operation(&self, id: OperationId) -> Operation<'a> {
        self.string.history.operation(id)
    }

    fn get(&self, at: u32) -> Operation<'a> {
        self.operation(self.string.gets[at as usize].operation)
    }

    fn change(&self, at: u32) -> Operation<'a> {
        self.operation(self.string.changes[at as usize].operation)
    }

    /// A string that cannot be split into pieces: it contains the text of a failed change, or is garbage.
    fn no_pieces(&self, at: u32) -> Description {
        let get = self.get(at);
        let shown = self.string.shown[self.string.gets[at as usize].shown as usize];
        let got = self.got(get);

        let failed = self.string.history.operations().find(|operation| {
            let text = super::text_of(operation.argument());
            operation.outcome() == Outcome::Fail
                && operation.key_id() == self.string.key
                && operation.function() != "get"
                && !text.is_empty()
                && shown[self.pieces.known(shown)..].starts_with(text)
        });
        if let Some(failed) = failed {
            let message = format!(
                "{got}, which contains {}, although client {} had failed to {} it",
                quoted(super::text_of(failed.argument())),
                failed.client(),
                failed.function(),
            );
            return ("aborted-read", message, vec![failed.id()]);
        }

        if let Some((text, bytes)) = self.pieces.cut_off(shown) {
            let message = format!(
                "{got}, which lost its beginning: it starts in the middle of {}, after {}",
                quoted(text),
                counted(bytes, "byte")
            );
            return ("garbage-read", message, Vec::new());
        }

        let known = self.pieces.known(shown);
        let position = match known {
            0 => "from the beginning".to_owned(),
            1 => "after the first byte".to_owned(),
            known => format!("after the first {known} bytes"),
        };
        let rest = quoted(&shown[known..].chars().take(LONG).collect::<String>());
        ("garbage-read", format!("{got}, but no put or append explains its contents {position}: {rest}"), Vec::new())
    }

    fn repeated_text(&self, get: u32, change: u32) -> Description {
        let once = self.change(change);
        let message = format!(
            "{}, which contains {} twice, although it was {} only once, by client {}",
            self.got(self.get(get)),
            self.text(once),
            participle(once),
            once.client()
        );
        ("duplicate-elements", message, vec![once.id()])
    }

    fn incompatible(&self, gets: [u32; 2]) -> Description {
        let [one, other] = gets.map(|at| self.get(at));
        let texts = gets.map(|at| self.string.shown[self.string.gets[at as usize].shown as usize]);
        let same = texts[0].bytes().zip(texts[1].bytes()).take_while(|(one, other)| one == other).count();
        let message = format!(
            "{}, and {}: they differ after {}, and neither extends the other, although the texts in both were put or appended only once",
            self.got(one),
            self.got(other),
            counted(same, "byte"),
        );
        ("incompatible-order", message, Vec::new())
    }

    fn clash(&self, accesses: &[Access], clash: &Clash, proof: &[OperationId]) -> Description {
        let suspects: Vec<OperationId> = clash.suspects.iter().map(|&at| accesses[at as usize].operation).collect();
        let is_get = |id: &&OperationId| self.operation(**id).function() == "get";
        let gets: Vec<OperationId> = proof.iter().filter(is_get).copied().collect();
        let changes: Vec<OperationId> = proof.iter().filter(|id| !is_get(id)).copied().collect();
        let known = match (gets.as_slice(), changes.as_slice()) {
            ([get], [] | [_]) if clash.zones.is_none() => self.reordered(*get, &suspects),
            ([get], [change]) => self.missing_change(*get, *change),
            ([one, other], []) => self.older_string(*one, *other),
            _ => None,
        };
        known.unwrap_or_else(|| self.any(proof, suspects))
    }

    /// A string with an append that had not begun, or with an order that real time forbids.
    fn reordered(&self, get: OperationId, suspects: &[OperationId]) -> Option<Description> {
        let &[first, second] = suspects else { return None };
        let [one, other] = [first, second].map(|id| self.operation(id));
        let (early, late) = if one.completed() < other.invoked() { (one, other) } else { (other, one) };
        let got = self.got(self.operation(get));
        let sources: Vec<OperationId> = suspects.iter().copied().filter(|&id| id != get).collect();

        if early.id() == get {
            let message = format!(
                "{got}, although client {} began {} {} only {}",
                late.client(),
                gerund(late),
                self.text(late),
                late.began()
            );
            return Some(("future-read", message, sources));
        }

        // The next sentence is about two changes, so neither suspect may be the get.
        if late.id() == get {
            return None;
        }
        let message = format!(
            "{got}, in which {} comes before {}, although client {} had completed {} the latter {} before client {} began {} the former {}",
            self.text(late),
            self.text(early),
            early.client(),
            gerund(early),
            early.ended(),
            late.client(),
            gerund(late),
            late.began()
        );
        Some(("reordered-append", message, sources))
    }

    /// A string without a text that had been appended or put before.
    fn missing_change(&self, get: OperationId, change: OperationId) -> Option<Description> {
        let [get, change] = [get, change].map(|id| self.operation(id));
        (change.completed() < get.invoked()).then(|| {
            let message = format!(
                "{}, although client {} had completed {} {} {}, and no later put explains it",
                self.got(get),
                change.client(),
                gerund(change),
                self.text(change),
                change.ended(),
            );
            ("stale-read", message, Vec::new())
        })
    }

    /// A string after an extension of it.
    fn older_string(&self, one: OperationId, other: OperationId) -> Option<Description> {
        let [one, other] = [one, other].map(|id| self.operation(id));
        let (early, late) = if one.completed() < other.invoked() { (one, other) } else { (other, one) };
        let [long, short] = [early, late].map(|get| super::text_of(get.result()));
        (early.completed() < late.invoked() && long.starts_with(short) && long.len() > short.len()).then(|| {
            let message = format!(
                "{}, although client {} had got {}, which extends it, {}",
                self.got(late),
                early.client(),
                quoted(long),
                early.ended(),
            );
            ("stale-read", message, Vec::new())
        })
    }

    fn any(&self, proof: &[OperationId], suspects: Vec<OperationId>) -> Description {
        let operations = proof.iter().map(|&id| self.operation(id));
        let last = operations.max_by_key(|operation| operation.completed());
        let did = last.map(|last| self.did(last)).unwrap_or_default();
        let list: Vec<String> = proof.iter().take(8).map(|&id| format!("#{}", self.operation(id).index())).collect();
        let message = format!(
            "no order of {} operations on {} is legal ({}); the last to complete: {did}",
            proof.len(),
            self.place(),
            list.join(", "),
        );
        ("nonlinearizable", message, suspects)
    }

    /// Says when a string must have been, or could have been, the value.
    fn zone(&self, zone: &crate::linearizability::zones::Zone, accesses: &[Access]) -> String {
        let operation = |at: u32| accesses.get(at as usize).map(|access| access.operation);
        let value = match accesses.iter().find(|access| access.effect.writes() == Some(zone.root)) {
            _ if zone.root == INITIAL => "the empty string, or an extension of it,".to_owned(),
            Some(access) if matches!(access.effect, Effect::Write(_)) => {
                format!("{}, or an extension of it,", self.text(self.operation(access.operation)))
            }
            _ => "the string".to_owned(),
        };
        of_zone(self.string.history, &value, zone.is_forward(), operation(zone.completed.1), operation(zone.invoked.1))
    }

    fn line(&self, id: OperationId) -> String {
        let operation = self.operation(id);
        let end = match operation.outcome() {
            _ if operation.completed() == NEVER => ", and never completed".to_owned(),
            Outcome::Ok => format!(" to {}", operation.end()),
            Outcome::Info => ", of unknown outcome".to_owned(),
            Outcome::Fail => ", failed".to_owned(),
        };
        let from = operation.beginning();
        let did = match operation.function() {
            "get" => format!("got {}", quoted(super::text_of(operation.result()))),
            _ => format!("{} {}", participle(operation), self.text(operation)),
        };
        format!("#{}: client {} {did}, from {from}{end}", operation.index(), operation.client())
    }

    /// `client 3 got "x 4 17 y" from key 7 at 1.204 s`.
    fn got(&self, get: Operation<'_>) -> String {
        format!(
            "client {} got {} from {} {}",
            get.client(),
            quoted(super::text_of(get.result())),
            self.place(),
            get.ended()
        )
    }

    fn did(&self, operation: Operation<'_>) -> String {
        if operation.function() == "get" {
            return self.got(operation);
        }
        format!(
            "client {} {} {} {}",
            operation.client(),
            participle(operation),
            self.text(operation),
            operation.ended()
        )
    }

    fn text(&self, change: Operation<'_>) -> String {
        quoted(super::text_of(change.argument()))
    }

    fn place(&self) -> String {
        match self.string.key {
            Some(key) => format!("key {}", self.string.history.value(key)),
            None => "the string".to_owned(),
        }
    }
}

fn gerund(change: Operation<'_>) -> &'static str {
    if change.function() == "put" { "putting" } else { "appending" }
}

fn participle(change: Operation<'_>) -> &'static str {
    if change.function() == "put" { "put" } else { "appended" }
}
