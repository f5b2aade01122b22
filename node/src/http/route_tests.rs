//! The reviewed descriptions of all routes. A change of `node/openapi.json` is a change of the API.

use std::collections::BTreeSet;
use std::{env, fs};

use serde_json::Value;

use super::server::{cell_limit, openapi};
use super::{DOCUMENT, routes};

#[test]
fn served_openapi_document_matches_the_handlers() {
    let generated = openapi::document(&routes()).to_pretty_json().unwrap() + "\n";
    if generated == DOCUMENT {
        return;
    }
    assert!(
        env::var("INSTA_UPDATE").is_ok_and(|update| update == "always"),
        "node/openapi.json differs from the handlers. Run this test with INSTA_UPDATE=always, and review the diff"
    );
    fs::write(concat!(env!("CARGO_MANIFEST_DIR"), "/../openapi.json"), generated).unwrap();
}

#[test]
fn every_write_takes_an_idempotency_key_and_every_operation_can_fail() {
    let document: Value = serde_json::from_str(DOCUMENT).unwrap();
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
            // An upload is identified by its own id, and each part by its offset; a VM's disk or image by its digest.
            let is_upload = path.starts_with("/v1/uploads/")
                || ["/v1/vms/{vm}/disk", "/v1/vms/{vm}/restore/fetch", "/v1/backups/{backup}/images"]
                    .contains(&path.as_str());
            // Sessions are not part of the cluster state, and dismissing a download twice does no harm.
            let is_local = operation["tags"][0] == "sessions" || path == "/v1/image-downloads/{download}";
            // A test changes nothing in the cluster.
            let is_test = ["/v1/alert-targets/{target}/test", "/v1/backup-repositories/{repository}/test"]
                .contains(&path.as_str());
            let is_write = method != "get" && !is_upload && !is_local && !is_test;
            assert_eq!(names.contains(&"Idempotency-Key"), is_write, "{method} {path}: {names:?}");
            assert!(ids.insert(operation["operationId"].to_string()), "{method} {path}: its id is taken");
        }
    }
}

/// A change of `route_rights.txt` changes who may do what. Its lines are: method, path, least role, scope, and `cells` if the
/// secret of a cell is accepted.
#[test]
fn every_route_declares_the_reviewed_rights() {
    let declared: Vec<String> =
        routes().iter().map(|route| format!("{} {} {}", route.method, route.path, route.rights)).collect();
    let declared: BTreeSet<&str> = declared.iter().map(String::as_str).collect();
    let reviewed: BTreeSet<&str> = include_str!("../../tests/route_rights.txt").lines().collect();
    let differences: Vec<_> = declared.symmetric_difference(&reviewed).collect();
    assert!(differences.is_empty(), "the routes differ from node/tests/route_rights.txt: {differences:#?}");
}

#[test]
fn every_line_for_cell_limits_names_a_route() {
    let routes = routes();
    for line in cell_limit::listed() {
        assert!(routes.iter().any(|route| cell_limit::matches(line, &route.method, &route.path)), "{line:?}");
    }
}

#[test]
fn every_documented_operation_states_its_role() {
    let document: Value = serde_json::from_str(DOCUMENT).unwrap();
    let reviewed = include_str!("../../tests/route_rights.txt");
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
fn every_accepted_request_has_a_way_to_wait() {
    let document = serde_json::to_value(openapi::document(&routes())).unwrap();
    for (path, item) in document["paths"].as_object().unwrap() {
        for (method, operation) in item.as_object().unwrap() {
            let Some(accepted) = operation["responses"].get("202") else { continue };
            assert!(accepted["headers"]["Holm-Wait"].is_object(), "{method} {path}");
            let body = accepted["content"]["application/json"]["schema"]["$ref"].as_str().unwrap_or_default();
            let is_operation = body.ends_with("/Operation") || body.ends_with("/ImageDownload");
            let has_rule = super::server::wait::rule(&method.to_uppercase(), path).is_some();
            assert!(is_operation || has_rule, "{method} {path} needs a rule in server/wait.rs");
        }
    }
}
