//! Finds the processes of a host that has no namespaces: all descendants of its keeper. A process group is not enough,
//! since each process of PostgreSQL has its own.

use std::io;
use std::time::{Duration, Instant};

use procfs_core::FromRead;
use procfs_core::process::Stat;
use rustix::process::{Pid, Signal, getpid, kill_process};

/// Makes a process whose parent ends a child of this one, where the system allows it.
pub(crate) fn adopt_orphans() -> io::Result<()> {
    #[cfg(target_os = "linux")]
    rustix::process::set_child_subreaper(Some(getpid()))?;
    Ok(())
}

/// Returns false if there are none.
pub(crate) fn signal_descendants(signal: Signal) -> bool {
    signal_below(getpid().as_raw_pid(), signal)
}

/// Kills what a child of this process has started.
pub(crate) fn kill_descendants(child: u32) {
    signal_below(child.cast_signed(), Signal::KILL);
}

pub(crate) fn descendants() -> Vec<i32> {
    let mut family = vec![getpid().as_raw_pid()];
    add_descendants(&mut family);
    family.split_off(1)
}

/// These processes and their descendants, without those that only wait to be reaped. Needs Linux.
pub(crate) fn living_with_descendants(ancestors: impl Iterator<Item = Pid>) -> Vec<Pid> {
    let mut family = ancestors.map(Pid::as_raw_pid).collect();
    add_descendants(&mut family);

    family.retain(|pid| !has_all_threads_in(*pid, &['Z', 'X']));
    family.into_iter().filter_map(Pid::from_raw).collect()
}

/// Ends the descendants that have children and die of SIGTERM. If they got it together with their children, they could
/// still reap one, and its status would be lost. Needs Linux.
pub(crate) fn end_wrappers() {
    const PATIENCE: Duration = Duration::from_secs(1);

    let all = parents();
    let mut wrappers = descendants();
    wrappers.retain(|pid| all.iter().any(|(_, parent)| parent == pid) && dies_of_sigterm(*pid));
    wrappers.iter().filter_map(|pid| Pid::from_raw(*pid)).for_each(|pid| _ = kill_process(pid, Signal::TERM));

    // A stopped process dies as soon as it continues.
    let began = Instant::now();
    while began.elapsed() < PATIENCE && !wrappers.iter().all(|pid| has_all_threads_in(*pid, &['T', 'Z', 'X'])) {
        std::thread::sleep(Duration::from_millis(1));
    }
}

/// Reads `stat`, since the library can't read the `status` of a process whose name is no UTF-8.
fn dies_of_sigterm(pid: i32) -> bool {
    let Ok(stat) = Stat::from_file(format!("/proc/{pid}/stat")) else { return false };
    (stat.blocked | stat.sigignore | stat.sigcatch) & (1 << (Signal::TERM.as_raw() - 1)) == 0
}

/// True if every thread of every descendant has stopped or ended. Needs Linux.
pub(crate) fn stand_still() -> bool {
    descendants().into_iter().all(|pid| has_all_threads_in(pid, &['T', 't', 'Z', 'X']))
}

fn has_all_threads_in(pid: i32, states: &[char]) -> bool {
    stats_in(&format!("/proc/{pid}/task")).all(|thread| states.contains(&thread.state))
}

fn add_descendants(family: &mut Vec<i32>) {
    let all = parents();
    while let Some((child, _)) = all.iter().find(|(child, parent)| family.contains(parent) && !family.contains(child)) {
        family.push(*child);
    }
}

fn signal_below(ancestor: i32, signal: Signal) -> bool {
    let mut family = vec![ancestor];
    loop {
        let known = family.len();
        add_descendants(&mut family);
        family[known..].iter().filter_map(|pid| Pid::from_raw(*pid)).for_each(|pid| _ = kill_process(pid, signal));
        // A process may have forked before it was stopped.
        if family.len() == known || signal != Signal::STOP {
            return family.len() > 1;
        }
    }
}

/// The id of each process, with that of its parent.
fn parents() -> Vec<(i32, i32)> {
    if cfg!(target_os = "linux") {
        return stats_in("/proc").map(|process| (process.pid, process.ppid)).collect();
    }
    of_ps().unwrap_or_default()
}

/// The processes or threads in a folder of `/proc`, without those that end meanwhile.
fn stats_in(folder: &str) -> impl Iterator<Item = Stat> {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let numbered = entries.filter(|entry| entry.file_name().as_encoded_bytes().iter().all(u8::is_ascii_digit));
    numbered.flat_map(|entry| Stat::from_file(entry.path().join("stat")))
}

fn of_ps() -> io::Result<Vec<(i32, i32)>> {
    use std::process::{Command, Stdio};
    let ps = Command::new("/bin/ps").args(["-A", "-o", "pid=", "-o", "ppid="]).stdout(Stdio::piped()).spawn()?;
    let (own, output) = (ps.id() as i32, ps.wait_with_output()?.stdout);
    let numbers: Vec<i32> = String::from_utf8_lossy(&output).split_whitespace().flat_map(str::parse).collect();
    Ok(numbers.as_chunks().0.iter().map(|&[pid, parent]| (pid, parent)).filter(|(pid, _)| *pid != own).collect())
}
