//! Shows the Markdown of a page as plain text in 80 columns.

use comfy_table::{ContentArrangement, Table, presets};
use shakedown_results::terminal::wrap_words;

const WIDTH: usize = 80;

/// Renders Markdown for the terminal: wraps paragraphs, aligns tables, and puts each link's address after its text.
pub(super) fn text(markdown: &str) -> String {
    let blocks = markdown.split("\n\n").map(str::trim).filter(|block| !block.is_empty());
    let blocks = blocks.map(|block| match block {
        _ if block.starts_with('|') => table(block),
        _ if block.starts_with('#') => plain(block.trim_start_matches('#').trim_start()).to_uppercase(),
        _ if block.starts_with("1. ") => {
            block.lines().map(|item| wrapped(&plain(item), 3)).collect::<Vec<_>>().join("\n")
        }
        _ => wrapped(&plain(block), 0),
    });
    blocks.collect::<Vec<_>>().join("\n\n")
}

fn table(markdown: &str) -> String {
    let cells = |line: &str| line.trim_matches('|').split('|').map(|cell| plain(cell.trim())).collect::<Vec<String>>();
    let mut table = Table::new();
    table.load_style(presets::NOTHING).set_content_arrangement(ContentArrangement::Dynamic).set_width(WIDTH as u16);
    let mut rows = markdown.lines().map(cells);
    table.set_header(rows.next().unwrap_or_default());
    // The second line only separates the header from the rows.
    for row in rows.skip(1) {
        table.add_row(row);
    }
    table.lines().map(|line| line.trim_end().to_owned()).collect::<Vec<_>>().join("\n")
}

/// Removes emphasis, and replaces `[text](address)` by `text <address>`.
fn plain(markdown: &str) -> String {
    let (mut text, mut rest) = (String::new(), markdown);
    while let Some((before, link)) = rest.split_once('[') {
        text.push_str(before);
        let parts = link.split_once("](").and_then(|(name, after)| Some((name, after.split_once(')')?)));
        match parts {
            Some((name, (address, after))) => {
                text.push_str(&format!("{name} <{address}>"));
                rest = after;
            }
            None => {
                text.push('[');
                rest = link;
            }
        }
    }
    text.push_str(rest);
    text.replace('*', "")
}

/// Wraps words. Further lines are indented by this number of spaces.
fn wrapped(text: &str, indent: usize) -> String {
    let words: Vec<String> = text.split_whitespace().map(str::to_owned).collect();
    wrap_words(&words, 0, indent, WIDTH)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markdown_becomes_text_that_fits_the_terminal() {
        let page = "# Caches\n\nNodes keep copies.\nEach is *old*.\n\n| mode | cost |\n| --- | --- |\n| `ttl` | old values |\n\n\
                    1. Why?\n2. How?\n\nSource: Nishtala, [Scaling](https://a.b/c), 2013.";
        let expected = "CACHES\n\nNodes keep copies. Each is old.\n\n mode   cost\n `ttl`  old values\n\n1. Why?\n2. How?\n\n\
                        Source: Nishtala, Scaling <https://a.b/c>, 2013.";
        assert_eq!(text(page), expected);
        let long = text(&format!("1. {}", "word ".repeat(40)));
        assert!(long.lines().all(|line| line.chars().count() <= WIDTH), "{long}");
        assert!(long.lines().skip(1).all(|line| line.starts_with("   word")), "{long}");
    }
}
