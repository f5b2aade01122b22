//! A top hears the machines of a broken cell, and repairs them only when that is safe (FENCING.md, rules 40 to 42).

use holm_api::AlertState::{Firing, Resolved};
use holm_harness::disk::Disk;
use holm_testing::{PATIENCE, skip, until};

use super::CLONE;
use super::lan::{CLOSED, Lan, OPEN, ROUTER};

const TOP: usize = ROUTER;

fn cell(test: &str, nodes: usize, mode: &str, top_mode: &str) -> Option<Lan> {
    let mut lan = Lan::start(test, nodes, mode)?;
    lan.add(TOP, &format!("init --cluster top {top_mode}"));
    lan.run(TOP, "holm alert policy set --delay 0s --group 0s");
    lan.run(0, &format!("holm cell join --name shop {}", lan.run(TOP, "holm cell token create")));
    (0..nodes).for_each(|host| lan.until(host, "grep '\"key\": [^n]' data/line.json"));
    // The report of this change includes the keys.
    lan.run(0, "holm vm set db --description registered");
    lan.until(TOP, "holm vm list -o json | grep registered");
    lan.run(TOP, &format!("holm alert target create ops --webhook {}", lan.hook.url()));
    Some(lan)
}

#[track_caller]
fn until_refused(lan: &Lan, command: &str, why: &str) {
    until(why, PATIENCE, || lan.run(TOP, &format!("! holm {command} 2>&1")).contains(why));
}

#[track_caller]
fn until_faults(lan: &Lan, kind: &str, count: usize) {
    lan.until(TOP, &format!("[ $(holm cell node list shop -o json | grep -c '\"{kind}\"') = {count} ]"));
}

/// Repeats a command on the top until it succeeds, while the host's daemon is started again and again.
fn repair_supervised(lan: &mut Lan, host: usize, command: &str) {
    lan.run(TOP, &format!("(until holm {command}; do sleep 1; done; touch repaired) > repair.log 2>&1 &"));
    until(command, PATIENCE * 2, || {
        lan.revive(host);
        lan.dir(TOP).join("repaired").exists()
    });
}

#[test]
fn split_site_is_not_recovered() {
    let Some(lan) = cell("split_site_is_not_recovered", 2, OPEN, CLOSED) else { return };
    until_refused(&lan, "cell node restart shop n0", "has no line, because its cell reports for it");
    lan.run(0, "ip route add blackhole 10.0.0.2");
    until_faults(&lan, "no-quorum", 2);
    assert!(
        lan.hook.wait("cell-node-fault", "shop", Firing).1.message.contains("holm cell node recover shop")
    );
    until_refused(
        &lan,
        "cell node recover shop n0 --confirm-node-off n1",
        "`n1` has a line to the top, so it is not off",
    );
    until_refused(&lan, "cell node confirm-hardware shop n0", "does not wait for a confirmation");
    until_refused(&lan, "cell node reboot shop n0", "stops the VMs of node `n0`: db");
    until_refused(&lan, "cell node reboot shop n1", "does not allow reboots");
    lan.run(TOP, "holm cell node logs shop n0 | grep started; holm support-bundle --cell shop --node n0");

    lan.run(1, "printf '[reboot]\nenabled = true\ncommand = [\"sh\", \"-c\", \"echo >> reboots\"]\n' >> data/holmd.toml");
    lan.run(TOP, "holm cell node restart shop n1");
    assert_eq!(lan.run(1, "grep -c ' started ' log"), "2\n");
    let reboot = "curl -fsS --unix-socket run/api.sock -X POST -H 'Idempotency-Key: once' http://localhost/v1/cells/shop/nodes/n1/reboot";
    assert_eq!(lan.run(TOP, reboot), lan.run(TOP, reboot));
    assert_eq!(lan.run(1, "cat reboots"), "\n");
    lan.until(TOP, "holm access audit --cell shop | grep 'Restart holmd on machine n1 of cell shop'");

    // A recovery that was interrupted by a power cut is not carried out later.
    let id = "00000000-0000-0000-0000-000000000001";
    let plan = serde_json::json!({
        "generation": { "number": 2, "group": id },
        "step": { "open": { "is_complete": true } },
        "deadline": { "boot": id, "boot_ns": u64::MAX },
    });
    lan.run(0, &format!("echo '{plan}' > plan; mv plan data/generation.json"));
    lan.until(0, "grep 'did not begin in time' log");

    lan.run(0, "ip route delete blackhole 10.0.0.2");
    lan.hook.wait("cell-node-fault", "shop", Resolved);
    lan.run(0, "test ! -e data/before-recovery");
}

