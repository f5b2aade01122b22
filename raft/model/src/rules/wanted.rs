//! The wanted state of each cell, and its comparison with the cell's reports.
//!
//! The wanted state is derived from the rollouts that include the cell. The top keeps each rollout while a cell depends on it.

mod following;
mod retention;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

pub use self::following::to_follow;
pub(crate) use self::retention::to_retire;
use crate::records::cell::{AsOf, Cell};
use crate::records::rollout::{FileName, PresentFile, Rollout, RolloutState, Target, UPDATES};
use crate::records::site::Stage;
use crate::rules::rollouts::is_watched;
use crate::state::replicated::State;
use crate::values::id::ClusterId;
use crate::values::version::Feature;

/// A rollout, and the part of one cell in it.
pub type Part<'a> = (&'a Rollout, &'a Target);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum CellSiteState {
    Current,
    /// The cell has its order, and has not finished.
    Updating,
    /// The cell has yet to get its order.
    Behind,
    /// The cell has an order that the top has lost. It stays unchanged until a new rollout.
    Ahead,
    Failed,
    /// The cell does not report the file.
    Unknown,
}

impl CellSiteState {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Current => "current",
            Self::Updating => "updating",
            Self::Behind => "behind",
            Self::Ahead => "ahead",
            Self::Failed => "failed",
            Self::Unknown => "unknown",
        }
    }
}

/// The rollouts of a file that include the cell, newest first.
pub fn history<'a>(state: &'a State, cell: ClusterId, file: FileName<'_>) -> impl Iterator<Item = Part<'a>> {
    let of_file = state.fleet.rollouts.values().rev().filter(move |it| it.file() == file);
    of_file.filter_map(move |it| Some((it, it.targets.get(&cell)?)))
}

/// The part of the history that was released to the cell, and was neither skipped nor undone.
pub fn revisions<'a>(
    state: &'a State,
    cell: ClusterId,
    file: FileName<'_>,
) -> impl Iterator<Item = Part<'a>> {
    history(state, cell, file)
        .filter(|(it, target)| target.issued.is_some() && !it.is_undo && !it.leaves_out(target))
}

/// The files that a cell has or is to get.
pub fn files(state: &State, cell: ClusterId) -> BTreeSet<FileName<'_>> {
    let wanted = state.fleet.rollouts.values().filter(|it| it.targets.contains_key(&cell)).map(Rollout::file);
    let reported = state.fleet.observations.get(&cell).into_iter().flat_map(|it| &it.files);
    wanted.chain(reported.map(PresentFile::file)).collect()
}

/// The latest revision, or a later undo that has not succeeded.
pub fn assignment<'a>(state: &'a State, cell: ClusterId, file: FileName<'_>) -> Option<Part<'a>> {
    history(state, cell, file).find(|(it, target)| target.issued.is_some() && !it.leaves_out(target))
}

/// The rollouts that the top must ask the cell about, one per file. An undo that the cell has missed precedes later rollouts.
/// A renamed file waits for the rollout of its earlier name.
pub fn due(state: &State, cell: ClusterId) -> Vec<Part<'_>> {
    let mut parts = Vec::new();
    for file in files(state, cell) {
        let undo =
            history(state, cell, file).find(|(it, target)| it.is_undo && !it.is_held() && target.is_open());
        let next =
            undo.filter(|_| state.supports(Feature::WantedStates)).or_else(|| assignment(state, cell, file));
        parts.extend(next.filter(|(it, target)| is_watched(it, target)));
    }
    let working =
        Vec::from_iter(parts.iter().filter(|(it, target)| target.is_open() && !it.is_held()).map(|it| it.0));
    parts.retain(|(it, _)| !working.iter().any(|earlier| it.renames(earlier)));
    parts.sort_by_key(|(it, _)| it.number);
    parts
}

/// Whether the rollout is in effect in a cell: it gives the cell its variables and images, and takes the place of earlier rollouts.
///
/// That is so from its start, even before the cell's wave. An undo ends it in all cells. A cancellation ends it in the cells that
/// are not known to keep its changes.
pub fn counts(state: &State, (rollout, target): Part<'_>) -> bool {
    !rollout.is_undo
        && (matches!(target.progress.stage, Stage::Applying | Stage::Succeeded)
            || !is_cancelled(state, rollout))
}

