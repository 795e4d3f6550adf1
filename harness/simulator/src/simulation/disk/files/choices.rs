//! The results of calls for files that Linux leaves open, and that a harsh plan chooses.

use std::ffi::OsString;
use std::path::Path;

use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::mount::chooser_of_host;
use crate::simulation::scheduling::choices::{ChoiceKind, Point};
use crate::simulation::trace::event::FieldValue;

/// The number of orders among which a node's is chosen.
const ORDERS: usize = 1_000;

/// Sorts a listing by a hash of the names, as ext4 does. A node keeps its order for the whole run.
pub(crate) fn shuffle<T>(entries: &mut [(OsString, T)]) {
    let Some((chooser, host)) = chooser_of_host() else { return };
    if entries.len() < 2 || !chooser.may_choose(ChoiceKind::Listing, host) {
        return;
    }

    let point = chooser.next_point(ChoiceKind::Listing, host);
    let Some(order) = chooser.decide(Point { nth: 1, ..point }, ORDERS) else { return };
    entries.sort_by_key(|(name, _)| xxh3_64_with_seed(name.as_encoded_bytes(), order.after.into()));
    if point.nth == 1 {
        chooser.record(order, Vec::new);
    }
}

/// The number of bytes of a write that still fit on a full disk, if any do.
pub(crate) fn room_for(bytes: usize, path: &Path) -> Option<usize> {
    let (chooser, host) = chooser_of_host()?;
    let cut = chooser.decide_next(ChoiceKind::PartialWrite, host, bytes)?;

    let file = path.file_name().unwrap_or_default().to_string_lossy();
    chooser.record(cut, || vec![("file", FieldValue::Text(file.into())), ("bytes", FieldValue::Number(bytes as u64))]);
    Some(cut.after as usize)
}
