//! The default memory limit of `shakedown check`.

use std::fs;
use std::path::Path;

use bytesize::ByteSize;
use procfs_core::process::{LimitValue, Limits};
use procfs_core::{FromRead, ProcessCGroups};

/// Half of the memory that this process may use. Respects the limits of control groups, as set by Slurm, systemd and
/// containers, and those of `ulimit`. Returns 2 GiB if the size is unknown.
pub(super) fn usual() -> ByteSize {
    let Some(installed) = installed() else { return ByteSize::gib(2) };
    let groups = ProcessCGroups::from_file("/proc/self/cgroup").ok();
    let group = groups.and_then(|groups| least_limit(&groups, Path::new("/sys/fs/cgroup"))).unwrap_or(u64::MAX);
    let own = least_own_limit().unwrap_or(u64::MAX);

    // `ulimit` also counts the address space that growing tables and the allocator only reserve.
    ByteSize(installed.min(group).min(own / 4) / 2)
}

/// The lower of the limits of `ulimit -v` and `ulimit -d`.
fn least_own_limit() -> Option<u64> {
    let limits = Limits::from_file("/proc/self/limits").ok()?;
    let soft = [limits.max_address_space.soft_limit, limits.max_data_size.soft_limit];
    soft.into_iter().filter_map(|limit| if let LimitValue::Value(bytes) = limit { Some(bytes) } else { None }).min()
}

/// The memory of the machine in bytes. sysinfo would also read the statistics of all processors.
#[cfg(target_os = "linux")]
fn installed() -> Option<u64> {
    use std::io::{BufRead, BufReader};

    let mut lines = BufReader::new(fs::File::open("/proc/meminfo").ok()?).lines().map_while(Result::ok);
    let kibibytes = |line: String| line.strip_prefix("MemTotal:")?.strip_suffix("kB")?.trim().parse::<u64>().ok();
    Some(lines.find_map(kibibytes)? << 10)
}

#[cfg(not(target_os = "linux"))]
fn installed() -> Option<u64> {
    let mut system = sysinfo::System::new().ok()?;
    system.refresh_memory();
    Some(system.total_memory())
}

/// The lowest memory limit of a process's control groups and their ancestors. Version 2 names no controllers.
fn least_limit(groups: &ProcessCGroups, root: &Path) -> Option<u64> {
    let mut files = Vec::new();
    for group in groups {
        // In a container, the path may be valid only on the host. Then only the root is visible.
        for path in Path::new(group.pathname.trim_start_matches('/')).ancestors() {
            if group.controllers.is_empty() {
                files.extend([root, &root.join("unified")].map(|mount| mount.join(path).join("memory.max")));
            } else if group.controllers.iter().any(|name| name == "memory") {
                files.push(root.join("memory").join(path).join("memory.limit_in_bytes"));
            }
        }
    }
    files.iter().filter_map(|file| fs::read_to_string(file).ok()?.trim().parse().ok()).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_memory_of_this_machine_is_known() {
        assert!(installed().is_some_and(|bytes| (1 << 28..1 << 46).contains(&bytes)), "{:?}", installed());
    }

    #[test]
    fn the_lowest_limit_of_a_group_and_its_ancestors_applies() {
        let root = tempfile::tempdir().expect("a temporary folder can be created");
        let write = |file: &str, limit: &str| {
            let file = root.path().join(file);
            fs::create_dir_all(file.parent().expect("the file is in a folder")).expect("a folder can be made");
            fs::write(file, limit).expect("a file can be written");
        };
        write("memory.max", "max\n");
        write("user.slice/memory.max", "4096\n");
        write("user.slice/job/memory.max", "8192\n");
        write("memory/slurm/job/memory.limit_in_bytes", "1024\n");
        let limit = |groups: &str| least_limit(&ProcessCGroups::from_read(groups.as_bytes()).ok()?, root.path());
        assert_eq!(limit("0::/user.slice/job\n"), Some(4096));
        assert_eq!(limit("0::/\n"), None);
        assert_eq!(limit("9:name=systemd:/\n4:cpu,memory:/slurm/job/step\n0::/user.slice\n"), Some(1024));
        assert_eq!(limit(""), None);
    }
}
