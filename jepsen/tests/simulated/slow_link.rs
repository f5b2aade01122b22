//! A migration shares a slow link with Raft.

use std::os::unix::fs::FileExt;
use std::time::Duration;

use anyhow::{Context, Result};
use holm_api::{Vm, VmStatus};
use holm_jepsen::harness::client::Call;
use holm_jepsen::harness::{Cluster, Setup, wait_for};
use serde_json::{Value, json};

use crate::isolation;

const LIMIT: Duration = Duration::from_secs(90);

/// The link has the long queue of a cheap modem. A transfer that filled it would delay the leader's heartbeats by seconds.
#[tokio::test(flavor = "multi_thread")]
async fn migration_from_the_leader_over_a_slow_link_causes_no_election() -> Result<()> {
    if isolation::skipped("migration_from_the_leader_over_a_slow_link") {
        return Ok(());
    }
    let mut cluster = Cluster::start_isolated(&Setup::simulated(3)).await?;
    let leader = cluster.leader().await?;
    let (source, destination) = (&cluster.daemons[leader], &cluster.daemons[(leader + 1) % 3]);
    let mut client = destination.client();
    // The file systems of these nodes are smaller than the VM's sparse disk.
    let inventory = json!({"inventory": {"DISK_GB": {"reserved": 0, "allocation_ratio": 100}}});
    for daemon in [source, destination] {
        client.call::<Value>(Call::patch(format!("/v1/nodes/{}", daemon.name), &inventory)).await?;
    }
    client.import_kernel("guest", cluster.test_guest("banner")?).await?;
    let vm = json!({"name": "a", "image": "guest", "memory_mib": 16, "disk_gib": 1, "node": source.name});
    let vm: Vm = client.post("/v1/vms", vm).await?;
    client.wait_status("a", VmStatus::Active, LIMIT).await?;
    let disk = format!("vms/{}/root.img", vm.id);
    let data: Vec<u8> = (0..1 << 20).map(|_| rand::random()).collect();
    // The simulated driver creates no disk.
    let file = std::fs::File::create(source.data_dir().join(&disk))?;
    file.set_len(1 << 30)?;
    file.write_all_at(&data, 0)?;
    drop(file);

    let network = cluster.network.as_ref().context("nodes have networks")?;
    network.slow_down_with_queue(leader, 1_000, Duration::from_secs(20))?;
    let term = client.get::<Value>("/v1/cluster").await?["term"].clone();
    let begun: Value =
        client.post("/v1/vms/a/migrate", json!({"node": destination.name, "cold": true})).await?;
    let path = format!("/v1/operations/{}", begun["id"].as_str().context("an operation")?);
    let ended = wait_for("the end of the migration", LIMIT, || async {
        Ok(Some(destination.client().get::<Value>(&path).await?).filter(|now| now["state"] != "running"))
    });
    assert_eq!(ended.await?["state"], "succeeded");
    assert_eq!(client.get::<Value>("/v1/cluster").await?["term"], term);

    let mut copy = vec![0; data.len()];
    std::fs::File::open(destination.data_dir().join(&disk))?.read_exact_at(&mut copy, 0)?;
    assert!(copy == data);
    network.heal()?;
    client.delete_vm("a", LIMIT).await?;
    assert_eq!(cluster.shut_down(), Vec::<String>::new());
    Ok(())
}
