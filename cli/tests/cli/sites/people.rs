//! The tokens of a top in its cell, and the access that remains when a person leaves.

use std::fs;

use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::lost_disks::until;

const BEN: &str = "ben+it@example.com";

/// A closed cluster whose commands run as root on its first node.
fn closed(nodes: u8) -> Option<Cluster> {
    let mut cluster = Cluster::up(nodes)?;
    let socket = format!("unix:{}/api.sock", cluster.dev.nodes()[0]["run_dir"].as_str().unwrap());
    cluster.variables = vec![("HOLM_ENDPOINTS", socket)];
    cluster.good("access close");
    Some(cluster)
}

fn top_and_cell() -> Option<(Cluster, Cluster)> {
    let (top, cell) = (closed(1)?, closed(1)?);
    cell.good(&format!("cell join {} --name berlin", top.good("cell token create").trim()));
    top.good("access token create anna --role administrator");
    until_tokens(&cell, &["anna"]);
    Some((top, cell))
}

fn until_tokens(cluster: &Cluster, names: &[&str]) {
    until(&format!("the tokens are {names:?}"), || {
        cluster.good("access token list -o name").lines().eq(names.iter().copied())
    });
}

/// Runs a command with `login` on the last node.
fn succeeds(cluster: &Cluster, login: &str, line: &str) -> bool {
    let endpoint = format!("https://{}", cluster.dev.nodes().last().unwrap()["api"].as_str().unwrap());
    let variables = [("HOLM_TOKEN", login.trim()), ("HOLM_ENDPOINTS", endpoint.as_str())];
    cluster.command(line).envs(variables).output().unwrap().status.success()
}

#[test]
fn advised_commands_remove_the_remaining_access() {
    let Some((top, cell)) = top_and_cell() else { return };
    let create = format!("access token create {BEN} --role administrator");
    for (cluster, service) in [(&cell, "till"), (&top, "ci")] {
        let login = cluster.good(&create);
        assert!(succeeds(cluster, &login, &format!("access token create {service} --role reader")));
        assert!(succeeds(cluster, &login, "node token create"));
    }
    assert_eq!(top.json("access token show ci")["created_by"], BEN);
    let warnings = top.warnings(&format!("access token delete {BEN}"));
    assert!(warnings.contains(&format!("`holm --in-cell berlin access token delete {BEN}`")), "{warnings}");

    let (login, remove) = (top.good(&create), format!("access person remove {BEN}"));
    for command in top.warnings(&remove).split('`').filter_map(|it| it.strip_prefix("holm ")) {
        top.good(command);
    }
    assert!(!succeeds(&top, &login, "whoami"));
    until_tokens(&cell, &["anna"]);
    assert!(cell.list("node token list").is_empty());
    until("no access remains", || top.warnings(&remove).is_empty());

    assert!(top.list("access person list")[0]["removed_at"].is_string());
    top.bad(&create, &["was removed"]);
    top.good(&format!("access person readmit {BEN}"));
    top.good(&create);
    top.bad("access person remove typo", &["no person `typo`"]);
}

#[test]
fn absent_cell_is_named_and_catches_up() {
    let Some((top, cell)) = top_and_cell() else { return };
    cell.dev.kill_daemons();
    assert!(top.good("access token show anna").contains("cell berlin did not respond"));
    let warnings = top.warnings("access person remove anna");
    assert!(warnings.contains("cell berlin") && warnings.contains("may still have access"), "{warnings}");
    cell.good("dev up");
    until_tokens(&cell, &[]);
}

#[test]
fn copies_follow_labels_and_are_named_on_leaving() {
    let Some((top, cell)) = top_and_cell() else { return };
    top.good("access token create desk --role support --cells region=north");
    top.good("cell label berlin region=north");
    until_tokens(&cell, &["anna", "desk"]);
    let copy = cell.json("access token show desk");
    assert_eq!((&copy["effective_role"], &copy["cells"]), (&json!("support"), &Value::Null));
    top.good("cell label berlin region=south");
    until_tokens(&cell, &["anna"]);

    let warnings = cell.warnings("cell leave");
    assert!(warnings.contains("`holm access token delete --if-exists anna`"), "{warnings}");
    assert!(cell.json("access token show anna")["created_by"].as_str().unwrap().starts_with("top/"));
    for cluster in [&top, &cell] {
        assert!(cluster.good("events --since 0").contains("tokens-kept"));
    }
}

#[test]
fn last_use_on_another_node_survives_a_crash() {
    let Some(site) = closed(2) else { return };
    let create = "access token create deploy --role reader";
    let last_use = || site.json("access token show deploy")["last_use"].clone();
    assert!(succeeds(&site, &site.good(create), "whoami"));
    let file = site.data_dir(&site.dev.nodes()[1]["name"]).join("token-uses.json");
    until("the use is saved", || fs::read_to_string(&file).is_ok_and(|it| it.contains("deploy")));
    site.dev.kill_daemons();
    site.good("dev up");
    until("the use is shown", || last_use()["at"].is_string());
    site.good("access token delete deploy");
    site.good(create);
    assert!(last_use()["at"].is_null());
}
