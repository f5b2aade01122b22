//! Rolling reboots: the order of the steps, the guards of the quorum, and the state in which a problem leaves the node.

mod copies;
mod settling;
mod updates;

use holm_model::command::{
    BeginLeadership, BeginReboot, CancelReboot, FailMigration, FinishMigration, HandOver, RebootReport,
    RecordVoters, ReportReboot, ResumeReboot, SetNodeMaintenance,
};
use holm_model::node::{Condition, HypervisorKind};
use holm_model::operation::Arrival;
use holm_model::rolling_reboot::{RebootOptions, RebootResult, RebootStep, RollingReboot, Turn};
use holm_model::vm::OnNoHost;
use holm_model::{
    Actor, BootId, Command, Incarnation, Message, NodeId, Proposal, Reason, Reply, Timestamp, VmId,
};
use holm_sched::controllers::{Drain, Migration, Reboot};
use holm_sched::decide::reboot::{obstacles, obstacles_to_resuming};
use holm_sched::{Controller, Facts};
use holm_wording::Worded;
use uuid::Uuid;

use crate::cluster::{Cluster, MEDIUM, SMALL_VM};

const OPTIONS: RebootOptions = RebootOptions {
    return_vms: true,
    timeout_s: 600,
    settle_s: 0,
    max_pause_ms: 2_000,
    allows_restart: false,
};

/// A cluster with its leader's facts. Node 1 leads, and `vm1` runs on node 2.
struct Site {
    cluster: Cluster,
    facts: Facts,
    vm: VmId,
}

type Change = fn(&mut Site);

impl Site {
    fn of(nodes: u64) -> Self {
        let mut cluster = Cluster::of(&vec![MEDIUM; nodes as usize]);
        let others = || (1..=nodes).filter(|n| *n != nodes.min(2));
        others().for_each(|n| cluster.set_up(n, false));
        let vm = cluster.vm(SMALL_VM);
        cluster.placed_on(vm);
        cluster.run(vm);
        others().for_each(|n| cluster.set_up(n, true));
        for n in 1..=nodes {
            cluster
                .report_with(n, |report| drop(report.capabilities.insert("reboot".into(), "allowed".into())));
        }
        let facts = Facts { caught_up: (1..=nodes).map(NodeId).collect(), ..Facts::default() };
        let mut site = Self { cluster, facts, vm };
        site.vote(&[1, 2, 3][..nodes.min(3) as usize]);
        site
    }

    /// A site whose rolling reboot of nodes 2, 3 and 1 has just reached `step` of node 2.
    fn at(step: RebootStep) -> Self {
        let mut site = Self::of(3);
        site.begin(OPTIONS);
        while site.run().turn.as_ref().is_none_or(|turn| turn.step != step) {
            site.proceed();
        }
        site
    }

    fn vote(&mut self, voters: &[u64]) {
        self.facts.voters = voters.iter().copied().map(NodeId).collect();
        let (leadership, voters) = (self.cluster.leadership(), self.facts.voters.clone());
        self.cluster.done(Command::RecordVoters(RecordVoters { leadership, voters }));
    }

    fn begin(&mut self, options: RebootOptions) {
        let nodes = self.cluster.state.nodes.keys().copied().collect();
        self.cluster.done(Command::BeginReboot(BeginReboot { nodes, options, update: None }));
    }

    fn cancel(&mut self) {
        self.cluster.done(Command::CancelReboot(CancelReboot { run: self.run().began }));
    }

    fn resume(&mut self, options: RebootOptions) {
        self.cluster.done(Command::ResumeReboot(ResumeReboot { run: self.run().began, options }));
    }

    fn fail_command(&mut self) {
        let Turn { node, boot_id, .. } = self.turn();
        let (incarnation, report) =
            (Incarnation::default(), RebootReport::Failed { reason: "denied".into() });
        self.cluster.done(Command::ReportReboot(ReportReboot { node, boot_id, incarnation, report }));
    }

    /// The code with which a new run for node 3 would be refused.
    fn refusal_of_new_run(&self) -> Option<String> {
        self.refusal_of(Command::BeginReboot(BeginReboot {
            nodes: vec![NodeId(3)],
            options: OPTIONS,
            update: None,
        }))
    }

