//! The parts of the served description that generated clients depend on. `.ci/run client` runs such a client.

use serde_json::{Value, json};

use crate::daemon::Daemon;

#[tokio::test]
async fn description_suits_generated_clients() {
    let daemon = Daemon::first().await;
    let document = daemon.get("/openapi.json").await.json;
    let binary = json!({"type": "string", "format": "binary"});
    let entries = |object: &Value| object.as_object().cloned().unwrap_or_default();
    for (path, item) in entries(&document["paths"]) {
        for (method, operation) in entries(&item) {
            let request = &operation["requestBody"];
            assert!(request["content"]["application/json"]["schema"]["oneOf"].is_null(), "{method} {path}");
            for body in entries(&operation["responses"]).values().chain([request]) {
                let content = &body["content"];
                for (media_type, described) in entries(content) {
                    if !media_type.starts_with("text/") && !media_type.ends_with("json") {
                        assert_eq!(described["schema"], binary, "{method} {path}");
                        assert_eq!(content["application/octet-stream"]["schema"], binary, "{method} {path}");
                    }
                }
            }
            let is_public = operation["x-holm-rights"]["scope"] == "public";
            let security = if is_public { Value::Null } else { json!([{"token": []}]) };
            assert_eq!(operation["security"], security, "{method} {path}");
        }
    }
    assert_eq!(document["components"]["securitySchemes"]["token"]["scheme"], "bearer");
}
