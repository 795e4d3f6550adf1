//! Keeps secrets out of all that a run saves or prints. Whatever a run takes from its programs passes through
//! [`Secrets`] first: their output, their messages, the excerpts of their files, and their assertions.

mod finding;

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::Range;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD_NO_PAD, URL_SAFE_NO_PAD};
use memchr::memmem;
use percent_encoding::percent_decode_str;

use finding::{is_name_of_login, is_name_of_secret};

/// Shorter values are also words of ordinary messages.
const MIN_SECRET: usize = 6;
const MIN_SETTING: usize = 12;
/// A message or an excerpt may end within a secret. A shorter piece stays.
const MIN_PIECE: usize = 4;

#[derive(Clone, Debug, Default)]
pub(crate) struct Secrets {
    /// The longest comes first, since it may contain another.
    values: BTreeSet<Value>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Value {
    length: Reverse<usize>,
    text: String,
    /// True for a value that only may be a secret. Messages and files keep it.
    is_setting: bool,
    name: String,
}

impl Value {
    /// Its places in some bytes. A URL or a string of JSON may have escaped any of its characters.
    fn find_in(&self, bytes: &[u8]) -> Vec<Range<usize>> {
        let plain_parts = self.text.split(|letter: char| !letter.is_ascii_alphanumeric());
        let longest = plain_parts.max_by_key(|part| part.len()).unwrap_or_default();
        let mut found = Vec::new();
        if memmem::find(bytes, longest.as_bytes()).is_none() {
            return found;
        }

        let mut start = 0;
        while start < bytes.len() {
            let end = self.text.chars().try_fold(start, |at, letter| Some(at + spelled_length(letter, &bytes[at..])?));
            found.extend(end.map(|end| start..end));
            start = end.unwrap_or(start + 1);
        }
        found
    }
}

/// The length of a character at the beginning of the bytes, as it is or with an escape.
fn spelled_length(letter: char, bytes: &[u8]) -> Option<usize> {
    let mut buffer = [0; 4];
    let plain = letter.encode_utf8(&mut buffer).as_bytes();

    let escape = match bytes {
        _ if letter.is_ascii_alphanumeric() => String::new(),
        [b'%', ..] => plain.iter().map(|byte| format!("%{byte:02x}")).collect(),
        [b'\\', b'u', ..] => letter.encode_utf16(&mut [0; 2]).iter().map(|unit| format!("\\u{unit:04x}")).collect(),
        [b'\\', ..] => format!("\\{letter}"),
        [b'+', ..] if letter == ' ' => "+".to_owned(),
        _ => String::new(),
    };
    if !escape.is_empty()
        && bytes.get(..escape.len()).is_some_and(|start| start.eq_ignore_ascii_case(escape.as_bytes()))
    {
        return Some(escape.len());
    }
    bytes.starts_with(plain).then_some(plain.len())
}

impl Secrets {
    /// Adds each line of a secret, as it is and in Base64.
    pub(crate) fn add(&mut self, name: &str, secret: &str) {
        for line in secret.lines().filter(|line| line.len() >= MIN_SECRET) {
            self.insert(name, line.to_owned(), false);
            in_base64(line).into_iter().for_each(|text| self.insert(name, text, false));
        }
    }

    /// Adds the value if the name says that it is a secret, and any secret within it.
    pub(crate) fn add_variable(&mut self, name: &str, value: &str) {
        if is_name_of_secret(name) {
            self.add(name, value);
        }
        // It is `USER:PASSWORD`, `USER/PASSWORD` or `Bearer TOKEN`.
        if is_name_of_login(name)
            && let Some((_, secret)) = value.split_once([':', '/', ' '])
        {
            self.add(name, secret);
        }
        self.add_within(value);
    }

    /// Adds the secrets within any text: a command line, a script, a file of settings, a URL or a connection string.
    pub(crate) fn add_within(&mut self, text: &str) {
        for (name, value) in finding::secrets_in(text) {
            self.add(name, value);
            self.add(name, &percent_decode_str(value).decode_utf8_lossy());
        }
    }

