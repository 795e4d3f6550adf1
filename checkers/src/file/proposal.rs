//! Proposes a mapping for a file. It chooses the model as a check would, and runs no checker.

use std::path::Path;
use std::time::Instant;

use super::judge::Prepared;
use super::{CheckError, CheckOptions, Request, stores};
use crate::History;
use crate::history::{Account, OpenQuestion};
use crate::model::ModelName;

/// The text of the mapping under which [`check_file`](super::check_file) reads a file with these options.
pub fn propose(file: &Path, options: &CheckOptions) -> Result<String, CheckError> {
    let request = Request::new(options)?;
    let id = request.needs_no_processes().then(|| id_of_overlapping_calls(&request, file)).flatten();
    of(&request.renaming(&Vec::from_iter(id.map(|id| (id, "process".to_owned())))), file)
}

fn id_of_overlapping_calls(request: &Request, file: &Path) -> Option<String> {
    let options = request.reading(Instant::now());
    let is_malformed = super::source::is_repeatable(file) && request.reader().history(file, &options).is_err();
    is_malformed.then(|| request.reader().id_of_operations(file, &options))?
}

pub(super) fn of(request: &Request, file: &Path) -> Result<String, CheckError> {
    let options = request.reading(Instant::now());
    Ok(request.reader().propose(file, &options, &|history, account| questions(request, history, account))?)
}

fn questions(request: &Request, history: History, account: &mut Account) -> Vec<OpenQuestion> {
    let (request, history) = request.fitted(history, account);
    let mut questions = request.questions(account);
    let mut model = request.options.model.as_deref();
    let initial = request.options.initial.as_ref();
    let mut missing = None;

    if request.options.model_program.is_none()
        && let Ok(Prepared { history, question, .. }) = request.prepare(history)
    {
        request.add_unused_parts(&mut questions, account, &history, &question);
        if question.subject.model_kind().is_some() {
            model = Some(question.subject.name());
        }
        if initial.is_none() && question.subject.name() == ModelName::Store.name() {
            missing = stores::blank(&history);
        }
    }
    account.propose_model(model, initial, missing);
    questions
}
