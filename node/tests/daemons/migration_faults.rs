//! Nodes that fail during a live migration. The guest keeps running on its source.

use nix::sys::signal::Signal;
use serde_json::json;

use crate::daemon::Daemon;
use crate::disk::{self, Disk};
use crate::migration::site::{MIGRATE, N2, N3, SLOW_BYTES_PER_S, Site, assert_failed};

async fn assert_undisturbed(site: &Site) {
    assert_eq!(site.until_only_on(N2, "ACTIVE").await["run"], 1);
    site.assert_disks(N2, "old");
}

#[tokio::test]
async fn live_migration_fails_when_either_daemon_ends() {
    let mut site = Site::new().await;
    site.add_volume().await;

    let operation = site.begin_slowly(false).await;
    site.nodes[N3].kill();
    assert_failed(&site.until_ended(&operation).await, &["n3", "holm vm migrate web"]);
    assert!(site.runs(N2));
    site.nodes[N3].restart().await;
    assert_undisturbed(&site).await;

    let operation = site.begin_slowly(false).await;
    site.nodes[N2].kill();
    site.nodes[N2].restart().await;
    assert_failed(&site.until_ended(&operation).await, &["n2"]);
    assert_undisturbed(&site).await;
}

#[tokio::test]
async fn removal_of_the_destination_ends_the_migration() {
    let mut site = Site::new().await;
    let operation = site.begin_slowly(false).await;
    site.nodes[N3].signal(Signal::SIGSTOP);
    let is_removed = async |api: &Daemon| {
        api.delete("/v1/nodes/n3?confirm_node_off=true").await.status.is_success().then_some(())
    };
    site.api().until("n3 is removed", is_removed).await;
    assert_failed(&site.until_ended(&operation).await, &["n3"]);
    site.nodes.pop().unwrap().kill();
    assert_undisturbed(&site).await;
    site.migrate(0, false, "ACTIVE").await;
}

#[tokio::test]
async fn full_destination_refuses_the_disks() {
    if disk::skipped("full_destination_refuses_the_disks") {
        return;
    }
    disk::enter_namespace();
    let first = Daemon::first().await;
    first.make_guest().await;
    let second = Daemon::joined("n2", &first).await;
    let mut small = None;
    let third = Daemon::joined_on("n3", &first, |dir| small = Some(Disk::new(dir, 256))).await;
    let site = Site::on(vec![first, second, third], json!({"node": "n2"})).await;
    let root = std::fs::File::options().write(true).open(site.path(N2, "root.img")).unwrap();
    for mib in 1..=256 {
        std::os::unix::fs::FileExt::write_all_at(&root, &[1; 1 << 20], mib << 20).unwrap();
    }
    let failed = site.until_ended(&site.begin(site.request(N3, false)).await).await;
    assert_failed(&failed, &["could not be copied to n3", "no space left", "--node"]);
    assert_undisturbed(&site).await;
}

#[tokio::test]
async fn long_pause_is_refused_before_the_copy() {
    if disk::skipped("long_pause_is_refused_before_the_copy") {
        return;
    }
    disk::enter_namespace();
    let first = Daemon::first().await;
    first.make_guest().await;
    let mut ext4 = None;
    let second = Daemon::joined_on("n2", &first, |dir| ext4 = Some(Disk::new(dir, 512))).await;
    let third = Daemon::joined("n3", &first).await;
    let site = Site::on(vec![first, second, third], json!({"node": "n2"})).await;
    site.fill(N2, 32);
    // At this rate, a copy would take longer than the test waits.
    let request = json!({"node": "n3", "max_pause_ms": 50, "bandwidth_bytes_per_s": SLOW_BYTES_PER_S});

    let plan = site.api().post(&format!("{MIGRATE}?dry_run=true"), request.clone()).await.expect(200).json;
    assert_eq!((&plan["to"], &plan["cold_alternative"]), (&json!(null), &json!("n3")), "{plan}");
    let failed = site.until_ended(&site.begin(request).await).await;
    assert_failed(
        &failed,
        &["n2 has no reflinks", "--max-pause 1s", plan["obstacles"][0]["message"].as_str().unwrap()],
    );
    assert_undisturbed(&site).await;
}
