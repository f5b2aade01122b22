//! A top and three cells on hosts of their own. Links between them are cut at random, and daemons killed, while users create and
//! delete VMs at the top: every acknowledged create ends as one VM in one cell, or as an error with its reason.
//! `HOLM_JEPSEN_ROUNDS` sets the number of faults, `HOLM_JEPSEN_SEED` repeats the choices of a run.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Result, ensure};
use holm_api::Code;
use holm_jepsen::harness::client::{Call, Client, Error};
use holm_jepsen::harness::{Cluster, Setup, wait_for};
use holm_jepsen::seed;
use hyper::Method;
use rand::RngExt;
use rand::rngs::StdRng;
use serde_json::{Value, json};

use crate::isolation;

const CELLS: std::ops::RangeInclusive<usize> = 1..=3;
/// Longest time until all is settled once the links are whole.
const SETTLE: Duration = Duration::from_secs(120);

#[tokio::test(flavor = "multi_thread")]
async fn creates_end_as_one_vm_while_links_to_cells_are_cut() -> Result<()> {
    if isolation::skipped("creates_end_as_one_vm_while_links_to_cells_are_cut") {
        return Ok(());
    }
    let number = |name: &str| std::env::var(name).ok().and_then(|value| value.parse::<u64>().ok());
    let seed = number("HOLM_JEPSEN_SEED").unwrap_or_else(|| u64::from(rand::random::<u32>()));
    println!("HOLM_JEPSEN_SEED={seed}");
    let mut cluster = Cluster::prepare_isolated(&Setup::simulated(4))?;
    start(&mut cluster).await?;
    let mut users = Users {
        rng: seed::stream(seed, "users", 0),
        created: BTreeMap::new(),
        deleted: BTreeSet::new(),
        unsure: BTreeSet::new(),
        n: 0,
    };
    let mut nemesis = seed::stream(seed, "nemesis", 0);
    for _ in 0..number("HOLM_JEPSEN_ROUNDS").unwrap_or(5) {
        let killed = hurt(&mut cluster, &mut nemesis)?;
        users
            .work(cluster.daemons[0].client(), Duration::from_millis(nemesis.random_range(500..2_500)))
            .await;
        if let Some(at) = killed {
            cluster.daemons[at].start()?;
            cluster.wait_ready(at).await?;
        }
        if nemesis.random_bool(0.5) {
            cluster.network.as_ref().expect("they have one").heal()?;
        }
    }
    cluster.network.as_ref().expect("they have one").heal()?;
    users.settle(&cluster).await?;
    println!("{} acknowledged creates, {} of them deleted", users.created.len(), users.deleted.len());
    ensure!(!users.created.is_empty(), "nothing was created");
    Ok(())
}

/// Makes one cluster of each host, and cells of all but the first.
async fn start(cluster: &mut Cluster) -> Result<()> {
    for at in 0..4 {
        let name = if at == 0 { "top".to_owned() } else { format!("cell{at}") };
        cluster.daemons[at].init(&name)?;
        cluster.daemons[at].start()?;
        cluster.wait_ready(at).await?;
    }
    let mut top = cluster.daemons[0].client();
    top.raw(Call::post("/v1/flavors", &json!({"name": "tiny", "vcpus": 1, "memory_mib": 16}))).await?;
    let guest = cluster.test_guest("banner")?;
    top.raw(Call::new(Method::POST, "/v1/images?name=guest&kind=kernel").bytes(guest)).await?;
    for at in CELLS {
        // Room for all VMs, whatever this machine has.
        let room = json!({"inventory": {"VCPU": {"total": 1_000}, "MEMORY_MB": {"total": 1_000_000}}});
        let node = format!("/v1/nodes/{}", cluster.daemons[at].name);
        cluster.daemons[at].client().raw(Call::patch(node, &room)).await?;
        let token = top.call::<Value>(Call::post("/v1/join-tokens", &json!({"for_cells": true}))).await?.body;
        let join = Call::new(Method::PUT, "/v1/top").json(&json!({"token": token["token"]}));
        cluster.daemons[at].client().raw(join).await?;
    }
    wait_for("all cells to be up", SETTLE, || async {
        let cells = cluster.daemons[0].client().call::<Value>(Call::get("/v1/cells")).await?.body;
        let cells = cells["items"].as_array().cloned().unwrap_or_default();
        Ok((cells.len() == 3 && cells.iter().all(|cell| cell["up"] == true)).then_some(()))
    })
    .await
}

