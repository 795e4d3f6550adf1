//! Reads the output of programs in bounded memory.

use std::cmp::Reverse;
use std::collections::VecDeque;
use std::fmt;
use std::io::{self, Write};

use shakedown_results::explain::diagram::Listing;
use shakedown_results::visible;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, BufReader};

/// A longer line is returned in parts.
pub(crate) const LONGEST_LINE: usize = 16 << 20;
/// The number of characters of a line that reports keep.
const SHOWN: usize = 400;
/// The number of last lines in an error message, in the story on a terminal, and on a page.
const IN_MESSAGE: usize = 8;
const ON_TERMINAL: usize = 14;
const ON_PAGE: usize = 120;

pub(crate) struct Lines(BufReader<Box<dyn AsyncRead + Unpin>>);

impl Lines {
    pub(crate) fn new(pipe: impl AsyncRead + Unpin + 'static) -> Lines {
        Lines(BufReader::new(Box::new(pipe)))
    }

    /// Copies an output that is not text.
    pub(crate) async fn copy_to(mut self, file: &mut impl Write) -> io::Result<()> {
        loop {
            match file.write(self.0.fill_buf().await?)? {
                0 => return Ok(()),
                written => self.0.consume(written),
            }
        }
    }

    /// The next line that is not blank.
    pub(crate) async fn next(&mut self) -> Option<String> {
        loop {
            // A program that floods its output must not hold up the router.
            tokio::task::coop::consume_budget().await;
            let mut line = Vec::new();
            (&mut self.0)
                .take(LONGEST_LINE as u64)
                .read_until(b'\n', &mut line)
                .await
                .ok()
                .filter(|length| *length > 0)?;
            if !line.trim_ascii().is_empty() {
                return Some(String::from_utf8_lossy(line.trim_ascii_end()).into_owned());
            }
        }
    }

    pub(crate) async fn for_each(mut self, take: impl Fn(&str)) {
        while let Some(line) = self.next().await {
            take(&line);
        }
    }
}

/// The start of a line, without control characters.
pub(crate) fn shortened(line: &str) -> String {
    let start = shakedown_results::prefix(line, SHOWN);
    visible(start) + if start.len() < line.len() { "…" } else { "" }
}

/// The words of some lines that stay the same from run to run: without dates and folders, and without numbers other than statuses.
pub(crate) fn gist<'a>(lines: impl IntoIterator<Item = &'a str>) -> String {
    let mut gists: Vec<String> = Vec::new();
    for line in lines {
        let plain = anstream::adapter::strip_str(line).to_string();
        let words =
            plain.split_whitespace().map(without_folders).flat_map(|part| part.split(|c: char| !c.is_alphanumeric()));
        let words = Vec::from_iter(words.filter(|word| !word.is_empty()));

        let steady = (0..words.len()).filter(|at| is_steady(words[*at]) || is_status(&words, *at));
        let gist = Vec::from_iter(steady.map(|at| words[at])).join(" ");
        if !gist.is_empty() && !gists.contains(&gist) {
            gists.push(gist);
        }
    }
    gists.iter().map(|gist| shortened(gist)).collect::<Vec<_>>().join("; ")
}

fn is_steady(word: &str) -> bool {
    const DATES: &str = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec Mon Tue Wed Thu Fri Sat Sun AM PM";
    word.chars().all(char::is_alphabetic) && DATES.split(' ').all(|date| date != word)
}

/// True for a number that is called a status, and for a status of HTTP in a line about a response.
fn is_status(words: &[&str], at: usize) -> bool {
    const LABELS: &str = "status statuscode code error errno signal sqlstate";
    const OF_RESPONSES: &str = "assert assertionerror expected got gave returned http httperror response status want";
    const OF_OTHER_NUMBERS: &str = "line pid id port py js ts go rb java ms s bytes";

    let is_in = |list: &str, word: &str| list.split(' ').any(|known| known.eq_ignore_ascii_case(word));
    let before = at.checked_sub(1).map_or("", |before| words[before]);
    let after = words.get(at + 1).copied().unwrap_or_default();
    let Ok(number) = words[at].parse::<u32>() else { return false };

    let is_of_http = matches!(number, 200..=206 | 301..=308 | 400..=431 | 500..=511)
        && words.iter().any(|word| is_in(OF_RESPONSES, word))
        && !is_in(OF_OTHER_NUMBERS, before)
        && !is_in(OF_OTHER_NUMBERS, after);
    // A date may follow the level `ERROR` of a log.
    let begins_date = after.starts_with(|first: char| first.is_ascii_digit()) && before.eq_ignore_ascii_case("error");
    is_of_http || is_in(LABELS, before) && !begins_date
}

/// Folders differ between machines and runs. The path of a request stays.
fn without_folders(word: &str) -> &str {
    let name = word.rsplit('/').next().unwrap_or(word);
    let is_file = name.trim_end_matches('.').contains('.') || word.contains("/tmp/") || word.contains("shakedown");
    if is_file { name } else { word }
}

/// The last lines of a program, for an error message.
#[derive(Default)]
pub(crate) struct Tail(VecDeque<String>);

impl Tail {
    pub(crate) fn push(&mut self, line: &str) {
        if self.0.len() == ON_PAGE {
            self.0.pop_front();
        }
        self.0.push_back(line[..line.floor_char_boundary(8 * SHOWN)].to_owned());
    }

    pub(crate) fn last(&self) -> String {
        shortened(self.0.back().map_or("it logged nothing", String::as_str))
    }

    /// The terminal has room for only some lines. It gets the last telling ones, and then the last of the others.
    pub(crate) fn listing(&self, title: String, is_telling: impl Fn(&str) -> bool) -> Listing {
        let mut chosen = Vec::from_iter(0..self.0.len());
        chosen.sort_by_key(|line| Reverse((is_telling(&self.0[*line]), *line)));
        chosen.truncate(ON_TERMINAL);
        chosen.sort_unstable();

        let lines = self.0.iter().map(|line| shortened(&line.replace('\t', "    ")));
        Listing { title, lines: lines.collect(), chosen, is_stack: false }
    }
}

/// Continues a sentence, unless there are no lines.
impl fmt::Display for Tail {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.0.is_empty() {
            f.write_str(". Its last lines:")?;
        }
        self.0
            .range(self.0.len().saturating_sub(IN_MESSAGE)..)
            .try_for_each(|line| write!(f, "\n  | {}", shortened(line)))
    }
}
