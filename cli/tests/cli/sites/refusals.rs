//! A file or a rollout that would miss its purpose is refused, or does not exit with 0.

use super::results::shop;
use super::rollouts::{join, until_link};
use super::wanted::stop;
use crate::cluster::Cluster;

fn till(settings: &str) -> String {
    format!(
        "version: 1\nname: shop\nimages: [{{name: v1, source: v1.raw}}]\nvms: [{{name: till, image: v1, memory: 64M, disk: 1G, {settings}}}]\n"
    )
}

#[test]
fn changed_key_of_a_new_vm_is_refused_until_the_vm_has_its_value() {
    let Some(site) = Cluster::up(2) else { return };
    site.put("site.yaml", till("node: n1, off: true"));
    site.good("apply -f @/site.yaml");
    for (settings, command) in [("node: n1", "vm start till"), ("node: n2", "vm migrate till --node n2")] {
        site.put("site.yaml", till(settings));
        site.bad("diff -f @/site.yaml --exit-code", &["1 difference"]);
        site.bad("apply -f @/site.yaml --keep-edits", &[&format!("`holm {command}`")]);
        site.good(command);
        site.good("apply -f @/site.yaml");
    }
    site.good("vm stop till --force");
    site.good("diff -f @/site.yaml --exit-code");
}

#[test]
fn file_changes_only_a_restart_policy_that_it_has_set() {
    let Some(site) = Cluster::up(1) else { return };
    let policy_after = |settings: &str| {
        site.put("site.yaml", till(settings));
        site.good("apply -f @/site.yaml");
        site.vm("till")["restart_policy"].clone()
    };
    assert_eq!(policy_after("tags: []"), "on-failure");
    site.good("vm set till --restart never");
    assert_eq!(policy_after("tags: [new]"), "never");
    assert!(site.good("export").contains("restart_policy: never"));
    assert_eq!(policy_after("restart_policy: always"), "always");
    assert_eq!(policy_after("tags: []"), "on-failure");
}

#[test]
fn host_rollout_refuses_a_misspelt_window() {
    let Some((top, _north)) = shop() else { return };
    top.put("sites.csv", "cell,windw\nnorth,02:00-04:00\n");
    top.bad("rollout start --reboot --cells @/sites.csv", &["`windw`", "rename it to `window`"]);
}

#[test]
fn shortened_number_reaches_no_vm() {
    let Some((top, _north)) = shop() else { return };
    top.put("sites.csv", "cell,store\nnorth,4.01E+12\n");
    top.bad("rollout start -f @/site.yaml --cells @/sites.csv", &["line 2", "`store` is `4.01E+12`"]);
    top.bad("rollout start -f @/site.yaml --set store=4.01E+12", &["spreadsheet"]);
    top.put("own.yaml", till("description: '${id}'"));
    top.bad("apply -f @/own.yaml --set id=4.01E+12", &["spreadsheet"]);
    top.put("own.yaml", till("description: '${id}'") + "\nvariables: {id: 4.01e+12}\n");
    top.bad("apply -f @/own.yaml", &["spreadsheet"]);
}

#[test]
fn plan_and_wait_succeed_only_if_every_cell_does() {
    let Some((top, _north)) = shop() else { return };
    let south = join(&top, "south", None);
    top.put("large.yaml", till("tags: []").replace("64M", "512G"));
    top.bad("rollout plan -f @/large.yaml --prune", &["2 cells would fail"]);

    stop(&south);
    until_link(&top, "south", false);
    top.good("rollout start -f @/site.yaml --set store=Harbour --waves 100%");
    top.bad("rollout wait", &["is incomplete", "cell south"]);
    south.good("dev up");
    until_link(&top, "south", true);
    top.good("rollout wait");
    assert_eq!(south.vm("till-south")["description"], "Harbour");
}
