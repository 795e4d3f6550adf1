//! The namespaces and mounts of a run. They hide the changing parts of the real machine, and vanish with the supervisor.

mod interfaces;

use std::fs::{self, DirBuilder, File};
use std::io;
use std::net::Ipv4Addr;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::fs::{DirBuilderExt, symlink};
use std::path::{Path, PathBuf};

use rustix::net::{AddressFamily, SocketType};
use rustix::process::{Resource, Rlimit};
use shakedown_machine::Namespaces;

use super::sys::process;
use super::{Context, Privileged};
use crate::{DIRECTORY, Error, REPORTS, Setup};

/// The supervisor's own files.
pub const PRIVATE: &str = "/run/.supervisor";

/// From this version on, an ordinary user may mount overlays.
const OLDEST_KERNEL: [u32; 2] = [5, 11];

const NO_NAMESPACES: &str = "user namespaces are not allowed (on Ubuntu, run `sudo sysctl \
    kernel.apparmor_restrict_unprivileged_userns=0`; in Docker, use `--privileged`)";
const NO_MOUNTS: &str = "mounts in a user namespace are not allowed (on Ubuntu, run `sudo sysctl \
    kernel.apparmor_restrict_unprivileged_userns=0`; in Docker, use `--privileged`)";
const NO_PERSONALITY: &str =
    "the system call personality is not allowed (in Docker, use `--security-opt seccomp=unconfined`)";
const NO_SECCOMP: &str = "the system call seccomp is not allowed (in Docker, use `--security-opt seccomp=unconfined`)";

/// The directories of `/run` in which some distributions keep programs.
const KEPT_IN_RUN: [&str; 4] = ["host", "media", "user", "wrappers"];

pub struct Sandbox {
    pub namespaces: Namespaces,
    pub unprotected: Vec<PathBuf>,
}

/// Returns in the first process of new namespaces.
pub fn enter(setup: &Setup) -> Result<Sandbox, Error> {
    check_kernel()?;
    let namespaces = Namespaces::enter("supervisor").privileged("entering namespaces", NO_NAMESPACES)?;

    process::disable_address_randomization().privileged("disabling address randomization", NO_PERSONALITY)?;
    process::check_seccomp().privileged("checking seccomp", NO_SECCOMP)?;
    configure_process().context("configuring the supervisor process")?;

    mount_system(&namespaces).privileged("mounting the file systems", NO_MOUNTS)?;
    add_hosts(&namespaces, setup).context("creating the files of the hosts")?;
    let unprotected = mount_overlays(&namespaces, &setup.overlays);
    Ok(Sandbox { namespaces, unprotected })
}

fn check_kernel() -> Result<(), Error> {
    let system = rustix::system::uname();
    let release = system.release().to_string_lossy();
    let version: Vec<u32> = release.split(['.', '-']).map_while(|part| part.parse().ok()).collect();

    if version[..] < OLDEST_KERNEL[..] {
        let [major, minor] = OLDEST_KERNEL;
        return Err(Error::Unsupported(format!("Linux {release}, which is older than {major}.{minor}")));
    }
    Ok(())
}

fn configure_process() -> rustix::io::Result<()> {
    rustix::process::setsid()?;
    rustix::process::umask(0o022.into());

    let maximum = rustix::process::getrlimit(Resource::Nofile).maximum;
    rustix::process::setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum })
}

fn mount_system(namespaces: &Namespaces) -> io::Result<()> {
    namespaces.mount_with(Path::new("none"), Path::new("/"), libc::MS_REC | libc::MS_PRIVATE, "")?;
    namespaces.mount("proc", Path::new("/proc"))?;
    namespaces.mount("tmpfs", Path::new("/dev/shm"))?;

    namespaces.mount("tmpfs", Path::new("/sys"))?;
    let cpus = Path::new("/sys/devices/system/cpu");
    fs::create_dir_all(cpus.join("cpu0"))?;
    for list in ["online", "possible", "present"] {
        fs::write(cpus.join(list), "0\n")?;
    }

    replace_run(namespaces)
}

