//! The choice of a cell for a VM, and what is then to be done there.

use std::collections::{BTreeMap, BTreeSet};

use holm_model::alert::AlertKind;
use holm_model::cell::{Amounts, CellSummary, ZoneRoom};
use holm_model::cell_vm::{Demands, MovePhase};
use holm_model::command::TopLinkChange;
use holm_model::command::*;
use holm_model::flavor::Size;
use holm_model::line::{RecoveryGrant, Roster};
use holm_model::secret::Digest;
use holm_model::vm::VmStatus;
use holm_model::*;
use holm_sched::cells::{ASK_AGAIN_MS, CellTask, drain_waits_for, judge, pending_tasks};
use holm_sched::controllers::Cells;
use holm_sched::{Controller, Facts, cell_summary};
use holm_wording::Worded;
use uuid::Uuid;

use crate::cluster::{Cluster, MEDIUM};
use crate::fitness::problem;

pub const BERLIN: ClusterId = ClusterId(Uuid::from_u128(10));
const HAMBURG: ClusterId = ClusterId(Uuid::from_u128(11));
const TOKEN: JoinTokenId = JoinTokenId(Uuid::from_u128(9));
const VM: VmId = VmId(Uuid::from_u128(100));

fn room(memory_mib: u64) -> Amounts {
    Amounts { vcpus: 4, memory_mib, disk_gib: 10 }
}

pub fn report(cluster: &Cluster, cell: ClusterId, free: u64, largest: u64) -> ReportCell {
    let zone = ZoneRoom { free: room(free), largest: room(largest) };
    ReportCell {
        common: None,
        leadership: cluster.leadership(),
        cell,
        up: true,
        summary: Some(CellSummary {
            backups: None,
            problems: None,
            hosts: None,
            version: None,
            interval_s: None,
            roster: None,
            software: None,
            repository: None,
            newest_volumes: Vec::new(),
            nodes: 2,
            nodes_up: 2,
            zones: BTreeMap::from([("bow".into(), zone)]),
            traits: BTreeSet::from(["CUSTOM_FAST".into()]),
            images: BTreeSet::new(),
        }),
        known: Revision(5),
        vms: Vec::new(),
        gone: Vec::new(),
    }
}

/// A top with two cells: berlin has 1,000 MiB free, 600 of them on one node; hamburg 800, all on one.
pub fn top() -> Cluster {
    let mut cluster = Cluster::of(&[MEDIUM]);
    cluster.done(Command::CreateJoinToken(CreateJoinToken {
        id: TOKEN,
        secret: Digest([1; 32]),
        ttl_ms: 1_000_000,
        uses: 2,
        replaces: None,
        for_cells: true,
    }));
    for (cell, name, free, largest) in [(BERLIN, "berlin", 1_000, 600), (HAMBURG, "hamburg", 800, 800)] {
        let secret = Digest([cell.0.as_u128() as u8; 32]);
        cluster.done(Command::AddCell(AddCell { token: TOKEN, cell, name: name.into(), secret }));
        let report = report(&cluster, cell, free, largest);
        cluster.done(Command::ReportCell(report));
    }
    for (cell, free, largest) in [(BERLIN, 1_000, 600), (HAMBURG, 800, 800)] {
        assert_eq!(pending_tasks(&cluster.state, cell).collect::<Vec<_>>(), [CellTask::Share]);
        let common = Some(cluster.state.common_as_of());
        let report = ReportCell { common, ..report(&cluster, cell, free, largest) };
        cluster.done(Command::ReportCell(report));
    }
    cluster
}

fn request(cluster: &mut Cluster, id: VmId, memory_mib: u64, demands: Demands) {
    let vm = NewCellVm {
        is_name_per_cell: false,
        id,
        name: format!("vm{}", id.0.as_u128()),
        size: Size { vcpus: 1, memory_mib, disk_gib: 0 },
        flavor: String::new(),
        image: "guest".into(),
        body: "{}".into(),
        demands,
        metadata: Default::default(),
    };
    cluster.done(Command::CreateCellVms(CreateCellVms { vms: vec![vm] }));
}

fn decide(cluster: &mut Cluster) {
    let facts = Facts { now: cluster.now, ..Facts::default() };
    for command in Cells.decide(&cluster.state, &facts) {
        cluster.done(command);
    }
    assert_eq!(Cells.decide(&cluster.state, &facts), [], "it comes to rest");
}

