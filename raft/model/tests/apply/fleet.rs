//! The waves of a rollout, the tickets of a cell, and the nodes that hold an image.

use holm_model::cell::AsOf;
use holm_model::command::*;
use holm_model::image::ImageKind;
use holm_model::rollout::RolloutState;
use holm_model::rollouts::{Move, assignments, next_move};
use holm_model::secret::{Digest, Secret};
use holm_model::site::{Progress, Stage, Ticket};
use holm_model::*;
use uuid::Uuid;

use crate::members::{add, report, set_up, tell, three};

const SOAK_MS: u64 = 60_000;

pub fn cell(number: u128) -> ClusterId {
    ClusterId(Uuid::from_u128(100 + number))
}

pub fn change(state: &mut State, change: FleetChange) -> Result<Outcome, String> {
    tell(state, Command::ChangeFleet(Box::new(change)))
}

pub fn steer(state: &mut State, number: u32, steering: RolloutChange) -> Result<Outcome, String> {
    change(state, FleetChange::Rollout { number, change: steering })
}

pub fn set_link(state: &mut State, number: u128, up: bool) {
    state.cells.cells.get_mut(&cell(number)).unwrap().up = up;
}

/// A top with the cells 1 to 3, which are up.
pub fn top() -> State {
    let (mut state, token, secret) = (three(), JoinTokenId(Uuid::from_u128(9)), Digest([8; 32]));
    let create =
        CreateJoinToken { id: token, secret, ttl_ms: 1 << 20, uses: 3, replaces: None, for_cells: true };
    tell(&mut state, Command::CreateJoinToken(create)).unwrap();
    for number in 1..=3 {
        let add = AddCell { token, cell: cell(number), name: format!("shop{number}"), secret };
        tell(&mut state, Command::AddCell(add)).unwrap();
        set_link(&mut state, number, true);
    }
    state
}

/// The first wave has cell 1, and the second has the others.
fn start(state: &mut State, soak_ms: u64) -> Result<Outcome, String> {
    let waves = vec![vec![cell(1)], vec![cell(2), cell(3)]];
    let order = Secret::new(Vec::new());
    change(state, FleetChange::StartRollout(NewRollout::new("shop".into(), order, waves, soak_ms)))
}

pub fn end(state: &mut State, rollout: u32, number: u128, stage: Stage) {
    let issued = state.fleet.rollouts[&rollout].targets[&cell(number)].issued.unwrap();
    let report = RolloutChange::Report { cell: cell(number), issued, progress: Progress::new(stage, "text") };
    steer(state, rollout, report).unwrap();
    while steer(state, rollout, RolloutChange::Advance).is_ok() {}
}

fn assigned(state: &State) -> Vec<(ClusterId, u32)> {
    assignments(state).map(|(cell, rollout, _)| (cell, rollout.number)).collect()
}

#[test]
fn wave_is_released_only_after_a_success_and_the_soak() {
    let mut state = top();
    start(&mut state, SOAK_MS).unwrap();
    assert!(steer(&mut state, 1, RolloutChange::Advance).is_err());
    assert!(start(&mut state, 0).unwrap_err().contains("rollout 1"));
    end(&mut state, 1, 1, Stage::Succeeded);
    assert_eq!(assigned(&state), [(cell(1), 1)]);
    let rollout = &state.fleet.rollouts[&1];
    let after = |ms| next_move(&state, rollout, Timestamp(rollout.soak_since.unwrap().0 + ms));
    assert_eq!((after(SOAK_MS - 1), after(SOAK_MS)), (None, Some(Move::ReleaseWave)));
    // A VM fails during the soak.
    end(&mut state, 1, 1, Stage::Failed);
    assert_eq!(state.fleet.rollouts[&1].state, RolloutState::Failed);
}

