//! Converts the files of earlier releases, once, when they are read. No other module knows their formats.
//!
//! Each migration is a pure function. `docs/reference/file-formats.md` has the present formats, and `CHANGELOG.md` the
//! old names.

mod plan;

pub use plan::{CourseChange, MigratedPlan, MigrationError, PLAN_SCHEMA, plan};
