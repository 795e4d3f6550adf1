//! The commands of one node, with their placeholders replaced and their programs found.

use std::path::{Component, Path};

use shakedown_engine::faults::Kind;
use shakedown_engine::installed::find_program;
use shakedown_engine::spec::RunSpec;

use super::keeper::protocol::Program;
use super::{addresses, clock};
use crate::definition::{self, Address, Definition, Placeholders, Table, Words};
use crate::{included, plans};

pub struct Recipe {
    pub setup: Vec<Program>,
    pub prepare: Vec<Program>,
    pub files: Table,
    /// The server, and then its sidecars.
    pub servers: Vec<Program>,
    pub ready: Probe,
    pub leader: Option<Probe>,
    pub client: Program,
}

pub enum Probe {
    Port(u16),
    /// The server has printed this text since its start.
    Log(String),
    /// The command succeeds, and prints this text.
    Command(Program, String),
}

/// Checks that this machine can run a plan with these kinds of faults.
pub fn check(definition: &Definition, spec: &RunSpec, kinds: &[Kind]) -> Result<(), String> {
    kinds.iter().find_map(|kind| plans::impossible(*kind)).map_or(Ok(()), Err)?;
    if kinds.iter().any(|kind| clock::is_moved_by(kind.name())) {
        clock::library()?;
    }
    let nodes: Vec<Address> =
        spec.nodes.iter().enumerate().map(|(at, name)| addresses::isolated(at, name, Path::new("/"))).collect();
    Recipe::of_all(definition, spec.mode, &nodes).map(drop)
}

impl Recipe {
    pub fn of_all(definition: &Definition, mode: &str, nodes: &[Address]) -> Result<Vec<Recipe>, String> {
        (0..nodes.len()).map(|own| Recipe::of(Placeholders { definition, mode, nodes, own })).collect()
    }

    fn of(values: Placeholders<'_>) -> Result<Recipe, String> {
        let (definition, address) = (values.definition, &values.nodes[values.own]);
        let definition::Node { setup, files, start, sidecars, ready, leader, env } = definition.node(values.own);
        let env = env.unwrap_or_default();
        let on_node = |words: Words| program(values, &words, &env, &address.directory);
        let probe = |probe| match probe {
            definition::Probe { log: Some(text), command: None, output: None } => values.expand(&text).map(Probe::Log),
            definition::Probe { log: None, command: Some(words), output } => {
                Ok(Probe::Command(on_node(words)?, values.expand(&output.unwrap_or_default())?))
            }
            _ => Err("`ready` and `leader` need either `log`, or `command` with an optional `output`".to_owned()),
        };
        if leader.as_ref().is_some_and(|leader| leader.command.is_none()) {
            return Err("`leader` needs a `command`".to_owned());
        }
        let files = table(values, &files.unwrap_or_default())?;
        if let Some(name) =
            files.keys().find(|name| !Path::new(name).components().all(|part| matches!(part, Component::Normal(_))))
        {
            return Err(format!("the file {name:?} must have a plain path within the data directory"));
        }
        // The servers come first, so that no client is built for a server that is missing.
        Ok(Recipe {
            servers: start.into_iter().chain(sidecars.unwrap_or_default()).map(on_node).collect::<Result<_, _>>()?,
            setup: setup.into_iter().flatten().map(on_node).collect::<Result<_, _>>()?,
            prepare: definition.prepare.iter().cloned().map(on_node).collect::<Result<_, _>>()?,
            files,
            ready: ready.map_or(Ok(Probe::Port(address.ports[0])), probe)?,
            leader: leader.map(probe).transpose()?,
            client: program(values, &definition.client.start, &definition.client.env, &definition.here)?,
        })
    }
}

fn table(values: Placeholders<'_>, table: &Table) -> Result<Table, String> {
    table.iter().map(|(name, value)| Ok((values.expand(name)?, values.expand(value)?))).collect()
}

fn program(values: Placeholders<'_>, words: &[String], env: &Table, directory: &Path) -> Result<Program, String> {
    let mut words: Words = words.iter().map(|word| values.expand(word)).collect::<Result<_, _>>()?;
    let first = words.first_mut().ok_or("a command has no words")?;
    *first = find(values.definition, first)?;
    Ok(Program { words, env: table(values, env)?, directory: directory.to_owned() })
}

fn find(definition: &Definition, names: &str) -> Result<String, String> {
    let installed =
        |name: &str| find_program(&if name.contains('/') { definition.here.join(name) } else { name.into() });
    let found = names.split('|').find_map(installed).map(Ok).or_else(|| included::client(names));
    let advice = match &definition.install {
        _ if names.contains(' ') => ". Write each argument as a word of its own".to_owned(),
        Some(install) => format!(". Install it: {install}"),
        None => String::new(),
    };
    let path = found.ok_or_else(|| format!("there is no program `{}`{advice}", names.replace('|', "` or `")))??;
    Ok(path.display().to_string())
}
