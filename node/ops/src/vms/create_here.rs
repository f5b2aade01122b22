//! Builds the command that creates VMs on the nodes of this cluster, by resolving the names in the request.

use holm_api::CreateVm;
use holm_model::command::{self, NewGuest};
use holm_model::reply::Kind;
use holm_model::scheduling::Scheduling;
use holm_model::smbios::Smbios;
use holm_model::version::Feature;
use holm_model::vm::GuestLimits;
use holm_model::vm::VmPolicies;
use holm_model::{Command, State as Model, VmId};

use super::{guest, iso};
use crate::placement::convert::{to_requirement, to_toleration};
use crate::{Basis, Failure, Project, Result, images, replication, usb};

pub fn to_command(
    state: &Model,
    project: &Project,
    ids: &[VmId],
    names: &[String],
    body: &CreateVm,
) -> Result<Command> {
    let (Some(id), Some(name)) = (ids.first(), names.first()) else {
        return Err(Failure::invalid("count", "must be at least 1"));
    };
    let first = template(state, project, *id, name, body)?;
    if body.count.is_none() {
        return Ok(Command::CreateVm(first));
    }
    let guest = NewGuest { seed: None, ..first.guest.clone() };
    let other = |(id, name): (&VmId, &String)| command::CreateVm {
        id: *id,
        name: name.clone(),
        guest: guest.clone(),
        ..first.clone()
    };
    let others: Vec<_> = ids.iter().zip(names).skip(1).map(other).collect();
    let items = std::iter::once(first).chain(others).collect();
    Ok(Command::CreateVms(command::CreateVms { items, atomic: body.atomic.unwrap_or(false) }))
}

pub fn template(
    state: &Model,
    project: &Project,
    id: VmId,
    name: &str,
    body: &CreateVm,
) -> Result<command::CreateVm> {
    let known = project.known(state)?;
    let flavor = match body.flavor.as_str() {
        "" => None,
        name => {
            let flavor = state.find_flavor(name);
            Some(flavor.ok_or_else(|| Failure::unknown_reference("flavor", Kind::Flavor, name))?)
        }
    };
    let image = |field: &str, name: &str| {
        let image = images::find_for_vm(state, known, field, name)?;
        // A restore finds its images by their digests, whatever their properties are now.
        if body.restore.is_none() {
            images::sharing::check_offered(image, known)?;
            images::check_use(field, image)?;
        }
        Ok::<_, Failure>(image)
    };
    let node = |name: &String| {
        state
            .find_node(name)
            .map(|node| node.id)
            .ok_or_else(|| Failure::unknown_reference("node", Kind::Node, name))
    };
    let volume = |name: &String| {
        let volume = project.visible(state.find_volume(known, name), |volume| &volume.project);
        volume
            .map(|volume| volume.id)
            .ok_or_else(|| Failure::unknown_reference("volumes", Kind::Volume, name))
    };
    usb::check_names(state, project, "usb", &body.usb)?;
    let boots = image("image", &body.image)?;
    let iso =
        body.iso.as_deref().map(|name| iso::find(state, known, name).map(|image| image.id)).transpose()?;
    let second_iso =
        body.second_iso.as_deref().map(|name| iso::find_cd(state, known, "second_iso", name)).transpose()?;
    Ok(command::CreateVm {
        size: guest::size(body, flavor, boots)?,
        guest: NewGuest { iso, second_iso, ..guest::guest(state, known, body, boots)? },
        id,
        name: name.to_owned(),
        flavor: flavor.map(|flavor| flavor.id).unwrap_or_default(),
        image: boots.id,
        kernel: body.kernel.as_deref().map(|name| image("kernel", name).map(|image| image.id)).transpose()?,
        initramfs: body
            .initramfs
            .as_deref()
            .map(|name| image("initramfs", name).map(|image| image.id))
            .transpose()?,
        has_no_seed: body.no_seed,
        has_screen: body.screen,
        usb: body.usb.iter().cloned().collect(),
        smbios: body.smbios.as_ref().map(Smbios::checked).transpose()?.flatten().map(Box::new),
        limits: body.limits.as_ref().map(GuestLimits::checked).transpose()?.flatten().map(Box::new),
        // This alone must not finish the upgrade of a cluster.
        has_one_socket: body.one_socket.filter(|_| state.supports(Feature::OneSocket)),
        cmdline: body.cmdline.clone(),
        node: body.node.as_ref().map(node).transpose()?,
        availability: replication::availability_of(body),
        policies: to_policies(body),
        readiness: body.readiness.clone().map(Box::new),
        on_no_host: body.on_no_host,
        scheduling: scheduling(state, project, body)?,
        admitted: None,
        from_top: false,
        volumes: body.volumes.iter().map(volume).collect::<Result<_>>()?,
    })
}

