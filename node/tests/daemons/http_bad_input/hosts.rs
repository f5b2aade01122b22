//! Bad input about releases and spares. The cluster is one node with the image `guest`, and has had no upgrade.

use hyper::Method;
use serde_json::json;

use super::Case;

const RELEASE: &str = "/v1/cluster/release";

pub fn cases() -> Vec<Case> {
    let invalid = |path, body, field| Case::post(path, body, 422, "invalid_field", Some(field));
    vec![
        Case::new(Method::GET, RELEASE, 404, "not_found", None),
        Case::new(Method::DELETE, RELEASE, 409, "wrong_state", None),
        invalid(RELEASE, json!({"image": "guest"}), "image"),
        invalid(RELEASE, json!({"image": "guest", "node_timeout_s": 4}), "node_timeout_s"),
        invalid(RELEASE, json!({"image": "guest", "settle_s": 3_601}), "settle_s"),
        invalid(RELEASE, json!({"image": "guest", "soak_s": 604_801}), "soak_s"),
        Case::post("/v1/host-rollouts", json!({}), 422, "missing_field", Some("release")),
        invalid("/v1/host-rollouts", json!({"reboot": "some"}), "reboot"),
        Case::new(Method::GET, "/v1/spares?address=nowhere", 422, "invalid_field", Some("address")),
        Case::new(Method::GET, "/v1/spares/adoption?wait=x", 404, "not_found", None),
        invalid("/v1/cell-spares/adopt", json!({"code": "7F3KD", "name": "a"}), "code"),
        invalid(
            "/v1/cell-spares/adopt",
            json!({"code": "7F3KD-9QW2M-XH4TB-0RZ61", "name": "a", "stolen": true}),
            "stolen",
        ),
        invalid("/v1/spares/adopt", json!({"code": "7F3KD", "replaces": "n1"}), "code"),
    ]
}
