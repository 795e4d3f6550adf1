//! Finds secrets in a text of any syntax. One rule serves scripts, JSON, INI and connection strings alike: a secret is the
//! value after a name such as `password`. Only the password of a URL has no name.

/// The parts of the name of a variable or an option that has a secret, and the endings of one that only says where it is.
const OF_SECRETS: [&str; 6] = ["PASS", "PWD", "SECRET", "TOKEN", "KEY", "CREDENTIAL"];
const OF_PLACES: [&str; 3] = ["FILE", "PATH", "DIR"];
const QUOTES: [char; 2] = ['"', '\''];

/// Each secret with its name.
pub(crate) fn secrets_in(text: &str) -> impl Iterator<Item = (&str, &str)> {
    let of_urls = passwords_of_users(text).map(|password| ("PASSWORD", password));
    text.lines().flat_map(named_values).chain(of_urls).filter(|(_, value)| is_value(value))
}

pub(crate) fn is_name_of_secret(name: &str) -> bool {
    let name = name.to_uppercase();
    let is_of_place = OF_PLACES.iter().any(|ending| name.ends_with(ending)) || matches!(&*name, "PWD" | "OLDPWD");
    !is_of_place && OF_SECRETS.iter().any(|part| name.contains(part)) || is_name_of_login(&name)
}

pub(crate) fn is_name_of_login(name: &str) -> bool {
    name.to_uppercase().ends_with("AUTH")
}

/// False for a reference to a variable, a placeholder, a path, and the option that follows a flag.
pub(crate) fn is_value(word: &str) -> bool {
    !word.starts_with(['$', '{', '/', '-'])
}

fn is_in_name(letter: char) -> bool {
    letter.is_alphanumeric() || "_-.".contains(letter)
}

fn named_values(line: &str) -> Vec<(&str, &str)> {
    let mut found = Vec::new();
    let mut rest = line;
    while let Some(start) = rest.find(is_in_name) {
        let (name, after) =
            rest[start..].split_at(rest[start..].find(|letter| !is_in_name(letter)).unwrap_or(rest.len() - start));
        // A line of Redis's settings is `requirepass VALUE`, and one of nginx's `proxy_pass URL;`.
        let needs_no_sign = name.starts_with('-') || rest.len() == line.len() && start == 0 && !after.contains("://");

        if is_name_of_secret(name) {
            found.extend(value_after(after, needs_no_sign).map(|value| (name.trim_start_matches('-'), value)));
        }
        rest = after;
    }
    found
}

fn value_after(text: &str, needs_no_sign: bool) -> Option<&str> {
    let text = text.trim_start_matches(QUOTES).trim_start();
    let text = text.strip_prefix(['=', ':']).or(needs_no_sign.then_some(text))?.trim_start();

    match text.chars().next()? {
        quote if QUOTES.contains(&quote) => text[1..].split(quote).next(),
        _ => text.split(|letter: char| letter.is_whitespace() || ";&,\"'".contains(letter)).next(),
    }
}

/// Those of `scheme://user:password@host`, and of Go's `user:password@tcp(host)`.
fn passwords_of_users(text: &str) -> impl Iterator<Item = &str> {
    let of_mysql = text.contains("@tcp(").then_some(text);
    text.split("://").skip(1).chain(of_mysql).filter_map(|rest| {
        let url = rest.split(char::is_whitespace).next()?;
        Some(url.rsplit_once('@')?.0.split_once(':')?.1)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_found_in_any_syntax() {
        for text in [
            "echo start --requirepass found; exec sleep infinity",
            r#"{"user":"app","password":"found"}"#,
            "[client]\npassword = 'found'",
            "-Xmx1g -Ddb.password=found",
            "port 6379\nrequirepass found",
            "Password=found;Server=db",
            "https://api/?token=found&page=2",
            "app:found@tcp(db:3306)/app",
        ] {
            assert_eq!(Vec::from_iter(secrets_in(text).map(|(_, value)| value)), ["found"], "{text}");
        }
    }

    #[test]
    fn other_words_are_no_secrets() {
        for text in
            ["proxy_pass http://backend;", "echo the password changed", "--token $TOKEN --key /etc/key --keys -v"]
        {
            assert_eq!(secrets_in(text).next(), None, "{text}");
        }
    }
}