    fn refusal_of(&self, command: Command) -> Option<String> {
        let mut state = self.cluster.state.clone();
        let actor = Actor { name: "test".into(), project: "default".into() };
        let proposal = Proposal { key: None, seen: state.revision, actor, command };
        match holm_model::apply_hypothetically(&mut state, self.cluster.now, proposal) {
            Reply::Done(_) => None,
            Reply::Rejected(Reason::WrongState { message }) => Some(code(&message)),
            other => panic!("{other:?}"),
        }
    }

    fn run(&self) -> &RollingReboot {
        self.cluster.state.reboot.as_deref().expect("it has begun")
    }

    fn turn(&self) -> Turn {
        self.run().turn.clone().expect("a node has its turn")
    }

    /// Runs one controller, and returns whether it did anything.
    fn decide(&mut self, controller: &dyn Controller) -> bool {
        let commands =
            controller.decide(&self.cluster.state, &Facts { now: self.cluster.now, ..self.facts.clone() });
        let has_decided = !commands.is_empty();
        self.cluster.carry_out(commands);
        has_decided
    }

    /// Makes the next change that a working cluster would make.
    fn proceed(&mut self) {
        if self.decide(&Reboot) || self.decide(&Drain) || self.decide(&Migration) {
            return;
        }
        let Turn { node, step, boot_id, step_revision: request, .. } = self.turn();
        let incarnation = Incarnation::default();
        match step {
            _ if self.cluster.record(self.vm).destination.is_some() => {
                self.arrive(Arrival::Resumed { pause_ms: None })
            }
            RebootStep::Draining => {
                let node = NodeId(node.0 % 3 + 1);
                self.cluster.done(Command::BeginLeadership(BeginLeadership { node, term: 2, incarnation }));
            }
            RebootStep::Requested => {
                let report = RebootReport::Accepted { request };
                self.cluster.done(Command::ReportReboot(ReportReboot { node, boot_id, incarnation, report }));
            }
            RebootStep::Rebooting => self.boot(node.0),
            _ => panic!("{:?} waits", self.run()),
        }
    }

    fn finish(&mut self) {
        for _ in 0..100 {
            if self.run().is_running() {
                self.proceed();
            }
        }
        assert_eq!(self.run().end.as_ref().map(|end| &end.result), Some(&RebootResult::Succeeded));
    }

    fn boot(&mut self, node: u64) {
        let boot_id = BootId(Uuid::from_u128(self.cluster.state.revision.0.into()));
        self.cluster.report_with(node, |report| report.boot_id = boot_id);
    }

    fn arrive(&mut self, arrival: Arrival) {
        let vm = self.cluster.record(self.vm).clone();
        let (from, to) = (vm.claim.expect("it is placed"), vm.destination.expect("it migrates"));
        self.cluster.done(Command::HandOver(HandOver {
            vm: vm.id,
            node: from.node,
            from: from.epoch,
            to: to.epoch,
        }));
        let operation = vm.operation.expect("it migrates");
        self.cluster.done(Command::FinishMigration(FinishMigration { operation, node: to.node, arrival }));
    }

    fn until_reserved(&mut self) {
        while self.cluster.record(self.vm).destination.is_none() {
            self.proceed();
        }
    }

    fn until_empty(&mut self) {
        self.until_reserved();
        self.arrive(Arrival::Resumed { pause_ms: None });
    }

    fn fail_migration(&mut self) {
        self.until_reserved();
        let operation = self.cluster.record(self.vm).operation.expect("it migrates");
        self.cluster.done(Command::FailMigration(FailMigration {
            operation,
            reason: "full".into(),
            restart: false,
        }));
    }

    fn maintain(&mut self, node: u64, on: bool) {
        let change = SetNodeMaintenance { node: NodeId(node), on, reason: None, drain: None, expected: None };
        self.cluster.done(Command::SetNodeMaintenance(change));
    }

    fn add_condition(&mut self, name: &str) {
        let condition = Condition { since: Timestamp(1), message: "details".into() };
        self.cluster.report_with(2, |report| drop(report.conditions.insert(name.into(), condition)));
    }

    fn node_of_vm(&self) -> u64 {
        self.cluster.record(self.vm).claim.as_ref().expect("it is placed").node.0
    }

