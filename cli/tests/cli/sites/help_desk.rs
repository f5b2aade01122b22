//! The role support in a cell, through a top.

use holm_testing::until_some;

use crate::cluster::Cluster;

const SMALL: &str = "--image v1 --memory 64M --disk 1G";

/// Sends all further commands with a new token.
fn log_in(top: &mut Cluster, root: &str, token: &str) {
    top.variables.clear();
    let login = top.good(&format!("{root} access token create {token}")).trim().to_owned();
    let endpoint = format!("https://{}", top.dev.nodes()[0]["api"].as_str().unwrap());
    top.variables = vec![("HOLM_TOKEN", login), ("HOLM_ENDPOINTS", endpoint)];
}

#[test]
fn support_restores_and_reboots_only_in_its_own_cell() {
    let Some(berlin) = Cluster::up(1) else { return };
    let Some(mut top) = Cluster::up(1) else { return };
    let root = format!("--endpoint unix:{}/api.sock", top.dev.nodes()[0]["run_dir"].as_str().unwrap());
    top.good(&format!("{root} access close"));
    log_in(&mut top, &root, "anna --role administrator");
    berlin.good(&format!("cell join {} --name berlin", top.good("cell token create").trim()));
    top.good("cell label berlin region=north");
    top.good("image import @/v1.raw --name v1");
    top.good(&format!("vm create till@berlin {SMALL}"));
    assert!(top.good("risk show till@berlin").contains("`holm --in-cell berlin vm set till"));
    top.good("vm delete till@berlin");
    assert_eq!(top.list("vm list").len(), 0);
    assert!(top.warnings("trash list").contains("holm trash list @CELL"));
    for (region, warns) in [("north", false), ("nort", true)] {
        let line = format!("access token create {region} --role support --cells region={region}");
        assert_eq!(top.warnings(&line).contains("matches no cell"), warns);
    }

    log_in(&mut top, &root, "desk --role support --project default --cells region=north");
    assert_eq!(top.list("trash list till@berlin").len(), 1);
    assert_eq!(top.list("trash list").len(), 1);
    assert!(!top.good("cell list").contains("0 B"));
    assert!(!top.good("cell show berlin").contains("FREE"));
    assert_eq!(top.list("trash list other@berlin").len(), 0);
    top.bad("trash empty till@berlin", &["requires the role operator"]);
    top.bad("trash empty @berlin", &["no item", "holm trash list @berlin"]);
    top.bad("trash restore till@paris", &["no access to a cell named `paris`"]);
    assert!(top.good("trash restore till@berlin").contains("VM till@berlin was restored"));
    until_some("the top knows the VM", || top.run("vm show till@berlin").status.success().then_some(()));
    top.good("vm reboot till@berlin --hard");
    top.bad("--in-cell berlin vm delete till", &["requires the role operator"]);
    top.bad("--in-cell berlin node list", &["all projects"]);

    log_in(&mut top, &root, "nora --role support --cells region=north");
    top.good("vm show till");
    top.good("cluster status");
    for noun in ["vm", "cell", "alert", "snapshot", "trash", "operation", "rollout", "image"] {
        top.good(&format!("{noun} list"));
    }
    let checked = String::from_utf8(top.run("check").stdout).unwrap();
    assert!(checked.contains("cell"), "{checked}");

    let login = std::mem::take(&mut top.variables);
    top.good(&format!("{root} cell label berlin region=south"));
    let log = top.good(&format!("{root} access audit -o json"));
    assert!(log.contains("labels [region=south]") && log.contains("cells [region in (north)]"), "{log}");
    let records = top.list(&format!("{root} access audit --actor nora"));
    assert!(records.iter().all(|it| it["status"] != 403), "{records:?}");
    top.variables = login;
    top.bad("--in-cell berlin vm list", &["no access to a cell named `berlin`"]);

    log_in(&mut top, &root, "olga --role administrator");
    top.bad(&format!("vm create till@dev {SMALL}"), &["is taken"]);
    top.good(&format!("vm create web@dev {SMALL}"));
    top.good(&format!("vm create web@berlin {SMALL}"));
    log_in(&mut top, &root, "sam --role administrator --cells region=south");
    top.bad("access person remove nora", &["ask an administrator of all cells"]);
    top.good("vm reboot web --hard");
    top.variables.clear();
    let records = |vm: &str| top.list(&format!("{root} access audit --actor sam --vm {vm}"));
    until_some("the reboot is recorded", || records("web@berlin").pop());
    assert_eq!(records("web@dev").len(), 0);
}

#[test]
#[ignore = "slow: runs a top and its cells"]
fn advice_events_and_trash_use_the_full_name() {
    let (Some(mut top), Some(berlin), Some(paris)) = (Cluster::up(1), Cluster::up(1), Cluster::up(1)) else {
        return;
    };
    let root = format!("--endpoint unix:{}/api.sock", top.dev.nodes()[0]["run_dir"].as_str().unwrap());
    top.good(&format!("{root} access close"));
    log_in(&mut top, &root, "anna --role administrator");
    top.good("project create shop");
    for (cell, name) in [(&berlin, "berlin"), (&paris, "paris")] {
        cell.good(&format!("cell join {} --name {name}", top.good("cell token create").trim()));
    }
    top.good("--project shop image import @/v1.raw --name v1");
    top.good(&format!("--project shop vm create q@berlin {SMALL}"));
    top.good("snapshot create shop/q@berlin");
    top.bad("vm move shop/q@berlin --cell paris", &["`holm snapshot list shop/q@berlin`"]);
    top.good("vm delete shop/q@berlin");
    assert!(top.good("events -o json").contains("(cell berlin)"));
    assert_eq!(top.list("trash list shop/q@berlin").len(), 1);
    assert_eq!(top.list("trash list default/q@berlin").len(), 0);
    top.good("trash restore shop/q@berlin");
}
