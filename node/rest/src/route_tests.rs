//! The reviewed descriptions of all routes. A change of `node/openapi.json` is a change of the API.

use std::collections::BTreeSet;
use std::{env, fs};

use holm_node_base::access::route_policy::{CellLimit, Policy, Wait};
use holm_node_base::audit::action::Action;
use holm_node_server::Route;
use serde_json::Value;

use super::{DOCUMENT, openapi, route_table, routes};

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
                .contains(&path.as_str())
                || path.starts_with("/v1/sso/trial");
            let is_write = method != "get" && !is_upload && !is_local && !is_test;
            assert_eq!(names.contains(&"Idempotency-Key"), is_write, "{method} {path}: {names:?}");
            assert!(ids.insert(operation["operationId"].to_string()), "{method} {path}: its id is taken");
        }
    }
}

/// A change of `route_rights.txt` changes who may do what. Its lines are: method, path, least role, scope, `cells` if the
/// secret of a cell is accepted, and `own-cells` if a caller that is limited to cells can use the route.
#[test]
fn every_route_declares_the_reviewed_rights() {
    let line = |Route { method, path, policy, .. }| {
        let Policy { role, scope, for_cells, cell_limit, .. } = policy;
        let cells = if for_cells { " cells" } else { "" };
        let limit = if cell_limit == CellLimit::OwnCells { " own-cells" } else { "" };
        format!("{method} {path} {} {}{cells}{limit}", role.as_str(), scope.as_str())
    };
    let declared: Vec<String> = routes().into_iter().map(line).collect();
    let declared: BTreeSet<&str> = declared.iter().map(String::as_str).collect();
    let reviewed: BTreeSet<&str> = include_str!("../../tests/route_rights.txt").lines().collect();
    let differences: Vec<_> = declared.symmetric_difference(&reviewed).collect();
    assert!(differences.is_empty(), "the routes differ from node/tests/route_rights.txt: {differences:#?}");
}

#[test]
fn a_route_inherits_no_policy_from_a_prefix_or_another_method() {
    let table = route_table();
    assert!(table.get("GET", "/v1/vms/{vm}").is_some());
    assert_eq!(table.get("HEAD", "/v1/vms/{vm}"), table.get("GET", "/v1/vms/{vm}"));
    assert_eq!(table.get("PUT", "/v1/vms/{vm}"), None);
    assert_eq!(table.find("GET", "/v1/vms/web").unwrap().0, "/v1/vms/{vm}");
    assert_eq!(table.find("GET", "/v1/vms/web/download"), None);
}

#[test]
fn audit_summary_names_the_objects_and_their_cell() {
    let (table, names) = (route_table(), ["VM till".to_owned(), "backup repository nas".to_owned()]);
    for (method, path, expected) in [
        ("POST", "/v1/vms", "Create VM till"),
        ("POST", "/v1/images", "Import an image"),
        ("POST", "/v1/vms/00000000-0000-0000-0000-000000000007/stop", "Stop VM till"),
        ("POST", "/v1/cells/berlin/api/v1/vms/till/reboot", "Reboot VM till@berlin"),
        ("DELETE", "/v1/cells/berlin/api/v1/volumes/data", "Delete volume data in cell berlin"),
        ("DELETE", "/v1/vms/till/snapshots/a", "Delete snapshot a of VM till"),
        ("DELETE", "/v1/people/ben%40example.com", "Remove person ben@example.com"),
        ("DELETE", "/v1/access-tokens/holm_Secret", "Delete access token holm_…"),
        ("DELETE", "/v1/flavors/a%0Ab", r#"Delete flavor "a\nb""#),
        ("PUT", "/volume/v3/own/os-quota-sets/shop", "Change the quota of project shop"),
        ("POST", "/compute/v2.1/servers/web/action", "Purge VM web"),
    ] {
        let (route, policy) =
            table.find(method, holm_api::remote::split(path).map_or(path, |it| it.1)).unwrap();
        let action = Action::new(route, policy.audit, path).unwrap().variant(Some("forceDelete"));
        assert_eq!(action.summary(&names, None, &[]).unwrap(), expected);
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
            let policy = route_table().get(&method.to_uppercase(), path).unwrap();
            let body = accepted["content"]["application/json"]["schema"]["$ref"].as_str().unwrap_or_default();
            let names_its_wait = body.ends_with("/Operation")
                || body.ends_with("/ImageDownload")
                || path.ends_with("/pushes")
                || path.contains("/cds/");
            let has_goal = ![Wait::AtOnce, Wait::ByHandler].contains(&policy.wait);
            assert!(
                has_goal || names_its_wait && policy.wait == Wait::ByHandler,
                "{method} {path} needs a wait"
            );
        }
    }
}
