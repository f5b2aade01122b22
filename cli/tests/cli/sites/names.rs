//! VMs of the same name on a top and in its cells.

use holm_testing::until_some;

use crate::cluster::Cluster;

const SMALL: &str = "--image v1 --memory 64M --disk 1G";

#[test]
fn cell_in_the_name_selects_one_of_equal_names() {
    let (Some(berlin), Some(hamburg)) = (Cluster::up(1), Cluster::up(1)) else { return };
    let Some(top) = Cluster::up(1) else { return };
    top.good("image import @/v1.raw --name v1");
    let own = top.json("cluster status")["name"].as_str().unwrap().to_owned();
    top.good(&format!("vm create office@{own} {SMALL}"));
    for (cell, name) in [(&berlin, "berlin"), (&hamburg, "hamburg")] {
        cell.good(&format!("cell join {} --name {name}", top.good("cell token create").trim()));
        let created = top.good(&format!("vm create till@{name} {SMALL}"));
        assert!(created.contains(&format!("VM till@{name} is ACTIVE")), "{created}");
    }
    top.bad(&format!("vm create till@berlin {SMALL}"), &["is taken"]);
    top.bad(&format!("vm create till {SMALL}"), &["is taken"]);
    top.bad(&format!("vm create db@berlin --cell hamburg {SMALL}"), &["name only one cell"]);
    let plan = top.json(&format!("vm create db@hamburg {SMALL} --dry-run"));
    assert_eq!(plan["summary"], "would be sent to cell hamburg");

    top.bad("vm stop till", &["till@berlin, till@hamburg"]);
    for wrong in ["till@paris", "till@", "office@berlin", &format!("till@{own}")] {
        top.bad(&format!("vm delete {wrong}"), &[&format!("`{wrong}`")]);
    }
    berlin.bad("vm delete till@hamburg", &["`till@hamburg`"]);
    assert_eq!(top.vm(&format!("office@{own}"))["name"], "office");

    assert!(top.good("vm stop default/till@berlin --force").contains("VM till@berlin is SHUTOFF"));
    assert_eq!(berlin.vm("till@berlin")["status"], "SHUTOFF");
    assert_eq!(hamburg.vm("till")["status"], "ACTIVE");
    top.good("snapshot create till@berlin");
    assert_eq!(top.list("operation list --vm till@berlin")[0]["cell"], "berlin");
    top.bad("backup list --vm till@berlin", &["--in-cell berlin"]);
    top.bad("vm rename till@berlin till@hamburg", &["`holm vm move`"]);

    assert!(top.good("vm delete till@hamburg").contains("VM till@hamburg deleted"));
    until_some("the name is unique", || top.run("vm show till").status.success().then_some(()));
    assert!(top.good("vm show till@berlin").contains("till@berlin"));
    assert_eq!(top.vm("till")["name_with_cell"], "till@berlin");

    // A script that does not know `@CELL` sees no change.
    top.bad(&format!("vm create till --cell hamburg {SMALL}"), &["is taken"]);
    assert!(top.good("vm start till").contains("VM till is ACTIVE"));
}
