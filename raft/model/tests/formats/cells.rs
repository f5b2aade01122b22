//! Cells: a sample of each command about them, with every field, and snapshots of a top and of a cell.

use std::collections::{BTreeMap, BTreeSet};

use holm_model::access::{AccessRole, AccessToken};
use holm_model::cell::{Amounts, AsOf, CellSummary, Top, ZoneRoom};
use holm_model::cell_vm::{Demands, MovePhase};
use holm_model::command::*;
use holm_model::flavor::{Flavor, Size};
use holm_model::guest::Keypair;
use holm_model::project::Project;
use holm_model::secret::{Digest, Secret};
use holm_model::vm::{OnNoHost, TaskState, VmStatus};
use holm_model::*;

use super::{committed, entry, uuid};

const SIZE: Size = Size { vcpus: 1, memory_mib: 64, disk_gib: 2 };

fn cell() -> ClusterId {
    ClusterId(uuid(90))
}

pub fn requested(id: u128, name: &str) -> NewCellVm {
    NewCellVm {
        id: VmId(uuid(id)),
        name: name.into(),
        size: SIZE,
        flavor: "small".into(),
        image: "guest".into(),
        body: "{}".into(),
        demands: Demands {
            cell: Some(cell()),
            zone: Some("bow".into()),
            traits: vec!["CUSTOM_FAST".into()],
            image: Some(Digest([5; 32])),
            fail: true,
            is_confined: false,
        },
        metadata: Default::default(),
        is_name_per_cell: false,
    }
}

pub fn reported(id: u128, name: &str, status: VmStatus) -> CellVmReport {
    CellVmReport {
        id: VmId(uuid(id)),
        project: "default".into(),
        name: name.into(),
        status,
        task_state: Some(TaskState::Rebooting),
        node: Some("n1".into()),
        size: SIZE,
        flavor: "small".into(),
        image: "guest".into(),
        fault: Some("it said so".into()),
        created_at: Timestamp(1_700_000_000_000),
        revision: Revision(7),
        on_site: true,
        hypervisor: None,
        ports: Vec::new(),
        metadata: Default::default(),
    }
}

fn room(memory_mib: u64) -> Amounts {
    Amounts { vcpus: 8, memory_mib, disk_gib: 100 }
}

pub fn commands() -> Vec<Command> {
    let (leadership, token) = (Revision(2), JoinTokenId(uuid(91)));
    let zone = ZoneRoom { free: room(4_096), largest: room(2_048) };
    vec![
        Command::AddCell(AddCell { token, cell: cell(), name: "berlin".into(), secret: Digest([9; 32]) }),
        Command::SetCellEnabled(SetCellEnabled {
            cell: cell(),
            enabled: false,
            drain: true,
            expected: Some(Revision(3)),
        }),
        Command::CreateCellVms(CreateCellVms {
            vms: [(92, "web"), (93, "db"), (97, "shop")].map(|(id, name)| requested(id, name)).into(),
        }),
        Command::ChooseCells(ChooseCells {
            leadership,
            chosen: [92, 97].map(|id| ChosenCell { vm: VmId(uuid(id)), cell: cell() }).into(),
            refused: vec![NoCell { vm: VmId(uuid(93)), message: "no room".into(), give_up: true }],
        }),
        Command::ReportCell(ReportCell {
            leadership,
            cell: cell(),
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
                nodes: 3,
                nodes_up: 2,
                zones: BTreeMap::from([("bow".into(), zone)]),
                traits: BTreeSet::from(["CUSTOM_FAST".into()]),
                images: BTreeSet::from([Digest([5; 32])]),
            }),
            known: Revision(7),
            vms: vec![
                reported(92, "web", VmStatus::Build),
                reported(97, "shop", VmStatus::Build),
                reported(94, "old", VmStatus::Active),
            ],
            gone: vec![VmId(uuid(95))],
            common: Some(AsOf { generation: 1, revision: Revision(3) }),
        }),
        Command::RefuseCellVm(RefuseCellVm {
            leadership,
            vm: VmId(uuid(92)),
            cell: cell(),
            message: "no host".into(),
        }),
        Command::RetryCellVm(RetryCellVm { vm: VmId(uuid(93)) }),
        Command::DeleteCellVm(DeleteCellVm { vm: VmId(uuid(94)), expected: Some(Revision(12)) }),
        Command::RemoveCell(RemoveCell {
            cell: cell(),
            confirm_cell_gone: true,
            expected: Some(Revision(3)),
        }),
        Command::SetTop(SetTop { top: Some(top()) }),
        Command::CopyCommon(copied()),
        Command::LendQuota(lent()),
        Command::MoveCellVm(MoveCellVm {
            vm: VmId(uuid(94)),
            to: ClusterId(uuid(98)),
            expected: Some(Revision(3)),
        }),
        Command::ReportCellMove(ReportCellMove {
            leadership,
            vm: VmId(uuid(94)),
            began: Revision(14),
            step: MoveStep::Moved(Box::new(reported(94, "old", VmStatus::Shutoff))),
        }),
    ]
}

