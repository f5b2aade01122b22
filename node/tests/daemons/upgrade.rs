//! A cluster of an earlier release becomes one of this release node by node, and back, while clients write and VMs run.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use holm_model::version::CLUSTER_VERSION;
use holm_testing::released::{PREVIOUS, folder_of};
use serde_json::{Value, json};

use crate::daemon::Daemon;
use crate::upgrade_load::{Acknowledged, Load};

/// Time limit for an election, which takes one or two seconds; the rest is for a busy machine.
const ELECTION: Duration = Duration::from_secs(8);
const VMS: [&str; 3] = ["v1", "v2", "v3"];

struct Roll {
    nodes: Vec<Daemon>,
    acknowledged: Acknowledged,
    /// VMs that run all the time, as REST first showed them.
    vms: Vec<Value>,
}

impl Roll {
    async fn begin(program: &Path) -> Self {
        let nodes = Daemon::three_of(program).await;
        let mut vms = Vec::new();
        for (vm, node) in VMS.iter().zip(&nodes) {
            let body = json!({"name": vm, "flavor": "tiny", "image": "guest", "node": node.name});
            nodes[0].post("/v1/vms", body).await.expect(202);
            vms.push(nodes[0].until_status(vm, "ACTIVE").await);
        }
        Self { nodes, acknowledged: Acknowledged::default(), vms }
    }

    /// Replaces the program of one node under load, and checks that all guarantees hold.
    async fn replace(&mut self, at: usize, program: &Path) {
        let load = Load::on(&self.nodes);
        let mut node = self.nodes.remove(at);
        node.stop();
        self.nodes.insert(at, node.again_as(program).await);
        self.check(load).await;
    }

    async fn check(&mut self, load: Load) {
        let under_load = load.end().await;
        assert!(under_load.flavors.len() >= self.nodes.len(), "each client wrote");
        println!(
            "{} flavors and {} VMs, the slowest request took {} ms",
            under_load.flavors.len(),
            under_load.vms,
            under_load.longest.as_millis()
        );
        self.acknowledged.longest = self.acknowledged.longest.max(under_load.longest);
        self.acknowledged.flavors.extend(under_load.flavors);
        self.states_are_equal().await;
        for was in &self.vms {
            let is = self.nodes[0].get(&format!("/v1/vms/{}", was["name"].as_str().unwrap())).await.json;
            for field in ["id", "status", "node", "epoch", "run", "fault", "revision"] {
                assert_eq!(is[field], was[field], "`{field}` of {}", was["name"]);
            }
        }
    }

    async fn states_are_equal(&self) {
        let hashes = self.nodes[0].until("all nodes are at one log index", async |_| {
            let mut hashes = Vec::new();
            for node in &self.nodes {
                let checkpoint = node.try_get("/v1/cluster/checkpoint").await?.json;
                hashes.push((checkpoint["log_index"].as_u64()?, checkpoint["state_hash"].clone()));
            }
            hashes.iter().all(|(index, _)| *index == hashes[0].0).then_some(hashes)
        });
        let hashes = hashes.await;
        assert!(hashes.iter().all(|hash| *hash == hashes[0]), "{hashes:?}");
    }

    async fn flavors(&self) -> Vec<String> {
        let mut names = Vec::new();
        let mut after = String::new();
        loop {
            let page = self.nodes[0].get(&format!("/v1/flavors?limit=1000{after}")).await.expect(200).json;
            let items = page["items"].as_array().unwrap();
            names.extend(items.iter().map(|flavor| flavor["name"].as_str().unwrap().to_owned()));
            let Some(next) = page["next"].as_str() else { return names };
            after = format!("&marker={next}");
        }
    }
}

fn files(dir: &Path, all: &mut BTreeMap<PathBuf, Vec<u8>>) {
    for entry in std::fs::read_dir(dir).unwrap().map(Result::unwrap) {
        if entry.path().is_dir() {
            files(&entry.path(), all);
        } else {
            all.insert(entry.path(), std::fs::read(entry.path()).unwrap());
        }
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_released_cluster_is_upgraded_node_by_node_and_back() {
    for (release, version) in [("0.1.0", 1), (PREVIOUS[0], 9), (PREVIOUS[1], 10)] {
        if let Some(folder) = folder_of(release, &format!("the rolling upgrade from {release}")) {
            Box::pin(upgrade_from(folder.join("holmd"), version)).await;
        }
    }
}

async fn upgrade_from(released: PathBuf, version: u32) {
    let new = Path::new(env!("CARGO_BIN_EXE_holmd"));
    let mut roll = Roll::begin(&released).await;

    roll.replace(0, new).await;
    let cluster = roll.nodes[0].get("/v1/cluster").await.expect(200).json;
    assert_eq!(
        (&cluster["version"], &cluster["upgrade"]["version"]),
        (&json!(version), &json!(CLUSTER_VERSION))
    );
    let waits_for = &cluster["upgrade"]["waits_for"];
    assert_eq!(waits_for[0]["message"], "n2 runs an older release. Upgrade it");
    assert_eq!(waits_for[1]["node"], "n3");
    let early = roll.nodes[0].post("/v1/cluster/upgrade", json!({})).await.expect(409).json;
    assert!(text(&early["detail"]).contains("runs an older release. Upgrade it"), "{early}");
    roll.replace(1, new).await;
    roll.replace(2, new).await;

    for at in [2, 0, 1] {
        roll.replace(at, &released).await;
    }
    for at in [1, 2, 0] {
        roll.replace(at, new).await;
    }

    let cluster = roll.nodes[1].get("/v1/cluster").await.expect(200).json;
    assert_eq!(cluster["upgrade"], json!({"version": CLUSTER_VERSION, "waits_for": []}));
    let load = Load::on(&roll.nodes);
    let cluster = roll.nodes[2].post("/v1/cluster/upgrade", json!({})).await.expect(200).json;
    assert_eq!((&cluster["version"], &cluster["upgrade"]), (&json!(CLUSTER_VERSION), &Value::Null));
    roll.check(load).await;

    // The released program cannot go back, and says so.
    let mut node = roll.nodes.remove(2);
    node.stop();
    let (mut before, mut after) = (BTreeMap::new(), BTreeMap::new());
    files(&node.data_dir(), &mut before);
    let refusal = node.refusal_of(&released);
    let advice =
        if version == 1 { "install the version that wrote it" } else { "Install the release that wrote" };
    assert!(refusal.contains(advice), "{refusal}");
    files(&node.data_dir(), &mut after);
    let changed: Vec<_> = after.iter().filter(|(path, bytes)| before.get(*path) != Some(bytes)).collect();
    assert!(
        changed.is_empty() && before.len() == after.len(),
        "{:?}",
        changed.iter().map(|c| c.0).collect::<Vec<_>>()
    );
    let refusal = roll.nodes[0].refusal_to_join(&released);
    assert!(refusal.contains("Install the release that the members run"), "{refusal}");
    roll.nodes.push(node.again_as(new).await);
    roll.check(Load::on(&roll.nodes)).await;

    let flavors = roll.flavors().await;
    let lost: Vec<_> = roll.acknowledged.flavors.iter().filter(|name| !flavors.contains(name)).collect();
    assert!(lost.is_empty(), "acknowledged and lost: {lost:?}");
    assert!(roll.acknowledged.longest < ELECTION, "a write waited for {:?}", roll.acknowledged.longest);
}
