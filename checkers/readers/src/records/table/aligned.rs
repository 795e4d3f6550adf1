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
    // Names with single blanks between them say nothing about where their cells stand.
    if spans.windows(2).all(|pair| pair[1].0 == pair[0].1 + 1) {
        return word_per_column(spans.len(), line);
    }

    let mut cells = vec![String::new(); spans.len()];
    for (n, (begin, text)) in words(line, 2).into_iter().enumerate() {
        let mut columns = columns_above(spans, begin, text);
        match (columns.next(), columns.next()) {
            (Some(column), None) if cells[column].is_empty() => cells[column] = text.to_owned(),
            // Only one blank separates these cells.
            (Some(mut column), Some(_)) => {
                for (within, word) in words(text, 1) {
                    column = columns_above(spans, begin + within, word).next().unwrap_or(column);
                    append_word(&mut cells[column], word);
                }
            }
            // Data frames number their rows.
            (None, _) if n == 0 && text.bytes().all(|byte| byte.is_ascii_digit()) => {}
            _ => return Err(format!("found `{text}` between the columns: expected it below a column's name").into()),
        }
    }
    Ok(cells)
}

fn word_per_column(columns: usize, line: &str) -> Result<Vec<String>, Problem> {
    let words = words(line, 1);
    let found = words.len();
    if found != columns && found != 0 {
        let problem = format!(
            "found {found} words in a table of {columns} columns: expected a word in each column, or commas between \
             the columns"
        );
        return Err(problem.into());
    }
    Ok(words.into_iter().map(|(_, word)| word.to_owned()).collect())
}

/// The columns whose names overlap a text that has `begin` characters before it.
fn columns_above(spans: &[(usize, usize)], begin: usize, text: &str) -> impl Iterator<Item = usize> {
    let end = begin + text.chars().count();
    (0..spans.len()).filter(move |at| spans[*at].0 < end && begin < spans[*at].1)
}

fn append_word(cell: &mut String, word: &str) {
    if !cell.is_empty() {
        cell.push(' ');
    }
    cell.push_str(word);
}
