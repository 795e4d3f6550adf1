//! The typed form of a planned fault, and its conversion to and from the stored one.

use serde_json::{Map, Value as Json};

use crate::faults::{AnyFault, GracefulStop, Kill, Kind};
use crate::plan::{Fault, Moment, Plan, PlanError, Setting, Simulation};

/// A planned fault of any kind. [`Fault`] describes the fields.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct FaultSpec {
    pub id: u32,
    pub seed: u64,
    pub begins: Moment,
    pub lasts_ms: u64,
    pub fault: AnyFault,
}

impl FaultSpec {
    /// A fault without a duration ignores `lasts_ms`.
    pub fn new(id: u32, seed: u64, begins: Moment, lasts_ms: u64, fault: AnyFault) -> FaultSpec {
        FaultSpec { id, seed, begins, lasts_ms: fault.kind().duration(lasts_ms), fault }
    }

    pub(crate) fn unrefined(stored: &Fault) -> FaultSpec {
        let Fault { id, seed, begins, lasts_ms, fault } = stored.clone();
        FaultSpec { id, seed, begins, lasts_ms, fault: fault.into() }
    }

    fn stored(&self) -> Fault {
        let FaultSpec { id, seed, lasts_ms, .. } = *self;
        Fault { id, seed, begins: self.begins.clone(), lasts_ms, fault: self.fault.stored() }
    }

    pub fn kind(&self) -> Kind {
        self.fault.kind()
    }

    /// The nodes, roles and clients in the parameters.
    pub fn names(&self) -> impl Iterator<Item = &String> {
        self.fault.groups().into_iter().flatten()
    }

    /// The same fault with a milder kind, if there is one.
    pub(crate) fn milder(&self) -> Option<FaultSpec> {
        Some(FaultSpec::new(self.id, self.seed, self.begins.clone(), self.lasts_ms, self.fault.milder()?))
    }
}

impl Plan {
    /// The faults with their refinements. A refinement may outlive its fault, since people remove faults by hand.
    pub(crate) fn fault_specs(&self) -> Result<Vec<FaultSpec>, PlanError> {
        let mut faults: Vec<FaultSpec> = self.faults.iter().map(FaultSpec::unrefined).collect();

        let simulation: Simulation = self.setting(Setting::Simulation)?.unwrap_or_default();
        if let Some(planned) = faults.iter_mut().find(|fault| Some(fault.id) == simulation.sigterm) {
            let AnyFault::Kill(Kill { nodes }) = planned.fault.clone() else {
                return Err(
                    Setting::Simulation.invalid("sigterm", format!("found a {}, expected a kill", planned.kind()))
                );
            };
            planned.fault = AnyFault::GracefulStop(GracefulStop { nodes });
        }

        let refinements: Map<String, Json> = self.setting(Setting::Faults)?.unwrap_or_default();
        for (id, refinement) in &refinements {
            refine(&mut faults, id, refinement).map_err(|problem| Setting::Faults.invalid(id, problem))?;
        }
        Ok(faults)
    }

    /// Replaces the faults and their refinements.
    #[doc(hidden)]
    #[must_use]
    pub fn with_faults(mut self, faults: &[FaultSpec]) -> Plan {
        self.faults = faults.iter().map(FaultSpec::stored).collect();

        let refinements =
            faults.iter().filter_map(|planned| Some((planned.id.to_string(), planned.fault.refinement()?.into())));
        self.store(Setting::Faults, Json::Object(refinements.collect()));

        let mut simulation = self.simulation();
        if simulation.sigterm.take().is_some() {
            self.store_simulation(simulation);
        }
        self
    }
}

fn refine(faults: &mut [FaultSpec], id: &str, refinement: &Json) -> Result<(), String> {
    let id: u32 = id.parse().map_err(|_| "expected the id of a fault as the key")?;
    let refinement = refinement.as_object().ok_or("expected an object with a field `kind`")?;
    Kind::of_refinement(refinement)?;

    if let Some(planned) = faults.iter_mut().find(|fault| fault.id == id) {
        planned.fault = AnyFault::refine(&planned.fault.stored(), refinement)?;
    }
    Ok(())
}