#[test]
#[ignore = "slow: the top listens for other machines"]
fn lost_machine_is_recovered_without_and_follows_later() {
    let Some(mut lan) = cell("lost_machine_is_recovered_without_and_follows_later", 2, CLOSED, CLOSED) else {
        return;
    };
    lan.power_off(1);
    until_refused(&lan, "cell node recover shop n0 --confirm-node-off n1", "has not listened long enough");
    lan.until(TOP, "holm cell node recover shop n0 --confirm-node-off n1");
    lan.until(TOP, "holm --in-cell shop vm reboot db");
    lan.hook.wait("cell-node-fault", "shop", Resolved);
    lan.refusal(1);
    until_faults(&lan, "superseded", 1);
    repair_supervised(&mut lan, 1, "cell node recover shop n1 --follow");
    lan.until(TOP, "holm cell list | grep '2 of 2 up'");
}

#[test]
#[ignore = "slow: the top listens for other machines"]
fn clone_is_confirmed_only_without_its_original_and_its_mark() {
    let Some(mut lan) = cell("clone_is_confirmed_only_without_its_original_and_its_mark", 1, CLOSED, CLOSED)
    else {
        return;
    };
    let confirm = "cell node confirm-hardware shop n0";
    lan.power_off(0);
    for host in [2, CLONE] {
        lan.run(host, "cp -a ../0/data .");
    }
    lan.boot(0, "");
    lan.until(TOP, "holm --in-cell shop node list");
    lan.refusal(CLONE);
    until_refused(&lan, confirm, "reports over its link that node `n0` is up");
    until_refused(&lan, "cell node reboot shop n0 --allow-restart", "may be a copy");
    let line = r"$(holm cell node list shop | sed -n 's/^n0 .*fault *//p')";
    until_refused(&lan, &format!("cell node confirm-hardware shop {line}"), "so this machine may be a copy");
    lan.run(TOP, "holm cell node list shop | grep '^n0 *up'");

    lan.run(2, "cp -a ../0/dmi .");
    assert!(lan.refusal(2).contains("is a copy"));
    lan.power_off(0);
    until_refused(&lan, confirm, "several machines have a line");
    let listed: serde_json::Value =
        serde_json::from_str(&lan.run(TOP, "holm cell node list shop -o json")).unwrap();
    for (kind, why) in
        [("copy", "Only a person at the site"), ("other-hardware", "another machine has a line")]
    {
        let machine = listed.as_array().unwrap().iter().find(|it| it["faults"][0]["kind"] == kind).unwrap();
        until_refused(&lan, &format!("cell node confirm-hardware shop {}", machine["line"]), why);
    }

    lan.run(2, "rm -r run");
    lan.run(CLONE, "ip link set eth0 down; ip link set eth0 name enp2s0; ip link set enp2s0 up; ip route add default dev enp2s0");
    repair_supervised(&mut lan, CLONE, confirm);
    lan.until_vm_runs(CLONE);
    lan.until_member_at(CLONE, "n0", "10.0.0.4");
}

#[test]
fn cell_that_reaches_only_a_follower_of_its_top_says_so() {
    let test = "cell_that_reaches_only_a_follower_of_its_top_says_so";
    let Some(mut lan) = cell(test, 1, CLOSED, CLOSED) else { return };
    lan.add(1, &format!("join {}", lan.run(TOP, "holm node token create").trim()));
    lan.until(0, "grep 10.0.0.2:7460 data/line.json");
    lan.power_off(0);
    let leader = lan.run(TOP, "holm cluster status | grep ' leader ' | grep -o '10[.0-9]*:' | tr -d ':\n'");
    lan.run(0, &format!("ip route add unreachable {leader}"));
    lan.boot(0, "");
    lan.until(0, &format!("holm check | grep 'cannot reach {leader}:7460.*each node of the top'"));
}

