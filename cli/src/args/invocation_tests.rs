//! Checks that every field in the requests of a command belongs to one of its arguments. The fields come from the golden
//! file of the OpenAPI document, because this program does not depend on the daemon.

use clap::CommandFactory;
use serde_json::Value;

use super::*;
use crate::args::Cli;

/// A command, a request that it sends, and the fields that `holm` sets itself or leaves out.
const REQUESTS: &[(&str, &str, &str)] = &[
    ("access audit", "get /v1/audit", ""),
    ("access close", "put /v1/access", "mode"),
    ("access group set", "put /v1/sso/groups/{}", ""),
    ("access log-server set", "put /v1/log-server", ""),
    ("access person set", "put /v1/people/{}", ""),
    ("access sso set", "put /v1/sso", ""),
    ("access token create", "post /v1/access-tokens", ""),
    ("aggregate add-node", "patch /v1/aggregates/{}", "name metadata inventory"),
    ("aggregate create", "post /v1/aggregates", ""),
    ("aggregate remove-node", "patch /v1/aggregates/{}", "name metadata inventory"),
    ("aggregate set", "patch /v1/aggregates/{}", "add_nodes remove_nodes inventory"),
    ("aggregate set-inventory", "patch /v1/aggregates/{}", "name add_nodes remove_nodes metadata"),
    ("cluster upgrade", "post /v1/cluster/release", "image"),
    ("node adopt", "post /v1/spares/adopt", ""),
    ("cell adopt", "post /v1/cell-spares/adopt", "passphrase s3 expected_digest"),
    ("node spares", "get /v1/spares", ""),
    ("cell drain", "patch /v1/cells/{}", "enabled drain"),
    ("cell join", "put /v1/top", ""),
    ("cell leave", "delete /v1/top", ""),
    ("cell reconnect", "post /v1/top/reconnect", ""),
    ("cell standby", "put /v1/cell-standby", ""),
    ("cell remove", "delete /v1/cells/{}", ""),
    ("cell token create", "post /v1/join-tokens", "replaces confirm_node_off for_cells"),
    ("cluster candidates", "get /v1/allocation-candidates", ""),
    ("cluster freeze", "put /v1/freeze", ""),
    ("cluster policy set", "patch /v1/policy", ""),
    ("cluster rebalance", "get /v1/rebalance", ""),
    ("cluster rebalance", "post /v1/rebalance", "whole_plan"),
    ("cluster reboot", "post /v1/cluster/reboot", ""),
    ("cluster what-if", "get /v1/what-if", ""),
    ("events", "get /v1/events", "limit"),
    ("flavor create", "post /v1/flavors", ""),
    ("group create", "post /v1/server-groups", ""),
    ("group set", "patch /v1/server-groups/{}", ""),
    ("image create", "post /v1/vms/{}/image", ""),
    ("image import", "post /v1/images", "upload"),
    ("keypair create", "post /v1/keypairs", ""),
    ("network create", "post /v1/networks", ""),
    ("network explain", "get /v1/reachability", ""),
    ("network set", "patch /v1/networks/{}", ""),
    ("node cordon", "patch /v1/nodes/{}", "enabled labels taints traits inventory"),
    ("node drain", "post /v1/nodes/{}/drain", ""),
    ("node label", "patch /v1/nodes/{}", "enabled reason taints traits inventory"),
    ("node maintenance", "put /v1/nodes/{}/maintenance", ""),
    ("node remove", "delete /v1/nodes/{}", ""),
    ("node replace", "post /v1/join-tokens", "uses for_cells"),
    ("node set-inventory", "patch /v1/nodes/{}", "enabled reason labels taints traits"),
    ("node taint", "patch /v1/nodes/{}", "enabled reason labels traits inventory"),
    ("node token create", "post /v1/join-tokens", "replaces confirm_node_off for_cells"),
    ("node trait", "patch /v1/nodes/{}", "enabled reason labels taints inventory"),
    ("node usage", "get /v1/nodes/{}/usage/history", ""),
    ("orphan adopt", "post /v1/orphans/{}/adopt", ""),
    ("orphan delete", "delete /v1/orphans/{}", ""),
    ("project create", "post /v1/projects", ""),
    ("project set", "patch /v1/projects/{}", ""),
    ("quota lend", "put /v1/quotas/{}/cells/{}", ""),
    ("quota set", "put /v1/quotas/{}", ""),
    ("scheduler set", "put /v1/scheduler", ""),
    ("risk accept", "post /v1/vms/{}/risk/accept", ""),
    ("risk revoke", "post /v1/vms/{}/risk/revoke", ""),
    ("security-group allow", "patch /v1/security-groups/{}", ""),
    ("security-group create", "post /v1/security-groups", "rules"),
    ("snapshot create", "post /v1/vms/{}/snapshots", ""),
    ("snapshot restore", "post /v1/vms/{}/snapshots/{}/restore", ""),
    ("snapshot schedule", "put /v1/vms/{}/snapshot-schedule", ""),
    ("trash empty", "delete /v1/trash", ""),
    ("trash restore", "post /v1/trash/{}/restore", ""),
    ("vm attach", "post /v1/vms/{}/attach", ""),
    ("vm backup", "get /v1/vms/{}/backup", "format all_volumes"),
    ("vm clone", "post /v1/vms/{}/clone", ""),
    ("vm copies keep", "post /v1/vms/{}/copies/keep", ""),
    ("vm create", "post /v1/vms", "default_ssh_keys restore one_socket"),
    ("vm delete", "delete /v1/vms/{}", ""),
    ("backup inherit", "post /v1/backups/{}/inherit", ""),
    ("backup schedule set", "patch /v1/backup-schedules/{}", ""),
    ("vm detach", "post /v1/vms/{}/detach", ""),
    ("vm evacuate", "post /v1/vms/{}/evacuate", ""),
    ("vm export", "get /v1/vms/{}/backup", "format all_volumes"),
    ("vm insert", "put /v1/vms/{}/cds/{}", ""),
    ("vm interface attach", "post /v1/vms/{}/interfaces", ""),
    ("vm interface set", "patch /v1/vms/{}/interfaces/{}", ""),
    ("vm list", "get /v1/vms", "limit name"),
    ("vm log", "get /v1/vms/{}/log", ""),
    ("vm migrate", "post /v1/vms/{}/migrate", ""),
    ("vm move", "post /v1/vms/{}/move", ""),
    ("vm port-forward", "get /v1/vms/{}/tunnel", ""),
    ("vm reboot", "post /v1/vms/{}/reboot", ""),
    ("vm rebuild", "post /v1/vms/{}/rebuild", ""),
    ("vm rescue", "post /v1/vms/{}/rescue", ""),
    ("vm set", "patch /v1/vms/{}", ""),
    ("vm set", "patch /v1/vms/{}/networks", ""),
    ("vm set", "put /v1/vms/{}/networks", ""),
    ("vm stop", "post /v1/vms/{}/stop", ""),
    ("vm tunnel", "get /v1/vms/{}/tunnel", ""),
    ("vm usage", "get /v1/vms/{}/usage/history", ""),
    ("volume create", "post /v1/volumes", ""),
    ("volume delete", "delete /v1/volumes/{}", ""),
    ("volume resize", "post /v1/volumes/{}/resize", ""),
    ("volume set", "patch /v1/volumes/{}", "no_backup"),
];

