//! The decisions of a top during one visit to a cell, in the order of their use. `holm_node_background::rollouts` does the I/O.

use holm_api::Code;
use holm_api::site::{ApplyOptions, ApplySite};
use holm_model::cell::AsOf;
use holm_model::command::{FleetChange, NewRollout, RolloutChange};
use holm_model::limits::clip;
use holm_model::rollout::{KEPT_MAX, PresentFile, PresentState, Proof, Rollout, RolloutState};
use holm_model::rollouts::wants_proof;
use holm_model::site::{NOTES_MAX, Progress, Stage, Ticket};
use holm_model::version::Feature;
use holm_model::{ClusterId, State, Timestamp, wanted};
use holm_node_cells::exchange::{
    Evidence, Expected, SiteCall, SiteOrder, SiteReply, SiteStates, StatesQuery, UpdateReply,
};
use uuid::Uuid;

use super::approvals::{Approvals, of_missed_rollout};
use super::orders::{Orders, Stored, seen_revisions};
use super::problems::NewProblems;
use super::variables;
use super::wording::AHEAD;
use crate::sites::order::{pack, unpack};
use crate::{Failure, Project, Result};

/// Most text about local edits in one entry of the log. Beyond it, the edits are only counted.
const EDITS_BYTES_MAX: usize = 64 << 10;

pub enum Next {
    Call(Box<SiteCall>),
    Record(Box<FleetChange>),
    Wait,
}

/// The first request of a visit. The cell learns of each open rollout before it gets the order.
pub fn query(state: &State, cell: ClusterId) -> StatesQuery {
    let is_open = |rollout: &&Rollout| {
        !rollout.is_for_hosts()
            && rollout.targets.get(&cell).is_some_and(|it| it.issued.is_some() && rollout.is_open_for(it))
    };
    StatesQuery {
        open_rollouts: Some(state.fleet.rollouts.values().filter(is_open).filter_map(Rollout::id).collect()),
    }
}

/// The command that stores the cell's report. None if the report has nothing new.
pub fn observation(state: &State, cell: ClusterId, states: &SiteStates) -> Option<FleetChange> {
    let top = state.cluster.as_ref().filter(|_| state.supports(Feature::WantedStates))?.id;
    let now = AsOf { generation: state.generation(), revision: state.revision };
    let (mut files, mut bytes) = (Vec::new(), 0);
    for site in &states.sites {
        let Some(ticket) = site.ticket.filter(|it| it.top == top) else { continue };
        let mut local_edits = Vec::new();
        if site.is_applied_locally {
            local_edits.push("the file was applied in the cell itself".to_owned());
        }
        let listed = if bytes < EDITS_BYTES_MAX { site.local_edits.len().min(NOTES_MAX - 2) } else { 0 };
        local_edits.extend(site.local_edits[..listed].iter().map(|it| clip(it)));
        if site.local_edit_count > listed {
            local_edits.push(format!("{} more", site.local_edit_count - listed));
        }
        bytes += local_edits.iter().map(String::len).sum::<usize>();
        let known = wanted::present(state, cell, (site.project.as_str(), site.site.as_str()));
        files.push(PresentFile {
            project: site.project.clone(),
            site: site.site.clone(),
            ticket,
            since: known.filter(|it| it.ticket.is_same(ticket)).map_or(now, |it| it.since),
            has_succeeded: site.progress.stage == Stage::Succeeded,
            is_interrupted: site.is_interrupted,
            local_edits,
        });
    }
    let observation = PresentState { as_of: states.as_of, began: states.began, files };
    let is_new = match state.fleet.observations.get(&cell) {
        Some(old) => old.files != observation.files || observation.is_restored_since(old),
        None => !observation.files.is_empty(),
    };
    is_new.then_some(FleetChange::Observe { cell, observation })
}

/// None until the cell's wave is released.
pub fn ticket(state: &State, cell: ClusterId, rollout: &Rollout) -> Option<Ticket> {
    let (top, issued) = (state.cluster.as_ref()?.id, rollout.targets.get(&cell)?.issued?);
    Some(Ticket { top, rollout: rollout.number, issued, id: rollout.id() })
}