fn cell_of(cluster: &Cluster, vm: VmId) -> Option<ClusterId> {
    cluster.state.cells.vms().get(&vm).expect("the VM is known").cell
}

fn fault(cluster: &Cluster, vm: VmId) -> String {
    let vm = cluster.state.cells.vms().get(&vm).expect("the VM is known");
    vm.fault.as_ref().map_or_else(String::new, |fault| fault.worded())
}

#[test]
fn vm_goes_to_the_cell_with_most_free_memory_that_meets_its_demands() {
    let only = |cell| Demands { cell: Some(cell), ..Demands::default() };
    let zone = |zone: &str| Demands { zone: Some(zone.into()), ..Demands::default() };
    let fast = |name: &str| Demands { traits: vec![name.into()], ..Demands::default() };
    for (memory_mib, demands, expected, why) in [
        (100, Demands::default(), Some(BERLIN), ""),
        (700, Demands::default(), Some(HAMBURG), ""),
        (100, only(HAMBURG), Some(HAMBURG), ""),
        (100, fast("CUSTOM_FAST"), Some(BERLIN), ""),
        (
            700,
            only(BERLIN),
            None,
            "berlin: its node with the most free memory has 4 vCPUs, 600 MiB of memory and 10 GiB of disk free",
        ),
        (
            100,
            zone("stern"),
            None,
            "berlin: no node in zone stern accepts new VMs; hamburg: no node in zone stern accepts new VMs",
        ),
        (
            100,
            fast("CUSTOM_QUIET"),
            None,
            "berlin: no node has the trait CUSTOM_QUIET; hamburg: no node has the trait CUSTOM_QUIET",
        ),
    ] {
        let mut cluster = top();
        request(&mut cluster, VM, memory_mib, demands.clone());
        decide(&mut cluster);
        assert_eq!(cell_of(&cluster, VM), expected, "{memory_mib} MiB, {demands:?}");
        let why = if why.is_empty() { String::new() } else { format!("no cell accepts the VM: {why}") };
        assert_eq!(fault(&cluster, VM), why);
    }
}

#[test]
fn promised_room_is_not_given_twice() {
    let mut cluster = top();
    let vms: Vec<VmId> = (200..205).map(|n| VmId(Uuid::from_u128(n))).collect();
    for vm in &vms {
        request(&mut cluster, *vm, 400, Demands::default());
    }
    decide(&mut cluster);
    let chosen: Vec<_> = vms.iter().map(|vm| cell_of(&cluster, *vm)).collect();
    assert_eq!(chosen, [Some(BERLIN), Some(HAMBURG), Some(BERLIN), Some(HAMBURG), None]);
    let full = "its free capacity is reserved for VMs on their way there";
    assert_eq!(fault(&cluster, vms[4]), format!("no cell accepts the VM: berlin: {full}; hamburg: {full}"));
}

#[test]
fn cell_that_refused_is_asked_again_after_the_others_and_a_pause() {
    let mut cluster = top();
    request(&mut cluster, VM, 100, Demands::default());
    decide(&mut cluster);
    assert_eq!(pending_tasks(&cluster.state, BERLIN).collect::<Vec<_>>(), [CellTask::HandOver(VM)]);
    for (refuses, then) in [(BERLIN, Some(HAMBURG)), (HAMBURG, None)] {
        let (leadership, message) = (cluster.leadership(), "no host".into());
        cluster.done(Command::RefuseCellVm(RefuseCellVm { leadership, vm: VM, cell: refuses, message }));
        decide(&mut cluster);
        assert_eq!(cell_of(&cluster, VM), then);
    }
    assert_eq!(fault(&cluster, VM), "no cell accepts the VM: berlin: no host; hamburg: no host");
    let verdicts: Vec<_> = judge(&cluster.state, &cluster.state.cells.vms()[&VM], cluster.now)
        .map(|(cell, verdict)| (cell.name.clone(), verdict.map_err(|refusal| refusal.by)))
        .collect();
    assert_eq!(verdicts, [("berlin".to_owned(), Err("Cell")), ("hamburg".to_owned(), Err("Cell"))]);
    cluster.now = cluster.now.after_ms(ASK_AGAIN_MS);
    decide(&mut cluster);
    assert_eq!(cell_of(&cluster, VM), Some(BERLIN));
}