/// Parses `line`, in which required arguments can be missing.
pub fn invocation(line: &str) -> Invocation {
    let words: Vec<String> = format!("holm {line}").split(' ').map(str::to_owned).collect();
    let mut command = Cli::command().ignore_errors(true);
    command.build();
    let matches = command.try_get_matches_from_mut(&words).expect("errors are ignored");
    Invocation::new(&command, &matches, &words)
}

fn name(line: &str, field: &str) -> Option<String> {
    invocation(line).argument(field).map(|argument| argument.name.clone())
}

/// The query parameters and the body fields of `request`.
fn fields(document: &Value, request: &str) -> Vec<String> {
    let (method, path) = request.split_once(' ').expect("a request has a method");
    let anonymous = |path: &str| {
        let parts = path.split('/').map(|part| if part.starts_with('{') { "{}" } else { part });
        parts.collect::<Vec<_>>().join("/")
    };
    let mut paths = document["paths"].as_object().expect("the document has paths").iter();
    let operation = paths.find_map(|(known, item)| item.get(method).filter(|_| anonymous(known) == path));
    let operation = operation.unwrap_or_else(|| panic!("the API does not have {request}"));
    let query = operation["parameters"].as_array().into_iter().flatten().filter(|it| it["in"] == "query");
    let mut fields: Vec<String> = query.filter_map(|it| Some(it["name"].as_str()?.to_owned())).collect();
    let schema = &operation["requestBody"]["content"]["application/json"]["schema"];
    if let Some(reference) = schema["$ref"].as_str() {
        let body = document.pointer(&format!("{}/properties", &reference[1..])).and_then(Value::as_object);
        fields.extend(body.expect("a body has fields").keys().cloned());
    }
    assert!(!fields.is_empty(), "{request} has no fields");
    fields
}