/// The step for one of the rollouts that are due. `state` must include the observation of `states`, which a cell of 0.4.0 lacks.
pub fn next(
    state: &State,
    cell: ClusterId,
    rollout: &Rollout,
    states: Option<&SiteStates>,
    now: Timestamp,
) -> Next {
    let Some(ticket) = ticket(state, cell, rollout) else { return Next::Wait };
    let mut sites = states.into_iter().flat_map(|it| &it.sites);
    let site = sites.find(|it| it.project == rollout.project && it.site == rollout.site);
    let held = site.and_then(|it| it.ticket);
    // Without stored reports and ids, only its time shows that a rollout is from before the restore.
    let is_ahead_without_ids = !state.supports(Feature::WantedStates)
        && held.is_some_and(|it| it.top == ticket.top && wanted::is_lost_moment(state, it.issued))
        && state.generations.last().is_some_and(|it| rollout.started_at < it.at);
    if is_ahead_without_ids || wanted::is_ahead_of(state, cell, rollout) {
        return match rollout.is_held() {
            true => Next::Wait,
            false => Next::Record(Box::new(failure(cell, ticket, AHEAD.to_owned()))),
        };
    }
    // A cell only pauses a replaced undo, so a cancelled one is presented as an ordinary order, which it drops.
    let cancels_undo = rollout.is_undo && rollout.cancelled_by.is_some() && states.is_some();
    let drops_undo = cancels_undo
        && held.is_some_and(|it| it.has_rollout_of(ticket))
        && site.is_some_and(|it| it.progress.stage < Stage::Applying);
    if cancels_undo && !drops_undo && !held.is_some_and(|it| it.is_same(ticket)) {
        return Next::Record(Box::new(failure(cell, ticket, "the undo was cancelled".to_owned())));
    }
    let expected = match states.is_some() && state.supports(Feature::WantedStates) {
        true => Expected::of(held),
        false => Expected::Unknown,
    };
    Next::Call(Box::new(SiteCall {
        ticket,
        site: rollout.site.clone(),
        is_held: rollout.is_held(),
        is_undo: rollout.is_undo && !drops_undo,
        is_replaced: rollout.state == RolloutState::Replaced,
        order: None,
        expected,
        is_soaking: rollout.targets[&cell].progress.stage == Stage::Succeeded,
        wants_evidence: wants_proof(rollout, &rollout.targets[&cell], now),
        age_ms: Some(now.since_ms(rollout.started_at)),
    }))
}

/// The order for a cell that has requested it. `is_old_cell` is true if the cell runs 0.4.0.
pub fn order(state: &State, cell: ClusterId, rollout: &Rollout, is_old_cell: bool) -> Result<SiteOrder> {
    let stored: Stored = unpack(&rollout.order)?;
    if !rollout.is_undo {
        let project = Project::default().of_record(&rollout.project);
        let (_, mut order) = Orders::new(&stored)?.of(state, &project, cell, &rollout.targets[&cell].name)?;
        Approvals::default().add_missed(state, cell, rollout.file(), rollout.number, &mut order)?;
        return Ok(order);
    }
    if let Some(risk) =
        risk_in_old_cell(state, rollout, stored.options).filter(|_| is_old_cell && !rollout.accepts_data_loss)
    {
        return Err(Failure::new(Code::WrongState, risk));
    }
    Ok(SiteOrder {
        request: ApplySite { options: stored.options, ..ApplySite::default() },
        window: stored.window_of(cell)?.filter(|_| !rollout.is_urgent),
        accepts_data_loss: rollout.accepts_data_loss,
        approved_at: stored.approved_at(cell),
        of_missed_rollout: of_missed_rollout(state, cell, rollout, &stored)?,
        ..SiteOrder::default()
    })
}

/// A cell of 0.4.0 takes no disks from the trash, and recognizes a rollout only by its number.
pub(super) fn risk_in_old_cell(state: &State, rollout: &Rollout, options: ApplyOptions) -> Option<String> {
    let risk = if holm_site_file::can_destroy_disks(options) {
        "would give deleted and rebuilt VMs blank disks"
    } else if rollout.identity.map_or(state.generation(), |it| it.began.generation) > 1 {
        "could also undo a rollout that the restored top has lost"
    } else {
        return None;
    };
    Some(format!(
        "the cell runs Holm 0.4.0, which {risk}. Roll out the earlier file, or run `holm rollout undo {} --accept-data-loss`",
        rollout.number
    ))
}

