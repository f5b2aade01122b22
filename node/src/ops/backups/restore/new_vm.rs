//! Creates the VM of a backup, off. Each setting that the cluster refuses is left out and named, unless it restricts the VM.

use holm_api::restore::fit::{self, Fitting, Setting};
use holm_api::restore::identity;
use holm_api::settings::{Difference, Settings};
use holm_api::{Code, CreateVm};
use holm_model::vm::Unattended;
use holm_model::{ImageId, VmId};
use uuid::Uuid;

use super::images;
use super::request::Restoring;
use crate::ops::snapshots::schedule_settings;
use crate::ops::vms::create;
use crate::ops::{Accepted, Failure, READ_TIMEOUT, Result, checked_name};

pub async fn create(this: &Restoring<'_>) -> Result<(Accepted, Vec<String>)> {
    let Restoring { app, body, record, state, .. } = this;
    let (name, mut warnings) = (this.name(), Vec::new());
    checked_name(name)?;
    if record.disk_bytes.is_none() && record.vm.disk_gib != Some(0) {
        warnings.push(format!("the backup has no disk, so VM {name} starts from its image"));
    }
    let provided = images::provide(app, this.intent, &this.backup, record).await?;
    warnings.extend(provided.warnings);
    let request = request(this, &provided.ids, &mut warnings);
    let obstacle = this
        .boot_obstacle(&app.raft.read(READ_TIMEOUT).await?.state, provided.ids.iter().copied().map(ImageId));
    let can_boot = obstacle.is_none();
    warnings.extend(obstacle);
    let cluster = state.cluster.as_ref().map(|cluster| cluster.id.0).unwrap_or_default();
    let mut fitting = Fitting::new(request, state.vms.contains_key(&VmId(record.id)), body.node.is_some());
    let mut intent = this.intent.clone();
    let created = loop {
        let origin = identity::for_new_vm(record, this.has_booted(), &fitting.body, cluster, fitting.is_copy);
        fitting.body.user_data.take_if(|_| origin.skips_user_data);
        fitting.body.restore = Some(this.request(origin, later_settings(this, fitting.is_copy), can_boot));
        let failure = match create::create(app, &intent, &fitting.body).await {
            Ok(created) => break created,
            Err(failure) => failure,
        };
        let Some(setting) = fitting.removable(failure.code, failure.field.as_deref()) else {
            return Err(explained(failure, name));
        };
        let (at, failure) = first_refused(this, &fitting.body, setting, failure).await?;
        let reason = fit::reason(failure.field.as_deref(), &failure.detail);
        warnings.extend(fitting.leave_out(&record.vm, setting, at, reason));
        intent = intent.next_try();
    };
    warnings.extend(created.warnings);
    if record.protected && !later_settings(this, fitting.is_copy).protects {
        warnings.push(format!("VM {name} is a copy, so it is not protected against deletion"));
    }
    if let Some(flavor) = state.find_flavor(&fitting.body.flavor) {
        let differences = Settings::of_backup(record)
            .differences(&Settings::default().with_extra_specs(&flavor.extra_specs));
        let lacking = differences.iter().flat_map(Difference::missing);
        warnings.extend(lacking.map(|item| {
            format!("VM {name} is restored without {item}, because flavor {} does not have it", flavor.name)
        }));
    }
    Ok((created.accepted, warnings))
}

fn later_settings(this: &Restoring<'_>, is_copy: bool) -> Unattended {
    Unattended {
        // A copy with another name is as unprotected as a clone.
        protects: this.record.protected && (!is_copy || this.name() == this.record.vm.name),
        snapshot_schedule: this.record.snapshot_schedule.map(schedule_settings),
        ..Unattended::default()
    }
}

/// The request of the backup, with the images and the node of this cluster.
fn request(this: &Restoring<'_>, images: &[Uuid], warnings: &mut Vec<String>) -> CreateVm {
    let mut images = images.iter().map(Uuid::to_string);
    let mut node = this.record.vm.node.clone().filter(|_| this.body.node.is_none());
    // The loss of that node may be the reason for the restore.
    if let Some(down) = node.take_if(|name| this.state.find_node(name).is_some_and(|node| !node.up)) {
        warnings.push(format!("node `{down}` is down, so the VM may run on any node"));
    }
    CreateVm {
        name: this.name().to_owned(),
        image: images.next().unwrap_or_default(),
        kernel: images.next(),
        node: this.body.node.clone().or(node),
        off: true,
        // The VM gets its protection after its disks.
        protected: false,
        ..this.record.request()
    }
}

/// The position of the first item of `setting` that the cluster refuses, and the reason. A refusal names only the field, so dry
/// runs with shorter lists find the item.
async fn first_refused(
    this: &Restoring<'_>,
    body: &CreateVm,
    setting: Setting,
    of_all: Failure,
) -> Result<(usize, Failure)> {
    let last = setting.items(body).len() - 1;
    for at in 0..last {
        match create::explain(this.app, this.intent, &setting.shortened(body, at + 1)).await {
            Err(failure) if Setting::refused_by(failure.code, failure.field.as_deref()) == Some(setting) => {
                return Ok((at, failure));
            }
            Err(failure) if failure.code == Code::Unavailable => return Err(failure),
            Ok(_) | Err(_) => {}
        }
    }
    Ok((last, of_all))
}

fn explained(failure: Failure, name: &str) -> Failure {
    match (failure.code, failure.field.as_deref()) {
        (Code::NameTaken, _) => failure.hint(format!("choose another name, or replace the disks of VM {name}")),
        // Without its groups, the VM would accept every connection.
        (Code::UnknownReference, Some("security_groups")) => failure
            .hint("create the group, add its rules, and repeat the restore. A backup of a VM has only the names of its groups"),
        _ => failure,
    }
}