/// Checks that the image of a new VM has had a file, and that the VM meets its minimums. A restored VM needs neither.
pub fn check_minimums(state: &Model, command: &Command) -> Result<()> {
    let first = match command {
        Command::CreateVm(vm) => Some(vm),
        Command::CreateVms(batch) => batch.items.first(),
        _ => None,
    };
    let Some(vm) = first.filter(|vm| vm.guest.restore.is_none()) else { return Ok(()) };
    state
        .images
        .get(&vm.image)
        .filter(|image| image.is_placeholder())
        .map_or(Ok(()), images::lost::refuse)?;
    let size = vm.size.or(state.flavors.get(&vm.flavor).map(|flavor| flavor.size));
    if let Some((initramfs, size)) = vm.initramfs.and_then(|id| state.images.get(&id)).zip(size)
        && initramfs.size_bytes >= size.memory_mib.saturating_mul(1 << 19)
    {
        let message = format!("is too small for the kernel to unpack the initramfs `{}`", initramfs.name);
        let hint = format!("give the VM several times its {} MiB", initramfs.size_bytes.div_ceil(1 << 20));
        return Err(Failure::invalid("memory_mib", message).hint(hint));
    }
    state.images.get(&vm.image).zip(size).map_or(Ok(()), |(image, size)| images::check_minimums(image, size))
}

/// The VM's demands on its host, with names resolved to ids.
fn scheduling(state: &Model, project: &Project, body: &CreateVm) -> Result<Scheduling> {
    let known = project.known(state)?;
    let group = |name: &String| {
        let group = project.visible(state.find_group(known, name), |group| &group.project);
        group.map(|group| group.id).ok_or_else(|| Failure::unknown_reference("group", Kind::Group, name))
    };
    let vms = |field: &str, names: &[String]| {
        let one = |name: &String| {
            let vm = project.visible(state.find_vm(known, name), |vm| &vm.project);
            vm.map(|vm| vm.id).ok_or_else(|| Failure::unknown_reference(field, Kind::Vm, name))
        };
        names.iter().map(one).collect::<Result<_>>()
    };
    Ok(Scheduling {
        availability_zone: body.availability_zone.clone(),
        node_selector: body.node_selector.iter().map(to_requirement).collect(),
        tolerations: body.tolerations.iter().map(to_toleration).collect(),
        group: body.group.as_ref().map(group).transpose()?,
        different_host: vms("different_host", &body.different_host)?,
        same_host: vms("same_host", &body.same_host)?,
        near: body.near.clone(),
        priority: body.priority.unwrap_or(0),
        preemptible: body.preemptible,
        network_needs: Default::default(),
    })
}

/// The state in which the names of the request must be looked up.
pub fn basis(project: &Project, body: &CreateVm) -> Basis {
    match Basis::of_all(named(body)) {
        // A batch whose names are outdated is not refused as a whole: each of its VMs is.
        Basis::Names if body.count.is_some() => Basis::Fresh,
        // The project may have got an image or a network with the name of a shared one, which apply would still find.
        _ if project.name() != holm_model::project::DEFAULT => Basis::Fresh,
        basis => basis,
    }
}

/// All names and ids of records in the body.
fn named(body: &CreateVm) -> impl Iterator<Item = (Kind, &str)> {
    let networks = body.networks.iter().flatten().map(|port| &port.network);
    let flavor = Some(&body.flavor).filter(|flavor| !flavor.is_empty());
    let vms = body.different_host.iter().chain(&body.same_host);
    let of = |kind: Kind| move |name| (kind, name);
    let one = [&body.image]
        .into_iter()
        .chain(&body.kernel)
        .chain(&body.initramfs)
        .chain(&body.iso)
        .chain(&body.second_iso)
        .map(of(Kind::Image));
    let one = one.chain(flavor.map(of(Kind::Flavor))).chain(body.node.iter().map(of(Kind::Node)));
    let one = one.chain(body.group.iter().map(of(Kind::Group))).chain(networks.map(of(Kind::Network)));
    let many = vms.map(of(Kind::Vm)).chain(body.volumes.iter().map(of(Kind::Volume)));
    let keys = body.keypairs.iter().map(of(Kind::Keypair));
    let security = body.networks.iter().flatten().flat_map(|port| port.security_groups.iter().flatten());
    one.chain(many)
        .chain(keys)
        .chain(body.usb.iter().map(of(Kind::UsbDevice)))
        .chain(security.map(of(Kind::SecurityGroup)))
        .map(|(kind, name): (Kind, &String)| (kind, name.as_str()))
}

fn to_policies(body: &CreateVm) -> VmPolicies {
    VmPolicies {
        disk_loss: body.disk_loss,
        restart_policy: body.restart_policy.unwrap_or_default(),
        start_order: body.start_order,
        start_delay_s: body.start_delay_s,
        is_replicated: body.copies == Some(holm_api::replication::COPIES),
    }
}
