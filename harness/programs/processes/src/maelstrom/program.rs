//! Decides how the program of a node is started, and names the usual reasons why it can't be.

use std::fs::File;
use std::io::Read;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use shakedown_results::visible;

use crate::error::{DefinitionError, Error, MachineError};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Launch {
    Direct,
    /// Java gives a text without `#!` to the shell, so Maelstrom does.
    WithShell,
}

pub(crate) fn inspect(program: &Path) -> Result<Launch, Error> {
    let path = program.display();
    let unreadable = |source| Error::Step { step: format!("{path} can't be read"), source };
    let file = File::open(program).map_err(unreadable)?;
    let mut start = Vec::new();
    (&file).take(256).read_to_end(&mut start).map_err(unreadable)?;

    if file.metadata().map_err(unreadable)?.permissions().mode() & 0o111 == 0 {
        return Err(DefinitionError::Invalid(format!("{path} is not executable: run `chmod +x` on it")).into());
    }

    let text = String::from_utf8_lossy(&start);
    let Some(line) = text.split('\n').next().and_then(|line| line.strip_prefix("#!")) else {
        return Ok(if start.contains(&0) { Launch::Direct } else { Launch::WithShell });
    };
    if line.ends_with('\r') {
        let problem = format!("{path} has the line ends of Windows, which break its first line: save it with LF");
        return Err(DefinitionError::Invalid(problem).into());
    }

    match line.split_whitespace().next() {
        Some(interpreter) if !Path::new(interpreter).exists() => {
            let interpreter = visible(interpreter);
            let problem = format!("{path} names the interpreter {interpreter} in its first line, which does not exist");
            Err(MachineError::MissingProgram(problem).into())
        }
        _ => Ok(Launch::Direct),
    }
}
