//! Selects and runs the tests, with the arguments of libtest that matter here.

/// Pairs functions with their names.
macro_rules! named {
    ($($function:ident)*) => { &[$((stringify!($function), $function)),*] };
}

mod driver;
mod orders;
#[allow(unsafe_code, unsafe_op_in_unsafe_fn)]
mod probes;
mod sink;
#[allow(unsafe_code, unsafe_op_in_unsafe_fn)]
mod switches;
mod views;

use std::cell::LazyCell;
use std::process::Command;

use driver::Run;
use shakedown_supervisor::{Error, Supervisor};

const PROBE_FLAG: &str = "--probe";

pub fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    if arguments.first().is_some_and(|first| first == PROBE_FLAG) {
        return probes::run(&arguments[1]);
    }

    let trial = LazyCell::new(Supervisor::trial);
    let names = probes::COMPARED.iter().map(|(name, _)| *name).chain(own_tests().map(|(name, _)| *name));
    for name in names.filter(|name| is_selected(name, &arguments)) {
        if arguments.iter().any(|argument| argument == "--list") {
            println!("{name}: test");
            continue;
        }

        match &*trial {
            Ok(()) => {
                run_test(name);
                println!("test {name} ... ok");
            }
            Err(denial @ Error::Unsupported(_)) => println!("test {name} ... ignored, {denial}"),
            Err(failure @ Error::Failed(_)) => panic!("{failure}"),
        }
    }
}

fn is_selected(name: &str, arguments: &[String]) -> bool {
    let mut filters = Vec::new();
    let mut arguments = arguments.iter().map(String::as_str);

    while let Some(argument) = arguments.next() {
        match argument {
            "--ignored" => return false,
            "--skip" | "--test-threads" | "--format" | "--color" | "-Z" => {
                let value = arguments.next().unwrap_or_default();
                if argument == "--skip" && name.contains(value) {
                    return false;
                }
            }
            flag if flag.starts_with('-') => {}
            filter => filters.push(filter),
        }
    }
    filters.is_empty() || filters.iter().any(|filter| name.contains(filter))
}

fn own_tests() -> impl Iterator<Item = &'static (&'static str, fn())> {
    orders::TESTS.iter().chain(views::TESTS).chain(switches::TESTS)
}

fn run_test(name: &str) {
    match own_tests().find(|(known, _)| *known == name) {
        Some((_, test)) => test(),
        None => compare_with_kernel(name),
    }
}

fn own_path() -> String {
    std::env::current_exe().expect("the test has a path").display().to_string()
}

fn compare_with_kernel(probe: &str) {
    let expected = run_natively(probe);

    let [_, first, second] = [None, Some(3), Some(3)].map(|every| {
        let mut run = Run::new(1);
        run.world.every = every;
        run.supervisor.begin_preemptions();

        let program = run.spawn(0, &[&own_path(), PROBE_FLAG, probe]);
        assert_eq!(run.finish(program), Ok(()), "{probe}: {}", run.output);
        assert_eq!(run.output, expected, "{probe}, preempted every {every:?}");
        run.supervisor.journal()
    });

    // A worker of the kernel moves the bytes of a pseudo-terminal in real time.
    if !probe.starts_with("terminal") {
        assert_eq!(first.first_difference(&second), None);
        assert_eq!(first.digest(), second.digest());
    }
}

fn run_natively(probe: &str) -> String {
    let directory = format!("{}/probe-{}", env!("CARGO_TARGET_TMPDIR"), std::process::id());
    std::fs::create_dir_all(&directory).expect("the directory can be created");

    let output =
        Command::new(own_path()).args([PROBE_FLAG, probe]).current_dir(&directory).output().expect("it starts");
    std::fs::remove_dir_all(&directory).expect("the directory can be removed");

    assert!(output.status.success() && !output.stdout.is_empty(), "{probe}: {output:?}");
    String::from_utf8_lossy(&output.stdout).into_owned()
}
