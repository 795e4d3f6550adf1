//! The interface of `cluster.rs`, on platforms other than Unix.

use std::sync::{Arc, LazyLock};

use shakedown_results::record::coverage::{Coverage, Erasure};
use shakedown_simulator::faults::Kind;
use shakedown_simulator::plan::Plan;

use crate::definition::Definition;
use crate::definition::terms::Terms;
use crate::error::{Error, MachineError};
use crate::protocol::session::Clients;
use crate::time::Time;
use crate::verdict::Ran;
use crate::workloads::further_load::FurtherLoad;

/// Does nothing on this platform.
pub fn serve_if_keeper() {}

/// There are no logs on this platform.
pub fn keep_open_logs(_: &std::path::Path) -> std::io::Result<Vec<std::path::PathBuf>> {
    Ok(Vec::new())
}

/// The reason why nodes get no namespaces.
pub fn missing_namespaces() -> Option<&'static str> {
    static REASON: LazyLock<String> = LazyLock::new(|| MachineError::UnsupportedPlatform.to_string());
    Some(&REASON)
}

pub(crate) fn check_fault(_: &dyn Time, _: Kind) -> Result<(), Error> {
    Err(MachineError::UnsupportedPlatform.into())
}

pub fn outside(_: &Definition, _: &str, _: &[String]) -> Result<std::process::Command, Error> {
    Err(MachineError::UnsupportedPlatform.into())
}

pub fn check(_: &Definition, _: &Plan, _: &[Kind]) -> Result<(), Error> {
    Err(MachineError::UnsupportedPlatform.into())
}

pub fn check_simulation() -> Result<(), MachineError> {
    Err(MachineError::UnsupportedPlatform)
}

pub fn execute(_: &Definition, _: &Plan, _: &Arc<dyn Clients>, _: Option<FurtherLoad>, _: &Terms) -> Ran {
    unreachable!("`check` refuses every plan")
}

pub(crate) fn erase_under_tests(_: &Definition, _: &Plan, _: &Coverage) -> Erasure {
    unreachable!("`check` refuses every plan")
}
