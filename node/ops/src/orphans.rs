//! An administrator's decisions about the files of a node: adopting and deleting orphans, and accepting its storage.

use holm_api::image::OVA_NO_SEED;
use holm_api::{AdoptOrphan, Code, CreateVm, DeleteOrphanQuery};
use holm_model::access::AccessRole;
use holm_model::disk_faults::orphan_name;
use holm_model::node_files::{Orphan, OrphanKind};
use holm_model::reply::Kind;
use holm_model::version::Feature;
use holm_model::{Command, NodeId, State, VmId, command};
use holm_model::{smbios, usb};
use holm_node_base::app::{App, Shared};

use super::admission::{Admitted, perform_admitted};
use super::trash::require_trash;
use super::vms::create_here;
use super::{Accepted, Basis, Failure, Intent, Project, Result, checked_name, node_name, perform};

/// The memory of an adopted VM whose files do not show its size, because it has not run on its node.
const UNKNOWN_MEMORY_MIB: u64 = 512;

/// Finds an orphan by its id or its name, on `node` or on the only node that has it.
pub fn find<'a>(state: &'a State, name: &str, node: Option<&str>) -> Result<(NodeId, &'a Orphan)> {
    require_trash(state)?;
    let node = node.map(|name| {
        state.find_node(name).ok_or_else(|| Failure::unknown_reference("node", Kind::Node, name))
    });
    let node = node.transpose()?.map(|node| node.id);
    let all = state.files.iter().flat_map(|(on, files)| files.orphans.iter().map(|orphan| (*on, orphan)));
    let is_named =
        |orphan: &Orphan| orphan.id.to_string() == name || orphan_name(state, orphan) == Some(name);
    let found: Vec<_> =
        all.filter(|(on, orphan)| node.is_none_or(|node| node == *on) && is_named(orphan)).collect();
    match found.as_slice() {
        [] => Err(Failure::not_found(Kind::Orphan, name)),
        [first, others @ ..] if others.iter().all(|other| (other.0, other.1.id) == (first.0, first.1.id)) => {
            Ok(*first)
        }
        several => {
            let nodes: Vec<_> = several.iter().map(|(on, _)| node_name(state, *on)).collect();
            let detail = format!("there are several orphans `{name}`, on {}", nodes.join(", "));
            Err(Failure::new(Code::WrongState, detail).hint("use the id, and choose the node with --node"))
        }
    }
}

/// Gives an orphan a record. A new record belongs to the project of the request.
pub async fn adopt(app: &Shared, intent: &Intent, name: &str, body: &AdoptOrphan) -> Result<Admitted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    body.name.as_deref().map(checked_name).transpose()?;
    let build = |state: &State| {
        let (node, orphan) = find(state, name, body.node.as_deref())?;
        let vm = new_vm(state, &intent.project, orphan, body)?.map(Box::new);
        Ok(Command::AdoptOrphan(command::AdoptOrphan {
            node,
            orphan: orphan.id,
            name: body.name.clone(),
            vm,
        }))
    };
    let before = app.raft.state();
    let mut admitted = perform_admitted(app, intent, Basis::Fresh, &build).await?;
    if let Ok((_, orphan)) = find(&before.state, name, body.node.as_deref()) {
        admitted.warnings.extend(lost_hardware(&admitted.accepted.published.state, orphan));
    }
    Ok(admitted)
}

/// Names the USB devices and the SMBIOS identity of the latest run that the adopted VM did not get.
fn lost_hardware(state: &State, orphan: &Orphan) -> Vec<String> {
    let (OrphanKind::Vm(found), Some(vm)) = (&orphan.kind, state.vms.get(&VmId(orphan.id))) else {
        return Vec::new();
    };
    let Some(boot) = &found.boot else { return Vec::new() };
    let devices =
        boot.usb.iter().filter(|name| !vm.spec.usb.contains(*name)).map(|name| format!("USB device {name}"));
    let identity = (boot.smbios != vm.spec.smbios).then(|| "SMBIOS identity".to_owned());
    let warning =
        |lost| format!("VM {} does not get its {lost}, which is not available in its project", vm.name);
    devices.chain(identity).map(warning).collect()
}

