//! The driver against the real Cloud Hypervisor, and against programs that stand in for a broken one.
//! If Cloud Hypervisor or `/dev/kvm` is missing, each test says so in a line and passes.

mod api_description;
mod confinement;
mod console;
mod disks;
mod failed_pause;
mod head_start;
mod hotplug;
mod interface_changes;
mod leases;
mod lifecycle;
mod migration;
mod misbehaviour;
mod nics;
mod replicated;
mod rescue;
mod rig;
mod screen;
mod screen_failures;
mod snapshots;
mod user_pause;

/// The permission to delete any file, which a cluster without a trash gives.
fn any_disposal() -> holm_model::Disposal {
    holm_model::State::default().disposal_before_trash().unwrap()
}
