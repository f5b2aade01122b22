//! The cluster's side of an update: no turn before the downloads, and no next turn before the proof.

use holm_model::command::{BeginReboot, RebootReport, ReportReboot};
use holm_model::host_software::HostSoftware;
use holm_model::host_update::{UpdateOrder, UpdateReport, UpdateStage, UpdateWork};
use holm_model::rolling_reboot::{RebootOptions, RebootStep};
use holm_model::{Command, NodeId};
use holm_sched::controllers::Reboot;

use super::{OPTIONS, Site};

impl Site {
    fn tell(&mut self, node: u64, report: UpdateReport) {
        let report = RebootReport::Update { id: Default::default(), report: report.into() };
        let (node, boot_id, incarnation) = (NodeId(node), Default::default(), Default::default());
        self.cluster.done(Command::ReportReboot(ReportReboot { node, boot_id, incarnation, report }));
    }

    /// Node 2 has accepted its turn.
    fn installing() -> Self {
        let mut site = Self::of(3);
        let host = HostSoftware { is_enabled: true, ..HostSoftware::default() };
        (1..=3).for_each(|n| site.cluster.report_with(n, |it| it.software = Some(host.clone().into())));
        let (nodes, update) = ([1, 2, 3].map(NodeId).into(), Some(UpdateOrder::default().into()));
        site.cluster.done(Command::BeginReboot(BeginReboot { nodes, options: OPTIONS, update }));
        for node in 1..=3 {
            assert!(!site.decide(&Reboot), "a node is still downloading");
            let work = UpdateWork { needs_turn: true, ..UpdateWork::default() };
            site.tell(node, UpdateReport::Prepared { work, versions: Default::default() });
        }
        while site.run().turn.as_ref().is_none_or(|turn| turn.step != RebootStep::Rebooting) {
            site.proceed();
        }
        site
    }

    /// The guest has returned to node 2.
    fn on_trial() -> Self {
        let mut site = Self::installing();
        site.boot(2);
        site.tell(2, UpdateReport::Booted { is_on_trial: true });
        while site.node_of_vm() != 2 {
            site.proceed();
        }
        site
    }
}

#[test]
fn power_cut_in_the_installation_returns_no_guest() {
    let mut site = Site::installing();
    site.boot(2);
    assert!(!site.decide(&Reboot) && site.is_in_maintenance(2));
}

#[test]
fn next_node_waits_until_the_kernel_is_permanent() {
    let mut site = Site::on_trial();
    while site.decide(&Reboot) {}
    assert_eq!((site.turn().node, site.run().stage(NodeId(2))), (NodeId(2), Some(UpdateStage::Approved)));
    site.tell(2, UpdateReport::Passed);
    site.proceed();
    assert_eq!(site.turn().node, NodeId(3));
}

#[test]
fn guests_leave_a_rejected_kernel_before_its_host_reboots() {
    let by_host: fn(&mut Site) = |site| site.tell(2, UpdateReport::Rejected("no top".into()));
    let by_leader: fn(&mut Site) = |site| {
        site.add_condition("NicDown");
        site.cluster.now.0 += 600_000;
        site.proceed();
    };
    let by_user: fn(&mut Site) = |site| {
        site.cancel();
        assert!(site.refusal_of_new_run().is_some());
        site.tell(2, UpdateReport::Rejected("cancelled".into()));
    };
    for reject in [by_host, by_leader, by_user] {
        let mut site = Site::on_trial();
        reject(&mut site);
        assert_eq!(site.run().stage(NodeId(2)), Some(UpdateStage::Rejected));
        site.until_empty();
        assert!(site.refusal_of_new_run().is_some() && site.is_in_maintenance(2));
        site.tell(2, UpdateReport::Failed("returned".into()));
        assert!(site.decide(&Reboot) && !site.is_in_maintenance(2) && !site.run().is_running());
        assert_eq!(site.run().pending.len(), 2);
    }
}

#[test]
fn small_site_needs_permission_and_all_its_nodes() {
    let (mut site, options) = (Site::of(2), RebootOptions { allows_restart: true, ..OPTIONS });
    assert_eq!(site.obstacles(OPTIONS), ["reboot_loses_quorum"; 2]);
    assert_eq!(site.obstacles(options), [""; 0]);
    site.cluster.set_up(1, false);
    assert_eq!(site.obstacles(options), ["reboot_voter_down", "reboot_node_down"]);
}

#[test]
fn slow_installation_keeps_the_guests_away() {
    let mut site = Site::installing();
    site.cluster.now.0 += 600_000;
    while site.decide(&Reboot) {}
    assert!(!site.run().is_running() && site.is_in_maintenance(2));
    site.cluster.now.0 += 3_600_000;
    assert!(site.decide(&Reboot) && !site.is_in_maintenance(2));
}

#[test]
fn recovered_state_drains_no_host_that_has_passed() {
    let mut site = Site::on_trial();
    holm_model::begin_generation(
        &mut site.cluster.state,
        site.cluster.now,
        &"a backup".into(),
        false,
        &Default::default(),
    );
    assert!(!site.is_in_maintenance(2));
    assert_eq!(
        site.run().stage_after(NodeId(2), Default::default(), &UpdateReport::Passed),
        Some(UpdateStage::Passed)
    );
}
