//! Compares the manual's table of the keys of mappings with their parser, which does not use serde.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use shakedown_checkers::history::Mapping;

fn words(text: &str) -> BTreeSet<&str> {
    text.split(|c: char| !c.is_ascii_alphanumeric() && !"_-".contains(c)).filter(|word| !word.is_empty()).collect()
}

/// True if the parser knows a key at the top of a mapping or in a rule, even if it refuses the value.
fn is_accepted(key: &str) -> bool {
    ["", "[[rule]]"].iter().any(|table| {
        let parsed = Mapping::parse(&format!("schema = \"shakedown/mapping/1\"\n{table}\n{key} = 1"));
        !parsed.is_err_and(|error| error.to_string().contains(&format!("found the key `{key}`")))
    })
}

#[test]
#[cfg_attr(not(unix), ignore = "the manual is behind a symbolic link")]
fn the_table_has_exactly_the_keys_of_the_parser() {
    let page = super::stored("histories.md");
    let (_, table) = page.split_once("| key | content |\n| --- | --- |\n").expect("the page has the table");
    let rows = table.lines().take_while(|line| line.starts_with('|'));
    let listed = BTreeSet::from_iter(rows.flat_map(|row| words(row.split('|').nth(1).unwrap())));

    // The parser has no list of its keys, but each is a word of its source.
    let parser = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../checkers/readers/src/mapping/parse.rs");
    let source = fs::read_to_string(parser).unwrap();
    let mut accepted = words(&source);
    accepted.retain(|word| is_accepted(word));

    assert_eq!(listed, accepted, "the keys in docs/reference/histories.md, and those of the parser");
}