    /// Like [`Secrets::add_variable`], for a variable that the user may have filled with a secret under any name.
    pub(crate) fn add_setting(&mut self, name: &str, value: &str) {
        self.add_variable(name, value);
        if !value.starts_with('/') {
            let lines = value.lines().filter(|line| line.len() >= MIN_SETTING);
            lines.for_each(|line| self.insert(name, line.to_owned(), true));
        }
    }

    pub(crate) fn add_command(&mut self, command: &[String]) {
        command.iter().for_each(|word| self.add_within(word));
        for [option, value] in command.array_windows() {
            if option.starts_with('-') && is_name_of_secret(option) && finding::is_value(value) && !option.contains('=')
            {
                self.add(option.trim_start_matches('-'), value);
            }
        }
    }

    fn insert(&mut self, name: &str, text: String, is_setting: bool) {
        self.values.insert(Value { length: Reverse(text.len()), text, is_setting, name: name.to_owned() });
    }

    /// Forgets the values that are part of a text which everybody knows.
    pub(crate) fn forget_parts_of(&mut self, public: &str) {
        self.values.retain(|value| !public.contains(&value.text));
    }

    /// Replaces each value by `$NAME`.
    pub(crate) fn mask<'a>(&self, text: &'a str) -> Cow<'a, str> {
        let mut text = Cow::Borrowed(text);
        for value in &self.values {
            for place in value.find_in(text.as_bytes()).into_iter().rev() {
                text.to_mut().replace_range(place, &format!("${}", value.name));
            }
        }
        text
    }

    /// The name of a secret that a command has after `=`, after `:`, or after an option.
    pub(crate) fn given_in(&self, command: &[String]) -> Option<&str> {
        let line = command.join(" ");
        let is_given = |place: &Range<usize>| {
            let before = &line[..place.start];
            let option = before.split_whitespace().next_back().unwrap_or_default();
            before.ends_with(['=', ':']) || option.starts_with('-') && (before.ends_with(' ') || option == "-p")
        };
        let value = self.certain().find(|value| value.find_in(line.as_bytes()).iter().any(is_given))?;
        Some(&value.name)
    }

    fn certain(&self) -> impl Iterator<Item = &Value> {
        self.values.iter().filter(|value| !value.is_setting)
    }

    /// Masks a text that a decoder has made of masked bytes. It may have undone a compression.
    pub(crate) fn mask_decoded(&self, text: &mut String) {
        for value in self.certain() {
            for place in value.find_in(text.as_bytes()) {
                text.replace_range(place.clone(), &"*".repeat(place.len()));
            }
        }
    }

    /// Overwrites each secret with stars, so that the lengths within a protocol stay right.
    pub(crate) fn mask_bytes<'a>(&self, all: impl Iterator<Item = &'a mut [u8]>) {
        let secrets = Vec::from_iter(self.certain().map(|value| value.text.as_bytes()));
        let pieces = BTreeSet::from_iter(secrets.iter().flat_map(|secret| secret.windows(MIN_PIECE)));

        for bytes in all {
            for value in self.certain() {
                value.find_in(bytes).into_iter().for_each(|place| bytes[place].fill(b'*'));
            }

            let mut edges = bytes.windows(MIN_PIECE);
            if [edges.next(), edges.next_back()].into_iter().flatten().any(|edge| pieces.contains(edge)) {
                secrets.iter().for_each(|secret| mask_edges(bytes, secret));
            }
        }
    }
}

/// Overwrites the beginning of a secret at the end of the bytes, and its end at their beginning.
fn mask_edges(bytes: &mut [u8], secret: &[u8]) {
    for length in (MIN_PIECE..secret.len().min(bytes.len() + 1)).rev() {
        if bytes.ends_with(&secret[..length]) {
            let start = bytes.len() - length;
            bytes[start..].fill(b'*');
        }
        if bytes.starts_with(&secret[secret.len() - length..]) {
            bytes[..length].fill(b'*');
        }
    }
}