#[test]
fn mistake_in_the_settings_reaches_the_top() {
    let Some(mut lan) = cell("mistake_in_the_settings_reaches_the_top", 1, CLOSED, CLOSED) else { return };
    lan.power_off(0);
    lan.run(0, r#"sed -i -e '1i log_levle = 1' -e "s|^run_dir.*|run_dir = '$PWD/run'|" data/holmd.toml"#);
    lan.run(0, "grep ^run_dir data/holmd.toml; unset HOLMD_RUN_DIR; ! holmd run");
    lan.until(TOP, "holm cell node list shop | grep 'line 1: .*log_levle'");
    lan.run(TOP, "holm cell node logs shop n0 | grep log_levle");
}

#[test]
#[ignore = "slow: two machines lose their quorum in turn"]
fn machine_that_was_left_behind_gets_no_false_promise() {
    let test = "machine_that_was_left_behind_gets_no_false_promise";
    let Some(mut lan) = cell(test, 2, CLOSED, CLOSED) else { return };
    lan.power_off(1);
    lan.until(0, "holmd recover --confirm-node-off n1");
    lan.until(0, "holm vm set db --description recovered");
    lan.until(TOP, "holm vm list -o json | grep recovered");
    lan.power_off(0);
    lan.boot(1, "");
    until_refused(&lan, "cell node recover shop n1", "lacks all changes since then");
    lan.until(1, "holmd recover | grep 'unless the cluster has already been recovered without .n1.'");

    lan.power_off(1);
    lan.boot(0, "");
    lan.until(0, "holm node remove n1 --confirm-node-off");
    lan.refusal(1);
    lan.run(1, "(holmd recover --follow || true; touch ended) > follow.log 2>&1 &");
    until("the end of --follow", PATIENCE, || {
        lan.revive(1);
        lan.dir(1).join("ended").exists()
    });
    let said = lan.run(1, "cat follow.log");
    assert!(said.contains("removed") && !said.contains("Done."), "{said}");
}

#[test]
fn open_top_only_listens_and_a_removed_node_loses_its_line() {
    let Some(mut lan) = cell("open_top_only_listens_and_a_removed_node_loses_its_line", 3, CLOSED, OPEN)
    else {
        return;
    };
    lan.power_off(2);
    lan.run(2, "rm -r data/wal");
    lan.refusal(2);
    until_faults(&lan, "daemon-failed", 1);
    until_refused(&lan, "cell node logs shop n2", "an open top does not verify its callers");
    lan.until(0, "holm node remove n2 --confirm-node-off");
    until_faults(&lan, "daemon-failed", 0);
    lan.until(TOP, "holm access audit -o json | grep 'from-cells/line'");
}

fn move_to_own_disk(lan: &mut Lan) -> Disk {
    lan.power_off(0);
    lan.run(0, "mv data before");
    let disk = Disk::new(lan.dir(0).join("disk.img"), lan.dir(0).join("data")).unwrap();
    lan.run(0, "cp -a before/. data");
    lan.boot(0, "");
    lan.until_vm_runs(0);
    disk
}

#[test]
fn line_outlasts_a_daemon_that_cannot_end() {
    let test = "line_outlasts_a_daemon_that_cannot_end";
    if let Some(why) = Disk::missing() {
        return skip(test, why);
    }
    let Some(mut lan) = cell(test, 1, CLOSED, CLOSED) else { return };
    let disk = move_to_own_disk(&mut lan);
    let frozen = disk.freeze().unwrap();
    until_faults(&lan, "disk", 1);
    lan.until(0, "test -e run/writes-stalled.json");
    lan.run(0, "kill -9 $(jq .process.pid run/line-status.json)");
    lan.until(TOP, "holm cell node list shop | grep 'cannot end'");
    frozen.thaw().unwrap();
    until("holmd runs again", PATIENCE, || {
        lan.revive(0);
        !lan.dir(0).join("run/writes-stalled.json").exists()
    });
    lan.hook.wait("writes-stalled", "n0", Resolved);
    lan.hook.wait("cell-node-fault", "shop", Resolved);
    lan.power_off(0);
}

#[test]
fn hung_disk_of_a_single_node_alerts_its_own_targets() {
    let test = "hung_disk_of_a_single_node_alerts_its_own_targets";
    if let Some(why) = Disk::missing() {
        return skip(test, why);
    }
    let Some(mut lan) = Lan::start(test, 1, CLOSED) else { return };
    let disk = move_to_own_disk(&mut lan);
    let frozen = disk.freeze().unwrap();
    assert!(lan.hook.wait("writes-stalled", "n0", Firing).1.message.contains("This affects the VMs db"));
    assert!(lan.run(0, "! holm check").contains("data hangs"));
    frozen.thaw().unwrap();
    lan.hook.wait("writes-stalled", "n0", Resolved);
    lan.power_off(0);
}

#[test]
#[ignore = "slow: a witness first lets the cluster settle"]
fn witness_gives_up_its_leadership() {
    let Some(mut lan) = Lan::start("witness_gives_up_its_leadership", 2, CLOSED) else { return };
    lan.add(2, &format!("join {} --witness", lan.run(0, "holm node token create").trim()));
    lan.run(2, "holm vm delete db");
    lan.until(2, "holm node drain n0; holm node drain n1; holm node list | grep 'n2.*leader'");
    lan.run(2, "holm node uncordon n0; holm node uncordon n1");
    lan.until(2, "holm node list | grep '^n[01].*leader'");
}
