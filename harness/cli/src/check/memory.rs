//! The default memory limit of `shakedown check`.

use std::fs;
use std::path::Path;

use bytesize::ByteSize;

/// Half of the memory that this process may use. Respects the limits of control groups, as set by Slurm, systemd and
/// containers, and those of `ulimit`. Returns 2 GiB if the size is unknown.
pub(super) fn usual() -> ByteSize {
    let Some(installed) = installed() else { return ByteSize::gib(2) };
    let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let group = least_limit(&groups, Path::new("/sys/fs/cgroup")).unwrap_or(u64::MAX);
    let own = least_own_limit(&fs::read_to_string("/proc/self/limits").unwrap_or_default()).unwrap_or(u64::MAX);

    // `ulimit` also counts the address space that growing tables and the allocator only reserve.
    ByteSize(installed.min(group).min(own / 4) / 2)
}

/// The lower of the limits of `ulimit -v` and `ulimit -d`. `limits` is the content of `/proc/self/limits`.
fn least_own_limit(limits: &str) -> Option<u64> {
    let soft = |line: &str| {
        let values = line.strip_prefix("Max address space").or_else(|| line.strip_prefix("Max data size"))?;
        values.split_whitespace().next()?.parse::<u64>().ok()
    };
    limits.lines().filter_map(soft).min()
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

/// The lowest memory limit of a process's control groups and their ancestors. `groups` is the content of
/// `/proc/self/cgroup`, with a line for each hierarchy: `0::/user.slice/job` for version 2, `4:memory:/slurm/job` for
/// version 1.
fn least_limit(groups: &str, root: &Path) -> Option<u64> {
    let limits = groups.lines().flat_map(|line| {
        let mut parts = line.splitn(3, ':').skip(1);
        let (controllers, path) = (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
        let (hierarchies, file) = match controllers {
            "" => (vec![root.to_owned(), root.join("unified")], "memory.max"),
            _ if controllers.split(',').any(|name| name == "memory") => {
                (vec![root.join("memory")], "memory.limit_in_bytes")
            }
            _ => (Vec::new(), ""),
        };
        // In a container, the path may be valid only on the host. Then only the root is visible.
        let path = path.trim_start_matches('/').to_owned();
        hierarchies.into_iter().flat_map(move |hierarchy| {
            let groups: Vec<_> = Path::new(&path).ancestors().map(|group| hierarchy.join(group).join(file)).collect();
            groups.into_iter().filter_map(|file| fs::read_to_string(file).ok()?.trim().parse().ok())
        })
    });
    limits.min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_memory_of_this_machine_is_known() {
        assert!(installed().is_some_and(|bytes| (1 << 28..1 << 46).contains(&bytes)), "{:?}", installed());
    }

    #[test]
    fn a_limit_of_the_address_space_applies() {
        let limits = "Max data size   unlimited  unlimited  bytes\nMax stack size  8192  unlimited  bytes\n";
        assert_eq!(least_own_limit(limits), None);
        assert_eq!(least_own_limit(&format!("{limits}Max address space  65536  unlimited  bytes\n")), Some(65536));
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
        let limit = |groups: &str| least_limit(groups, root.path());
        assert_eq!(limit("0::/user.slice/job\n"), Some(4096));
        assert_eq!(limit("0::/\n"), None);
        assert_eq!(limit("9:name=systemd:/\n4:cpu,memory:/slurm/job/step\n0::/user.slice\n"), Some(1024));
        assert_eq!(limit(""), None);
    }
}
