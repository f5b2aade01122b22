//! A node's disk fills up under a real daemon: first it refuses new VMs, then its log ends the daemon with a message,
//! and when there is room again the node recovers. The cluster loses nothing meanwhile, even if the full disk is the
//! leader's.

use std::fs::File;
use std::io::Write;
use std::path::Path;
use std::time::Instant;

use holm_vmm::test_guest;
use hyper::Method;
use serde_json::json;

use crate::daemon::{Daemon, PATIENCE};
use crate::disk::{self, Disk};

const MIB: usize = 1 << 20;

/// Fills the disk, except for `left_mib`.
fn fill(dir: &Path, left_mib: u64) {
    let file = File::options().create(true).append(true).open(dir.join("filler"));
    let mut file = file.expect("a filler can be made");
    loop {
        let space = nix::sys::statvfs::statvfs(dir).expect("a mounted file system");
        let free = space.blocks_available() * space.fragment_size();
        if free <= left_mib << 20 || file.write_all(&vec![1; MIB.min(free as usize)]).is_err() {
            let _ = file.sync_all();
            return;
        }
    }
}

async fn condition(daemon: &Daemon, of: &str, name: &str) -> Option<String> {
    let node = daemon.try_get(&format!("/v1/nodes/{of}")).await?.json;
    node["conditions"][name]["message"].as_str().map(str::to_owned)
}

async fn until_all_vote(daemon: &Daemon) {
    let votes = async |daemon: &Daemon| {
        let cluster = daemon.get("/v1/cluster").await.json;
        let members = cluster["members"].as_array()?;
        let voting =
            members.iter().filter(|member| member["role"] != "learner" && member["role"] != "joining");
        (voting.count() == 3).then_some(())
    };
    daemon.until("all vote", votes).await;
}

fn flavor(name: &str, bytes: usize) -> serde_json::Value {
    let specs: serde_json::Map<_, _> =
        (0..bytes / 255).map(|n| (format!("padding-{n}"), "x".repeat(255).into())).collect();
    json!({"name": name, "vcpus": 1, "memory_mib": 64, "disk_gib": 0, "extra_specs": specs})
}

async fn write(daemon: &Daemon, name: &str, bytes: usize) {
    daemon.post("/v1/flavors", flavor(name, bytes)).await.expect(201);
}

#[tokio::test]
async fn full_disk_refuses_vms_then_ends_the_daemon_until_there_is_room() {
    if disk::skipped("full_disk_refuses_vms_then_ends_the_daemon_until_there_is_room") {
        return;
    }
    disk::enter_namespace();
    let first = Daemon::first().await;
    let mut small = None;
    let second = Daemon::joined_on("n2", &first, |dir| small = Some(Disk::new(dir, 256))).await;
    let third = Daemon::joined("n3", &first).await;
    let _small = small.expect("it was mounted");
    let data_dir = second.data_dir();
    until_all_vote(&first).await;

    fill(&data_dir, 40);
    let full = async |daemon: &Daemon| condition(daemon, "n2", "DiskFull").await;
    let words = first.until("the full disk is shown", full).await;
    assert!(words.contains("Delete images or VMs"), "{words}");
    write(&first, "there", 0).await;
    let kernel = test_guest::elf(test_guest::Variant::Banner);
    first.send(Method::POST, "/v1/images?name=guest&kind=kernel", &[], kernel.into()).await.expect(201);
    let vm = json!({"name": "v", "flavor": "there", "image": "guest", "node": "n2", "on_no_host": "fail"});
    first.post("/v1/vms", vm).await.expect(202);
    let refused = first.until_status("v", "ERROR").await["refusals"].to_string();
    assert!(refused.contains("DiskFull: there are no bytes left"), "{refused}");

    fill(&data_dir, 0);
    let begun = Instant::now();
    let mut written = 0;
    let mut second = second;
    let code = loop {
        if let Some(code) = second.ended() {
            break code;
        }
        assert!(begun.elapsed() < PATIENCE, "it goes on with a full disk");
        write(&first, &format!("f{written}"), 16_000).await;
        written += 1;
    };
    assert_eq!(code, Some(holm_raft::EXIT_CODE));
    let log = std::fs::read_to_string(second.path().join("log")).expect("its log");
    assert!(log.contains("No space left"), "{log}");
    write(&first, "while-it-is-away", 0).await;

    std::fs::remove_file(data_dir.join("filler")).expect("the filler is there");
    let second = second.again().await;
    let gone = async |daemon: &Daemon| condition(daemon, "n2", "DiskFull").await.is_none().then_some(());
    first.until("the condition is gone", gone).await;
    for daemon in [&first, &second, &third] {
        for name in (0..written).map(|n| format!("f{n}")).chain(["there".into(), "while-it-is-away".into()]) {
            daemon.get(&format!("/v1/flavors/{name}")).await.expect(200);
        }
    }
}

#[tokio::test]
async fn leader_with_a_full_disk_ends_and_no_acknowledged_write_is_lost() {
    if disk::skipped("leader_with_a_full_disk_ends_and_no_acknowledged_write_is_lost") {
        return;
    }
    disk::enter_namespace();
    // Any of them may lead, so each has a small disk.
    let mut small = Vec::new();
    let first = Daemon::first_on(|dir| small.push(Disk::new(dir, 256))).await;
    let second = Daemon::joined_on("n2", &first, |dir| small.push(Disk::new(dir, 256))).await;
    let third = Daemon::joined_on("n3", &first, |dir| small.push(Disk::new(dir, 256))).await;
    until_all_vote(&first).await;
    let leader = async |daemon: &Daemon| {
        daemon.try_get("/v1/cluster").await?.json["leader"]["name"].as_str().map(str::to_owned)
    };
    let old = first.until("somebody leads", leader).await;
    let mut nodes = vec![first, second, third];
    let at = nodes.iter().position(|node| node.name == old).expect("one of them leads");
    let mut first = nodes.remove(at);
    let [second, third] = nodes.try_into().ok().expect("two are left");
    // Dropped before the nodes, whose folders could not be removed otherwise.
    let _small = small;

    let data_dir = first.data_dir();
    fill(&data_dir, 0);
    let begun = Instant::now();
    let mut acknowledged = Vec::new();
    let code = loop {
        if let Some(code) = first.ended() {
            break code;
        }
        assert!(begun.elapsed() < PATIENCE, "it goes on with a full disk");
        let name = format!("f{}", acknowledged.len());
        // Another node repeats what a leader that is ending does not answer.
        write(&second, &name, 16_000).await;
        acknowledged.push(name);
    };
    assert_eq!(code, Some(holm_raft::EXIT_CODE));
    let log = std::fs::read_to_string(first.path().join("log")).expect("its log");
    assert!(log.contains("No space left"), "{log}");
    let another = async |daemon: &Daemon| leader(daemon).await.filter(|name| *name != old);
    second.until("another leads", another).await;
    write(&second, "while-it-is-away", 0).await;

    std::fs::remove_file(data_dir.join("filler")).expect("the filler is there");
    first = first.again().await;
    acknowledged.push("while-it-is-away".to_owned());
    for daemon in [&first, &second, &third] {
        for name in &acknowledged {
            daemon.get(&format!("/v1/flavors/{name}")).await.expect(200);
        }
    }
    let gone = async |daemon: &Daemon| condition(daemon, &old, "DiskFull").await.is_none().then_some(());
    second.until("the condition is gone", gone).await;
}
