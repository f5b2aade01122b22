//! `failover`: failover VMs and pinned ones, on real guests, while their nodes are hit. The operating system shows what
//! ran where and when; leases are as short as the product allows.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use holm_api::vm::{Availability, RestartPolicy};
use holm_api::{Cluster as ClusterView, ClusterPolicy, CreateVm, PatchClusterPolicy, Vm, VmStatus};
use serde::{Deserialize, Serialize};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use super::measure::{counts, unavailability};
use super::stored::StoredRun;
use super::{FinalState, OwnFaults, TestContext, TestResult, inspection};
use crate::checker::failover::{self, FinalVm, LeaseTiming};
use crate::checker::green_is_safe::{self, Inspection};
use crate::checker::{epochs, events, faults, leaders, no_leftovers, vacuity};
use crate::harness::client::Call as Request;
use crate::harness::events::{Follower, Stream, drain};
use crate::harness::process_monitor::{Lifetime, ProcessMonitor};
use crate::harness::vms::tiny_vm;
use crate::harness::wait_for;
use crate::history::Recorder;
use crate::nemesis::Nemesis;
use crate::seed;
use crate::workload::flavor_set::{self, Call, Counters, Response};

/// Number of VMs of each kind: a few on every node, and room for all of them if one node is lost.
const FAILOVER: usize = 6;
const PINNED: usize = 3;
const WRITERS: u64 = 2;
/// The shortest lease and margin that the product allows.
const TERMS: LeaseTiming = LeaseTiming { ttl_ms: 8_400, margin_ms: 2_000 };
/// Less time than hosts spend without a quorum after a boot.
const AUTOSTART_WAIT_MS: u64 = 5_000;
const START_LIMIT: Duration = Duration::from_secs(60);
/// Time limit for fenced nodes to be unfenced, waiting VMs to be placed, and all VMs to run.
const SETTLE_LIMIT: Duration = Duration::from_secs(90);
const IMAGE: &str = "guest";

#[derive(Serialize, Deserialize)]
pub(super) struct Evidence {
    lifetimes: Vec<Lifetime>,
    vms: Vec<FinalVm>,
    /// Events of one node, from before the first VM.
    stream: Stream,
    #[serde(default)]
    inspections: Vec<Inspection>,
    aftermath: FinalState,
}

pub(super) async fn run(running: &mut TestContext) -> Result<Evidence> {
    let mut client = running.cluster.daemons[0].client();
    let since = client.get::<ClusterView>("/v1/cluster").await?.revision;
    let follower = Follower::start(&running.cluster.daemons[0].name, client.address(), since);
    prepare(running).await?;
    let folder = running.cluster.scratch.path().to_owned();
    let witness = ProcessMonitor::start(&folder, running.clock());
    let log = Arc::new(Recorder::new(running.journal.clone()));
    let (shared, stop) = (Arc::new(Counters::default()), CancellationToken::new());
    let mut clients = JoinSet::new();
    for writer in 0..WRITERS {
        let (targets, shared, log) = (running.targets(), shared.clone(), log.clone());
        let rng = seed::stream(running.options.seed, "writer", writer);
        clients.spawn(flavor_set::writer(writer, targets, shared, log, rng, stop.clone()));
    }
    let injected = running.inject_faults(OwnFaults::Kills, clients, stop).await?;
    running.cluster.wait_whole().await?;
    let vms = settled(running, &witness).await?;
    let lifetimes = witness.finish();
    let inspections = vec![inspection::when_green(&running.cluster).await?];
    let stream = drain(&mut client, vec![follower], SETTLE_LIMIT).await?.remove(0);
    let undeleted = client.delete_all(SETTLE_LIMIT).await;
    let mut aftermath = running.aftermath(injected);
    aftermath.left.extend(undeleted);
    Ok(Evidence { lifetimes, vms, stream, inspections, aftermath })
}