#[test]
fn cell_that_is_away_proves_nothing_and_later_gets_the_latest_file() {
    let mut state = top();
    set_link(&mut state, 1, false);
    for rollout in [1, 2] {
        start(&mut state, 0).unwrap();
        steer(&mut state, rollout, RolloutChange::Advance).unwrap();
        assert_eq!(state.fleet.rollouts[&rollout].targets[&cell(3)].issued, None);
        end(&mut state, rollout, 2, Stage::Succeeded);
        end(&mut state, rollout, 3, Stage::Succeeded);
        assert_eq!(state.fleet.rollouts[&rollout].state, RolloutState::Done);
    }
    assert_eq!(assigned(&state), [1, 2, 3].map(|number| (cell(number), 2)));
    // After an undo, it is due to get the earlier file, with a ticket that it will not ignore.
    steer(&mut state, 2, RolloutChange::Undo { is_urgent: false, accepts_data_loss: false }).unwrap();
    let issued = |state: &State, rollout| state.fleet.rollouts[&rollout].targets[&cell(1)].issued;
    end(&mut state, 2, 1, Stage::Skipped);
    assert_eq!(assigned(&state)[0], (cell(1), 1));
    assert!(issued(&state, 1) > issued(&state, 2));
}

#[test]
fn failure_stops_the_rollout_and_a_skipped_cell_is_no_success() {
    let mut state = top();
    start(&mut state, 0).unwrap();
    end(&mut state, 1, 1, Stage::Failed);
    assert_eq!((state.fleet.rollouts[&1].state, assigned(&state).len()), (RolloutState::Failed, 1));
    steer(&mut state, 1, RolloutChange::Resume { skips_failed: true }).unwrap();
    while steer(&mut state, 1, RolloutChange::Advance).is_ok() {}
    assert_eq!(assigned(&state), [(cell(2), 1)]);
}

#[test]
fn cell_carries_out_each_ticket_once_and_waits_while_it_is_held() {
    let mut state = three();
    let ticket = |revision| Ticket {
        id: None,
        top: cell(9),
        rollout: 1,
        issued: AsOf { generation: 0, revision: Revision(revision) },
    };
    let site = |state: &mut State, it| change(state, FleetChange::Site { name: "shop".into(), change: it });
    let request = |ticket| SiteChange::Request { order: Secret::new(Vec::new()), ticket };
    site(&mut state, request(Some(ticket(5)))).unwrap();
    let begin = SiteChange::Report { number: state.revision, report: SiteReport::Begin { before: None } };
    for refused in [Some(ticket(5)), Some(ticket(4)), None] {
        site(&mut state, request(refused)).unwrap_err();
    }
    for is_held in [true, false] {
        site(&mut state, SiteChange::Hold { ticket: ticket(5), is_held }).unwrap();
        assert_eq!(site(&mut state, begin.clone()).is_err(), is_held);
    }
}

#[test]
fn three_nodes_keep_an_image_and_another_copy_goes_only_while_they_have_theirs() {
    let (mut state, image) = (three(), ImageId(Uuid::from_u128(60)));
    for (number, witness) in [(4, false), (5, true)] {
        let admission = Admission::Open { add: add(&format!("n{number}"), number), replaces: None };
        for command in
            [Command::AddMember(AddMember { admission, witness }), report(number), set_up(number, true)]
        {
            tell(&mut state, command).unwrap();
        }
    }
    let create = CreateImage {
        id: image,
        name: "debian".into(),
        kind: ImageKind::Qcow2Disk,
        size_bytes: 1 << 20,
        sha256: "cd".repeat(32),
        holder: NodeId(5),
        properties: Default::default(),
        disk: None,
    };
    tell(&mut state, Command::CreateImage(create)).unwrap();
    let needs = |node: &u64| image_holders::needed_on(&state, NodeId(*node)).contains(&image);
    let keepers: Vec<u64> = (1..=5).filter(needs).collect();
    assert!(keepers.len() == 3 && !keepers.contains(&5), "{keepers:?}");
    let evict =
        |state: &mut State, node| change(state, FleetChange::EvictImage { image, node: NodeId(node) });
    for &keeper in &keepers {
        evict(&mut state, 5).unwrap_err();
        tell(&mut state, Command::ReportImage(ReportImage { node: NodeId(keeper), image, held: true }))
            .unwrap();
    }
    evict(&mut state, keepers[0]).unwrap_err();
    for up in [false, true] {
        tell(&mut state, set_up(keepers[0], up)).unwrap();
        assert_eq!(evict(&mut state, 5).is_ok(), up);
    }
    assert_eq!(state.images[&image].holders.len(), 3);
}
