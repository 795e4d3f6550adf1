//! Reader for formats that record whole operations: client, input, output, start and end.
//!
//! ```text
//! {"ClientId":0,"Input":{"Op":"put","Key":"x","Value":"1"},"Call":10,"Output":{},"Return":20}      Porcupine's operations
//! {"ClientId":0,"Kind":false,"Value":{"Op":"get","Key":"x"},"Id":0}                               Porcupine's events
//! {"client":0,"op":"write","key":"x","value":1,"start":10,"end":20}                               records, and rows of tables
//! {"sid":1,"tid":1,"sts":{"p":10,"l":0},"cts":{"p":20,"l":0},"ops":[{"t":"w","k":5,"v":31}]}       Chronos's transactions
//! ```
//!
//! The order of events and the unit of times depend on all operations, so they become events only at the end.

mod call;
mod collected;
mod halves;
mod pairs;
mod sessions;
mod timeline;
mod times;

use shakedown_history::ReadError;

use super::decoder::Decoder;
use super::stencil::Stencils;
use super::vocabulary::{DECLARED, VOCABULARY};
use crate::account::Account;
use crate::mapping::{Tool, Tree};
use crate::origin::Whole;
use crate::proposal::Survey;
use crate::records::{Cell, Model, Named, Record, Rejection, Tally, Vocabulary};
use crate::source::text::{HEAD, Text, open};
use crate::stream;
use collected::Calls;
use halves::{Halves, half_of, kind_of};
use timeline::Timeline;

static OF_OPERATIONS: Vocabulary = Vocabulary { is_ordered_by_time: true, ..VOCABULARY };

/// The operations of a text, ready to become events.
pub(crate) struct Converted {
    pub timeline: Timeline,
    /// One of the first times as the source writes it.
    pub time: Option<Box<str>>,
    pub tool: Option<Tool>,
    pub has_bare_values: bool,
    pub names_clients: bool,
    pub decoder: Decoder,
}

/// Passes the records of a text to the decoder.
#[derive(Default)]
struct Records {
    decoder: Decoder,
    halves: Halves,
    /// `None` while the records only inform the proposal.
    calls: Option<Calls>,
    stencils: Stencils,
    /// The size of the text, if it is in memory as a whole.
    bytes: usize,
}

/// Converts the operations of a text to events in time order.
pub(crate) fn events(
    text: Text<'_>,
    decoder: Decoder,
    whole: &Whole<'_>,
    account: &mut Account,
) -> Result<Converted, ReadError> {
    let origin = whole.origin;
    let unreadable = account.unreadable;
    let records = if decoder.declared.is_some() {
        let mut records = Records { decoder, calls: Some(Calls::default()), ..Records::default() };
        records.read(text, &DECLARED, whole, account)?;
        account.survey.merge(records.decoder.proposer.take_survey(), &|line| line);
        records
    } else {
        under_proposal(text, &decoder, whole, account)?
    };

    let mut calls = records.calls.unwrap_or_default();
    if calls.is_empty()
        && account.unreadable > unreadable
        && let Some(error) = account.error()
    {
        return Err(error);
    }
    calls.doubt_persisted(whole, account);

    let timeline = calls.timeline(&origin.reader.renaming, account).map_err(|problem| origin.refused(&problem))?;
    Ok(Converted {
        timeline: Timeline { has_times: !records.halves.are_used(), ..timeline },
        time: calls.written_time,
        tool: calls.tool,
        has_bare_values: calls.has_bare_values,
        names_clients: calls.names_clients,
        decoder: records.decoder,
    })
}

/// The padding that the beginning of a text shows usually holds for the rest. Otherwise, the text is read again. Only
/// a source that is no file stays in memory for that.
fn under_proposal(
    text: Text<'_>,
    decoder: &Decoder,
    whole: &Whole<'_>,
    account: &mut Account,
) -> Result<Records, ReadError> {
    let head = memchr::memrchr(b'\n', &text.head).map_or(text.head.len(), |newline| newline + 1);
    let (mut hopeful, _) = Records::settled_by(text_of(&text.head[..head], head), decoder, whole);

    let bytes = match whole.origin.path {
        Some(path) if text.head.len() >= HEAD => {
            if let Some(records) = hopeful.confirmed(text, whole, account) {
                return Ok(records);
            }
            whole.bytes_of(whole.origin.text(&mut *open(path, whole.options.deadline)?)?)?
        }
        _ => {
            let bytes = whole.bytes_of(text)?;
            hopeful.bytes = bytes.len();
            if head < bytes.len()
                && let Some(records) = hopeful.confirmed(text_of(&bytes, head), whole, account)
            {
                return Ok(records);
            }
            bytes
        }
    };

    let (mut records, settled) = Records::settled_by(text_of(&bytes, head), decoder, whole);
    records.bytes = bytes.len();
    records.read(text_of(&bytes, head), &OF_OPERATIONS, whole, account)?;
    for survey in [settled, records.decoder.proposer.take_survey()] {
        account.survey.merge(survey, &|line| line);
    }
    Ok(records)
}

