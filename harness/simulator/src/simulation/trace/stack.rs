//! Finds the service's own lines in the stack of a task.

use std::backtrace::Backtrace;
use std::sync::Arc;

/// Parts of the paths of the standard library, of dependencies, and of Shakedown as a path dependency.
const FOREIGN: [&str; 12] = [
    "/rustc/",
    "/rustlib/",
    "/registry/src/",
    "/git/checkouts/",
    "/vendor/",
    "harness/engine/src/",
    "harness/machine/src/",
    "harness/simulator/src/",
    "harness/stand-ins/src/",
    "harness/system/src/",
    "systems-under-test/src/",
    "workloads/src/",
];

#[derive(Clone, Debug)]
pub struct Stack(Arc<Backtrace>);

impl Stack {
    pub fn capture() -> Stack {
        // Another run may hold the lock of backtraces. Waiting for it must not change the order of this run's threads.
        Stack(Arc::new(shakedown_machine::unsimulated(Backtrace::force_capture)))
    }

    /// The places such as `main.rs:12`, the innermost first. This takes a millisecond, and finds none without debug
    /// information.
    pub fn own_lines(&self) -> Vec<String> {
        own_lines(&self.0.to_string())
    }
}

/// Stable Rust gives the frames of a backtrace only as text.
fn own_lines(backtrace: &str) -> Vec<String> {
    let backtrace = backtrace.replace('\\', "/");
    let places = backtrace.lines().filter_map(|line| line.trim_start().strip_prefix("at "));
    let of_task = places.take_while(|place| !place.contains("runtime/task/core.rs"));

    let mut lines: Vec<String> = of_task.filter(|place| is_own(place)).filter_map(file_and_line).collect();
    lines.dedup();
    lines
}

pub(crate) fn is_own(path: &str) -> bool {
    !FOREIGN.iter().any(|part| path.contains(part))
}

fn file_and_line(place: &str) -> Option<String> {
    let (file, position) = place.rsplit('/').next()?.split_once(".rs:")?;
    Some(format!("{file}.rs:{}", position.split(':').next()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_lines_of_the_task_in_the_service_count() {
        let backtrace = "
   0: tokio::sync::batch_semaphore::Semaphore::poll_acquire
             at /cargo/registry/src/index/tokio-1.51.0/src/sync/batch_semaphore.rs:495:30
   1: shop::Pool::get::{{closure}}
             at ./src/pool.rs:31:44
   2: without_debug_information
   3: shop::serve::{{closure}}
             at C:\\shop\\src\\main.rs:80
   4: tokio::runtime::task::core::Core<T,S>::poll
             at /cargo/registry/src/index/tokio-1.51.0/src/runtime/task/core.rs:365:24
   5: shop::the_test
             at ./tests/shop.rs:9:5";
        assert_eq!(own_lines(backtrace), ["pool.rs:31", "main.rs:80"]);
    }
}
