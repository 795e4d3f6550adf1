//! The results of a run: `verdict.json`, and the lines printed by `run --format json`.
//!
//! `docs/reference/file-formats.md` describes the fields. Fields may be added to a schema; a change of meaning needs a new schema
//! number.

#[doc(inline)]
pub use shakedown_record::{
    AnomalyRecord, ClaimRecord, EdgeRecord, ExplanationRecord, FaultRecord, Fork, Marks, Messages, ONLY_MODE,
    OrderRecord, Outcomes, Phases, Place, PlantedBug, RUN_SCHEMA, RefusalRecord, RuledOut, RunRecord, ShrunkRecord,
    TurningPoint, VerdictWord, ZoneRecord, saturation, spans, tally, trace,
};
pub use shakedown_record::{
    STUCK_ADMINISTRATION, coverage, evidence, is_default, kept, migrate, names, nemesis, probing, programs,
    reduced_name, replay, severity, step, traffic,
};
pub(crate) use shakedown_record::{fault_description, percentile, versions};
