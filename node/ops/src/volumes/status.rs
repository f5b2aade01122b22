//! The status of a volume and its path in the guest, as every API shows them.

use holm_api::volume::status;
use holm_model::vm::Vm;
use holm_model::volume::{FileProblem, Volume};

pub fn guest_path(volume: &Volume) -> String {
    format!("/dev/disk/by-id/virtio-{}", volume.serial())
}

/// One of the values in [`status`], for a volume that `users` have attached.
pub fn status_of(volume: &Volume, size_gib: u64, users: &[&Vm]) -> &'static str {
    let change_of = |vm: &&Vm| {
        let confirmed = vm.pending.as_ref()?.has.volumes.iter().find(|has| has.id == volume.id);
        match confirmed {
            None => Some(status::ATTACHING),
            Some(_) if !vm.spec.volumes.contains(&volume.id) => Some(status::DETACHING),
            Some(has) => (has.size_gib < size_gib).then_some(status::GROWING),
        }
    };
    match volume.file.problem {
        _ if volume.file.is_deleting => status::DELETING,
        _ if volume.file.from_trash.is_some() => status::RESTORING,
        Some(FileProblem::Lost(_)) => status::LOST,
        Some(FileProblem::Missing) => status::MISSING,
        _ if !users.is_empty() => users.iter().find_map(change_of).unwrap_or(status::IN_USE),
        _ if (1..size_gib).contains(&volume.file.confirmed_gib) => status::GROWING,
        _ => status::AVAILABLE,
    }
}