pub fn failure(cell: ClusterId, ticket: Ticket, message: String) -> FleetChange {
    report(cell, ticket, Progress::new(Stage::Failed, message))
}

fn report(cell: ClusterId, ticket: Ticket, progress: Progress) -> FleetChange {
    FleetChange::Rollout {
        number: ticket.rollout,
        change: RolloutChange::Report { cell, issued: ticket.issued, progress },
    }
}

/// The commands that store a reply. `rollout` is the record from which the call was made.
pub fn changes(
    cell: ClusterId,
    rollout: &Rollout,
    call: &SiteCall,
    mut reply: SiteReply,
    problems: Option<NewProblems>,
) -> Vec<FleetChange> {
    let (target, mut changes) = (&rollout.targets[&cell], Vec::new());
    // The reply to a dropped undo can be about the rollout itself, so the next visit reads the result.
    if reply.is_conflict || call.is_undo != rollout.is_undo {
        return changes;
    }
    if rollout.cancelled_by.is_some() && reply.progress.stage == Stage::Skipped {
        reply.progress = Progress::new(Stage::Skipped, "the rollout was cancelled");
    }
    let versions = match reply.update {
        Some(UpdateReply::LacksVersions) => {
            let change =
                RolloutChange::PauseFor { cell, issued: call.ticket.issued, progress: reply.progress };
            return vec![FleetChange::Rollout { number: rollout.number, change }];
        }
        Some(UpdateReply::Installed(versions)) => versions,
        Some(UpdateReply::WantsVersions) | None => Default::default(),
    };
    let is_checked = call.wants_evidence && reply.progress.stage == Stage::Succeeded;
    if reply.progress != target.progress {
        changes.push(report(cell, call.ticket, reply.progress));
    }
    let proof = match reply.evidence {
        Some(Evidence::Proved | Evidence::Unneeded) => Proof::Given,
        Some(Evidence::Nothing(why)) => Proof::Missing(clip(&why)),
        Some(Evidence::Pending(why)) => Proof::Pending(clip(&why)),
        None => Proof::Unsupported,
    };
    let (proof, problems) = match problems {
        Some(new) => (Proof::Problem(new.description), new.keys),
        None => (proof, Default::default()),
    };
    let is_news = target.proof.as_ref() != Some(&proof) || target.new_problems != problems;
    if let Some(soak_since) = rollout.soak_since.filter(|_| is_checked && is_news) {
        changes.push(FleetChange::Rollout {
            number: rollout.number,
            change: RolloutChange::Prove { cell, soak_since, proof, problems, versions },
        });
    }
    changes
}

/// Starts a rollout for a cell that follows a file. No plan has shown this cell, so the copy cannot replace or delete a disk.
pub fn copy_to_follow(state: &State, cell: ClusterId, id: Uuid) -> Result<Option<FleetChange>> {
    let Some(original) = wanted::to_follow(state, cell).pop() else { return Ok(None) };
    if state.fleet.rollouts.len() >= KEPT_MAX {
        return Err(
            holm_model::Reason::Limit { message: holm_model::codes::too_many_rollouts(&KEPT_MAX) }.into()
        );
    }
    let mut stored: Stored = unpack(&original.order)?;
    stored.options =
        ApplyOptions { allow_rebuild: false, allow_replace: false, prune: false, ..stored.options };
    stored.seen = Some(seen_revisions(state, &[cell]));
    stored.variables.retain(|id, _| *id == cell);
    if stored.is_inherited || stored.variables.is_empty() {
        stored.variables =
            variables::of_cells(state, &original.project, std::slice::from_ref(&original.site), &[cell])?;
        stored.is_inherited = true;
    }
    let new = NewRollout::new(original.site.clone(), pack(&stored)?, vec![vec![cell]], 0);
    Ok(Some(FleetChange::StartRollout(NewRollout {
        id: Some(id),
        copy_of: Some(original.number),
        renamed_from: original.renamed_from.clone(),
        ..new
    })))
}