    fn is_in_maintenance(&self, node: u64) -> bool {
        self.cluster.state.nodes[&NodeId(node)].maintenance.is_some()
    }

    fn obstacles(&self, options: RebootOptions) -> Vec<String> {
        let nodes: Vec<NodeId> = self.cluster.state.nodes.keys().copied().collect();
        obstacles(&self.cluster.state, &nodes, options).iter().map(code).collect()
    }
}

fn code(message: &Message) -> String {
    message.as_coded().expect("it has a code").code().to_owned()
}

#[test]
fn the_leader_is_last_and_vms_return_only_on_request() {
    for return_vms in [true, false] {
        let mut site = Site::of(3);
        site.cluster.cordon(3, "new fan");
        site.begin(RebootOptions { return_vms, ..OPTIONS });
        while site.run().done.is_empty() {
            site.proceed();
        }
        assert_eq!(site.node_of_vm(), if return_vms { 2 } else { 1 });
        site.finish();
        assert_eq!(site.run().done, [2, 3, 1].map(NodeId));
        let nodes = site.cluster.state.nodes.values();
        let reasons: Vec<_> = nodes.map(|node| (node.enabled, node.disabled_reason.clone())).collect();
        assert_eq!(reasons, [(true, None), (true, None), (false, Some("new fan".into()))]);
    }
}

#[test]
fn known_obstacles_are_named_before_anything_moves() {
    let table: &[(u64, Change, &[&str])] = &[
        (3, |_| {}, &[]),
        (1, |_| {}, &["reboot_single_node"]),
        (2, |_| {}, &["reboot_loses_quorum", "reboot_loses_quorum"]),
        (
            3,
            |site| site.cluster.set_up(3, false),
            &["reboot_voter_down", "reboot_node_down", "reboot_voter_down"],
        ),
        (4, |site| site.cluster.set_up(4, false), &["reboot_node_down"]),
        (4, |site| site.maintain(4, true), &["reboot_node_in_maintenance"]),
        (
            3,
            |site| site.cluster.report_with(3, |report| report.capabilities.clear()),
            &["reboot_not_allowed"],
        ),
        (3, |site| site.cluster.cordon(2, "fan"), &["reboot_return_to_cordoned"]),
        (3, |site| [1, 3].into_iter().for_each(|n| site.cluster.cordon(n, "fan")), &["reboot_vm_blocked"]),
        (
            3,
            |site| {
                let fixed = site.cluster.vm_with(SMALL_VM, Some(3), OnNoHost::Queue);
                site.cluster.placed_on(fixed);
                site.cluster.run(fixed);
            },
            &["reboot_vm_blocked"],
        ),
    ];
    for (row, (nodes, change, expected)) in table.iter().enumerate() {
        let mut site = Site::of(*nodes);
        change(&mut site);
        assert_eq!(site.obstacles(OPTIONS), *expected, "row {row}");
    }
}

#[test]
fn a_migration_that_works_in_only_one_direction_is_foreseen() {
    let mut site = Site::of(3);
    site.cluster.cordon(3, "fan");
    for (node, version) in [(1, "v56.0"), (2, "v55.0")] {
        let kind = holm_model::node::HypervisorKind::CloudHypervisor;
        let facts =
            holm_model::node::HypervisorFacts { kind, version: version.into(), reason: String::new() };
        site.cluster.report_with(node, |report| report.hypervisor = facts);
    }
    assert_eq!(site.obstacles(OPTIONS), ["reboot_return_failed"]);
    assert_eq!(site.obstacles(RebootOptions { return_vms: false, ..OPTIONS }), ["reboot_vm_blocked"]);
}