#[test]
fn vm_that_no_cell_takes_becomes_an_error_at_once_or_after_the_build_time_out() {
    for (fail, waits_ms) in [(true, 0), (false, 600_000)] {
        let mut cluster = top();
        let command = |cell| {
            Command::SetCellEnabled(SetCellEnabled { drain: false, cell, enabled: false, expected: None })
        };
        for cell in [BERLIN, HAMBURG] {
            cluster.done(command(cell));
        }
        request(&mut cluster, VM, 100, Demands { fail, ..Demands::default() });
        if !fail {
            decide(&mut cluster);
            assert_eq!(cluster.state.cells.vms()[&VM].status, VmStatus::Build);
            assert!(problem(&cluster, AlertKind::VmStuck).unwrap().contains("no cell accepts the VM"));
        }
        cluster.now = cluster.now.after_ms(waits_ms);
        decide(&mut cluster);
        assert_eq!(cluster.state.cells.vms()[&VM].status, VmStatus::Error);
        assert!(problem(&cluster, AlertKind::VmFailed).unwrap().contains("no cell accepts the VM"));
        assert_eq!(
            fault(&cluster, VM),
            "no cell accepts the VM: berlin: the cell is disabled; hamburg: the cell is disabled"
        );
    }
}

#[test]
fn moved_clock_neither_ends_nor_prolongs_the_wait_for_a_cell() {
    for by_ms in [3_600_000, -500_000] {
        let mut cluster = top();
        let too_large = VmId(Uuid::from_u128(101));
        request(&mut cluster, too_large, 10_000, Demands::default());
        request(&mut cluster, VM, 100, Demands { cell: Some(BERLIN), ..Demands::default() });
        decide(&mut cluster);
        let (leadership, message) = (cluster.leadership(), "no host".into());
        cluster.done(Command::RefuseCellVm(RefuseCellVm { leadership, vm: VM, cell: BERLIN, message }));
        cluster.done(Command::SetClock(SetClock { leadership, by_ms }));
        let since = Timestamp(cluster.now.0.saturating_add_signed(by_ms));
        for (waited_ms, cell, status) in [
            (ASK_AGAIN_MS - 1, None, VmStatus::Build),
            (ASK_AGAIN_MS, Some(BERLIN), VmStatus::Build),
            (599_999, Some(BERLIN), VmStatus::Build),
            (600_000, Some(BERLIN), VmStatus::Error),
        ] {
            cluster.now = since.after_ms(waited_ms);
            decide(&mut cluster);
            let found = (cell_of(&cluster, VM), cluster.state.cells.vms()[&too_large].status);
            assert_eq!(found, (cell, status), "{waited_ms} ms after a step of {by_ms} ms");
        }
    }
}

#[test]
fn cluster_reports_the_room_of_its_zones_and_of_its_freest_node() {
    let mut cluster = Cluster::of(&[MEDIUM; 3]);
    let before = cell_summary(&cluster.state);
    assert_eq!((before.nodes, before.nodes_up), (3, 3));
    let all = before.zones["default"];
    assert_eq!(all.free.memory_mib, 3 * all.largest.memory_mib);
    cluster.set_up(2, false);
    let after = cell_summary(&cluster.state);
    assert_eq!((after.nodes_up, after.zones["default"].free.memory_mib), (2, 2 * all.largest.memory_mib));
}

/// Drains berlin, which runs `vms` with 300 MiB each.
fn drain_berlin(cluster: &mut Cluster, vms: &[VmId]) {
    let running = |id: &VmId| CellVmReport {
        id: *id,
        project: "default".into(),
        name: format!("vm{}", id.0.as_u128()),
        status: VmStatus::Active,
        task_state: None,
        node: Some("n1".into()),
        size: Size { vcpus: 1, memory_mib: 300, disk_gib: 0 },
        flavor: String::new(),
        image: "guest".into(),
        fault: None,
        created_at: cluster.now,
        revision: Revision(1),
        on_site: true,
        hypervisor: None,
        ports: Vec::new(),
        metadata: Default::default(),
    };
    let vms_there = vms.iter().map(running).collect();
    let report = ReportCell { vms: vms_there, ..report(cluster, BERLIN, 1_000, 600) };
    cluster.done(Command::ReportCell(report));
    let drain = SetCellEnabled { cell: BERLIN, enabled: false, drain: true, expected: None };
    cluster.done(Command::SetCellEnabled(drain));
}

