//! Migrations of simulated VMs between real daemons.

pub mod site;

use std::os::unix::fs::FileExt;

use hyper::Method;
use serde_json::json;

use self::site::{N2, N3, SLOW_BYTES_PER_S, Site, WEB, assert_failed};
use crate::closed::close;
use crate::daemon::Daemon;
use crate::snapshots::{SNAPSHOTS, assert_succeeded, perform};

/// The number of boots in the VM's console log.
async fn boots(site: &Site) -> usize {
    let log = site.api().get(&format!("{WEB}/log")).await.expect(200);
    String::from_utf8_lossy(&log.bytes).matches("Holm simulated guest web").count()
}

#[tokio::test]
async fn cold_migration_moves_volumes_and_snapshots() {
    let mut site = Site::new().await;
    site.add_volume().await;
    assert_succeeded(&perform(site.api(), SNAPSHOTS, json!({"name": "a"})).await);
    site.write(N2, "new");

    let moved = site.migrate(N3, true, "ACTIVE").await;
    site.assert_disks(N3, "new");
    assert_eq!((&moved["run"], boots(&site).await), (&json!(2), 2));

    site.act("stop", "SHUTOFF").await;
    site.migrate(N2, false, "SHUTOFF").await;
    site.assert_disks(N2, "new");
    assert_succeeded(&perform(site.api(), &format!("{SNAPSHOTS}/a/restore"), json!({})).await);
    site.assert_disks(N2, "old");
}

#[tokio::test]
async fn guest_moves_live_and_back_in_a_closed_cluster() {
    let mut site = Site::new().await;
    site.add_volume().await;
    close(&mut site.nodes).await;
    let first = site.until_settled("ACTIVE").await;

    assert_eq!(site.migrate(N3, false, "ACTIVE").await["run"], 1);
    site.assert_disks(N3, "old");
    site.write(N3, "new");
    site.act("pause", "PAUSED").await;
    assert_eq!(site.migrate(N2, false, "PAUSED").await["run"], 1);
    site.assert_disks(N2, "new");
    assert_eq!(site.guest(N2).unwrap()["paused"], true);
    site.act("resume", "ACTIVE").await;
    assert_eq!(site.until_settled("ACTIVE").await["disk_epoch"], first["epoch"]);
    assert_eq!(boots(&site).await, 1);

    // Not even root can send a VM in the name of a node.
    let path = format!("/v1/from-nodes/1/incoming/{}/1/disks", uuid::Uuid::nil());
    site.api().send(Method::POST, &path, &[], "".into()).await.expect(403);
    let path = format!("/v1/from-nodes/1/copies/{0}/snapshots/{0}", uuid::Uuid::nil());
    site.api().send(Method::POST, &path, &[], "".into()).await.expect(403);
}

#[tokio::test]
async fn failover_vm_is_bound_to_the_lease_of_its_destination() {
    let site =
        Site::on(Daemon::three().await, json!({"availability": "failover", "disk_loss": "recreate"})).await;
    let to = (site.position(&site.until_settled("ACTIVE").await) + 1) % 3;
    let moved = site.migrate(to, false, "ACTIVE").await;
    assert_eq!((&moved["run"], &moved["availability_in_force"]), (&json!(1), &json!("failover")));
    assert_eq!(site.guest(to).unwrap()["lease"]["file"], json!(site.nodes[to].run_dir().join("lease")));
    site.assert_disks(to, "old");
}

#[tokio::test]
async fn abandoned_migration_leaves_the_vm_on_its_source() {
    let mut site = Site::new().await;
    site.add_volume().await;
    let refused = site.until_ended(&site.begin(json!({"node": "n3", "max_pause_ms": 1})).await).await;
    assert_failed(&refused, &["the limit is 1 ms", "--max-pause", "--cold"]);
    assert_eq!(site.until_only_on(N2, "ACTIVE").await["run"], 1);

    for (cold, run) in [(false, 1), (true, 2)] {
        let operation = site.begin_slowly(cold).await;
        site.api().post(&format!("{operation}/cancel"), json!({})).await.expect(200);
        assert_eq!(site.until_only_on(N2, "ACTIVE").await["run"], run);
        site.assert_disks(N2, "old");
    }

    let operation = site.begin_slowly(true).await;
    site.api().delete(WEB).await.expect(202);
    assert_eq!(site.until_ended(&operation).await["result"]["code"], "vm_deleted");
    site.until_clean(N3).await;
    site.api().until("the VM is gone", async |_| (!site.path(N2, "").exists()).then_some(())).await;
    let volume = site.api().get("/v1/volumes/data").await.expect(200).json;
    let file = site.nodes[N2].data_dir().join(format!("vms/volumes/{}.img", volume["id"].as_str().unwrap()));
    assert!(file.exists(), "the volume outlives its VM on the source");
}

#[tokio::test]
async fn guest_that_reboots_during_a_migration_runs_again() {
    let site = Site::on(Daemon::three().await, json!({"node": "n2", "restart_policy": "never"})).await;
    let operation = site.begin_slowly(false).await;
    site.change_guest(N2, "ended", "guest-reset");
    assert_failed(&site.until_ended(&operation).await, &["the guest on n2 rebooted"]);
    assert_eq!(site.until_only_on(N2, "ACTIVE").await["run"], 2);
}

#[tokio::test]
async fn cold_migration_resumes_after_either_daemon_restarts() {
    let mut site = Site::new().await;
    let data = site.fill(N2, 16);
    let limit = async |site: &Site, bytes_per_s: u64| {
        site.api()
            .patch("/v1/policy", json!({"migration_bandwidth_bytes_per_s": bytes_per_s}))
            .await
            .expect(200);
    };
    limit(&site, 8 * SLOW_BYTES_PER_S).await;
    let operation = site.begin(json!({"node": "n3", "cold": true})).await;
    let has_data = async |_: &Daemon| {
        let (file, mut letters) = (std::fs::File::open(site.path(N3, "root.img")).ok()?, [0; 3]);
        (file.read_exact_at(&mut letters, 0).is_ok() && letters == *b"old").then_some(file)
    };
    let partial = site.api().until("data has arrived", has_data).await;

    site.nodes[N2].kill();
    site.nodes[N2].restart().await;
    site.nodes[N3].kill();
    let reconnects = async |api: &Daemon| {
        (api.get(&operation).await.json["progress"]["step"] == "reconnecting").then_some(())
    };
    site.api().until("the source reconnects", reconnects).await;
    limit(&site, 0).await;
    site.nodes[N3].restart().await;

    assert_succeeded(&site.until_ended(&operation).await);
    site.until_only_on(N3, "ACTIVE").await;
    let mut copied = vec![0; data.len()];
    partial.read_exact_at(&mut copied, 4096).unwrap();
    assert!(copied == data, "the first connection's file was completed");
}
