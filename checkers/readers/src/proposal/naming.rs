//! Finds the function of a record, and gives each field its role in that function.

use shakedown_history::internal::StoreFunction;

use super::Proposer;
use super::catalogue::Leaf;
use super::function::{Function, Naming};
use super::role::Role;
use crate::formats::batched::are_steps;
use crate::formats::column::{Column, has_result, is_function};
use crate::formats::tools;
use crate::mapping::{Tool, Tree};
use crate::problem::{Problem, quoted};
use crate::question::{OpenQuestion, Stake};
use crate::renaming::{RAW_CALL, Target};

const MAX_FUNCTIONS: usize = 1_024;

impl Proposer {
    /// Lends out the function with this naming, or makes a new one. [`Proposer::keep`] takes it back.
    pub(super) fn function(&mut self, naming: Naming<&str>, name: &str) -> Result<Function, Problem> {
        if let Some(known) = self.functions.iter_mut().find(|known| known.naming.is(&naming)) {
            return Ok(std::mem::take(known));
        }
        if self.functions.len() == MAX_FUNCTIONS {
            return Err(Problem::new(0, format_args!("found more than {MAX_FUNCTIONS} functions: expected a few")));
        }

        let mut function = Function::new(self.functions.len(), naming.to_owned(), name);
        // `"Op":1` needs the user's word for its meaning.
        let is_code = name.parse::<i64>().is_ok() || name.parse::<bool>().is_ok();
        if is_code
            && self.has_operations
            && let Naming::Word { field, .. } = naming
        {
            // Callers of `read` get no questions, and rely on the numbers of Porcupine's examples.
            let usual = tools::usual_function(name);
            let finding = format!("`{}` is {name}, which names no function", self.catalogue.fields[field].path);
            let question = OpenQuestion::new(finding, name, usual.unwrap_or("FUNCTION"), &[]);

            function = Function::new(function.position, function.naming, usual.unwrap_or(name));
            function.question = Some(question.at_stake(Stake::Open, Stake::Open));
        }
        Ok(function)
    }

    /// Takes a lent function back, or adds a new one.
    pub(super) fn keep(&mut self, function: Function) {
        match self.functions.get_mut(function.position) {
            Some(place) => *place = function,
            None => self.functions.push(function),
        }
    }

    /// Recognises the records whose request and answer are not taken apart: for the user's own model, of etcd and of Chronos.
    pub(super) fn whole_call(
        &mut self,
        tree: &mut Tree<'_>,
        leaves: &mut Vec<Leaf>,
    ) -> Option<(Naming<&'static str>, &'static str)> {
        let has = |role| leaves.iter().any(|leaf| leaf.role == role);
        let input = leaves.iter().find(|leaf| self.catalogue.is_input(leaf) && !has(Role::Of(Column::Function)));
        let steps = leaves.iter().find(|leaf| leaf.role == Role::Steps && has(Role::Snapshot) && has(Role::Commit));
        let is_raw = self.renaming.target == Target::Raw;

        let (naming, name) = match (input, steps) {
            _ if !self.has_operations => return None,
            // `{"Input":"flip","Output":0}`
            (Some(input), _) if is_raw => (Naming::Field(input.field), RAW_CALL),
            // `{"op":"extend","session":"s1"}`: the whole record is the input and the output.
            (None, _) if is_raw => (Naming::Record, RAW_CALL),
            (Some(input), _) if tools::is_of_etcd(&tree[input.node].cell) => (Naming::Field(input.field), "etcd"),
            // Chronos: `{"sts":1,"cts":2,"ops":[…]}`
            (_, Some(steps)) => (Naming::Field(steps.field), "txn"),
            _ => return None,
        };

        match name {
            "etcd" => self.recognise(Tool::Etcd),
            "txn" => self.recognise(Tool::Chronos),
            _ => {}
        }

        self.catalogue.open_times(tree, leaves, &self.renaming);
        for leaf in leaves {
            leaf.role = leaf.role.in_whole_call(name, matches!(naming, Naming::Record));
        }
        Some((naming, name))
    }

    /// Opens the request and the reply, and gives each leaf its role in the function.
    pub(super) fn open(&mut self, tree: &mut Tree<'_>, leaves: &mut Vec<Leaf>) -> Result<Function, Problem> {
        let has_request = self.catalogue.open_request(tree, leaves, &self.renaming);
        let function = self.named_function(tree, leaves)?;

        let opened = self.catalogue.open_arguments(tree, leaves, &function.name, &self.renaming);
        if let Err(problem) = opened {
            // It may have been lent.
            self.keep(function);
            return Err(problem);
        }

        // The user's own model gets the reply in one piece.
        let is_verbatim = self.renaming.target == Target::Raw;
        if !is_verbatim {
            self.catalogue.open_reply(tree, leaves, &function.name, has_request, &self.renaming);
        }

        for leaf in leaves.iter_mut() {
            leaf.role = function.role_of(leaf, &self.catalogue.fields[leaf.field], &self.renaming);
        }

        // The key-value labs of MIT's 6.5840 have a version in each request.
        let has_version = |leaf: &Leaf| self.catalogue.fields[leaf.field].path.eq_ignore_ascii_case("Input.Version");
        if self.has_operations && self.renaming.target == Target::Plain && leaves.iter().any(has_version) {
            self.tool.get_or_insert(Tool::Lab);
        }
        Ok(function)
    }

