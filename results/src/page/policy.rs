//! The content security policy of the pages, which allows their own style and scripts and no network access.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

pub(crate) const STYLE: &str = concat!(
    include_str!("../../templates/page.css"),
    include_str!("../../templates/picture.css"),
    include_str!("../../templates/index.css"),
    include_str!("../../templates/matrix.css"),
    include_str!("../../templates/compare.css"),
    include_str!("../../templates/media.css"),
    include_str!("../../templates/diagram.css"),
    include_str!("../../templates/outline.css"),
    include_str!("../../templates/viewer.css")
);

pub(crate) const INDEX_SCRIPT: &str =
    concat!(include_str!("../../templates/switches.js"), include_str!("../../templates/index.js"));

pub(crate) const COMPARISON_SCRIPT: &str =
    concat!(include_str!("../../templates/switches.js"), include_str!("../../templates/compare.js"));

pub(crate) const REPORT_SCRIPT: &str = concat!(
    include_str!("../../templates/switches.js"),
    include_str!("../../templates/edges.js"),
    include_str!("../../templates/payload.js"),
    include_str!("../../templates/trace.js"),
    include_str!("../../templates/drawing.js"),
    include_str!("../../templates/selection.js"),
    include_str!("../../templates/panes.js"),
    include_str!("../../templates/states.js"),
    include_str!("../../templates/steps.js"),
    include_str!("../../templates/timeline.js"),
);

/// Returns the content security policy that allows exactly this style and this script, by their hashes.
pub(crate) fn content_security_policy(style: &str, script: &str) -> String {
    format!(
        "default-src 'none'; style-src 'sha256-{}'; script-src 'sha256-{}'; img-src data:; base-uri 'none'; form-action 'none'",
        hash(style),
        hash(script)
    )
}

fn hash(text: &str) -> String {
    STANDARD.encode(hmac_sha256::Hash::hash(text.as_bytes()))
}
