//! On a top, the release of one site file to many cells, in waves.

use std::collections::BTreeSet;

use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::records::cell::AsOf;
use crate::records::host_update::Versions;
use crate::records::scheduling::Requirement;
use crate::records::site::{Progress, Stage, Ticket};
use crate::values::defaults::is_default;
use crate::values::id::{ClusterId, Revision, Timestamp};
use crate::values::secret::Secret;

/// These stand in place of the name of a site file, which cannot have them. They differ, because a later rollout replaces a missed
/// one of the same name.
pub const RELEASES: &str = "(release)";
pub const REBOOTS: &str = "(reboot)";
pub const UPDATES: &str = "(update)";
/// Most rollouts that a top remembers, unless cells depend on more.
pub const ROLLOUTS_MAX: usize = 50;
/// Most rollouts, including those that cells depend on.
pub const KEPT_MAX: usize = 500;
/// Most cells of one rollout.
pub const TARGETS_MAX: usize = 2_000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rollout {
    pub number: u32,
    pub project: String,
    /// The name in the site file.
    pub site: String,
    /// The file with its secrets, its options and the variables of each cell.
    pub order: Secret,
    pub state: RolloutState,
    /// Whether the cells return to their state before the rollout. This has only one wave.
    pub is_undo: bool,
    /// Whether the cells ignore their windows.
    pub is_urgent: bool,
    pub targets: OrdMap<ClusterId, Target>,
    /// The latest wave that was released. The first is 1.
    pub wave: u32,
    pub soak_ms: u64,
    /// When the present wave had succeeded.
    pub soak_since: Option<Timestamp>,
    pub actor: String,
    pub started_at: Timestamp,
    pub revision: Revision,
    /// None if it began before `Feature::WantedStates`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub identity: Option<Identity>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub follow: Option<Follow>,
    /// The rollout whose file this one gives to a cell that follows it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copy_of: Option<u32>,
    /// The earlier name of the file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub renamed_from: Option<String>,
    /// Whether the last wave has passed. Resuming for a late cell does not check that wave again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_passed: bool,
    /// Whether the undo may continue without the data that is gone.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub accepts_data_loss: bool,
    /// The state is then `Replaced`, which released cells and clients understand.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cancelled_by: Option<String>,
    /// The packages that the first wave of an update has proved.
    #[serde(default, skip_serializing_if = "is_default")]
    pub versions: Versions,
}

/// Distinguishes a rollout from one with the same number that a restored top has lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    pub id: Uuid,
    pub began: AsOf,
}

/// The cells that get the file of a finished rollout.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Follow {
    pub selector: Vec<Requirement>,
    /// The cells that met the selector at the start, and were left out.
    pub excluded: BTreeSet<ClusterId>,
}

/// The result of checking a cell's changed VMs at the end of the soak.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Proof {
    /// They run and are ready, or no change needed a running VM.
    Given,
    /// The cell's release cannot check them, so its success counts.
    Unsupported,
    /// The cell has proved nothing, for this reason.
    Missing(String),
    /// The wave waits for this reason.
    Pending(String),
    Away,
    /// The cell has these new failing problems. The wave waits, even while the cell is away.
    Problem(String),
}

/// A cell's latest report on the files that it has from this top.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PresentState {
    /// The moment of the cell's own state.
    pub as_of: AsOf,
    /// The first revision of the cell's generation. It differs even between two restores of one backup.
    pub began: Revision,
    pub files: Vec<PresentFile>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PresentFile {
    pub project: String,
    pub site: String,
    /// The last ticket that the cell has taken.
    pub ticket: Ticket,
    /// When the top first saw that ticket.
    pub since: AsOf,
    pub has_succeeded: bool,
    /// Whether a restore or a recovery of the cell has ended the work.
    pub is_interrupted: bool,
    pub local_edits: Vec<String>,
}

impl PresentState {
    pub fn file(&self, file: FileName<'_>) -> Option<&PresentFile> {
        self.files.iter().find(|it| it.file() == file)
    }

    /// Whether the cell was restored or recovered between the two reports.
    pub fn is_restored_since(&self, earlier: &Self) -> bool {
        self.began != earlier.began || self.as_of < earlier.as_of
    }
}

impl PresentFile {
    pub fn file(&self) -> FileName<'_> {
        (&self.project, &self.site)
    }
}

