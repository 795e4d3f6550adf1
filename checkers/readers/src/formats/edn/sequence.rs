//! The events of a text in EDN: in a vector or list, or in sequence, with other lines between them.

use crate::edn::token::{Bracket, Token};
use crate::edn::value::{Depth, Forms};
use crate::formats::batch::Batch;
use crate::formats::grammar;
use crate::formats::notation::Notation;
use crate::problem::Problem;
use crate::records::Scanner;
use crate::source::progress::{Progress, Stop};

/// A vector or list of maps, or a sequence of maps.
pub(crate) struct Edn<'a> {
    /// Reads the lines between the events.
    pub scanner: &'a Scanner<'a>,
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

impl Notation for Edn<'_> {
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
                    let stop = Stop { problem, seen: forms.at() };
                    match self.other_line(text, &progress, stop, more, batch) {
                        Ok(end) => progress.consumed = end,
                        Err(stop) => return Progress { stopped: Some(stop), ..progress },
                    }
                    forms = Forms::new(text);
                    forms.tokens.go_back(progress.consumed);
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

impl Edn<'_> {
    /// Counts the line after the last event, at which the parser stopped, and returns its end. Inside brackets, lines
    /// mean nothing, so the error stands.
    fn other_line(
        &self,
        text: &str,
        progress: &Progress<State>,
        stop: Stop,
        more: bool,
        batch: &mut Batch,
    ) -> Result<usize, Stop> {
        let rest = text[progress.consumed..].trim_start_matches([' ', ',', '\n', '\r', '\t']);
        let at = text.len() - rest.len();
        let before = text[..at].trim_end_matches([' ', '\t']);

        // A broken event, or text behind an event in its line, is no message of a logger.
        let begins_event =
            rest.starts_with("{:") || rest.strip_prefix('#').is_some_and(|tag| tag.starts_with(char::is_alphabetic));
        let is_damaged = begins_event || !before.is_empty() && !before.ends_with('\n');
        // An event that is only cut off by the end of this piece may still become whole.
        if !matches!(progress.state, State::Unknown | State::Bare) || is_damaged && more && !stop.is_final(text.len()) {
            return Err(stop);
        }

        let Some(length) = rest.find('\n').or((!more).then_some(rest.len())) else {
            return Err(Stop { seen: text.len(), ..stop });
        };
        // A brace that begins no JSON may begin a broken map.
        match is_damaged || rest.starts_with('{') && !rest.starts_with("{\"") {
            true => batch.tally.add_unreadable(stop.problem),
            false => batch.scan(self.scanner, text, at, |mut scan| scan.other_line(at, &rest[..length])),
        }
        Ok(at + length)
    }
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
                let end = batch.add_fast::<grammar::edn::Edn>(self.tokens.whole_text(), at);
                if end > at {
                    self.tokens.go_back(end);
                } else {
                    let event = self.event(at, token, batch)?;
                    batch.events.extend(event);
                }
                Ok(Some(if state == State::Unknown { State::Bare } else { state }))
            }
        }
    }
}
