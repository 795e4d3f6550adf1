//! The reason why a line of a log was skipped or refused.

/// The reason why a line was not read as a request.
pub(crate) enum RowError {
    /// The line is something else, such as a log message.
    Other(String),
    /// A field of the request is invalid. Reading stops, because other lines will have the same fault.
    Fatal(String),
}
