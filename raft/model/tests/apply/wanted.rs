//! The wanted state of cells: evidence, restores of either side, missed approvals, regions and following.

use holm_model::cell::AsOf;
use holm_model::command::*;
use holm_model::rollout::{Follow, PresentFile, PresentState, Proof, REBOOTS, RELEASES, RolloutState};
use holm_model::scheduling::{Operator, Requirement};
use holm_model::secret::Secret;
use holm_model::site::{Stage, Ticket};
use holm_model::version::Feature;
use holm_model::wanted::CellSiteState::{self, Ahead, Behind, Current, Unknown};
use holm_model::*;
use uuid::Uuid;

use crate::fleet::{cell, change, end, set_link, steer};

const FILE: (&str, &str) = ("default", "shop");
const UNDO: RolloutChange = RolloutChange::Undo { is_urgent: false, accepts_data_loss: false };

fn top() -> State {
    let mut state = crate::fleet::top();
    state.cluster.as_mut().unwrap().version = Feature::WantedStates.version();
    state
}

fn request(state: &State, waves: &[&[u128]]) -> NewRollout {
    let waves = waves.iter().map(|wave| wave.iter().copied().map(cell).collect()).collect();
    let id = Some(Uuid::from_u128(state.revision.0.into()));
    NewRollout { id, ..NewRollout::new("shop".into(), Secret::new(Vec::new()), waves, 0) }
}

fn start(state: &mut State, waves: &[&[u128]]) -> Result<Outcome, String> {
    let new = request(state, waves);
    change(state, FleetChange::StartRollout(new))
}

fn prove(state: &mut State, rollout: u32, number: u128, proof: Proof) {
    let soak_since = state.fleet.rollouts[&rollout].soak_since.unwrap();
    steer(
        state,
        rollout,
        RolloutChange::Prove {
            cell: cell(number),
            soak_since,
            proof,
            problems: [].into(),
            versions: Default::default(),
        },
    )
    .unwrap();
    while steer(state, rollout, RolloutChange::Advance).is_ok() {}
}

fn ticket(state: &State, rollout: u32, number: u128) -> Ticket {
    let record = &state.fleet.rollouts[&rollout];
    Ticket { top: cell(9), rollout, issued: record.targets[&cell(number)].issued.unwrap(), id: record.id() }
}

/// The cell reports its success with `ticket`, after so many restores.
fn observe(state: &mut State, number: u128, ticket: Option<Ticket>, restores: u64) -> Option<CellSiteState> {
    let files = Vec::from_iter(ticket.map(|ticket| PresentFile {
        project: FILE.0.into(),
        site: FILE.1.into(),
        ticket,
        since: AsOf { generation: 1, revision: state.revision },
        has_succeeded: true,
        is_interrupted: false,
        local_edits: Vec::new(),
    }));
    let observation = PresentState { as_of: AsOf::default(), began: Revision(restores), files };
    change(state, FleetChange::Observe { cell: cell(number), observation }).unwrap();
    wanted::site_state(state, cell(number), FILE)
}

/// The cell succeeds with the latest rollout.
fn succeed(state: &mut State, number: u128) -> Option<Ticket> {
    let rollout = wanted::next_number(state) - 1;
    let ticket = Some(ticket(state, rollout, number));
    observe(state, number, ticket, 0);
    end(state, rollout, number, Stage::Succeeded);
    if state.fleet.rollouts[&rollout].needs_proof() {
        prove(state, rollout, number, Proof::Given);
    }
    ticket
}

/// Only the first of the cells must be up.
fn roll_out(state: &mut State, cells: &[u128]) -> Option<Ticket> {
    start(state, &[cells]).unwrap();
    succeed(state, cells[0])
}

fn due(state: &State, number: u128) -> Vec<u32> {
    wanted::due(state, cell(number)).iter().map(|(it, _)| it.number).collect()
}

fn missed(state: &State, number: u128, before: u32) -> Vec<u32> {
    wanted::missed(state, cell(number), FILE, before).iter().map(|it| it.number).collect()
}

