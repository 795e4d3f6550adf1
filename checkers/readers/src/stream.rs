//! Passes all records of a source to a model, on the calling thread and within limits.

use std::time::Instant;

use shakedown_history::{Limit, Place, ReadError};

use crate::account::Account;
use crate::origin::{Origin, ReadOptions};
use crate::records::{Model, Scanner, Tally, Vocabulary};
use crate::source::pieces::{Following, PIECE, Pieces, text_of_piece};
use crate::source::progress::{EXPANSION, LONGEST, place_after};
use crate::source::text::{Text, decode};

/// Reads a source. Only one piece of its text is in memory at a time.
pub(crate) fn read_all(
    origin: Origin<'_>,
    Text { head, rest }: Text<'_>,
    options: &ReadOptions,
    vocabulary: &'static Vocabulary,
    model: &mut dyn Model,
    account: &mut Account,
) -> Result<(), ReadError> {
    let mut undecoded = head;
    let mut text = decode(&mut undecoded, true);
    let scanner = Scanner::new(&mut text, vocabulary, origin.reader, options.whole_lines);
    let head = [std::mem::take(&mut text).into_bytes(), undecoded].concat();
    let mut pieces = Pieces::new(head, rest, PIECE).of_whole_lines(options.whole_lines);
    let (mut state, mut start, mut bytes, mut tried, mut read) = (scanner.beginning(), (0, 0), Vec::new(), 0, 0);
    while let Some(piece) = pieces.next(&mut bytes) {
        let more = !matches!(piece.following, Following::Nothing);
        read += bytes.len() as u64;
        text.push_str(text_of_piece(&bytes));
        account.incomplete_lines += usize::from(piece.ignored_line);
        // If the text held no complete record, wait until it has doubled, which keeps the total cost linear.
        if text.len() >= LONGEST.min(2 * tried) || !matches!(piece.following, Following::More) {
            let mut tally = Tally::default();
            let progress = scanner.scan(&text, start.0, model, &mut tally).read(state, more);
            account.add(tally, origin, &|at| place_after(start, text.as_bytes(), at))?;
            let lines = bytecount::count(&text.as_bytes()[..progress.consumed], b'\n');
            start = (start.0 + lines, place_after(start, text.as_bytes(), progress.consumed).column - 1);
            text.drain(..progress.consumed);
            (state, tried) = (progress.state, text.len());
        }
        let place = Place { line: start.0 + 1, column: start.1 + 1 };
        if tried > LONGEST {
            return Err(origin.malformed(place, format_args!("found a record of more than {} MiB", LONGEST >> 20)));
        }
        let memory = options.max_bytes.filter(|allowed| (model.bytes() + EXPANSION * text.len()) as u64 > *allowed);
        let is_late = options.deadline.is_some_and(|deadline| Instant::now() > deadline);
        if let Some(limit) = memory.map(|allowed| Limit::Memory { allowed }).or(is_late.then_some(Limit::Time)) {
            return Err(origin.over_budget(limit, account.records, read, place));
        }
        if let Following::Broken(error) = piece.following {
            return Err(origin.broken_off(place, read, error));
        }
    }
    Ok(())
}
