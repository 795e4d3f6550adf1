//! Each block of Rust in the manual is a part of a program that compiles.

mod fragments;

use std::fs;
use std::path::Path;

const PROGRAMS: [&str; 2] = [include_str!("../../examples/ticket_shop.rs"), include_str!("manual/fragments.rs")];

fn words(text: &str) -> String {
    text.split_whitespace().filter(|word| *word != "pub").collect::<Vec<_>>().join(" ")
}

fn blocks_below(folder: &Path) -> Vec<String> {
    let mut blocks = Vec::new();
    for path in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            blocks.extend(blocks_below(&path));
        } else if path.extension().is_some_and(|extension| extension == "md") {
            let page = fs::read_to_string(path).unwrap();
            blocks.extend(page.split("```rust\n").skip(1).map(|rest| rest.split("```").next().unwrap().to_owned()));
        }
    }
    blocks
}

#[test]
fn the_manual_quotes_code_that_compiles() {
    let programs = words(&PROGRAMS.concat());
    let blocks = blocks_below(Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/docs")));
    assert!(blocks.len() >= 10, "{blocks:?}");

    // That library is not ours.
    for block in blocks.iter().filter(|block| !block.starts_with("antithesis_sdk")) {
        for paragraph in block.split("\n\n") {
            assert!(programs.contains(&words(paragraph)), "add this to manual/fragments.rs:\n{paragraph}");
        }
    }
}
