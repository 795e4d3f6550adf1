//! The horizontal positions of the lanes.

use std::collections::HashSet;

use crate::explain::diagram::view::{View, columns, fitted};
use crate::explain::diagram::{Kind, Lane};

/// Beyond this number of columns, clients without an operation of the proof share one.
const UNSHARED: usize = 7;
const SHARED_NAME: &str = "others";
/// In pixels: the least distance between lanes, and an upper bound of the width of a character of their names.
const NARROWEST: usize = 36;
const CHARACTER: usize = 7;
const LONGEST_NAME: usize = 64;

pub(crate) struct Columns<'a> {
    pub all: Vec<Column<'a>>,
    pub width: i32,
}

pub(crate) struct Column<'a> {
    pub x: i32,
    pub name: String,
    /// `None` for the column that clients share.
    pub lane: Option<&'a Lane>,
}

impl<'a> Columns<'a> {
    /// Gives a column to each lane that a row of the view touches. It is as wide as its name.
    pub(crate) fn new(view: &View<'a>) -> Columns<'a> {
        let mut all = Vec::new();
        let mut width = 0;
        for lane in used_lanes(view) {
            let name = fitted(lane.map_or(SHARED_NAME, |lane| &lane.name), LONGEST_NAME);
            let room = (CHARACTER * (columns(&name) + 1)).max(NARROWEST) as i32;
            all.push(Column { x: width + room / 2, name, lane });
            width += room;
        }
        Columns { all, width: width.max(NARROWEST as i32) }
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.all.iter().any(|column| column.lane.is_some_and(|lane| lane.name == name))
    }

    /// Returns the position of a lane. Lanes without a column of their own are in the first.
    pub(crate) fn x(&self, name: &str) -> i32 {
        let own = self.all.iter().find(|column| column.lane.is_some_and(|lane| lane.name == name));
        own.or(self.all.first()).map_or(0, |column| column.x)
    }
}

fn used_lanes<'a>(view: &View<'a>) -> Vec<Option<&'a Lane>> {
    let used: HashSet<&str> = view.rows.iter().flat_map(|row| row.names()).collect();
    let operations = view.rows.iter().filter(|row| matches!(row.kind, Kind::Invocation | Kind::Completion));
    let in_proof: HashSet<&str> = operations.flat_map(|row| row.names()).collect();

    let all = view.diagram.lanes.iter().filter(|lane| used.contains(lane.name.as_str()));
    let is_bystander = |lane: &&Lane| lane.is_client && !in_proof.contains(lane.name.as_str());
    if used.len() > UNSHARED && all.clone().filter(is_bystander).count() > 1 {
        [None].into_iter().chain(all.filter(|lane| !is_bystander(lane)).map(Some)).collect()
    } else {
        all.map(Some).collect()
    }
}
