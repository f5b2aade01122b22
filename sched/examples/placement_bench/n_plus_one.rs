//! Measures the judgement whether N+1 still holds with a new failover VM, on a cluster full of failover VMs.

use holm_model::command::CreateVm;
use holm_model::feasible::claim_of;
use holm_model::host_devices::HeldDevices;
use holm_model::vm::{Availability, Claim, DiskLoss, VmStatus};
use holm_model::{
    Actor, Command, Epoch, Inventory, NodeId, ResourceClass, Resources, Revision, State, Timestamp, VmId,
};
use holm_sched::admission::{admitted_at, objections};
use holm_sched::{NPlusOneChecker, n_plus_one_by_placing};
use uuid::Uuid;

use crate::cluster::Cluster;
use crate::{line, processor_time_us};

const NODES: u64 = 100;
const VMS_EACH: u64 = 100;
/// The design's budget of one judgement.
const BUDGET_US: u64 = 5_000;

/// Nodes that are four fifths full of failover VMs of eight sizes.
fn state() -> State {
    let cluster = Cluster::of(NODES);
    let vm = cluster.vm.clone();
    let mut state = cluster.state;
    let mut made = 0;
    for id in (1..=NODES).map(NodeId) {
        let (mut allocated, mut vms) = (Resources::default(), Vec::new());
        for _ in 0..VMS_EACH {
            made += 1;
            let mut vm = vm.clone();
            (vm.id, vm.name) = (VmId(Uuid::from_u128(1 << 64 | made)), format!("failover-{made}"));
            vm.spec.size.memory_mib = 512 * (1 + u64::try_from(made).unwrap_or(0) % 8);
            (vm.spec.availability, vm.spec.policies.disk_loss) = (Availability::Failover, DiskLoss::Recreate);
            (vm.status, vm.task_state, vm.waiting_since) = (VmStatus::Active, None, None);
            let resources = claim_of(&vm.spec);
            allocated.add(&resources);
            let (epoch, parts) = (Epoch(Revision(1)), HeldDevices::default());
            vm.claim =
                Some(Claim { node: id, epoch, resources, parts, availability: Availability::Failover });
            vms.push(vm.id);
            state.vm_names.insert((vm.project.clone(), vm.name.clone()).into(), vm.id);
            state.vms.insert(vm.id, vm);
        }
        let mut node = state.nodes.get_mut(&id).expect("the cluster was made with it");
        let inventory =
            |(class, amount): (&ResourceClass, &u64)| (class.clone(), Inventory::of(amount * 5 / 4));
        node.inventory = allocated.0.iter().map(inventory).collect();
        (node.allocated, node.free.vms) = (allocated, VMS_EACH as u32);
        drop(node);
        state.vms_by_node.insert(id, vms.into_iter().collect());
    }
    state.building.clear();
    state
}

/// Prints a line for the first judgement of a process, one for those that follow, and one for the way without a count.
pub fn measure() {
    let state = state();
    let (flavor, image) = (state.flavors.keys().next(), state.images.keys().next());
    let request = serde_json::json!({
        "id": VmId(Uuid::from_u128(7)), "name": "one-more", "flavor": flavor, "image": image,
        "availability": "failover", "policies": { "disk_loss": "recreate" },
    });
    let create: CreateVm = serde_json::from_value(request).expect("the rest has defaults");
    let command = admitted_at(Command::CreateVm(create), state.revision);
    let actor = Actor { name: "bench".into(), project: "default".into() };
    let judged = |judge: &mut NPlusOneChecker| {
        let start = processor_time_us();
        let said = objections(judge, &state, Timestamp(0), &actor, &command).expect("apply takes it");
        assert_eq!(said, [""; 0], "any one node may go");
        processor_time_us() - start
    };
    let mut first: Vec<f64> = (0..10).map(|_| judged(&mut NPlusOneChecker::default())).collect();
    let mut judge = NPlusOneChecker::default();
    judged(&mut judge);
    let mut next: Vec<f64> = (0..100).map(|_| judged(&mut judge)).collect();
    let start = processor_time_us();
    assert!(n_plus_one_by_placing(&state).holds());
    let mut placing = vec![processor_time_us() - start];
    let name = |what: &str| format!("N+1 judgement, {NODES} nodes, {} VMs, {what}", NODES * VMS_EACH);
    let note = format!("target ≤ {BUDGET_US}; a new failover VM, nodes four fifths full");
    println!("{}", line(&name("one more VM"), "us", &mut next, &note));
    println!("{}", line(&name("first of a process"), "us", &mut first, &note));
    println!(
        "{}",
        line(&name("by placing every VM"), "us", &mut placing, "what a count of the free room saves")
    );
}
