//! Splits the lines of a table whose columns are aligned by blanks.

use crate::problem::Problem;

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

/// The cells of a row. Each overlaps the name of its column, which begins and ends at these `spans`.
pub(super) fn cells(spans: &[(usize, usize)], line: &str) -> Result<Vec<String>, Problem> {
    let mut cells = vec![String::new(); spans.len()];
    if spans.windows(2).all(|pair| pair[1].0 == pair[0].1 + 1) {
        let words = words(line, 1);
        if words.len() == cells.len() || words.is_empty() {
            return Ok(words.into_iter().map(|(_, word)| word.to_owned()).collect());
        }
        let (found, expected) = (words.len(), cells.len());
        let problem = format!(
            "found {found} words in a table of {expected} columns: expected a word in each column, or commas between \
                 the columns"
        );
        return Err(Problem::new(0, problem));
    }
    let column_at = |begin: usize, text: &str| {
        let end = begin + text.chars().count();
        let mut touched = (0..spans.len()).filter(|at| spans[*at].0 < end && begin < spans[*at].1);
        (touched.next(), touched.next().is_some())
    };
    for (n, (begin, text)) in words(line, 2).into_iter().enumerate() {
        match column_at(begin, text) {
            (Some(column), false) if cells[column].is_empty() => cells[column] = text.to_owned(),
            // Data frames number their rows.
            (None, _) if n == 0 && text.bytes().all(|byte| byte.is_ascii_digit()) => {}
            (None, _) | (_, false) => {
                let problem = format_args!("found `{text}` between the columns: expected it below a column's name");
                return Err(Problem::new(0, problem));
            }
            // Only one blank separates these cells.
            (Some(first), true) => {
                let mut column = first;
                for (within, word) in words(text, 1) {
                    column = column_at(begin + within, word).0.unwrap_or(column);
                    let cell = &mut cells[column];
                    *cell = if cell.is_empty() { word.to_owned() } else { format!("{cell} {word}") };
                }
            }
        }
    }
    Ok(cells)
}
