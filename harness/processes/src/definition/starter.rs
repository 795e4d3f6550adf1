//! The files that `shakedown new` writes: a system file, a client, and a small server.

use crate::definition::{check_name, position};

/// The languages in which a client can be written out.
pub const LANGUAGES: [&str; 3] = ["python", "go", "javascript"];

/// For each language: the extension, the words that run a file, the client and the server.
const TEMPLATES: [[&str; 4]; 3] = [
    ["py", r#""python3""#, include_str!("../../templates/client.py"), include_str!("../../templates/server.py")],
    ["go", r#""go", "run""#, include_str!("../../templates/client.go"), include_str!("../../templates/server.go")],
    ["js", r#""node""#, include_str!("../../templates/client.js"), include_str!("../../templates/server.js")],
];

/// The names and contents of the files, the system file first.
///
/// # Errors
/// If the name or the language is invalid.
pub fn starter_files(name: &str, language: &str) -> Result<[(String, String); 3], String> {
    check_name(name)?;
    let [extension, runs, client, server] = TEMPLATES[position("language", language, &LANGUAGES)?];
    let command = |program| format!(r#"{runs}, "{{here}}/{program}.{extension}""#);
    let system = include_str!("../../templates/system.toml");
    Ok([
        (
            format!("{name}.toml"),
            system.replace("@SERVER@", &command("server")).replace("@CLIENT@", &command("client")),
        ),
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

    let [runs, name, model] = MODELS[position("language", language, &LANGUAGES)?];
    let files = [(name, model), ("history.jsonl", include_str!("../../templates/history.jsonl"))];
    Ok((runs, files.map(|(name, content)| (name.to_owned(), content.to_owned()))))
}

/// A ticket shop over PostgreSQL with a test of its own rules. The system file comes first.
pub fn starter_service(name: &str) -> Result<[File; 4], String> {
    check_name(name)?;
    let files = [
        (&*format!("{name}.toml"), include_str!("../../templates/shop.toml")),
        ("client.py", include_str!("../../templates/shop_client.py")),
        ("shop.py", include_str!("../../templates/shop.py")),
        ("migrations/1_tickets.sql", "CREATE TABLE tickets (id bigint PRIMARY KEY, show int NOT NULL);\n"),
    ];
    Ok(files.map(|(name, content)| (name.to_owned(), content.to_owned())))
}
