//! Tests of `shakedown-history` that begin with a text.

mod partial;
mod write_edn;
mod write_json_lines;
