//! The result for a file.

use super::doubts::Reading;
use super::operation_counts::OperationCounts;
use crate::check::{Question, Unconfirmed};
use crate::history::{Account, NEVER, OpenQuestion, Stake};
use crate::{Anomaly, Answer, Budget, Consistency, History, Level, Operation, Undecided, Verdict};

/// The result of [`check_file`](super::check_file).
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Checked {
    /// The verdict, and all levels that were decided along the way.
    pub answer: Answer,
    /// The history as it was judged. Anomalies refer to its operations. It is empty if reading exceeded a limit.
    pub history: History,
    /// The name of the model. `None` if a limit was exceeded before the model could be guessed.
    pub model: Option<&'static str>,
    /// The guarantee that was checked.
    pub consistency: Consistency,
    /// The acknowledged writes that no read confirms.
    pub unconfirmed: Unconfirmed,
    #[doc(hidden)]
    pub reading: Reading,
    /// Says which parts of the question had to be guessed.
    #[doc(hidden)]
    pub guessed: Option<&'static str>,
    /// `None` if the history was not judged.
    #[doc(hidden)]
    pub question: Option<Question>,
    /// The limits for further questions about the history.
    #[doc(hidden)]
    pub budget: Budget,
    #[doc(hidden)]
    pub counts: OperationCounts,
    /// The number of reads of a converging counter that were left out, because only the last ones count.
    #[doc(hidden)]
    pub earlier_reads: usize,
    /// True if the order of the lines and that of the times give different verdicts.
    #[doc(hidden)]
    pub depends_on_order: bool,
}

impl Checked {
    /// Valid, invalid with its anomalies, or unknown with a reason.
    pub fn verdict(&self) -> &Verdict {
        self.answer.verdict()
    }

    /// How the lines and fields of the file were understood. `None` if reading exceeded a limit.
    pub fn account(&self) -> Option<&Account> {
        self.reading.account.as_ref()
    }

    /// Notes on how the file was read, and on what the verdict leaves out.
    pub fn notes(&self) -> impl Iterator<Item = &str> {
        self.history.notes().iter().chain(&self.reading.notes).map(String::as_str)
    }

    /// True if the verdict ignores something that was not understood and may change it, as
    /// [`Reader::skips_unreadable`](crate::history::Reader::skips_unreadable) allows.
    pub fn has_skipped(&self) -> bool {
        self.reading.has_skipped
    }

    #[doc(hidden)]
    pub fn kind(&self) -> VerdictKind {
        match self.verdict() {
            Verdict::Valid => VerdictKind::Valid,
            Verdict::Invalid(_) => VerdictKind::Invalid,
            Verdict::Unknown(_) => VerdictKind::Unknown,
        }
    }

    /// True for a violation that cannot disappear when the history grows. This holds for levels with real-time order,
    /// where later operations cannot explain earlier answers.
    pub(super) fn is_final_violation(&self) -> bool {
        let is_of_time =
            matches!(self.consistency, Consistency::Level(Level::Linearizable | Level::StrictSerializable));
        self.kind() == VerdictKind::Invalid && is_of_time && self.history.has_real_time()
    }

    /// True for a final violation that ends before the first line that was not understood.
    pub(super) fn is_proven(&self) -> bool {
        let Some(account) = self.account() else { return false };
        let Some(anomaly) = self.verdict().anomalies().first() else { return false };

        let end = |one: Operation<'_>| if one.completed() == NEVER { one.invoked() } else { one.completed() };
        let last = anomaly.operations().into_iter().map(|id| end(self.history.operation(id))).max();
        self.is_final_violation() && last.is_some_and(|last| last < account.sound_events)
    }

    /// A field that no operation on a violated object has cannot explain that violation, so it is only worth a note.
    pub(super) fn narrow(&self, question: &mut OpenQuestion) {
        let concerns = |anomaly: &Anomaly| {
            let operations = anomaly.operations();
            operations.is_empty() || operations.into_iter().any(|id| question.may_concern(self.history.operation(id)))
        };
        if !self.verdict().anomalies().iter().all(concerns) {
            question.for_invalid = question.for_invalid.min(Stake::Noted);
        }
    }

    /// The verdict with its first reason.
    pub(super) fn in_a_sentence(&self) -> String {
        match self.verdict() {
            Verdict::Invalid(anomalies) if let Some(first) = anomalies.first() => {
                format!("invalid, because {:.300}", first.sentence)
            }
            Verdict::Unknown(Undecided { reason }) => format!("unknown, because {reason}"),
            verdict => verdict.word().to_owned(),
        }
    }
}

/// A [`Verdict`] without its anomalies or its reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the variants are those of `Verdict`")]
pub enum VerdictKind {
    Valid,
    Invalid,
    Unknown,
}

impl VerdictKind {
    /// See [`Verdict::word`].
    pub fn word(self) -> &'static str {
        match self {
            VerdictKind::Valid => "valid",
            VerdictKind::Invalid => "invalid",
            VerdictKind::Unknown => "unknown",
        }
    }
}
