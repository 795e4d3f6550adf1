//! Reader for the format of Plume, AWDIT and PolySI: `w(KEY,VALUE,SESSION,TRANSACTION)`.

use shakedown_history::EventType;

use super::super::batch::Batch;
use super::super::notation::{Notation, each_line};
use super::{ABORTED, Access, Line, OpenTransaction};
use crate::problem::Problem;
use crate::source::progress::Progress;

/// One access per line, with the number of its transaction.
pub(crate) struct Numbered;

impl Notation for Numbered {
    type State = ();

    const UNIT: &'static str = "a transaction";

    fn beginning(&self) {}

    fn read(&self, text: &str, (): (), more: bool, batch: &mut Batch) -> Progress<()> {
        let mut open: Option<OpenTransaction> = None;
        let progress = each_line(text, more, |line, at| {
            let (access, session, number) = access(line)?;
            if !open.as_ref().is_some_and(|open| open.session == session && open.number == number && number.is_some()) {
                end(&mut open, batch);
            }
            let transaction = open.get_or_insert_with(|| OpenTransaction::begin(at, session, number, batch));
            transaction.add(&access, Some("0"), batch);
            Ok(())
        });
        if more || progress.stopped.is_some() {
            // The next piece of text may continue the transaction.
            return Progress { consumed: open.map_or(progress.consumed, |open| open.at), ..progress };
        }
        end(&mut open, batch);
        progress
    }
}

fn end(open: &mut Option<OpenTransaction>, batch: &mut Batch) {
    if let Some(open) = open.take() {
        let event_type = if open.number.is_some() { EventType::Ok } else { EventType::Fail };
        open.end(event_type, batch);
    }
}

const EXPECTED: &str =
    "`r(KEY,VALUE,SESSION,TRANSACTION)` or `w(KEY,VALUE,SESSION,TRANSACTION)`, all of them non-negative integers";
const SESSION: &str = "a session: an integer from 0 to 4294967295";
const TRANSACTION: &str = "a transaction: a non-negative integer that fits into 64 bits, or -1 if it was aborted";

/// Parses a line into an access, its session, and its transaction unless that was aborted.
fn access(line: &str) -> Result<(Access<'_>, u32, Option<u64>), Problem> {
    let mut line = Line { text: line, at: 0 };
    let word = line.word(EXPECTED)?;
    line.expect(b'(', EXPECTED)?;
    let key = line.number(false, EXPECTED)?;
    line.expect(b',', EXPECTED)?;
    let value = line.number(false, EXPECTED)?;
    line.expect(b',', EXPECTED)?;

    let at = line.at;
    let session = line.number(false, SESSION)?.parse();
    let session = session.map_err(|_| Line { text: line.text, at }.problem(SESSION))?;
    line.expect(b',', EXPECTED)?;

    let at = line.at;
    let transaction = line.number(true, TRANSACTION)?;
    let number = match transaction {
        ABORTED => None,
        number => Some(number.parse().map_err(|_| Line { text: line.text, at }.problem(TRANSACTION))?),
    };

    line.expect(b')', EXPECTED)?;
    line.end("nothing after `)`, and each access on its own line")?;
    Ok((Access { word, key, value }, session, number))
}
