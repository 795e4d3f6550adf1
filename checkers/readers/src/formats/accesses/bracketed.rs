//! Reader for dbcop's format: `[x:=1 y==2] [z==?]!`.

use shakedown_history::EventType;

use super::super::batch::Batch;
use super::super::notation::{Notation, each_line};
use super::{Access, Line, OpenTransaction, READ, WRITE};
use crate::problem::Problem;
use crate::source::progress::Progress;

/// Transactions in brackets; a line of `-` separates sessions.
pub(crate) struct Bracketed;

/// The numbers of the current session and the next transaction.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct State {
    session: u32,
    transaction: u64,
}

impl Notation for Bracketed {
    type State = State;

    const UNIT: &'static str = "a line";

    fn beginning(&self) -> State {
        State::default()
    }

    fn read(&self, text: &str, mut state: State, more: bool, batch: &mut Batch) -> Progress<State> {
        let progress = each_line(text, more, |line, at| {
            let said = line.trim_ascii_start();
            if said.starts_with("//") {
                return Ok(());
            }
            if said.bytes().all(|byte| byte == b'-') {
                state.session += 1;
                return Ok(());
            }
            let mut line = Line { text: line, at: 0 };
            loop {
                line.skip_blanks();
                if line.at == line.text.len() {
                    return Ok(());
                }
                transaction(&mut line, at, state, batch)?;
                state.transaction += 1;
            }
        });
        Progress { consumed: progress.consumed, state, stopped: progress.stopped }
    }
}

const EXPECTED: &str = "transactions such as `[x:=1 y==2]`, or a line of `-` between sessions";
const ACCESS: &str = "`KEY:=VALUE` for a write, `KEY==VALUE` or `KEY==?` for a read, or `]`";

fn transaction(line: &mut Line<'_>, line_at: usize, state: State, batch: &mut Batch) -> Result<(), Problem> {
    line.expect(b'[', EXPECTED)?;
    let mut open = OpenTransaction::begin(line_at, state.session, Some(state.transaction), batch);
    loop {
        line.skip_blanks();
        let rest = &line.text[line.at..];
        if let Some(behind) = rest.strip_prefix(']') {
            let is_aborted = behind.starts_with('!');
            line.at += 1 + usize::from(is_aborted);
            open.end(if is_aborted { EventType::Fail } else { EventType::Ok }, batch);
            return Ok(());
        }
        let length = rest.find(|char: char| !char.is_alphanumeric() && char != '_').unwrap_or(rest.len());
        let (key, said) = rest.split_at(length);
        let word = [(":=", WRITE), ("==", READ)].into_iter().find(|(sign, _)| said.starts_with(sign));
        let Some((sign, word)) = word.filter(|_| !key.is_empty()) else { return Err(line.problem(ACCESS)) };
        line.at += length + sign.len();
        let is_unknown = word == READ && line.text[line.at..].starts_with('?');
        let value = if is_unknown {
            line.at += 1;
            "0"
        } else {
            line.number(false, ACCESS)?
        };
        open.add(&Access { word, key, value }, Some("0"), batch);
    }
}