#[test]
fn draining_cell_moves_two_vms_at_a_time_to_cells_with_room() {
    let mut cluster = top();
    let vms: Vec<VmId> = (300..304).map(|n| VmId(Uuid::from_u128(n))).collect();
    drain_berlin(&mut cluster, &vms);
    decide(&mut cluster);
    let moving = |cluster: &Cluster| {
        let vms = cluster.state.cells.vms().values().filter_map(|vm| Some((vm.id, vm.move_under_way()?.to)));
        vms.collect::<Vec<_>>()
    };
    assert_eq!(moving(&cluster), [(vms[0], HAMBURG), (vms[1], HAMBURG)]);
    assert_eq!(
        pending_tasks(&cluster.state, BERLIN).collect::<Vec<_>>(),
        [CellTask::Move(vms[0]), CellTask::Move(vms[1])]
    );

    let began = cluster.state.cells.vms()[&vms[0]].move_under_way().expect("it moves").began;
    for phase in [MovePhase::Abandoning { message: "no host".into() }, MovePhase::Ended] {
        let (leadership, step) = (cluster.leadership(), MoveStep::Phase(phase));
        cluster.done(Command::ReportCellMove(ReportCellMove { leadership, vm: vms[0], began, step }));
    }
    decide(&mut cluster);
    assert_eq!(moving(&cluster), [(vms[1], HAMBURG), (vms[2], HAMBURG)], "hamburg has refused the first one");
}

#[test]
fn drain_names_only_the_vms_that_no_cell_takes() {
    let why =
        |cluster: &Cluster| drain_waits_for(&cluster.state, &cluster.state.cells.cells[&BERLIN], cluster.now);
    let vms: Vec<VmId> = (300..304).map(|n| VmId(Uuid::from_u128(n))).collect();
    let mut cluster = top();
    drain_berlin(&mut cluster, &vms[..2]);
    assert_eq!(why(&cluster), None, "hamburg has 800 MiB for both");
    drain_berlin(&mut cluster, &vms);
    let full = "no cell accepts VM vm302: hamburg: its free capacity is reserved for VMs on their way there \
                (1 more VM cannot move either)";
    assert_eq!(why(&cluster).as_deref(), Some(full));
    cluster.done(Command::RemoveCell(RemoveCell { cell: HAMBURG, confirm_cell_gone: false, expected: None }));
    let alone = "no cell accepts VM vm300: there is no other cell (3 more VMs cannot move either)";
    assert_eq!(why(&cluster).as_deref(), Some(alone));
}

#[test]
fn top_grants_one_recovery_per_generation() {
    let mut top = top();
    let permits = |top: &mut Cluster, generation: u32, ticket, replaces| {
        let group = ClusterId(Uuid::from_u128(generation.into()));
        let (ticket, replaces) = (Uuid::from_u128(ticket), Some(Uuid::from_u128(replaces)));
        let recovery = Some(RecoveryGrant { generation, group, node: "n1".into(), ticket, replaces });
        let permit = TopLinkChange::PermitRepair {
            cell: BERLIN,
            node: "n1".into(),
            repair: "recover".into(),
            recovery,
        };
        matches!(top.apply(Command::ChangeTopLink(permit)), holm_model::Reply::Done(_))
    };
    let granted = [(1, 1, 0), (1, 2, 0), (1, 3, 1), (2, 4, 0), (1, 5, 1)]
        .map(|(generation, ticket, replaces)| permits(&mut top, generation, ticket, replaces));
    assert_eq!(granted, [true, false, true, true, false]);

    let mut recovered_at_the_site = report(&top, BERLIN, 0, 0);
    recovered_at_the_site.summary.as_mut().unwrap().roster =
        Some(Roster { generation: 4, nodes: Vec::new() });
    top.done(Command::ReportCell(recovered_at_the_site));
    assert_eq!([3, 4].map(|generation| permits(&mut top, generation, 9, 0)), [false, true]);
}
