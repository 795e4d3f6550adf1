//! The pairs of `--rename`, also from a file.

/// Parses `OLD=NEW`. An old name may be the text of an error, with signs of its own.
pub(super) fn renamed(text: &str) -> Result<(String, String), String> {
    match text.rsplit_once('=') {
        Some((old, new)) if !old.is_empty() && !new.is_empty() => Ok((old.to_owned(), new.to_owned())),
        _ => Err("expected OLD=NEW".to_owned()),
    }
}

#[derive(Clone)]
pub(super) struct Mapping(pub Vec<(String, String)>);

impl Mapping {
    pub fn read(path: &str) -> Result<Mapping, String> {
        let text = std::fs::read_to_string(path).map_err(|error| error.to_string())?;
        let lines = (1..).zip(text.trim_start_matches('\u{feff}').lines().map(str::trim));

        let pairs = lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#')).map(|(number, line)| {
            let line = line.split_once(" # ").map_or(line, |(pair, _)| pair);
            let (old, new) = renamed(line).map_err(|error| format!("line {number}: {error}"))?;
            Ok((unquoted(&old), unquoted(new.split('#').next().unwrap_or_default())))
        });
        pairs.collect::<Result<_, _>>().map(Mapping)
    }
}

fn unquoted(name: &str) -> String {
    let name = name.trim();
    name.strip_prefix('"').and_then(|name| name.strip_suffix('"')).unwrap_or(name).to_owned()
}
