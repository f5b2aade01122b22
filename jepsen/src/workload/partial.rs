//! A closed cluster whose stand-in guests write to their disks and broadcast on a LAN. After the setup, Holm gets no request.
//! The guests are observed through `/proc`, their witness file, the LAN's switch and a webhook.

pub(super) mod webhook;

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Result, anyhow};
use serde_json::{Value, json};
use uuid::Uuid;

use self::webhook::Webhook;
use super::disks::Cli;
use super::migration::LEASE;
use crate::harness::client::Call;
use crate::harness::lan::BRIDGE;
use crate::harness::{Cluster, binary};
use crate::history::partial::{Alert, EMPTY, FIT, Guest, HOME, Vmm};
use crate::history::witness::Witness;
use crate::nemesis::partial::{Hosts, NODES};

/// A guest writes and sends five times during one observation.
const WINDOW: Duration = Duration::from_secs(1);
pub(super) const OPTIONS: &str =
    "stand-in.rate=5 stand-in.blocks=1 stand-in.broadcast=1 stand-in.ignore_errors=1";

pub struct Guests {
    pub witness: Witness,
    webhook: Webhook,
    by_id: BTreeMap<Uuid, Guest>,
}

impl Guests {
    /// Forms the cluster, and creates its VMs.
    ///
    /// # Errors
    /// If a command fails.
    pub async fn create(hosts: &mut Hosts) -> Result<Self> {
        let webhook = Webhook::serve(hosts.network().listen_beyond_router()?)?;
        let cluster = &mut hosts.cluster;
        let witness = Witness::create(cluster.scratch.path())?;
        form(cluster).await?;
        configure(cluster, &webhook.url).await?;
        let cmdline = format!("stand-in.witness={} {OPTIONS}", witness.path().display());
        let mut by_id = BTreeMap::new();
        for guest in Guest::ALL {
            let options = match guest {
                Guest::Pinned => "--memory 64M --disk 1G",
                Guest::Recreated => "--memory 64M --disk 1G --availability failover --disk-loss recreate",
                Guest::Diskless => "--memory 64M --availability failover",
                // Its size makes the scheduler prefer the empty node.
                Guest::Bystander => "--memory 512M --disk 2G --node n3",
            };
            if guest == Guest::Bystander {
                holm(cluster, "node uncordon n2", &[]).await?;
                holm(cluster, "node uncordon n3", &[]).await?;
            }
            let restart = if guest == Guest::Pinned { "never" } else { "on-failure" };
            let line = format!("vm create {} --image guest --network lan {options}", guest.name());
            holm(cluster, &line, &["--restart", restart, "--cmdline", &cmdline]).await?;
            let vm: Value = cluster.daemons[HOME].client().get(&format!("/v1/vms/{}", guest.name())).await?;
            by_id.insert(serde_json::from_value(vm["id"].clone())?, guest);
        }
        Ok(Self { witness, webhook, by_id })
    }

    /// Watches the guests for a moment.
    ///
    /// # Errors
    /// If a witness cannot be read.
    pub async fn observe(&mut self, hosts: &Hosts) -> Result<(Vec<Vmm>, Vec<Alert>)> {
        let before = self.witness.stints()?.to_vec();
        hosts.lan.received()?;
        tokio::time::sleep(WINDOW).await;
        let (frames, stints) = (hosts.lan.received()?, self.witness.stints()?);
        let mut vmms = Vec::new();
        for (node, found) in NODES.map(|node| (node, hosts.cluster.vmms_of(node))) {
            // The processes that have outlived the whole search have run at the same time.
            for (vm, process) in found.into_iter().filter(|(_, process)| process.is_alive()) {
                let payload = format!("stand-in {}", process.pid);
                let mut own = stints.iter().filter(|stint| stint.pid == process.pid.unsigned_abs());
                vmms.push(Vmm {
                    guest: *self.by_id.get(&vm).ok_or_else(|| anyhow!("the unknown VM {vm} runs"))?,
                    node,
                    has_written: own.any(|stint| stint.synced.is_some() && !before.contains(stint)),
                    has_reached_lan: frames.iter().any(|frame| frame.ends_with(payload.as_bytes())),
                });
            }
        }
        Ok((vmms, self.webhook.firing()))
    }
}

async fn form(cluster: &mut Cluster) -> Result<()> {
    for node in NODES {
        let verb = match node {
            HOME => "init --cluster jepsen".to_owned(),
            _ => format!("join {}", holm(cluster, "node token create", &[]).await?),
        };
        let daemon = &mut cluster.daemons[node];
        let line = format!("{verb} --name {} --address {}", daemon.name, daemon.addresses.peer.ip());
        daemon.say(&Vec::from_iter(line.split_whitespace().map(str::to_owned)))?;
        daemon.start()?;
        cluster.wait_ready(node).await?;
    }
    cluster.wait_whole().await
}

/// Leaves only [`HOME`] open for new VMs, because `--node` would prevent their failover.
async fn configure(cluster: &Cluster, webhook: &str) -> Result<()> {
    let mut client = cluster.daemons[HOME].client();
    let policy = json!({"lease_ttl_ms": LEASE.ttl_ms, "margin_ms": LEASE.margin_ms});
    client.raw(Call::patch("/v1/policy", &policy)).await?;
    let inventory = json!({"inventory": {"DISK_GB": {"reserved": 0, "allocation_ratio": 100}, "VCPU": {"allocation_ratio": 100}}});
    for daemon in &cluster.daemons {
        client.raw(Call::patch(format!("/v1/nodes/{}", daemon.name), &inventory)).await?;
    }
    client.import_kernel("guest", cluster.test_guest("banner")?).await?;
    holm(cluster, "alert policy set --delay 1s --group 1s", &[]).await?;
    holm(cluster, "alert target create pager --webhook", &[webhook]).await?;
    holm(cluster, "network create lan --device", &[BRIDGE]).await?;
    for node in [EMPTY, FIT] {
        holm(cluster, "node cordon", &[&cluster.daemons[node].name]).await?;
    }
    Ok(())
}

async fn holm(cluster: &Cluster, line: &str, more: &[&str]) -> Result<String> {
    let endpoints = format!("unix:{}", cluster.daemons[HOME].run_dir().join("api.sock").display());
    let words: Vec<_> = line.split(' ').chain(more.iter().copied()).collect();
    let cli = Cli { program: binary::holm()?, endpoints };
    cli.output(&words).await.map_err(|error| anyhow!("holm {line}: {error}"))
}
