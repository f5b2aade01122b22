//! The work that a command can wait for, and the record that shows its result.

use holm_api::operation::WaitStatus;
use holm_api::spare::Adoption;
use holm_api::wait::VmGoal;
use holm_api::{DrainProgress, Operation, Vm};
use uuid::Uuid;

/// A `&str` is the path of the record.
#[derive(Clone, Copy)]
pub enum Work<'a> {
    Operation,
    /// An operation that ends with the start of its VM, unless that should stay off.
    Job(&'a Operation),
    Vm(&'a Vm, VmGoal),
    /// As `Vm`, with the second copy of a VM that has one.
    NewVm(&'a Vm, VmGoal),
    /// A top removes a deleted VM from this list when its cell has reported the deletion.
    Unlisting {
        list: &'a str,
        id: &'a str,
    },
    Move(Uuid),
    Volume(&'a str),
    VolumeDeletion(&'a str),
    SnapshotDeletion(&'a str),
    Storage(&'a str),
    Drain(&'a DrainProgress),
    /// The id of the rolling reboot.
    Reboot(u64),
    Upgrade,
    Shutdown,
    Adoption(&'a Adoption),
    Keys,
    Rotation {
        down: &'a [String],
    },
    TopSecret,
    /// The push of an image to these cells, or else to all.
    Push(&'a str, &'a [String]),
    Download(&'a str),
    /// The application with this number.
    Site(&'a str, u64),
    Rollout(&'a str),
}

impl Work<'_> {
    /// The path of the record.
    pub fn record(self) -> Option<String> {
        Some(match self {
            Self::Operation | Self::Job(_) | Self::Adoption(_) => return None,
            Self::Vm(&Vm { id, .. }, _) | Self::NewVm(&Vm { id, .. }, _) | Self::Move(id) => {
                format!("/v1/vms/{id}")
            }
            Self::Drain(drain) => format!("/v1/nodes/{}/drain", drain.node_id),
            Self::Reboot(_) => "/v1/cluster/reboot".to_owned(),
            Self::Upgrade => "/v1/cluster/release".to_owned(),
            Self::Shutdown => "/v1/cluster/shutdown".to_owned(),
            Self::Keys | Self::Rotation { .. } => "/v1/access".to_owned(),
            Self::TopSecret => "/v1/top".to_owned(),
            Self::Unlisting { list: path, .. }
            | Self::Volume(path)
            | Self::VolumeDeletion(path)
            | Self::SnapshotDeletion(path)
            | Self::Storage(path)
            | Self::Push(path, _)
            | Self::Download(path)
            | Self::Site(path, _)
            | Self::Rollout(path) => path.to_owned(),
        })
    }

    /// The `Holm-Goal` with which a read of the record names the wait, if the command has sent no request of its own.
    pub fn goal(self) -> Option<&'static str> {
        match self {
            Self::Vm(_, goal) | Self::NewVm(_, goal) => goal.name(),
            Self::VolumeDeletion(_) => Some("deleted"),
            Self::Reboot(_) | Self::Upgrade => Some("ended"),
            Self::Keys => Some("keys"),
            Self::Rotation { .. } | Self::TopSecret => Some("rotated"),
            _ => None,
        }
    }

    pub fn is_deletion(self) -> bool {
        matches!(self, Self::Vm(_, VmGoal::Gone) | Self::VolumeDeletion(_) | Self::SnapshotDeletion(_))
    }

    /// The result if the record does not exist.
    pub fn without_record(self) -> WaitStatus {
        match self.is_deletion() {
            true => WaitStatus::succeeded("The record is deleted"),
            false => WaitStatus::failed("target_deleted", "The record was deleted"),
        }
    }
}
