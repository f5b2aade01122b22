//! Copies a VM or one of its snapshots into a new VM or a new image. The copy belongs to the VM's project.

use std::collections::BTreeMap;

use holm_api::settings::{Setting, Settings};
use holm_api::{CloneVm, Code, CreateVmImage};
use holm_model::access::AccessRole;
use holm_model::image::{FROM_VM, SHARED};
use holm_model::operation::{CloneDisks, Job, Operation};
use holm_model::reply::{Kind, Outcome};
use holm_model::vm::Vm;
use holm_model::{Command, ImageId, SnapshotId, State, VmId, VolumeId, command, names};
use holm_node_base::app::Shared;
use uuid::Uuid;

use super::node_fit;
use super::recipe::recipe;
use crate::admission::{Admitted, perform_admitted};
use crate::{Accepted, Basis, Failure, Intent, Project, Result, checked_name, images, perform};

/// Creates a clone of the VM `source`, and begins the operation that copies its disks.
pub async fn clone_vm(app: &Shared, intent: &Intent, source: &str, body: &CloneVm) -> Result<Admitted> {
    intent.require(AccessRole::Operator)?;
    checked_name(&body.name)?;
    // A creation counts against the project of its request, and an id can name a VM of another project.
    let mut intent = intent.clone();
    if let Ok(vm) = intent.project.find_vm(&app.raft.state().state, source) {
        intent.project = intent.project.of_record(&vm.project);
    }
    let id = VmId(Uuid::now_v7());
    let build = |state: &State| {
        let source = intent.project.find_vm(state, source)?;
        let snapshot = find_snapshot(state, source, body.snapshot.as_deref())?;
        node_fit::check_clone(state, source, id)?;
        Ok(Command::CloneVm(command::CloneVm {
            id,
            name: body.name.clone(),
            source: source.id,
            snapshot,
            off: body.stopped,
            runs_user_data: body.run_user_data,
            admitted: None,
            expected: intent.expected,
        }))
    };
    let basis = if body.snapshot.is_some() { Basis::Fresh } else { Basis::of(Kind::Vm, source) };
    let Admitted { accepted, mut warnings } = perform_admitted(app, &intent, basis, &build).await?;
    let state = &accepted.published.state;
    if let Some((Job::Clone(job), clone)) = begun_job(&accepted)
        && let Some(source) = state.vms.get(&job.source)
    {
        warnings.extend(differences(state, &intent.project, job, source, clone));
        warnings.extend(names::odd_host_name(state, clone));
    }
    Ok(Admitted { accepted, warnings })
}

/// Begins the operation that stores the root disk of the VM `name` as an image.
pub async fn create_image(
    app: &Shared,
    intent: &Intent,
    name: &str,
    body: &CreateVmImage,
) -> Result<Admitted> {
    create_image_with(app, intent, name, body, &BTreeMap::new()).await
}

/// As [`create_image`], with `properties` in addition to those of the VM's image.
pub async fn create_image_with(
    app: &Shared,
    intent: &Intent,
    name: &str,
    body: &CreateVmImage,
    properties: &BTreeMap<String, String>,
) -> Result<Admitted> {
    intent.require(AccessRole::Operator)?;
    checked_name(&body.name)?;
    images::sharing::check_request(&intent.caller, properties.get(SHARED))?;
    let id = ImageId(Uuid::now_v7());
    let accepted = perform(&app.raft, intent, Basis::Fresh, |state| {
        let vm = intent.project.find_vm(state, name)?;
        let snapshot = find_snapshot(state, vm, body.snapshot.as_deref())?;
        let (name, expected) = (body.name.clone(), intent.expected);
        Ok(Command::CreateVmImage(command::CreateVmImage {
            id,
            name,
            vm: vm.id,
            snapshot,
            properties: properties
                .clone()
                .into_iter()
                .chain([(FROM_VM.to_owned(), "true".to_owned())])
                .collect(),
            expected,
        }))
    })
    .await?;
    let warnings = begun_job(&accepted).map(|(_, vm)| image_warnings(&accepted.published.state, vm));
    Ok(Admitted { accepted, warnings: warnings.unwrap_or_default() })
}

/// Creates the image of a VM that has no disk. Such a VM boots from its kernel alone, so the image is a copy of that kernel.
pub async fn copy_kernel(
    app: &Shared,
    intent: &Intent,
    vm: &Vm,
    name: &str,
    properties: &BTreeMap<String, String>,
) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    checked_name(name)?;
    images::sharing::check_request(&intent.caller, properties.get(SHARED))?;
    let mut intent = intent.clone();
    intent.project = intent.project.of_record(&vm.project);
    let id = ImageId(Uuid::now_v7());
    perform(&app.raft, &intent, Basis::Fresh, |state| {
        let source = images::find_for_vm(state, &vm.project, "image", &vm.spec.image.to_string())?;
        let holder = source.holders.iter().find(|id| state.nodes.get(id).is_some_and(|node| node.up));
        let holder = *holder.ok_or_else(|| {
            Failure::new(
                Code::WrongState,
                format!("no node that is up has the file of image `{}`", source.name),
            )
        })?;
        let mut copied = source.properties_of_copy(properties);
        copied.retain(|key, _| key != SHARED || properties.contains_key(SHARED));
        Ok(Command::CreateImage(command::CreateImage {
            id,
            name: name.to_owned(),
            kind: source.kind,
            size_bytes: source.size_bytes,
            sha256: source.sha256.clone(),
            holder,
            properties: copied,
            disk: source.disk.clone(),
        }))
    })
    .await
}

