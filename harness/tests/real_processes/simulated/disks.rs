//! The simulated disk of a program keeps all that was synced, in any way, and nothing else for certain.

use std::fs;

use crate::project::Project;

const RUN: &str = "run --system durable.toml --clients 1 --operations 30 --time 1s";

fn durable() -> Project {
    let project = Project::empty();
    fs::write(project.path("durable.py"), include_str!("durable.py")).unwrap();
    fs::write(project.path("durable.toml"), include_str!("durable.toml")).unwrap();
    project
}

#[test]
#[ignore = "needs Python and namespaces"]
fn every_way_to_sync_survives_a_power_loss() {
    let project = durable();
    for mode in ["fsync", "dsync", "whole-disk", "rename", "mmap", "sqlite-full", "no-directory-sync"] {
        project.expect(&format!("{RUN} --mode {mode} --seeds 1..4"), 0, "made the same system calls");
    }
}

#[test]
#[ignore = "needs Python and namespaces"]
fn every_missing_sync_loses_a_write() {
    let project = durable();
    for mode in ["wrong-file", "rename-unsynced", "mmap-wrong-range", "sqlite-normal", "in-memory", "elsewhere"] {
        project.expect(&format!("{RUN} --mode {mode} --seeds 12 --stop-after 1"), 1, "breaks writes-kept");
        project.expect("replay latest", 1, "byte for byte");
    }
}

#[test]
#[ignore = "needs Python and namespaces"]
fn a_failure_that_needs_the_strict_disk_says_so() {
    let project = durable().edit("durable.toml", "nodes", "sync_keeps_name = false\nnodes");
    project.expect(&format!("{RUN} --mode no-directory-sync --seeds 12 --stop-after 1"), 1, "needs `sync_keeps_name`");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn data_that_no_power_loss_reaches_is_named() {
    let project = durable();
    project.expect(&format!("{RUN} --mode outside --seed 0"), 3, "which is outside {dir}");
    project.expect(&format!("{RUN} --mode shared --seed 0"), 0, "no power loss reaches /tmp/log-of-durable");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn an_append_can_leave_zeros_or_a_part_of_itself() {
    let project = durable();
    project.expect(&format!("{RUN} --mode large --faults full --seeds 4 --stop-after 1 --keep none"), 1, "writes-kept");

    let minds_zeros = format!("{RUN} --mode minds-zeros --seeds 8 --stop-after 1");
    project.expect(&minds_zeros, 1, "zeros at the end of a file");
    project.edit("durable.toml", "nodes", "zeros_after_power_loss = false\nnodes").expect(&minds_zeros, 0, "PASSED");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn old_data_is_written_back() {
    let project = durable().edit("durable.toml", "nodes", "ready_ms = 90000\nnodes");
    project.expect(&format!("{RUN} --mode old-id --seeds 1..4"), 0, "every guarantee held");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn syncs_are_slow_or_fail_and_disks_fill_up() {
    let project = durable();
    project.expect(&format!("{RUN} --mode fsync --seed 0 --faults slow-sync"), 0, "took effect: slow-sync");

    for (fault, error) in [("failing-sync", "Input/output error"), ("full", "No space left")] {
        let project = durable();
        project.expect(&format!("{RUN} --mode rename --seed 0 --faults {fault}"), 0, "every guarantee held");
        assert!(project.read(&format!("{}/servers/n1.log", project.run())).contains(error), "{fault}");
    }
}

#[test]
#[ignore = "needs Python and namespaces"]
fn an_exit_after_a_refused_call_is_not_judged() {
    durable().expect(&format!("{RUN} --mode copy --seed 0"), 3, "copy_file_range");
}