#[test]
fn every_wave_needs_evidence_even_without_a_soak() {
    let mut state = top();
    let released =
        |state: &State| state.fleet.rollouts[&1].targets.values().filter(|it| it.issued.is_some()).count();
    start(&mut state, &[&[1], &[2, 3]]).unwrap();
    end(&mut state, 1, 1, Stage::Succeeded);
    prove(&mut state, 1, 1, Proof::Pending("reboots".into()));
    assert_eq!(released(&state), 1);
    prove(&mut state, 1, 1, Proof::Missing("off".into()));
    assert_eq!(released(&state), 2);
    set_link(&mut state, 1, false);
    succeed(&mut state, 2);
    assert_eq!(state.fleet.rollouts[&1].targets[&cell(1)].proof, Some(Proof::Away));
    end(&mut state, 1, 3, Stage::Succeeded);
    assert_eq!(state.fleet.rollouts[&1].state, RolloutState::Running);
    end(&mut state, 1, 3, Stage::Failed);
    assert_eq!(wanted::failed_rollouts(&state).count(), 1);
}

#[test]
fn only_a_new_rollout_changes_a_cell_that_is_ahead() {
    let mut state = top();
    roll_out(&mut state, &[1]);
    let lost = roll_out(&mut state.clone(), &[1]);
    assert_eq!(observe(&mut state, 1, lost, 0), Some(Ahead));
    start(&mut state, &[&[1]]).unwrap();
    let is_ahead = [1, 2].map(|number| wanted::is_ahead_of(&state, cell(1), &state.fleet.rollouts[&number]));
    assert_eq!((is_ahead, wanted::cells_ahead(&state).count()), ([true, false], 1));
    succeed(&mut state, 1);
    assert_eq!(wanted::site_state(&state, cell(1), FILE), Some(Current));
    steer(&mut state, 2, UNDO).unwrap();
    succeed(&mut state, 1);
    assert_eq!((wanted::site_state(&state, cell(1), FILE), due(&state, 1)), (Some(Ahead), vec![]));
}

#[test]
fn restored_cell_is_behind_but_a_forgotten_file_is_not_sent_again() {
    let mut state = top();
    let [first, ..] = [(); 3].map(|()| roll_out(&mut state, &[1]));
    assert_eq!(observe(&mut state.clone(), 1, None, 0), Some(Unknown));
    assert_eq!(observe(&mut state.clone(), 1, None, 1), Some(Behind));
    assert_eq!(observe(&mut state, 1, first, 1), Some(Behind));
    assert_eq!((due(&state, 1), missed(&state, 1, 3)), (vec![3], vec![2]));
}

#[test]
fn missed_undo_comes_first_and_leaves_no_approval() {
    let mut state = top();
    set_link(&mut state, 2, false);
    roll_out(&mut state, &[1, 2]);
    roll_out(&mut state, &[1, 2]);
    steer(&mut state, 2, UNDO).unwrap();
    succeed(&mut state, 1);
    assert_eq!(wanted::with_variables(&state, cell(2), FILE).unwrap().number, 1);
    roll_out(&mut state, &[1, 2]);
    assert_eq!(due(&state, 2), [2]);
    end(&mut state, 2, 2, Stage::Skipped);
    assert_eq!((due(&state, 2), missed(&state, 2, 3)), (vec![3], vec![1]));
}

#[test]
fn wanted_state_outlives_fifty_rollouts() {
    let mut state = top();
    roll_out(&mut state, &[2]);
    let tickets: Vec<_> = (0..60).map(|_| roll_out(&mut state, &[1])).collect();
    assert_eq!(state.fleet.rollouts.len(), 51);
    assert_eq!(wanted::site_state(&state, cell(2), FILE), Some(Current));
    assert_eq!(observe(&mut state, 1, tickets[0], 1), Some(Behind));
}

#[test]
fn regions_roll_out_and_are_undone_side_by_side() {
    let mut state = top();
    start(&mut state, &[&[1]]).unwrap();
    start(&mut state, &[&[2]]).unwrap();
    assert!(start(&mut state, &[&[1, 3]]).unwrap_err().contains("rollout 1"));
    steer(&mut state, 1, UNDO).unwrap();
}

