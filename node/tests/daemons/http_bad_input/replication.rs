//! Bad input about copies and their policy. The cluster is one node with the running VM `web`, which has one copy.

use hyper::Method;
use serde_json::{Value, json};

use super::placement::patch;
use super::{Case, vm};

pub fn cases() -> Vec<Case> {
    let create = |path: &str, fields: Value, field| {
        let mut body = vm("a", "small", "guest");
        for (key, value) in fields.as_object().into_iter().flatten() {
            body[key] = value.clone();
        }
        Case::post(path, body, 422, "invalid_field", Some(field))
    };
    let change = |body, field| patch("/v1/vms/web", body, 422, "invalid_field", Some(field));
    let policy = |body, field| patch("/v1/policy", body, 422, "invalid_field", Some(field));
    let (verify, keep) = ("/v1/vms/web/copies/verify", "/v1/vms/web/copies/keep");
    let mut cases = vec![
        change(json!({"copies": 0}), "copies"),
        change(json!({"copies": 3}), "copies"),
        change(json!({"copies": "two"}), "copies"),
        change(json!({"copies": 2, "availability": "pinned"}), "availability"),
        policy(json!({"replace_copy_after_ms": 9_999}), "replace_copy_after_ms"),
        policy(json!({"replace_copy_after_ms": "never"}), "replace_copy_after_ms"),
        policy(json!({"verify_copies_every_ms": 59_999}), "verify_copies_every_ms"),
        policy(json!({"resync_bandwidth_bytes_per_s": 0}), "resync_bandwidth_bytes_per_s"),
        policy(json!({"trusted_link": "10.9.0.1"}), "trusted_link"),
        policy(json!({"trusted_link": "0.0.0.0/0"}), "trusted_link"),
        patch("/v1/policy", json!({"trusted_link": "none"}), 412, "revision_mismatch", Some("If-Match"))
            .header("if-match", "\"999\""),
        Case::new(Method::POST, verify, 409, "wrong_state", None),
        Case::new(Method::POST, verify, 400, "invalid_header", Some("If-Match")).header("if-match", "\"1\""),
        Case::new(Method::POST, "/v1/vms/nope/copies/verify", 404, "not_found", None),
        Case::post(keep, json!({"node": "n1", "accept_data_loss": true}), 409, "wrong_state", None),
        Case::post(keep, json!({}), 422, "missing_field", Some("node")),
        Case::post(keep, json!({"node": "n9"}), 422, "unknown_reference", Some("node")),
        Case::post(
            keep,
            json!({"node": "n1", "accept_data_loss": 1}),
            422,
            "invalid_field",
            Some("accept_data_loss"),
        ),
        Case::post(keep, json!({"node": "n1", "force": true}), 422, "unknown_field", Some("force")),
    ];
    for path in ["/v1/vms", "/v1/vms?dry_run=true"] {
        cases.extend([
            create(path, json!({"copies": 0}), "copies"),
            create(path, json!({"copies": 3, "count": 2}), "copies"),
            create(path, json!({"copies": -1}), "copies"),
            create(path, json!({"copies": 2, "availability": "pinned"}), "availability"),
            create(path, json!({"copies": 2, "node": "n1"}), "node"),
        ]);
    }
    cases
}