/// Cuts links in one direction or both, or kills a daemon, which is returned.
fn hurt(cluster: &mut Cluster, rng: &mut StdRng) -> Result<Option<usize>> {
    let network = cluster.network.as_ref().expect("they have one");
    let cut: Vec<usize> = CELLS.filter(|_| rng.random_bool(0.5)).collect();
    match rng.random_range(0..4) {
        0 => network.drop_at(0, &cut, 100)?,
        1 => cut.iter().try_for_each(|cell| network.drop_at(*cell, &[0], 100))?,
        2 => network.drop_at(0, &cut, 30)?,
        _ => {
            let at = rng.random_range(0..4);
            cluster.daemons[at].kill()?;
            return Ok(Some(at));
        }
    }
    Ok(None)
}

/// What users asked the top for, and it acknowledged.
struct Users {
    rng: StdRng,
    /// Names by id.
    created: BTreeMap<String, String>,
    deleted: BTreeSet<String>,
    /// VMs that may have been deleted.
    unsure: BTreeSet<String>,
    n: u64,
}

impl Users {
    async fn work(&mut self, mut top: Client, time: Duration) {
        let end = tokio::time::Instant::now() + time;
        while tokio::time::Instant::now() < end {
            self.n += 1;
            let name = format!("vm{}", self.n);
            let body = json!({"name": name, "flavor": "tiny", "image": "guest"});
            let create = Call::post("/v1/vms", &body).limit(Duration::from_secs(2));
            if let Ok(created) = top.call::<Value>(create).await {
                let id = created.body["id"].as_str().unwrap_or_default().to_owned();
                self.created.insert(id, name);
            }
            if self.rng.random_bool(0.2) {
                let at = self.rng.random_range(0..self.created.len().max(1));
                let Some(id) = self.created.keys().nth(at).cloned() else { continue };
                let delete = Call::delete(format!("/v1/vms/{id}?when_back=true"));
                match top.raw(delete.limit(Duration::from_secs(2))).await {
                    Ok(_) => drop(self.deleted.insert(id)),
                    Err(Error::Unknown(_)) => drop(self.unsure.insert(id)),
                    Err(error) if error.code() == Some(Code::OutcomeUnknown) => drop(self.unsure.insert(id)),
                    Err(_) => {}
                }
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Waits until everything is as users were told.
    async fn settle(&self, cluster: &Cluster) -> Result<()> {
        let mut last = String::new();
        let settled = wait_for("all creates to end", SETTLE, || async {
            let unsettled = self.unsettled(cluster).await?;
            Ok(unsettled.is_none().then_some(()))
        });
        let settled = settled.await;
        if settled.is_err() {
            last = self.unsettled(cluster).await?.unwrap_or_default();
        }
        ensure!(settled.is_ok(), "{last}");
        Ok(())
    }

    async fn unsettled(&self, cluster: &Cluster) -> Result<Option<String>> {
        let mut there: BTreeMap<String, Vec<usize>> = BTreeMap::new();
        for at in CELLS {
            for vm in list(&mut cluster.daemons[at].client()).await? {
                there.entry(vm["id"].as_str().unwrap_or_default().to_owned()).or_default().push(at);
            }
        }
        if let Some((id, cells)) = there.iter().find(|(_, cells)| cells.len() > 1) {
            return Ok(Some(format!("VM {id} is in the cells {cells:?}")));
        }
        let listed = list(&mut cluster.daemons[0].client()).await?;
        let listed: BTreeMap<&str, &Value> =
            listed.iter().map(|vm| (vm["id"].as_str().unwrap_or_default(), vm)).collect();
        for (id, name) in &self.created {
            let (is_there, vm) = (there.contains_key(id), listed.get(id.as_str()));
            let status = vm.map_or("gone", |vm| vm["status"].as_str().unwrap_or_default());
            let is_settled = match (self.deleted.contains(id), status) {
                (true, "gone") => !is_there,
                (false, "gone") if self.unsure.contains(id) => !is_there,
                (false, "ACTIVE") => is_there,
                (false, "ERROR") => !is_there && vm.is_some_and(|vm| !vm["fault"].is_null()),
                _ => false,
            };
            if !is_settled {
                let fault = vm.map(|vm| vm["fault"]["message"].clone()).unwrap_or_default();
                return Ok(Some(format!("{name} is {status} ({fault}), in the cells {:?}", there.get(id))));
            }
        }
        Ok(None)
    }
}

async fn list(client: &mut Client) -> Result<Vec<Value>> {
    let mut vms = Vec::new();
    let mut path = "/v1/vms?limit=1000".to_owned();
    loop {
        let page = client.call::<Value>(Call::get(&path)).await?.body;
        vms.extend(page["items"].as_array().cloned().unwrap_or_default());
        match page["next"].as_str() {
            Some(next) => path = format!("/v1/vms?limit=1000&marker={next}"),
            None => return Ok(vms),
        }
    }
}
