//! Merges the pieces of a text into a history, in order.
//!
//! The events of a piece that starts between two events were already parsed and are added directly. If an event crosses
//! the start of the piece, or if the parser assumed the wrong brackets or commas, the piece is parsed again after the
//! remaining text of the previous pieces.

use std::time::Instant;

use memchr::memrchr;
use shakedown_history::{Limit, Place, ReadError};

use super::look::{Look, Next, SoFar};
use crate::assembly::Assembly;
use crate::formats::batch::Batch;
use crate::formats::notation::Notation;
use crate::origin::{Origin, ReadOptions};
use crate::source::pieces::{Following, Piece, text_of_piece};
use crate::source::progress::{EXPANSION, LONGEST, Progress, Stop, place_after};

/// The history so far, and the position in the text.
pub(crate) struct Merge<'a, N: Notation> {
    notation: &'a N,
    origin: Origin<'a>,
    options: &'a ReadOptions,
    /// The state after the merged text.
    state: N::State,
    /// Unmerged text of the previous pieces.
    left_over: Vec<u8>,
    /// The number of bytes of `left_over` already parsed without finding a complete event.
    tried: usize,
    /// The number of line ends in the merged text, and of bytes after the last one.
    lines: usize,
    column: usize,
    /// The number of bytes in all pieces so far.
    bytes: u64,
    assembly: Assembly,
    ended: Option<Result<(), ReadError>>,
}

impl<'a, N: Notation> Merge<'a, N> {
    pub(crate) fn new(notation: &'a N, origin: Origin<'a>, options: &'a ReadOptions, assembly: Assembly) -> Self {
        Merge {
            notation,
            origin,
            options,
            state: notation.beginning(),
            left_over: Vec::new(),
            tried: 0,
            lines: 0,
            column: 0,
            bytes: 0,
            assembly,
            ended: None,
        }
    }

    /// The state after the merged text.
    pub(crate) fn state(&self) -> N::State {
        self.state
    }

    /// True once the text is merged completely, or an error was found.
    pub(crate) fn has_ended(&self) -> bool {
        self.ended.is_some()
    }

    /// Passes the history so far to the callback and applies its decision.
    pub(crate) fn show(&mut self, look: &mut Look<'_>, is_at_rest: bool) {
        if self.has_ended() {
            return;
        }
        match look(&SoFar::new(&self.assembly, self.bytes, is_at_rest)) {
            Next::GoOn => {}
            Next::Forget(settled) => self.assembly.forget(&settled),
            Next::Enough => self.ended = Some(Ok(())),
        }
    }

    /// True if the next piece starts between two events, in this state.
    pub(crate) fn is_between_events(&self, state: N::State) -> bool {
        self.left_over.is_empty() && self.state == state
    }

    /// Merges the next piece. `reading` holds the result if the piece was already parsed, together with the assumed
    /// initial state.
    pub(crate) fn take_turn(
        &mut self,
        piece: Piece,
        bytes: &[u8],
        reading: Option<(N::State, Reading<N::State>)>,
        batch: &mut Batch,
    ) {
        self.bytes += bytes.len() as u64;
        self.assembly.account.incomplete_lines += usize::from(piece.ignored_line);
        let merged = match reading.filter(|(guess, _)| self.is_between_events(*guess)) {
            Some((_, reading)) => self.merge(bytes, reading, batch),
            None => self.read_again(bytes, !matches!(piece.following, Following::Nothing), batch),
        };
        self.ended = match (merged.and_then(|()| self.within_limits()), piece.following) {
            (Err(error), _) => Some(Err(self.assembly.account.first_error(error, self.origin))),
            (Ok(()), Following::More | Following::Later) => None,
            (Ok(()), Following::Nothing) => Some(Ok(())),
            (Ok(()), Following::Broken(source)) => {
                let place = self.place(&self.left_over, self.left_over.len());
                Some(Err(self.origin.broken_off(place, self.bytes, source)))
            }
        };
    }

    /// Parses a piece together with the remaining text of the previous pieces.
    fn read_again(&mut self, bytes: &[u8], more: bool, batch: &mut Batch) -> Result<(), ReadError> {
        let mut text = std::mem::take(&mut self.left_over);
        text.extend_from_slice(bytes);
        // If the text contains no complete event, wait until it has doubled, which keeps the total cost linear.
        if more && text.len() < 2 * self.tried && text.len() <= LONGEST {
            self.left_over = text;
            return Ok(());
        }
        let reading = Reading::new(self.notation, &text, self.state, more, batch);
        self.merge(&text, reading, batch)
    }

    /// Adds the events parsed from a text.
    fn merge(&mut self, text: &[u8], reading: Reading<N::State>, batch: &mut Batch) -> Result<(), ReadError> {
        let Reading { progress, lines, column } = reading;
        let start = (self.lines, self.column);
        self.assembly.add(batch, self.origin, &|at| place_after(start, text, at))?;
        if let Some(Stop { problem, .. }) = progress.stopped {
            return Err(self.origin.malformed(self.place(text, problem.at), problem.sentence));
        }

        // An incomplete event at the end waits for the next piece.
        let left_over = &text[progress.consumed..];
        if left_over.len() > LONGEST {
            let problem = format!("found {} of more than {} MiB: expected a shorter one", N::UNIT, LONGEST >> 20);
            return Err(self.origin.malformed(self.place(text, progress.consumed), problem));
        }
        self.left_over.extend_from_slice(left_over);
        self.tried = left_over.len();

        self.state = progress.state;
        self.column = if lines == 0 { self.column + column } else { column };
        self.lines += lines;
        Ok(())
    }

    /// The place of a byte in a text that follows the merged one.
    fn place(&self, text: &[u8], at: usize) -> Place {
        place_after((self.lines, self.column), text, at)
    }

    fn within_limits(&self) -> Result<(), ReadError> {
        let needed = self.assembly.bytes() + EXPANSION * self.left_over.len();
        let allowed = self.options.max_bytes.filter(|&allowed| needed as u64 > allowed);
        let memory = allowed.map(|allowed| Limit::Memory { allowed });
        let late = self.options.deadline.is_some_and(|deadline| Instant::now() > deadline);
        match memory.or(late.then_some(Limit::Time)) {
            None => Ok(()),
            Some(what) => {
                let place = self.place(&[], 0);
                Err(self.origin.over_budget(what, self.assembly.events(), self.bytes, place))
            }
        }
    }

    /// Returns all events, or the first error.
    pub(crate) fn finish(self) -> Result<Assembly, ReadError> {
        self.ended.unwrap_or(Ok(())).map(|()| self.assembly)
    }
}

/// The result of parsing a piece.
pub(crate) struct Reading<S> {
    progress: Progress<S>,
    /// The number of line ends in the parsed text, and of bytes after the last one.
    lines: usize,
    column: usize,
}

impl<S: Copy> Reading<S> {
    /// Parses the events at the start of `bytes` into an empty batch.
    pub(crate) fn new<N: Notation<State = S>>(
        notation: &N,
        bytes: &[u8],
        state: S,
        more: bool,
        batch: &mut Batch,
    ) -> Reading<S> {
        batch.clear();
        let mut progress = notation.read(text_of_piece(bytes), state, more, batch);
        // The next piece may complete what looks wrong at the end of this one.
        progress.stopped = progress.stopped.filter(|stop| !more || stop.is_final(bytes.len()));

        let read = &bytes[..progress.consumed];
        let lines = bytecount::count(read, b'\n');
        Reading { progress, lines, column: memrchr(b'\n', read).map_or(read.len(), |newline| read.len() - newline - 1) }
    }
}
