//! The text of a proposal: the mapping, with comments on what was assumed and what is undecided.

use std::fmt::Write;

use crate::mapping::{Mapping, quoted};
use crate::question::{OpenQuestion, Stake};

/// `questions` are those of the history under this mapping.
pub(crate) fn text_of(mapping: &Mapping, questions: &[OpenQuestion]) -> String {
    let mut text = String::from(
        "# A proposal. Check each entry, then pass this file to `shakedown check --mapping`.\n\
         # `take` gives fields their meanings. The first rule that gives a meaning wins, and the entries above the rules come last.\n",
    );

    let (undecided, assumed): (Vec<_>, Vec<_>) = questions.iter().partition(|one| needs_decision(one));
    for question in assumed.into_iter().filter(|one| one.for_valid.max(one.for_invalid) > Stake::None) {
        _ = writeln!(text, "# Assumed: {}", question.sentence());
    }

    _ = write!(text, "{mapping}");
    if !undecided.is_empty() {
        text += "\n# Correct the mapping above, or agree with it. Then delete these entries.\n[undecided]\n";
    }
    for (nth, question) in undecided.iter().enumerate() {
        // TOML allows each key only once.
        if undecided[..nth].iter().all(|earlier| earlier.subject != question.subject) {
            _ = writeln!(text, "{} = {}", quoted(&question.subject), quoted(&question.sentence()));
        }
    }
    text
}

/// Under a mapping no other meaning is tried, so a field on which a pass may depend is not ignored silently.
fn needs_decision(question: &OpenQuestion) -> bool {
    question.is_undecided() || question.for_valid == Stake::Tried && !question.is_about_answer()
}
