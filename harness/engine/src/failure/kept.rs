//! Keeps a failure as a regression test: a file in the user's repository that later campaigns and tests run first.
//!
//! ```text
//!   failing run ──keeping──► KeptFailure ──file──► shakedown-regressions/NAME.json
//!                                 ├── trial        runs its plans and their variants
//!                                 └── acceptance   lets other runs with a known failure pass
//! ```

mod acceptance;
mod budget;
mod file;
mod keeping;
mod packed;
mod rate;
mod trial;

use serde::{Deserialize, Serialize};
use shakedown_simulator::plan::Plan;

pub(crate) use acceptance::Acceptance;
pub use acceptance::Accepting;
pub use file::{FOLDER, KeptError, KeptFile};
pub use keeping::{Keeper, fails_nearby};
pub use trial::{Finding, Trial};

const SCHEMA: &str = "shakedown/kept/1";

/// A short search around a failing plan.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KeptFailure {
    schema: String,
    /// The failure in words, for people.
    failure: String,
    /// `None` for a failure of the command line.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) test: Option<TestName>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accepted: Option<Acceptance>,
    needs: Needs,
    /// The number of runs of `plan`. All but the first are variants.
    runs: u16,
    /// True if the failure shows without the final reads, so that the variants skip those.
    #[serde(default)]
    ends_early: bool,
    #[serde(with = "packed")]
    pub plan: Plan,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    original: Option<Original>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TestName {
    pub program: String,
    /// True for a program in the folder `tests`.
    pub is_integration: bool,
    pub name: String,
    /// The position among the tests that one function runs, from 1.
    pub call: u32,
}

/// What the failing run had. Without it, a pass says nothing about the failure.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Needs {
    /// The broken claims.
    claims: Vec<String>,
    /// The kinds of the faults that began.
    faults: Vec<String>,
    /// The functions of the operations that succeeded.
    operations: Vec<String>,
}

/// The plan before its reduction. Among its many operations, a fault meets one under most timings.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Original {
    runs: u16,
    #[serde(with = "packed")]
    plan: Plan,
}

impl KeptFailure {
    /// True if only a test can run it.
    pub fn is_of_test(&self) -> bool {
        self.test.is_some()
    }

    pub fn plans(&self) -> impl Iterator<Item = &Plan> {
        self.original.iter().map(|original| &original.plan).chain([&self.plan])
    }

    /// A planted defect stands for the code under test, so it is that of the present campaign.
    pub fn plant(&mut self, defect: Option<&str>) {
        for plan in self.original.iter_mut().map(|original| &mut original.plan).chain([&mut self.plan]) {
            plan.system.defect = defect.map(str::to_owned);
        }
    }
}
