//! Reader for AWDIT's `test` format: `w KEY VALUE` between lines of `-` and `=`.

use shakedown_history::EventType;

use super::super::batch::Batch;
use super::super::notation::{Notation, each_line};
use super::{Access, Line, OpenTransaction};
use crate::problem::Problem;
use crate::source::progress::Progress;

/// One access per line; a line of `-` separates transactions, a line of `=` sessions.
pub(crate) struct Ruled;

/// The numbers of the current session and the next transaction.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct State {
    session: u32,
    transaction: u64,
}

impl Notation for Ruled {
    type State = State;

    const UNIT: &'static str = "a transaction";

    fn beginning(&self) -> State {
        State::default()
    }

    fn read(&self, text: &str, mut state: State, more: bool, batch: &mut Batch) -> Progress<State> {
        let mut open: Option<OpenTransaction> = None;
        let mut end_of_last_rule = 0;
        let progress = each_line(text, more, |line, at| {
            let rule = line.trim_ascii_start();
            let ends_session = rule.bytes().all(|byte| byte == b'=');
            if ends_session || rule.bytes().all(|byte| byte == b'-') {
                state.transaction += u64::from(end(&mut open, batch));
                state.session += u32::from(ends_session);
                end_of_last_rule = at + line.len();
                return Ok(());
            }

            let access = access(line)?;
            let State { session, transaction } = state;
            let transaction = open.get_or_insert_with(|| OpenTransaction::begin(at, session, Some(transaction), batch));
            transaction.add(&access, None, batch);
            Ok(())
        });

        // An open transaction may continue in the next text, so it is read again from its beginning.
        let Progress { mut consumed, stopped, .. } = progress;
        if more || stopped.is_some() {
            consumed = open.map_or(end_of_last_rule, |open| open.at);
        } else {
            state.transaction += u64::from(end(&mut open, batch));
        }
        Progress { consumed, state, stopped }
    }
}

/// Completes the open transaction. Returns false if there was none.
fn end(open: &mut Option<OpenTransaction>, batch: &mut Batch) -> bool {
    open.take().map(|open| open.end(EventType::Ok, batch)).is_some()
}

const EXPECTED: &str = "`r KEY VALUE` or `w KEY VALUE` with non-negative integers, or a line of `-` between transactions or of `=` \
     between sessions";

fn access(line: &str) -> Result<Access<'_>, Problem> {
    let mut line = Line { text: line, at: 0 };
    let word = line.word(EXPECTED)?;
    let key = line.number(false, EXPECTED)?;
    if !line.text[line.at..].starts_with([' ', '\t']) {
        return Err(line.problem(EXPECTED));
    }
    let value = line.number(false, EXPECTED)?;
    line.end("the end of the line, and each access on its own line")?;
    Ok(Access { word, key, value })
}