/// The cancellation of a rollout also ends the unfinished ones that it has replaced.
fn is_cancelled(state: &State, rollout: &Rollout) -> bool {
    let is_later =
        |it: &&Rollout| it.number > rollout.number && it.copy_of.is_none() && it.file() == rollout.file();
    let mut chain = std::iter::once(rollout).chain(state.fleet.rollouts.values().filter(is_later));
    let last = chain.find(|it| it.state != RolloutState::Replaced || it.cancelled_by.is_some());
    last.is_some_and(|it| it.cancelled_by.is_some()) && state.supports(Feature::CancelledRollouts)
}

/// The rollout that stores the cell's variables.
pub fn with_variables<'a>(state: &'a State, cell: ClusterId, file: FileName<'_>) -> Option<&'a Rollout> {
    history(state, cell, file).find(|part| counts(state, *part)).map(|(it, _)| it)
}

/// The rollouts with numbers below `before` whose approvals the cell has yet to use, oldest first.
pub fn missed<'a>(state: &'a State, cell: ClusterId, file: FileName<'_>, before: u32) -> Vec<&'a Rollout> {
    let mut missed = Vec::new();
    // An approval from before a lost rollout was not given for reverting that rollout.
    let mut is_lost = lost_rollout(state, cell, file).is_some();
    for (rollout, target) in revisions(state, cell, file) {
        if is_lost && !is_new(state, cell, rollout) && target.lost.is_none()
            || target.progress.stage == Stage::Succeeded
        {
            break;
        }
        if rollout.number < before && target.is_open() {
            missed.push(rollout);
        }
        is_lost |= target.lost.is_some();
    }
    missed.reverse();
    missed
}

/// The rollout that the cell has missed, and is to get as soon as it has undone the one with the number `undone`.
pub fn after_undo<'a>(
    state: &'a State,
    cell: ClusterId,
    file: FileName<'_>,
    undone: u32,
) -> Option<Part<'a>> {
    revisions(state, cell, file)
        .filter(|(it, _)| it.number < undone)
        .take_while(|(_, target)| target.progress.stage != Stage::Succeeded)
        .find(|(it, target)| target.is_open() && it.state != RolloutState::Replaced)
}

/// The first missed rollout and the later ones that the cell may have applied in part, oldest first. Their files limit the approvals.
pub fn since_missed<'a>(state: &'a State, cell: ClusterId, file: FileName<'_>, before: u32) -> Vec<Part<'a>> {
    let first = missed(state, cell, file, before).first().map_or(before, |it| it.number);
    let mut parts = Vec::from_iter(history(state, cell, file).filter(|(it, target)| {
        (first..before).contains(&it.number)
            && target.issued.is_some()
            && target.progress.stage != Stage::Succeeded
    }));
    parts.reverse();
    parts
}

pub fn present<'a>(state: &'a State, cell: ClusterId, file: FileName<'_>) -> Option<&'a PresentFile> {
    state.fleet.observations.get(&cell)?.file(file)
}

/// Whether a restore or a recovery has removed this moment from the top's history.
pub fn is_lost_moment(state: &State, moment: AsOf) -> bool {
    moment.generation > state.generation()
        || state.generations.iter().any(|it| {
            it.number > moment.generation && moment.revision > it.kept
                || it.number == moment.generation && moment.revision < it.began
        })
}

/// The rollout that has issued the cell's ticket. A cell before cluster version 8 stores no ids.
pub fn issuer<'a>(state: &'a State, cell: ClusterId, present: &PresentFile) -> Option<Part<'a>> {
    let ticket = present.ticket;
    let rollout = state.fleet.rollouts.get(&ticket.rollout).filter(|it| it.file() == present.file())?;
    let is_same = match ticket.id {
        Some(id) => rollout.id() == Some(id),
        None => rollout.identity.is_none_or(|it| it.began <= ticket.issued),
    };
    let target = rollout.targets.get(&cell)?;
    // A lost ticket of a known rollout can be that of its undo.
    let is_known = Some(ticket.issued) <= target.issued && !is_lost_moment(state, ticket.issued);
    (is_same && is_known).then_some((rollout, target))
}

/// If the cell is ahead, the number that its rollout had before the top lost it.
pub fn lost_rollout(state: &State, cell: ClusterId, file: FileName<'_>) -> Option<u32> {
    let (present, fleet) = (present(state, cell, file)?, &state.fleet);
    if let Some((rollout, target)) = issuer(state, cell, present) {
        return target.lost.filter(|_| rollout.leaves_out(target));
    }
    let number = present.ticket.rollout;
    let is_retired = match present.ticket.id {
        Some(id) => fleet.retired.get(&number) == Some(&Some(id)),
        None => !fleet.rollouts.contains_key(&number) && number < next_number(state),
    };
    (!is_retired || is_lost_moment(state, present.ticket.issued)).then_some(number)
}

