//! Derives a mapping from the names and words in a file, by frozen tables and the user's renaming. All guessing is here, and
//! it only ever writes a [`Mapping`].
//!
//! ```text
//!   record ──catalogue, role──► leaves ──outcome──► Function ──padding, rules──► Mapping
//!                                  └──► Survey ──doubts──► the undecided entries
//! ```
//!
//! The mapping grows with the file. A new function, field or word adds entries that only records with it can match, so the
//! meaning of a record does not depend on the order or the thread in which others were read. Only [`padding`] needs several
//! records: all whole operations, or the first events.

mod alternatives;
mod catalogue;
mod doubts;
mod ending;
mod function;
mod naming;
mod outcome;
mod padding;
mod rejection;
mod rest;
mod role;
mod rules;
mod shapes;
mod statuses;
mod survey;
mod text;
mod unknown_names;

use std::sync::Arc;

use crate::formats::column::Column;
use crate::mapping::{Mapping, Phase, Tool, Tree};
use crate::problem::Problem;
use crate::records::moment::NOT_RECORDED;
use crate::records::{Rejection, Timestamp};
use crate::renaming::Renaming;
use catalogue::{Catalogue, Leaf};
use function::Function;
use outcome::{Evidence, Stated};
use role::Role;
use shapes::{Observed, Shape};

pub(crate) use doubts::Totals;
pub(crate) use role::may_be_id;
pub(crate) use shapes::{Watch, Watched};
pub(crate) use survey::{Counter, Objects, Survey};
pub(crate) use text::text_of;
pub(crate) use unknown_names::skeleton;

/// The rules of this many functions are written quickly.
const FEW_FUNCTIONS: usize = 16;

impl std::fmt::Debug for Proposer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.rules().fmt(f)
    }
}

#[derive(Clone, Default)]
pub(crate) struct Proposer {
    renaming: Renaming,
    has_operations: bool,
    catalogue: Catalogue,
    functions: Vec<Function>,
    tool: Option<Tool>,
    /// True if some object was no record, as the messages of a logger.
    has_noise: bool,
    /// True if a `version` or a `revision` was taken for that of a program.
    has_dismissed_counter: bool,
    /// `None` while it is outdated.
    mapping: Option<Arc<Mapping>>,
    /// The number of records since then that were decoded by the rules of their function alone.
    partial_mappings: usize,
    /// The position of the function of the last record.
    last_function: usize,
    pub survey: Survey,
    /// They refer to the counters of the survey.
    shapes: Vec<Shape>,
}

impl Proposer {
    pub(crate) fn new(renaming: &Renaming, has_operations: bool) -> Proposer {
        Proposer { renaming: renaming.clone(), has_operations, ..Proposer::default() }
    }

    /// Notes the tool that wrote the file. The mapping names it, so another tool outdates the mapping.
    pub(crate) fn recognise(&mut self, tool: Tool) {
        if self.tool.replace(tool) != Some(tool) {
            self.mapping = None;
        }
    }

    /// Takes the outermost `v` for the version of a logger's format.
    pub(crate) fn dismiss_version(&mut self) {
        self.catalogue.has_logger_version = true;
    }

    /// True while a mapping is proposed to the user.
    pub(crate) fn needs_all_records(&self) -> bool {
        self.renaming.is_proposing
    }

    /// A mapping for the last record, which usually is that for all records so far.
    pub(crate) fn mapping(&mut self) -> Arc<Mapping> {
        // Writing the rules of all functions again for each new one would take quadratic time. So with many functions,
        // the whole mapping is written only after about as many partial ones.
        if self.mapping.is_none()
            && self.partial_mappings + FEW_FUNCTIONS < self.functions.len()
            && let Some(partial) = self.rules_of_only(self.last_function)
        {
            self.partial_mappings += 1;
            return Arc::new(partial.indexed());
        }

        self.partial_mappings = 0;
        let mapping = self.mapping.take().unwrap_or_else(|| Arc::new(self.rules().indexed()));
        Arc::clone(self.mapping.insert(mapping))
    }

    /// Begins a new survey, and returns the last.
    pub(crate) fn take_survey(&mut self) -> Survey {
        self.shapes.clear();
        std::mem::take(&mut self.survey)
    }