fn start_for_hosts(state: &mut State, site: &str) -> Result<Outcome, String> {
    let new = NewRollout { site: site.into(), ..request(state, &[&[1, 2]]) };
    change(state, FleetChange::StartRollout(new))
}

#[test]
fn rollout_for_hosts_cannot_be_undone() {
    for site in [RELEASES, REBOOTS] {
        let mut state = top();
        start_for_hosts(&mut state, site).unwrap();
        assert!(steer(&mut state, 1, UNDO).unwrap_err().contains("cannot be undone"), "{site}");
    }
}

#[test]
fn release_replaces_a_missed_release_but_not_a_missed_reboot() {
    let mut state = top();
    set_link(&mut state, 2, false);
    for (number, site) in [(1, REBOOTS), (2, RELEASES), (3, RELEASES)] {
        start_for_hosts(&mut state, site).unwrap();
        end(&mut state, number, 1, Stage::Succeeded);
        prove(&mut state, number, 1, Proof::Given);
    }
    assert_eq!(due(&state, 2), [1, 3]);
}

#[test]
fn relabelled_cell_follows_the_file_of_its_region_once() {
    let mut state = top();
    for (number, region) in [(1, "north"), (2, "south")] {
        let selector =
            vec![Requirement { key: "region".into(), operator: Operator::In, values: vec![region.into()] }];
        let new = NewRollout {
            follow: Some(Follow { selector, excluded: [].into() }),
            ..request(&state, &[&[number]])
        };
        change(&mut state, FleetChange::StartRollout(new)).unwrap();
        succeed(&mut state, number);
    }
    for (region, original) in [("south", 2), ("north", 1)] {
        let copy =
            FleetChange::StartRollout(NewRollout { copy_of: Some(original), ..request(&state, &[&[3]]) });
        change(&mut state, copy.clone()).unwrap_err();
        let labels = [("region".into(), Some(region.into()))].into();
        change(&mut state, FleetChange::LabelCell { cell: cell(3), labels }).unwrap();
        change(&mut state, copy).unwrap();
        succeed(&mut state, 3);
        assert!(wanted::to_follow(&state, cell(3)).is_empty());
    }
}

#[test]
fn renamed_file_waits_for_its_earlier_name_and_ends_its_following() {
    let mut state = top();
    set_link(&mut state, 2, false);
    let follow = Some(Follow { selector: Vec::new(), excluded: [].into() });
    let first = NewRollout { follow, ..request(&state, &[&[1, 2]]) };
    change(&mut state, FleetChange::StartRollout(first)).unwrap();
    succeed(&mut state, 1);
    assert_eq!(wanted::to_follow(&state, cell(3)).len(), 1);

    let (site, renamed_from) = ("store".to_owned(), Some("shop".to_owned()));
    let second = NewRollout { site, renamed_from, ..request(&state, &[&[1, 2]]) };
    change(&mut state, FleetChange::StartRollout(second)).unwrap();
    assert!(wanted::to_follow(&state, cell(3)).is_empty());
    assert_eq!(due(&state, 2), [1]);
    end(&mut state, 1, 2, Stage::Succeeded);
    assert_eq!(due(&state, 2), [2]);
}

fn restore(state: &mut State, at: u64) {
    begin_generation(state, Timestamp(at), &"a backup".into(), false, &Default::default());
}

#[test]
fn restore_does_not_pause_a_rollout_whose_late_cell_has_caught_up() {
    let mut state = top();
    set_link(&mut state, 2, false);
    roll_out(&mut state, &[1, 2]);
    roll_out(&mut state, &[1, 2]);
    end(&mut state, 2, 2, Stage::Succeeded);
    restore(&mut state, 1 << 41);
    assert_eq!(state.fleet.rollouts[&1].state, RolloutState::Done);
}

