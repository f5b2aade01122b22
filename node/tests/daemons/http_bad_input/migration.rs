//! Bad input about migrations and their policy. The cluster is one node with the running VM `web`.

use serde_json::json;

use super::Case;
use super::placement::patch;

pub fn cases() -> Vec<Case> {
    let policy = |body, field| patch("/v1/policy", body, 422, "invalid_field", Some(field));
    let mut cases = vec![
        Case::post("/v1/vms/web/migrate", json!({}), 409, "wrong_state", None),
        Case::post("/v1/vms/web/migrate?dry_run=perhaps", json!({}), 400, "invalid_query", Some("dry_run")),
        Case::post("/v1/vms/nope/migrate", json!({}), 404, "not_found", None),
        policy(json!({"migrations_per_node": 0}), "migrations_per_node"),
        policy(json!({"migrations_per_node": 17}), "migrations_per_node"),
        policy(json!({"migration_bandwidth_bytes_per_s": 65_535}), "migration_bandwidth_bytes_per_s"),
        policy(json!({"migration_bandwidth_bytes_per_s": "50M"}), "migration_bandwidth_bytes_per_s"),
    ];
    for path in ["/v1/vms/web/migrate", "/v1/vms/web/migrate?dry_run=true"] {
        let invalid = |body, field| Case::post(path, body, 422, "invalid_field", Some(field));
        cases.extend([
            Case::post(path, json!({"node": "n9"}), 422, "unknown_reference", Some("node")),
            Case::post(path, json!({"live": true}), 422, "unknown_field", Some("live")),
            invalid(json!({"cold": "yes"}), "cold"),
            invalid(json!({"max_pause_ms": 0}), "max_pause_ms"),
            invalid(json!({"max_pause_ms": 3_600_001}), "max_pause_ms"),
            invalid(json!({"max_pause_ms": 500, "cold": true}), "max_pause_ms"),
            invalid(json!({"bandwidth_bytes_per_s": -1}), "bandwidth_bytes_per_s"),
            // The values are checked even if the VM is already on the node.
            invalid(json!({"bandwidth_bytes_per_s": 0, "node": "n1"}), "bandwidth_bytes_per_s"),
            Case::post(path, json!({"node": "n1"}), 412, "revision_mismatch", Some("If-Match"))
                .header("if-match", "\"1\""),
        ]);
    }
    cases
}