/// The record for an orphaned VM that has none, with the size that its files show and the default network.
fn new_vm(
    state: &State,
    project: &Project,
    orphan: &Orphan,
    body: &AdoptOrphan,
) -> Result<Option<command::CreateVm>> {
    let (id, OrphanKind::Vm(found)) = (VmId(orphan.id), &orphan.kind) else { return Ok(None) };
    if state.vms.contains_key(&id) {
        let given = [
            ("name", &body.name),
            ("image", &body.image),
            ("kernel", &body.kernel),
            ("initramfs", &body.initramfs),
        ]
        .into_iter()
        .find(|(_, value)| value.is_some());
        return given.map_or(Ok(None), |(field, _)| {
            Err(Failure::invalid(field, "cannot be given, because the VM has a record"))
        });
    }
    let required = |field: &str| Failure::invalid(field, "is required, because the VM has no record");
    let name = body.name.as_ref().or(orphan.name.as_ref()).ok_or_else(|| required("name"))?;
    let boot = found.boot.clone().unwrap_or_default();
    let file = |field: &str, had: bool, sha256: &Option<String>, given: &Option<String>| {
        boot_file(state, project.name(), id, field, sha256.as_deref(), given.as_deref(), had)
    };
    let request = CreateVm {
        kernel: file("kernel", boot.has_kernel, &boot.kernel_sha256, &body.kernel)?,
        initramfs: file("initramfs", boot.has_initramfs, &boot.initramfs_sha256, &body.initramfs)?,
        cmdline: boot.cmdline,
        restart_policy: Some(holm_api::RestartPolicy::OF_NEW_VMS),
        screen: boot.has_screen,
        usb: boot
            .usb
            .into_iter()
            .filter(|it| usb::check_available(state, project.name(), id, it).is_ok())
            .collect(),
        smbios: boot
            .smbios
            .map(|it| *it)
            .filter(|it| smbios::available(state, project.name(), id, it).is_ok()),
        limits: boot.limits.map(|it| *it),
        one_socket: Some(boot.has_one_socket),
        name: name.clone(),
        image: body.image.clone().ok_or_else(|| required("image"))?,
        vcpus: found.size.map(|(vcpus, _)| vcpus),
        memory_mib: Some(found.size.map_or(UNKNOWN_MEMORY_MIB, |(_, memory_mib)| memory_mib)),
        disk_gib: Some(orphan.disks.first().map_or(0, |root| root.size_gib)),
        ..CreateVm::default()
    };
    let vm = create_here::template(state, project, id, name, &request)?;
    // A seed could replace the guest's identity, whereas a guest that has had one only misses later changes.
    let is_existing_system =
        state.images.get(&vm.image).is_some_and(|it| holm_model::guests::is_set(&it.properties, OVA_NO_SEED));
    let has_no_seed =
        body.no_seed || boot.has_no_seed || is_existing_system && state.supports(Feature::BootOptions);
    Ok(Some(command::CreateVm { has_no_seed, ..vm }))
}

/// The image for the kernel or the initramfs of `vm`. It must be the file of the latest run, as far as that is known.
fn boot_file(
    state: &State,
    project: &str,
    vm: VmId,
    field: &str,
    sha256: Option<&str>,
    given: Option<&str>,
    had_one: bool,
) -> Result<Option<String>> {
    let same = state
        .images
        .values()
        .find(|image| Some(&*image.sha256) == sha256 && state.can_use_image(project, image));
    let image =
        given.map(|name| super::images::find_for_vm(state, project, field, name)).transpose()?.or(same);
    let message = match image {
        Some(image) if sha256.is_some_and(|it| it != image.sha256) => {
            "is not the file that the VM has booted with"
        }
        None if had_one => "is required, because the VM has booted with one",
        _ => return Ok(image.map(|image| image.id.to_string())),
    };
    Err(Failure::invalid(field, message).hint(format!(
        "import the file vms/{vm}/{field} from the node's data directory, and add `--{field} IMAGE` to `holm orphan adopt`"
    )))
}

/// Moves an orphan to the trash.
pub async fn delete(app: &App, intent: &Intent, name: &str, query: &DeleteOrphanQuery) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    perform(&app.raft, intent, Basis::Fresh, |state| {
        let (node, orphan) = find(state, name, query.node.as_deref())?;
        Ok(Command::DeleteOrphan(command::DeleteOrphan { node, orphan: orphan.id, force: query.force }))
    })
    .await
}

/// Lets a node use the file system that it has now. Like any change of cluster version 7, this finishes an upgrade.
pub async fn accept_storage(app: &App, intent: &Intent, name: &str) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    perform(&app.raft, intent, Basis::Fresh, |state| {
        let node = state.find_node(name).ok_or_else(|| Failure::not_found(Kind::Node, name))?.id;
        Ok(Command::AcceptStorage(command::AcceptStorage { node }))
    })
    .await
}
