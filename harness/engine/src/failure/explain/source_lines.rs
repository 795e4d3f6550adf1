//! Reads the lines of code at a place, if the sources of the running binary are at hand.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{env, fs};

use shakedown_results::explain::diagram::SourceLine;

use crate::failure::capture::may_have_credential;

/// The number of lines, of which the last one is that of the place.
const LINES: usize = 4;
const LONGEST_LINE: usize = 200;
const SHORTEST_TOKEN: usize = 16;

/// `place` has only the end of a path: `raft.rs:12`. `files` has the paths that the compiler had.
pub(crate) fn at(place: &str, files: &BTreeSet<String>) -> Option<Vec<SourceLine>> {
    let (name, number) = place.rsplit_once(':')?;
    let number: usize = number.parse().ok()?;

    let namesakes = Vec::from_iter(files.iter().map(Path::new).filter(|file| file.ends_with(name)));
    let [file] = namesakes[..] else { return None };
    excerpt(&fs::read_to_string(as_compiled(file)?).ok()?, number)
}

/// Finds a file in the workspace that the binary was built in. After an edit, its lines would be the wrong ones.
fn as_compiled(file: &Path) -> Option<PathBuf> {
    let binary = env::current_exe().ok()?;
    let built = binary.metadata().ok()?.modified().ok()?;

    // Cargo sets the variable for a test, whose binary may be outside the workspace.
    let package = env::var_os("CARGO_MANIFEST_DIR").map(PathBuf::from);
    let folders = binary.ancestors().chain(package.iter().flat_map(|package| package.ancestors()));
    let workspaces = folders.filter(|folder| folder.join("Cargo.lock").is_file());

    let path = workspaces.map(|workspace| workspace.join(file)).find(|path| path.is_file())?;
    (path.metadata().ok()?.modified().ok()? <= built).then_some(path)
}

/// The lines up to `number`, without the indentation that they share.
fn excerpt(source: &str, number: usize) -> Option<Vec<SourceLine>> {
    source.lines().nth(number.checked_sub(1)?)?;
    let lines = Vec::from_iter((1..).zip(source.lines()).take(number).skip(number.saturating_sub(LINES)));
    if lines.iter().any(|(_, line)| may_have_credential(line) || has_token(line)) {
        return None;
    }

    let filled = lines.iter().filter(|(_, line)| !line.trim().is_empty());
    let indentation = filled.map(|(_, line)| line.chars().take_while(|one| one.is_whitespace()).count()).min()?;
    let line = |(number, line): (usize, &str)| SourceLine {
        number,
        text: line.chars().skip(indentation).take(LONGEST_LINE).collect(),
    };
    Some(lines.into_iter().map(line).collect())
}

/// True for a long run of letters and digits, which may be a key whatever its name.
fn has_token(line: &str) -> bool {
    let mut words = line.split(|letter: char| !letter.is_ascii_alphanumeric());
    words.any(|word| word.len() >= SHORTEST_TOKEN && word.contains(|letter: char| letter.is_ascii_digit()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_excerpt_ends_at_its_line_and_has_no_secret() {
        let source =
            "fn sell() {\n    if free > 0 {\n        free -= 1;\n\n        sold += 1;\n    }\n    let password = 7;\n";
        let lines = excerpt(source, 5).unwrap().into_iter().map(|line| (line.number, line.text));
        let expected = [(2, "if free > 0 {"), (3, "    free -= 1;"), (4, ""), (5, "    sold += 1;")];
        assert!(lines.eq(expected.map(|(number, text)| (number, text.to_owned()))));

        assert_eq!(excerpt("connect(\"ab12cd34ef56gh78\");", 1), None);
        for number in [0, 7, 8] {
            assert_eq!(excerpt(source, number), None);
        }
    }

    #[test]
    fn a_name_that_two_files_have_gets_no_lines() {
        let mut files = BTreeSet::from([file!().to_owned()]);
        let place = format!("source_lines.rs:{}", line!());
        assert!(at(&place, &files).unwrap().last().unwrap().text.contains("line!()"));

        files.insert("other/source_lines.rs".to_owned());
        assert_eq!(at(&place, &files), None);
    }
}
