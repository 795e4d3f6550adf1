//! Replaces panic messages of libraries that would mislead in a simulation by one line that says what to write.

/// A part of each message, and its replacement.
const ADVICE: [(&str, &str); 6] = [
    ("but IO is disabled", if shakedown_machine::IS_SUPPORTED { SHARED_RUNTIME } else { NO_NETWORK }),
    ("Cannot start a runtime from within a runtime", OWN_RUNTIME),
    ("Cannot drop a runtime in a context", OWN_RUNTIME),
    // tokio has used both sentences.
    ("can call blocking only when running on the multi-threaded runtime", IN_PLACE),
    ("cannot call `block_in_place`", IN_PLACE),
    (
        "SetGlobalDefaultError",
        "all nodes share the global subscriber of tracing, which can be set only once: keep `init()` in main, or call \
         `try_init()` and ignore its error",
    ),
];

const NO_NETWORK: &str = "on this platform, tokio::net is not simulated: use shakedown::net in its place, in tests with \
    `#[cfg(test)] use shakedown::net; #[cfg(not(test))] use tokio::net;`";

const SHARED_RUNTIME: &str =
    "a system whose `Properties::shares_runtime` is true cannot use connections: remove that property";

const IN_PLACE: &str =
    "block_in_place needs several threads, but the runtime of a node has one: use tokio::task::spawn_blocking";

const OWN_RUNTIME: &str = "a node already runs in a runtime: move the body of the `#[tokio::main]` function, or of \
    `block_on`, into an `async fn`, and await that";

/// The way out of every limit of a test inside one process.
pub const AS_PROGRAM: &str = "Or simulate the unchanged binary: `shakedown new`, docs/processes/simulate.md";

pub(crate) fn instead_of(message: &str) -> String {
    match ADVICE.iter().find(|(part, _)| message.contains(part)) {
        Some(&(_, advice @ (NO_NETWORK | SHARED_RUNTIME))) => advice.to_owned(),
        Some((_, advice)) => format!("{advice}. {AS_PROGRAM}"),
        None => message.to_owned(),
    }
}

/// True for the panic of a function of turmoil that is called outside its hosts.
pub(crate) fn is_outside_turmoil(message: &str) -> bool {
    message.contains("cannot access a scoped thread local variable")
}