#[test]
fn a_problem_stops_the_run_at_once_or_at_the_time_limit() {
    use RebootStep::{Checking, Draining, Rebooting, Recovering, Requested, Returning};
    // The step, the problem, the seconds until the run stops, its reason, and whether node 2 stays in maintenance.
    let table: &[(RebootStep, Change, u64, &str, bool)] = &[
        (Checking, |site| site.cluster.set_up(3, false), 0, "voter `n3` is down", false),
        (Checking, |site| site.maintain(3, true), 0, "voter `n3` is in maintenance", false),
        (
            Checking,
            |site| site.facts.caught_up.retain(|node| node.0 != 3),
            60,
            "`n3` does not respond to the leader, or has not caught up",
            false,
        ),
        (Checking, |site| site.facts.voters.retain(|node| node.0 != 3), 60, "voters is changing", false),
        (Draining, |_| {}, 600, "VM `vm1` has not left", false),
        (Draining, |site| site.cluster.set_up(3, false), 0, "voter `n3` is down", false),
        (Draining, |site| site.cluster.set_up(2, false), 0, "node `n2` is down", false),
        (Draining, |site| site.maintain(2, false), 0, "ended or changed the maintenance", false),
        (Draining, |site| site.maintain(2, true), 0, "ended or changed the maintenance", true),
        (Draining, |site| (0..2).for_each(|_| site.fail_migration()), 0, "VM `vm1` cannot leave", false),
        (
            Draining,
            |site| {
                site.until_empty();
                site.facts.caught_up.retain(|node| node.0 != 3);
            },
            600,
            "`n3` does not respond to the leader, or has not caught up",
            false,
        ),
        (
            Draining,
            |site| {
                site.until_reserved();
                site.arrive(Arrival::GuestLost);
            },
            0,
            "`vm1` was restarted",
            false,
        ),
        (Requested, |_| {}, 60, "has not accepted", false),
        (Rebooting, |_| {}, 600, "still runs with its old boot id", true),
        (Rebooting, |site| site.cluster.set_up(2, false), 600, "has not come back", true),
        (Recovering, |site| site.facts.caught_up.retain(|node| node.0 != 2), 600, "has not caught up", true),
        (Recovering, |site| site.add_condition("NicDown"), 600, "new problem NicDown", true),
        (
            Recovering,
            |site| {
                site.cluster.report_with(2, |report| report.hypervisor.kind = HypervisorKind::CloudHypervisor)
            },
            600,
            "different hypervisor",
            true,
        ),
        (Returning, Site::fail_migration, 0, "cannot return to node `n2`: full", false),
        (Returning, Site::until_reserved, 600, "has not returned", false),
    ];
    for (step, change, after_s, reason, stays) in table {
        let mut site = Site::at(*step);
        change(&mut site);
        if *step == Recovering {
            site.decide(&Reboot);
            assert_eq!(site.turn().healthy_since, None, "{reason}");
        }
        if *after_s > 0 {
            site.cluster.now.0 += after_s * 1_000 - 1;
            assert!(!site.decide(&Reboot), "{reason}: {:?}", site.run());
            site.cluster.now.0 += 1;
        }
        site.decide(&Reboot);
        let Some(RebootResult::Failed { reason: found }) = site.run().end.as_ref().map(|end| &end.result)
        else {
            panic!("{reason}: {:?}", site.run());
        };
        assert!(found.worded().contains(reason), "{reason}: {}", found.worded());
        assert_eq!((site.turn().node, site.is_in_maintenance(2)), (NodeId(2), *stays), "{reason}");
    }
}

#[test]
fn a_cancelled_run_resumes_and_reboots_each_node_once() {
    use RebootStep::{Checking, Draining, Rebooting, Recovering, Requested, Returning};
    for step in [Checking, Draining, Requested, Rebooting, Recovering, Returning] {
        let mut site = Site::at(step);
        let run = site.run().began;
        site.cluster.done(Command::CancelReboot(CancelReboot { run }));
        assert_eq!(site.is_in_maintenance(2), matches!(step, Rebooting | Recovering), "{step:?}");
        if step == Rebooting {
            site.boot(2);
        }
        site.cluster.done(Command::ResumeReboot(ResumeReboot { run, options: OPTIONS }));
        site.finish();
        assert!(
            site.cluster.state.nodes.values().all(|node| node.past_boots.len() == 1 && node.enabled),
            "{step:?}"
        );
        assert_eq!(site.node_of_vm(), 2, "{step:?}");
    }
}

#[test]
fn silent_voter_postpones_the_reboot() {
    let mut site = Site::at(RebootStep::Requested);
    site.facts.silent_ms.insert(NodeId(3), 2_001);
    site.decide(&Reboot);
    assert!(!site.decide(&Reboot) && site.run().is_running());
    assert_eq!((site.turn().step, site.is_in_maintenance(2)), (RebootStep::Draining, true));
    site.facts.silent_ms.clear();
    site.finish();
}