async fn prepare(running: &TestContext) -> Result<()> {
    let mut client = running.cluster.daemons[0].client();
    let policy = PatchClusterPolicy {
        lease_ttl_ms: Some(TERMS.ttl_ms),
        margin_ms: Some(TERMS.margin_ms),
        autostart_wait_ms: Some(AUTOSTART_WAIT_MS),
        ..PatchClusterPolicy::default()
    };
    client.call::<ClusterPolicy>(Request::patch("/v1/policy", &policy)).await?;
    client.import_kernel(IMAGE, running.cluster.test_guest("banner")?).await?;
    client.create_tiny_flavor().await?;
    let of = |kind: Availability, count: usize| {
        (0..count).map(move |number| CreateVm {
            availability: Some(kind),
            restart_policy: Some(RestartPolicy::Always),
            ..tiny_vm(&format!("{}-{number}", kind.as_str()), IMAGE)
        })
    };
    let all: Vec<_> = of(Availability::Failover, FAILOVER).chain(of(Availability::Pinned, PINNED)).collect();
    for vm in &all {
        client.call::<Vm>(Request::post("/v1/vms", vm)).await?;
    }
    for vm in &all {
        let endpoint = client.address();
        wait_for(&format!("{} to run", vm.name), START_LIMIT, || async {
            let path = format!("/v1/vms/{}", vm.name);
            let record: Vm = crate::harness::Client::new(endpoint).get(&path).await?;
            let runs = record.status == VmStatus::Active && record.task_state.is_none();
            Ok((runs && record.availability_in_force == vm.availability).then_some(()))
        })
        .await?;
    }
    Ok(())
}

/// Returns the records once every VM is ACTIVE and has a process on the node that its record names; after the time
/// limit, returns them as they are, for the checker to judge.
async fn settled(running: &TestContext, witness: &ProcessMonitor) -> Result<Vec<FinalVm>> {
    let endpoint = running.cluster.daemons[0].endpoint();
    let runs = |vm: &Vm, alive: &[(Uuid, String)]| {
        let here = (vm.id, vm.node.clone().unwrap_or_default());
        vm.status == VmStatus::Active && vm.task_state.is_none() && alive.contains(&here)
    };
    let all = wait_for("every VM to run", SETTLE_LIMIT, || async {
        let vms = crate::harness::Client::new(endpoint).all_vms().await?;
        let alive = witness.alive();
        Ok((vms.iter().all(|vm| runs(vm, &alive)) && alive.len() == vms.len()).then_some(vms))
    });
    let vms = match all.await {
        Ok(vms) => vms,
        Err(_) => crate::harness::Client::new(endpoint).all_vms().await?,
    };
    let kept = |vm: Vm| FinalVm {
        failover: vm.availability == Availability::Failover,
        node: vm.node.filter(|_| vm.status == VmStatus::Active),
        name: vm.name,
        id: vm.id,
    };
    Ok(vms.into_iter().map(kept).collect())
}

pub(super) fn judge(stored: &StoredRun<Evidence>) -> Result<TestResult> {
    use clap::ValueEnum;
    let (operations, faults) = (stored.operations::<Call, Response>()?, stored.faults()?);
    let Evidence { lifetimes, vms, stream, inspections, aftermath } = &stored.evidence;
    let nemesis = stored.parameters.nemesis.as_ref().and_then(|name| Nemesis::from_str(name, false).ok());
    let must_move = nemesis.is_some_and(Nemesis::outlasts_leases);
    let kind = |call: &Call| if matches!(call, Call::Add(_)) { "add" } else { "read" };
    let verdicts = vec![
        failover::check(lifetimes, &faults, vms, TERMS, must_move),
        events::check(1, stream.at, std::slice::from_ref(stream)),
        epochs::check(lifetimes, &stream.events),
        leaders::check(&stream.events),
        faults::check(stored.parameters.expected(&faults), &faults),
        vacuity::check(&operations, kind, &["add"], &aftermath.nodes),
        green_is_safe::check(inspections),
        no_leftovers::check(&aftermath.ended, &aftermath.left),
    ];
    let gap = unavailability("a fault", faults.iter(), &operations, |call| matches!(call, Call::Add(_)));
    let mut by_kind = BTreeMap::new();
    faults.iter().for_each(|fault| *by_kind.entry(fault.kind).or_insert(0) += 1);
    let mix =
        by_kind.into_iter().map(|(kind, count)| format!("{count} × {kind:?}")).collect::<Vec<_>>().join(", ");
    let figures =
        [format!("faults: {mix}")].into_iter().chain(gap).chain(aftermath.figures.clone()).collect();
    Ok(TestResult { verdicts, figures, counts: counts(&faults, &operations, aftermath.unavailable_ms) })
}
