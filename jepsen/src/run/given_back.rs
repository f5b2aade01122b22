//! `given-back`: a host cannot build a VM and gives it back. The entry that ends its claim is the last one that the
//! host receives: its daemon is killed at once and comes back, cut off, with a replica that still shows the claim, on a
//! host that could build the VM by now. The cluster has given the VM up, or to another host: on this one it must not
//! start, however long the host is without a quorum (FENCING.md, rules 2 and 13).

use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use holm_api::{ClusterPolicy, CreateVm, PatchClusterPolicy, Vm, VmStatus};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::stored::StoredRun;
use super::{TestContext, TestResult};
use crate::checker::{Verdict, faults, no_leftovers};
use crate::harness::client::Call;
use crate::harness::vms::tiny_vm;
use crate::harness::wait_closely;
use crate::history::{Fault, FaultKind};
use crate::report::Counts;

const LIMIT: Duration = Duration::from_secs(60);
/// How long a host without a quorum waits before it starts the VMs that it had.
const AUTOSTART_WAIT_MS: u64 = 2_000;
/// The agent observes every VM at least this often after that wait.
const LOOKED_AT: Duration = Duration::from_secs(8);
/// First bytes of the host's copy of the image while no VM can be built from it.
const SPOILT: [u8; 4] = *b"none";

#[derive(Serialize, Deserialize)]
pub(super) struct Evidence {
    /// VMs that ran on the host that had given them back, one entry for each time.
    started: Vec<String>,
    /// Rounds in which the host came back with a replica that still showed the claim.
    lagged: u64,
    ended: Vec<String>,
    left: Vec<String>,
}

pub(super) async fn run(running: &mut TestContext) -> Result<Evidence> {
    let mut client = running.cluster.daemons[0].client();
    let policy =
        PatchClusterPolicy { autostart_wait_ms: Some(AUTOSTART_WAIT_MS), ..PatchClusterPolicy::default() };
    client.call::<ClusterPolicy>(Call::patch("/v1/policy", &policy)).await?;
    client.create_tiny_flavor().await?;
    let guest = running.cluster.test_guest("banner")?;
    let (mut started, mut lagged, mut ended) = (Vec::new(), 0, Vec::new());
    for round in 0..running.options.rounds {
        let leader = running.cluster.leader().await?;
        let nodes = running.cluster.daemons.len();
        // Every third round uses the leader's own host, which then has to hand over.
        let host = (leader + usize::try_from(round)?) % nodes;
        let other = (host + 1) % nodes;
        let name = format!("v{round}");
        let copy = spoilt_copy(running, host, &name, &guest).await?;
        let mut fault = Fault::new(
            FaultKind::PartitionKill,
            running.cluster.daemons[host].name.clone(),
            host == leader,
            running.journal.now_ns(),
        );
        given_back(running, other, host, &name).await?;
        running.cluster.daemons[host].kill()?;
        running.cluster.cut_off(host)?;
        overwrite(&copy, &guest[..SPOILT.len()])?;
        running.cluster.daemons[host].start()?;
        fault.took_hold = true;
        running.journal.write(&json!({"type": "fault", "fault": fault}));
        if shows_the_claim(running, host, &name).await? {
            lagged += 1;
            let look = Duration::from_millis(AUTOSTART_WAIT_MS) + LOOKED_AT;
            started.extend(process_within(running, host, &name, look).await);
        }
        running.cluster.heal_network()?;
        running.cluster.wait_ready(host).await?;
        running.cluster.wait_whole().await?;
        fault.healed_ns = Some(running.journal.now_ns());
        running.journal.write(&json!({"type": "healed", "fault": fault}));
        ended.extend(running.cluster.revive()?);
        running.cluster.daemons[other].client().delete_vm(&name, LIMIT).await?;
    }
    let left = running.cluster.shut_down();
    Ok(Evidence { started, lagged, ended, left })
}

