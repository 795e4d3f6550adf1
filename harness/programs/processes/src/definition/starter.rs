//! The files that `shakedown new` writes: a system file, a client, and a small server.

use std::path::PathBuf;

use crate::definition::placeholders::without_placeholders;
use crate::definition::test_commands::{THEN, name_of_test};
use crate::definition::{check_name, position};
use crate::error::DefinitionError;

/// The languages in which a client can be written out.
pub const LANGUAGES: [&str; 3] = ["python", "go", "javascript"];

struct Template {
    extension: &'static str,
    /// The words that run `@PROGRAM@`.
    start: &'static str,
    setup: &'static str,
    client: &'static str,
    server: &'static str,
}

const NO_SETUP: &str = r#"# setup = [["my-store", "init", "{dir}"]]"#;

/// `go run` would link a program at each of its starts.
const GO_SETUP: &str = r#"setup = [
    ["go", "build", "-o", "{here}/.build/server", "{here}/server.go"],
    ["go", "build", "-o", "{here}/.build/client", "{here}/client.go"],
]"#;

/// In the order of [`LANGUAGES`].
const TEMPLATES: [Template; LANGUAGES.len()] = [
    Template {
        extension: "py",
        start: r#""python3", "{here}/@PROGRAM@.py""#,
        setup: NO_SETUP,
        client: include_str!("../../templates/client.py"),
        server: include_str!("../../templates/server.py"),
    },
    Template {
        extension: "go",
        start: r#""{here}/.build/@PROGRAM@""#,
        setup: GO_SETUP,
        client: include_str!("../../templates/client.go"),
        server: include_str!("../../templates/server.go"),
    },
    Template {
        extension: "js",
        start: r#""node", "{here}/@PROGRAM@.js""#,
        setup: NO_SETUP,
        client: include_str!("../../templates/client.js"),
        server: include_str!("../../templates/server.js"),
    },
];

/// The names and contents of the files, the system file first.
///
/// # Errors
/// If the name or the language is invalid.
pub fn starter_files(name: &str, language: &str) -> Result<[(String, String); 3], String> {
    check_name(name).map_err(|error| error.to_string())?;
    let language = position("language", language, &LANGUAGES).map_err(|error| error.to_string())?;

    let Template { extension, start, setup, client, server } = TEMPLATES[language];
    let system = include_str!("../../templates/system.toml")
        .replace("@SERVER@", &start.replace("@PROGRAM@", "server"))
        .replace("@CLIENT@", &start.replace("@PROGRAM@", "client"))
        .replace("@SETUP@", setup);

    Ok([
        (format!("{name}.toml"), system),
        (format!("client.{extension}"), client.to_owned()),
        (format!("server.{extension}"), server.to_owned()),
    ])
}

/// A name and a content.
type File = (String, String);

/// The words that run a model for `check --model-command`, that model, and a history.
pub fn starter_model(language: &str) -> Result<(&'static str, [File; 2]), String> {
    const MODELS: [[&str; 3]; 3] = [
        ["python3", "model.py", include_str!("../../templates/model.py")],
        ["go run", "model.go", include_str!("../../templates/model.go")],
        ["node", "model.js", include_str!("../../templates/model.js")],
    ];

    let language = position("language", language, &LANGUAGES).map_err(|error| error.to_string())?;
    let [runs, name, model] = MODELS[language];
    let files = [(name, model), ("history.jsonl", include_str!("../../templates/history.jsonl"))];
    Ok((runs, files.map(|(name, content)| (name.to_owned(), content.to_owned()))))
}

/// A bank with a suite of ordinary tests. The system file comes first.
pub fn starter_tests(name: &str) -> Result<[File; 3], DefinitionError> {
    check_name(name)?;
    let files = [
        (&*format!("{name}.toml"), include_str!("../../templates/bank.toml")),
        ("bank.py", include_str!("../../templates/bank.py")),
        ("test_bank.py", include_str!("../../templates/test_bank.py")),
    ];
    Ok(files.map(|(name, content)| (name.to_owned(), content.to_owned())))
}

/// A system file for the services of a Compose file. Without a command, its `[tests]` are a comment.
pub fn starter_compose(compose: &[PathBuf], command: &[String]) -> File {
    // A string of JSON is also one of TOML.
    let text = |word: &str| serde_json::json!(word).to_string();
    let table = |name: &str, words: &[String], keys: &str| {
        let run = Vec::from_iter(words.iter().map(|word| text(&without_placeholders(word)))).join(", ");
        let key = if name.contains('.') { text(name) } else { name.to_owned() };
        format!("[tests.{key}]\nrun = [{run}]\n{keys}\ntimeout_ms = 300000")
    };

    let files = Vec::from_iter(compose.iter().map(|file| text(&file.to_string_lossy()))).join(", ");
    let mut commands = Vec::from_iter(command.split(|word| word == THEN).filter(|words| !words.is_empty()));
    let repeated = match commands.pop() {
        Some(words) => table(name_of_test(&words[0]), words, "may_fail = true"),
        None => format!("# {}", table("pytest", &["pytest".to_owned()], "may_fail = true").replace('\n', "\n# ")),
    };
    let first = (1..).zip(commands).map(|(nth, words)| table(&format!("first-{nth}"), words, "when = \"first\""));
    let tests = Vec::from_iter(first.chain([repeated])).join("\n\n");

    let (start, end) = include_str!("../../templates/compose.toml").split_once("@TESTS@").expect("it has the mark");
    ("shakedown.toml".to_owned(), format!("{}{tests}{end}", start.replace("@COMPOSE@", &format!("[{files}]"))))
}

/// A ticket shop over PostgreSQL with a test of its own rules. The system file comes first.
pub fn starter_service(name: &str) -> Result<[File; 4], String> {
    check_name(name).map_err(|error| error.to_string())?;
    let files = [
        (&*format!("{name}.toml"), include_str!("../../templates/shop.toml")),
        ("client.py", include_str!("../../templates/shop_client.py")),
        ("shop.py", include_str!("../../templates/shop.py")),
        ("migrations/1_tickets.sql", "CREATE TABLE tickets (id bigint PRIMARY KEY, show int NOT NULL);\n"),
    ];
    Ok(files.map(|(name, content)| (name.to_owned(), content.to_owned())))
}
