//! `/v1/allocation-candidates`: nodes that would now take a VM of a flavor or of given amounts, as in Placement.
//!
//! The scheduler explains a hypothetical VM, so that candidates are judged by the very filters that a creation would
//! meet. Answers are bounded: every node is judged, but only `limit` of them are described one by one.

mod request;

use std::collections::BTreeMap;

use axum::extract::State;
use holm_api::{
    AllocationCandidates, Candidate, CandidatesQuery, ClassSummary, HostVerdict, ProviderSummary,
};
use holm_macros::documented;
use holm_model::feasible::{self, RESOURCES, claim_of};
use holm_model::node::Node;
use holm_model::reply::Kind;
use holm_model::resources::PCPU;
use holm_model::vm::{Power, StopMode, TaskState, Vm, VmSpec, VmStatus, WantPower};
use holm_model::{NodeId, Resources, State as Model, Timestamp, VmId, limits};
use holm_node_base::app::Shared;
use holm_node_ops::placement::convert;
use holm_node_ops::placement::explain::explanation_by;
use holm_node_ops::{Failure, Project, Result, Snapshot, run_blocking};
use holm_node_server::{Answer, ProjectHeader, Route, route};
use holm_sched::candidates::Demand;
use holm_sched::{Batch, Policy};
use uuid::Uuid;

use self::request::{CandidatesRequest, Workload};

pub fn routes() -> Vec<Route> {
    vec![route!(list, Reader, Cluster, AllCells, Relayed)]
}

/// List the nodes that would accept a VM now.
///
/// All enabled filters apply, except the filters that depend on the image.
#[documented(get, path = "/v1/allocation-candidates", tag = "allocation-candidates",
    params(CandidatesQuery, ProjectHeader,
        ("required" = Option<Vec<String>>, Query, description = "Required traits. `A,!B` selects nodes with A and without B. `in:A,B` selects nodes with either. If \
             you repeat the parameter, all conditions apply."),
        ("member_of" = Option<Vec<String>>, Query, description = "An aggregate or a zone that the nodes must be in. `in:A,B` selects nodes in either. `!A` and \
             `!in:A,B` exclude nodes. If you repeat the parameter, all conditions apply.")),
    responses((status = 200, body = AllocationCandidates)))]
async fn list(
    State(app): State<Shared>,
    project: Project,
    request: CandidatesRequest,
) -> Result<Answer<AllocationCandidates>> {
    let snapshot = Snapshot::take(&app.raft, request.consistency).await?;
    let published = snapshot.published();
    let found = run_blocking(move || {
        let state = &published.state;
        let spec = spec(state, &request.workload)?;
        let vm = hypothetical_vm(project.known(state)?, spec);
        let demands = [request.traits.clone(), request.member_of(state)?].concat();
        Ok::<_, Failure>(candidates(state, &vm, demands, request.limit))
    });
    Ok(Answer::read(&snapshot, found.await??))
}

fn candidates(state: &Model, vm: &Vm, demands: Vec<Demand>, limit: usize) -> AllocationCandidates {
    let warnings = unknown_names(state, vm, &demands);
    let policy = Policy::of(&state.scheduler).demanding(demands);
    let claim = claim_of(&vm.spec);
    let explained = explanation_by(state, &Project::default(), &policy, vm);
    let (fit, refuse): (Vec<HostVerdict>, Vec<HostVerdict>) =
        explained.hosts.into_iter().partition(|host| host.score.is_some());
    let mut refused = BTreeMap::new();
    for by in refuse.iter().filter_map(|host| host.by.clone()) {
        *refused.entry(by).or_default() += 1;
    }
    let more = fit.len().saturating_sub(limit) as u64;
    let mut batch = Batch::new(state, &policy);
    let candidates = fit.into_iter().take(limit).filter_map(|host| {
        let node = state.nodes.get(&NodeId(host.node_id))?;
        Some(Candidate {
            score: host.score?,
            allocations: convert::amounts(&claim),
            free: convert::amounts(&free(node, &claim)),
            count: batch.fill(vm, node.id, limits::BATCH_MAX) as u64,
            summary: summary(node),
            node: host.node,
            node_id: host.node_id,
        })
    });
    let candidates = candidates.collect();
    let refusal = |host: HostVerdict| holm_api::vm::HostReason {
        node: host.node,
        node_id: host.node_id,
        by: host.by.unwrap_or_default(),
        message: host.message.unwrap_or_default(),
    };
    AllocationCandidates {
        flavor: Some(vm.spec.flavor_name.clone()).filter(|name| !name.is_empty()),
        requested: convert::amounts(&feasible::requested(&vm.spec)),
        claim: convert::amounts(&claim),
        candidates,
        more,
        refusals: refuse.into_iter().take(limit).map(refusal).collect(),
        refused,
        advice: explained.advice,
        warnings,
        revision: state.revision.0,
    }
}

