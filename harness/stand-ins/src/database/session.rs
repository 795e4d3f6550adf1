//! A session: its settings, and the transaction to which its statements belong.

use std::rc::Rc;
use std::time::Duration;

use super::engine::Engine;
use super::execute::{Done, Execution};
use super::statements::{Isolation, Scope, Statement};
use super::transaction::{Savepoint, Transaction};
use super::values::{Result, Type, Value, fail, unsupported};

pub struct Session {
    pub engine: Rc<Engine>,
    pub number: u64,
    settings: Settings,
    open: Option<Open>,
}

#[derive(Clone, Copy, Default)]
struct Settings {
    /// The isolation level of transactions that do not specify one.
    isolation: Isolation,
    lock_timeout: Option<Duration>,
    statement_timeout: Option<Duration>,
}

/// The transaction that is open.
struct Open {
    transaction: Transaction,
    /// True after `BEGIN`. Otherwise, the transaction is implicit, and `Session::finish` commits it.
    is_block: bool,
    has_failed: bool,
    savepoints: Vec<(String, Savepoint)>,
    /// The session's settings, plus those set for this transaction only.
    settings: Settings,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    Idle,
    InTransaction,
    Failed,
}

/// Settings that are accepted and ignored, because they do not affect results here.
const HARMLESS: [&str; 12] = [
    "application_name",
    "client_encoding",
    "client_min_messages",
    "datestyle",
    "deadlock_timeout",
    "extra_float_digits",
    "idle_in_transaction_session_timeout",
    "intervalstyle",
    "search_path",
    "standard_conforming_strings",
    "synchronous_commit",
    "timezone",
];

fn completed(tag: &str) -> Result<(Done, String)> {
    Ok((Done { rows: Vec::new(), count: 0 }, tag.to_owned()))
}

impl Settings {
    /// Changes a setting, or returns it to its default.
    fn set(&mut self, name: &str, value: Option<&str>) -> Result<()> {
        let timeout = |value: Option<&str>| {
            let text = value.unwrap_or("0");
            // A number without a unit is in milliseconds.
            let text = if text.parse::<u64>().is_ok() { format!("{text} ms") } else { text.to_owned() };
            match Value::parse(&text, Type::Interval)? {
                Value::Whole(time) if time > 0 => Ok(Some(Duration::from_micros(time as u64))),
                _ => Ok(None),
            }
        };
        match name.to_lowercase().as_str() {
            "default_transaction_isolation" => {
                let wanted = value.unwrap_or(Isolation::default().name()).to_lowercase();
                let Some(isolation) = Isolation::ALL.into_iter().find(|isolation| isolation.name() == wanted) else {
                    return fail("22023", format!("invalid value for parameter \"{name}\": \"{wanted}\""));
                };
                self.isolation = isolation;
            }
            "lock_timeout" => self.lock_timeout = timeout(value)?,
            "statement_timeout" => self.statement_timeout = timeout(value)?,
            name if HARMLESS.contains(&name) => {}
            _ => return unsupported(format!("the setting {name}")),
        }
        Ok(())
    }
}

impl Session {
    pub fn new(engine: Rc<Engine>, number: u64) -> Session {
        Session { engine, number, settings: Settings::default(), open: None }
    }

    pub fn status(&self) -> Status {
        match &self.open {
            None => Status::Idle,
            Some(open) if open.has_failed => Status::Failed,
            Some(_) => Status::InTransaction,
        }
    }

    /// Changes a setting, or returns it to its default.
    pub fn set(&mut self, name: &str, value: Option<&str>, scope: Scope) -> Result<()> {
        if let Some(open) = &mut self.open {
            open.settings.set(name, value)?;
        }
        if scope == Scope::Session { self.settings.set(name, value) } else { Ok(()) }
    }

    /// Handles an error: rolls back to the last savepoint, or else the whole transaction. An explicit transaction stays
    /// open, marked as failed.
    pub fn fail(&mut self) {
        self.open.take_if(|open| !open.is_block);
        match &mut self.open {
            Some(Open { transaction, has_failed, savepoints, .. }) => {
                *has_failed = true;
                let savepoint = savepoints.last().map(|(_, savepoint)| *savepoint).unwrap_or_default();
                self.engine.roll_back_to(transaction, savepoint);
            }
            None => self.engine.end(self.number),
        }
    }

    /// Commits the open transaction if it is implicit.
    pub async fn finish(&mut self) -> Result<()> {
        match self.open.take_if(|open| !open.is_block) {
            Some(open) => self.engine.commit(open.transaction).await,
            None => Ok(()),
        }
    }