#[test]
fn resumed_rollout_leaves_a_cell_with_a_lost_undo() {
    for is_restored_twice in [false, true] {
        let mut state = top();
        start(&mut state, &[&[1]]).unwrap();
        let (known, mut lost) = (ticket(&state, 1, 1), state.clone());
        if is_restored_twice {
            restore(&mut lost, 1 << 40);
        }
        steer(&mut lost, 1, UNDO).unwrap();
        restore(&mut state, 1 << 41);
        steer(&mut state, 1, RolloutChange::Resume { skips_failed: false }).unwrap();
        assert_eq!(observe(&mut state.clone(), 1, Some(known), 0), Some(Behind));
        assert_eq!(observe(&mut state, 1, Some(ticket(&lost, 1, 1)), 0), Some(Ahead));
        assert!(wanted::is_ahead_of(&state, cell(1), &state.fleet.rollouts[&1]));
    }
}

#[test]
fn undo_on_a_restored_top_asks_the_cells_of_later_waves() {
    let mut state = top();
    start(&mut state, &[&[1], &[2]]).unwrap();
    let mut lost = state.clone();
    succeed(&mut lost, 1);
    restore(&mut state, 1 << 41);
    steer(&mut state, 1, UNDO).unwrap();
    assert_eq!(due(&state, 2), [1]);
    assert_eq!(observe(&mut state, 2, Some(ticket(&lost, 1, 2)), 0), Some(Ahead));
}

#[test]
fn missed_approvals_outlive_fifty_rollouts_with_the_failed_one_that_limits_them() {
    let mut state = top();
    set_link(&mut state, 2, false);
    for number in 1..=60 {
        roll_out(&mut state, &[1, 2]);
        if number == 2 {
            end(&mut state, 2, 2, Stage::Failed);
        }
    }
    assert_eq!(missed(&state, 2, 60)[..2], [1, 3]);
    let limiting = wanted::since_missed(&state, cell(2), FILE, 60);
    assert!(limiting.iter().map(|(it, _)| it.number).eq(1..60));
}

#[test]
fn used_approval_does_not_return_when_later_rollouts_are_forgotten() {
    let mut state = top();
    set_link(&mut state, 2, false);
    roll_out(&mut state, &[3, 2]);
    for number in 2..=60 {
        roll_out(&mut state, &[1, 2]);
        if number == 2 {
            end(&mut state, 2, 2, Stage::Succeeded);
        }
    }
    assert_eq!(missed(&state, 2, 60)[0], 3);
}

#[test]
fn cell_with_a_replaced_undo_is_not_behind_forever() {
    let mut state = top();
    roll_out(&mut state, &[1]);
    steer(&mut state, 1, UNDO).unwrap();
    steer(&mut state, 1, RolloutChange::Pause).unwrap();
    start(&mut state, &[&[1]]).unwrap();
    steer(&mut state, 2, UNDO).unwrap();
    end(&mut state, 2, 1, Stage::Skipped);
    assert_eq!(wanted::site_state(&state, cell(1), FILE), Some(CellSiteState::Failed));
}

#[test]
fn undo_does_not_hide_the_changes_of_a_replaced_rollout() {
    let mut state = top();
    start(&mut state, &[&[1]]).unwrap();
    let taken = Some(ticket(&state, 1, 1));
    observe(&mut state, 1, taken, 0);
    steer(&mut state, 1, RolloutChange::Pause).unwrap();
    roll_out(&mut state, &[1]);
    steer(&mut state, 2, UNDO).unwrap();
    succeed(&mut state, 1);
    end(&mut state, 1, 1, Stage::Skipped);
    assert_eq!(wanted::site_state(&state, cell(1), FILE), Some(CellSiteState::Failed));
}

#[test]
fn cell_that_was_restored_to_before_a_lost_rollout_is_not_ahead() {
    let mut state = top();
    let first = roll_out(&mut state, &[1]);
    let lost = roll_out(&mut state.clone(), &[1]);
    observe(&mut state, 1, lost, 0);
    roll_out(&mut state, &[1]);
    assert_eq!(state.fleet.rollouts[&2].targets[&cell(1)].lost, Some(2));
    assert_eq!(observe(&mut state, 1, first, 1), Some(Behind));
    assert_eq!(state.fleet.rollouts[&2].targets[&cell(1)].lost, None);
}

