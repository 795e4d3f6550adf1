//! The text of `plan.json`.

use std::str::CharIndices;

use shakedown_simulator::plan::Plan;

/// The beginnings of a client and of a plan.
const WIDE: [&str; 2] = [r#"{"operations""#, r#"{"schema":"shakedown/"#];

/// Formats a plan as JSON with a line for each operation and each fault.
pub fn plan_text(plan: &Plan) -> String {
    let text = serde_json::to_string(plan).expect("a plan has a JSON form");
    break_lines(&text)
}

/// Breaks JSON into lines at the outer levels only. Each inner item stays on one line.
pub(crate) fn break_lines(json: &str) -> String {
    let mut out = String::with_capacity(json.len() * 5 / 4);
    // For each open bracket: true if its items get their own lines.
    let mut open: Vec<bool> = Vec::new();

    let mut chars = json.char_indices();
    while let Some((at, c)) = chars.next() {
        if matches!(c, ']' | '}') {
            let was_wide = open.pop() == Some(true);
            if was_wide && !json[..at].ends_with(['[', '{']) {
                new_line(&mut out, open.len());
            }
        }

        out.push(c);
        match c {
            '"' => copy_rest_of_string(&mut chars, &mut out),
            '[' | '{' => {
                let is_wide = is_wide(&json[at..], &open);
                open.push(is_wide);
                if is_wide && !json[at + 1..].starts_with([']', '}']) {
                    new_line(&mut out, open.len());
                }
            }
            ',' if open.last() == Some(&true) => new_line(&mut out, open.len()),
            _ => {}
        }
    }

    out.push('\n');
    out
}

/// True for the plan itself, its lists of objects, and each client's list of operations. `rest` begins with the bracket.
fn is_wide(rest: &str, open: &[bool]) -> bool {
    let Some(&is_parent_wide) = open.last() else { return true };
    is_parent_wide && (rest[1..].starts_with('{') || WIDE.iter().any(|start| rest.starts_with(start)))
}

fn copy_rest_of_string(chars: &mut CharIndices<'_>, out: &mut String) {
    let mut is_escaped = false;
    for (_, c) in chars {
        out.push(c);
        if c == '"' && !is_escaped {
            return;
        }
        is_escaped = c == '\\' && !is_escaped;
    }
}

fn new_line(out: &mut String, depth: usize) {
    out.push('\n');
    out.extend(std::iter::repeat_n(' ', depth));
}
