//! A site survives new addresses, and no VM runs twice because of them (FENCING.md, rule 24e).

pub mod lan;
mod lines;

use holm_api::AlertState::Firing;
use holm_testing::{PATIENCE, until};

use self::lan::{CLOSED, Lan, OPEN, ROUTER};

const CLONE: usize = 3;

fn reboot_at(lan: &mut Lan, hosts: &[(usize, &str)]) {
    hosts.iter().for_each(|(host, _)| lan.power_off(*host));
    hosts.iter().for_each(|(host, address)| lan.set_address(*host, address));
    hosts.iter().for_each(|(host, _)| lan.boot(*host, ""));
}

fn until_members_at(lan: &Lan, hosts: &[(usize, &str)]) {
    hosts.iter().for_each(|(host, address)| lan.until_member_at(*host, &format!("n{host}"), address));
}

#[test]
fn members_follow_a_new_subnet_and_an_exchange() {
    let Some(mut lan) = Lan::start("members_follow_a_new_subnet_and_an_exchange", 3, CLOSED) else { return };
    let subnet = [(0, "10.1.0.1"), (1, "10.1.0.2"), (2, "10.1.0.3")];
    for hosts in [&subnet[..], &[(0, "10.1.0.2"), (1, "10.1.0.1")]] {
        reboot_at(&mut lan, hosts);
        until_members_at(&lan, hosts);
        lan.until_vm_runs(0);
        assert!(!lan.has_started_vm(1) && !lan.has_started_vm(2));
    }
    let while_running = [(0, "10.0.0.11"), (1, "10.0.0.12"), (2, "10.0.0.13")];
    while_running.iter().for_each(|(host, address)| lan.set_address(*host, address));
    until_members_at(&lan, &while_running);
}