#[test]
fn order_that_arrives_after_its_undo_is_undone() {
    let mut state = top();
    start(&mut state, &[&[1]]).unwrap();
    let delayed = Some(ticket(&state, 1, 1));
    steer(&mut state, 1, UNDO).unwrap();
    end(&mut state, 1, 1, Stage::Skipped);
    observe(&mut state, 1, delayed, 0);
    assert_eq!(due(&state, 1), [1]);
}

#[test]
fn undo_that_waits_for_its_window_can_be_made_urgent() {
    let mut state = top();
    state.cluster.as_mut().unwrap().version = version::CLUSTER_VERSION;
    roll_out(&mut state, &[1]);
    steer(&mut state, 1, UNDO).unwrap();
    end(&mut state, 1, 1, Stage::Waiting);
    let earlier = ticket(&state, 1, 1);
    steer(&mut state, 1, RolloutChange::Undo { is_urgent: true, accepts_data_loss: false }).unwrap();
    assert!(state.fleet.rollouts[&1].is_urgent && ticket(&state, 1, 1).is_later_than(earlier));
}

#[test]
fn rollout_and_its_undo_are_incomplete_while_a_cell_is_absent() {
    let mut state = top();
    state.cluster.as_mut().unwrap().version = version::CLUSTER_VERSION;
    set_link(&mut state, 2, false);
    roll_out(&mut state, &[1, 2]);
    assert_eq!(workflows::of_rollout(&state, 1, false), Some(workflow::Ending::Incomplete));
    set_link(&mut state, 1, false);
    steer(&mut state, 1, UNDO).unwrap();
    steer(&mut state, 1, RolloutChange::Advance).unwrap();
    assert_eq!(workflows::of_rollout(&state, 1, true), Some(workflow::Ending::Incomplete));
    set_link(&mut state, 1, true);
    assert_eq!(workflows::of_rollout(&state, 1, true), None);
    end(&mut state, 1, 1, Stage::Succeeded);
    assert_eq!(workflows::of_rollout(&state, 1, true), Some(workflow::Ending::Incomplete));
    set_link(&mut state, 2, true);
    end(&mut state, 1, 2, Stage::Succeeded);
    assert_eq!(workflows::of_rollout(&state, 1, true), Some(workflow::Ending::Succeeded));
}

#[test]
fn paused_order_holds_disks_only_while_its_top_can_resume_it() {
    let mut state = top();
    state.cluster.as_mut().unwrap().version = version::CLUSTER_VERSION;
    let id = Uuid::from_u128(1);
    let ticket = Ticket { top: cell(9), rollout: 1, issued: AsOf::default(), id: Some(id) };
    let of_site = |change| FleetChange::Site { name: FILE.1.into(), change };
    let take =
        SiteChange::Take { order: Some(Secret::new(Vec::new())), ticket, expected: None, continues: false };
    for (case, step, open) in [
        ("waiting", of_site(take), Some(1)),
        ("reported", FleetChange::SetOpenRollouts(Some([id].into())), Some(1)),
        ("paused", of_site(SiteChange::Hold { ticket, is_held: true }), Some(1)),
        ("replaced", FleetChange::SetOpenRollouts(Some([Uuid::from_u128(2)].into())), None),
        ("without a top", FleetChange::SetOpenRollouts(None), None),
    ] {
        change(&mut state, step).unwrap();
        assert_eq!(rollouts::open_rollout(&state, state.fleet.site(FILE.0, FILE.1).unwrap()), open, "{case}");
    }
}

/// Cells 1 and 2 have rollout 1, which cell 3 is to follow.
fn followed(version: u32) -> State {
    let mut state = top();
    state.cluster.as_mut().unwrap().version = version;
    start_followed(&mut state, "shop", &[&[1, 2]]);
    set_link(&mut state, 2, false);
    end(&mut state, 1, 2, Stage::Succeeded);
    succeed(&mut state, 1);
    set_link(&mut state, 2, true);
    state
}

fn start_followed(state: &mut State, site: &str, waves: &[&[u128]]) {
    let follow = Some(Follow { selector: Vec::new(), excluded: [].into() });
    let renamed_from = (site != FILE.1).then(|| FILE.1.to_owned());
    let new = NewRollout { follow, site: site.into(), renamed_from, ..request(state, waves) };
    change(state, FleetChange::StartRollout(new)).unwrap();
}

