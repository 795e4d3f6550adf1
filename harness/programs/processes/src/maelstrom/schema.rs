//! Finds replies that Shakedown understands, but that the schemas of Maelstrom's workloads reject.

use serde_json::Value as Json;

use crate::output::shortened;
use crate::workloads::WorkloadKind;

/// Returns a warning about the first such field of a reply.
pub(crate) fn rejection(workload: WorkloadKind, reply: &Json) -> Option<String> {
    let kind = reply["type"].as_str()?;
    let result = match kind {
        "echo_ok" => Some("echo"),
        "generate_ok" => Some("id"),
        "read_ok" if workload == WorkloadKind::Broadcast => Some("messages"),
        "read_ok" => Some("value"),
        "txn_ok" => Some("txn"),
        "send_ok" => Some("offset"),
        "poll_ok" => Some("msgs"),
        "list_committed_offsets_ok" => Some("offsets"),
        "topology_ok" | "broadcast_ok" | "add_ok" | "write_ok" | "cas_ok" | "commit_offsets_ok" => None,
        // Errors and `init_ok` have no schema.
        _ => return None,
    };

    for (name, value) in reply.as_object()? {
        let problem = match name.as_str() {
            "type" | "in_reply_to" => continue,
            "msg_id" if value.is_i64() || value.is_u64() => continue,
            "msg_id" => "must be an integer, or absent",
            name if Some(name) != result => "is not allowed there",
            "value" if workload.is_counter() && value.is_null() => "must be an integer, not null",
            "msgs" | "offsets" if value.is_null() => "must be an object, not null",
            "offsets" if value.as_object()?.values().any(Json::is_null) => "must not contain null",
            _ => continue,
        };
        return Some(format!("Maelstrom rejects this node's {kind}: the field `{}` {problem}", shortened(name)));
    }
    None
}

/// Returns a warning about the first such field outside the body of a message.
pub(crate) fn rejection_of_envelope(line: &str) -> Option<String> {
    let envelope: Json = serde_json::from_str(line).ok()?;
    let name = envelope.as_object()?.keys().find(|name| !matches!(name.as_str(), "id" | "src" | "dest" | "body"))?;
    Some(format!(
        "Maelstrom rejects this node's messages: the field `{}` is not allowed beside `body`",
        shortened(name)
    ))
}
