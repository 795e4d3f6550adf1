//! Reads a text with several threads, with the same result as reading it with one.
//!
//! ```text
//!   source ──take──► piece 7 ──read──► batch ──┐            take:  one thread at a time, in turn
//!          ──take──► piece 8 ──read──► batch ──┴─merge──►   read:  all at once
//!                                                           merge: one thread at a time, in the same turn
//! ```
//!
//! Each thread takes the next piece of the source, parses it under the assumption that it starts between two events,
//! and queues it. It then merges the queued pieces whose turn has come into the history. If the assumption was wrong (an
//! event crosses the boundary, or the enclosing brackets differ), the piece is parsed again during its turn, together
//! with the remaining text of the previous pieces. The history, and the error if there is one, are therefore the same as
//! with a single thread.
//!
//! Memory holds two pieces and their events per thread, and the remaining text, which is limited to
//! [`LONGEST`](crate::source::progress::LONGEST).

use std::collections::BTreeMap;
use std::io::Read;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;

use shakedown_history::ReadError;

use super::look::Look;
use super::merge::{Merge, Reading};
use crate::assembly::Assembly;
use crate::formats::batch::Batch;
use crate::formats::notation::Notation;
use crate::origin::{Origin, ReadOptions};
use crate::source::pieces::{Following, Piece, Pieces};

/// Adds the events of a text to an assembly. If there is a `look` callback, uses only the calling thread.
pub(crate) fn read<N: Notation>(
    notation: &N,
    origin: Origin<'_>,
    mut pieces: Pieces<impl Read + Send>,
    mut assembly: Assembly,
    options: &ReadOptions,
    mut look: Option<&mut Look<'_>>,
) -> Result<Assembly, ReadError> {
    let beginning = notation.beginning();
    let decoder = std::mem::take(&mut assembly.decoder);
    let new_buffers =
        || Buffers { bytes: Vec::new(), batch: Batch::new(&origin.reader.renaming, &decoder), reading: None };
    let mut merge = Merge::new(notation, origin, options, assembly);

    // The calling thread reads the first piece. A short text has no other pieces. In a long text, the first piece shows
    // the state in which later pieces start.
    let mut buffers = new_buffers();
    if let Some(piece) = buffers.take(&mut pieces) {
        buffers.read(notation, beginning, &piece);
        buffers.merge_and_show(&mut merge, piece, &mut look);
    }

    if options.threads <= 1 || look.is_some() {
        while !merge.has_ended()
            && let Some(piece) = buffers.take(&mut pieces)
        {
            // A piece that continues an event can only be parsed together with the text before it.
            if merge.is_between_events(merge.state()) {
                buffers.read(notation, merge.state(), &piece);
            }
            buffers.merge_and_show(&mut merge, piece, &mut look);
        }
    } else if !merge.has_ended() {
        let others = (1..PIECES_PER_THREAD * options.threads).map(|_| new_buffers());
        let empty = others.chain([buffers]).collect();
        let turns = Turns {
            guess: merge.state(),
            guessing: AtomicBool::new(true),
            pieces: Mutex::new(pieces),
            merge: Mutex::new(merge),
            queue: Mutex::new(Queue { empty, parsed: BTreeMap::new(), turn: 1, has_ended: false }),
            turn_ended: Condvar::new(),
        };

        thread::scope(|scope| {
            for _ in 1..options.threads {
                scope.spawn(|| turns.work(notation));
            }
            turns.work(notation);
        });
        merge = turns.merge.into_inner().unwrap_or_else(PoisonError::into_inner);
    }
    merge.finish()
}

/// The number of pieces in memory for each thread. With only one piece, a thread would often wait until the previous
/// piece is merged.
const PIECES_PER_THREAD: usize = 2;

/// The state shared by the threads.
struct Turns<'a, N: Notation, R> {
    /// The assumed state at the start of each piece.
    guess: N::State,
    /// False while the previous pieces leave text over, so that parsing ahead would be wasted.
    guessing: AtomicBool,
    pieces: Mutex<Pieces<R>>,
    merge: Mutex<Merge<'a, N>>,
    queue: Mutex<Queue<N::State>>,
    /// Notified after each turn.
    turn_ended: Condvar,
}

/// The buffers that no thread is working on.
struct Queue<S> {
    empty: Vec<Buffers<S>>,
    /// The pieces that wait for their turn, by number.
    parsed: BTreeMap<u64, (Piece, Buffers<S>)>,
    /// The number of the next piece to merge. It changes only after the merge, so that one thread merges at a time.
    turn: u64,
    has_ended: bool,
}

