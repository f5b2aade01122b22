//! Generated commands about cells. Small pools of ids make them concern the same records.

use holm_model::cell::{AsOf, CellSummary, Top};
use holm_model::cell_vm::{Demands, MovePhase};
use holm_model::command::*;
use holm_model::flavor::{Flavor, Size};
use holm_model::project::Project;
use holm_model::secret::{Digest, Secret};
use holm_model::vm::VmStatus;
use holm_model::*;
use proptest::prelude::*;
use uuid::Uuid;

use crate::steps::{project, vm_id};

pub fn command() -> impl Strategy<Value = Command> {
    let cell = |n: u8| ClusterId(Uuid::from_u128(u128::from(n) + 8_000));
    let token = JoinTokenId(Uuid::from_u128(9_100));
    let secret = |n: u8| Digest([n; 32]);
    let size = |n: u64| Size { vcpus: 1, memory_mib: 64 + 2 * n, disk_gib: n };
    let status = prop_oneof![
        Just(VmStatus::Build),
        Just(VmStatus::Active),
        Just(VmStatus::Error),
        Just(VmStatus::Deleting)
    ];
    prop_oneof![
        2 => Just(Command::CreateJoinToken(CreateJoinToken {
            id: token,
            secret: secret(0),
            ttl_ms: 1_000,
            uses: 3,
            replaces: None,
            for_cells: true,
        })),
        3 => (0..2u8, 0..3u8).prop_map(move |(n, s)| Command::AddCell(AddCell {
            token, cell: cell(n), name: format!("cell{n}"), secret: secret(s),
        })),
        1 => (0..2u8, any::<bool>()).prop_map(move |(n, enabled)| Command::SetCellEnabled(SetCellEnabled {
            cell: cell(n), enabled, drain: !enabled, expected: None,
        })),
        1 => (0..2u8, 0..3u8, proptest::option::of(0..4u64)).prop_map(move |(n, p, vcpus)| {
            let amounts = [(ResourceClass::Vcpu, vcpus)].into();
            Command::LendQuota(LendQuota { project: project(p), cell: cell(n), amounts })
        }),
        2 => (0..2u8, 0..8u8).prop_map(move |(n, v)| Command::MoveCellVm(MoveCellVm {
            vm: vm_id(v), to: cell(n), expected: None,
        })),
        1 => (0..60u64, 0..60u64, 0..8u8, phase()).prop_map(move |(l, began, v, phase)| {
            let (leadership, began, vm) = (Revision(l), Revision(began), vm_id(v));
            Command::ReportCellMove(ReportCellMove { leadership, vm, began, step: MoveStep::Phase(phase) })
        }),
        1 => (0..2u8, 0..60u64, 0..3u8, 0..4u64).prop_map(move |(n, r, p, vcpus)| {
            let (created_at, revision) = (Timestamp(1), Revision(r));
            let project = Project {
                id: ProjectId(Uuid::from_u128(u128::from(p) + 7_000)),
                name: project(p),
                description: String::new(),
                created_at,
                revision,
            };
            let flavor = Flavor {
                id: FlavorId(Uuid::from_u128(u128::from(p) + 7_100)),
                name: format!("f{p}"),
                size: size(vcpus),
                extra_specs: Default::default(),
                created_at,
                revision,
            };
            Command::CopyCommon(CopyCommon {
                top: cell(n),
                as_of: AsOf { generation: 1, revision },
                lent: [(project.name.clone(), [(ResourceClass::Vcpu, vcpus)].into_iter().collect())].into(),
                projects: vec![project],
                flavors: vec![flavor],
                keypairs: Vec::new(),
                access_tokens: Vec::new(),
                withdrawals: Default::default(),
            })
        }),
        1 => (0..2u8, any::<bool>()).prop_map(move |(n, gone)| Command::RemoveCell(RemoveCell {
            cell: cell(n), confirm_cell_gone: gone, expected: None,
        })),
        4 => proptest::collection::vec((0..8u8, 0..4u64), 1..4).prop_map(move |vms| {
            let vm = |(n, s): (u8, u64)| NewCellVm {
                is_name_per_cell: false,
                id: vm_id(n),
                name: format!("vm{n}"),
                size: size(s),
                flavor: String::new(),
                image: "i".into(),
                body: "{}".into(),
                demands: Demands::default(), metadata: Default::default() };
            Command::CreateCellVms(CreateCellVms { vms: vms.into_iter().map(vm).collect() })
        }),
        2 => (0..8u8).prop_map(|n| Command::DeleteCellVm(DeleteCellVm { vm: vm_id(n), expected: None })),
        1 => (0..8u8).prop_map(|n| Command::RetryCellVm(RetryCellVm { vm: vm_id(n) })),
        1 => (0..60u64, 0..2u8, 0..8u8, any::<bool>()).prop_map(move |(l, n, v, give_up)| {
            Command::ChooseCells(ChooseCells {
                leadership: Revision(l),
                chosen: vec![ChosenCell { vm: vm_id(v), cell: cell(n) }],
                refused: vec![NoCell { vm: vm_id((v + 1) % 8), message: "no room".into(), give_up }],
            })
        }),
        2 => (0..60u64, 0..2u8, any::<bool>(), proptest::collection::vec((0..8u8, 0..3u8, 0..4u64, status), 0..4))
            .prop_map(move |(l, n, up, vms)| {
                let vm = |(v, p, s, status): (u8, u8, u64, VmStatus)| CellVmReport {
                    id: vm_id(v),
                    project: project(p),
                    name: format!("vm{v}"),
                    status,
                    task_state: None,
                    node: None,
                    size: size(s),
                    flavor: String::new(),
                    image: String::new(),
                    fault: None,
                    created_at: Timestamp(1),
                    revision: Revision(u64::from(v)),
                    on_site: v % 2 == 0,
                    hypervisor: None,
                    ports: Vec::new(), metadata: Default::default() };
                Command::ReportCell(ReportCell {
                    leadership: Revision(l),
                    cell: cell(n),
                    up,
                    summary: Some(CellSummary::default()),
                    known: Revision(l),
                    gone: vms.iter().map(|vm| vm_id((vm.0 + 1) % 8)).collect(),
                    vms: vms.into_iter().map(vm).collect(),
                    common: up.then_some(AsOf { generation: 1, revision: Revision(l) }),
                })
            }),
        1 => (0..60u64, 0..2u8, 0..8u8).prop_map(move |(l, n, v)| Command::RefuseCellVm(RefuseCellVm {
            leadership: Revision(l), vm: vm_id(v), cell: cell(n), message: "no host".into(),
        })),
        1 => (0..6u8, 0..2u8).prop_map(move |(kind, n)| Command::ChangeTopLink(match kind {
            0 => TopLinkChange::SetStandby(vec![format!("h:{n}")]),
            1 => TopLinkChange::ReplaceSecret { cell: cell(n), former: Digest::of(&[n]), secret: Digest::of(&[9]) },
            2 => TopLinkChange::Follow { nodes: vec![format!("h{n}:1")], standby: Vec::new(), fingerprint: None },
            3 => TopLinkChange::Reconnect { address: "h:2".into(), fingerprint: None, secret: Some(Secret::new(vec![n])) },
            4 => TopLinkChange::PrepareSecret(Secret::new(vec![n])),
            _ => TopLinkChange::ConfirmSecret(Digest::of(&[n])),
        })),
        1 => proptest::option::of(0..2u8).prop_map(move |top| Command::SetTop(SetTop {
            top: top.map(|n| Top {
                id: cell(n),
                name: "hq".into(),
                cell: "here".into(),
                addresses: vec!["h:1".into()],
                fingerprint: None,
                secret: Secret::new(vec![n]),
                common: Default::default(),
            }),
        })),
    ]
}

fn phase() -> impl Strategy<Value = MovePhase> {
    prop_oneof![
        Just(MovePhase::Copying { done_bytes: 1, total_bytes: 2 }),
        Just(MovePhase::Switching { copied: Revision(1) }),
        Just(MovePhase::Abandoning { message: "no room".into() }),
        Just(MovePhase::Ended),
    ]
}
