//! Carries out the `docker compose` of a test on the nodes. The simulation passes each call on, and its [`Reply`] back.

use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::{mpsc, oneshot};
use tokio::task::spawn_local;

use super::host::{Failed, SIGNALLED};
use super::keeper::protocol::Program;
use super::node::{Container, Node};
use crate::definition::Words;
use crate::definition::compose::call::{Call, Launch, Logs, Targets};
use crate::driver::{Recorder, until};

/// The statuses of Docker if it fails itself, and if it can't find a command.
const ERROR: i32 = 1;
const NOT_FOUND: i32 = 127;

pub(crate) struct Request {
    pub command: Words,
    /// The process whose standard streams a command gets.
    pub caller: i32,
    pub reply: oneshot::Sender<Reply>,
}

#[derive(Default)]
pub(crate) struct Reply {
    pub output: String,
    pub error: String,
    pub status: i32,
}

impl Reply {
    fn failure(status: i32, problem: &str) -> Reply {
        Reply { output: String::new(), error: format!("shakedown: {problem}\n"), status }
    }
}

/// `files` are those of the Compose project.
pub(crate) async fn serve(
    mut requests: mpsc::UnboundedReceiver<Request>,
    nodes: Vec<Rc<Node>>,
    recorder: Rc<Recorder>,
    files: Vec<PathBuf>,
) {
    while let Some(Request { command, caller, reply }) = requests.recv().await {
        let project = Project { nodes: nodes.clone(), recorder: Rc::clone(&recorder), files: files.clone(), caller };
        spawn_local(async move {
            let result = project.obey(&command).await;
            _ = reply.send(result.unwrap_or_else(|problem| Reply::failure(ERROR, &problem)));
        });
    }
}

struct Project {
    nodes: Vec<Rc<Node>>,
    recorder: Rc<Recorder>,
    files: Vec<PathBuf>,
    caller: i32,
}

impl Project {
    async fn obey(&self, command: &[String]) -> Result<Reply, String> {
        match Call::parse(command, &self.files).ok_or("this is no command of Docker")?? {
            Call::Exec(launch) => return self.exec(&launch).await,
            Call::Run(launch) => return self.run(&launch).await,
            Call::Logs(logs) => return self.logs(&logs),
            Call::Stop(targets) => self.stop(&targets).await?,
            Call::Start(targets) => self.start(&targets)?,
            Call::Restart(targets) => {
                self.stop(&targets).await?;
                self.start(&targets)?;
            }
        }
        Ok(Reply::default())
    }

    /// The nodes of these services, or of all if none is named.
    fn nodes_of(&self, services: &[String]) -> Result<Vec<&Rc<Node>>, String> {
        let name_of = |node: &Rc<Node>| node.recipe.service.as_ref().map(|service| service.name.clone());
        if let Some(unknown) =
            services.iter().find(|name| self.nodes.iter().all(|node| name_of(node).as_ref() != Some(name)))
        {
            return Err(format!("no such service: {unknown}"));
        }

        let is_named = |name: String| services.is_empty() || services.contains(&name);
        Ok(self.nodes.iter().filter(|node| name_of(node).is_some_and(is_named)).collect())
    }

    fn node_of(&self, launch: &Launch) -> Result<&Rc<Node>, String> {
        let replicas = self.nodes_of(&[launch.service().to_owned()])?;
        let replica = replicas.into_iter().find(|node| node.recipe.replica + 1 == launch.index);
        replica.ok_or_else(|| format!("service {:?} has no replica {}", launch.service(), launch.index))
    }

    async fn exec(&self, launch: &Launch) -> Result<Reply, String> {
        let node = self.node_of(launch)?;
        if !matches!(node.container(), Container::Running(_)) {
            return Err(format!("service {:?} is not running", launch.service()));
        }
        self.launch(node, launch, launch.command().to_vec()).await
    }

    /// A run has no further containers, so the command gets that of the service.
    async fn run(&self, launch: &Launch) -> Result<Reply, String> {
        let node = self.node_of(launch)?;
        until(|| node.container() != Container::Down || node.is_stopped_by_test()).await;

        let service = node.recipe.service.as_ref().expect("it was found by its service");
        self.launch(node, launch, launch.command_in(service)).await
    }

    async fn launch(&self, node: &Node, launch: &Launch, words: Words) -> Result<Reply, String> {
        if words.is_empty() {
            return Err("the command is missing".to_owned());
        }
        if let Some(name) = launch.inherited().next() {
            return Err(format!("in a run, --env needs a value: write {name}=\"${name}\""));
        }
        self.recorder.launches.update(|launches| launches + 1);

        let mut program = Program { words, home: Some(node.position), ..node.recipe.servers[0].clone() };
        program.env.extend(launch.variables());
        program.directory.extend(&launch.workdir);

        let running =
            Rc::clone(&node.host).run_with_streams_of(&program, self.caller).map_err(|error| error.to_string())?;
        Ok(match running.ended.await {
            Ok(()) => Reply::default(),
            Err(Failed::Status(status)) => Reply { status, ..Reply::default() },
            Err(Failed::Signal(signal)) => Reply { status: SIGNALLED + signal, ..Reply::default() },
            Err(Failed::Other(reason)) => Reply::failure(NOT_FOUND, &reason),
        })
    }

    fn logs(&self, logs: &Logs) -> Result<Reply, String> {
        let mut output = String::new();
        for node in self.nodes_of(&logs.services)? {
            let Some(service) = &node.recipe.service else { continue };
            let prefix = if logs.no_log_prefix {
                String::new()
            } else {
                format!("{}-{}  | ", service.name, node.recipe.replica + 1)
            };

            let lines = node.raw_output.borrow();
            let last = lines.iter().skip(lines.len().saturating_sub(logs.tail()));
            output.extend(last.map(|line| format!("{prefix}{line}\n")));
        }
        Ok(Reply { output, ..Reply::default() })
    }

    async fn stop(&self, targets: &Targets) -> Result<(), String> {
        let grace = targets.timeout.map(Duration::from_secs);
        join_all(self.nodes_of(&targets.services)?.into_iter().map(|node| node.stop_for_test(grace))).await;
        Ok(())
    }

    fn start(&self, targets: &Targets) -> Result<(), String> {
        let nodes = self.nodes_of(&targets.services)?;
        if !targets.services.is_empty()
            && let Some(job) = nodes.iter().find(|node| node.container() == Container::Completed)
        {
            return Err(format!("in a run, only `docker compose run` repeats the job {}", job.name()));
        }
        nodes.into_iter().for_each(Node::start_for_test);
        Ok(())
    }
}