/// Imports an image through the host, which then has a copy, and damages that copy.
async fn spoilt_copy(running: &TestContext, host: usize, name: &str, guest: &[u8]) -> Result<PathBuf> {
    // Another image in each round: the bytes after the program have no effect.
    let bytes = [guest, name.as_bytes()].concat();
    let daemon = &running.cluster.daemons[host];
    let image = daemon.client().import_kernel(&format!("image-{name}"), bytes).await?;
    let copy = daemon.data_dir().join("images").join(&image.sha256);
    ensure!(copy.is_file(), "{} has no copy of its image at {}", daemon.name, copy.display());
    overwrite(&copy, &SPOILT)?;
    Ok(copy)
}

fn overwrite(file: &Path, bytes: &[u8]) -> Result<()> {
    let open = std::fs::OpenOptions::new().write(true).open(file);
    open.and_then(|open| open.write_all_at(bytes, 0)).with_context(|| file.display().to_string())
}

/// Waits until the VM, which only that host may have, was placed there and given back.
async fn given_back(running: &TestContext, other: usize, host: usize, name: &str) -> Result<()> {
    let wanted = CreateVm {
        node: Some(running.cluster.daemons[host].name.clone()),
        ..tiny_vm(name, &format!("image-{name}"))
    };
    let mut client = running.cluster.daemons[other].client();
    client.call::<Vm>(Call::post("/v1/vms", &wanted)).await?;
    let began = Instant::now();
    loop {
        let vm: Vm = client.get(&format!("/v1/vms/{name}?consistency=stale")).await?;
        if vm.status == VmStatus::Error && vm.node.is_none() {
            return Ok(());
        }
        ensure!(began.elapsed() < LIMIT, "{name} was not given back: {vm:#?}");
        // Kill the daemon at once: the next entry that the host appends also tells it how far the log is committed.
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

/// Whether the replica with which the host came back still shows the claim.
async fn shows_the_claim(running: &TestContext, host: usize, name: &str) -> Result<bool> {
    let daemon = &running.cluster.daemons[host];
    let path = format!("/v1/vms/{name}?consistency=stale");
    let record = wait_closely("the daemon to answer", LIMIT, || async {
        match daemon.client().call::<Vm>(Call::get(&path)).await {
            Ok(reply) => Ok(Some(Some(reply.body))),
            Err(error) if error.code() == Some(holm_api::Code::NotFound) => Ok(Some(None)),
            Err(_) => Ok(None),
        }
    });
    let record = record.await.context("the replica of a host that is cut off")?;
    Ok(record.is_some_and(|vm| vm.node.as_ref() == Some(&daemon.name)))
}

/// The violation, if the operating system shows a process of a VM on that host. There is only this VM: earlier ones are
/// gone.
async fn process_within(running: &TestContext, host: usize, name: &str, limit: Duration) -> Option<String> {
    let node = &running.cluster.daemons[host].name;
    let found = wait_closely("a process", limit, || async { Ok(running.cluster.vmms_of(host).pop()) }).await;
    let (vm, process) = found.ok()?;
    Some(format!("{name} ({vm}) was given back by {node} and runs there, as process {}", process.pid))
}

pub(super) fn judge(stored: &StoredRun<Evidence>) -> Result<TestResult> {
    let (evidence, faults) = (&stored.evidence, stored.faults()?);
    let figures = format!("{} of {} times the replica still showed the claim", evidence.lagged, faults.len());
    let given_back = match (evidence.started.is_empty(), evidence.lagged) {
        (true, 0) => Verdict { figures, ..Verdict::unknown("given-back", "no replica lagged") },
        _ => Verdict::of("given-back", evidence.started.clone(), figures),
    };
    let verdicts = vec![
        given_back,
        faults::check(stored.parameters.expected(&faults), &faults),
        no_leftovers::check(&evidence.ended, &evidence.left),
    ];
    let counts = Counts { faults: faults.len(), ok: faults.len() as u64, ..Counts::default() };
    Ok(TestResult { verdicts, figures: Vec::new(), counts })
}
