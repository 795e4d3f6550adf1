//! Reads the parameters of a plan, which hold settings of the run beside those of the workload.

use std::borrow::Cow;

use serde::de::DeserializeOwned;
use serde_json::Value as Json;

/// The beginning of each key that holds a setting of the run.
#[doc(hidden)]
pub const SETTING_PREFIX: &str = "shakedown:";

/// The key of a workload's parameters that are no object, and so have no room for settings.
#[doc(hidden)]
pub const WRAPPED_PARAMETERS: &str = "shakedown:workload";

/// The parameters without the settings of the run.
#[doc(hidden)]
pub fn own_parameters(parameters: &Json) -> Cow<'_, Json> {
    if let Some(wrapped) = parameters.get(WRAPPED_PARAMETERS) {
        return Cow::Borrowed(wrapped);
    }
    let Some(all) = parameters.as_object().filter(|all| all.keys().any(|key| key.starts_with(SETTING_PREFIX))) else {
        return Cow::Borrowed(parameters);
    };

    let mut own = all.clone();
    own.retain(|key, _| !key.starts_with(SETTING_PREFIX));
    Cow::Owned(if own.is_empty() { Json::Null } else { Json::Object(own) })
}

/// Parses the workload's own parameters.
pub(crate) fn read<P: DeserializeOwned>(parameters: &Json) -> Result<P, String> {
    P::deserialize(&*own_parameters(parameters)).map_err(|error| error.to_string())
}
