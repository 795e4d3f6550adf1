//! What happens to files every day. No change removes a whole record, or writes a possible value that was not recorded:
//! no reader could notice that.

use fastrand::Rng;

use super::logs::{Layout, Log, TIMES};

/// Applies a change to the records or to the text, or one to each. Returns their names and the text.
pub fn changed(mut log: Log, layout: Layout, rng: &mut Rng) -> (String, String) {
    let kinds = rng.u8(1..4);
    let of_records = if kinds & 1 == 1 { change_records(&mut log, layout, rng) } else { String::new() };
    let mut text = log.text(layout);
    let of_text = if kinds & 2 == 2 { change_text(&mut text, &log, layout, rng) } else { "" };
    (format!("{of_records} {of_text}"), text)
}

fn one_of<'a>(words: &[&'a str], rng: &mut Rng) -> &'a str {
    words[rng.usize(..words.len())]
}

fn change_records(log: &mut Log, layout: Layout, rng: &mut Rng) -> String {
    let (row, column) = (rng.usize(..log.rows.len()), rng.usize(..log.names.len()));
    let name = log.names[column].clone();
    let rows = if rng.bool() { row..row + 1 } else { 0..log.rows.len() };
    match rng.u8(..7) {
        // Outside of a table, a missing field leaves no trace. A holder may crash, and a request may have no timeout.
        0 if !matches!(&*name, "released" | "timeout_ms")
            && matches!(layout, Layout::Separated(_) | Layout::Markdown | Layout::Aligned) =>
        {
            log.rows[row][column].clear();
            format!("empty {name}")
        }
        1 => {
            let new = one_of(&["my_NAME", "NAME2", "the NAME", "x", "detail"], rng).replace("NAME", &name);
            log.names[column] = if matches!(layout, Layout::Pairs | Layout::Edn) { new.replace(' ', "-") } else { new };
            format!("{name} is called {}", log.names[column])
        }
        2 => {
            let unit = one_of(&["000", "000000", "."], rng);
            let times: Vec<usize> = (0..log.names.len()).filter(|at| TIMES.contains(&&*log.names[*at])).collect();
            for (row, at) in rows.flat_map(|row| times.iter().map(move |at| (row, *at))) {
                let cell = &mut log.rows[row][at];
                cell.insert_str(if unit == "." { cell.len() - 3 } else { cell.len() }, unit);
            }
            format!("other unit {unit}")
        }
        3 => {
            let old = one_of(&["ok", "fail", "write", "acquired", "renewed", "200"], rng);
            let new = match old {
                "ok" | "200" => one_of(&["OK", "done", "committed", "fine", "201", "yes"], rng),
                "fail" => one_of(&["FAILED", "aborted", "nope", "409", "no"], rng),
                _ => one_of(&["upload", "took", "again"], rng),
            };
            log.rows[rows].iter_mut().flatten().filter(|cell| *cell == old).for_each(|cell| new.clone_into(cell));
            format!("{new} for {old}")
        }
        // Jepsen's lines have no times that could show the order.
        4 if layout != Layout::Jepsen => {
            let length = rng.usize(1..=log.rows.len() - row);
            let buffer: Vec<_> = log.rows.drain(row..row + length).collect();
            let at = rng.usize(..=log.rows.len());
            log.rows.splice(at..at, buffer);
            "shuffled buffers".to_owned()
        }
        5 => {
            let placeholder = one_of(&["-", "<nil>", "null", "n/a", "false"], rng);
            log.names.push("error".to_owned());
            log.rows.iter_mut().for_each(|row| row.push(placeholder.to_owned()));
            format!("{placeholder} for no error")
        }
        _ => {
            let comment = one_of(&["\"two\nlines\"", "two\nlines", "a, b; c", "5\"", "\"open"], rng);
            log.names.push("comment".to_owned());
            log.rows.iter_mut().for_each(|row| row.push("x".to_owned()));
            log.rows[row][log.names.len() - 1] = comment.to_owned();
            format!("comment {comment:?}")
        }
    }
}

fn change_text(text: &mut String, log: &Log, layout: Layout, rng: &mut Rng) -> &'static str {
    let starts: Vec<usize> = [0].into_iter().chain(text.trim_end().match_indices('\n').map(|(at, _)| at + 1)).collect();
    let start = starts[rng.usize(..starts.len())];
    let end = start + text[start..].find('\n').unwrap_or(0);
    let inside = |from: usize, to: usize, rng: &mut Rng| if from + 1 < to { rng.usize(from + 1..to) } else { to };
    let prefix = one_of(&["2026-03-04T09:15:00.1Z stdout F ", "[pod/a-1/b] ", "client-1  | ", "\u{1b}[32m"], rng);
    match rng.u8(..8) {
        0 => {
            // The beginning of the last number in a line is a number, too.
            let last = text.trim_end().trim_end_matches(|char: char| char.is_ascii_digit()).len() + 1;
            text.truncate(inside(starts[starts.len() - 1], last.min(text.trim_end().len()), rng));
            "cut at the end"
        }
        1 => {
            text.replace_range(end..=end, "");
            "joined lines"
        }
        2 => {
            text.insert_str(start, prefix);
            "a prefix"
        }
        3 => {
            *text = text.lines().flat_map(|line| [prefix, line, "\n"]).collect();
            "prefixes"
        }
        4 => {
            text.replace_range(start..end, &"\0".repeat(end - start));
            "zero bytes"
        }
        5 => {
            text.insert(inside(start, end, rng), '\n');
            "a line break"
        }
        6 => {
            let (first, second) = log.rows.split_at(rng.usize(1..log.rows.len()));
            let others: Vec<Layout> = Layout::ALL.into_iter().filter(|other| log.fits(*other)).collect();
            let other = if rng.bool() { layout } else { others[rng.usize(..others.len())] };
            *text = [(first, layout), (second, other)]
                .map(|(rows, layout)| Log { rows: rows.to_vec(), ..log.clone() }.text(layout))
                .concat();
            "two files in one"
        }
        _ => {
            text.insert_str(start, one_of(&["connection reset, retrying\n", "\tat main()\n", "\n", "# note\n"], rng));
            *text = text.replace('\n', one_of(&["\n", "\r\n"], rng));
            "another line"
        }
    }
}
