//! The fields and outcomes seen so far in the records of one function.

use shakedown_history::internal::StoreFunction;

use super::catalogue::{Field, Leaf};
use super::outcome::Statement;
use super::role::Role;
use crate::formats::column::Column;
use crate::formats::detail::{APPLIED, Detail};
use crate::mapping::{Phase, Tree};
use crate::question::{IGNORED, OpenQuestion};
use crate::renaming::{Renaming, Target};
use crate::words::{Answer, truth_of};

/// The sign by which a record has its function.
#[derive(Clone, Copy, Default)]
pub(super) enum Naming<W> {
    Word {
        field: usize,
        word: W,
    },
    /// It has this field, and no word.
    Field(usize),
    /// Any record has it.
    Record,
    #[default]
    Lent,
}

#[derive(Clone, Default)]
pub(super) struct Function {
    /// Its place among the functions of the proposer.
    pub position: usize,
    pub naming: Naming<String>,
    pub name: String,
    pub of_store: Option<StoreFunction>,
    pub uses: Vec<Use>,
    pub statements: Vec<Statement>,
    /// Waits for a whole record: a line of totals may also have a number in the place of a function.
    pub question: Option<OpenQuestion>,
    /// The flag of success that some records have, and others may leave out.
    pub omissible_flag: Option<usize>,
    /// True if the last record has its arguments apart from its results, and if it says how it ended.
    pub has_input: bool,
    pub states_outcome: bool,
    /// The number of its records that say it succeeded.
    pub successes: u64,
    /// True if it belongs to the nemesis.
    pub is_fault: bool,
}

/// One field in one role.
#[derive(Clone)]
pub(super) struct Use {
    pub field: usize,
    pub role: Role,
    pub is_ever_set: bool,
    pub is_ever_empty: bool,
    pub is_bare: bool,
    pub is_in_invocations: bool,
    pub successes: u64,
    /// The first content that is not null, and whether another has followed.
    pub first: Option<String>,
    pub varies: bool,
    pub is_number: bool,
    /// For a flag: its words that are no truth values.
    pub words: Vec<String>,
    pub treatment: Treatment,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Treatment {
    ByRole,
    Padding,
}

/// The number of words that a flag may have for its two values.
const MAX_WORDS: usize = 8;

impl Naming<&str> {
    pub(crate) fn to_owned(self) -> Naming<String> {
        match self {
            Naming::Word { field, word } => Naming::Word { field, word: word.to_owned() },
            Naming::Field(field) => Naming::Field(field),
            Naming::Record => Naming::Record,
            Naming::Lent => Naming::Lent,
        }
    }
}

impl Naming<String> {
    pub(crate) fn is(&self, other: &Naming<&str>) -> bool {
        match (self, other) {
            (Naming::Word { field, word }, Naming::Word { field: other, word: its }) => field == other && word == its,
            (Naming::Field(field), Naming::Field(other)) => field == other,
            (Naming::Record, Naming::Record) => true,
            _ => false,
        }
    }
}

impl Function {
    pub(crate) fn new(position: usize, naming: Naming<String>, name: &str) -> Function {
        let of_store = StoreFunction::named(name);
        Function { position, naming, name: name.to_owned(), of_store, ..Function::default() }
    }

    pub(crate) fn is_conditional(&self) -> bool {
        matches!(self.of_store, Some(StoreFunction::Cas | StoreFunction::PutIfAbsent))
    }

    pub(crate) fn uses_with(&self, role: Role) -> impl Iterator<Item = &Use> {
        self.uses.iter().filter(move |one| one.role == role)
    }

    /// The role of a leaf in this function.
    pub(crate) fn role_of(&self, leaf: &Leaf, field: &Field, renaming: &Renaming) -> Role {
        let is_of_set = matches!(&*self.name, "add" | "remove");
        let role = match renaming.within(&self.name, &field.path) {
            _ if matches!(leaf.role, Role::Naming | Role::Blank) => return leaf.role,
            // `delete:deleted=existed`. But `put:result=previous` goes to `results`, so the field keeps its role.
            Some(new) if field.path != "result" || new == IGNORED => match Role::new(new, field.place) {
                // A set says in its result whether it has changed.
                Role::Detail(APPLIED) if is_of_set => Role::Of(Column::Result),
                role => role.within(self.of_store, new, field.place),
            },
            // `put:result=status`
            _ if leaf.role == Role::Of(Column::Result) && renaming.has_status_in_result(&self.name) => {
                Role::Of(Column::Type)
            }
            _ if leaf.role == Role::Steps && self.name == "txn" => Role::Of(Column::Value),
            _ => leaf.role.within(self.of_store, &field.name, field.place),
        };

        // The user's own model gets only the function, the key and the value of an event.
        if renaming.target == Target::Raw && matches!(role, Role::Detail(_) | Role::New) { Role::None } else { role }
    }

    /// Counts the leaves of a record. Returns true if the mapping needs another entry.
    pub(crate) fn note_uses(&mut self, tree: &Tree<'_>, leaves: &[Leaf], phase: Phase) -> bool {
        self.successes += u64::from(phase == Phase::Ended(Answer::Ok));

        let mut is_new = false;
        for leaf in leaves {
            let known = self.uses.iter().position(|one| one.field == leaf.field && one.role == leaf.role);
            let at = known.unwrap_or_else(|| {
                self.uses.push(Use::new(leaf, tree[leaf.node].cell.is_bare()));
                self.uses.len() - 1
            });
            let has_new_content = self.uses[at].note(tree, leaf, phase);
            is_new |= known.is_none() || has_new_content;
        }
        is_new
    }
}

impl Use {
    fn new(leaf: &Leaf, is_bare: bool) -> Use {
        Use {
            field: leaf.field,
            role: leaf.role,
            is_ever_set: false,
            is_ever_empty: false,
            is_bare,
            is_in_invocations: false,
            successes: 0,
            first: None,
            varies: false,
            is_number: true,
            words: Vec::new(),
            treatment: Treatment::ByRole,
        }
    }

    /// Returns true if the content is of a new kind.
    fn note(&mut self, tree: &Tree<'_>, leaf: &Leaf, phase: Phase) -> bool {
        let cell = &tree[leaf.node].cell;
        let before = (self.is_ever_set, self.is_ever_empty, self.words.len());
        self.is_ever_set = self.is_ever_set || !cell.is_zero();
        self.is_ever_empty = self.is_ever_empty || cell.is_empty();
        self.is_in_invocations |= phase == Phase::Invoked;
        self.successes += u64::from(phase == Phase::Ended(Answer::Ok));

        // Only a detail needs more than its first content: a `version` that never varies may be that of a program.
        if (self.first.is_none() || matches!(self.role, Role::Detail(_))) && !cell.is_null() {
            let content = cell.text();
            self.varies |= *self.first.get_or_insert_with(|| content.to_string()) != content;
            self.is_number &= content.is_empty() || content.parse::<u64>().is_ok();

            // The user may translate such words: `mode=if_absent,NX=true`.
            let is_flag = matches!(self.role, Role::Detail(detail) if Detail::is_flag(detail));
            let is_new_word = || truth_of(&content).is_none() && self.words.iter().all(|word| *word != content);
            if is_flag && self.words.len() < MAX_WORDS && is_new_word() {
                self.words.push(content.into_owned());
            }
        }

        before != (self.is_ever_set, self.is_ever_empty, self.words.len())
    }
}
