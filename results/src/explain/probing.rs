//! The lines of a summary on the probes: what they have judged, and what they could not.

use crate::record::probing::{Probing, RouteProbes};
use crate::{Tally, plural, visible};

const MAX_NAMED_ROUTES: usize = 6;
const MAX_REMARKS: usize = 5;

/// Each line has a label, and a sentence without its full stop.
pub fn lines(tally: &Tally) -> Vec<(&'static str, String)> {
    let probings = tally.listed().iter().filter_map(|run| run.programs.as_ref()?.coverage.probes.as_ref());
    let lines = probings.flat_map(describe);
    lines.map(|(label, words)| (label, visible(&words))).collect()
}

fn describe(probing: &Probing) -> Vec<(&'static str, String)> {
    let routes = |is_wanted: fn(&RouteProbes) -> bool| {
        listed(probing.routes.iter().filter(|(_, probes)| is_wanted(probes)).map(|(route, _)| route))
    };
    let mut lines = Vec::new();

    let probed = routes(|route| experiments(route) > 0);
    lines.extend(probed.map(|routes| ("Probed", format!("{routes}: {}", counts(probing)))));
    if probing.restarts > 0 {
        lines.push((
            "Probed",
            format!("the tests passed {} between their requests", plural(probing.restarts as usize, "restart")),
        ));
    }

    let unseen = routes(|route| route.is_seen == Some(false));
    lines.extend(
        unseen.map(|routes| ("Unseen", format!("no read of the tests shows {routes}. Add a read, or an observer"))),
    );
    let unprobed = routes(|route| route.is_seen != Some(false) && experiments(route) == 0);
    lines.extend(unprobed.map(|routes| ("Skipped", format!("no experiment has judged {routes}"))));
    let unraced = routes(|route| experiments(route) > 0 && route.linearizability == 0);
    lines.extend(unraced.map(|routes| ("Skipped", format!("no overlap was judged on {routes}"))));
    if probing.untried > 0 {
        lines.push((
            "Skipped",
            format!("a higher --probes would add {}", plural(probing.untried as usize, "experiment")),
        ));
    }
    lines.extend(probing.gaps.iter().map(|gap| ("Skipped", format!("not probed: {gap}"))));

    lines.extend(
        listed(probing.suspects.iter())
            .map(|all| ("Suspect", format!("these also look wrong, but were not confirmed: {all}"))),
    );
    lines.extend(probing.remarks.iter().take(MAX_REMARKS).map(|remark| ("Remark", remark.clone())));
    lines
}

fn experiments(route: &RouteProbes) -> u64 {
    route.durability + route.atomicity + route.linearizability
}

fn counts(probing: &Probing) -> String {
    let count =
        |field: fn(&RouteProbes) -> u64, noun| plural(probing.routes.values().map(field).sum::<u64>() as usize, noun);
    format!(
        "{} after an answer, {} within a write, {}",
        count(|route| route.durability, "stop"),
        count(|route| route.atomicity, "stop"),
        count(|route| route.linearizability, "overlap")
    )
}

/// `None` without any name.
fn listed<'a>(names: impl Iterator<Item = &'a String>) -> Option<String> {
    let mut names = Vec::from_iter(names.cloned());
    if names.len() > MAX_NAMED_ROUTES {
        let others = names.split_off(MAX_NAMED_ROUTES).len();
        names.push(format!("and {others} more"));
    }
    (!names.is_empty()).then(|| names.join(", "))
}
