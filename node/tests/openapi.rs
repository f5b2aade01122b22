//! The OpenAPI document is part of the API: a changed snapshot is a changed API.

use std::collections::BTreeSet;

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
            let is_write = method != "get" && !is_upload;
            assert_eq!(names.contains(&"Idempotency-Key"), is_write, "{method} {path}: {names:?}");
            assert!(ids.insert(operation["operationId"].to_string()), "{method} {path}: its id is taken");
        }
    }
}

// As a unit test, this would compile every handler a second time.
#[test]
fn every_route_has_a_row_in_the_table_of_roles() {
    let routes = holm_node::http::document().paths.paths.into_keys();
    let missing: Vec<_> = routes.filter(|route| !holm_node::http::has_listed_roles(route)).collect();
    assert_eq!(missing, Vec::<String>::new(), "see http/server/rights.rs");
}
