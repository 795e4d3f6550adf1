//! Keeps a copy of the real files on the simulated disks. Directories and links are files without content there.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use shakedown_simulator::simulation::disk::SimulatedDisk;
use shakedown_simulator::simulation::disk::file_system::{FileSystem, Inode, Pages};
use shakedown_supervisor::files::{Data, Extent, FileChange, FileId, Listed, Name, Scope, SyncCall};

use crate::cluster::simulation::directory;

pub(crate) struct Mirror {
    disks: Vec<Arc<SimulatedDisk>>,
    directories: Vec<PathBuf>,
    inodes: BTreeMap<FileId, Inode>,
    /// The latest name of each file.
    names: BTreeMap<FileId, Name>,
    /// In the order in which they lost their last name.
    unnamed: VecDeque<FileId>,
    pub changed_nodes: BTreeSet<usize>,
    /// True if the system file asks for that, whatever the plan says.
    pub sync_keeps_name: bool,
}

/// The reason why the simulation can't decide which files survive a power loss.
#[derive(Debug, thiserror::Error)]
pub(crate) enum OutOfModel {
    #[error("it syncs {}, which is outside {{dir}}: keep the data there, or in one of `volumes` that no other node has", .0.display())]
    SyncOutside(PathBuf),
    #[error("{} has changed in a way that the simulation does not follow", .0.display())]
    UnseenChange(PathBuf),
}

/// A path within the directory of a node.
pub(crate) struct Place {
    pub node: usize,
    pub path: PathBuf,
}

/// The changes that a sync makes durable.
pub(crate) struct Covered {
    pub node: usize,
    path: PathBuf,
    scope: Scope,
    /// Each file with the number of its changes when the sync began.
    files: Vec<(Inode, u64)>,
    renames: usize,
}

impl Mirror {
    pub(crate) fn new(nodes: &[String], disks: &[Arc<SimulatedDisk>]) -> Mirror {
        Mirror {
            disks: disks.to_vec(),
            directories: nodes.iter().map(|name| directory().join(name)).collect(),
            inodes: BTreeMap::new(),
            names: BTreeMap::new(),
            unnamed: VecDeque::new(),
            changed_nodes: BTreeSet::new(),
            sync_keeps_name: false,
        }
    }

    pub(crate) fn disk(&self, node: usize) -> &SimulatedDisk {
        &self.disks[node]
    }

    pub(crate) fn directory(&self, node: usize) -> &Path {
        &self.directories[node]
    }

    pub(crate) fn place_of(&self, path: &Path) -> Option<Place> {
        let mut directories = self.directories.iter().enumerate();
        directories.find_map(|(node, own)| Some(Place { node, path: path.strip_prefix(own).ok()?.to_owned() }))
    }

    /// A file of `O_TMPFILE` is written before it has a name.
    fn inode(&mut self, file: FileId) -> Inode {
        self.inodes.entry(file).or_insert_with(|| Inode::with_sectors(file, Pages::default())).clone()
    }

    pub(crate) fn apply(&mut self, change: FileChange) {
        match change {
            FileChange::Names { before, after } => self.rename(&before, &after),
            FileChange::Write { file, extent, .. } => self.write(file, extent.at, &extent.bytes),
            FileChange::Resize { file, length } => self.resize(file, length),
            FileChange::Reread { file, range, data } => self.update(file, range, &pages_of(&data)),
        }
    }

    fn rename(&mut self, before: &[Name], after: &[Name]) {
        let kept: BTreeSet<&Path> = after.iter().map(|name| &*name.path).collect();
        let removed = before.iter().filter(|name| !kept.contains(&*name.path));
        let mut changes: Vec<_> = removed.map(|name| (name, None)).collect();
        changes.extend(after.iter().map(|name| (name, Some(self.inode(name.file)))));
        // The log takes a removal and the following creation for one rename.
        changes.sort_by_key(|(name, _)| name.file);

        let mut by_node: BTreeMap<usize, Vec<_>> = BTreeMap::new();
        for (name, inode) in changes {
            if let Some(Place { node, path }) = self.place_of(&name.path) {
                by_node.entry(node).or_default().push((path, inode));
            }
        }
        for (node, names) in by_node {
            self.disks[node].with_files(|files| files.rename_all(names));
            self.changed_nodes.insert(node);
        }
        self.names.extend(before.iter().chain(after).map(|name| (name.file, name.clone())));

        if after.len() < before.len() {
            before
                .iter()
                .filter(|old| after.iter().all(|new| new.file != old.file))
                .for_each(|old| self.release(old.file));
        }
    }

    /// Forgets the files without a name, once their removal is durable. Until then, their writes and syncs count.
    fn release(&mut self, file: FileId) {
        let inode = self.inode(file);
        let has_name = |files: &mut FileSystem| files.names().values().any(|other| other.is(&inode));
        if !self.disks.iter().any(|disk| disk.with_files(has_name)) {
            self.unnamed.push_back(file);
        }

        while let Some(file) = self.unnamed.pop_front_if(|file| !self.inodes.get(file).is_some_and(Inode::is_shared)) {
            self.inodes.remove(&file);
        }
    }

    fn write(&mut self, file: FileId, at: usize, bytes: &[u8]) {
        self.inode(file).content().write_pages(at, bytes);
        self.log(file, |files, path| files.log_write(path, bytes));
    }

