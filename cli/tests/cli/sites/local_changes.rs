//! Changes that somebody makes in a cell while a rollout is under way.

use holm_testing::{send_signal, until_some};
use nix::sys::signal::Signal;

use super::rollouts::{join, until_link, until_stage};
use super::wanted::roll_out;
use crate::cluster::Cluster;

fn file(image: &str, vms: &[&str]) -> String {
    let vms = vms.iter().map(|name| format!("  - {{name: {name}, image: {image}, memory: 64M, disk: 1G}}\n"));
    format!("version: 1\nname: shop\nimages: [{{name: {image}, source: {image}.raw}}]\nvms:\n")
        + &String::from_iter(vms)
}

fn two_cells(vms: &[&str]) -> Option<[Cluster; 3]> {
    let top = Cluster::up(1)?;
    let [north, south] = ["north", "south"].map(|name| join(&top, name, None));
    top.put("site.yaml", file("v1", vms));
    roll_out(&top, "");
    Some([top, north, south])
}

#[test]
fn approval_does_not_reach_a_vm_that_got_its_name_later() {
    let Some([top, north, south]) = two_cells(&["till"]) else { return };
    let create = |name: &str| south.good(&format!("vm create {name} --image v1 --memory 64M --disk 1G"));
    create("books");
    create("early");
    create("safe");
    south.good("snapshot create safe before");
    south.good("vm stop safe --force");
    // The canary fails, which keeps the rollout from the other cell.
    top.put("site.yaml", file("v2", &["till", "scale", "early", "safe"]));
    top.good("rollout start -f @/site.yaml --waves 1,100% --soak 1h --allow-rebuild");
    until_stage(&top, "north", "succeeded");
    north.good("vm stop till --force");
    until_stage(&top, "north", "failed");
    create("scale");
    south.good("snapshot restore safe before");
    south.good("vm rename till old");
    south.good("vm rename books till");

    top.good("rollout resume --skip-failed");
    let row = until_some("the second cell has ended", || {
        let row = top.json("rollout status")["cells"][1].clone();
        (row["stage"] == "failed" || row["stage"] == "succeeded").then(|| row.to_string())
    });
    for (name, is_refused) in [("till", true), ("scale", true), ("safe", true), ("early", false)] {
        assert_eq!(row.contains(&format!("VM {name} would lose its disk")), is_refused, "{row}");
    }
    assert!(south.list("trash list").iter().all(|it| it["name"] == "safe"));

    south.good("vm rename scale own");
    south.good("vm rename safe kept");
    south.good("vm rename till books");
    south.good("vm rename old till");
    // The file's own VM has left its name and returned.
    top.good("rollout resume");
    top.bad("rollout wait", &["is failed"]);
    let row = until_stage(&top, "south", "failed").to_string();
    assert!(row.contains("VM till would lose its disk") && !row.contains("VM scale"), "{row}");
    north.good("vm start till");
    roll_out(&top, "--waves 100% --allow-rebuild");
    assert_eq!(south.list("trash list").len(), 3);
}

#[test]
#[ignore = "slow: runs several rollouts"]
fn canary_that_reverses_the_change_proves_nothing() {
    let Some([top, north, south]) = two_cells(&["till"]) else { return };
    let proves_nothing = |why: &str| {
        until_some(&format!("the canary reports that {why}"), || {
            assert_ne!(top.json("rollout status")["state"], "done");
            until_stage(&top, "north", "succeeded")["unproven"].as_str()?.contains(why).then_some(())
        })
    };
    // No other cell can take the canary's place, so the rollout waits.
    send_signal(south.dev.pid(0), Signal::SIGKILL);
    until_link(&top, "south", false);
    north.good("vm stop till --force");
    top.put("site.yaml", file("v2", &["till"]));
    top.good("rollout start -f @/site.yaml --waves 1,100% --soak 1s --allow-rebuild");
    proves_nothing("all changed VMs are off");

    top.good("rollout pause");
    north.good("trash restore till --replace-disk");
    north.good("vm start till");
    top.good("rollout resume");
    proves_nothing("a local change of VM till");

    top.good("rollout pause");
    top.good("rollout start -f @/site.yaml --waves 1,100% --soak 1s --allow-rebuild");
    proves_nothing("VM till has an image that was chosen in the cell");
}
