//! Runs SQL scripts on a template.

use std::io;

use shakedown_simulator::stand_ins::migrations::Script;

use super::wire;
use crate::servers::template::Setup;

/// Runs the script on a connection of its own.
pub(crate) fn run(script: &Script, server: &mut Setup, user: &str, database: &str) -> io::Result<()> {
    let failed = |problem: String| io::Error::other(format!("{} failed{problem}", script.source));
    let startup = wire::startup(&[("user", user), ("database", database), ("default_transaction_read_only", "off")]);
    let input = [startup, wire::query(&script.sql), wire::terminate()].concat();
    let output = server.exchange(&input).map_err(|error| failed(format!(": {error}")))?;

    // Each `ReadyForQuery` (`Z`) has a transaction status: one follows the startup, one the script. `I` means that no
    // transaction is open.
    let mut statuses = Vec::new();
    for (kind, body) in wire::messages(&output, &mut 0) {
        match kind {
            b'E' => return Err(failed(describe(script, body))),
            b'G' => return Err(failed(": `COPY … FROM STDIN` gets no data here; use `INSERT`".to_owned())),
            b'Z' => statuses.extend_from_slice(body),
            _ => {}
        }
    }
    match statuses[..] {
        [_, b'I'] => Ok(()),
        [_, _] => Err(failed(": it begins a transaction, and does not commit it".to_owned())),
        _ => Err(failed(": the server closed the connection".to_owned())),
    }
}

/// The line and the message of an `ErrorResponse`.
fn describe(script: &Script, error: &[u8]) -> String {
    let position = wire::field(error, b'P').and_then(|position| position.parse::<usize>().ok());
    let line = |position: usize| script.sql.chars().take(position.saturating_sub(1)).filter(|c| *c == '\n').count();
    let place = position.map(|position| format!(" at line {}", line(position) + 1)).unwrap_or_default();
    let [message, code] = b"MC".map(|code| wire::field(error, code).unwrap_or_default());
    let details = b"DH".iter().filter_map(|code| wire::field(error, *code));
    let details = details.chain((code == "25001").then(|| "Give this statement a file of its own.".to_owned()));
    details.fold(format!("{place}: {message} ({code})"), |text, detail| format!("{text} {detail}"))
}
