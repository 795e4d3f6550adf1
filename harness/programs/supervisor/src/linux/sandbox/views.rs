//! Each host sees the file system through a mount namespace of its own, in which no real file changes.
//!
//! | path | content | after a reboot |
//! | --- | --- | --- |
//! | [`DIRECTORY`], [`REPORTS`], the kept directories | in memory, for all hosts | stays |
//! | the shared directories | the real files, under one layer for all hosts | stays |
//! | `/run`, `/dev/shm` | in memory | is empty |
//! | `/dev`, `/proc`, `/sys` | see [`system`] | |
//! | all others | the real files, under a layer of the host | is as it was last saved |
//!
//! A host with an image has that in place of the real files, of the shared directories and of `/run`. Any host may have
//! [`volumes`](super::volumes) on top.
//!
//! The supervisor enters the view of the host that it serves, so that a path means the same to both.

use std::fs::{self, DirBuilder};
use std::io;
use std::net::Ipv4Addr;
use std::os::fd::{AsRawFd, OwnedFd, RawFd};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use rustix::fs::FileType;
use shakedown_machine::Namespaces;
use shakedown_machine::rights::Right;

use super::cover::Cover;
use super::layers::{create_directory, truncate_all};
use super::mounts::Mounts;
pub(crate) use super::mounts::path_of;
pub(crate) use super::mounts::{open_path, slow_points};
pub(crate) use super::system::cpu_list;
use super::volumes::{Mounter, Volumes};
use super::{current, system};
use crate::containers::{Container, NAME_SERVER, Root, Source, below, inside, resolve};
use crate::files::{Layer, Name, create_numbered};
use crate::linux::protocol::Start;
use crate::linux::sys::process;
use crate::linux::{Context, Privileged};
use crate::{Boot, DIRECTORY, Error, Machines, REPORTS};

/// The parts of the views are kept here, outside all of them. The real `/sys` is the one tree that no view needs.
pub(crate) const PARTS: &str = "/sys";
/// The part that the views show as [`DIRECTORY`].
pub(crate) const DISKS: &str = "/sys/disks";
/// The part that the views show as [`REPORTS`].
pub(crate) const REPORTED: &str = "/sys/reports";
/// The part that has the shared directories, at their real paths.
pub(crate) const SHARED: &str = "/sys/shared";
/// The part that has each [`Source::Shared`].
pub(crate) const SHARED_VOLUMES: &str = "/sys/volumes";

/// The most bytes in [`DIRECTORY`], and the most in all other changed files.
pub(crate) const MAX_BYTES: u64 = 4 << 30;

const OF_BOOT: [&str; 4] = ["/dev", "/proc", "/run", "/sys"];
const MEMORY: [&str; 2] = ["/run", "/dev/shm"];
/// The directories of `/run` in which some distributions keep programs.
const COVERED_IN_RUN: [&str; 4] = ["/run/host", "/run/media", "/run/user", "/run/wrappers"];

/// The kind of storage behind a path outside [`DIRECTORY`].
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Storage {
    Memory,
    Kept,
    Shared,
    Private,
}

pub(crate) struct Views {
    mounts: Mounts,
    /// The namespace that has the real files and the parts.
    outside: OwnedFd,
    hosts: Vec<(String, Ipv4Addr)>,
    /// It has a container for each host.
    machines: Machines,
    /// None of them is within another.
    shared: Vec<PathBuf>,
    adopted: Vec<PathBuf>,
    views: Vec<View>,
    /// Their mounts stay, because the kernel would give their device numbers to others in an order that does not repeat.
    retired: Vec<OwnedFd>,
    entered: Option<usize>,
    file_systems: [OwnedFd; 2],
}

struct View {
    namespace: OwnedFd,
    /// The directory of its parts.
    parts: PathBuf,
    saved: Option<Layer>,
    volumes: Volumes,
}

impl Views {
    /// Creates the parts that all hosts share. [`Views::boot`] adds the view of each.
    pub(crate) fn new(namespaces: Namespaces, Start { setup, mut machines, adopted }: Start) -> Result<Views, Error> {
        let mounts = Mounts::new(namespaces).context("listing the mounts")?;
        let private = libc::MS_REC | libc::MS_PRIVATE;
        mounts.namespaces.mount_with(Path::new("none"), Path::new("/"), private, "").needing(Right::Mounts)?;
        mounts.namespaces.mount("proc", Path::new("/proc")).needing(Right::Proc)?;

        // Relative paths need the working directory, which the next step loses.
        let shared = outermost(&setup.overlays);
        machines.real = outermost(&machines.real);
        machines.kept = outermost(&machines.kept);
        machines.containers.resize_with(setup.hosts.len(), Container::default);

        let outside = current("mnt").context("opening a namespace")?;
        process::enter_namespace(&outside).needing(Right::Call("setns"))?;

        let views = Views {
            file_systems: create_file_systems(&mounts).needing(Right::Mounts)?,
            mounts,
            outside,
            hosts: setup.hosts,
            machines,
            shared,
            adopted,
            views: Vec::new(),
            retired: Vec::new(),
            entered: None,
        };
        views.create_common_parts().context("creating the files that the hosts share")?;
        Ok(views)
    }

