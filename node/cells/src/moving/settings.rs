//! Compares a moving VM with its copy. Each difference is corrected, is reported to the user, or ends the move.
//!
//! The copy is created while the VM still runs, so users can change the VM afterwards. The copy would undo such a change.

use std::collections::BTreeSet;

use holm_api::settings::{Difference, Setting, Settings};
use holm_api::{Image, SetSnapshotSchedule, SnapshotSchedule, Vm, VmBackup, header as holm};
use holm_model::codes;
use hyper::Method;
use serde::de::IgnoredAny;

use super::error::MoveError;
use crate::client::{CellClient, RequestError, TIMEOUT, is_final};

/// How a move handles a setting that differs between the VM and its copy.
enum Handling {
    /// The copy gets the latest value after its disk (`metadata.rs`).
    CopiedLast,
    /// `interfaces.rs` reports the values that the new cell refuses.
    OfInterface,
    /// The new cell cannot offer the same value. The text describes the change.
    Reported(String),
    /// The VM was changed after its copy was created.
    Abandon,
}

fn handling(Difference { setting, before, after }: &Difference) -> Handling {
    let (was, now) = (before.join(", "), after.join(", "));
    match setting {
        Setting::Description | Setting::Tag | Setting::Metadata | Setting::Protection => Handling::CopiedLast,
        Setting::Mac | Setting::Address | Setting::ExtraAddress | Setting::PublishedPort => {
            Handling::OfInterface
        }
        Setting::Image | Setting::Kernel | Setting::Initramfs => {
            Handling::Reported(format!("image `{was}` is named `{now}` in the new cell"))
        }
        Setting::Flavor if after.is_empty() => Handling::Reported(format!(
            "flavor `{was}` is not shared with the new cell. The VM keeps its sizes, but not the flavor's extra specs"
        )),
        Setting::SnapshotSchedule if after.is_empty() => Handling::Reported(
            "the snapshot schedule was removed. Set it again with `holm snapshot schedule`".to_owned(),
        ),
        Setting::Readiness if after.is_empty() => Handling::Reported(format!(
            "the readiness check was removed. Set it again with `--readiness {was}` once the new cell is upgraded"
        )),
        Setting::Usb if after.iter().all(|name| before.contains(name)) => Handling::Reported(format!(
            "the VM had the USB devices {was}, and does not get all of them in the new cell. Name them there with `holm usb create`"
        )),
        Setting::Node => Handling::Reported(format!(
            "the VM is no longer limited to node {was}, which belongs to its former cell"
        )),
        Setting::Name
        | Setting::Flavor
        | Setting::ExtraSpec
        | Setting::NoSeed
        | Setting::Vcpus
        | Setting::Memory
        | Setting::Disk
        | Setting::Profile
        | Setting::Screen
        | Setting::Usb
        | Setting::Smbios
        | Setting::Limit
        | Setting::ImageDigest
        | Setting::Cmdline
        | Setting::Network
        | Setting::SecurityGroup
        | Setting::BandwidthLimit
        | Setting::Volume
        | Setting::Zone
        | Setting::NodeSelector
        | Setting::Toleration
        | Setting::Group
        | Setting::SameHost
        | Setting::DifferentHost
        | Setting::Near
        | Setting::Priority
        | Setting::Preemptible
        | Setting::OnNoHost
        | Setting::Failover
        | Setting::Copies
        | Setting::DiskLoss
        | Setting::RestartPolicy
        | Setting::StartOrder
        | Setting::StartDelay
        | Setting::Readiness
        | Setting::SshKey
        | Setting::UserData
        | Setting::Password
        | Setting::InstanceId
        | Setting::SnapshotSchedule => Handling::Abandon,
    }
}

/// The settings of a VM in its former cell. A cell of an earlier release shows the schedule only in the record.
pub fn of_original(record: &Vm, recipe: &VmBackup) -> Settings {
    let snapshot_schedule = record.snapshot_schedule.as_ref().map(SnapshotSchedule::request);
    Settings::of_backup(&VmBackup { snapshot_schedule, ..recipe.clone() })
}

/// Refuses every change of the VM since `prepared` that its copy will not get.
pub fn check_unchanged(prepared: &Settings, now: &Settings) -> Result<(), MoveError> {
    let mut differences = prepared.differences(now);
    differences.retain(|difference| !matches!(handling(difference), Handling::CopiedLast));
    refuse(&differences)
}

fn refuse(changed: &[Difference]) -> Result<(), MoveError> {
    let names: BTreeSet<&str> = changed.iter().map(|difference| difference.setting.name()).collect();
    if names.is_empty() {
        return Ok(());
    }
    Err(MoveError::abandon(codes::move_settings_changed(&Vec::from_iter(names))))
}

impl CellClient {
    /// Describes the settings of `original` that its `copy` in this cell cannot have, apart from those of its interfaces.
    pub(super) async fn compare_copy(
        &self,
        original: &Settings,
        copy: &Vm,
    ) -> Result<Vec<String>, MoveError> {
        let mut digests = Vec::new();
        for image in copy.images() {
            digests
                .extend(self.find::<Image>(&format!("/v1/images/{}", image.id)).await?.map(|it| it.sha256));
        }
        let (mut reports, mut changed) = (Vec::new(), Vec::new());
        for difference in original.differences(&Settings::of_vm(copy).with(Setting::ImageDigest, digests)) {
            match handling(&difference) {
                Handling::CopiedLast | Handling::OfInterface => {}
                Handling::Reported(report) => reports.push(report),
                Handling::Abandon => changed.push(difference),
            }
        }
        refuse(&changed).map(|()| reports)
    }

    /// Gives the copy at `path` a schedule. After a refusal, [`Self::compare_copy`] reports that it has none.
    pub(super) async fn copy_schedule(
        &self,
        path: &str,
        schedule: SetSnapshotSchedule,
    ) -> Result<(), RequestError> {
        let (path, headers) = (format!("{path}/snapshot-schedule"), [(holm::CALLER, self.caller())]);
        match self.request::<IgnoredAny>(Method::PUT, &path, &headers, Some(&schedule), TIMEOUT).await {
            Err(RequestError::Refused(problem)) if is_final(&problem) => Ok(()),
            result => result.map(drop),
        }
    }
}