fn find_snapshot(state: &State, vm: &Vm, name: Option<&str>) -> Result<Option<SnapshotId>> {
    let Some(name) = name else { return Ok(None) };
    let snapshot = state.find_snapshot(vm, name).ok_or_else(|| {
        Failure::new(Code::UnknownReference, format!("snapshot: VM `{}` has no snapshot `{name}`", vm.name))
            .field("snapshot")
            .hint(format!("`holm snapshot list {}` lists its snapshots", vm.name))
    })?;
    Ok(Some(snapshot.id))
}

/// The job that a write has begun, and its VM.
fn begun_job(accepted: &Accepted) -> Option<(&Job, &Vm)> {
    let (state, Outcome::Operation(id)) = (&accepted.published.state, &accepted.done.outcome) else {
        return None;
    };
    let operation: &Operation = state.operations.get(id)?;
    Some((operation.job()?, state.vms.get(&operation.vm()?)?))
}

/// Everything of `source` that its clone does not have, one sentence each.
fn differences(state: &State, project: &Project, job: &CloneDisks, source: &Vm, clone: &Vm) -> Vec<String> {
    let settings = |vm: &Vm| Settings::of_backup(&recipe(state, project, vm, vm.updated_at));
    let mut missing = Vec::new();
    for difference in settings(source).differences(&settings(clone)) {
        let mut add = |text: &str| missing.push(text.to_owned());
        match difference.setting {
            // A clone has its own identity, and the image of its snapshot. Addresses and user data follow below.
            Setting::Name
            | Setting::Mac
            | Setting::InstanceId
            | Setting::Image
            | Setting::ImageDigest
            | Setting::Address
            | Setting::UserData => {}
            Setting::Volume => {
                difference.before.iter().for_each(|name| add(&format!("the shared volume {name}")))
            }
            Setting::Group => add(&format!("the membership in server group {}", difference.before.concat())),
            Setting::SameHost => add("the rule to share a node with other VMs"),
            Setting::DifferentHost => add("the rule to avoid the nodes of other VMs"),
            Setting::SnapshotSchedule => add("the snapshot schedule"),
            _ => difference.missing().for_each(|item| add(&format!("the {item}"))),
        }
    }
    let is_copied = |id: VolumeId| job.disks.iter().any(|disk| disk.from == id.into());
    let newer =
        source.spec.volumes.iter().filter(|id| state.disk_of_volume(**id).is_some() && !is_copied(**id));
    let newer = newer.filter_map(|id| state.volumes.get(id));
    missing.extend(newer.map(|volume| format!("the volume {}, which is not in the snapshot", volume.name)));
    if source.snapshots.ids.len() > usize::from(job.snapshot.is_some()) {
        missing.push("the snapshots".to_owned());
    }
    for (old, new) in state.ports_of(source.id).iter().zip(state.ports_of(clone.id)) {
        missing
            .extend(old.ip.zip(new.ip).map(|(old, new)| format!("the address {old}. Its address is {new}")));
    }
    if clone.skips_user_data() {
        missing.push("the user data, so cloud-init does not run it again on the copied disks".to_owned());
    }
    let (name, original) = (&clone.name, &source.name);
    let same_identity = clone.spec.has_no_seed.then(|| {
        format!("VM {name} has the same host name, SSH host keys and network settings as {original}, because it has no seed")
    });
    missing.into_iter().map(|item| format!("VM {name} does not get {item}")).chain(same_identity).collect()
}

fn image_warnings(state: &State, vm: &Vm) -> Vec<String> {
    let mut warnings = vec![format!(
        "the image contains the guest's secrets, such as SSH host keys and passwords. Everyone with access to project {} can use it",
        vm.project
    )];
    let volumes = crate::volumes::volume_names(state, &vm.spec.volumes);
    if !volumes.is_empty() {
        warnings.push(format!(
            "the image has only the root disk. These volumes are not included: {}",
            volumes.join(", ")
        ));
    }
    if let Some(kernel) = vm.spec.kernel.and_then(|kernel| state.images.get(&kernel)) {
        let initramfs = vm.spec.initramfs.and_then(|initramfs| state.images.get(&initramfs));
        let initramfs = initramfs.map(|image| format!(" --initramfs {}", image.name)).unwrap_or_default();
        let (vm, kernel) = (&vm.name, &kernel.name);
        warnings.push(format!(
            "VM {vm} boots with the kernel {kernel}, so VMs from this image may need `--kernel {kernel}{initramfs}`"
        ));
    }
    warnings
}