    /// Extends the mapping to a record. `at` is its place in questions.
    pub(crate) fn observe(&mut self, tree: &mut Tree<'_>, at: usize) -> Result<(), Rejection> {
        if self.recognise_shape(tree) {
            return Ok(());
        }

        let mut leaves = self.catalogue.outermost(tree, self.has_operations, &self.renaming);
        let observed = self.observe_leaves(tree, &mut leaves, at);
        observed.map_err(|problem| self.rejection(problem, tree))
    }

    /// Finds the function and the outcome of a record of a new shape, and surveys its other fields.
    fn observe_leaves(&mut self, tree: &mut Tree<'_>, leaves: &mut Vec<Leaf>, at: usize) -> Result<(), Problem> {
        let has_input = self.has_operations && leaves.iter().any(|leaf| self.catalogue.is_input(leaf));
        let stated = if self.has_operations { None } else { Some(self.event_type(tree, leaves)?) };

        let mut function = match self.whole_call(tree, leaves) {
            Some((naming, name)) => self.function(naming, name)?,
            None => self.open(tree, leaves)?,
        };
        function.has_input = has_input;
        self.last_function = function.position;

        let observed = self.observe_call(&mut function, stated, tree, leaves, at);
        if let Ok(phase) = observed {
            let counters = &self.survey_rest(&mut function, phase, tree, leaves, at);
            self.remember_shape(&Observed { tree, leaves, function: &function, phase, counters });
        }

        // A new function is dropped with its first record, which may be noise.
        let is_lent = function.position < self.functions.len();
        if observed.is_ok() || is_lent {
            self.keep(function);
        }
        observed.map(|_| ())
    }

    /// Adds the outcome and the fields of a record to its function, and returns its phase.
    fn observe_call(
        &mut self,
        function: &mut Function,
        stated: Option<Stated>,
        tree: &mut Tree<'_>,
        leaves: &mut [Leaf],
        at: usize,
    ) -> Result<Phase, Problem> {
        self.demote_foreign_fields(tree, leaves);
        if self.has_operations {
            self.expect_start(tree, leaves)?;
        }

        let Proposer { catalogue, renaming, survey, .. } = self;
        let evidence = Evidence { tree, catalogue, renaming, survey, at, stated, clues: Vec::new() };
        let (phase, has_new_statement) = evidence.conclude(function, leaves)?;
        let has_new_use = function.note_uses(tree, leaves, phase);
        if has_new_use || has_new_statement {
            self.mapping = None;
        }

        if let Some(question) = &function.question {
            self.survey.ask(at, question.clone());
        }
        Ok(phase)
    }

    /// Makes a remark of a logger's index, such as `"seq":7`, and of its time in an unknown notation.
    fn demote_foreign_fields(&self, tree: &Tree<'_>, leaves: &mut [Leaf]) {
        for leaf in leaves {
            let field = &self.catalogue.fields[leaf.field];
            let cell = &tree[leaf.node].cell;
            // A renamed field, a column of a table and a name of Jepsen's are taken as meant.
            let is_foreign = || field.rank > 0 && !cell.is_bare() && !field.has_usual_name();

            let is_unused = match leaf.role {
                Role::Of(Column::Index) => is_foreign(),
                Role::Of(Column::Time) => is_foreign() && Timestamp::new(&cell.text(), field.unit).is_none(),
                _ => false,
            };
            if is_unused && !cell.is_empty() && cell.text() != NOT_RECORDED {
                leaf.role = Role::Remark;
            }
        }
    }

    /// Fails unless an operation has a start, or an end and a duration.
    fn expect_start(&self, tree: &Tree<'_>, leaves: &[Leaf]) -> Result<(), Problem> {
        let has = |column| self.catalogue.filled(tree, leaves, Role::Of(column)).is_some();
        if has(Column::Start) || has(Column::End) && has(Column::Duration) {
            return Ok(());
        }

        let start = self.catalogue.best(tree, leaves, Role::Of(Column::Start));
        let name = start.map_or("start", |leaf| &self.catalogue.fields[leaf.field].path);
        Err(format!("found nothing in `{name}`: expected the time of the call").into())
    }
}
