//! The restore of a VM from a backup, and the identity that the VM takes from that backup.
//!
//! ```text
//!   CreateVm, BeginRestore             FinishRestore             CloseRestore, or the end of the first run
//! ─────────────────────────► awaiting ───────────────► ready ───────────────────────────────────────────► (none)
//!                              │  ▲                      │
//!   (none) ◄───────────────────┘  └──────────────────────┘
//!     CloseRestore with `abandon`   the VM loses its node before it has run
//! ```
//!
//! A VM that awaits its disk stays off. A restore that is ready restricts nothing: its record only lets a repeated
//! command recognise its own work.

use serde::{Deserialize, Serialize};

use super::{Vm, WantPower};
use crate::records::project::DEFAULT;
use crate::values::defaults::is_default;
use crate::values::id::{Revision, VmId};

/// The digest of a disk whose sender does not know it in advance.
pub const UNKNOWN_DIGEST: &str = "none";
/// Largest number of predecessors that a VM remembers.
pub const PREDECESSORS_MAX: usize = 16;

/// A restore that has begun and was not closed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restore {
    pub request: RestoreRequest,
    /// The revision that began the restore, which identifies it.
    pub began: Revision,
    /// Whether the restore created the VM, which then has no earlier disk to return to.
    pub created_vm: bool,
    /// The VM's run number when its disk arrived. None until then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ready_at_run: Option<u64>,
}

/// The backup to restore, as the client describes it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoreRequest {
    /// The VM that the backup was made of.
    pub source: VmId,
    /// The time in the backup's record. It tells the backups of one VM apart, and is never compared for order.
    pub taken_at: String,
    /// Where the client reads the backup. None for a move between cells.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<String>,
    /// SHA-256 of the packed disk, or [`UNKNOWN_DIGEST`]. None if the backup has no disk.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk_sha256: Option<String>,
    /// The VM's origin from the moment that it has the disk.
    #[serde(default, skip_serializing_if = "is_default")]
    pub origin: Origin,
}

/// The identity that a VM has taken from a backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Origin {
    /// The instance id that cloud-init gets in place of the VM's id.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub instance_id: Option<VmId>,
    /// Whether the user data is withheld from the guest, because cloud-init would run it on restored data.
    #[serde(skip_serializing_if = "is_default")]
    pub skips_user_data: bool,
    /// The VMs that this one continues, the nearest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub predecessors: Vec<Predecessor>,
}

/// An earlier VM whose backups count as backups of its successor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Predecessor {
    pub vm: VmId,
    /// Name of the cluster that the VM was in.
    pub cluster: String,
    /// The only backup that counts, if the predecessor may still run and make others.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub taken_at: Option<String>,
}

impl Vm {
    /// The VM's restore, while its disk has not arrived.
    pub fn awaited_restore(&self) -> Option<&Restore> {
        self.restore.as_deref().filter(|restore| restore.ready_at_run.is_none())
    }

    /// Whether the VM's node holds a restored disk that the VM has not run on yet.
    pub(crate) fn has_unused_restored_disk(&self) -> bool {
        self.restore.as_ref().is_some_and(|restore| {
            restore.request.disk_sha256.is_some() && restore.ready_at_run == Some(self.power.run)
        })
    }

    /// Whether the guest must not get the VM's user data.
    pub fn skips_user_data(&self) -> bool {
        self.origin.as_ref().is_some_and(|origin| origin.skips_user_data)
    }

    /// The commands that continue or abandon the VM's unfinished restore, as sentences for people.
    pub fn restore_advice(&self) -> Option<String> {
        let restore = self.awaited_restore()?;
        let name = &self.name;
        let project = match self.project.as_str() {
            DEFAULT => String::new(),
            project => format!(" --project {project}"),
        };
        let replace = match restore.request.source {
            _ if restore.created_vm => String::new(),
            source if source == self.id => " --replace-disk".to_owned(),
            source => format!(" --replace-disk --from-vm {source}"),
        };
        let resume = match &restore.request.place {
            Some(place) => format!(
                "If no restore command is running, continue with `holm vm restore {} --name {name}{replace}{project}`",
                shell_word(place),
            ),
            None => format!(
                "If the VM is moving from another cell, wait until the move ends. Otherwise send its disk to `PUT \
                 /v1/vms/{name}/disk`"
            ),
        };
        Some(format!("{resume}, or give up with `holm vm restore --abandon {name}{project}`"))
    }

    /// Notes that the VM has the disk of its restore, and gives it the identity that belongs to that disk.
    pub(crate) fn take_restored_disk(&mut self) {
        let Some(restore) = self.restore.as_mut().filter(|restore| restore.ready_at_run.is_none()) else {
            return;
        };
        restore.ready_at_run = Some(self.power.run);
        let origin = &restore.request.origin;
        self.origin = (!is_default(origin)).then(|| Box::new(origin.clone()));
    }

    /// Notes that the VM has lost its node, and with it any restored disk.
    pub(crate) fn lose_restored_disk(&mut self) {
        if self.has_unused_restored_disk() {
            self.restore.iter_mut().for_each(|restore| restore.ready_at_run = None);
        } else if self.awaited_restore().is_none() {
            self.restore = None;
        }
        // The next disk is made from the image, and needs its first boot.
        self.origin.iter_mut().for_each(|origin| origin.skips_user_data = false);
    }

    /// Removes the record of a ready restore that no repeated command can continue any more.
    pub(crate) fn forget_spent_restore(&mut self) {
        let Some(restore) = &self.restore else { return };
        let Some(run) = restore.ready_at_run else { return };
        let is_first_run = self.power.run == run + 1 && self.power.want == WantPower::On;
        if restore.request.place.is_none() || self.power.run != run && !is_first_run {
            self.restore = None;
        }
    }
}

/// Quotes `text` for a POSIX shell, if it needs that.
pub fn shell_word(text: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "/._-:@+,".contains(c);
    if !text.is_empty() && text.chars().all(is_plain) {
        return text.to_owned();
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}
