//! The statements that a database or a cache received before the failure, with concurrent connections side by side.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use shakedown_checkers::sorting::SharedSort;

use super::scene::Scene;
use crate::record::traffic::{LOCK_WAIT, Message, Part};
use crate::text::{seconds, visible};

/// The number of cells that are kept.
const MAX_CELLS: usize = 80;

/// A statement, or its later result.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Cell {
    /// The time on the server.
    at: u64,
    /// Example: `c104, n1 to db`.
    pub connection: String,
    /// Empty for the result of a statement that had to wait.
    pub statement: String,
    pub result: String,
    /// A wait, or the loss of the answer.
    pub remark: String,
}

/// The cells of a transaction, or of a single statement outside any.
#[derive(Default)]
struct Transaction {
    cells: Vec<Cell>,
    is_of_proof: bool,
}

/// The cells of the transactions nearest to the failure, in order of time, and the number of all others.
pub(crate) fn collect(scene: &Scene<'_>) -> (Vec<Cell>, usize) {
    let mut transactions = transactions(scene);
    let total: usize = transactions.iter().map(|transaction| transaction.cells.len()).sum();
    let proofs_began = scene.proofs.iter().map(|proof| proof.from).min().unwrap_or(0);
    transactions.retain(|transaction| transaction.cells.iter().any(|cell| cell.at >= proofs_began));

    let priority = |Transaction { cells, is_of_proof }: &Transaction| {
        let began = cells[0].at;
        let ended = cells[cells.len() - 1].at;
        // The driver of a pooled connection hides for which operation a statement is sent.
        let overlaps = scene.proofs.iter().any(|proof| proof.from <= ended && proof.to.is_none_or(|to| began <= to));
        (*is_of_proof, overlaps, ended)
    };
    // The most relevant transactions come last, and only the last cells are kept.
    transactions.shared_sort_by_key(priority);
    let mut cells: Vec<Cell> = transactions.into_iter().flat_map(|transaction| transaction.cells).collect();
    cells.drain(..cells.len().saturating_sub(MAX_CELLS));

    // A statement that has waited continues after the one that released the lock.
    cells.shared_sort_by_key(|cell| (cell.at, cell.statement.is_empty()));
    let left_out = total - cells.len();
    (cells, left_out)
}

fn transactions(scene: &Scene<'_>) -> Vec<Transaction> {
    // By server, connection and statement: the request, and the server's messages.
    let mut exchanges: BTreeMap<_, (Option<&Message>, Vec<&Message>)> = BTreeMap::new();
    for message in scene.traffic.messages.iter().filter(|message| !message.is_overhead && message.sent <= scene.end) {
        let Some(step) = message.session else { continue };
        let server = if step.part == Part::Request { &message.to } else { &message.from };
        let (request, answers) = exchanges.entry((server, step.connection, step.statement)).or_default();
        match step.part {
            Part::Request => *request = message.arrived.is_some_and(|at| at <= scene.end).then_some(message),
            _ => answers.push(message),
        }
    }
    let (mut transactions, mut open) = (Vec::<Transaction>::new(), None);
    for ((server, connection, _), (request, answers)) in exchanges {
        let mut transaction = transactions.pop_if(|_| open == Some((server, connection))).unwrap_or_default();
        transaction.cells.extend(cells(scene, request, &answers));
        transaction.is_of_proof |= request.is_some_and(|request| scene.proof(request.operation).is_some());
        let last = answers.last().and_then(|answer| answer.session).map(|step| step.part);
        open = (last == Some(Part::Response { in_transaction: true })).then_some((server, connection));
        transactions.extend((!transaction.cells.is_empty()).then_some(transaction));
    }
    transactions
}

/// One cell for a statement that is answered at once. Otherwise, the result gets a cell of its own.
fn cells(scene: &Scene<'_>, request: Option<&Message>, answers: &[&Message]) -> Vec<Cell> {
    let response = answers.iter().find(|answer| answer.session.is_some_and(|step| step.answers().is_some()));
    let result_cell = |answer: &Message| Cell {
        at: answer.sent,
        connection: connection(answer, &answer.to, &answer.from),
        statement: String::new(),
        result: answer.label.to_string(),
        remark: if answer.arrived.is_none() { "the answer is lost".to_owned() } else { String::new() },
    };
    let mut cells: Vec<Cell> = answers.iter().map(|answer| result_cell(answer)).collect();

    // A request that never arrived gets no cell.
    let Some((request, at)) = request.and_then(|request| Some((request, request.arrived?))) else { return cells };
    let statement = request.label.to_string();
    match cells.last_mut().filter(|last| response.is_some() && last.at == at) {
        Some(last) => last.statement = statement,
        None => {
            let wait = lock_wait(scene, request, at..response.map_or(u64::MAX, |response| response.sent));
            let remark = wait.unwrap_or_else(|| if response.is_some() { "waits" } else { "no answer" }.to_owned());
            let connection = connection(request, &request.from, &request.to);
            let position = cells.partition_point(|cell| cell.at < at);
            cells.insert(position, Cell { at, connection, statement, result: String::new(), remark });
        }
    }
    cells
}

fn connection(message: &Message, client: &str, server: &str) -> String {
    format!("c{}, {client} to {server}", message.session.map_or(0, |step| step.name()))
}

fn lock_wait(scene: &Scene<'_>, request: &Message, during: std::ops::Range<u64>) -> Option<String> {
    let backend = u64::from(request.session?.backend?);
    let later = &scene.trace[scene.trace.partition_point(|line| line.time < during.start)..];
    let mut waits = later.iter().take_while(|line| line.time < during.end).filter(|line| line.event == LOCK_WAIT);
    let wait = waits.find(|line| line.node == request.to && line.number("connection") == Some(backend))?;
    Some(format!("waits for {} behind {}", wait.text("lock")?, wait.text("behind")?))
}

/// The cells in the order of their times, from left to right and then downwards.
pub(crate) struct Table {
    pub rows: Vec<Vec<Option<Cell>>>,
    pub left_out: usize,
}

impl Cell {
    pub(crate) fn time(&self) -> String {
        seconds(self.at)
    }
}

/// Gives each connection the first column that is free from its first cell to its last one. Only that first cell keeps
/// the name of the connection.
pub(crate) fn table(cells: &[Cell], left_out: usize) -> Table {
    let cells = &cells[..cells.len().min(MAX_CELLS)];
    let mut occupants: Vec<&str> = Vec::new();
    let mut rows: Vec<Vec<Option<Cell>>> = Vec::new();
    for (position, cell) in cells.iter().enumerate() {
        let own = occupants.iter().position(|occupant| *occupant == cell.connection);
        let is_done = |occupant: &&str| cells[position..].iter().all(|later| later.connection != *occupant);
        let column = own.or_else(|| occupants.iter().position(is_done)).unwrap_or(occupants.len());
        occupants.resize(occupants.len().max(column + 1), "");
        occupants[column] = &cell.connection;
        let mut row = rows.pop_if(|row| row.len() <= column).unwrap_or_default();
        row.resize(column, None);
        row.push(Some(Cell {
            at: cell.at,
            connection: if own.is_some() { String::new() } else { visible(&cell.connection) },
            statement: visible(&cell.statement),
            // `COMMIT` is answered with `COMMIT`.
            result: if cell.result == cell.statement { String::new() } else { visible(&cell.result) },
            remark: visible(&cell.remark),
        }));
        rows.push(row);
    }
    rows.iter_mut().for_each(|row| row.resize(occupants.len(), None));
    Table { rows, left_out }
}
