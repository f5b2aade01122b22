//! Causes each kind of problem, and follows its headline through the check, a webhook and an email, and then to its end.

mod site;

use std::collections::BTreeSet;

use self::site::Step::{Certificate, Holm, InCell, Kill, KillInCell, Settings, Shell, Start, Try, Ups};
use self::site::{Case, Site};

const HOST: &[Case] = &[
    Case {
        cause: &[Shell(r#"echo "echo '{\"smart_status\":{\"passed\":false}}'" > n1/smartctl"#)],
        problems: &[("disk-failing", "node n1 has a failing disk", true)],
        cure: &[Shell("rm n1/smartctl")],
    },
    Case {
        cause: &[Shell(
            r#"echo "echo '{\"nvme_smart_health_information_log\":{\"critical_warning\":0,\"percentage_used\":100}}'" > n1/smartctl"#,
        )],
        problems: &[("disk-worn", "node n1 has a worn disk", false)],
        cure: &[Shell("rm n1/smartctl")],
    },
    Case {
        cause: &[Holm("alert policy set --disk-percent 1")],
        problems: &[("disk-filling", "node n1 is low on disk space", false)],
        cure: &[Holm("alert policy set --disk-percent 100")],
    },
    Case {
        cause: &[Shell("mv n1/vms n1/away; mkdir n1/vms")],
        problems: &[("node-unusable", "node n1 has a fault", true)],
        cure: &[Shell("rm -r n1/vms; mv n1/away n1/vms")],
    },
    Case {
        cause: &[Shell(
            "mkdir -p n1/vms/volumes; echo data > n1/vms/volumes/01900000-0000-7000-8000-000000000001.img",
        )],
        problems: &[
            ("disk-unrecorded", "node n1 has disks that differ from their records", true),
            ("node-degraded", "node n1 needs attention", true),
        ],
        cure: &[Shell("rm n1/vms/volumes/*.img")],
    },
];

const VMS: &[Case] = &[
    Case {
        cause: &[
            Holm("vm create pos --image debian --memory 64M --disk 1G"),
            Shell("mv n1/vms n1/away; mkdir n1/vms"),
        ],
        problems: &[
            ("node-unusable", "node n1 has a fault", true),
            ("vm-impaired", "VM pos has lost its storage or a network", true),
        ],
        cure: &[Shell("rm -r n1/vms; mv n1/away n1/vms"), Holm("vm delete pos")],
    },
    Case {
        cause: &[
            Holm("alert target create broken --webhook REFUSING"),
            Try("vm create lost --image debian --memory 64M --selector rack=none --on-no-host fail"),
        ],
        problems: &[
            ("vm-failed", "VM lost has failed", true),
            ("alerts-failing", "cluster dev cannot deliver alerts", true),
        ],
        cure: &[Holm("vm delete lost"), Holm("alert target delete broken")],
    },
    Case {
        cause: &[
            Holm("vm create db --image debian --memory 64M --disk 1G"),
            Holm("alert policy set --backup-max-age 1s"),
        ],
        problems: &[("backup-too-old", "VM db needs a backup", false)],
        cure: &[Holm("alert policy set --backup-max-age 1h")],
    },
    Case {
        cause: &[
            Holm("snapshot create db old"),
            Shell("cd n1/vms/*/snapshots; id=$(ls); rm -r $id; touch $id"),
            Holm("snapshot delete db old --no-wait"),
        ],
        problems: &[("task-failing", "node n1 has a failing background task", true)],
        cure: &[Shell("rm n1/vms/*/snapshots/*")],
    },
    Case {
        cause: &[
            Holm("backup repository create nas @/nas"),
            Holm("backup create db"),
            Holm("vm set db --metadata drill-expect=READY --metadata drill-timeout=1s"),
            Try("backup drill db"),
            Shell("mv nas away"),
            Try("backup create db"),
            Try("backup check"),
        ],
        problems: &[
            ("drill-failed", "VM db has failed its restore drill", true),
            ("backup-failed", "repository nas has a failed backup", true),
            ("backup-check-failed", "repository nas has failed its check", true),
        ],
        cure: &[
            Shell("mv away nas"),
            Holm("vm set db --tag no-drill"),
            Holm("backup create db"),
            Holm("backup check"),
        ],
    },
    Case {
        cause: &[Holm("vm set db --readiness agent,timeout=1s")],
        problems: &[("vm-not-ready", "VM db is not ready", true)],
        cure: &[Holm("vm set db --readiness none")],
    },
    Case {
        cause: &[Holm("snapshot schedule db --every 1d --keep 3"), Shell("rm n1/vms/*/root.img")],
        problems: &[
            ("disk-missing", "VM db is missing a disk", true),
            ("snapshots-failing", "VM db gets no snapshots", true),
        ],
        cure: &[Holm("vm rebuild db --image debian")],
    },
];

const CELLS: &[Case] = &[
    Case {
        cause: &[InCell("alert policy set --disk-percent 1")],
        problems: &[("cell-warning", "cell berlin reports warnings", false)],
        cure: &[InCell("alert policy set --disk-percent 100")],
    },
    Case {
        cause: &[InCell("vm create far --image debian --memory 64M --selector rack=none --no-wait")],
        problems: &[("cell-unhealthy", "cell berlin reports problems", true)],
        cure: &[InCell("vm delete far")],
    },
    Case {
        cause: &[
            Shell(
                "echo '{version: 1, name: shop, images: [debian], vms: [{name: big, image: debian, memory: 512G, disk: 1G}]}' >site.yaml",
            ),
            Holm("rollout start -f @/site.yaml --ignore-plan"),
        ],
        problems: &[("rollout-failed", "cell berlin has a failed rollout", true)],
        cure: &[Holm("rollout resume --skip-failed")],
    },
    Case {
        cause: &[Try("vm create huge --image debian --memory 900G --cell berlin --on-no-host fail")],
        problems: &[("vm-failed", "VM huge has failed", true)],
        cure: &[Holm("vm delete huge")],
    },
    Case {
        cause: &[InCell("dev down --keep")],
        problems: &[("cell-down", "cell berlin is unreachable", true)],
        cure: &[InCell("dev up")],
    },
];

const NODES: &[Case] = &[
    Case {
        cause: &[
            Holm("cluster policy set --lease-ttl 9s --margin 2s"),
            Holm("node label n3 rack=a"),
            Holm(
                "vm create till --image debian --memory 64M --availability failover --disk-loss recreate --selector rack=a",
            ),
            Kill(3),
        ],
        problems: &[
            ("node-down", "node n3 is down", true),
            ("vm-failed-over", "VM till is failing over", false),
            ("vm-stuck", "VM till is stuck", true),
        ],
        cure: &[Start],
    },
    Case {
        cause: &[Holm("vm stop till --force"), Kill(2), Kill(3)],
        problems: &[("no-quorum", "node n1 has no quorum", true)],
        cure: &[Start],
    },
    Case {
        cause: &[Holm("node remove n2")],
        problems: &[("failover-impaired", "VM till cannot fail over", true)],
        cure: &[Holm("vm delete till")],
    },
];

const POWER: &[Case] = &[
    Case {
        cause: &[Settings("[ups]\nname = 'otherUPS'\ncycle_command = 'upscmd -p secret'")],
        problems: &[
            ("ups-unreadable", "node n1 cannot read its UPS", true),
            ("power-at-risk", "cluster dev is not prepared for a power failure", false),
        ],
        cure: &[Settings("[ups]\nname = 'UPS'")],
    },
    Case {
        cause: &[Ups("OL RB")],
        problems: &[("ups-battery-worn", "node n1 needs a new UPS battery", true)],
        cure: &[Ups("OL")],
    },
    // A low battery does not wait for the policy.
    Case {
        cause: &[Holm("alert policy set --delay 1h --group 1h"), Ups("OB LB")],
        problems: &[("on-battery", "node n1 has lost mains power", true)],
        cure: &[Ups("OL"), Holm("alert policy set --delay 0 --group 0")],
    },
];

const SET_WEB_NAME: &str = "access web set localhost --certificate @/web.pem --port 18445";
const WEB: &[Case] = &[
    Case {
        cause: &[Certificate(86_400), Holm(SET_WEB_NAME)],
        problems: &[("certificate-expiring", "cluster dev has a web certificate that expires soon", false)],
        cure: &[Certificate(90 * 86_400), Holm(SET_WEB_NAME)],
    },
    Case {
        cause: &[Certificate(5), Holm(SET_WEB_NAME)],
        problems: &[("certificate-expired", "cluster dev has an expired web certificate", true)],
        cure: &[Certificate(90 * 86_400), Holm(SET_WEB_NAME)],
    },
    Case {
        cause: &[Try("access web set localhost --certificate @/web.pem --port TAKEN")],
        problems: &[("web-unavailable", "node n1 cannot serve the web page", false)],
        cure: &[Holm("access web remove")],
    },
];

#[test]
#[ignore = "slow: waits for timers or retries"]
fn problems_of_the_web_name() {
    Site::new("problems of the web name", 1).inspect(|site| site.follow(WEB));
}

#[test]
fn every_kind_has_a_case() {
    let cases = [HOST, VMS, CELLS, NODES, POWER, WEB].into_iter().flatten();
    let covered: BTreeSet<_> = cases.flat_map(|case| case.problems).map(|problem| problem.0).collect();
    let all = holm_api::check::AlertKind::ALL.iter().map(|kind| kind.as_str());
    // The first needs DRBD, so the lab's proof `no-kvm` has its case. The second needs a restored top. The third needs a
    // service manager, so `hosts::upgrades` has its case.
    // Only a cell has `rollout-disk-lost`, so `sites::holds` has its case. `sites::people` has the next one.
    // The next three need disks and networks of their own. `addresses::lines` and the small sites of `partial` have them.
    let elsewhere = [
        "vm-unprotected",
        "cell-ahead",
        "upgrade-failed",
        "rollout-disk-lost",
        "cell-ignores-tokens",
        "writes-stalled",
        "cell-node-fault",
        "vm-lan-mismatch",
        // `hosts::updates` has these.
        "host-update-failed",
        "security-updates-due",
        "updates-unknown",
        // Simulated nodes do not report it, so the model's tests have its case.
        "lvm-unfiltered",
        // These need a provider or a log server, which the tests of the daemon have.
        "sign-ins-failing",
        "audit-export-failing",
        // `usb` has its case.
        "vm-usb-unavailable",
        // `limits` has its case.
        "vm-long-pause",
        // `trash_space` has its case.
        "trash-evicted",
        // `networks::isolation` and the model's tests have these.
        "network-not-isolated",
        "network-unencrypted",
        // `dev::local_accounts` has its case.
        "cluster-open",
        // `hosts::hypervisors` has these.
        "vm-hypervisor-faulty",
        "hypervisor-outdated",
        // It needs systemd and apt, so the lab's proof `host-files` has its case.
        "release-incomplete",
    ];
    assert_eq!(Vec::from_iter(all.filter(|kind| !covered.contains(kind))), elsewhere);
}

#[test]
fn problems_of_a_host() {
    Site::new("problems of a host", 1).inspect(|site| site.follow(HOST));
}

#[test]
fn problems_of_vms_and_backups() {
    Site::new("problems of VMs", 1).inspect(|site| site.follow(VMS));
}

#[test]
fn problems_of_cells() {
    Site::new("problems of cells", 1).and_then(Site::with_cell).inspect(|site| site.follow(CELLS));
}

#[test]
fn firing_alert_hides_no_new_problem_of_a_cell() {
    let Some(site) = Site::new("new problems of a cell", 1).and_then(Site::with_cell) else { return };
    for (line, kind, words) in [
        ("alert policy set --disk-percent 1 --backup-max-age 1s", "cell-warning", "n1 is low on disk space"),
        ("vm create db --image debian --memory 64M", "cell-warning", "VM db needs a backup"),
        (
            "vm create a --image debian --memory 64M --selector x=y --no-wait",
            "cell-unhealthy",
            "VM a is stuck",
        ),
        (
            "vm create b --image debian --memory 64M --selector x=y --no-wait",
            "cell-unhealthy",
            "VM b is stuck",
        ),
    ] {
        site.perform(&[InCell(line)]);
        crate::lost_disks::until(words, || {
            site.hook.alerts(kind).iter().any(|it| it.message.contains(words))
        });
    }
    assert!(site.hook.alerts("cell-warning").iter().all(|it| it.resolution.is_none()));
    assert_eq!(site.cluster.good("alert list").matches("cell-warning").count(), 1);
}

#[test]
fn top_learns_that_a_failover_in_its_cell_recreated_a_disk() {
    let Some(site) = Site::new("a failover in a cell", 1).and_then(|it| it.with_cell_of(3)) else { return };
    site.perform(&[
        InCell("cluster policy set --lease-ttl 9s --margin 2s"),
        InCell("node label n3 rack=a"),
        InCell("vm create till --image debian --memory 64M --disk 1G --availability failover --disk-loss recreate --selector rack=a"),
        KillInCell(3),
    ]);
    holm_testing::until("the alert", std::time::Duration::from_secs(120), || {
        site.hook.alerts("cell-warning").iter().any(|it| it.message.contains("disk is recreated"))
    });
}

#[test]
fn problems_of_nodes() {
    Site::new("problems of nodes", 3).inspect(|site| site.follow(NODES));
}

#[test]
fn problems_of_the_power() {
    Site::new("problems of the power", 1).and_then(Site::with_ups).inspect(|site| site.follow(POWER));
}

#[test]
fn node_that_is_off_for_maintenance_is_only_a_note() {
    let Some(site) = Site::new("a node in maintenance", 3) else { return };
    site.perform(&[Holm("node maintenance n3 on"), Kill(3)]);
    site.until_listed(("node-down", "node n3 is down", false));
    site.cluster.dev.check();
}
