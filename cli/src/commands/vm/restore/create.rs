//! Creates the VM of a backup, off. Each setting that the cluster refuses is left out and named, unless it restricts the VM.

use holm_api::restore::fit::{self, Fitting, Setting};
use holm_api::restore::identity::for_new_vm;
use holm_api::{Code, CreateVm, Node, Problem, Vm};
use hyper::Method;
use serde::de::IgnoredAny;

use super::choose::Destination;
use super::source::Source;
use super::{begin, identity, images, settings, volumes, warn};
use crate::args::vm_backup::Restore;
use crate::client::path;
use crate::commands::Context;
use crate::commands::vm::backup::catalog::Entry;
use crate::error::Error;
use crate::output;

/// The first sentence of the warnings about a restore that the cluster cannot record.
pub const UNTRACKED: &str = "the cluster cannot track this restore, because a node runs an older release or does not respond (see `holm cluster upgrade`).";

pub async fn run(
    cx: &Context,
    typed: &Restore,
    source: &Source,
    here: &Destination,
    entry: &Entry,
    name: &str,
) -> Result<Vm, Error> {
    let (kept, backup) = (&entry.kept, &entry.kept.backup);
    if !here.made(backup) {
        output::note(&format!("the backup is of VM {} in another cluster, {}", backup.id, backup.cluster));
    }
    if kept.disk.is_none() && backup.vm.disk_gib != Some(0) {
        warn(&format!("the backup has no disk, so VM {name} starts from its image"));
    }
    let body = request(cx, typed, source, entry, name).await?;
    let is_copy =
        cx.client.find::<IgnoredAny>(&path::of("vms", &backup.id.to_string(), "")?).await?.is_some();
    let mut is_tracked = here.tracks_restores;
    let mut fitting = Fitting::new(body, is_copy, typed.node.is_some());
    let vm: Vm = loop {
        let body = &mut fitting.body;
        // Like volumes and the tracking of restores, tags and descriptions need cluster version 6.
        if !is_tracked {
            volumes::refuse_untracked(backup)?;
            (body.description, body.tags, body.metadata) = Default::default();
        }
        if !is_tracked && body.copies.is_some() {
            warn(&format!(
                "VM {name} is restored as a pinned VM with one copy, because two copies need cluster version 6"
            ));
            Setting::Copies.remove(body, 0);
        }
        let origin = for_new_vm(backup, identity::has_booted(kept), body, here.id, fitting.is_copy);
        if origin.skips_user_data || !is_tracked && identity::has_booted(kept) {
            body.user_data = None;
        }
        body.restore = is_tracked.then(|| begin::request(typed, source, entry, origin));
        let problem =
            match cx.client.write(Method::POST, "/v1/vms", body, &format!("holm vm show {name}")).await {
                Ok(vm) => break vm,
                Err(Error::Problem(problem)) => problem,
                Err(error) => return Err(error),
            };
        // After a failover, a node of an older release may answer.
        if is_tracked && problem.code == Code::UnknownField {
            is_tracked = false;
            continue;
        }
        if problem.field.as_deref() == Some("security_groups") && problem.code == Code::UnknownReference {
            return Err(missing_group(name, &problem));
        }
        let Some(setting) = fitting.removable(problem.code, problem.field.as_deref()) else {
            return Err(Error::Problem(problem));
        };
        let (at, problem) = first_refused(cx, &fitting.body, setting, problem).await?;
        fitting.leave_out(&backup.vm, setting, at, reason(&problem)).iter().for_each(|warning| warn(warning));
    };
    output::warn(&vm.warnings);
    settings::warn_if_flavor_differs(cx, backup, &vm).await?;
    if is_tracked {
        identity::warn_if_new_machine(kept, &vm, true);
    } else {
        warn(&format!(
            "{UNTRACKED} If this command is interrupted, run `holm vm delete {name}` and restore again"
        ));
        if backup.protected
            || !backup.description.is_empty()
            || !backup.tags.is_empty()
            || !backup.metadata.is_empty()
        {
            warn(&format!("VM {name} is restored without its description, tags, metadata and protection"));
        }
        if backup.profile.unwrap_or_default() != Default::default() {
            warn(&format!("VM {name} gets the virtual hardware of the earlier release"));
        }
        identity::warn_new_machine(kept, name, "cannot keep its instance id in this cluster");
    }
    Ok(vm)
}

/// The request of the backup, with the images and the node of this cluster.
async fn request(
    cx: &Context,
    typed: &Restore,
    source: &Source,
    entry: &Entry,
    name: &str,
) -> Result<CreateVm, Error> {
    let backup = &entry.kept.backup;
    let mut images = Box::pin(images::ensure_all(cx, &source.medium, backup)).await?.into_iter();
    let Some(image) = images.next() else {
        return Err(Error::failed("the backup is incomplete, because its `vm.json` names no image"));
    };
    let node = match &typed.node {
        Some(node) => Some(node.clone()),
        None => node_that_is_up(cx, backup.vm.node.as_deref()).await?,
    };
    Ok(CreateVm {
        name: name.to_owned(),
        image,
        kernel: images.next(),
        node,
        off: true,
        // The VM gets its protection after its disks.
        protected: false,
        ..backup.request()
    })
}

/// The only node on which the VM ran, unless that is down: it may be the reason for the restore.
async fn node_that_is_up(cx: &Context, node: Option<&str>) -> Result<Option<String>, Error> {
    let Some(name) = node else { return Ok(None) };
    let known: Option<Node> = cx.client.find(&path::of("nodes", name, "")?).await?;
    if known.is_some_and(|node| !node.up) {
        warn(&format!("node `{name}` is down, so the VM may run on any node"));
        return Ok(None);
    }
    Ok(Some(name.to_owned()))
}

/// The position of the first item of `setting` that the cluster refuses, and the reason. A refusal names only the field, so dry
/// runs with shorter lists find the item. `reason` is the refusal of the whole list, which may be about a later item.
async fn first_refused(
    cx: &Context,
    body: &CreateVm,
    setting: Setting,
    mut reason: Box<Problem>,
) -> Result<(usize, Box<Problem>), Error> {
    let count = setting.items(body).len();
    let (mut accepted, mut refused) = (0, count);
    while refused - accepted > 1 {
        let length = accepted.midpoint(refused);
        let shorter = setting.shortened(body, length);
        match cx.client.dry_run::<IgnoredAny>("/v1/vms", &shorter, "holm vm list", true).await {
            Err(Error::Problem(problem))
                if Setting::refused_by(problem.code, problem.field.as_deref()) == Some(setting) =>
            {
                (refused, reason) = (length, problem);
            }
            Err(error) if error.exit_code() != 1 => return Err(error),
            Ok(_) | Err(_) => accepted = length,
        }
    }
    Ok((accepted, reason))
}

fn reason(problem: &Problem) -> &str {
    fit::reason(problem.field.as_deref(), &problem.detail)
}

/// Without its groups, the VM would accept every connection.
fn missing_group(name: &str, problem: &Problem) -> Error {
    let detail = format!("VM {name} cannot be restored without its security groups ({})", reason(problem));
    let hint = "create the group with `holm security-group create`, add its rules, and repeat this command. A backup of a \
                VM has only the names of its groups";
    Error::Failed { detail, hint: Some(hint.to_owned()) }
}
