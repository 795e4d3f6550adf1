//! Answers the calls of `shakedown::limit` in a run.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use shakedown_system::LimitsGuard;

use crate::plan::SearchSetting;
use crate::simulation::chance::Seed;

/// A seed divides each limit by one of these numbers, so that a short run reaches the limit too.
const DIVISORS: [usize; 4] = [1, 4, 16, 32];

pub(crate) struct SizeLimits {
    /// The limits that were asked for and differ from their usual values.
    pub changed: Rc<RefCell<BTreeMap<&'static str, usize>>>,
    _guard: LimitsGuard,
}

impl SizeLimits {
    /// Answers the calls of `shakedown::limit` on this thread until the result is dropped. Each limit has the value
    /// that the plan lists for it, or else one that is drawn from the plan's seed.
    pub(crate) fn install(search: &SearchSetting) -> SizeLimits {
        let listed = search.limits.clone();
        let seed = search.limits_seed.map(Seed);
        let changed = Rc::new(RefCell::new(BTreeMap::new()));

        let changed_by_calls = Rc::clone(&changed);
        let guard = LimitsGuard::new(Rc::new(move |name: &'static str, usual: usize| {
            let limit = match listed.get(name) {
                Some(limit) => *limit,
                None => draw_limit(seed, name, usual),
            };
            if limit != usual {
                changed_by_calls.borrow_mut().insert(name, limit);
            }
            limit
        }));
        SizeLimits { changed, _guard: guard }
    }
}

/// The value of a limit that the plan does not list. Without a seed, it is the usual one.
fn draw_limit(seed: Option<Seed>, name: &str, usual: usize) -> usize {
    let Some(seed) = seed else { return usual };

    let choice = seed.below(name).0 % DIVISORS.len() as u64;
    usual.div_ceil(DIVISORS[choice as usize])
}