/// A secret may begin at any byte of a group of three, as after the user in a header `Authorization`. The digits that it
/// shares with its neighbours are left out.
fn in_base64(secret: &str) -> Vec<String> {
    let mut all = Vec::new();
    for before in 0..3_usize {
        let bytes = [&[0; 2][..before], secret.as_bytes()].concat();
        let own_digits = (8 * before).div_ceil(6)..8 * bytes.len() / 6;
        all.extend(
            [STANDARD_NO_PAD, URL_SAFE_NO_PAD].map(|alphabet| alphabet.encode(&bytes)[own_digits.clone()].to_owned()),
        );
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    fn masked(secrets: &Secrets, text: &str) -> String {
        let mut bytes = text.as_bytes().to_vec();
        secrets.mask_bytes([&mut bytes[..]].into_iter());
        String::from_utf8(bytes).unwrap()
    }

    #[test]
    fn secrets_are_masked_and_ordinary_words_stay() {
        let mut secrets = Secrets::default();
        let variables = [
            ("POSTGRES_PASSWORD", "postgres"),
            ("API_KEY", "/k3$y+"),
            ("URL", "db://u:p%40ssw0rd@db"),
            ("DSN", "host=db password=in-a-dsn"),
            ("CONNECTION", "Password=comes-first;Server=db"),
            ("MYSQL", "app:of-go-driver@tcp(db:3306)/app"),
            ("NEO4J_AUTH", "neo4j/after-a-slash"),
            ("MODE", "production"),
            ("DATA", "/var/lib/postgresql"),
            ("TOKEN_FILE", "/run/secrets/token"),
        ];
        variables.into_iter().for_each(|(name, value)| secrets.add_setting(name, value));
        secrets.forget_parts_of("postgres:16");

        assert_eq!(secrets.mask("db://u:p%40ssw0rd@db with /k3$y+"), "$URL with $API_KEY");
        assert_eq!(secrets.mask("p@ssw0rd or in-a-dsn"), "$PASSWORD or $password");
        assert_eq!(secrets.mask("comes-first or of-go-driver"), "$Password or $PASSWORD");
        assert_eq!(secrets.mask("after-a-slash"), "$NEO4J_AUTH");
        let ordinary = "production in /var/lib/postgresql, with /run/secrets/token";
        assert_eq!(secrets.mask(ordinary), ordinary);
    }

    #[test]
    fn arguments_are_secrets_by_their_names() {
        let mut secrets = Secrets::default();
        let command = ["sh", "-c", "serve --requirepass 'first one' --keyspace-hits --verbose", "--token=second"];
        secrets.add_command(&command.map(str::to_owned));

        assert_eq!(secrets.mask("first one, second, --verbose"), "$requirepass, $token, --verbose");
    }

    #[test]
    fn a_request_shows_no_encoding_of_a_secret() {
        let mut secrets = Secrets::default();
        secrets.add("S", "a \"b\"/c&d");

        assert_eq!(masked(&secrets, "?s=a+%22b%22%2Fc%26d "), "?s=***************** ");
        assert_eq!(masked(&secrets, r#"{"s":"a \"b\"/c&d"}"#), r#"{"s":"***********"}"#);
        for escaped in ["a%20%22b%22%2fc%26d", "a+\"b\"/c&d", r#"a \"b\"\/c\u0026d"#] {
            assert_eq!(masked(&secrets, escaped), "*".repeat(escaped.len()));
        }
        for user in ["u:", "us:", "use:"] {
            let header = STANDARD_NO_PAD.encode(format!("{user}a \"b\"/c&d"));
            assert!(masked(&secrets, &header).contains("***********"), "{header}");
        }
    }

    #[test]
    fn a_command_gives_a_secret_only_as_a_value() {
        let mut secrets = Secrets::default();
        secrets.add("S", "example");
        let given_in = |line: &str| secrets.given_in(&shlex::split(line).unwrap());

        for line in ["curl -u app:example", "redis-cli -a example", "mysql -pexample", "env PASS=example pytest"] {
            assert_eq!(given_in(line), Some("S"), "{line}");
        }
        assert_eq!(given_in("pytest -q tests/example example"), None);
    }

    #[test]
    fn a_secret_that_is_cut_stays_hidden() {
        let mut secrets = Secrets::default();
        secrets.add("S", "correct-horse");

        assert_eq!(masked(&secrets, "token=correct-"), "token=********");
        assert_eq!(masked(&secrets, "horse&more"), "*****&more");
    }
}
