//! The proposal for a file whose names are not known: all its paths with examples, for the user to sort.

use std::fmt::Write;

use crate::formats::vocabulary::ANY;
use crate::mapping::{Mapping, NodeId, ROOT, Tree, quoted};
use crate::records::{Cell, FirstObject, Model, Record, Rejection, Scanner, Tally};
use crate::settings::Reader;

const MAX_PATHS: usize = 100;
const EXAMPLES: usize = 4;
const DEPTH: usize = 4;

const SKELETON: &str = "\
# For whole operations:
# take = { process = \"?\", f = \"?\", key = \"?\", value = \"?\", result = \"?\", start = \"?\", end = \"?\", outcome = \"?\" }
# For events, of which one invokes an operation and one completes it:
# take = { process = \"?\", f = \"?\", key = \"?\", value = \"?\", type = \"?\", time = \"?\" }
# For --model-command, take `input` and `output` in place of f, key, value and result.
# functions = { WORD = \"get\" }
# outcomes = { invoke = [\"WORD\"], ok = [\"WORD\"], fail = [], info = [], not-found = [], not-applied = [] }
# ignore = [\"PATH\"]

# Give each of these fields a place above, then delete its entry.
[undecided]
";

/// The leaves of some records, each with its first contents.
#[derive(Default)]
struct Examples {
    paths: Vec<(String, Vec<String>)>,
    records: usize,
}

/// Returns `None` if the beginning of the text has no records. `problem` is the reason why nothing better is proposed.
pub(crate) fn skeleton(head: &str, reader: &Reader, problem: &str) -> Option<String> {
    let mut mapping = Mapping::default();
    let mut examples = Examples::new(head, reader);
    // A single object may only wrap the records: `{"history":[…]}`.
    if examples.records < 2
        && let Some(array) = FirstObject::new(head.trim_start(), &reader.renaming).and_then(|object| object.array)
    {
        mapping.records = crate::records::name_before(&head[..head.len() - array.len()]);
        examples = Examples::new(array, reader);
    }

    let problem = shakedown_history::internal::printable(problem);
    let mut text = format!("# No mapping follows from the names alone: {problem}\n{mapping}{SKELETON}");
    for (path, contents) in &examples.paths {
        _ = writeln!(text, "{} = {}", quoted(path), quoted(&format!("such as {}", contents.join(", "))));
    }
    (!examples.paths.is_empty()).then_some(text)
}

impl Examples {
    fn new(text: &str, reader: &Reader) -> Examples {
        let mut text = text.to_owned();
        let scanner = Scanner::new(&mut text, &ANY, reader, true);
        let mut examples = Examples::default();
        scanner.scan(&text, 0, &mut examples, &mut Tally::default()).read(scanner.beginning(), false);
        examples
    }

    fn add_leaves(&mut self, tree: &mut Tree<'_>, outer: NodeId, depth: usize) {
        for node in tree.children(outer) {
            let cell = &tree[node].cell;
            if cell.is_nested() && !cell.is_list() && depth < DEPTH && !tree.children(node).is_empty() {
                self.add_leaves(tree, node, depth + 1);
            } else {
                self.add_example(&tree.path(node), &tree[node].cell);
            }
        }
    }

    fn add_example(&mut self, path: &str, cell: &Cell<'_>) {
        if self.paths.len() < MAX_PATHS && self.paths.iter().all(|(known, _)| known != path) {
            self.paths.push((path.to_owned(), Vec::new()));
        }

        let content = if cell.is_null() { "null".to_owned() } else { format!("{:.30}", cell.text()) };
        if let Some((_, contents)) = self.paths.iter_mut().find(|(known, _)| known == path)
            && contents.len() < EXAMPLES
            && !contents.contains(&content)
        {
            contents.push(content);
        }
    }
}

impl Model for Examples {
    fn add(&mut self, record: &Record<'_>, _: &mut Tally) -> Result<(), Rejection> {
        self.records += 1;
        self.add_leaves(&mut Tree::new(&record.fields), ROOT, 1);
        Ok(())
    }

    fn add_text(&mut self, line: &str, place: &Record<'_>, tally: &mut Tally) -> Result<(), Rejection> {
        self.add(&place.with(Cell::edn_fields_in(line).ok_or(Rejection::Noise)?), tally)
    }
}
