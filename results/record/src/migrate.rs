//! Converts the files of earlier releases, once, when they are read. No other module knows their formats.
//!
//! Each migration is a pure function. `docs/reference/file-formats.md` has the present formats, and `CHANGELOG.md` the
//! old names.

mod plan;
mod run;

pub use plan::{CourseChange, PLAN_SCHEMA, plan};
pub use run::run;

/// True if the `build` of a campaign says that its first shard has results of kept failures. Later heads have a field.
pub fn has_kept_results(build: &str) -> bool {
    build.ends_with("-kept")
}