/// Replaces `/run`, but keeps its links and the names of its directories.
fn replace_run(namespaces: &Namespaces) -> io::Result<()> {
    let run = Path::new("/run");
    let original = File::open(run)?;
    namespaces.mount("tmpfs", run)?;

    // With mounts of their own, their inode numbers don't depend on the real `/run`.
    for directory in [DIRECTORY, PRIVATE, REPORTS] {
        fs::create_dir(directory)?;
        namespaces.mount_with(Path::new("tmpfs"), Path::new(directory), 0, "mode=755")?;
    }

    for entry in fs::read_dir(format!("/proc/self/fd/{}", original.as_raw_fd()))?.flatten() {
        let copy = run.join(entry.file_name());
        if let Ok(target) = fs::read_link(entry.path()) {
            _ = symlink(target, &copy);
        } else if entry.path().is_dir() {
            fs::create_dir_all(&copy)?;
            if KEPT_IN_RUN.iter().any(|name| entry.file_name() == *name) {
                _ = namespaces.mount_with(&entry.path(), &copy, libc::MS_BIND | libc::MS_REC, "");
            }
        }
    }
    Ok(())
}

fn add_hosts(namespaces: &Namespaces, setup: &Setup) -> io::Result<()> {
    let mut hosts = "127.0.0.1 localhost\n".to_owned();
    for (name, address) in &setup.hosts {
        hosts += &format!("{address} {name}\n");
        DirBuilder::new().mode(0o700).recursive(true).create(Path::new(DIRECTORY).join(name))?;
    }

    let files = [
        ("hosts", hosts.as_str()),
        ("nsswitch.conf", "passwd: files\ngroup: files\nhosts: files\n"),
        ("resolv.conf", "nameserver 127.0.0.1\n"),
    ];
    for (name, text) in files {
        let ours = Path::new(PRIVATE).join(name);
        fs::write(&ours, text)?;

        let real = Path::new("/etc").join(name);
        if real.exists() {
            namespaces.bind(&ours, &real)?;
        }
    }
    Ok(())
}

/// Returns the existing directories that got no overlay.
fn mount_overlays(namespaces: &Namespaces, directories: &[PathBuf]) -> Vec<PathBuf> {
    let mut directories: Vec<_> = directories.iter().filter_map(|directory| directory.canonicalize().ok()).collect();
    directories.sort();
    directories.dedup();

    // The kernel refuses a directory with mounts below it. The directories within it may still work.
    let mut covered: Vec<&Path> = Vec::new();
    let mut unprotected = Vec::new();
    for (number, directory) in directories.iter().enumerate() {
        if covered.iter().any(|parent| directory.starts_with(parent)) {
            continue;
        }

        let hides_own_files = Path::new(PRIVATE).starts_with(directory);
        if !hides_own_files && mount_overlay(namespaces, directory, number).is_ok() {
            covered.push(directory);
        } else {
            unprotected.push(directory.clone());
        }
    }
    unprotected
}

fn mount_overlay(namespaces: &Namespaces, directory: &Path, number: usize) -> io::Result<()> {
    let lower = File::open(directory)?;
    let upper = format!("{PRIVATE}/upper-{number}");
    let work = format!("{PRIVATE}/work-{number}");

    fs::create_dir(&work)?;
    fs::create_dir(&upper)?;
    fs::set_permissions(&upper, lower.metadata()?.permissions())?;

    let options = format!("lowerdir=/proc/self/fd/{},upperdir={upper},workdir={work},userxattr", lower.as_raw_fd());
    namespaces.mount_with(Path::new("overlay"), directory, 0, &options)
}

/// The host name, network interfaces, abstract sockets and System V objects of one host.
pub struct HostNamespaces {
    pub files: Vec<OwnedFd>,
    /// A real socket, for questions about the interfaces.
    pub socket: OwnedFd,
}

impl HostNamespaces {
    /// Creates them, and leaves this process in them.
    pub fn enter(name: &str, address: Ipv4Addr) -> io::Result<HostNamespaces> {
        process::unshare(libc::CLONE_NEWIPC | libc::CLONE_NEWNET | libc::CLONE_NEWUTS)?;
        rustix::system::sethostname(name.as_bytes())?;

        let socket = rustix::net::socket(AddressFamily::INET, SocketType::DGRAM, None)?;
        interfaces::configure(&socket, address)?;

        let mut files = Vec::new();
        for kind in ["ipc", "net", "uts"] {
            files.push(File::open(format!("/proc/self/ns/{kind}"))?.into());
        }
        Ok(HostNamespaces { files, socket })
    }
}
