//! A cluster of three nodes in an upgrade. Node 1 leads, and the controller runs after every change.

use holm_model::alert::AlertKind;
use holm_model::alerts::{Readings, verdicts};
use holm_model::command::{ChangeUpgrade, UpgradeReport, UpgradeStep};
use holm_model::upgrade::{NodeStage, RELEASE, Upgrade, UpgradeOptions, UpgradeOrder};
use holm_model::workflow::{Ending, Task};
use holm_model::{Command, Message, NodeId, Reason, Reply};
use holm_sched::controllers::ReleaseUpgrade;
use holm_sched::{Controller, Facts};
use uuid::Uuid;

use crate::cluster::{Cluster, MEDIUM};

const ID: Uuid = Uuid::from_u128(7);
const NEW_RELEASE: &str = "0.2.0";
/// A turn may take 100 seconds, and its freeze lasts 205.
const OPTIONS: UpgradeOptions = UpgradeOptions {
    timeout_s: 60,
    settle_s: 10,
    soak_s: 300,
    allows_downgrade: false,
    keeps_version: false,
};

pub struct Site {
    pub cluster: Cluster,
    pub facts: Facts,
}

pub fn change(step: UpgradeStep) -> Command {
    Command::ChangeUpgrade(ChangeUpgrade { id: ID, step })
}

pub fn code(message: &Message) -> String {
    message.as_coded().expect("the message has a code").code().to_owned()
}

impl Site {
    pub fn staging() -> Self {
        let mut cluster = Cluster::of(&[MEDIUM; 3]);
        let order = UpgradeOrder {
            release: NEW_RELEASE.into(),
            image: cluster.image(2, &[]),
            options: OPTIONS,
            ticket: None,
            window: None,
            is_held: false,
        };
        let facts = Facts { caught_up: (1..=3).map(NodeId).collect(), ..Facts::default() };
        let mut site = Self { cluster, facts };
        site.step(UpgradeStep::Begin(Box::new(order)));
        site
    }

    /// The turn of node 2 has just begun.
    pub fn trying() -> Self {
        let mut site = Self::staging();
        site.stage_all();
        site
    }

    pub fn soaking() -> Self {
        let mut site = Self::trying();
        for node in [2, 3, 1] {
            site.pass(node);
        }
        site
    }

    /// Advances the cluster's clock, and runs the controller until it has no further decision.
    pub fn wait(&mut self, seconds: u64) {
        self.cluster.now.0 += seconds * 1_000;
        self.facts.now = self.cluster.now;
        for _ in 0..10 {
            let commands = ReleaseUpgrade.decide(&self.cluster.state, &self.facts);
            if commands.is_empty() {
                return;
            }
            self.cluster.carry_out(commands);
        }
        panic!("the controller does not stop deciding: {:?}", self.run());
    }

    pub fn step(&mut self, step: UpgradeStep) {
        self.cluster.done(change(step));
        self.wait(0);
    }

    pub fn report(&mut self, node: u64, report: UpgradeReport) {
        self.step(UpgradeStep::Report { node: NodeId(node), report });
    }

    pub fn stage_all(&mut self) {
        (1..=3).for_each(|node| self.report(node, UpgradeReport::Staged));
    }

    pub fn start_release(&mut self, node: u64) {
        self.cluster
            .report_with(node, |report| drop(report.capabilities.insert(RELEASE.into(), NEW_RELEASE.into())));
        self.report(node, UpgradeReport::Ready);
    }

    pub fn pass(&mut self, node: u64) {
        self.start_release(node);
        self.wait(OPTIONS.settle_s.into());
    }

    pub fn return_to_old_release(&mut self, node: u64) {
        self.cluster.report_with(node, |report| drop(report.capabilities.remove(RELEASE)));
        self.report(node, UpgradeReport::Undone(String::new()));
    }

    /// The code with which the command is refused.
    pub fn refusal_of(&mut self, command: Command) -> String {
        match self.cluster.apply(command) {
            Reply::Rejected(Reason::WrongState { message }) => code(&message),
            other => panic!("{other:?}"),
        }
    }

    pub fn run(&self) -> &Upgrade {
        self.cluster.state.upgrade.as_deref().expect("the upgrade has begun")
    }

    pub fn turn(&self) -> Option<u64> {
        self.run().turn.map(|node| node.0)
    }

    pub fn stages(&self) -> [NodeStage; 3] {
        [1, 2, 3].map(|node| self.run().stage(NodeId(node)))
    }

    pub fn freeze_left_s(&self) -> Option<u64> {
        let freeze = self.cluster.state.freeze.as_ref().filter(|freeze| !freeze.over)?;
        Some(freeze.for_ms.saturating_sub(self.cluster.now.since_ms(freeze.since)) / 1_000)
    }

    pub fn has_alert(&self) -> bool {
        let readings = Readings { now: self.cluster.now, ..Readings::default() };
        verdicts(&self.cluster.state, &readings)
            .iter()
            .any(|((kind, _), _)| *kind == AlertKind::UpgradeFailed)
    }

    /// The result of the upgrade's workflow.
    pub fn ending(&self) -> Option<Ending> {
        let workflow = self.cluster.state.workflows.all().find(|it| it.task == Task::Upgrade(ID));
        workflow.expect("the upgrade has a workflow").end.clone().map(|(_, ending)| ending)
    }

    /// The code of the failure with which the upgrade has ended.
    pub fn failure(&self) -> String {
        match self.ending() {
            Some(Ending::Failed(reason)) => code(&reason),
            other => panic!("{other:?}"),
        }
    }
}