/// What a cell copies from its top: a record of each kind.
fn copied() -> CopyCommon {
    let (created_at, revision) = (Timestamp(1_700_000_000_000), Revision(3));
    CopyCommon {
        top: ClusterId(uuid(96)),
        as_of: AsOf { generation: 1, revision },
        projects: vec![Project {
            id: ProjectId(uuid(80)),
            name: "shop".into(),
            description: "tills".into(),
            created_at,
            revision,
        }],
        flavors: vec![Flavor {
            id: FlavorId(uuid(81)),
            name: "large".into(),
            size: SIZE,
            extra_specs: BTreeMap::from([("trait:CUSTOM_FAST".into(), "required".into())]),
            created_at,
            revision,
        }],
        keypairs: vec![Keypair {
            project: "shop".into(),
            name: "mia".into(),
            public_key: "ssh-ed25519 AAAA mia".into(),
            created_at,
            revision,
        }],
        access_tokens: vec![AccessToken {
            name: "ci".into(),
            secret: Digest([4; 32]),
            role: AccessRole::Operator,
            project: Some("shop".into()),
            created_at,
            expires_at: None,
            revision,
            delegation: None,
            cells: Vec::new(),
            creator: None,
            person: None,
            is_service: false,
        }],
        lent: BTreeMap::from([("shop".into(), [(ResourceClass::Vcpu, 4)].into_iter().collect())]),
        withdrawals: Default::default(),
    }
}

fn lent() -> LendQuota {
    LendQuota {
        project: "default".into(),
        cell: cell(),
        amounts: BTreeMap::from([(ResourceClass::Vcpu, Some(4)), (ResourceClass::DiskGb, None)]),
    }
}

fn top() -> Top {
    Top {
        id: ClusterId(uuid(96)),
        name: "hq".into(),
        cell: "berlin".into(),
        addresses: vec!["10.0.0.1:7460".into()],
        fingerprint: Some(Digest([3; 32])),
        secret: Secret::new(b"secret".to_vec()),
        common: Default::default(),
    }
}

/// Entries with the fields that [`commands`] leave out, by the names of their files.
pub fn full() -> Vec<(&'static str, Command)> {
    let first = [("CreateJoinToken-cells", token()), ("CreateVm-from-top", handed_over())];
    first.into_iter().chain(super::cell_moves::full()).chain(super::vm_actions::full()).collect()
}

/// A VM that a cell gets from its top.
fn handed_over() -> Command {
    Command::CreateVm(CreateVm {
        from_top: true,
        id: VmId(uuid(92)),
        name: "web".into(),
        flavor: FlavorId(uuid(4)),
        image: ImageId(uuid(5)),
        on_no_host: OnNoHost::Fail,
        ..CreateVm::default()
    })
}

pub fn token() -> Command {
    Command::CreateJoinToken(CreateJoinToken {
        id: JoinTokenId(uuid(91)),
        secret: Digest([8; 32]),
        ttl_ms: 3_600_000,
        uses: 1,
        replaces: None,
        for_cells: true,
    })
}

/// Applies commands under the rules that brought cells, and expects each to take effect.
fn state_after(commands: impl IntoIterator<Item = Command>) -> State {
    state_under(6, commands)
}

/// Applies commands under `rules`, and expects each to take effect.
pub fn state_under(rules: u32, commands: impl IntoIterator<Item = Command>) -> State {
    let mut state = State::default();
    for command in commands {
        let mut entry = Entry { rules, ..entry(command) };
        entry.proposal.key = None;
        let applied = apply(&mut state, &entry);
        assert!(matches!(applied.reply, Reply::Done(_)), "{:?}: {:?}", entry.proposal.command, applied.reply);
        invariant::check(&state).unwrap();
    }
    state
}

pub fn check(name: &str, state: &State) {
    let bytes = snapshot::encode(state);
    let committed = committed(name, &bytes);
    assert_eq!(snapshot::decode(&committed).unwrap(), *state);
    assert_eq!(bytes, committed);
}

