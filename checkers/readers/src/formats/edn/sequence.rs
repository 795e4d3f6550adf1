//! The events of a text in EDN: in a vector or list, or in sequence, with other lines between them.

use super::plain;
use super::token::{Bracket, Token};
use super::value::{Depth, Forms};
use crate::formats::batch::Batch;
use crate::formats::lines;
use crate::formats::notation::{Notation, Progress, Stop};
use crate::formats::problem::Problem;

/// A vector or list of maps, or a sequence of maps.
pub(crate) struct Edn {
    /// True if the vector is a field of a map, whose other fields are skipped.
    pub in_field: bool,
}

/// The structure around the events.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum State {
    /// No event read yet.
    Unknown,
    /// A sequence of maps without brackets.
    Bare,
    /// Inside a bracket.
    Within(Bracket),
    /// After the closing bracket.
    After,
}

impl Notation for Edn {
    type State = State;

    const UNIT: &'static str = "an event";

    fn beginning(&self) -> State {
        State::Unknown
    }

    fn read(&self, text: &str, state: State, more: bool, batch: &mut Batch) -> Progress<State> {
        let mut forms = Forms::new(text);
        let mut progress = Progress { consumed: 0, state, stopped: None };
        loop {
            if self.in_field && progress.state == State::After {
                progress.consumed = text.len();
                return progress;
            }
            match forms.step(progress.state, batch) {
                Ok(Some(state)) => (progress.consumed, progress.state) = (forms.at(), state),
                Ok(None) => break,
                Err(problem) => {
                    let mut seen = forms.at();
                    if let Some((at, line)) = line_between_events(text, &progress) {
                        let end = line.find('\n').map(|length| at + length).or((!more).then_some(text.len()));
                        seen = end.map_or(text.len(), |_| seen);
                        let within = Problem::new(problem.at.saturating_sub(at), &problem.sentence);
                        if let Some(end) = end
                            && let Ok(event) = lines::search(&text[at..end], at, within, batch)
                        {
                            batch.events.extend(event);
                            progress.consumed = end;
                            forms = Forms::new(text);
                            forms.tokens.go_back(end);
                            continue;
                        }
                    }
                    progress.stopped = Some(Stop { problem, seen });
                    return progress;
                }
            }
        }
        if let State::Within(bracket) = progress.state
            && !more
        {
            let sentence = format!("found the end of the text: expected `{}` after the last event", bracket.closer());
            progress.stopped = Some(Stop { problem: Problem::new(text.len(), sentence), seen: text.len() });
        }
        // An unfinished comment or discarded form may continue in the next piece of text.
        if !more || text[progress.consumed..].trim_start_matches([' ', ',', '\n', '\r', '\t']).is_empty() {
            progress.consumed = text.len();
        }
        progress
    }
}

/// The offset and text of the line after the last event, if it does not start like an event, as in a log.
fn line_between_events<'a>(text: &'a str, progress: &Progress<State>) -> Option<(usize, &'a str)> {
    let rest = text[progress.consumed..].trim_start_matches([' ', ',', '\n', '\r', '\t']);
    let before = text[..text.len() - rest.len()].trim_end_matches([' ', '\t']);
    let begins_line = before.is_empty() || before.ends_with('\n');
    let begins_event =
        rest.starts_with('{') || rest.strip_prefix('#').is_some_and(|tag| tag.starts_with(char::is_alphabetic));
    let is_between = matches!(progress.state, State::Unknown | State::Bare);
    (is_between && begins_line && !begins_event).then(|| (text.len() - rest.len(), rest))
}

impl Forms<'_> {
    /// Reads the next events, or an enclosing bracket. Returns the new state, or `None` at the end.
    fn step(&mut self, state: State, batch: &mut Batch) -> Result<Option<State>, Problem> {
        let (at, token) = self.first_token(Depth::TOP)?;
        match (state, token) {
            (_, Token::End) => Ok(None),
            (State::Within(bracket), Token::Close(close)) if bracket.closer() == close.closer() => {
                Ok(Some(State::After))
            }
            (State::Within(bracket), Token::Close(close)) => {
                let (found, expected) = (close.closer(), bracket.closer());
                let sentence = format!("found `{found}`, which closes nothing here: expected `{expected}`");
                Err(Problem::new(at, sentence))
            }
            (State::Unknown, Token::Open(bracket @ (Bracket::Square | Bracket::Round))) => {
                Ok(Some(State::Within(bracket)))
            }
            (State::After, other) => {
                let found = other.kind();
                Err(Problem::new(at, format_args!("found {found} after the end of the history: expected nothing")))
            }
            (State::Unknown | State::Bare | State::Within(_), token) => {
                if let Some(end) = plain::events(self.tokens.whole_text(), at, batch) {
                    self.tokens.go_back(end);
                } else {
                    let event = self.event(at, token, batch)?;
                    batch.events.push(event);
                }
                Ok(Some(if state == State::Unknown { State::Bare } else { state }))
            }
        }
    }
}
