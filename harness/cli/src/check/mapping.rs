//! The pairs of `--rename`, and the file of `--mapping`.

use shakedown_checkers::history::Mapping;

/// Parses `OLD=NEW`. An old name may be the text of an error, with signs of its own.
pub(super) fn renamed(text: &str) -> Result<(String, String), String> {
    match text.rsplit_once('=') {
        Some((old, new)) if !old.is_empty() && !new.is_empty() => Ok((old.to_owned(), new.to_owned())),
        _ => Err("expected OLD=NEW".to_owned()),
    }
}

#[derive(Clone)]
pub(super) enum MappingFile {
    Typed(Box<Mapping>),
    Pairs(Vec<(String, String)>),
}

impl MappingFile {
    pub(crate) fn read(path: &str) -> Result<MappingFile, String> {
        let text = std::fs::read_to_string(path).map_err(|error| error.to_string())?;
        if Mapping::is_meant_by(&text) {
            return Mapping::parse(&text).map(Box::new).map(MappingFile::Typed).map_err(|error| error.to_string());
        }

        let lines = (1..).zip(text.trim_start_matches('\u{feff}').lines().map(str::trim));

        let mut pairs = Vec::new();
        for (number, line) in lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#')) {
            let line = line.split_once(" # ").map_or(line, |(pairs, _)| pairs);
            for pair in pairs_in(line) {
                let (old, new) = renamed(pair).map_err(|error| format!("line {number}: {error}"))?;
                pairs.push((unquoted(&old), unquoted(new.split('#').next().unwrap_or_default())));
            }
        }
        Ok(MappingFile::Pairs(pairs))
    }
}

/// A line may be pasted from a message, with its option. A comma may also stand in the text of an error.
fn pairs_in(line: &str) -> Vec<&str> {
    let line = line.strip_prefix("--rename").map_or(line, |list| list.trim_start_matches([' ', '=']));
    let line = line.strip_prefix('\'').and_then(|list| list.strip_suffix('\'')).unwrap_or(line);

    let is_list = !line.starts_with('"') && line.split(',').all(|pair| pair.matches('=').count() == 1);
    if is_list { line.split(',').collect() } else { vec![line] }
}

fn unquoted(name: &str) -> String {
    let name = name.trim();
    name.strip_prefix('"').and_then(|name| name.strip_suffix('"')).unwrap_or(name).to_owned()
}
