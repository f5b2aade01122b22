//! One cluster of the simulation: a real state machine with one node, whose agent builds VMs or fails to.

use std::collections::{BTreeMap, BTreeSet};

use holm_model::command::*;
use holm_model::image::ImageKind;
use holm_model::node::{HypervisorFacts, HypervisorKind, NodeReport};
use holm_model::vm::{ObservedState, VmStatus};
use holm_model::*;
use holm_sched::Facts;
use uuid::Uuid;

use crate::rng::Rng;

/// Memory of a cell's only node: enough for a few VMs.
const MEMORY_MIB: u64 = 800;
/// The boot of every host.
pub const BOOT: BootId = BootId(Uuid::from_u128(7));

/// The image that every cluster has.
pub const IMAGE: ImageId = ImageId(Uuid::from_u128(5));
pub const NODE: NodeId = NodeId(1);

/// What a host with the simulated hypervisor reports of itself.
pub fn report(inventory: BTreeMap<ResourceClass, Inventory>) -> NodeReport {
    NodeReport {
        boot_id: BOOT,
        version: "0".into(),
        hypervisor: HypervisorFacts {
            kind: HypervisorKind::Simulated,
            version: String::new(),
            reason: "simulation".into(),
        },
        inventory,
        conditions: BTreeMap::new(),
        capabilities: BTreeMap::new(),
        traits: BTreeSet::new(),
        load_thousandths: 0,
        usb: Default::default(),
        orphans: Default::default(),
        migration: None,
        offer: Default::default(),
        replication: None,
        profile: None,
        lans: Default::default(),
        software: None,
    }
}

/// A cluster.
#[derive(Clone)]
pub struct SimCluster {
    pub state: State,
    reports: u64,
    rules: u32,
}

impl SimCluster {
    pub fn new(id: u128, now: u64) -> Self {
        Self::at_version(id, now, version::CLUSTER_VERSION)
    }

    pub fn at_version(id: u128, now: u64, version: u32) -> Self {
        let mut site = Self { state: State::default(), reports: 0, rules: version::rules_of(version) };
        let addresses = (format!("c{id}:1"), format!("c{id}:2"));
        let first_node =
            AddNode { name: "n1".into(), peer_addr: addresses.0.clone(), api_addr: addresses.1.clone() };
        let cluster = ClusterId(Uuid::from_u128(id));
        site.done(now, Command::InitCluster(InitCluster { cluster, name: format!("c{id}"), first_node }));
        site.lead(now, 1);
        let inventory =
            [(ResourceClass::Vcpu, 100), (ResourceClass::MemoryMb, MEMORY_MIB), (ResourceClass::DiskGb, 100)];
        let inventory = inventory.into_iter().map(|(class, total)| (class, Inventory::of(total))).collect();
        let report = report(inventory);
        let (peer_addr, api_addr) = addresses;
        site.done(
            now,
            Command::ReportNode(ReportNode { node: NODE, sequence: 1, peer_addr, api_addr, report }),
        );
        let leadership = site.leadership();
        site.done(now, Command::SetNodeUp(SetNodeUp { leadership, node: NODE, up: true }));
        site.done(
            now,
            Command::CreateImage(CreateImage {
                id: IMAGE,
                name: "guest".into(),
                kind: ImageKind::Kernel,
                size_bytes: 1,
                sha256: "ab".repeat(32),
                holder: NODE,
                properties: BTreeMap::new(),
                disk: None,
            }),
        );
        site
    }

    /// Makes the cluster a cell of `top`.
    pub fn join(&mut self, now: u64, top: ClusterId) {
        let top = cell::Top {
            id: top,
            name: "top".to_owned(),
            cell: "cell".to_owned(),
            addresses: Vec::new(),
            fingerprint: None,
            secret: secret::Secret::new(Vec::new()),
            common: Default::default(),
        };
        self.done(now, Command::SetTop(SetTop { top: Some(top) }));
    }

    /// Makes a process the leader.
    pub fn lead(&mut self, now: u64, term: u64) {
        let incarnation = Incarnation(Uuid::from_u128(u128::from(term)));
        self.done(now, Command::BeginLeadership(BeginLeadership { node: NODE, term, incarnation }));
    }

    pub fn leadership(&self) -> Revision {
        self.state.leadership.map(|leadership| leadership.revision).unwrap_or_default()
    }

    pub fn propose(&mut self, now: u64, proposal: Proposal) -> Reply {
        apply(&mut self.state, &Entry { at: Timestamp(now), proposal, rules: self.rules }).reply
    }

    /// Proposes without a key, for a user of the project `default`.
    pub fn ask(&mut self, now: u64, command: Command) -> Reply {
        let actor = Actor { name: "user".to_owned(), project: "default".to_owned() };
        self.propose(now, Proposal { key: None, seen: self.state.revision, actor, command })
    }

    pub fn done(&mut self, now: u64, command: Command) {
        let what = format!("{command:?}");
        let reply = self.ask(now, command);
        assert!(matches!(reply, Reply::Done(_)), "{what}: {reply:?}");
    }

    /// The controllers of the leader and the agent of the node take a step.
    pub fn advance(&mut self, now: u64, rng: &mut Rng) {
        let facts = Facts { now: Timestamp(now), silent_ms: BTreeMap::from([(NODE, 0)]), ..Facts::default() };
        for controller in holm_sched::controllers::all() {
            for command in controller.decide(&self.state, &facts) {
                self.ask(now, command);
            }
        }
        let held: Vec<_> = self.state.vms_on(NODE).filter(|vm| vm.task_state.is_some()).cloned().collect();
        for vm in held {
            if !rng.percent(40) {
                continue;
            }
            let Some(epoch) = vm.claim.as_ref().map(|claim| claim.epoch) else { continue };
            let released = |cause| Command::Released(Released { node: NODE, vm: vm.id, epoch, cause });
            let command = match vm.status {
                VmStatus::Deleting => released(ReleaseCause::Deleted),
                VmStatus::Build if rng.percent(15) => {
                    released(ReleaseCause::BuildFailed { reason: "no luck".to_owned() })
                }
                _ => {
                    self.reports += 1;
                    let report = VmReport {
                        vm: vm.id,
                        epoch,
                        run: vm.power.run,
                        state: ObservedState::Running,
                        armed_for: None,
                        note: None,
                    };
                    let (boot_id, sequence) = (BOOT, self.reports);
                    Command::ReportVms(ReportVms { node: NODE, boot_id, sequence, reports: vec![report] })
                }
            };
            self.ask(now, command);
        }
    }
}