pub fn next_number(state: &State) -> u32 {
    let last = state.fleet.rollouts.keys().next_back().max(state.fleet.retired.keys().next_back());
    last.map_or(1, |last| last.saturating_add(1))
}

/// Whether the rollout began after the top's last restore, or after the top saw the cell's ticket.
fn is_new(state: &State, cell: ClusterId, rollout: &Rollout) -> bool {
    rollout.identity.is_some_and(|it| {
        it.began.generation > 1 && it.began.generation == state.generation()
            || present(state, cell, rollout.file()).is_some_and(|present| present.since < it.began)
    })
}

/// Whether the cell has had a later order than those of this rollout, which must therefore leave it unchanged.
pub fn is_ahead_of(state: &State, cell: ClusterId, rollout: &Rollout) -> bool {
    lost_rollout(state, cell, rollout.file()).is_some() && !is_new(state, cell, rollout)
}

/// None if the cell has no revision of the file, and is not to get one.
pub fn site_state(state: &State, cell: ClusterId, file: FileName<'_>) -> Option<CellSiteState> {
    let present = present(state, cell, file);
    if lost_rollout(state, cell, file).is_some() {
        // A skipped rollout or undo may have left its changes on top of those of the lost rollout.
        let is_mixed = present.and_then(|it| issuer(state, cell, it)).is_some()
            && history(state, cell, file)
                .take_while(|(it, target)| target.issued.is_none() || it.leaves_out(target))
                .any(|(_, it)| it.lost.is_some() && it.is_partial && it.progress.stage == Stage::Skipped);
        return Some(if is_mixed { CellSiteState::Failed } else { CellSiteState::Ahead });
    }
    // A cell that was skipped after its failure may have a part of the changes.
    let is_partial = present.and_then(|it| issuer(state, cell, it)).is_some_and(|(it, target)| {
        let is_withdrawn = it.is_undo && present.map(|it| it.ticket.issued) == target.issued;
        target.progress.stage == Stage::Skipped && !is_withdrawn && it.state != RolloutState::Replaced
    });
    let assigned = assignment(state, cell, file);
    let mut left_out = history(state, cell, file)
        .take_while(|(it, _)| assigned.is_none_or(|(own, _)| own.number < it.number));
    let is_partial =
        is_partial || left_out.any(|(_, it)| it.is_partial && it.progress.stage == Stage::Skipped);
    // A paused undo that was replaced can never be resumed.
    let is_abandoned = assigned.is_some_and(|(it, _)| it.is_undo && it.state == RolloutState::Replaced);
    Some(match assigned.map(|(_, target)| target.progress.stage) {
        Some(stage) if is_abandoned && stage < Stage::Applying => CellSiteState::Failed,
        None | Some(Stage::Succeeded) if is_partial => CellSiteState::Failed,
        None => return None,
        Some(Stage::Succeeded) if present.is_none() => CellSiteState::Unknown,
        Some(Stage::Succeeded) => CellSiteState::Current,
        Some(Stage::Failed) => CellSiteState::Failed,
        Some(Stage::Pending) => CellSiteState::Behind,
        Some(_) => CellSiteState::Updating,
    })
}

/// Each failed rollout, with its first failed cell that has no later order.
pub fn failed_rollouts(state: &State) -> impl Iterator<Item = Part<'_>> {
    let is_failed = move |it: &&Rollout| {
        let has_paused_itself = it.state == RolloutState::Paused && it.site == UPDATES;
        (it.state == RolloutState::Failed || has_paused_itself) && state.supports(Feature::WantedStates)
    };
    state.fleet.rollouts.values().filter(is_failed).filter_map(move |rollout| {
        let failed = rollout.targets.iter().filter(|(cell, target)| {
            target.progress.stage == Stage::Failed
                && (!rollout.is_undo || state.cells.cells.contains_key(*cell))
        });
        failed
            .filter_map(|(cell, _)| assignment(state, *cell, rollout.file()))
            .find(|(it, _)| it.number == rollout.number)
    })
}

/// The cells that are ahead, each with the project and the name of the file.
pub fn cells_ahead(state: &State) -> impl Iterator<Item = (&Cell, &str, &str)> {
    state.cells.cells.values().flat_map(move |cell| {
        let files = state.fleet.observations.get(&cell.id).into_iter().flat_map(|it| &it.files);
        files
            .filter(move |it| lost_rollout(state, cell.id, it.file()).is_some())
            .map(move |it| (cell, it.project.as_str(), it.site.as_str()))
    })
}
