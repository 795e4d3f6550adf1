//! The directories that Linux fills at each boot, without anything through which a program could change the real machine.

use std::fs::{self, File, Permissions};
use std::io;
use std::net::Ipv4Addr;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;

use super::layers::create_directory;
use super::mounts::Mounts;
use crate::containers::{Account, below, inside};

const DEVICES: [&str; 6] = ["full", "null", "random", "tty", "urandom", "zero"];
const DEVICE_LINKS: [(&str, &str); 5] = [
    ("fd", "/proc/self/fd"),
    ("ptmx", "pts/ptmx"),
    ("stderr", "/proc/self/fd/2"),
    ("stdin", "/proc/self/fd/0"),
    ("stdout", "/proc/self/fd/1"),
];

/// A read-only mount of a device still permits writes, but no change of its mode.
pub(crate) fn create_dev(mounts: &Mounts, dev: &Path) -> io::Result<()> {
    fs::create_dir_all(dev.join("shm"))?;
    mounts.create("devpts", &dev.join("pts"), "newinstance,ptmxmode=0666,mode=0620")?;

    for name in DEVICES {
        let real = Path::new("/dev").join(name);
        if real.exists() {
            File::create(dev.join(name))?;
            mounts.bind_read_only(&real, &dev.join(name))?;
        }
    }
    DEVICE_LINKS.iter().try_for_each(|(name, target)| symlink(target, dev.join(name)))
}

/// Only the directories of processes stay writable. The programs of root own all other files, such as `/proc/sys`.
pub(crate) fn create_proc(mounts: &Mounts, proc: &Path) -> io::Result<()> {
    fs::create_dir(proc)?;
    mounts.bind(Path::new("/proc"), proc)?;

    for entry in fs::read_dir(proc)? {
        let entry = entry?;
        let is_of_process = entry.file_name().as_encoded_bytes().iter().all(u8::is_ascii_digit);
        if !is_of_process && !entry.file_type()?.is_symlink() {
            mounts.bind_read_only(&entry.path(), &entry.path())?;
        }
    }
    Ok(())
}

pub(crate) fn create_sys(sys: &Path, cpus: usize) -> io::Result<()> {
    let all = sys.join("devices/system/cpu");
    for cpu in 0..cpus {
        fs::create_dir_all(all.join(format!("cpu{cpu}")))?;
    }

    let list = cpu_list(cpus) + "\n";
    ["online", "possible", "present"].iter().try_for_each(|name| fs::write(all.join(name), &list))
}

/// The first CPUs, as the kernel lists them.
pub(crate) fn cpu_list(cpus: usize) -> String {
    if cpus == 1 { "0".to_owned() } else { format!("0-{}", cpus - 1) }
}

/// The new `/run` has the links and the empty directories of the real one, which a boot would create again.
pub(crate) fn create_run(run: &Path) -> io::Result<()> {
    fs::create_dir_all(run)?;

    let mut paths: Vec<_> = fs::read_dir("/run").into_iter().flatten().flatten().map(|entry| entry.path()).collect();
    paths.sort();
    for real in paths {
        let copy = run.join(real.file_name().unwrap_or_default());
        if let Ok(target) = fs::read_link(&real) {
            symlink(target, &copy)?;
        } else if real.is_dir() {
            fs::create_dir(&copy)?;
        }
    }
    Ok(())
}

pub(crate) fn create_shm(shm: &Path) -> io::Result<()> {
    fs::create_dir_all(shm)?;
    fs::set_permissions(shm, Permissions::from_mode(0o1777))
}

/// The files through which programs find hosts and users.
pub(crate) const NAME_FILES: [&str; 3] = ["/etc/hosts", "/etc/nsswitch.conf", "/etc/resolv.conf"];

pub(crate) fn write_name_files(layer: &Path, hosts: &[(String, Ipv4Addr)], name_server: Ipv4Addr) -> io::Result<()> {
    if !create_directory(layer, Path::new("/etc"))? {
        return Ok(());
    }

    let lines: String = hosts.iter().map(|(name, address)| format!("{address} {name}\n")).collect();
    let hosts = format!("127.0.0.1 localhost\n{lines}");
    let texts = [&hosts, "passwd: files\ngroup: files\nhosts: files\n", &format!("nameserver {name_server}\n")];

    NAME_FILES.into_iter().zip(texts).try_for_each(|(file, text)| replace(layer, file, text))
}

/// An engine writes this file into each container.
pub(crate) fn write_hostname(root: &Path, name: &str) -> io::Result<()> {
    if create_directory(root, Path::new("/etc"))? {
        replace(root, "/etc/hostname", &format!("{name}\n"))
    } else {
        Ok(())
    }
}

fn replace(layer: &Path, file: &str, text: &str) -> io::Result<()> {
    let own = below(layer, Path::new(file));
    // It may be a link.
    _ = fs::remove_file(&own);
    fs::write(own, text)
}

/// Names the user of this process in an image. Programs such as `initdb` refuse to run without that.
pub(crate) fn write_account(root: &Path, Account { name, home }: &Account) -> io::Result<()> {
    let user = rustix::process::geteuid().as_raw();
    let group = rustix::process::getegid().as_raw();

    let users = inside(root, "/etc/passwd")?;
    let others = fs::read_to_string(&users).unwrap_or_default();
    fs::write(users, format!("{name}:x:{user}:{group}::{home}:/bin/sh\n{others}"))?;

    let groups = inside(root, "/etc/group")?;
    let others = fs::read_to_string(&groups).unwrap_or_default();
    fs::write(groups, format!("{name}:x:{group}:\n{others}"))
}
