//! The links from the page of a run to the pages around it.
//!
//! Their targets are written after the page, so `report.html` has slots between pairs of comments, and [`Links::fill`]
//! replaces their content. Rendering the page again would take as long as the run.

use std::path::Path;

use serde::{Deserialize, Serialize};

/// The pages around a run, as paths from its directory: `../index.html`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Links {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub campaign: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub comparison: Option<String>,
    /// The page of the run that this one was reduced from.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub original: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reduced: Option<String>,
}

impl Links {
    /// Returns the page of the run in `folder` with those links whose targets exist.
    pub(crate) fn fill(&self, page: &str, folder: &Path) -> String {
        let anchor = |path: &Option<String>, name: &str| {
            // An edited `links.json` must not turn a link into an address on the network.
            let path = path.as_ref().filter(|path| path.starts_with("../") && folder.join(path).is_file())?;
            Some(format!("<a href=\"{}\">{name}</a>", in_uri(path)))
        };

        let targets = [
            (&self.campaign, "Campaign"),
            (&self.comparison, "Comparison"),
            (&self.original, "Original run"),
            (&self.reduced, "Shrunk run"),
        ];
        let anchors: Vec<String> = targets.into_iter().filter_map(|(path, name)| anchor(path, name)).collect();
        let advice = anchor(&self.reduced, "Open the shrunk run").map(|link| {
            format!("<p class=\"reduction\"><b>{link}</b>: the smallest plan that was found for this failure.</p>")
        });

        let slots = [("links", anchors.concat()), ("reduction", advice.unwrap_or_default())];
        let mut page = page.to_owned();
        slots.iter().for_each(|(slot, content)| fill_slot(&mut page, slot, content));
        page
    }
}

/// Pages of earlier releases have no slots, and stay unchanged.
fn fill_slot(page: &mut String, slot: &str, content: &str) {
    let (open, close) = (format!("<!--{slot}-->"), format!("<!--/{slot}-->"));
    let Some(start) = page.find(&open).map(|at| at + open.len()) else { return };
    if let Some(length) = page[start..].find(&close) {
        page.replace_range(start..start + length, content);
    }
}

/// Encodes a relative path as a URI.
pub(crate) fn in_uri(path: &str) -> String {
    let encoded = |byte: u8| match byte {
        byte if byte.is_ascii_alphanumeric() || b"-._~/".contains(&byte) => char::from(byte).to_string(),
        byte => format!("%{byte:02X}"),
    };
    path.bytes().map(encoded).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_existing_relative_targets_are_linked() {
        let root = tempfile::tempdir().unwrap();
        let (folder, target) = (root.path().join("run"), root.path().join("a \"b\".html"));
        std::fs::create_dir(&folder).unwrap();
        std::fs::write(&target, "").unwrap();
        let links = Links {
            campaign: Some("../index.html".to_owned()),
            comparison: Some("../a \"b\".html".to_owned()),
            original: Some(target.display().to_string()),
            reduced: None,
        };
        let page = links.fill("<nav><!--links-->old<!--/links--></nav>", &folder);
        assert_eq!(page, "<nav><!--links--><a href=\"../a%20%22b%22.html\">Comparison</a><!--/links--></nav>");
    }
}
