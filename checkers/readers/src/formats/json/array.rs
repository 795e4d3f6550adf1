//! Reader for JSON objects that may span lines, either in an array or in sequence.

use serde::de::IgnoredAny;

use super::super::batch::{Batch, BatchedEvent};
use super::super::column::Column;
use super::super::first_object::{FirstObject, SEVERAL_ARRAYS, has_another_array};
use super::super::lines;
use super::super::notation::{Notation, Problem, Progress, Stop};
use super::object::event_at;

/// JSON objects, each of them an event. serde_json parses the objects; the separators are parsed here.
pub(crate) struct JsonObjects {
    /// True if the objects are in an array.
    pub in_array: bool,
    /// True if the array is a field of an object, whose other fields are skipped.
    pub in_field: bool,
    /// True if the array may end without its bracket, because its writer was killed.
    pub may_break_off: bool,
}

/// The part of the array that was parsed last.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum State {
    /// Not in an array.
    Bare,
    Nothing,
    Opening,
    Event,
    Comma,
    Closing,
}

impl Notation for JsonObjects {
    type State = State;

    const UNIT: &'static str = "an event";

    fn beginning(&self) -> State {
        if self.in_array { State::Nothing } else { State::Bare }
    }

    fn read(&self, text: &str, mut state: State, more: bool, batch: &mut Batch) -> Progress<State> {
        let mut at = 0;
        loop {
            let blank = |byte: &u8| matches!(byte, b' ' | b'\t' | b'\n' | b'\r');
            at += text.as_bytes()[at..].iter().take_while(|byte| blank(byte)).count();
            let Some(&byte) = text.as_bytes().get(at) else { break };
            if self.in_field && state == State::Closing {
                if has_another_array(&text[at..], &batch.renaming) {
                    let stopped = Some(Stop { problem: Problem::new(at, SEVERAL_ARRAYS), seen: 0 });
                    return Progress { consumed: at, state, stopped };
                }
                // The beginning of another array may continue in the next piece.
                let last = text.len().saturating_sub(256).max(at);
                let begun = text.as_bytes()[last..].iter().position(|byte| *byte == b'[').filter(|_| more);
                at = begun.map_or(text.len(), |begun| last + begun);
                break;
            }
            let next = match (state, byte) {
                (State::Nothing, b'[') => Ok((at + 1, State::Opening)),
                (State::Opening | State::Event | State::Comma, b']') => Ok((at + 1, State::Closing)),
                (State::Event, b',') => Ok((at + 1, State::Comma)),
                (State::Bare | State::Opening | State::Comma, _) => {
                    let read = event_at(text, at, batch).map(|(event, end)| (Some(event), end));
                    read.or_else(|refused| event_within(text, at, refused, batch)).map(|(event, end)| {
                        batch.events.extend(event);
                        (end, if state == State::Bare { State::Bare } else { State::Event })
                    })
                }
                (State::Nothing | State::Event | State::Closing, _) => {
                    let found = text[at..].chars().next().unwrap_or_default();
                    let problem = Problem::new(at, format_args!("found `{found}`: expected {}", expected(state)));
                    Err(Stop { problem, seen: at })
                }
            };
            match next {
                Ok((end, behind)) => (at, state) = (end, behind),
                Err(stop) => return Progress { consumed: at, state, stopped: Some(stop) },
            }
        }
        let stopped = (!more && !self.may_break_off && !matches!(state, State::Closing | State::Bare)).then(|| {
            let sentence = format_args!("found the end of the text: expected {}", expected(state)).to_string();
            Stop { problem: Problem::new(at, sentence), seen: at }
        });
        Progress { consumed: at, state, stopped }
    }
}

fn expected(state: State) -> &'static str {
    match state {
        State::Bare => "an event",
        State::Nothing => "`[` followed by events",
        State::Opening => "an event or `]`",
        State::Event => "`,` and another event, or `]` after the last",
        State::Comma => "an event: an object with process, type and f",
        State::Closing => "nothing after the end of the array",
    }
}

/// Finds the event inside an object that is not an event itself, such as an entry of a log service. Also returns the
/// offset of the object's end.
fn event_within(
    text: &str,
    at: usize,
    refused: Stop,
    batch: &mut Batch,
) -> Result<(Option<BatchedEvent>, usize), Stop> {
    let mut objects = serde_json::Deserializer::from_str(&text[at..]).into_iter::<IgnoredAny>();
    let end = match objects.next() {
        Some(Ok(_)) => at + objects.byte_offset(),
        Some(Err(error)) if error.is_eof() => return Err(Stop { seen: text.len(), ..refused }),
        _ => return Err(refused),
    };
    let object = &text[at..end];
    // A damaged event must not be skipped, whatever its fields are called.
    let first = FirstObject::of(object, &batch.renaming);
    let has = |column| first.as_ref().is_some_and(|object| object.has_column(column));
    let is_event = [Column::Process, Column::Type, Column::Function].into_iter().all(has);
    if is_event || object.matches('{').count() < 2 {
        return Err(refused);
    }
    let problem = Problem { at: refused.problem.at.saturating_sub(at), ..refused.problem };
    match lines::search(object, at, problem, batch) {
        Ok(event) => Ok((event, end)),
        Err(problem) => Err(Stop { problem: problem.shifted(at), seen: refused.seen }),
    }
}
