//! Builds labels that fit beside an arrow.

use shakedown_history::internal::printable;
use shakedown_results::record::traffic::Label;
use shakedown_system::WholeMessage;

/// The maximum number of characters of a kind.
const KIND_LENGTH: usize = 40;
/// The maximum number of characters of a detail.
const DETAIL_LENGTH: usize = 64;
/// The maximum number of characters of a whole message.
const WHOLE_LENGTH: usize = 4_000;

/// Parts of the names of credentials. A bare `token` is missing, because it often is a fencing token.
const CREDENTIALS: [&str; 10] = [
    "password",
    "passwd",
    "secret",
    "authorization",
    "cookie",
    "apikey",
    "privatekey",
    "accesstoken",
    "authtoken",
    "refreshtoken",
];
/// Stands for the value of a credential.
pub(crate) const HIDDEN: &str = "***";

/// True if a field, a parameter or a header with this name probably holds a credential.
pub fn is_credential(name: &str) -> bool {
    let letters: String = name.chars().filter(char::is_ascii_alphabetic).map(|c| c.to_ascii_lowercase()).collect();
    letters == "auth" || CREDENTIALS.iter().any(|credential| letters.contains(credential))
}

/// Hides the values of credentials in the target of a request or in a form: `/login?user=ann&password=***`.
pub(crate) fn without_credentials(parameters: &str) -> String {
    let shown = |part: &str| match part.split_once('=') {
        Some((name, _)) if is_credential(name) => {
            format!("{name}={HIDDEN}{}", if part.ends_with('&') { "&" } else { "" })
        }
        _ => part.to_owned(),
    };
    parameters.split_inclusive(['?', '&']).map(shown).collect()
}

pub(crate) fn new(kind: &str, detail: &str) -> Label {
    with_detail_length(kind, detail, DETAIL_LENGTH)
}

/// Like [`new`], for a detail that may have `length` characters.
pub(crate) fn with_detail_length(kind: &str, detail: &str, length: usize) -> Label {
    let label = Label { kind: shortened(kind, KIND_LENGTH), detail: shortened(detail, length), whole: String::new() };
    if detail.len() > length { with_whole(label, detail) } else { label }
}

/// Keeps only the label if the content may have a credential that is not hidden.
pub(crate) fn with_whole(label: Label, whole: &str) -> Label {
    let whole = shortened(whole, WHOLE_LENGTH);
    Label { whole: if may_have_credential(&whole) { String::new() } else { whole }, ..label }
}

/// True for the name of a credential without [`HIDDEN`] after it, a bearer token, or a URL with a user.
pub(crate) fn may_have_credential(text: &str) -> bool {
    let letters = text.to_ascii_lowercase().replace(['_', '-'], "");
    let names: usize =
        CREDENTIALS.iter().chain(&["bearer ", "private key"]).map(|name| letters.matches(name).count()).sum();

    // A JSON web token begins with these letters.
    names > text.matches(HIDDEN).count() || text.contains("eyJ") || text.contains("://") && text.contains('@')
}

/// The detail may be longer than usual, because reports shorten the identifiers of transactions in it.
pub(crate) fn described(WholeMessage { summary, content }: &WholeMessage) -> Label {
    let label = with_detail_length(&summary.kind, &summary.detail, 2 * DETAIL_LENGTH);
    if content.is_empty() { label } else { with_whole(label, content) }
}

/// The label of a message whose content is unknown.
pub(crate) fn size(bytes: usize) -> Label {
    new("data", &format!("{bytes} byte{}", if bytes == 1 { "" } else { "s" }))
}

/// The text on one line, with at most `length` characters.
pub(crate) fn shortened(text: &str, length: usize) -> String {
    let characters = text.split_whitespace().flat_map(|word| [' '].into_iter().chain(word.chars())).skip(1);
    let line: String = characters.take(length + 1).collect();
    let line = printable(&line);
    if line.chars().count() <= length {
        return line.into_owned();
    }
    format!("{}…", shakedown_results::prefix(&line, length - 1).trim_end())
}

/// The bytes as text, if they are UTF-8 without control characters other than white space.
pub(crate) fn text(bytes: &[u8]) -> Option<&str> {
    str::from_utf8(bytes).ok().filter(|text| text.chars().all(|c| !c.is_control() || c.is_ascii_whitespace()))
}

/// The bytes as text, or else their size: `<12 bytes>`.
pub(crate) fn value(bytes: &[u8]) -> String {
    text(bytes).map_or_else(|| format!("<{}>", size(bytes.len()).detail), |text| shortened(text, WHOLE_LENGTH))
}
