//! The OpenAPI document is part of the API: a changed snapshot is a changed API.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

#[test]
fn the_openapi_document_matches_its_golden_file() {
    insta::assert_json_snapshot!(holm_node::http::document());
}

#[test]
fn every_write_takes_an_idempotency_key_and_every_operation_can_fail() {
    let document = serde_json::to_value(holm_node::http::document()).unwrap();
    let mut ids = BTreeSet::new();
    for (path, item) in document["paths"].as_object().unwrap() {
        for (method, operation) in item.as_object().unwrap() {
            let problem = &operation["responses"]["default"]["content"]["application/problem+json"];
            assert_eq!(problem["schema"]["$ref"], "#/components/schemas/Problem", "{method} {path}");
            let names: Vec<_> = operation["parameters"]
                .as_array()
                .into_iter()
                .flatten()
                .map(|parameter| parameter["name"].as_str().unwrap())
                .collect();
            // An upload is identified by its own id, and each part by its offset; a VM's disk by its digest.
            let is_upload = path.starts_with("/v1/uploads/") || path == "/v1/vms/{vm}/disk";
            // Sessions are not part of the cluster state.
            let is_session = operation["tags"][0] == "sessions";
            // A test message changes nothing in the cluster.
            let is_test = path == "/v1/alert-targets/{target}/test";
            let is_write = method != "get" && !is_upload && !is_session && !is_test;
            assert_eq!(names.contains(&"Idempotency-Key"), is_write, "{method} {path}: {names:?}");
            assert!(ids.insert(operation["operationId"].to_string()), "{method} {path}: its id is taken");
        }
    }
}

/// A change of `route_rights.txt` changes who may do what. Its lines are: method, path, least role, scope, and `cells` if the
/// secret of a cell is accepted.
#[test]
fn every_route_declares_the_reviewed_rights() {
    let declared = holm_node::http::declared_rights();
    let declared: BTreeSet<&str> = declared.iter().map(String::as_str).collect();
    let reviewed: BTreeSet<&str> = include_str!("route_rights.txt").lines().collect();
    let differences: Vec<_> = declared.symmetric_difference(&reviewed).collect();
    assert!(differences.is_empty(), "the routes differ from node/tests/route_rights.txt: {differences:#?}");
}

#[test]
fn every_documented_operation_states_its_role() {
    let document = serde_json::to_value(holm_node::http::document()).unwrap();
    let reviewed = include_str!("route_rights.txt");
    for (path, item) in document["paths"].as_object().unwrap() {
        for (method, operation) in item.as_object().unwrap() {
            let [role, scope] =
                ["role", "scope"].map(|key| operation["x-holm-rights"][key].as_str().unwrap());
            let rights = format!("{} {path} {role} {scope}", method.to_uppercase());
            assert!(reviewed.lines().any(|line| line.starts_with(&rights)), "{rights}");
        }
    }
}

#[test]
fn operations_do_not_depend_on_http() {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let (mut paths, mut checked) = (vec![source.join("ops.rs"), source.join("ops")], 0);
    while let Some(path) = paths.pop() {
        if path.is_dir() {
            paths.extend(fs::read_dir(&path).unwrap().map(|entry| entry.unwrap().path()));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = fs::read_to_string(&path).unwrap();
            let code = text.lines().filter(|line| !line.trim_start().starts_with("//"));
            let mut words = code.flat_map(|line| line.split(|c: char| !c.is_alphanumeric() && c != '_'));
            let forbidden =
                ["axum", "hyper", "hyper_util", "http_body_util", "utoipa", "StatusCode", "HeaderMap"];
            assert_eq!(words.find(|word| forbidden.contains(word)), None, "{}", path.display());
            assert!(!text.contains("http::") && !text.contains("::http"), "{}", path.display());
            checked += 1;
        }
    }
    assert!(checked > 10, "only {checked} files were found");
}
