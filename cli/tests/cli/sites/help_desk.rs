//! The role support, directly and through a top.

use holm_testing::until_some;

use crate::cluster::Cluster;

const SMALL: &str = "--image v1 --memory 64M --disk 1G";

/// Sends all further commands to the first node, with a new token.
fn log_in(cluster: &mut Cluster, limits: &str) {
    let token = cluster.json(&format!("access token create desk --role support {limits}"))["token"].clone();
    let address = cluster.dev.nodes()[0]["api"].as_str().unwrap().to_owned();
    cluster.variables = vec![("HOLM_TOKEN", token.as_str().unwrap().to_owned()), ("HOLM_ENDPOINTS", address)];
}

#[test]
fn support_takes_five_snapshots_and_destroys_nothing() {
    let Some(mut site) = Cluster::up(2) else { return };
    site.good("image import @/v1.raw --name v1");
    // The limit must also hold when the first node forwards the request.
    site.good(&format!("vm create till {SMALL} --node n2"));
    log_in(&mut site, "--project default");
    for line in ["vm reboot till --hard", "vm pause till", "vm resume till", "vm stop till --force"] {
        site.good(line);
    }
    for _ in 0..5 {
        site.good("snapshot create till");
    }
    site.bad("snapshot create till", &["the limit for the role support is 5"]);
    for line in [
        "vm delete till",
        "snapshot delete till snap-1",
        "snapshot restore till snap-1",
        "trash empty",
        "trash restore till --replace-disk",
        "trash restore till --kernel v1",
    ] {
        site.bad(line, &["requires the role operator"]);
    }
    site.variables.clear();
    site.good("snapshot create till");
}

#[test]
fn support_restores_and_reboots_only_in_its_own_cell() {
    // The top must end first, because `holm dev down` deletes the VMs of its cells.
    let Some(berlin) = Cluster::up(1) else { return };
    let Some(mut top) = Cluster::up(1) else { return };
    berlin.good(&format!("cell join {} --name berlin", top.good("cell token create").trim()));
    top.good("cell label berlin region=north");
    top.good("image import @/v1.raw --name v1");
    top.good(&format!("vm create till@berlin {SMALL}"));
    top.good("vm delete till@berlin");

    log_in(&mut top, "--project default --cells region=north");
    assert_eq!(top.list("trash list till@berlin").len(), 1);
    assert_eq!(top.list("trash list other@berlin").len(), 0);
    top.bad("trash empty till@berlin", &["requires the role operator"]);
    top.bad("trash restore till@paris", &["no access to a cell named `paris`"]);
    assert!(top.good("trash restore till@berlin").contains("VM till@berlin was restored"));
    until_some("the top knows the VM", || top.run("vm show till@berlin").status.success().then_some(()));
    top.good("vm reboot till@berlin --hard");
    top.bad("--in-cell berlin vm delete till", &["requires the role operator"]);
    top.bad("--in-cell berlin node list", &["all projects"]);

    let login = std::mem::take(&mut top.variables);
    top.good("cell label berlin region=south");
    top.variables = login;
    top.bad("--in-cell berlin vm list", &["no access to a cell named `berlin`"]);
    top.variables.clear();
}