fn text_of(bytes: &[u8], head: usize) -> Text<'_> {
    let (head, rest) = bytes.split_at(head.min(bytes.len()));
    Text { head: head.to_vec(), rest: Box::new(rest) }
}

impl Records {
    /// Lets the proposal decide by the records of a text. Also returns the questions that its decisions raise.
    fn settled_by(sample: Text<'_>, decoder: &Decoder, whole: &Whole<'_>) -> (Records, Survey) {
        let mut records = Records { decoder: decoder.clone(), ..Records::default() };
        // The second reading reports what is wrong.
        _ = records.read(sample, &OF_OPERATIONS, whole, &mut Account::default());
        let settled = records.decoder.proposer.settle(true);

        (Records { decoder: records.decoder, calls: Some(Calls::default()), ..Records::default() }, settled)
    }

    /// Reads a whole text. Returns `None`, and leaves the account as it is, unless the decisions hold for all of it.
    fn confirmed(mut self, text: Text<'_>, whole: &Whole<'_>, account: &mut Account) -> Option<Records> {
        let mut attempt = account.clone();
        self.read(text, &OF_OPERATIONS, whole, &mut attempt).ok()?;
        let counted = self.decoder.proposer.take_survey();
        let settled = self.decoder.proposer.confirm()?;

        *account = attempt;
        for survey in [counted, settled] {
            account.survey.merge(survey, &|line| line);
        }
        Some(self)
    }

    fn read(
        &mut self,
        text: Text<'_>,
        vocabulary: &'static Vocabulary,
        whole: &Whole<'_>,
        account: &mut Account,
    ) -> Result<(), ReadError> {
        stream::read_all(whole.origin, text, whole.options, vocabulary, self, account)?;

        for call in self.halves.rest() {
            if let Err(Rejection::Wrong(problem) | Rejection::Partial(problem)) =
                self.add_whole(&call.fields(), call.line)
            {
                return Err(whole.origin.refused(&problem));
            }
        }
        Ok(())
    }

    fn add_whole(&mut self, fields: &[Named<'_>], line: u32) -> Result<(), Rejection> {
        let mut tree = Tree::new(fields);
        let at = line as usize;
        let Some(calls) = &mut self.calls else { return self.decoder.proposer.observe(&mut tree, at) };

        let mapping = self.decoder.mapping_for(&mut tree, at)?;
        let added = mapping.decode(&mut tree).and_then(|decoded| Ok(calls.add(decoded, &mapping, line)?));
        self.decoder.conclude(added, &mut tree, at)
    }
}

impl Model for Records {
    fn add(&mut self, record: &Record<'_>, _: &mut Tally) -> Result<(), Rejection> {
        let may_be_half =
            self.decoder.declared.as_ref().is_none_or(|mapping| mapping.tool == Some(Tool::PorcupineEvents));
        let Some(half) = may_be_half.then(|| half_of(record)).flatten() else {
            self.add_whole(&record.fields, record.line)?;
            if self.calls.is_some() {
                self.stencils.learn(record, kind_of(record).map(Named::written), &mut self.decoder);
            }
            return Ok(());
        };

        self.decoder.proposer.recognise(Tool::PorcupineEvents);
        self.halves.add(record, half)?.map_or(Ok(()), |call| self.add_whole(&call.fields(), call.line))
    }

    fn add_text(&mut self, line: &str, place: &Record<'_>, _: &mut Tally) -> Result<(), Rejection> {
        let fields = self.decoder.declared.as_ref().and_then(|_| Cell::edn_fields_in(line));
        self.add_whole(&fields.ok_or(Rejection::Noise)?, place.line)
    }

    fn add_usual(&mut self, text: &str, place: &Record<'_>, tally: &mut Tally) -> usize {
        let Some(calls) = &mut self.calls else { return place.at };

        let run = self.stencils.read(text, place.at, &mut self.decoder, |_, record| {
            calls.add_match(record, place.line + record.lines_before)
        });
        tally.used += run.records;
        run.end
    }

    fn bytes(&self) -> usize {
        const HALF: usize = 256;
        self.bytes + self.calls.as_ref().map_or(0, Calls::bytes) + HALF * self.halves.len()
    }
}