#[test]
fn path_belongs_to_the_closest_option_that_takes_paths() {
    let import = invocation("image import debian:13 --name usb --mirror media --checksum-file media/SUMS");
    let option =
        |path: &str| import.argument_with_path(Path::new(path)).map(|argument| argument.name.as_str());
    assert_eq!(option("media/SUMS"), Some("--checksum-file"));
    assert_eq!(option("./media/debian/disk.qcow2"), Some("--mirror"));
    assert_eq!(option("usb"), None);
}

#[test]
fn every_request_field_has_an_argument() {
    let document: Value = serde_json::from_str(include_str!("../../../node/openapi.json")).unwrap();
    let mut unnamed = Vec::new();
    for (command, request, internal) in REQUESTS {
        let invocation = invocation(command);
        assert_eq!(invocation.command, *command);
        let internal: Vec<&str> = internal.split(' ').chain(["marker", "consistency"]).collect();
        for field in fields(&document, request).into_iter().chain(["Holm-Project".to_owned()]) {
            if invocation.argument(&field).is_none() && !internal.contains(&field.as_str()) {
                unnamed.push(format!("{command}: {field}"));
            }
        }
    }
    assert!(unnamed.is_empty(), "add these fields to RENAMED or to REQUESTS: {unnamed:#?}");
}

#[test]
fn nested_fields_name_the_closest_argument() {
    for (line, field, expected) in [
        ("vm create", "networks[0].ip", "--ip"),
        ("vm create", "networks[1].network", "--network"),
        ("vm create", "networks[0].address", "--network"),
        ("vm create", "node_selector[2].key", "--selector"),
        ("vm create", "name", "<NAME>"),
        ("node set-inventory", "inventory.VCPU.allocation_ratio", "--ratio"),
        ("aggregate set", "metadata.name", "--property"),
        ("aggregate set a --zone z", "metadata.availability_zone", "--zone"),
    ] {
        assert_eq!(name(line, field).as_deref(), Some(expected), "{line}: {field}");
    }
    assert_eq!(name("vm create", "If-Match"), None);
}

#[test]
fn typed_spelling_is_preferred() {
    assert_eq!(name("vm create a --memory-mib=64", "memory_mib").as_deref(), Some("--memory-mib"));
    assert_eq!(name("vm set a --publish-add 22", "publish").as_deref(), Some("--publish-add"));
    assert_eq!(name("scheduler set --disable x", "filters").as_deref(), Some("--disable"));
    for (line, expected) in [("vm list", "HOLM_PROJECT"), ("--project a vm list", "--project")] {
        let invocation = invocation(line).with_variable("project", "HOLM_PROJECT");
        assert_eq!(invocation.argument("Holm-Project").unwrap().name, expected);
    }
}
