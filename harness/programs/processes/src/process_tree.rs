//! Finds the processes of a host that has no namespaces: all descendants of its keeper. A process group is not enough,
//! since each process of PostgreSQL has its own.

use std::io;
use std::time::{Duration, Instant};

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

fn dies_of_sigterm(pid: i32) -> bool {
    let status = std::fs::read(format!("/proc/{pid}/status")).unwrap_or_default();
    let status = String::from_utf8_lossy(&status);

    let set = |name| u64::from_str_radix(status.lines().find_map(|line| line.strip_prefix(name))?.trim(), 16).ok();
    let lacks_it = |set: u64| set & (1 << (Signal::TERM.as_raw() - 1)) == 0;
    ["SigBlk:", "SigIgn:", "SigCgt:"].into_iter().all(|name| set(name).is_some_and(lacks_it))
}

/// True if every thread of every descendant has stopped or ended. Needs Linux.
pub(crate) fn stand_still() -> bool {
    descendants().into_iter().all(|pid| has_all_threads_in(pid, &['T', 't', 'Z', 'X']))
}

fn has_all_threads_in(pid: i32, states: &[char]) -> bool {
    let mut threads = std::fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten();
    threads.all(|thread| {
        let status = thread.and_then(|thread| std::fs::read(thread.path().join("stat"))).unwrap_or_default();
        String::from_utf8_lossy(&status).rsplit_once(") ").is_none_or(|(_, state)| state.starts_with(states))
    })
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
    if cfg!(target_os = "linux") { of_proc() } else { of_ps().unwrap_or_default() }
}

fn of_proc() -> Vec<(i32, i32)> {
    let parent = |entry: std::fs::DirEntry| {
        let pid = entry.file_name().to_str()?.parse().ok()?;
        // The file begins with `17 (name) R 16`.
        let status = String::from_utf8_lossy(&std::fs::read(entry.path().join("stat")).ok()?).into_owned();
        Some((pid, status.rsplit(") ").next()?.split(' ').nth(1)?.parse().ok()?))
    };
    std::fs::read_dir("/proc").into_iter().flatten().flatten().filter_map(parent).collect()
}

fn of_ps() -> io::Result<Vec<(i32, i32)>> {
    use std::process::{Command, Stdio};
    let ps = Command::new("/bin/ps").args(["-A", "-o", "pid=", "-o", "ppid="]).stdout(Stdio::piped()).spawn()?;
    let (own, output) = (ps.id() as i32, ps.wait_with_output()?.stdout);
    let numbers: Vec<i32> = String::from_utf8_lossy(&output).split_whitespace().flat_map(str::parse).collect();
    Ok(numbers.as_chunks().0.iter().map(|&[pid, parent]| (pid, parent)).filter(|(pid, _)| *pid != own).collect())
}
