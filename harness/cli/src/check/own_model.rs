//! `--model-command`: starts a model in any language, and reports its mistakes.

use std::error::Error;

use shakedown_checkers::History;
use shakedown_checkers::check::Question;
use shakedown_checkers::file::internal::{ModelProgram, StartedModel};
use shakedown_processes::{Dialogue, own_model};

use crate::output::CliError;

#[derive(Debug)]
pub(super) struct ModelCommand(pub String);

impl ModelProgram for ModelCommand {
    fn start(&self, history: History) -> Result<StartedModel, Box<dyn Error>> {
        let ModelCommand(command) = self;
        let dialogue =
            Dialogue::start(command).map_err(|error| format!("the model `{command}` did not start: {error}"))?;
        let (model, history) = own_model(dialogue, history)?;
        Ok(StartedModel { model, history })
    }
}

/// Fails if the model of a question has failed, or contradicts itself.
pub(super) fn confirm(question: &Question) -> Result<(), CliError> {
    question.external.iter().try_for_each(|model| model.confirm()).map_err(CliError::from)
}
