//! Decides whether the verdict on a history depends on what had to be assumed about its fields and words.

use std::path::Path;

use shakedown_history::internal::{printable, quoted};

use super::checked::VerdictKind::{self, Invalid, Unknown, Valid};
use super::error::{CheckError, ErrorKind, ITEM};
use crate::history::{OpenQuestion, Stake};
use crate::words::counted;

/// Pairs of an old and a new name.
pub(super) type Names = [(String, String)];

/// Judges the same file with further names. `None` if that gives no verdict.
pub(super) type Trial<'a> = &'a dyn Fn(&Names) -> Option<VerdictKind>;

/// The number of questions that are tried only for a note.
const MAX_NOTED: usize = 4;

#[derive(Default)]
pub(super) struct Settlement<'q> {
    /// The questions on which the verdict depends, each with a sentence.
    open: Vec<(&'q OpenQuestion, String)>,
    pub notes: Vec<String>,
    /// The verdict with the confirmation, if that differs.
    confirmed: Option<VerdictKind>,
}

impl<'q> Settlement<'q> {
    pub(crate) fn new(questions: &'q [OpenQuestion], verdict: VerdictKind, trial: Option<Trial<'_>>) -> Settlement<'q> {
        let with_stake = |wanted| Vec::from_iter(questions.iter().filter(|one| stake(one, verdict) == wanted));
        let mut settlement = Settlement::default();
        settlement.leave_open(&with_stake(Stake::Open));

        if verdict == Unknown {
            // Such a field may hold what was missing for a verdict.
            let unused = questions.iter().filter(|one| one.for_valid == Stake::Open && one.for_invalid < Stake::Open);
            settlement.notes.extend(unused.map(with_choices));
        }

        let to_try = with_stake(Stake::Tried);
        let Some(trial) = trial else {
            settlement.leave_untried(&to_try, verdict);
            return settlement;
        };

        settlement.try_each(&to_try, verdict, trial);
        if settlement.is_open() {
            return settlement;
        }

