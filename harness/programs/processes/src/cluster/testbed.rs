//! The hosts of one run, and all that they share. [`Time`](crate::time::Time) starts them.

use std::io;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use shakedown_simulator::plan::Plan;
use shakedown_simulator::run::nemesis::Action;
use shakedown_system::Local;
use tokio::sync::mpsc;

use super::docker;
use super::evidence::TextFile;
use super::host::Host;
use super::keeper::protocol::Program;
use super::recipe::Recipe;
use super::reports::Folder;
use super::simulation::Stop;
use crate::definition::{Address, Circumstances, Definition};
use crate::driver::Recorder;
use crate::error::Error;
use crate::verdict::Ran;

/// A run of a system file that needs its [`Hosts`].
pub(crate) struct ServerRun<'a> {
    pub definition: &'a Definition,
    pub plan: &'a Plan,
    pub recorder: &'a Rc<Recorder>,
    /// True if the servers read the date through libfaketime.
    pub has_faketime: bool,
    pub stop: Option<Stop>,
}

/// The hosts of a system file: the nodes, and then those of the clients.
pub(crate) struct Hosts {
    pub addresses: Vec<Address>,
    pub circumstances: Circumstances,
    pub all: Vec<Rc<dyn Host>>,
    /// It is dropped last, when no process writes to its directories any more.
    pub testbed: Rc<dyn Testbed>,
}

/// A run of Maelstrom's nodes that needs its [`PlainHosts`].
pub(crate) struct NodeRun<'a> {
    /// The directory of the program.
    pub project: &'a Path,
    pub plan: &'a Plan,
    pub recorder: &'a Rc<Recorder>,
    pub stop: Option<Stop>,
}

/// The hosts of nodes that need no network, because they talk on their standard input and output.
pub(crate) struct PlainHosts {
    pub all: Vec<PlainHost>,
    /// As in [`Hosts`], it is dropped last.
    pub testbed: Rc<dyn Testbed>,
}

pub(crate) struct PlainHost {
    pub host: Rc<dyn Host>,
    pub directory: PathBuf,
}

/// The network, the clocks and the files around the hosts of one run.
pub(crate) trait Testbed {
    /// Runs the main task of the run. All other tasks end with it.
    fn run(&self, main: Local<'_, ()>) -> io::Result<()>;

    /// Adds what the servers of a system file need to their recipes, and starts any tasks. The main task calls it first.
    fn prepare(&self, plan: &Plan, recipes: &mut [Recipe]) -> Result<(), Error>;

    /// Carries out an action on clocks or connections. Returns any other.
    fn perform(&self, action: Action) -> Option<Action>;

    /// Delivers the packets and the requests for calm that are due, unless [`Testbed::run`] does that.
    fn deliver(&self) {}

    /// Gives a program a folder for its assertions, unless they are read as it writes them.
    fn open_reports(&self, _program: &mut Program, _host: &str) -> Option<Folder> {
        None
    }

    /// Makes the ports on which the nodes listen now reachable for [`Testbed::lead_localhost`].
    fn publish_ports(&self, _nodes: Vec<Rc<dyn Host>>) -> Local<'_, Result<(), Error>> {
        Box::pin(async { Ok(()) })
    }

    /// Leads the `localhost` of a test's host to the node `home`, unless the network does that by [`Program::home`].
    fn lead_localhost(&self, _host: &dyn Host, _home: usize) {}

    /// The calls of `docker` by the tests, if the nodes are services. Only the first call returns them.
    fn take_docker_requests(&self) -> Option<mpsc::UnboundedReceiver<docker::Request>> {
        None
    }

    /// Saves the files of `keep_folders`, unless programs write them to the real disk anyway. Awaiting `shut_down` ends the
    /// servers.
    fn keep_folders<'a>(&'a self, _run: &'a str, _shut_down: Local<'a, ()>) -> Local<'a, Result<(), Error>> {
        Box::pin(async { Ok(()) })
    }

    /// A further sentence that begins with these words, and names the option. Empty if the system can't run in real time.
    fn advise_real_time(&self, _beginning: &str) -> String {
        String::new()
    }

    /// True if no program can run any more.
    fn has_failed(&self) -> bool {
        false
    }

    /// Completes the recording of the run. Returns the files that it adds to the evidence.
    fn record_in(&self, ran: &mut Ran) -> Vec<TextFile>;
}

impl dyn Testbed {
    /// Like [`Testbed::run`], for a task with a result.
    pub(crate) fn block_on<T>(&self, main: impl Future<Output = T>) -> io::Result<T> {
        let mut result = None;
        self.run(Box::pin(async { result = Some(main.await) }))?;
        Ok(result.expect("the main task has ended"))
    }
}
