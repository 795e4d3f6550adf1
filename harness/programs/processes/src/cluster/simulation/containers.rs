//! Decides where the volumes of the nodes are, and under which names and ports the services are found.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use shakedown_simulator::plan::Plan;
use shakedown_supervisor::containers::{Container, Mount, Source, below};

use super::hosts_of;
use super::names::{self, Entry};
use crate::cluster::recipe::Recipe;
use crate::definition::compose::{Awaited, Backing, Volume};

#[derive(Default)]
pub(crate) struct Containers {
    /// One for each node.
    pub all: Vec<Container>,
    /// The nodes whose images have the user's code.
    pub built: Vec<usize>,
    /// For each host, the names that it knows beside those of the hosts.
    pub aliases: Vec<Vec<Entry>>,
    /// The real directories that they bind.
    pub bound: Vec<PathBuf>,
    /// Each port of the tests' `localhost`, with its node and the port there. `None` without services.
    pub published: Option<BTreeMap<u16, (usize, u16)>>,
    pub declared_ports: Vec<u16>,
    /// A line on the image of each node that has one.
    pub images: String,
    /// The commands and the variables of the services, which may be secrets.
    pub settings: String,
}

impl Containers {
    pub(crate) fn new(plan: &Plan, recipes: &[Recipe], project: &Path) -> Containers {
        let nodes = &plan.nodes;
        let hosts = hosts_of(plan);
        let aliases = (0..hosts.len()).map(|host| names::aliases_for(host, &hosts, recipes, plan.seed));

        let mut containers = Containers { aliases: aliases.collect(), ..Containers::default() };
        let storage = Storage { nodes, recipes, project };

        for (node, recipe) in recipes.iter().enumerate() {
            let mounts = Vec::from_iter(recipe.volumes.iter().map(|volume| storage.mount(node, volume)));
            for mount in &mounts {
                if let Source::Real(path) = &mount.source
                    && path.is_dir()
                {
                    containers.bound.push(path.clone());
                }
            }

            let mut container = Container { mounts, ..Container::default() };
            if let Some(service) = &recipe.service {
                container.root = Some(service.root.clone());
                if service.is_built {
                    containers.built.push(node);
                }

                let published = service.published_by(recipe.replica).map(|(port, target)| (port, (node, target)));
                containers.published.get_or_insert_default().extend(published);
                containers.declared_ports.extend(&service.ports);
                containers.images +=
                    &format!("{} the image {} of {}\n", service.image.digest, service.image.name, nodes[node]);
                containers.settings += &format!("{:?} {:?}", service.start, service.env);
            }
            containers.all.push(container);
        }
        containers
    }

    pub(crate) fn has_image(&self, host: usize) -> bool {
        self.all.get(host).is_some_and(|container| container.root.is_some())
    }
}

struct Storage<'a> {
    nodes: &'a [String],
    recipes: &'a [Recipe],
    project: &'a Path,
}

impl Storage<'_> {
    fn mount(&self, node: usize, volume: &Volume) -> Mount {
        let source = match &volume.backing {
            Backing::Own => Source::Disk(self.on_disk(node, volume)),
            Backing::Named { name, subpath } => match self.home_of(name) {
                Some(home) => Source::Disk(home.iter().chain(subpath).collect()),
                None => Source::Shared(Path::new(name).join(subpath)),
            },
            // An engine would create it. Only within the project can the tests see that.
            Backing::Real(path) if !path.exists() && !path.starts_with(self.project) => Source::Shared(path.clone()),
            Backing::Real(path) => Source::Real(path.clone()),
            Backing::Memory => Source::Memory,
            Backing::Image => Source::Image,
            Backing::Text { text, mode } => Source::Text { text: text.clone(), mode: *mode },
        };
        Mount { target: volume.target.clone(), source, is_read_only: volume.is_read_only }
    }

    /// On its disk, a volume has the path that it has in the node.
    fn on_disk(&self, node: usize, volume: &Volume) -> PathBuf {
        below(Path::new(&self.nodes[node]), &volume.target)
    }

    /// The place of a named volume on the disk of its only user, besides those that have ended before the faults. The
    /// power loss of one user must not change files under another one.
    fn home_of(&self, name: &str) -> Option<PathBuf> {
        let is_named = |volume: &&Volume| matches!(&volume.backing, Backing::Named { name: own, .. } if own == name);
        let mut homes = Vec::new();
        for (node, recipe) in self.recipes.iter().enumerate() {
            if recipe.service.as_ref().is_none_or(|service| service.awaited != Awaited::Completion) {
                homes.extend(recipe.volumes.iter().find(is_named).map(|volume| self.on_disk(node, volume)));
            }
        }
        if homes.len() == 1 { homes.pop() } else { None }
    }
}