#[test]
fn cell_with_a_new_address_alerts_and_reaches_its_top() {
    let Some(mut lan) = Lan::start("cell_with_a_new_address_alerts_and_reaches_its_top", 1, CLOSED) else {
        return;
    };
    lan.add(ROUTER, "init --cluster top");
    lan.run(0, &format!("holm cell join --name shop {}", lan.run(ROUTER, "holm cell token create")));
    lan.run(0, r#"sed -i '/^.peer.$/a advertise = "n0.invalid:7461"' data/holmd.toml"#);
    lan.run(0, "echo '# a comment' >> data/holmd.toml; chmod 600 data/holmd.toml");
    reboot_at(&mut lan, &[(0, "10.1.0.1")]);
    lan.until_vm_runs(0);
    lan.until_member_at(0, "n0", "10.1.0.1");
    lan.hook.wait_for_text("from 10.0.0.1 to 10.1.0.1");
    lan.until(ROUTER, "holm --in-cell shop node show n0 | grep 10.1.0.1");
    assert_eq!(lan.run(0, "tail -n 1 data/holmd.toml; stat -c %a data/holmd.toml"), "# a comment\n600\n");
}

#[test]
fn open_cluster_runs_its_vms_and_alerts() {
    let Some(mut lan) = Lan::start("open_cluster_runs_its_vms_and_alerts", 2, OPEN) else { return };
    reboot_at(&mut lan, &[(0, "10.1.0.1"), (1, "10.1.0.2")]);
    lan.until_vm_runs(0);
    lan.hook.wait_for_text("does not have the node's address 10.0.0.1, but has 10.1.0.1");
    lan.run(0, "grep 10.0.0.1:7460 data/holmd.toml");
    lan.set_address(0, "10.0.0.1");
    lan.set_address(1, "10.0.0.2");
    lan.until(1, "holm vm stop db");
}

#[test]
fn short_absence_and_fixed_addresses_change_nothing() {
    let Some(mut lan) = Lan::start("short_absence_and_fixed_addresses_change_nothing", 1, CLOSED) else {
        return;
    };
    let settings = lan.run(0, "cat data/holmd.toml");
    lan.power_off(0);
    lan.run(0, "ip -4 address flush dev eth0");
    lan.boot(0, "");
    lan.until_vm_runs(0);

    lan.power_off(0);
    lan.set_address(0, "10.1.0.1");
    lan.boot(0, "--address-wait 1h");
    lan.until(0, "grep 'Waiting for it' log");
    lan.set_address(0, "10.0.0.1");
    lan.until_vm_runs(0);
    lan.set_address(0, "10.1.0.2");
    lan.until(0, "holm node show n0 -o json | grep 'but has 10.1.0.2'");

    lan.run(0, "holm cluster policy set --fixed-addresses true");
    lan.power_off(0);
    assert!(lan.refusal(0).contains("policy has fixed addresses"));
    lan.hook.wait_for_text("policy has fixed addresses");
    assert_eq!(lan.run(0, "cat data/holmd.toml"), settings);
}

#[test]
fn clone_runs_no_vm_until_it_is_declared_moved() {
    for nodes in [1, 3] {
        let Some(mut lan) = Lan::start("clone_runs_no_vm_until_it_is_declared_moved", nodes, CLOSED) else {
            return;
        };
        lan.power_off(0);
        lan.run(CLONE, "cp -a ../0/data .");
        assert!(lan.refusal(CLONE).contains("hardware is not recognised"));
        assert!(lan.hook.wait("daemon-failed", "n0", Firing).1.message.contains("holmd run --moved"));

        // The clone gets the address that the original has left.
        lan.set_address(0, "10.0.0.11");
        lan.boot(0, "");
        lan.until_vm_runs(0);
        lan.set_address(CLONE, "10.0.0.1");
        assert!(lan.refusal(CLONE).contains("hardware is not recognised"));
        // Even with the same identifiers, the search on the LAN finds the original.
        lan.run(CLONE, "mv dmi own; cp -a ../0/dmi .");
        assert!(lan.refusal(CLONE).contains("is already running at 10.0.0.11:7461"));

        lan.power_off(0);
        lan.set_address(CLONE, "10.0.0.4");
        lan.run(CLONE, "rm -r dmi; mv own dmi");
        lan.boot(CLONE, "--moved");
        lan.until_member_at(CLONE, "n0", "10.0.0.4");
        lan.until_vm_runs(CLONE);
    }
}

#[test]
fn evacuated_host_waits_in_a_site_without_addresses() {
    let Some(mut lan) = Lan::start("evacuated_host_waits_in_a_site_without_addresses", 3, OPEN) else {
        return;
    };
    lan.power_off(0);
    lan.until(1, "holm vm evacuate db --confirm-node-off");
    until("the VM runs", PATIENCE, || lan.has_started_vm(1) || lan.has_started_vm(2));
    lan.set_address(0, "10.1.0.1");
    lan.run(0, "ip link set eth0 down; ip link set eth0 name eth1; ip link set eth1 up");
    lan.run(0, "ip route add default dev eth1");
    lan.set_address(1, "10.1.0.2");
    lan.set_address(2, "10.1.0.3");
    lan.boot(0, "");
    lan.hook.wait_for_text("10.1.0.1 on eth1. Its VMs wait");
    // These hosts begin their wait for a quorum later, so that of the evacuated one has passed when they start the VM.
    reboot_at(&mut lan, &[(1, "10.1.0.2"), (2, "10.1.0.3")]);
    until("the VM runs", PATIENCE, || lan.has_started_vm(1) || lan.has_started_vm(2));
    assert!(!lan.has_started_vm(0));
}

#[test]
fn evacuated_host_with_a_new_address_starts_no_vm() {
    for (mode, others, own) in
        [(CLOSED, &[(1, "10.1.0.2"), (2, "10.1.0.3")][..], "10.1.0.1"), (OPEN, &[], "10.0.0.11")]
    {
        let Some(mut lan) = Lan::start("evacuated_host_with_a_new_address_starts_no_vm", 3, mode) else {
            return;
        };
        // On a slow machine, the host would otherwise start the VM before the others have a leader again.
        lan.run(0, "holm cluster policy set --autostart-wait 1h; holm cluster policy show");
        lan.power_off(0);
        lan.until(1, "holm vm evacuate db --confirm-node-off");
        reboot_at(&mut lan, others);
        lan.set_address(0, own);
        lan.boot(0, "");
        until("the host catches up", PATIENCE, || {
            assert!(!lan.has_started_vm(0));
            lan.run(0, "cat log").contains("has caught up")
        });
        lan.until_member_at(0, "n0", own);
        until("the VM runs", PATIENCE, || lan.has_started_vm(1) || lan.has_started_vm(2));
        assert_eq!((0..3).filter(|host| lan.has_started_vm(*host)).count(), 1);
    }
}
