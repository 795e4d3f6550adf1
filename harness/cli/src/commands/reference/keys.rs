//! Writes the tables of keys from the doc comments of the structs that serde reads.
//!
//! In a page, `<!-- Generated from FILE STRUCT -->` and `<!-- End -->` enclose a table, whose header is kept, or else a
//! list of the names. `STRUCT ..key` and `STRUCT key..` split a struct between two tables. A row has the first paragraph
//! of a field's comment, so links in it are relative to the page. Fields with the same text share a row.
//!
//! The source is read by lines, as rustfmt leaves them, because syn would be compiled a second time for the tests.

use std::fs;
use std::path::Path;

use indexmap::IndexMap;

const BEGIN: &str = "<!-- Generated from ";
const END: &str = "<!-- End -->";

/// The options of serde that add no key to the manual, and rename none.
const NEUTRAL: [&str; 4] = ["alias", "default", "deny_unknown_fields", "deserialize_with"];
/// The row of a flattened map.
const OTHERS: &str = "others";

struct Key {
    name: String,
    meaning: String,
}

/// Replaces the text between each pair of markers.
pub(super) fn renewed(page: &str) -> String {
    assert!(page.contains(BEGIN), "the page has lost its markers");
    let mut parts = page.split(BEGIN);
    let mut renewed = parts.next().unwrap().to_owned();

    for part in parts {
        let (marker, rest) = part.split_once(" -->\n\n").expect("a blank line follows the marker");
        let (old, after) = rest.split_once(END).expect("the marker has an end");
        let keys = selected(marker);
        let new = if old.starts_with('|') { table(old, &keys) } else { names(&keys) + ".\n" };
        renewed += &format!("{BEGIN}{marker} -->\n\n{new}\n{END}{after}");
    }
    renewed
}

fn selected(marker: &str) -> Vec<Key> {
    let words = Vec::from_iter(marker.split(' '));
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(words[0]);
    let mut keys = keys(&fs::read_to_string(path).expect(marker), words[1]);

    let (from, until) = words.get(2).unwrap_or(&"..").split_once("..").expect(marker);
    let position = |name| keys.iter().position(|key| key.name == format!("`{name}`")).expect(marker);
    let from = if from.is_empty() { 0 } else { position(from) };
    let until = if until.is_empty() { keys.len() } else { position(until) };
    keys.drain(from..until).collect()
}

fn table(old: &str, keys: &[Key]) -> String {
    let mut keys_by_meaning: IndexMap<&str, Vec<&Key>> = IndexMap::new();
    for key in keys {
        keys_by_meaning.entry(&key.meaning).or_default().push(key);
    }

    let mut table: String = old.split_inclusive('\n').take(2).collect();
    for (meaning, keys) in keys_by_meaning {
        table += &format!("| {} | {} |\n", names(keys), meaning.trim_end_matches('.').replace('|', "\\|"));
    }
    table
}

fn names<'a>(keys: impl IntoIterator<Item = &'a Key>) -> String {
    Vec::from_iter(keys.into_iter().map(|key| key.name.as_str())).join(", ")
}

/// The keys of a struct. Panics at anything that could make them false.
fn keys(source: &str, name: &str) -> Vec<Key> {
    let (before, rest) = source.split_once(&format!("struct {name} {{\n")).expect(name);
    let mut separator = "_";
    for option in serde_options(before.rsplit("\n\n").next().unwrap().lines()) {
        assert_eq!(option, r#"rename_all = "kebab-case""#, "{name} has an unknown option");
        separator = "-";
    }

    let mut keys = Vec::new();
    let mut above = Vec::new();
    for line in rest.lines().take_while(|line| *line != "}").map(str::trim) {
        if line.is_empty() || line.starts_with("//") || line.starts_with("#[") {
            above.push(line);
        } else {
            keys.extend(key(line, &above, separator));
            above.clear();
        }
    }
    keys
}

/// The key of a field, unless serde skips it. `above` has the lines of its comments and attributes.
fn key(line: &str, above: &[&str], separator: &str) -> Option<Key> {
    let Some((left, kind)) = line.split_once(": ") else { panic!("expected a field: {line}") };
    let name = match serde_options(above.iter().copied())[..] {
        [] => format!("`{}`", left.rsplit(' ').next().unwrap().trim_start_matches("r#").replace('_', separator)),
        ["skip"] => return None,
        ["flatten"] if kind == "Others," => OTHERS.to_owned(),
        [option] if let Some(name) = option.strip_prefix("rename = ") => name.replace('"', "`"),
        ref options => panic!("unknown options {options:?} of `{line}`"),
    };

    let comment = above.iter().filter_map(|line| line.strip_prefix("///")).map(str::trim);
    let meaning = Vec::from_iter(comment.take_while(|line| !line.is_empty())).join(" ");
    assert!(!meaning.is_empty(), "`{line}` needs a doc comment for the manual");
    Some(Key { name, meaning })
}

/// The options in `#[serde(…)]`, without the neutral ones.
fn serde_options<'a>(lines: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    let mut options = Vec::new();
    for line in lines.filter(|line| line.starts_with("#[")) {
        assert!(line.ends_with(']') && !line.starts_with("#[cfg"), "expected a plain attribute on one line: {line}");
        if let Some(list) = line.strip_prefix("#[serde(") {
            options.extend(list.trim_end_matches(")]").split(", "));
        }
    }
    options.retain(|option| !NEUTRAL.contains(&option.split(' ').next().unwrap()));
    options
}

#[test]
fn a_struct_that_is_not_understood_is_refused() {
    let is_read = |source: String| std::panic::catch_unwind(|| keys(&source, "S")).is_ok();
    let field = |above: &str| is_read(format!("struct S {{\n{above}\na: A,\n}}\n"));

    assert!(field("/// A.\n#[serde(default, rename = \"b\")]"));
    assert!(!field("// A."));
    for attribute in ["serde(flatten)", "serde(rename(deserialize = \"b\"))", "cfg_attr(unix, serde(skip))"] {
        assert!(!field(&format!("/// A.\n#[{attribute}]")), "{attribute}");
    }
    assert!(!is_read("#[serde(rename_all = \"camelCase\")]\nstruct S {\n}\n".to_owned()));
}
