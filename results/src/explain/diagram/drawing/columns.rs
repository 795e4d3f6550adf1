//! The horizontal positions of the lanes.

use std::collections::HashSet;

use super::label::CHARACTER;
use super::{MARGIN, WIDTH};
use crate::explain::diagram::view::{View, fitted};
use crate::explain::diagram::{Kind, Lane};
use crate::text::visible;

/// Beyond this number of columns, clients without an operation of the proof share one.
const UNSHARED: usize = 7;
/// The picture grows beyond its usual width to keep this distance between lanes.
const NARROWEST: i32 = 72;

pub struct Columns<'a> {
    /// `None` is the column that clients share.
    lanes: Vec<Option<&'a Lane>>,
    step: i32,
    pub width: i32,
}

/// The name of a lane, and its state at the first row.
pub struct Heading {
    pub x: i32,
    pub name: String,
    pub state: String,
    pub title: String,
}

impl<'a> Columns<'a> {
    /// Gives a column to each lane that a row of the view touches.
    pub fn of(view: &View<'a>) -> Columns<'a> {
        let used: HashSet<&str> = view.rows.iter().flat_map(|row| row.names()).collect();
        let operations = view.rows.iter().filter(|row| matches!(row.kind, Kind::Invocation | Kind::Completion));
        let in_proof: HashSet<&str> = operations.flat_map(|row| row.names()).collect();
        let all = view.diagram.lanes.iter().filter(|lane| used.contains(lane.name.as_str()));
        let is_bystander = |lane: &&Lane| lane.is_client && !in_proof.contains(lane.name.as_str());
        let lanes: Vec<Option<&Lane>> = if used.len() > UNSHARED && all.clone().filter(is_bystander).count() > 1 {
            [None].into_iter().chain(all.filter(|lane| !is_bystander(lane)).map(Some)).collect()
        } else {
            all.map(Some).collect()
        };
        let count = lanes.len().clamp(1, 10_000) as i32;
        let step = ((WIDTH - MARGIN) / count).max(NARROWEST);
        Columns { lanes, step, width: WIDTH.max(MARGIN + step * count) }
    }

    fn center(&self, column: usize) -> i32 {
        MARGIN + self.step / 2 + self.step * column.min(10_000) as i32
    }

    /// Returns the position of a lane. Lanes without a column of their own are in the first.
    pub fn x(&self, name: &str) -> i32 {
        self.center(self.lanes.iter().position(|lane| lane.is_some_and(|lane| lane.name == name)).unwrap_or(0))
    }

    pub fn all(&self) -> impl Iterator<Item = (i32, Option<&'a Lane>)> {
        self.lanes.iter().enumerate().map(|(column, lane)| (self.center(column), *lane))
    }

    pub fn headings(&self, time: u64) -> Vec<Heading> {
        let room = ((self.step - 4) as f32 / CHARACTER) as usize;
        let heading = |(x, lane): (i32, Option<&Lane>)| {
            let (name, state) = match lane {
                None => ("other", "clients"),
                Some(lane) if lane.is_client => (lane.name.as_str(), "client"),
                Some(lane) => (lane.name.as_str(), lane.running_from(time).map_or("", |state| &state.words)),
            };
            let title = visible(format!("{name} {state}").trim_end());
            Heading { x, name: fitted(name, room), state: fitted(state, room), title }
        };
        self.all().map(heading).collect()
    }
}
