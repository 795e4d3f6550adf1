//! The contents of those files in `/proc` that would reveal the load, memory or time of the real machine.

use std::fs;

use super::{FREE_MEMORY, TOTAL_MEMORY, cpu_mask};
use crate::linux::calls::network::tables;
use crate::linux::calls::{Call, Descriptor};
use crate::linux::sandbox::views::cpu_list;
use crate::linux::tracer::Tracer;
use crate::linux::tracer::clock::SECOND;

/// The memory that every process appears to use.
const PAGES: u64 = 4_096;
const PAGE_SIZE: u64 = 4_096;

/// Returns `None` if the real contents may be read.
pub(crate) fn contents(tracer: &mut Tracer, call: &Call, file: &Descriptor) -> Option<String> {
    let path = fs::read_link(file.path()).ok()?;
    let cpus = tracer.views.cpus(call.host);
    let parts: Vec<&str> = path.to_str()?.strip_prefix("/proc/")?.split('/').collect();

    let text = match parts[..] {
        ["cpuinfo"] => processors(&fs::read_to_string(&path).ok()?, cpus),
        ["loadavg"] => "0.00 0.00 0.00 1/1 1\n".to_owned(),
        ["meminfo"] => memory(),
        ["stat"] => machine_statistics((call.clock.date() - call.clock.now()) / SECOND, cpus),
        ["uptime"] => format!("{0:.2} {0:.2}\n", call.clock.now() as f64 / SECOND as f64),
        ["cgroups" | "diskstats" | "interrupts" | "locks" | "softirqs" | "swaps" | "vmstat" | "zoneinfo"] => {
            String::new()
        }
        ["pressure", _] => String::new(),
        ["sys", "fs", "file-nr"] => "1024\t0\t1048576\n".to_owned(),
        ["sys", "kernel", "random", "uuid"] => uuid(&tracer.hosts[call.host].random_bytes(16)),
        ["sys", "kernel", "random", "boot_id"] => {
            uuid(&(u128::from(tracer.hosts[call.host].reboots) << 96 | call.host as u128).to_be_bytes())
        }
        ["sys", ..] => return None,
        [.., "net", name] => tables::contents(tracer, call.host, name, &path)?,
        [.., "stat"] => process_statistics(&fs::read_to_string(&path).ok()?)?,
        [.., "statm"] => format!("{PAGES} {PAGES} 0 0 0 0 0\n"),
        [.., "status"] => fs::read_to_string(&path).ok()?.lines().filter_map(|line| status_line(line, cpus)).collect(),
        [.., "cgroup"] => "0::/\n".to_owned(),
        [.., "mountinfo"] => "1 1 0:1 / / rw - tmpfs tmpfs rw\n".to_owned(),
        [.., "mounts"] => "tmpfs / tmpfs rw 0 0\n".to_owned(),
        [.., "io"] => "rchar: 0\nwchar: 0\nsyscr: 0\nsyscw: 0\nread_bytes: 0\nwrite_bytes: 0\n".to_owned(),
        [.., "schedstat"] => "0 0 0\n".to_owned(),
        [.., "numa_maps" | "sched" | "smaps" | "smaps_rollup"] => String::new(),
        _ => return None,
    };

    if text.is_empty() {
        tracer.note_stub(call, format!("the empty file `{}` in /proc", parts.last()?));
    }
    Some(text)
}

/// Describes each CPU as a core of its own, of the model of the first real one.
fn processors(real: &str, cpus: usize) -> String {
    let mut text = String::new();
    for cpu in 0..cpus {
        for line in real.lines().take_while(|line| !line.is_empty()) {
            let (label, real) = line.split_once(':').unwrap_or((line, ""));
            text += &match label.trim() {
                "cpu MHz" => format!("{label}: 1000.000\n"),
                "processor" | "core id" | "apicid" | "initial apicid" => format!("{label}: {cpu}\n"),
                "siblings" | "cpu cores" => format!("{label}: {cpus}\n"),
                _ => format!("{label}:{real}\n"),
            };
        }
        text += "\n";
    }
    text.replace(" rdrand", "").replace(" rdseed", "")
}

fn memory() -> String {
    let sizes = [("MemTotal", TOTAL_MEMORY), ("MemFree", FREE_MEMORY), ("MemAvailable", FREE_MEMORY)];
    let unused = ["Buffers", "Cached", "Active", "Inactive", "SwapTotal", "SwapFree", "Shmem"].map(|name| (name, 0));

    sizes.iter().chain(&unused).map(|(name, bytes)| format!("{name}: {} kB\n", bytes / 1024)).collect()
}

fn machine_statistics(boot_date: i64, cpus: usize) -> String {
    let idle = |name: &str, ticks: usize| format!("cpu{name} 0 0 0 {ticks} 0 0 0 0 0 0\n");
    let each: String = (0..cpus).map(|cpu| idle(&cpu.to_string(), 100)).collect();

    let all = idle(" ", 100 * cpus);
    format!("{all}{each}intr 0\nctxt 0\nbtime {boot_date}\nprocesses 1\nprocs_running 1\nprocs_blocked 0\n")
}

fn uuid(bytes: &[u8]) -> String {
    let digits: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    format!("{}-{}-4{}-8{}-{}\n", &digits[..8], &digits[8..12], &digits[13..16], &digits[17..20], &digits[20..])
}

/// The fields have the numbers of `proc_pid_stat(5)`. Those for ids, threads and addresses stay.
fn process_statistics(real: &str) -> Option<String> {
    let (id_and_name, fields) = real.rsplit_once(") ")?;

    let mut text = format!("{id_and_name})");
    for (number, field) in (3..).zip(fields.split_whitespace()) {
        text += " ";
        match number {
            3 if field != "Z" => text += "S",
            3..=8 | 20 | 26..=28 | 45..=51 => text += field,
            23 => text += &(PAGES * PAGE_SIZE).to_string(),
            24 => text += &PAGES.to_string(),
            _ => text += "0",
        }
    }
    Some(text + "\n")
}

fn status_line(line: &str, cpus: usize) -> Option<String> {
    let (label, real) = line.split_once(":\t")?;

    let value = match label {
        "State" if !real.starts_with('Z') => "S (sleeping)",
        "TracerPid" | "voluntary_ctxt_switches" | "nonvoluntary_ctxt_switches" => "0",
        "Cpus_allowed" => &format!("{:x}", cpu_mask(cpus)),
        "Cpus_allowed_list" => &cpu_list(cpus),
        "SigQ" | "FDSize" => return None,
        "VmPeak" | "VmSize" | "VmHWM" | "VmRSS" => &format!("{} kB", PAGES * PAGE_SIZE / 1024),
        _ if real.ends_with(" kB") => "0 kB",
        _ => real,
    };
    Some(format!("{label}:\t{value}\n"))
}
