//! Splits the lines of a table into cells.

use std::borrow::Cow;

/// The parts of a line that are separated by at least this many blanks, each with the number of characters before it.
pub(super) fn words(line: &str, blanks: usize) -> Vec<(usize, &str)> {
    let (mut words, mut begin, mut end, mut gap) = (Vec::new(), None, 0, 0);
    for (count, (at, char)) in line.char_indices().enumerate() {
        if char.is_whitespace() {
            gap += 1;
            continue;
        }
        if let Some((first, from)) = begin.filter(|_| gap >= blanks) {
            words.push((first, &line[from..end]));
            begin = None;
        }
        begin = begin.or(Some((count, at)));
        (end, gap) = (at + char.len_utf8(), 0);
    }
    words.extend(begin.map(|(first, from)| (first, &line[from..end])));
    words
}

/// Splits a line into cells. Returns `None` if a quoted cell does not end.
pub(crate) fn cells(line: &str, separator: char) -> Option<Vec<Cow<'_, str>>> {
    let mut cells = Vec::new();
    let mut rest = line.trim_end_matches(['\r', '\n']);
    loop {
        let quoted = rest.trim_start_matches(' ').strip_prefix('"');
        let Some(mut text) = quoted else {
            let (cell, behind) = rest.split_once(separator).map_or((rest, None), |(cell, rest)| (cell, Some(rest)));
            cells.push(Cow::Borrowed(cell));
            match behind {
                Some(behind) => rest = behind,
                None => return Some(cells),
            }
            continue;
        };
        // Two quotes represent one.
        let mut cell = String::new();
        loop {
            let (part, behind) = text.split_once('"')?;
            cell.push_str(part);
            text = behind;
            match text.strip_prefix('"') {
                Some(behind) => text = behind,
                None => break,
            }
            cell.push('"');
        }
        cells.push(Cow::Owned(cell));
        match text.trim_start_matches(' ').strip_prefix(separator) {
            Some(behind) => rest = behind,
            None => return text.trim().is_empty().then_some(cells),
        }
    }
}
