//! Loses a host in each phase of an upgrade with the default options (FENCING.md, rule 10). The state, the ledger and the
//! controllers are real. The clock advances in seconds, and the lost host keeps its last lease, as an isolated one does.

use std::collections::{BTreeMap, BTreeSet};

use holm_model::command::*;
use holm_model::flavor::Size;
use holm_model::upgrade::{NodeStage, RELEASE, Upgrade, UpgradeOptions, UpgradeOrder, UpgradePhase as Phase};
use holm_model::version::CLUSTER_VERSION;
use holm_model::vm::{Availability, DiskLoss, ObservedState};
use holm_model::{FlavorId, Incarnation, NodeId, State, Timestamp, VmId};
use holm_raft::leases::ledger::Ledger;
use holm_sched::controllers::{Fencing, NodeHealth, ReleaseUpgrade};
use holm_sched::{Controller, Facts};
use uuid::Uuid;

use crate::cells::cell::{BOOT, IMAGE, NODE, SimCluster};

const NODES: [NodeId; 3] = [NODE, NodeId(2), NodeId(3)];
const ID: Uuid = Uuid::from_u128(9);
const RESTART_MS: u64 = 3_000;
const OPTIONS: UpgradeOptions = UpgradeOptions {
    timeout_s: 120,
    settle_s: 15,
    soak_s: 120,
    allows_downgrade: false,
    keeps_version: true,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rules {
    All,
    Without10b,
    Without10c,
}

#[derive(Debug, PartialEq, Eq)]
struct FencedDuringLease;

#[derive(Clone)]
struct Site {
    cluster: SimCluster,
    rules: Rules,
    now: u64,
    /// The leader, and the time of its election.
    leader: Option<(NodeId, u64)>,
    ledger: Ledger,
    heard_at: BTreeMap<NodeId, u64>,
    lease_ends: BTreeMap<NodeId, u64>,
    /// The daemon that is restarting, when it is back, and its report.
    restart: Option<(NodeId, u64, UpgradeReport)>,
    lost: Option<NodeId>,
}

impl Site {
    fn new(version: u32, rules: Rules) -> Self {
        let now = 1_000_000;
        let mut site = Self {
            cluster: SimCluster::at_version(1, now, version),
            rules,
            now,
            leader: None,
            ledger: Ledger::default(),
            heard_at: BTreeMap::new(),
            lease_ends: BTreeMap::new(),
            restart: None,
            lost: None,
        };
        let leadership = site.cluster.leadership();
        for n in 2..=3 {
            let (name, peer_addr, api_addr) = (format!("n{n}"), format!("h{n}:1"), format!("h{n}:2"));
            site.write(Command::AddNode(AddNode { name, peer_addr, api_addr }));
            site.report_release(NodeId(n), "0");
            site.write(Command::SetNodeUp(SetNodeUp { leadership, node: NodeId(n), up: true }));
        }
        let (size, extra_specs) = (Size { vcpus: 1, memory_mib: 128, disk_gib: 1 }, BTreeMap::new());
        site.write(Command::CreateFlavor(CreateFlavor {
            id: FlavorId(ID),
            name: "small".into(),
            size,
            extra_specs,
        }));
        for node in NODES {
            site.run_vm(node);
        }
        let order = UpgradeOrder {
            release: "1".into(),
            image: IMAGE,
            options: OPTIONS,
            ticket: None,
            window: None,
            is_held: false,
        };
        site.step(UpgradeStep::Begin(Box::new(order)));
        site
    }

    fn run_vm(&mut self, node: NodeId) {
        let (vm, leadership) = (VmId(Uuid::from_u128(node.0.into())), self.cluster.leadership());
        let mut request = CreateVm {
            id: vm,
            name: format!("vm{}", node.0),
            flavor: FlavorId(ID),
            image: IMAGE,
            availability: Availability::Failover,
            ..CreateVm::default()
        };
        request.policies.disk_loss = DiskLoss::Recreate;
        self.write(Command::CreateVm(request));
        let placements = vec![Placement { vm, node, choice: None }];
        self.write(Command::PlaceVms(PlaceVms { leadership, placements, atomic: false }));
        let record = &self.state().vms[&vm];
        let (epoch, run) = (record.claim.as_ref().unwrap().epoch, record.power.run);
        let reports =
            vec![VmReport { vm, epoch, run, state: ObservedState::Running, armed_for: None, note: None }];
        self.write(Command::ReportVms(ReportVms {
            node,
            boot_id: BOOT,
            sequence: self.state().revision.0,
            reports,
        }));
    }

    fn state(&self) -> &State {
        &self.cluster.state
    }

    fn upgrade(&self) -> &Upgrade {
        self.state().upgrade.as_deref().unwrap()
    }

    fn write(&mut self, command: Command) {
        self.cluster.done(self.now, command);
    }

    /// A late report or cancellation is refused.
    fn step(&mut self, step: UpgradeStep) {
        self.cluster.ask(self.now, Command::ChangeUpgrade(ChangeUpgrade { id: ID, step }));
    }

    fn report_release(&mut self, node: NodeId, release: &str) {
        let nodes = &self.state().nodes;
        let mut report = nodes[&NODE].report.clone().unwrap();
        report.capabilities.insert(RELEASE.into(), release.into());
        let (peer_addr, api_addr) = (nodes[&node].peer_addr.clone(), nodes[&node].api_addr.clone());
        let sequence = nodes[&node].report_sequence + 1;
        self.write(Command::ReportNode(ReportNode { node, sequence, peer_addr, api_addr, report }));
    }

    fn tick(&mut self) {
        self.now += 1_000;
        let now = self.now;
        let back = self.restart.take_if(|(_, at, _)| *at <= now);
        let away = [self.lost, self.restart.as_ref().map(|(node, ..)| *node)];
        let live: Vec<NodeId> = NODES.into_iter().filter(|node| !away.contains(&Some(*node))).collect();
        if live.len() < 2 {
            self.leader = None;
            return;
        }
        if self.leader.is_none_or(|(node, _)| !live.contains(&node)) {
            let (node, incarnation) = (live[0], Incarnation(Uuid::from_u128(now.into())));
            self.write(Command::BeginLeadership(BeginLeadership { node, term: now, incarnation }));
            (self.leader, self.heard_at) = (Some((node, now)), BTreeMap::new());
        }
        if let Some((node, _, report)) = back.filter(|(node, ..)| live.contains(node)) {
            self.report_release(node, if report == UpgradeReport::Ready { "1" } else { "0" });
            self.step(UpgradeStep::Report { node, report });
        }
        self.ledger.follow(&self.cluster.state, now);
        self.ledger.tick(now, true);
        for node in &live {
            self.renew(*node);
            self.follow_upgrade(*node);
        }
        let facts = self.facts(&live);
        for controller in [&NodeHealth as &dyn Controller, &Fencing, &ReleaseUpgrade] {
            for command in controller.decide(self.state(), &facts) {
                self.write(command);
            }
        }
    }

    fn renew(&mut self, node: NodeId) {
        let (state, now) = (&self.cluster.state, self.now);
        let mut ends = now + self.ledger.grant(state, node, now).ttl_ms;
        match &state.freeze {
            Some(freeze) if freeze.over && !freeze.short.contains(&node) => {
                let freeze = freeze.revision;
                self.write(Command::ShortenLease(ShortenLease { node, freeze }));
            }
            Some(freeze) if !freeze.over && self.rules == Rules::Without10c => {
                ends = freeze.since.0 + freeze.for_ms + state.policy.lease_ttl_ms;
            }
            _ => {}
        }
        self.lease_ends.insert(node, ends);
        self.heard_at.insert(node, now);
    }

    fn follow_upgrade(&mut self, node: NodeId) {
        let Some(run) = self.state().running_upgrade() else { return };
        let outlives_hang = self.lease_ends[&node] > self.now + u64::from(OPTIONS.lease_s()) * 1_000;
        // After an operator has cancelled the freeze, the upgrade begins another one in its next round.
        let is_cancelled = self.state().freeze.as_ref().is_some_and(|freeze| freeze.over);
        assert!(
            outlives_hang || is_cancelled || !run.stage(node).is_on_trial(),
            "node {node} is on trial with a short lease"
        );
        let (report, restarts) = match (run.phase, run.stage(node)) {
            (Phase::Staging, NodeStage::Pending) => (UpgradeReport::Staged, false),
            (Phase::Trying, NodeStage::Trying) => (UpgradeReport::Ready, true),
            (Phase::Committing, NodeStage::Passed) => (UpgradeReport::Committed, false),
            (Phase::Returning, _) if run.turn == Some(node) => (UpgradeReport::Undone(String::new()), true),
            _ => return,
        };
        if restarts {
            self.restart = Some((node, self.now + RESTART_MS, report));
        } else {
            self.step(UpgradeStep::Report { node, report });
        }
    }

    fn facts(&self, live: &[NodeId]) -> Facts {
        let (now, (_, elected_at)) = (self.now, self.leader.unwrap());
        let mut state = self.state().clone();
        if self.rules == Rules::Without10b {
            state.freeze = None;
        }
        Facts {
            now: Timestamp(now),
            silent_ms: NODES.map(|node| (node, now - self.heard_at.get(&node).unwrap_or(&elected_at))).into(),
            unheard: NODES.into_iter().filter(|node| !self.heard_at.contains_key(node)).collect(),
            fenceable: self.ledger.fenceable(&state, now),
            thawed: self.ledger.thawed(&state, now),
            caught_up: live.iter().copied().collect(),
            ..Facts::default()
        }
    }

    /// The seconds from the loss of `node` to its fence.
    fn lose(mut self, node: NodeId) -> Result<u64, FencedDuringLease> {
        self.lost = Some(node);
        for seconds in 1..2_000 {
            self.tick();
            if self.state().nodes[&node].fence.is_some() {
                let safe_at =
                    self.lease_ends.get(&node).map_or(0, |ends| ends + self.state().policy.margin_ms);
                return if self.now < safe_at { Err(FencedDuringLease) } else { Ok(seconds) };
            }
        }
        panic!("node {node} is never fenced: {:?}", self.upgrade());
    }
}

/// Loses each node after each step of a successful and of a cancelled upgrade.
fn longest_wait_s(version: u32, rules: Rules) -> Result<u64, FencedDuringLease> {
    let (mut longest_s, mut phases) = (0, BTreeSet::new());
    for cancel_at_s in [None, Some(100)] {
        let (mut site, mut seen) = (Site::new(version, rules), None);
        for second in 0..240 {
            let revision = site.upgrade().revision;
            if seen.replace(revision) != Some(revision) || second % 30 == 0 {
                phases.insert(site.upgrade().phase);
                for node in NODES {
                    longest_s = longest_s.max(site.clone().lose(node)?);
                }
            }
            if cancel_at_s == Some(second) {
                site.step(UpgradeStep::Cancel);
            }
            site.tick();
        }
    }
    assert_eq!(phases.len(), 7, "{phases:?}");
    println!("cluster version {version}: a lost host is fenced after at most {longest_s} s");
    Ok(longest_s)
}

#[test]
fn lost_host_is_fenced_within_220_seconds_in_every_phase() {
    let wait_s = longest_wait_s(CLUSTER_VERSION, Rules::All).unwrap();
    assert!(wait_s <= 220, "{wait_s} s");
}

#[test]
fn new_leader_respects_the_leases_of_an_operators_freeze() {
    for is_cancelled in [false, true] {
        let mut site = Site::new(CLUSTER_VERSION, Rules::All);
        (0..100).for_each(|_| site.tick());
        site.write(Command::SetFreeze(SetFreeze { for_ms: Some(600_000), reason: None }));
        site.tick();
        if is_cancelled {
            site.write(Command::SetFreeze(SetFreeze { for_ms: None, reason: None }));
        }
        let (leader, _) = site.leader.unwrap();
        assert!(site.lose(leader).unwrap() > 600);
    }
}

#[test]
fn version_8_waits_for_the_whole_freeze() {
    assert!(longest_wait_s(8, Rules::All).unwrap() > 500);
}

#[test]
fn each_rule_prevents_a_fence_during_a_lease() {
    for rules in [Rules::Without10b, Rules::Without10c] {
        assert_eq!(longest_wait_s(CLUSTER_VERSION, rules), Err(FencedDuringLease), "{rules:?}");
    }
}
