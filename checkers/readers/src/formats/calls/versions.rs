//! Puts on condition of a version, as the key-value labs of MIT's 6.5840 record them since 2025.
//!
//! ```text
//!   put {Value a, Version 1} → {Err ErrVersion}      argument {"if-version":1,"value":"a"}, result false
//!   get → {Value a, Version 2}                       result {"version":2,"value":"a"}
//! ```

use serde_json::{Value, json};

use super::record::field;

/// The argument and the result of a call whose input has a version, and whether its `error` is a definite answer.
/// `error` is in lower case.
pub(super) fn with_versions(
    function: &str,
    input: &Value,
    output: &Value,
    error: Option<&str>,
) -> Option<(Value, Value, bool)> {
    let of = |object: &Value, name| field(object.as_object()?, &[name]).cloned();
    let asked = of(input, "version").filter(Value::is_u64)?;
    match function {
        "put" | "write" => {
            let argument = json!({"if-version": asked, "value": of(input, "value")?});
            Some(match error {
                Some("errversion") => (argument, false.into(), true),
                Some("errnokey") => (argument, "no-key".into(), true),
                _ => (argument.clone(), argument, false),
            })
        }
        "get" | "read" => {
            let version = of(output, "version")?;
            // Go reports a missing key as empty text.
            let value = of(output, "value").filter(|value| version != 0 || value != "");
            Some((Value::Null, json!({"version": version, "value": value}), false))
        }
        _ => None,
    }
}