    fn create_common_parts(&self) -> io::Result<()> {
        for (name, _) in &self.hosts {
            DirBuilder::new().mode(0o700).recursive(true).create(Path::new(DISKS).join(name))?;
        }
        for directory in &self.machines.kept {
            fs::create_dir_all(below(&part("kept"), directory))?;
        }
        system::create_dev(&self.mounts, &part("dev"))?;
        system::create_proc(&self.mounts, &part("proc"))?;

        let layer = &part("shared-layer");
        let root = Path::new(SHARED);
        let is_shared =
            |name: &Name| self.shared.iter().any(|top| name.path.starts_with(top) || top.starts_with(&name.path));
        fs::create_dir(layer)?;
        fs::create_dir(root)?;
        self.machines.layer.write(layer, is_shared)?;
        self.mounts.bind(layer, root)?;

        let cover = Cover { mounts: &self.mounts, layer, root, left_out: &[], adopted: &self.adopted };
        self.shared.iter().try_for_each(|directory| cover.apply(directory))
    }

    pub(crate) fn namespaces(&self) -> &Namespaces {
        &self.mounts.namespaces
    }

    pub(crate) fn cpus(&self, host: usize) -> usize {
        self.machines.cpus.get(host).copied().unwrap_or(1)
    }

    /// The image of a host.
    pub(crate) fn root_of(&self, host: usize) -> Option<&Root> {
        self.machines.containers[host].root.as_ref()
    }

    /// The first host that has the real files, and no mounts on its disk.
    pub(crate) fn plain_host(&self) -> usize {
        self.machines.containers.iter().position(Container::is_plain).unwrap_or(0)
    }

    /// The descriptor of the namespace that has the user's tools, if this host has an image instead.
    pub(crate) fn view_of_tools(&self, host: usize) -> Option<RawFd> {
        self.root_of(host).map(|_| self.views[self.plain_host()].namespace.as_raw_fd())
    }

    /// Gives a host a new view. The first calls must follow the order of the hosts.
    pub(crate) fn boot(&mut self, host: usize, boot: Boot) -> io::Result<()> {
        self.leave()?;
        let mut saved = None;
        if let Some(old) = self.views.get_mut(host) {
            truncate_all(&old.parts)?;
            saved = old.saved.take_if(|_| matches!(boot, Boot::Saved));
        }

        let parts = part(&format!("boot-{}", self.views.len() + self.retired.len()));
        process::unshare(libc::CLONE_NEWNS)?;
        let namespace = current("mnt")?;
        let volumes = self.build(host, &parts, saved.as_ref())?;
        process::enter_namespace(&namespace)?;
        self.entered = Some(host);

        let view = View { namespace, parts, saved, volumes };
        match self.views.get_mut(host) {
            Some(old) => self.retired.push(std::mem::replace(old, view).namespace),
            None => self.views.push(view),
        }
        Ok(())
    }

    fn build(&self, host: usize, parts: &Path, saved: Option<&Layer>) -> io::Result<Volumes> {
        let root = &parts.join("root");
        let layer = &parts.join("layer");
        let memory = &parts.join("memory");
        fs::create_dir_all(root)?;
        fs::create_dir(layer)?;

        if let Some(image) = self.root_of(host) {
            self.add_image(host, image, root, layer, saved)?;
            self.add_system(root, memory, self.cpus(host))?;
        } else {
            self.add_private_files(host, root, layer, saved.unwrap_or(&self.machines.layer))?;
            self.add_system(root, memory, self.cpus(host))?;
            self.add_run(root, memory)?;
            self.add_common_directories(root)?;
        }

        let image = if saved.is_none() { self.root_of(host).map(|image| image.files.as_path()) } else { None };
        let mounter = Mounter { mounts: &self.mounts, root, image, shared: &self.shared, memory };
        let volumes = mounter.apply(&self.machines.containers[host].mounts)?;
        if let Some(image) = self.root_of(host) {
            fs::create_dir_all(inside(root, &image.working_directory)?)?;
        }

        self.attach(Path::new(DISKS), root, Path::new(DIRECTORY))?;
        self.attach(Path::new(REPORTED), root, Path::new(REPORTS))?;
        self.mounts.make_root(root)?;
        Ok(volumes)
    }