#[test]
fn snapshots_of_a_top_and_of_a_cell_are_read_and_written_as_ever() {
    let begin = || super::samples().into_iter().take(2);
    let is_end = |command: &Command| {
        matches!(
            command,
            Command::RemoveCell(_)
                | Command::SetTop(_)
                | Command::RetryCellVm(_)
                | Command::CopyCommon(_)
                | Command::LendQuota(_)
                | Command::MoveCellVm(_)
                | Command::ReportCellMove(_)
        )
    };
    let expects_nothing = |command| match command {
        Command::SetCellEnabled(set) => Command::SetCellEnabled(SetCellEnabled { expected: None, ..set }),
        Command::DeleteCellVm(delete) => Command::DeleteCellVm(DeleteCellVm { expected: None, ..delete }),
        other => other,
    };
    let cells = commands().into_iter().filter(|command| !is_end(command)).map(expects_nothing);
    let history = Vec::from_iter(begin().chain([token()]).chain(cells));
    check("snapshot-top-cell-events.mp", &state_under(10, history.clone()));
    let state = state_after(history);
    assert_eq!((state.cells.vms().len(), state.cells.tally(cell()).vms), (4, 2));
    check("snapshot-top.mp", &state);
    let image = super::samples().into_iter().find(|command| matches!(command, Command::CreateImage(_)));
    let flavor = CreateFlavor {
        id: FlavorId(uuid(4)),
        name: "small".into(),
        size: SIZE,
        extra_specs: BTreeMap::new(),
    };
    let made_of = image.into_iter().chain([Command::CreateFlavor(flavor)]);
    let joins = [Command::SetTop(SetTop { top: Some(top()) }), Command::CopyCommon(copied()), handed_over()];
    check("snapshot-cell.mp", &state_after(begin().chain(made_of).chain(joins)));

    let other = ClusterId(uuid(98));
    let add = |cell, name: &str| {
        let (token, name) = (JoinTokenId(uuid(91)), name.to_owned());
        Command::AddCell(AddCell { token, cell, name, secret: Digest([9; 32]) })
    };
    let heard = |cell, vms| {
        let (leadership, known, gone) = (Revision(2), Revision(7), Vec::new());
        Command::ReportCell(ReportCell {
            leadership,
            cell,
            up: true,
            summary: None,
            known,
            vms,
            gone,
            common: None,
        })
    };
    let tokens = Command::CreateJoinToken(match token() {
        Command::CreateJoinToken(token) => CreateJoinToken { uses: 2, ..token },
        _ => unreachable!(),
    });
    // The first move begins with the tenth entry.
    let ended = |phase| {
        let (leadership, began, vm) = (Revision(2), Revision(10), VmId(uuid(94)));
        Command::ReportCellMove(ReportCellMove { leadership, vm, began, step: MoveStep::Phase(phase) })
    };
    let limits = BTreeMap::from([(ResourceClass::Vcpu, Some(8))]);
    let moves = [
        tokens,
        add(cell(), "berlin"),
        add(other, "hamburg"),
        heard(cell(), vec![reported(94, "old", VmStatus::Active)]),
        heard(other, Vec::new()),
        Command::SetQuota(SetQuota { project: "default".into(), limits }),
        Command::LendQuota(lent()),
        Command::MoveCellVm(MoveCellVm { vm: VmId(uuid(94)), to: other, expected: None }),
        ended(MovePhase::Abandoning { message: "no host".into() }),
        ended(MovePhase::Ended),
        Command::MoveCellVm(MoveCellVm { vm: VmId(uuid(94)), to: other, expected: None }),
    ];
    check("snapshot-top-moving.mp", &state_after(begin().chain(moves)));
}

#[test]
fn name_per_cell_is_read_and_written_unchanged() {
    let vms = vec![NewCellVm { is_name_per_cell: true, ..requested(95, "till") }];
    super::screens::check("name-per-cell", Command::CreateCellVms(CreateCellVms { vms }));
}

#[test]
fn entry_with_a_withdrawal_needs_version_11_and_stays_unchanged() {
    let withdrawal = holm_model::cell::Withdrawal {
        project: "shop".into(),
        sha256: "a".repeat(64),
        revision: Revision(3),
    };
    let command = Command::CopyCommon(CopyCommon { withdrawals: [withdrawal].into(), ..copied() });
    assert_eq!(command.needs_version(), 11);
    let entry = entry(command);
    let committed = committed("entry-CopyCommon-withdrawal.mp", &entry.encode());
    assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
}

#[test]
fn snapshots_with_withdrawals_stay_unchanged() {
    let (project, sha256, revision) = ("shop".to_owned(), "a".repeat(64), Revision(3));
    let mut state = snapshot::decode(&committed("snapshot-top.mp", &[])).unwrap();
    state.cells.withdrawals.insert((project.clone(), sha256.clone()), revision);
    check("snapshot-top-withdrawal.mp", &state);

    let mut state = snapshot::decode(&committed("snapshot-cell.mp", &[])).unwrap();
    let top = state.top.as_mut().unwrap();
    let withdrawals = [holm_model::cell::Withdrawal { project, sha256, revision }].into();
    top.common = holm_model::cell::Common { withdrawals, ..(*top.common).clone() }.into();
    check("snapshot-cell-withdrawal.mp", &state);
}