impl<N: Notation, R: Read + Send> Turns<'_, N, R> {
    /// Processes pieces until there are no more.
    fn work(&self, notation: &N) {
        let _wake = WakeOthers(self);
        while let Some(mut buffers) = self.empty_buffers() {
            let Some(piece) = buffers.take(&mut *lock(&self.pieces)) else { return };
            if self.guessing.load(Ordering::Relaxed) {
                buffers.read(notation, self.guess, &piece);
            }
            lock(&self.queue).parsed.insert(piece.number, (piece, buffers));
            self.merge_due_pieces();
        }
    }

    /// Waits for empty buffers. Returns `None` once merging has ended.
    fn empty_buffers(&self) -> Option<Buffers<N::State>> {
        let queue = self.turn_ended.wait_while(lock(&self.queue), |queue| queue.empty.is_empty() && !queue.has_ended);
        let mut queue = queue.unwrap_or_else(PoisonError::into_inner);
        if queue.has_ended { None } else { queue.empty.pop() }
    }

    /// Merges pieces as long as the next one is parsed, unless another thread is doing so.
    fn merge_due_pieces(&self) {
        let mut queue = lock(&self.queue);
        while let turn = queue.turn
            && !queue.has_ended
            && let Some((piece, mut buffers)) = queue.parsed.remove(&turn)
        {
            drop(queue);
            let mut merge = lock(&self.merge);
            buffers.merge(&mut merge, piece);
            self.guessing.store(merge.is_between_events(self.guess), Ordering::Relaxed);
            queue = lock(&self.queue);
            queue.turn += 1;
            queue.has_ended |= merge.has_ended();
            queue.empty.push(buffers);
            self.turn_ended.notify_all();
        }
    }
}

/// Ignores poisoning, so that the original panic of the other thread is reported.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Wakes the other threads on a panic, because they would wait forever for the turn of this one.
struct WakeOthers<'t, 'a, N: Notation, R>(&'t Turns<'a, N, R>);

impl<N: Notation, R> Drop for WakeOthers<'_, '_, N, R> {
    fn drop(&mut self) {
        if thread::panicking() {
            lock(&self.0.queue).has_ended = true;
            self.0.turn_ended.notify_all();
        }
    }
}

/// The text and the events of one piece.
struct Buffers<S> {
    bytes: Vec<u8>,
    batch: Batch,
    /// The result of parsing the bytes, and the assumed initial state.
    reading: Option<(S, Reading<S>)>,
}

impl<S: Copy> Buffers<S> {
    fn take(&mut self, pieces: &mut Pieces<impl Read>) -> Option<Piece> {
        pieces.next(&mut self.bytes)
    }

    fn read<N: Notation<State = S>>(&mut self, notation: &N, guess: S, piece: &Piece) {
        let more = !matches!(piece.following, Following::Nothing);
        self.reading = Some((guess, Reading::new(notation, &self.bytes, guess, more, &mut self.batch)));
    }

    fn merge<N: Notation<State = S>>(&mut self, merge: &mut Merge<'_, N>, piece: Piece) {
        merge.take_turn(piece, &self.bytes, self.reading.take(), &mut self.batch);
    }

