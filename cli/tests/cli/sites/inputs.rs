//! The files and answers that a user gives to `apply` and `rollout`.

use std::io::Write;

use holm_testing::until_some;

use crate::cluster::{Cluster, noise};
use crate::console::Terminal;

const TILL: &str = "version: 1
name: shop
images: [{name: v1, source: v1.raw}]
vms: [{name: till, image: v1, memory: 64M, disk: 1G, description: '${SHOP_ID}'}]
";

fn assert_warns(cluster: &Cluster, line: &str, expected: &str) {
    let output = cluster.run(line);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && errors.contains(expected), "{line}: {errors}");
}

fn succeeds_with_answer(cluster: &Cluster, line: &str, answer: &str) -> bool {
    let mut terminal = Terminal::new();
    let mut child = cluster
        .command(line)
        .stdin(terminal.end())
        .stdout(terminal.end())
        .stderr(terminal.end())
        .spawn()
        .unwrap();
    terminal.wait_for("deletes every VM of site file shop");
    writeln!(terminal.master, "{answer}").unwrap();
    child.wait().unwrap().success()
}

#[test]
fn apply_checks_its_sources_and_asks_before_it_prunes_every_vm() {
    let Some(site) = Cluster::up(1) else { return };
    site.put("site.yaml", TILL.replace("${SHOP_ID}", "7"));
    site.good("apply -f @/site.yaml");
    site.put("v1.raw", noise(1 << 20));
    site.bad("diff -f @/site.yaml --exit-code", &["v1.raw has changed", "1 difference"]);
    site.bad("apply -f @/site.yaml", &["line 3", "v1.raw has changed"]);
    std::fs::remove_file(site.path("v1.raw")).unwrap();
    assert_warns(&site, "apply -f @/site.yaml", "without a comparison");

    site.put("site.yaml", "version: 1\nname: shop\nimages: [v1]\n");
    for (answer, is_applied, left) in [("", false, "till\n"), ("y", true, "")] {
        assert_eq!(succeeds_with_answer(&site, "apply -f @/site.yaml --prune", answer), is_applied);
        until_some("the expected VMs are left", || (site.good("vm list -o name") == left).then_some(()));
    }

    assert_eq!(site.run("cluster link --bandwidth 10Mb/s").status.code(), Some(2));
    assert_eq!(site.json("cluster link --bandwidth 10Mbit")["bandwidth_bytes_per_s"], 1_250_000);
    site.put("link.yaml", "version: 1\nname: line\nlink: {bandwidth: '${rate}'}\n");
    site.good("diff -f @/link.yaml --set rate=10Mbit --exit-code");
    site.bad("apply -f @/link.yaml --set rate=10Mb/s", &["line 3", "bits or bytes", "`10Mbit`"]);

    assert_warns(&site, "cluster link --interval 1m", "no effect until this cluster joins a top");
    assert_eq!(site.json("cluster link --interval 2m")["bandwidth_bytes_per_s"], 1_250_000);
    assert!(site.good("cluster link").contains("not confirmed (set to 120s): this cluster has no top"));
    site.put("metered.yaml", "version: 1\nname: line\nlink: {bandwidth: 10Mbit, interval: '${every}'}\n");
    site.good("diff -f @/metered.yaml --set every=120s --exit-code");
    assert_warns(&site, "apply -f @/metered.yaml --set every=1m", "no effect until this cluster joins a top");
    site.good("apply -f @/metered.yaml --set every=5s");
    assert_eq!(site.json("cluster link")["interval_s"], 5);
}

#[test]
fn rollout_refuses_a_rebuilt_image_and_keeps_the_variables_of_its_table() {
    let (Some(top), Some(cell)) = (Cluster::up(1), Cluster::up(1)) else { return };
    cell.good(&format!("cell join {} --name b", top.good("cell token create").trim()));
    until_some("the cell is up", || (top.json("cell show b")["up"] == true).then_some(()));
    top.put("site.yaml", TILL);
    top.put("sites.csv", b"SHOP_ID,cell\r\n#102 K\xf6ln,b\r\n");
    let [plan, start] =
        ["plan", "start"].map(|verb| format!("rollout {verb} -f @/site.yaml --cells @/sites.csv"));
    let shown = top.good(&plan);
    assert!(shown.contains("In 1 cell (b):") && shown.contains("+ VM till"), "{shown}");

    top.put("v1.raw", noise(1 << 20));
    top.bad(&plan, &["v1.raw has changed"]);
    top.bad(&start, &["v1.raw has changed", "holm image delete v1 --project default"]);
    top.good("image delete v1 --project default");
    top.good(&start);
    top.good("rollout wait");
    assert_eq!(cell.vm("till")["description"], "#102 Köln");

    assert!(top.good("rollout variables").contains("#102 Köln"));
    assert!(top.good("rollout plan -f @/site.yaml").contains("no changes"));
    top.bad("rollout plan -f @/site.yaml --reset", &["`SHOP_ID` has no value"]);
    assert!(top.good("rollout undo --dry-run").contains("- VM till"));
    top.put("site.yaml", "version: 1\nname: shop\n");
    assert!(!succeeds_with_answer(&top, "rollout start -f @/site.yaml --prune", "n"));
    let latest = top.json("rollout status");
    assert!(latest["id"] == "1" && latest["is_undo"] == false, "{latest}");
}
