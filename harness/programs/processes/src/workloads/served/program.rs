//! A process of the client program that draws operations and judges histories. It runs without a cluster.

use std::process::Command;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde_json::Value as Json;
use shakedown_results::visible;

use super::Rules;
use crate::error::{Error, ProtocolError};
use crate::protocol::bodies;
use crate::protocol::dialogue::Dialogue;

const PATIENCE: Duration = Duration::from_secs(30);

/// The parts of a system file that its own workload needs.
pub(crate) trait SystemFile: Send + Sync {
    fn rules(&self) -> Option<&Rules>;

    /// The command line of the client program, and its first request.
    fn client(&self, mode: &str) -> (&[String], Json);

    /// Fills in the placeholders of a command that runs outside the cluster.
    fn command(&self, mode: &str, words: &[String]) -> Result<Command, Error>;
}

pub(crate) struct Program {
    pub file: Arc<dyn SystemFile>,
    mode: String,
    /// `None` until the first question.
    dialogue: Mutex<Option<Dialogue>>,
    /// All processes of a campaign share it, since a plan is drawn before its run.
    pub mistake: Arc<OnceLock<String>>,
}

impl Program {
    pub(crate) fn new(file: Arc<dyn SystemFile>, mode: &str, mistake: Arc<OnceLock<String>>) -> Program {
        Program { file, mode: mode.to_owned(), dialogue: Mutex::default(), mistake }
    }

    /// Starts any command of the system file.
    pub(crate) fn start(&self, words: &[String]) -> Result<Dialogue, Error> {
        let mut command = self.file.command(&self.mode, words)?;
        Dialogue::with(&mut command)
            .map_err(|source| Error::Step { step: format!("`{}` did not start", words[0]), source })
    }

    /// Returns `None` after a mistake of the program, which ends the campaign.
    pub(crate) fn ask<A: DeserializeOwned>(&self, requests: &[Json]) -> Option<Vec<A>> {
        if self.mistake.get().is_some() {
            return None;
        }
        self.try_to_ask(requests).map_err(|mistake| self.mistake.set(mistake.to_string())).ok()
    }

    /// After an error, the next question starts another process.
    pub(crate) fn try_to_ask<A: DeserializeOwned>(&self, requests: &[Json]) -> Result<Vec<A>, Error> {
        let mut idle = self.dialogue.lock().unwrap_or_else(PoisonError::into_inner);
        let mut dialogue = idle.take().map_or_else(|| self.greet(), Ok)?;
        let answers = exchange(&mut dialogue, requests)?;
        *idle = Some(dialogue);
        Ok(answers)
    }

    fn greet(&self) -> Result<Dialogue, Error> {
        let (words, init) = self.file.client(&self.mode);
        let mut dialogue = self.start(words)?;
        let greeted = exchange::<Json>(&mut dialogue, &[init]);
        greeted.map_err(|mistake| {
            mistake.reworded(|mistake| format!("{mistake}. To draw and to judge, it must start without a server"))
        })?;
        Ok(dialogue)
    }
}

fn exchange<A: DeserializeOwned>(dialogue: &mut Dialogue, requests: &[Json]) -> Result<Vec<A>, ProtocolError> {
    let line = |(request, id): (&Json, u64)| {
        let mut request = request.clone();
        request["msg_id"] = id.into();
        request.to_string()
    };
    let lines: Vec<String> = requests.iter().zip(1..).map(line).collect();

    let mut answers = Vec::new();
    let asked = dialogue.exchange(&lines, PATIENCE, &mut |line| {
        let quote = |problem| format!("answered `{:.200}`: {problem}", String::from_utf8_lossy(line));
        let answer = read(&requests[answers.len()], line).map_err(|problem| problem.reworded(quote))?;
        answers.push(answer);
        Ok(())
    });

    match asked {
        Ok(()) => Ok(answers),
        Err(problem) => {
            let request = &lines[answers.len().min(lines.len() - 1)];
            Err(problem
                .reworded(|problem| visible(&format!("the client {problem}. The request began with {request:.120}"))))
        }
    }
}

fn read<A: DeserializeOwned>(request: &Json, line: &[u8]) -> Result<A, ProtocolError> {
    let reply: Json = serde_json::from_slice(line).map_err(|_| ProtocolError::NotJson)?;
    bodies::check_type(request, &reply)?;
    A::deserialize(reply).map_err(|error| ProtocolError::WrongOutput(error.to_string()))
}