#[test]
fn a_node_that_lost_its_vote_meanwhile_does_not_stop_the_run() {
    let mut site = Site::of(4);
    site.begin(OPTIONS);
    while site.run().turn.as_ref().is_none_or(|turn| turn.step != RebootStep::Rebooting) {
        site.proceed();
    }
    site.vote(&[1, 3, 4]);
    site.finish();
    assert_eq!(site.run().done, [2, 3, 4, 1].map(NodeId));
}

#[test]
fn the_drain_and_the_return_use_the_latest_pause_limit() {
    let limit = |site: &mut Site| {
        site.until_reserved();
        site.cluster.migration(site.vm).expect("it migrates").request.max_pause_ms
    };
    let mut site = Site::of(3);
    site.begin(RebootOptions { max_pause_ms: 30_000, ..OPTIONS });
    assert_eq!(limit(&mut site), 30_000);
    site.until_empty();
    assert_eq!((limit(&mut site), site.turn().step), (30_000, RebootStep::Returning));
    site.fail_migration();
    site.decide(&Reboot);
    site.resume(RebootOptions { max_pause_ms: 60_000, ..OPTIONS });
    assert_eq!(limit(&mut site), 60_000);
}

#[test]
fn a_run_continues_without_the_return_that_failed() {
    let mut site = Site::at(RebootStep::Returning);
    site.fail_migration();
    site.decide(&Reboot);
    site.resume(RebootOptions { return_vms: false, ..OPTIONS });
    site.decide(&Reboot);
    assert_eq!(site.run().done, [NodeId(2)]);
    assert_ne!(site.node_of_vm(), 2);
    site.finish();
}

#[test]
fn an_accepted_request_outlasts_a_cancellation() {
    use RebootStep::{Checking, Rebooting, Recovering};
    // What happens after the cancellation, and the step in which the run resumes.
    let table: &[(Change, RebootStep)] = &[
        (|_| {}, Rebooting),
        (|site| site.cluster.set_up(2, false), Rebooting),
        (|site| site.cluster.now.0 += 599_999, Rebooting),
        (|site| site.cluster.now.0 += 600_000, Checking),
        (Site::fail_command, Checking),
        (|site| site.boot(2), Recovering),
    ];
    for (row, (change, step)) in table.iter().enumerate() {
        let mut site = Site::at(Rebooting);
        let accepted = site.turn();
        site.cancel();
        change(&mut site);
        let refusal = (*step == Rebooting).then_some("reboot_still_expected");
        let off =
            SetNodeMaintenance { node: NodeId(2), on: false, reason: None, drain: None, expected: None };
        assert_eq!(site.refusal_of(Command::SetNodeMaintenance(off)).as_deref(), refusal, "row {row}");
        if refusal.is_none() {
            site.maintain(2, false);
        }
        assert_eq!(site.refusal_of_new_run().as_deref(), refusal, "row {row}");
        site.resume(OPTIONS);
        assert_eq!((site.turn().step, site.turn() == accepted), (*step, *step == Rebooting), "row {row}");
        assert!(obstacles_to_resuming(&site.cluster.state, site.run()).is_empty(), "row {row}");
    }
}

#[test]
fn a_request_is_repeated_after_its_command_failed() {
    let mut site = Site::at(RebootStep::Rebooting);
    site.fail_command();
    site.resume(OPTIONS);
    assert_eq!((site.turn().step, site.turn().has_command_failed), (RebootStep::Checking, false));
    site.finish();
}

#[test]
fn running_vm_with_a_screen_is_named_before_any_node_reboots() {
    let mut site = Site::of(3);
    site.cluster.running_on(3, |cluster| cluster.create(SMALL_VM, |vm| vm.has_screen = true));
    let found = obstacles(&site.cluster.state, &[1, 2, 3].map(NodeId), OPTIONS);
    assert_eq!(found.iter().map(code).collect::<Vec<_>>(), ["reboot_vm_blocked"]);
    assert!(found[0].worded().contains("screen"), "{found:?}");
}
