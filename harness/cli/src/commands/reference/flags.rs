//! Writes the page of commands from their help. A flag that is the same in several commands is described once.

use clap::builder::PossibleValue;
use clap::{Arg, Command, CommandFactory};
use indexmap::IndexMap;

use crate::commands::Arguments;

const INTRODUCTION: &str = "\
# Commands

This page has the text of `shakedown COMMAND --help`. Further names of a flag are aliases, and all commands take the last
two [shared flags](#shared-flags). In a clone, `cargo shakedown` stands for `shakedown`.

| command | use |
| --- | --- |
";
const FLAGS: &str = "\n| flag | meaning | default |\n| --- | --- | --- |\n";
const SHARED: &str = "\n## Shared flags\n\n| flag | meaning | default | commands |\n| --- | --- | --- | --- |\n";

/// The names of the commands that have each row.
type CommandsByRow<'a> = IndexMap<String, Vec<&'a str>>;

pub(super) fn page() -> String {
    let mut program = Arguments::command();
    program.build();
    let commands = subcommands(&program);

    let mut commands_by_row = CommandsByRow::new();
    for command in &commands {
        for flag in flags(command) {
            commands_by_row.entry(row(flag)).or_default().push(name(command));
        }
    }

    let mut page = INTRODUCTION.to_owned();
    for command in &commands {
        let about = command.get_long_about().or(command.get_about()).expect("it is described").to_string();
        page += &format!("| [`{}`](#{}) | {} |\n", name(command), name(command).replace(' ', "-"), cell(&about));
    }
    for command in &commands {
        page += &section(command, &commands_by_row);
    }

    let mut shared = Vec::from_iter(commands_by_row.iter().filter(|(_, names)| names.len() > 1));
    shared.sort_by_key(|(_, names)| names.len());
    page += SHARED;
    for (row, names) in shared {
        let names = if names.len() == commands.len() { "all".to_owned() } else { names.join(", ") };
        page += &format!("{row} {names} |\n");
    }
    page
}

/// The subcommands at any depth, each before its own.
fn subcommands(command: &Command) -> Vec<&Command> {
    let mut all = Vec::new();
    for inner in command.get_subcommands().filter(|inner| inner.get_name() != "help") {
        all.push(inner);
        all.extend(subcommands(inner));
    }
    all
}

fn name(command: &Command) -> &str {
    command.get_bin_name().expect("it is built").trim_start_matches("shakedown ")
}

/// The flags and positional arguments, in the order of `--help`.
fn flags(command: &Command) -> Vec<&Arg> {
    let mut flags = Vec::from_iter(command.get_arguments().filter(|flag| !flag.is_hide_set()));
    let headings = Vec::from_iter([None].into_iter().chain(flags.iter().map(|flag| flag.get_help_heading())));

    flags.sort_by_key(|flag| {
        let heading = headings.iter().position(|heading| *heading == flag.get_help_heading());
        (heading, flag.get_index().unwrap_or(usize::MAX), flag.get_display_order())
    });
    flags
}

fn section(command: &Command, commands_by_row: &CommandsByRow<'_>) -> String {
    let mut flags = flags(command);
    flags.retain(|flag| !flag.is_global_set() && flag.get_id() != "help");

    let mut rows = String::new();
    for group in flags.chunk_by(|a, b| a.get_help_heading() == b.get_help_heading()) {
        if let Some(heading) = group[0].get_help_heading() {
            rows += &format!("| **{heading}** |\n");
        }

        let mut shared = Vec::new();
        for flag in group {
            if commands_by_row[&row(flag)].len() == 1 {
                rows += &format!("{}\n", row(flag));
            } else {
                shared.push(code(&flag.get_long().map_or_else(|| flag.to_string(), |long| format!("--{long}"))));
            }
        }
        if !shared.is_empty() {
            rows += &format!("| {} | [Shared](#shared-flags) |\n", shared.join(", "));
        }
    }

    let usage = command.clone().render_usage().to_string();
    let header = if rows.is_empty() { "" } else { FLAGS };
    format!("\n## {}\n\n    {}\n{header}{rows}", name(command), usage.trim_start_matches("Usage: "))
}

fn row(flag: &Arg) -> String {
    let mut names = Vec::from_iter(flag.get_short().map(|short| code(&format!("-{short}"))));
    names.push(code(&flag.to_string()));
    names.extend(flag.get_visible_aliases().iter().flatten().map(|alias| code(&format!("--{alias}"))));

    let mut help = flag.get_long_help().or(flag.get_help()).expect("it is described").to_string();
    let default = take_note(&mut help, "default").unwrap_or_else(|| default_values(flag));
    let values = take_note(&mut help, "possible values").unwrap_or_else(|| possible_values(flag));
    if !values.is_empty() {
        help += &format!("\n\nValues: {values}");
    }

    let paragraphs = Vec::from_iter(help.split("\n\n").map(|paragraph| paragraph.trim_end_matches('.')));
    format!("| {} | {} | {} |", names.join(", "), cell(&paragraphs.join(". ")), cell(&default))
}

/// Removes a note such as `[default: all modes]` from a help text, and returns its content.
fn take_note(help: &mut String, label: &str) -> Option<String> {
    let (before, rest) = help.split_once(&format!(" [{label}: "))?;
    let (note, after) = rest.split_once(']')?;

    let note = note.to_owned();
    *help = format!("{before}{after}");
    Some(note)
}

fn default_values(flag: &Arg) -> String {
    // clap gives each switch the default `false`.
    if !flag.get_action().takes_values() {
        return String::new();
    }
    Vec::from_iter(flag.get_default_values().iter().map(|value| format!("`{}`", value.display()))).join(" ")
}

fn possible_values(flag: &Arg) -> String {
    let described = |value: &PossibleValue| match value.get_help() {
        Some(help) => format!("`{}` ({help})", value.get_name()),
        None => format!("`{}`", value.get_name()),
    };
    Vec::from_iter(flag.get_possible_values().iter().filter(|value| !value.is_hide_set()).map(described)).join(", ")
}

fn code(text: &str) -> String {
    cell(&format!("`{text}`"))
}

/// Escapes help for a cell of a table. Help is plain text, except for its backticks.
fn cell(text: &str) -> String {
    let mut cell = String::new();
    let mut is_code = false;
    for character in text.chars() {
        is_code ^= character == '`';
        if character == '|' || !is_code && "\\<*[$".contains(character) {
            cell.push('\\');
        }
        cell.push(character);
    }
    cell
}