    fn merge_and_show<N: Notation<State = S>>(
        &mut self,
        merge: &mut Merge<'_, N>,
        piece: Piece,
        look: &mut Option<&mut Look<'_>>,
    ) {
        let is_at_rest = matches!(piece.following, Following::Later);
        self.merge(merge, piece);
        if let Some(look) = look {
            merge.show(look, is_at_rest);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fmt::Write;

    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::sample::{Index, select};
    use shakedown_history::write_json_lines;

    use super::super::read::read_in_pieces;
    use super::*;
    use crate::assembly::FormatRules;
    use crate::source::progress::Progress;

    /// The history or the error of a reader as text.
    fn outcome(text: &[u8], threads: usize, size: usize) -> String {
        let options = ReadOptions { threads, ..ReadOptions::default() };
        match read_in_pieces(Origin::new("h"), &mut &*text, &options, size, None).and_then(crate::account::whole) {
            Err(error) => error.to_string(),
            Ok(history) => {
                let mut lines = Vec::new();
                write_json_lines(&history, &mut lines).unwrap();
                String::from_utf8(lines).unwrap()
            }
        }
    }

    proptest! {
        #[test]
        fn results_do_not_depend_on_threads_or_piece_size(
            text in a_text(),
            damage in proptest::option::of((any::<Index>(), select(&["\"", "[", "}", "\n", ",", "#_", "\\", "\u{e9}", "\0"][..]))),
            cut in proptest::option::of(any::<Index>()),
            threads in 1..5_usize,
            size in 1..200_usize,
        ) {
            let mut text = text.into_bytes();
            if let Some((at, inserted)) = damage {
                let at = at.index(text.len());
                // Half of an é is invalid UTF-8.
                text.splice(at..at, inserted.bytes().take(1 + at % 2));
            }
            if let Some(cut) = cut.filter(|_| size % 3 == 0) {
                text.truncate(cut.index(text.len()));
            }
            prop_assert_eq!(outcome(&text, threads, size), outcome(&text, 1, 1 << 20));
        }
    }

    /// A history in some format, on one or several lines, which occasionally violates a rule.
    fn a_text() -> impl Strategy<Value = String> {
        let event = (0..4_u32, 0..30_u32, select(&["7", "[7 nil]", "[[:r é nil]]", "\"a\\n;{\"", "{:a #{1}}"][..]));
        (vec(event, 1..40), 0..6_u8, select(&["\n", " ", ",\n", "\n ; é\n", ""][..]), any::<bool>()).prop_map(
            |(events, format, between, pretty)| {
                let mut open = [false; 4];
                let mut text = String::new();
                for (n, (process, rare, value)) in events.into_iter().enumerate() {
                    let kind = if open[process as usize] == (rare > 0) { "ok" } else { "invoke" };
                    open[process as usize] = kind == "invoke";
                    let f = if rare == 1 { "write" } else { "read" };
                    let f = if kind == "ok" || value.starts_with("[[") { "txn" } else { f };
                    let line = format!("{{:process {process}, :type :{kind}, :f :{f}, :value {value}}}");
                    let json = line.replace(" :", " \"").replace("{:", "{\"").replace("nil", "null");
                    let json = json.replace("\"process ", "\"process\":").replace("\"type \"", "\"type\":\"");
                    let json = json.replace("\"f \"", "\"f\":\"").replace("\"value ", "\"value\":");
                    let json = json.replace(&format!("\"{kind},"), &format!("\"{kind}\","));
                    let json = json.replace(&format!("\"{f},"), &format!("\"{f}\",")).replace(value, "[7,\"é\\n\"]");
                    let _ = match format {
                        0 => writeln!(text, "{json}"),
                        1 => writeln!(text, "{}{json}", if text.is_empty() { '[' } else { ',' }),
                        2 => write!(text, "{line}{between}"),
                        4 if rare == 9 => writeln!(text, "w(7,{rare},{process},-1)"),
                        4 if kind == "ok" => writeln!(text, "r(7,{},0,{})", rare % 4, n / 3),
                        4 => writeln!(text, "w(7,{},0,{})", rare % 4, n / 3),
                        5 if rare > 15 => writeln!(text, "r 7 {rare}"),
                        5 => writeln!(text, "w 7 {rare}\n{}", if rare < 3 { "=" } else { "--" }),
                        _ => writeln!(text, "INFO  jepsen.util - {process}\t:{kind}\t:{f}\t{value}"),
                    };
                }
                if pretty && matches!(format, 1 | 2) {
                    text = text.replace(", ", ",\n  ");
                }
                match format {
                    1 => text + "]",
                    2 if pretty => format!("[{text}]"),
                    _ => text,
                }
            },
        )
    }

    #[test]
    fn events_longer_than_pieces_and_lines_between_them_are_read() {
        let long = format!("{{\"process\":1,\"type\":\"invoke\",\"f\":\"x\",\"value\":\"{}\"}}\n", "y".repeat(5000));
        let short: String =
            (2..200).map(|n| format!("{{\"process\":{n},\"type\":\"invoke\",\"f\":\"x\"}}\n")).collect();
        let text = format!("{short}{long}{}", short.replace(":x", ":z").replace(":1", ":2000"));
        let whole = outcome(text.as_bytes(), 1, 1 << 20);
        assert_eq!(outcome(text.as_bytes(), 3, 100), whole);
    }

    #[test]
    fn a_panic_does_not_block_other_threads() {
        struct Panics;
        impl Notation for Panics {
            type State = ();
            const UNIT: &'static str = "a line";
            fn beginning(&self) {}
            fn read(&self, text: &str, (): (), _: bool, _: &mut Batch) -> Progress<()> {
                assert!(!text.contains("panic"), "as it was told to");
                Progress { consumed: text.len(), state: (), stopped: None }
            }
        }
        let text = "fine\n".repeat(20) + "panic\n" + &"fine\n".repeat(200);
        let read = std::panic::catch_unwind(|| {
            let pieces = Pieces::new(Vec::new(), text.as_bytes(), 10);
            let options = ReadOptions { threads: 4, ..ReadOptions::default() };
            read(
                &Panics,
                Origin::new("h"),
                pieces,
                Assembly::new(FormatRules::None, &Default::default()),
                &options,
                None,
            )
            .map(drop)
        });
        assert!(read.is_err());
    }
}