        if verdict == Invalid {
            settlement.try_together(&to_try, trial);
        }
        settlement.add_notes(&with_stake(Stake::Noted), verdict, trial);
        settlement
    }

    fn leave_open(&mut self, questions: &[&'q OpenQuestion]) {
        self.open.extend(questions.iter().map(|&question| (question, with_choices(question))));
    }

    fn leave_untried(&mut self, questions: &[&'q OpenQuestion], verdict: VerdictKind) {
        for &question in questions {
            let sentence = format!("{}; only a file or a short pipe can be judged twice", with_choices(question));
            if verdict == Valid && question.is_about_answer() {
                self.open.push((question, sentence));
            } else {
                self.notes.push(sentence);
            }
        }
    }

    /// Opens each question for which another meaning changes the verdict.
    fn try_each(&mut self, questions: &[&'q OpenQuestion], verdict: VerdictKind, trial: Trial<'_>) {
        // The questions that are open already stay so. A trial can only improve their sentences.
        if verdict == Invalid {
            for (question, sentence) in self.open.iter_mut().take(MAX_NOTED) {
                *sentence = change(question, verdict, trial).unwrap_or_else(|| with_choices(question));
            }
        }

        self.open.extend(questions.iter().filter_map(|&question| Some((question, change(question, verdict, trial)?))));
    }

    /// A key may have several parts, and several words may have been read too strictly at once.
    fn try_together(&mut self, questions: &[&'q OpenQuestion], trial: Trial<'_>) {
        let (fields, words): (Vec<&OpenQuestion>, _) = questions.iter().partition(|one| one.assumed == "ignored");
        for group in [fields, words].into_iter().filter(|group| group.len() > 1) {
            let names: Vec<_> = group.iter().filter_map(|one| Some(pair(one, one.others.last()?))).collect();
            if trial(&names) == Some(Valid) {
                self.leave_open(&group);
            }
        }
    }

    fn add_notes(&mut self, questions: &[&OpenQuestion], verdict: VerdictKind, trial: Trial<'_>) {
        for (nth, question) in questions.iter().enumerate() {
            let changed = if nth < MAX_NOTED { change(question, verdict, trial) } else { None };
            // A field that would rule out a pass is always named with a violation.
            let named = (question.for_valid == Stake::Open).then(|| question.finding.clone());
            self.notes.extend(changed.or(named));
        }
    }

    /// Asks about an ignored field, with whose new name the history is valid.
    pub(crate) fn ask_about(&mut self, field: &'q OpenQuestion, names: &Names) {
        self.open.push((field, format!("{}; it reads as valid with {}", field.finding, option(names))));
    }

    /// Warns if the names that confirm the reading would change it: a field may be unused only in some records.
    pub(crate) fn try_confirmation(&mut self, verdict: VerdictKind, trial: Trial<'_>) {
        if verdict != Unknown {
            self.confirmed = trial(&self.confirmation()).filter(|other| *other != verdict);
        }
    }

    fn confirmation(&self) -> Vec<(String, String)> {
        self.open.iter().map(|(question, _)| pair(question, question.assumed)).collect()
    }

    pub(crate) fn is_open(&self) -> bool {
        !self.open.is_empty()
    }

    pub(crate) fn sentences(&self) -> impl Iterator<Item = String> {
        self.open.iter().map(|(question, sentence)| match question.line {
            0 => printable(sentence).into_owned(),
            line => format!("line {line}: {}", printable(sentence)),
        })
    }

    /// One message with all open questions. `outcome` says what the file gave as it was read, and `refused` has
    /// the fields that `--strict` refuses.
    pub(crate) fn error(&self, file: &Path, outcome: &str, refused: &Names) -> CheckError {
        let mut confirmation = self.confirmation();

        let mut lines =
            vec![format!("{}: the verdict depends on {}", file.display(), counted(self.open.len(), "open question"))];
        lines.extend(self.sentences());
        for pair @ (field, _) in refused {
            if confirmation.iter().all(|(known, _)| known != field) {
                lines.push(format!("--strict also refuses the unused field `{}`", printable(field)));
                confirmation.push(pair.clone());
            }
        }
        lines.push(format!("As it was read: {}", printable(outcome)));
        let option = printable(&option(&confirmation)).into_owned();
        if !self.open.iter().any(|(question, _)| question.may_hold_all_answers()) {
            lines.push(match self.confirmed {
                Some(other) => format!("Check these answers, because with them it reads as {}: {option}", other.word()),
                None => format!("If it was read correctly: {option}"),
            });
        }
        lines.push("To say what each field means: --propose prints a mapping, and --mapping FILE obeys it".to_owned());
        CheckError::new(ErrorKind::NotUnderstood, lines.join(ITEM))
    }

    /// The message for the parts that a mapping takes, but that the check cannot use.
    pub(crate) fn error_of_mapping(&self, file: &Path) -> CheckError {
        let mut lines = vec![format!("{}: the check does not use all that the mapping takes", file.display())];
        lines.extend(self.sentences());
        lines.push(
            "Choose a model that judges it, say under `results` what a write returns, or move its field to `ignore`"
                .to_owned(),
        );
        CheckError::new(ErrorKind::NotUnderstood, lines.join(ITEM))
    }
}

/// Says with which other meaning of a field or word the verdict changes, if there is one.
fn change(question: &OpenQuestion, verdict: VerdictKind, trial: Trial<'_>) -> Option<String> {
    question.others.iter().find_map(|new| {
        let names = [pair(question, new)];
        match trial(&names) {
            None if verdict == Valid && question.is_about_result() => {
                Some(format!("{}; as `{new}`, it cannot be judged here", question.finding))
            }
            // An option that only takes the verdict away is no advice.
            Some(Unknown) if verdict == Invalid => Some(question.finding.clone()),
            Some(other) if other != verdict => {
                Some(format!("{}; it reads as {} with {}", question.finding, other.word(), option(&names)))
            }
            _ => None,
        }
    })
}

fn stake(question: &OpenQuestion, verdict: VerdictKind) -> Stake {
    match verdict {
        Valid => question.for_valid,
        Invalid => question.for_invalid,
        // Without a verdict, a field that was not understood is the likely reason.
        _ if question.for_invalid == Stake::Open => Stake::Open,
        _ => Stake::None,
    }
}

fn pair(question: &OpenQuestion, new: &str) -> (String, String) {
    (question.subject.clone(), new.to_owned())
}

fn with_choices(question: &OpenQuestion) -> String {
    match &question.others[..] {
        [] => question.finding.clone(),
        others => format!("{} (other names for it: {})", question.finding, others.join(", ")),
    }
}

pub(super) fn option(names: &Names) -> String {
    let names: Vec<String> = names.iter().map(|(old, new)| format!("{old}={new}")).collect();
    let names = names.join(",");
    format!("--rename{}{}", if names.starts_with('-') { '=' } else { ' ' }, quoted(&names))
}
