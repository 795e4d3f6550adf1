//! `--model-command`: starts a model in any language, and reports its mistakes.

use std::sync::Arc;

use shakedown_checkers::History;
use shakedown_checkers::check::QuestionSpec;
use shakedown_checkers::model::External;
use shakedown_processes::{Dialogue, own_model};

use crate::output::CliError;

/// Starts the model, and returns the history as the model sees it.
pub(super) fn start(command: &str, history: History) -> Result<(Arc<External>, History), CliError> {
    let dialogue = Dialogue::start(command).map_err(|error| format!("the model `{command}` did not start: {error}"))?;
    Ok(own_model(dialogue, history)?)
}

/// Fails if the model of a question has failed, or contradicts itself.
pub(super) fn confirm(question: &QuestionSpec) -> Result<(), CliError> {
    question.external.iter().try_for_each(|model| model.confirm()).map_err(CliError::from)
}