fn to_follow(state: &State, number: u128) -> Vec<u32> {
    wanted::to_follow(state, cell(number)).iter().map(|it| it.number).collect()
}

fn variables(state: &State) -> [u32; 2] {
    [1, 2].map(|number| wanted::with_variables(state, cell(number), FILE).unwrap().number)
}

#[test]
fn cancelled_rollout_counts_only_where_its_changes_stay() {
    for (version, stage, counting, following) in [
        (10, Stage::Waiting, [1, 1], vec![1]),
        (10, Stage::Failed, [1, 1], vec![1]),
        (10, Stage::Applying, [2, 1], vec![1]),
        (10, Stage::Succeeded, [2, 1], vec![1]),
        (9, Stage::Waiting, [2, 2], vec![]),
    ] {
        let mut state = followed(version);
        start_followed(&mut state, "shop", &[&[1], &[2]]);
        end(&mut state, 2, 1, stage);
        steer(&mut state, 2, RolloutChange::Cancel).unwrap();
        assert_eq!((variables(&state), to_follow(&state, 3)), (counting, following), "{version}, {stage:?}");
    }
}

#[test]
fn cancelled_rename_does_not_end_the_following() {
    let mut state = followed(10);
    start_followed(&mut state, "store", &[&[1, 2]]);
    steer(&mut state, 2, RolloutChange::Cancel).unwrap();
    assert_eq!(to_follow(&state, 3), [1]);
}

#[test]
fn cell_follows_after_dropping_a_rollout_but_not_a_copy() {
    let mut state = followed(10);
    start(&mut state, &[&[3]]).unwrap();
    steer(&mut state, 2, RolloutChange::Cancel).unwrap();
    assert!(to_follow(&state, 3).is_empty());
    end(&mut state, 2, 3, Stage::Skipped);
    let copy = NewRollout { copy_of: Some(1), ..request(&state, &[&[3]]) };
    change(&mut state, FleetChange::StartRollout(copy)).unwrap();
    steer(&mut state, 3, RolloutChange::Cancel).unwrap();
    end(&mut state, 3, 3, Stage::Skipped);
    assert!(to_follow(&state, 3).is_empty());
}

#[test]
fn variables_outlive_fifty_cancelled_rollouts() {
    let mut state = followed(10);
    start(&mut state, &[&[1], &[2]]).unwrap();
    steer(&mut state, 2, RolloutChange::Pause).unwrap();
    for number in 3..60 {
        start(&mut state, &[&[1], &[2]]).unwrap();
        steer(&mut state, number, RolloutChange::Cancel).unwrap();
    }
    assert_eq!((variables(&state), to_follow(&state, 3)), ([1, 1], vec![1]));
}

#[test]
fn following_outlives_a_cancelled_rollout_that_all_own_cells_have() {
    let mut state = followed(10);
    start_followed(&mut state, "shop", &[&[1, 2]]);
    [1, 2].into_iter().for_each(|cell| end(&mut state, 2, cell, Stage::Succeeded));
    steer(&mut state, 2, RolloutChange::Cancel).unwrap();
    assert_eq!((variables(&state), to_follow(&state, 3)), ([2, 2], vec![1]));
}

#[test]
fn problem_of_an_absent_canary_can_be_accepted() {
    let (mut state, accept) = (top(), RolloutChange::AcceptProblems { skips_failed: false });
    state.cluster.as_mut().unwrap().version = 10;
    start(&mut state, &[&[1], &[2]]).unwrap();
    end(&mut state, 1, 1, Stage::Succeeded);
    assert!(steer(&mut state, 1, accept.clone()).unwrap_err().contains("not waiting for a problem"));
    prove(&mut state, 1, 1, Proof::Problem("node n1 is down".into()));
    set_link(&mut state, 1, false);
    steer(&mut state, 1, RolloutChange::Advance).unwrap_err();
    steer(&mut state, 1, accept).unwrap();
    steer(&mut state, 1, RolloutChange::Advance).unwrap();
    assert_eq!(due(&state, 2), [1]);
}