    fn add_image(&self, host: usize, image: &Root, root: &Path, layer: &Path, saved: Option<&Layer>) -> io::Result<()> {
        let work = &layer.with_extension("work");
        fs::create_dir(work)?;
        saved.iter().try_for_each(|changes| changes.write(layer, |_| true))?;
        self.mounts.overlay(&image.files, layer, work, root)?;

        if saved.is_none() {
            system::write_name_files(root, &self.names_for(host), *NAME_SERVER.ip())?;
            system::write_hostname(root, image.hostname.as_ref().unwrap_or(&self.hosts[host].0))?;
            system::write_account(root, &image.account)?;
        }
        Ok(())
    }

    fn add_private_files(&self, host: usize, root: &Path, layer: &Path, changes: &Layer) -> io::Result<()> {
        let is_private = |name: &Name| !self.shared.iter().any(|top| name.path.starts_with(top));
        changes.write(layer, is_private)?;
        system::write_name_files(layer, &self.names_for(host), Ipv4Addr::LOCALHOST)?;
        // The real parent of a target may belong to another user.
        for mount in &self.machines.containers[host].mounts {
            create_directory(layer, &resolve(Path::new("/"), &mount.target)?)?;
        }
        self.mounts.bind(layer, root)?;

        let own = OF_BOOT.iter().chain(&system::NAME_FILES).map(PathBuf::from);
        let left_out = &Vec::from_iter(own.chain(self.shared.iter().cloned()));
        Cover { mounts: &self.mounts, layer, root, left_out, adopted: &self.adopted }.apply(Path::new("/"))
    }

    /// The entries of a host's `/etc/hosts`.
    fn names_for(&self, host: usize) -> Vec<(String, Ipv4Addr)> {
        self.hosts.iter().chain(self.machines.aliases.get(host).into_iter().flatten()).cloned().collect()
    }

    fn add_system(&self, root: &Path, memory: &Path, cpus: usize) -> io::Result<()> {
        system::create_sys(&memory.join("sys"), cpus)?;
        system::create_shm(&memory.join("shm"))?;

        for directory in OF_BOOT {
            if !create_directory(root, Path::new(directory))? {
                return Err(io::Error::other(format!("its {directory} is no directory")));
            }
        }
        self.mounts.bind_read_only(&memory.join("sys"), &root.join("sys"))?;
        self.mounts.bind_read_only(&part("dev"), &root.join("dev"))?;
        self.mounts.bind(&memory.join("shm"), &root.join("dev/shm"))?;
        self.mounts.bind(&part("proc"), &root.join("proc"))
    }

    fn add_run(&self, root: &Path, memory: &Path) -> io::Result<()> {
        system::create_run(&memory.join("run"))?;
        self.mounts.bind(&memory.join("run"), &root.join("run"))?;

        let cover = Cover { mounts: &self.mounts, layer: memory, root, left_out: &self.shared, adopted: &self.adopted };
        COVERED_IN_RUN.iter().try_for_each(|directory| cover.apply(Path::new(directory)))
    }

    fn add_common_directories(&self, root: &Path) -> io::Result<()> {
        for (directories, tree) in
            [(&self.shared, SHARED.into()), (&self.machines.real, "/".into()), (&self.machines.kept, part("kept"))]
        {
            directories.iter().try_for_each(|directory| self.attach(&below(&tree, directory), root, directory))?;
        }
        Ok(())
    }

    /// Shows `source` at `directory`, unless the host has replaced one of its ancestors.
    fn attach(&self, source: &Path, root: &Path, directory: &Path) -> io::Result<()> {
        if create_directory(root, directory)? { self.mounts.bind(source, &below(root, directory)) } else { Ok(()) }
    }

    pub(crate) fn enter(&mut self, host: usize) -> io::Result<()> {
        if self.entered != Some(host) {
            let view = self.views.get(host).ok_or_else(|| io::Error::other("there is no such host"))?;
            process::enter_namespace(&view.namespace)?;
            self.entered = Some(host);
        }
        Ok(())
    }

    fn leave(&mut self) -> io::Result<()> {
        self.entered = None;
        Ok(process::enter_namespace(&self.outside)?)
    }

    /// Each start of a container has a new `/dev/shm` and new mounts of tmpfs. A machine keeps them until it boots.
    pub(crate) fn empty_memory(&mut self, host: usize) -> io::Result<()> {
        if self.root_of(host).is_none() {
            return Ok(());
        }

        self.enter(host)?;
        self.views[host].volumes.empty_memory()
    }