/// Requested classes and traits that no node has: they may be misspelt.
fn unknown_names(state: &Model, vm: &Vm, demands: &[Demand]) -> Vec<String> {
    let mut warnings = Vec::new();
    for class in claim_of(&vm.spec).0.keys() {
        if !state.nodes.values().any(|node| node.inventory.contains_key(class)) {
            let help = match class.name() {
                PCPU => {
                    "To dedicate CPUs to VMs, set `cpu.dedicated` in a node's holmd.toml and restart holmd"
                        .to_owned()
                }
                _ => format!("To add some, run `holm node set-inventory NODE {class} --total N`"),
            };
            warnings.push(format!("no node has any {class}. {help}"));
        }
    }
    for demand in demands {
        let Demand::AnyTrait(any) = demand else { continue };
        for name in any.iter().filter(|name| !state.nodes.values().any(|node| node.has_trait(name))) {
            warnings.push(format!(
                "no node has the trait `{name}`. To add it, run `holm node trait NODE {name}`"
            ));
        }
    }
    warnings
}

/// All classes and traits of the node.
fn summary(node: &Node) -> ProviderSummary {
    let class = |(class, inventory): (&holm_model::ResourceClass, &holm_model::Inventory)| {
        let summary = ClassSummary { capacity: inventory.capacity(), used: node.allocated.get(class) };
        (class.name().to_owned(), summary)
    };
    let reported = node.report.iter().flat_map(|report| &report.traits);
    let traits: std::collections::BTreeSet<&String> = reported.chain(&node.traits).collect();
    ProviderSummary {
        resources: node.inventory.iter().map(class).collect(),
        traits: traits.into_iter().cloned().collect(),
    }
}

/// Free amounts of the node, for each class of the claim.
fn free(node: &Node, claim: &Resources) -> Resources {
    let free = |class| Some(node.inventory.get(class)?.capacity().saturating_sub(node.allocated.get(class)));
    claim.0.keys().map(|class| (class.clone(), free(class).unwrap_or(0))).collect()
}

/// The specification of the hypothetical VM.
fn spec(state: &Model, of: &Workload) -> Result<VmSpec> {
    let none = VmSpec::default();
    match of {
        Workload::Flavor(name) => {
            let flavor = state.find_flavor(name).ok_or_else(|| Failure {
                code: holm_api::Code::InvalidQuery,
                ..Failure::unknown_reference("flavor", Kind::Flavor, name)
            })?;
            Ok(VmSpec {
                flavor: flavor.id,
                flavor_name: flavor.name.clone(),
                size: flavor.size,
                extra_specs: flavor.extra_specs.clone(),
                ..none
            })
        }
        Workload::Resources(amounts) => {
            let amounts = amounts.0.iter();
            let extra_specs =
                amounts.map(|(class, amount)| (format!("{RESOURCES}{class}"), amount.to_string()));
            Ok(VmSpec { extra_specs: extra_specs.collect(), ..none })
        }
    }
}

/// The hypothetical VM, which exists in no cluster.
fn hypothetical_vm(project: &str, spec: VmSpec) -> Vm {
    Vm {
        // The greatest id comes last in the queue, so hosts that are reserved for other VMs are not offered.
        id: VmId(Uuid::max()),
        project: project.to_owned(),
        name: "candidate".to_owned(),
        spec,
        power: Power { want: WantPower::On, run: 1, stop: StopMode::Force },
        status: VmStatus::Build,
        task_state: Some(TaskState::Scheduling),
        fault: None,
        claim: None,
        observed: None,
        paused: false,
        metadata: Default::default(),
        excluded: Vec::new(),
        refusals: Vec::new(),
        reserved: None,
        decision: None,
        waiting_since: None,
        batch: None,
        recovery: Default::default(),
        from_top: false,
        snapshots: Default::default(),
        operation: None,
        restored: None,
        origin: None,
        pending: None,
        clone_of: None,
        root: Default::default(),
        destination: None,
        handed_over: None,
        rescue: None,
        iso: None,
        second_iso: None,
        screen: None,
        created_at: Timestamp(u64::MAX),
        updated_at: Timestamp(0),
        revision: Default::default(),
        mirror: None,
        unconfirmed: None,
        has_failed_rebuild: false,
        kept_width: None,
        readiness: None,
    }
}