    /// The function that a record names in the field for it, or shows in another way.
    fn named_function(&mut self, tree: &Tree<'_>, leaves: &mut [Leaf]) -> Result<Function, Problem> {
        let cell = |leaf: &Leaf| &tree[leaf.node].cell;
        // A function is a word. In an event, anything but an object of JSON will do.
        if let Some(&leaf) = self.catalogue.filled(tree, leaves, Role::Of(Column::Function))
            && (!cell(&leaf).is_nested() || !self.has_operations && cell(&leaf).fields().is_none())
        {
            return self.function_in(leaf, tree, leaves);
        }

        if self.has_operations {
            self.function_of_operation(tree, leaves)
        } else {
            self.function_of_event(tree, leaves)
        }
    }

    /// For an operation whose field for the function is missing or unusable.
    fn function_of_operation(&mut self, tree: &Tree<'_>, leaves: &mut [Leaf]) -> Result<Function, Problem> {
        let cell = |leaf: &Leaf| &tree[leaf.node].cell;
        // `{"ops":[…],"start":10,"end":20}`
        if let Some(steps) = leaves.iter().find(|leaf| leaf.role == Role::Steps && cell(leaf).text().starts_with('[')) {
            return self.function(Naming::Field(steps.field), "txn");
        }

        // `"input":"pop"`, or `"act":"put"`
        let input = leaves.iter().find(|leaf| self.catalogue.is_input(leaf) && cell(leaf).is_quoted());
        match input.or_else(|| only_function_among(tree, leaves)) {
            Some(&leaf) => self.function_in(leaf, tree, leaves),
            None => Err(self.without_function(tree, leaves)),
        }
    }

    /// For an event whose field for the function is missing or unusable.
    fn function_of_event(&mut self, tree: &Tree<'_>, leaves: &mut [Leaf]) -> Result<Function, Problem> {
        let cell = |leaf: &Leaf| &tree[leaf.node].cell;
        // `"event":"put"`
        let typed = leaves.iter().find(|leaf| leaf.role == Role::Of(Column::Type) && is_function(&cell(leaf).text()));
        if let Some(&leaf) = typed {
            return self.function_in(leaf, tree, leaves);
        }

        // `"value":[["r","x",null]]`
        match self.catalogue.filled(tree, leaves, Role::Of(Column::Value)) {
            Some(leaf) if cell(leaf).value().is_ok_and(|value| are_steps(&value)) => {
                self.function(Naming::Field(leaf.field), "txn")
            }
            _ => Err(Problem::new(0, "found no f: expected an event with process, type and f")),
        }
    }

    /// The function that the word in this leaf names. The leaf loses any other role.
    fn function_in(&mut self, named: Leaf, tree: &Tree<'_>, leaves: &mut [Leaf]) -> Result<Function, Problem> {
        leaves.iter_mut().filter(|leaf| leaf.node == named.node).for_each(|leaf| leaf.role = Role::Naming);

        let word = tree[named.node].cell.text();
        let naming = Naming::Word { field: named.field, word: &*word };
        // A known function needs no new name.
        if let Some(known) = self.functions.iter_mut().find(|known| known.naming.is(&naming)) {
            return Ok(std::mem::take(known));
        }

        let word = word.trim_start_matches(':');
        let own_name = if self.has_operations { word.to_ascii_lowercase() } else { word.to_owned() };
        self.function(naming, &self.renaming.function(word).map_or(own_name, str::to_owned))
    }

    /// The problem of an operation in which no function was found.
    fn without_function(&self, tree: &Tree<'_>, leaves: &[Leaf]) -> Problem {
        let path = |leaf: &Leaf| &*self.catalogue.fields[leaf.field].path;
        let problem = match self.catalogue.best(tree, leaves, Role::Of(Column::Function)) {
            Some(leaf) if tree[leaf.node].cell.is_empty() => {
                format!("found nothing in `{}`: expected a function", path(leaf))
            }
            // By default, pandas writes an object for each column: `{"op":{"0":"put","1":"get"}}`.
            _ if let Some(name) = leaves.iter().find_map(|leaf| path(leaf).strip_suffix(".0")) => {
                let pandas = "as pandas writes them with `to_json(orient=\"records\")`";
                format!("found an object in `{name}`: expected an object for each operation, {pandas}")
            }
            _ => format!(
                "found no `op` among {}: expected an operation with `op`, `start` and `end`, or `input` and `call`",
                quoted(leaves.iter().filter(|leaf| leaf.role != Role::Ignored).map(path).take(20))
            ),
        };
        self.catalogue.advised(problem, tree, leaves, "op", is_function)
    }
}

/// The `type` or the field of an unknown name that holds a known function, unless several do.
fn only_function_among<'l>(tree: &Tree<'_>, leaves: &'l [Leaf]) -> Option<&'l Leaf> {
    // Only known writes, such as `offer` and `unlock`, have no result.
    let is_known = |word: &str| is_function(word) || StoreFunction::named(word).is_some() || !has_result(word);
    let is_free = |leaf: &Leaf| matches!(leaf.role, Role::None | Role::Of(Column::Type));
    let naming = leaves.iter().filter(|leaf| is_free(leaf) && is_known(&tree[leaf.node].cell.text()));
    match Vec::from_iter(naming)[..] {
        [only] => Some(only),
        _ => None,
    }
}