/// Whether rollouts with this name upgrade or reboot hosts.
pub fn is_for_hosts(site: &str) -> bool {
    [RELEASES, REBOOTS, UPDATES].contains(&site)
}

/// The project of a site file, and the name in it.
pub type FileName<'a> = (&'a str, &'a str);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum RolloutState {
    Running,
    Paused,
    Failed,
    /// All waves are released. Cells that are away get the file when they return.
    Done,
    /// A later rollout of the same file has replaced this paused or failed one, or it was cancelled.
    Replaced,
}

/// One cell of a rollout.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Target {
    pub name: String,
    pub wave: u32,
    /// None until the cell's wave is released.
    pub issued: Option<AsOf>,
    pub progress: Progress,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proof: Option<Proof>,
    /// The number of the lost rollout that the cell had before this one. An undo makes the cell ahead again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost: Option<u32>,
    /// Whether the cell may have changes of this rollout even if it is skipped.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_partial: bool,
    /// The problems that the cell had before it first got the order. None before cluster version 9.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub known_problems: Option<BTreeSet<String>>,
    /// The problems that [`Proof::Problem`] describes, in the form of `known_problems`.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub new_problems: BTreeSet<String>,
    /// The descriptions of the problems that a user has accepted.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub accepted_problems: BTreeSet<String>,
}

impl Target {
    /// Gives the cell a new ticket, with which it begins again.
    pub(crate) fn reissue(&mut self, now: AsOf) {
        (self.issued, self.progress, self.proof) = (Some(now), Progress::default(), None);
        self.is_partial = false;
    }

    /// Whether the cell has a ticket, and has not reported its end.
    pub fn is_open(&self) -> bool {
        self.issued.is_some() && !self.progress.stage.has_ended()
    }
}

impl Rollout {
    /// Whether this rollout gives the file of the `earlier` one a new name.
    pub fn renames(&self, earlier: &Self) -> bool {
        self.number > earlier.number
            && !self.is_undo
            && self.project == earlier.project
            && self.renamed_from.as_ref() == Some(&earlier.site)
    }

    pub fn file(&self) -> FileName<'_> {
        (&self.project, &self.site)
    }

    /// Whether it upgrades or reboots the hosts of the cells instead of applying a site file.
    pub fn is_for_hosts(&self) -> bool {
        is_for_hosts(&self.site)
    }

    /// Whether the first wave is over, so that cells get only [`Self::versions`].
    pub fn has_fixed_versions(&self) -> bool {
        self.wave > 1 || self.has_passed
    }

    pub fn id(&self) -> Option<Uuid> {
        self.identity.map(|it| it.id)
    }

    pub fn needs_proof(&self) -> bool {
        self.identity.is_some() && !self.is_undo && !self.has_passed
    }

    /// When the present soak ends. The last wave is checked without a delay.
    pub fn soak_until(&self) -> Option<Timestamp> {
        let since = self.soak_since.filter(|_| self.state == RolloutState::Running)?;
        let is_last = self.targets.values().all(|target| target.issued.is_some());
        Some(if is_last { since } else { since.after_ms(self.soak_ms) })
    }

    pub fn last_wave(&self) -> u32 {
        self.targets.values().map(|target| target.wave).max().unwrap_or(1)
    }

    /// Whether the cells that have not begun must wait. One cell's failure does not hold up an undo.
    pub fn is_held(&self) -> bool {
        match self.state {
            RolloutState::Running | RolloutState::Done => false,
            RolloutState::Failed => !self.is_undo,
            RolloutState::Paused | RolloutState::Replaced => true,
        }
    }

    /// Whether the rollout or its undo can still change the cell.
    pub fn is_open_for(&self, target: &Target) -> bool {
        match self.state {
            RolloutState::Running | RolloutState::Paused | RolloutState::Failed => true,
            RolloutState::Done => target.is_open(),
            RolloutState::Replaced => false,
        }
    }

    /// Whether the cell is as it would be without this rollout.
    pub fn leaves_out(&self, target: &Target) -> bool {
        target.progress.stage == Stage::Skipped || self.is_undo && target.progress.stage == Stage::Succeeded
    }

    pub fn has_file_of(&self, other: &Self) -> bool {
        (&self.project, &self.site) == (&other.project, &other.site)
    }
}

impl RolloutState {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Paused => "paused",
            Self::Failed => "failed",
            Self::Done => "done",
            Self::Replaced => "replaced",
        }
    }
}