    /// Executes a statement. Returns its result, and the name of the command with the number of rows.
    pub async fn execute(&mut self, statement: Statement, name: &str, parameters: &[Value]) -> Result<(Done, String)> {
        let has_failed = self.status() == Status::Failed;
        match statement {
            Statement::Begin(isolation) => self.begin_block(isolation),
            Statement::Commit if !has_failed => self.commit().await,
            Statement::Commit | Statement::Rollback => {
                self.open = None;
                self.engine.end(self.number);
                completed("ROLLBACK")
            }
            Statement::RollbackTo(name) => self.roll_back_to(&name),
            _ if has_failed => {
                fail("25P02", "current transaction is aborted, commands ignored until end of transaction block")
            }
            Statement::Savepoint(name) => {
                let engine = Rc::clone(&self.engine);
                let Some(open) = &mut self.open else { return fail("25P01", "SAVEPOINT without a transaction") };
                open.savepoints.push((name, engine.savepoint(&open.transaction)));
                completed("SAVEPOINT")
            }
            Statement::Release(name) => {
                let Some(open) = &mut self.open else { return fail("25P01", "RELEASE without a transaction") };
                let at = open.find(&name)?;
                open.savepoints.truncate(at);
                completed("RELEASE")
            }
            Statement::Isolate(isolation) => {
                if let Some(open) = &mut self.open {
                    open.transaction.isolation = isolation;
                }
                completed("SET")
            }
            Statement::Set(name, value, scope) => {
                self.set(&name, value.as_deref(), scope)?;
                completed("SET")
            }
            Statement::Discard => {
                self.settings = Settings::default();
                self.engine.close_session(self.number);
                completed("DISCARD ALL")
            }
            Statement::Nothing(name) => completed(name),
            Statement::Schema(statement) => {
                if self.open.is_none() {
                    self.begin(self.settings.isolation, false);
                }
                completed(self.engine.state.borrow_mut().change_schema(self.number, &statement)?)
            }
            statement => self.query(statement, name, parameters).await,
        }
    }

    fn begin(&mut self, isolation: Isolation, is_block: bool) -> &mut Open {
        let transaction = self.engine.begin(self.number, isolation);
        let settings = self.settings;
        self.open.insert(Open { transaction, is_block, has_failed: false, savepoints: Vec::new(), settings })
    }

    fn begin_block(&mut self, isolation: Option<Isolation>) -> Result<(Done, String)> {
        match &mut self.open {
            Some(open) => open.is_block = true,
            None => _ = self.begin(isolation.unwrap_or(self.settings.isolation), true),
        }
        completed("BEGIN")
    }

    async fn commit(&mut self) -> Result<(Done, String)> {
        if let Some(open) = self.open.take() {
            self.engine.commit(open.transaction).await?;
        }
        completed("COMMIT")
    }

    fn roll_back_to(&mut self, name: &str) -> Result<(Done, String)> {
        let engine = Rc::clone(&self.engine);
        let Some(open) = &mut self.open else { return fail("25P01", "ROLLBACK TO without a transaction") };
        let at = open.find(name)?;
        engine.roll_back_to(&mut open.transaction, open.savepoints[at].1);
        open.savepoints.truncate(at + 1);
        open.has_failed = false;
        completed("ROLLBACK")
    }

    async fn query(&mut self, statement: Statement, name: &str, parameters: &[Value]) -> Result<(Done, String)> {
        let (engine, isolation) = (Rc::clone(&self.engine), self.settings.isolation);
        let open = match &mut self.open {
            Some(open) => open,
            None => self.begin(isolation, false),
        };
        let settings = open.settings;
        open.transaction.lock_timeout = settings.lock_timeout;
        engine.refresh(&mut open.transaction);
        let mut execution = Execution { engine: &engine, transaction: &mut open.transaction, parameters };
        let executed = execution.run(statement);
        let done = match settings.statement_timeout {
            None => executed.await?,
            Some(limit) => match tokio::time::timeout(limit, executed).await {
                Ok(done) => done?,
                Err(_) => return fail("57014", "canceling statement due to statement timeout"),
            },
        };
        let counts = !name.starts_with("TRUNCATE");
        let tag = if counts { format!("{name} {}", done.count) } else { name.to_owned() };
        Ok((done, tag))
    }
}

impl Open {
    fn find(&self, name: &str) -> Result<usize> {
        let at = self.savepoints.iter().rposition(|(known, _)| known == name);
        at.map_or_else(|| fail("3B001", format!("savepoint \"{name}\" does not exist")), Ok)
    }
}