    fn resize(&mut self, file: FileId, length: usize) {
        let inode = self.inode(file);
        let mut content = inode.content();
        if length != content.bytes.len() {
            content.set_length(length, Duration::ZERO);
            self.log(file, |files, path| files.log_resize(path, &content.bytes));
        }
    }

    /// Takes each page of a range that differs from the real file for a write.
    fn update(&mut self, file: FileId, range: Range<usize>, real: &Pages) {
        let inode = self.inode(file);
        let mut changed = inode.content().bytes.differences(real, range.clone());
        // The program may have stored the same bytes again.
        changed.extend(inode.content().failed_pages().filter(|at| range.contains(at)));

        for at in changed {
            self.write(file, at, real.page(at));
        }
        self.resize(file, real.len());
    }

    fn log(&mut self, file: FileId, add: impl FnOnce(&mut FileSystem, &Path)) {
        if let Some(Place { node, path }) = self.names.get(&file).and_then(|name| self.place_of(&name.path)) {
            self.disks[node].with_files(|files| add(files, &path));
            self.changed_nodes.insert(node);
        }
    }

    pub(crate) fn cover(&mut self, Place { node, path }: Place, call: &SyncCall) -> Covered {
        let inodes = match call.scope {
            Scope::Data(_) => vec![self.inode(call.file)],
            Scope::Names => Vec::new(),
            Scope::Disk => self.disks[node].with_files(|files| files.files().cloned().collect()),
        };
        let files = inodes.iter().map(|inode| (inode.clone(), inode.content().changes())).collect();
        let renames = self.disks[node].with_files(|files| files.renames());
        Covered { node, path, scope: call.scope.clone(), files, renames }
    }

    pub(crate) fn end_sync(&self, Covered { node, path, scope, files, renames }: &Covered, succeeded: bool) {
        let range = if let Scope::Data(range) = scope { range } else { &Scope::WHOLE };
        for (inode, until) in files {
            inode.content().end_sync_of(range.clone(), *until, succeeded);
        }

        let keeps_name = self.sync_keeps_name || self.disks[*node].sync_keeps_name();
        self.disks[*node].with_files(|files| match scope {
            _ if !succeeded => {}
            Scope::Data(_) if keeps_name => files.persist_names(*renames, |name| name == path),
            Scope::Data(_) => {}
            Scope::Names => files.persist_names(*renames, |name| name == path || name.parent() == Some(path)),
            Scope::Disk => files.persist_names(*renames, |_| true),
        });
    }

    /// Leaves only this tree on a disk, as durable.
    pub(crate) fn replace(&mut self, node: usize, tree: Vec<Listed>) {
        self.disks[node].with_files(FileSystem::clear);
        tree.iter().for_each(|listed| _ = self.inodes.remove(&listed.name.file));

        for Listed { name, data } in tree {
            self.add_durable(name, pages_of(&data.unwrap_or_default()));
        }
    }

    fn add_durable(&mut self, name: Name, content: Pages) {
        let Place { node, path } = self.place_of(&name.path).expect("a tree is within the directory of its node");
        let inode = self.inodes.entry(name.file).or_insert_with(|| Inode::with_sectors(name.file, content));

        self.disks[node].with_files(|files| files.add_durable(path, inode.clone()));
        self.names.insert(name.file, name);
    }

    /// Returns what is left of the real tree.
    pub(crate) fn lose_power(&mut self, node: usize, tree: Vec<Listed>) -> Result<Vec<Listed>, OutOfModel> {
        let real = self.catch_up(tree)?;
        self.disks[node].lose_power();

        let mut survivors = Vec::new();
        let mut parents = BTreeSet::from([PathBuf::new()]);
        for (path, inode) in self.disks[node].with_files(|files| files.names().clone()) {
            // A socket goes with its directory.
            if path.parent().is_some_and(|parent| parents.contains(parent)) {
                let content = inode.content();
                let name = Name { path: self.directories[node].join(&path), ..self.names[&content.number].clone() };
                let has_changed = real.get(&name.file) != Some(&content.bytes);

                survivors.push(Listed { name, data: has_changed.then(|| data_of(&content.bytes)) });
                parents.insert(path);
            }
        }
        Ok(survivors)
    }

    /// Adds the changes that no call has shown, and returns the content of each real file.
    fn catch_up(&mut self, tree: Vec<Listed>) -> Result<BTreeMap<FileId, Pages>, OutOfModel> {
        let mut contents = BTreeMap::new();
        for Listed { name, data } in tree {
            let file = name.file;
            let data = data.unwrap_or_default();
            let real = pages_of(&data);

            if !self.names.contains_key(&file) {
                // It is a socket, or Shakedown has written it.
                self.add_durable(name, real.clone());
            } else if data.is_mapped {
                self.update(file, Scope::WHOLE, &real);
            } else if self.inode(file).content().bytes != real {
                return Err(OutOfModel::UnseenChange(name.path));
            }
            contents.insert(file, real);
        }
        Ok(contents)
    }
}

fn pages_of(data: &Data) -> Pages {
    let mut pages = Pages::default();
    pages.resize(data.length);
    data.extents.iter().for_each(|extent| pages.write(extent.at, &extent.bytes));
    pages
}

fn data_of(pages: &Pages) -> Data {
    let extents = pages.offsets().map(|at| Extent { at, bytes: pages.page(at).to_vec() }).collect();
    Data { length: pages.len(), extents, is_mapped: false }
}
