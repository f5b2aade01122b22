//! The commands and records of the wanted and the present state of cells.

use holm_model::cell::AsOf;
use holm_model::command::*;
use holm_model::rollout::{Follow, PresentFile, PresentState, Proof};
use holm_model::scheduling::{Operator, Requirement};
use holm_model::secret::Secret;
use holm_model::site::Ticket;
use holm_model::*;

use super::cells::{self, check, state_under};
use super::{committed, entry, uuid};

const CELL: ClusterId = ClusterId(uuid::Uuid::from_u128(90));
const MOMENT: AsOf = AsOf { generation: 1, revision: Revision(3) };

fn command(change: FleetChange) -> Command {
    Command::ChangeFleet(Box::new(change))
}

fn start(copy_of: Option<u32>) -> FleetChange {
    let selector =
        vec![Requirement { key: "region".into(), operator: Operator::In, values: vec!["north".into()] }];
    FleetChange::StartRollout(NewRollout {
        id: Some(uuid(7)),
        follow: Some(Follow { selector, excluded: [ClusterId(uuid(92))].into() }),
        copy_of,
        ..NewRollout::new("shop".into(), Secret::new(b"order".to_vec()), vec![vec![CELL]], 5)
    })
}

fn rename() -> FleetChange {
    let new = NewRollout::new("store".into(), Secret::new(b"order".to_vec()), vec![vec![CELL]], 5);
    FleetChange::StartRollout(NewRollout { renamed_from: Some("shop".into()), ..new })
}

fn observe() -> FleetChange {
    let files = vec![PresentFile {
        project: "default".into(),
        site: "shop".into(),
        ticket: Ticket { top: ClusterId(uuid(91)), rollout: 1, issued: MOMENT, id: Some(uuid(8)) },
        since: MOMENT,
        has_succeeded: true,
        is_interrupted: true,
        local_edits: vec!["VM db: memory".into()],
    }];
    FleetChange::Observe {
        cell: CELL,
        observation: PresentState { as_of: MOMENT, began: Revision(2), files },
    }
}

#[test]
fn every_change_needs_version_8_and_is_written_unchanged() {
    let proofs = [
        Proof::Given,
        Proof::Unsupported,
        Proof::Missing("text".into()),
        Proof::Pending("text".into()),
        Proof::Away,
    ];
    let changes = proofs
        .into_iter()
        .map(|proof| RolloutChange::Prove {
            cell: CELL,
            soak_since: Timestamp(5),
            proof,
            problems: [].into(),
            versions: Default::default(),
        })
        .chain([RolloutChange::Undo { is_urgent: true, accepts_data_loss: true }])
        .map(|change| FleetChange::Rollout { number: 1, change })
        .chain([start(Some(1)), observe(), rename()]);
    for (number, command) in changes.map(command).enumerate() {
        assert_eq!(command.needs_version(), 8);
        let (name, entry) = (format!("entry-ChangeFleet-wanted-{number}.mp"), entry(command));
        let committed = committed(&name, &entry.encode());
        assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed), "{name}");
    }
}

#[test]
fn snapshot_with_the_state_of_a_cell_is_read_and_written_unchanged() {
    let mut history = Vec::from_iter(super::samples().into_iter().take(1));
    history.extend([cells::token(), cells::commands().remove(0), command(start(None)), command(observe())]);
    let mut state = state_under(9, history);
    state.fleet.retired.insert(2, Some(uuid(9)));
    let rollout = state.fleet.rollouts.get_mut(&1).unwrap();
    (rollout.copy_of, rollout.has_passed, rollout.accepts_data_loss) = (Some(2), true, true);
    let target = rollout.targets.get_mut(&CELL).unwrap();
    (target.proof, target.lost, target.is_partial) = (Some(Proof::Given), Some(3), true);
    check("snapshot-wanted.mp", &state);
}

#[test]
fn snapshot_with_a_renamed_file_is_read_and_written_unchanged() {
    let mut history = Vec::from_iter(super::samples().into_iter().take(1));
    history.extend([cells::token(), cells::commands().remove(0), command(rename())]);
    check("snapshot-renamed-file.mp", &state_under(9, history));
}

#[test]
fn cancellations_problems_and_open_rollouts_need_version_9_and_are_written_unchanged() {
    let changes = [
        RolloutChange::NoteProblems { cell: CELL, problems: ["node-down /n1".into()].into() },
        RolloutChange::Cancel,
        RolloutChange::Prove {
            cell: CELL,
            soak_since: Timestamp(5),
            proof: Proof::Problem("text".into()),
            problems: [].into(),
            versions: Default::default(),
        },
    ];
    let mut commands = vec![command(FleetChange::SetOpenRollouts(Some([uuid(7)].into())))];
    commands.extend(changes.map(|change| command(FleetChange::Rollout { number: 1, change })));
    for (number, command) in commands.iter().cloned().enumerate() {
        assert_eq!(command.needs_version(), 9);
        let (name, entry) = (format!("entry-ChangeFleet-results-{number}.mp"), entry(command));
        let committed = committed(&name, &entry.encode());
        assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed), "{name}");
    }
    let mut history = Vec::from_iter(super::samples().into_iter().take(1));
    history.extend([cells::token(), cells::commands().remove(0), command(start(None))]);
    history.extend(commands.into_iter().take(3));
    check("snapshot-cancelled-rollout.mp", &state_under(10, history));
}

#[test]
fn link_interval_needs_version_9() {
    let limits = holm_model::backup::Limits::default();
    let set = command(FleetChange::SetLinkWithInterval { limits, interval_s: 120 });
    assert_eq!(set.needs_version(), 9);
    let entry = entry(set.clone());
    let committed = committed("entry-ChangeFleet-link-interval.mp", &entry.encode());
    assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
    let history = Vec::from_iter(super::samples().into_iter().take(1).chain([set]));
    check("snapshot-link-interval.mp", &state_under(10, history));
}

#[test]
fn accepted_problems_need_version_10_and_are_written_unchanged() {
    let (proof, problems) = (Proof::Problem("text".into()), ["node-down /n1".into()].into());
    let changes = [
        RolloutChange::Prove {
            cell: CELL,
            soak_since: Timestamp(5),
            proof,
            problems,
            versions: Default::default(),
        },
        RolloutChange::AcceptProblems { skips_failed: true },
    ];
    for (number, change) in changes.into_iter().enumerate() {
        let command = command(FleetChange::Rollout { number: 1, change });
        assert_eq!(command.needs_version(), 10);
        let (name, entry) = (format!("entry-ChangeFleet-problems-{number}.mp"), entry(command));
        let committed = committed(&name, &entry.encode());
        assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed), "{name}");
    }
    let mut history = Vec::from_iter(super::samples().into_iter().take(1));
    history.extend([cells::token(), cells::commands().remove(0), command(start(None))]);
    let mut state = state_under(11, history);
    let target = state.fleet.rollouts.get_mut(&1).unwrap().targets.get_mut(&CELL).unwrap();
    (target.new_problems, target.accepted_problems) =
        (["node-down /n1".into()].into(), ["text".into()].into());
    check("snapshot-accepted-problems.mp", &state);
}