    /// Leaves the supervisor in the view of this host.
    pub(crate) fn read_layer(&mut self, host: usize) -> io::Result<Layer> {
        self.leave()?;
        let layer = Layer::read(&self.views[host].parts.join("layer"));
        self.enter(host)?;
        layer
    }

    /// Lets the private files of a host survive its next reboot as they are now.
    pub(crate) fn save(&mut self, host: usize) -> io::Result<()> {
        self.views[host].saved = Some(self.read_layer(host)?);
        Ok(())
    }

    fn mount_of<'a>(&self, path: &'a Path) -> Option<(&Source, &'a Path)> {
        self.views[self.entered?].volumes.find(path)
    }

    fn is_in_image(&self) -> bool {
        self.entered.is_some_and(|host| self.root_of(host).is_some())
    }

    /// Translates a path of the entered view that is in a volume to one below [`DIRECTORY`].
    pub(crate) fn on_disk(&self, path: PathBuf) -> PathBuf {
        match self.mount_of(&path) {
            Some((Source::Disk(volume), rest)) => Path::new(DIRECTORY).join(volume).iter().chain(rest).collect(),
            _ => path,
        }
    }

    /// The real file that a path of the entered view began as. `None` for one of an image.
    pub(crate) fn real_file(&self, path: PathBuf) -> Option<PathBuf> {
        match self.mount_of(&path) {
            Some((Source::Real(source), rest)) => Some(source.iter().chain(rest).collect()),
            None if !self.is_in_image() => Some(path),
            _ => None,
        }
    }

    pub(crate) fn storage_of(&self, path: &Path) -> Storage {
        let is_within = |directories: &[PathBuf]| directories.iter().any(|directory| path.starts_with(directory));

        match self.mount_of(path) {
            Some((Source::Real(_) | Source::Shared(_), _)) => Storage::Shared,
            Some((Source::Memory | Source::Text { .. }, _)) => Storage::Memory,
            Some((Source::Disk(_) | Source::Image, _)) => Storage::Private,
            None if self.is_in_image() && MEMORY.iter().all(|top| !path.starts_with(top)) => Storage::Private,
            None if is_within(&self.machines.kept) => Storage::Kept,
            None if is_within(&self.shared) => Storage::Shared,
            None if MEMORY.iter().any(|directory| path.starts_with(directory)) => Storage::Memory,
            None => Storage::Private,
        }
    }

    /// True if either file system holds more than [`MAX_BYTES`].
    pub(crate) fn are_overfull(&self) -> bool {
        let sizes = self.file_systems.iter().filter_map(|root| rustix::fs::fstatvfs(root).ok());
        sizes.into_iter().any(|size| (size.f_blocks - size.f_bfree) * size.f_frsize > MAX_BYTES)
    }

    /// See [`Supervisor::keep`](crate::Supervisor::keep).
    pub(crate) fn keep(&mut self, name: &str) -> io::Result<()> {
        self.leave()?;

        for directory in &self.machines.kept {
            let files = Layer::read(&below(&part("kept"), directory))?;
            if !files.entries.is_empty() {
                let is_plain = |name: &Name| {
                    matches!(FileType::from_raw_mode(name.mode), FileType::RegularFile | FileType::Directory)
                };
                files.write(&create_numbered(directory, name)?, is_plain)?;
            }
        }
        Ok(())
    }
}

fn part(name: &str) -> PathBuf {
    Path::new(PARTS).join(name)
}

/// Each has more room than [`MAX_BYTES`], so that the run ends before a program finds it full.
fn create_file_systems(mounts: &Mounts) -> io::Result<[OwnedFd; 2]> {
    let options = format!("mode=755,size={}", MAX_BYTES + MAX_BYTES / 4);
    for directory in [PARTS, DISKS, REPORTED] {
        mounts.create("tmpfs", Path::new(directory), &options)?;
    }
    Ok([open_path(Path::new(PARTS))?, open_path(Path::new(DISKS))?])
}

/// The existing directories that are within no other one. The root and the directories of a boot are left out.
fn outermost(directories: &[PathBuf]) -> Vec<PathBuf> {
    let is_of_boot = |path: &Path| {
        OF_BOOT.iter().chain(&MEMORY).any(|own| Path::new(own).starts_with(path))
            || path.starts_with("/proc")
            || path.starts_with(PARTS)
    };

    let mut all: Vec<PathBuf> = directories.iter().filter_map(|directory| directory.canonicalize().ok()).collect();
    all.retain(|directory| !is_of_boot(directory));
    all.sort();
    all.dedup_by(|inner, outer| inner.starts_with(outer));
    all
}
