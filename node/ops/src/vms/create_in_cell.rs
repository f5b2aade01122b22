//! Chooses between this cluster and its cells for a new VM, and builds the request for a cell.

use holm_api::CreateVm;
use holm_model::cell_vm::Demands;
use holm_model::command::{CreateCellVms, NewCellVm};
use holm_model::extra_specs::TRAIT;
use holm_model::image::Image;
use holm_model::reply::Kind;
use holm_model::version::Feature;
use holm_model::{ClusterId, Command, State, VmId};

use super::{guest, metadata, publish};
use crate::{Failure, Project, Result, images};

/// Where a VM is to run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Destination {
    /// On a node of this cluster.
    Here,
    AnyCell,
    Cell(ClusterId),
}

/// The destination that the request asks for.
///
/// # Errors
/// When it names a cell that does not exist.
pub fn destination(state: &State, body: &CreateVm) -> Result<Destination> {
    let Some(name) = &body.cell else {
        let names_records_of_here = body.node.is_some()
            || body.restore.is_some()
            || body.iso.is_some()
            || body.second_iso.is_some()
            || body.group.is_some()
            || !body.different_host.is_empty()
            || !body.same_host.is_empty()
            || !body.volumes.is_empty()
            || !body.usb.is_empty()
            || body.networks.as_ref().is_some_and(|networks| !networks.is_empty());
        let is_here = state.cells.cells.is_empty() || names_records_of_here;
        return Ok(if is_here { Destination::Here } else { Destination::AnyCell });
    };
    if let Some(cell) = state.cells.find(name) {
        return Ok(Destination::Cell(cell.id));
    }
    match state.is_own_site(name) || state.cluster.as_ref().is_some_and(|cluster| cluster.name == *name) {
        true => Ok(Destination::Here),
        false => Err(Failure::unknown_reference("cell", Kind::Cell, name)),
    }
}

/// As [`destination`], within the caller's limit to cells. Such a caller's VM always has a fixed cell, so that no later
/// attempt to place it can choose another.
pub fn permitted_destination(state: &State, project: &Project, body: &CreateVm) -> Result<Destination> {
    if !project.has_cell_limit() {
        return destination(state, body);
    }
    let mut own = project.cells(state);
    let cell = match (&body.cell, own.next(), own.next()) {
        (Some(name), ..) => project
            .find_cell(state, name)
            .ok_or_else(|| Failure::unknown_reference("cell", Kind::Cell, name))?,
        (None, Some(only), None) => only,
        (None, ..) => {
            return Err(Failure::missing(
                "cell",
                "is required, because your access is limited to some cells",
            )
            .hint("name the VM as NAME@CELL. `holm cell list` lists your cells"));
        }
    };
    Ok(Destination::Cell(cell.id))
}

/// The command that records the requests for VMs of these ids and names.
///
/// # Errors
/// When the request names something that does not exist, or that a top cannot do.
pub fn to_command(
    state: &State,
    project: &Project,
    ids: &[VmId],
    names: &[String],
    body: &CreateVm,
    destination: Destination,
    has_cell_in_name: bool,
) -> Result<Command> {
    let known = project.known(state)?;
    if body.atomic == Some(true) {
        return Err(Failure::invalid(
            "atomic",
            "is not supported for VMs in cells, because cells accept VMs one by one",
        )
        .hint("create the batch directly in the cell, or create the VMs independently of each other"));
    }
    if !body.allow_reserved_ports {
        publish::refuse_standard(&body.publish)?;
    }
    let flavor = match body.flavor.as_str() {
        "" => None,
        name => Some(
            state
                .find_flavor(name)
                .ok_or_else(|| Failure::unknown_reference("flavor", Kind::Flavor, name))?,
        ),
    };
    for name in std::iter::once(&body.image).chain(&body.kernel).chain(&body.initramfs) {
        // The top also sends an image of another project, if the request has its id.
        let named =
            images::find_for_vm(state, known, "image", name).ok().or_else(|| state.find_image(known, name));
        named.map_or(Ok(()), |image| images::download::admit_transfer(state, project, image, name))?;
    }
    let to_one = matches!(destination, Destination::Cell(_));
    let find = |field: &str, name: &str| match images::find_for_vm(state, known, field, name) {
        // The cell may have it.
        Err(failure) if to_one && failure.code != holm_api::Code::Forbidden => Ok(None),
        found => found.and_then(|image| {
            if body.restore.is_none() {
                images::sharing::check_offered(image, known)?;
            }
            images::check_use(field, image).map(|()| Some(image))
        }),
    };
    let image = find("image", &body.image)?;
    let kernel = body.kernel.as_deref().map(|name| find("kernel", name)).transpose()?.flatten();
    let initramfs = body.initramfs.as_deref().map(|name| find("initramfs", name)).transpose()?.flatten();
    let size = match (image, flavor) {
        (Some(image), flavor) => guest::size(body, flavor, image)?.or(flavor.map(|flavor| flavor.size)),
        (None, Some(flavor)) => Some(flavor.size),
        (None, None) => None,
    };
    let size = size.ok_or_else(|| {
        Failure::missing("flavor", "is required, because this cluster does not have the image")
    })?;
    if body.restore.is_none() {
        image.map_or(Ok(()), |image| images::check_minimums(image, size))?;
    }
    let keys = guest::keys(state, known, body)?;
    let name_of = |image: Option<&Image>, name: &str| {
        image.map_or_else(|| name.to_owned(), |image| image.id.to_string())
    };
    let request = CreateVm {
        // Sizes are counted here, so the cell gets them in numbers.
        vcpus: Some(size.vcpus),
        memory_mib: Some(size.memory_mib),
        disk_gib: Some(size.disk_gib),
        image: name_of(image, &body.image),
        kernel: body.kernel.as_deref().map(|name| name_of(kernel, name)),
        initramfs: body.initramfs.as_deref().map(|name| name_of(initramfs, name)),
        ssh_keys: keys,
        keypairs: Vec::new(),
        // A cell of an earlier release does not know this field.
        copies: body.copies.filter(|copies| *copies > 1),
        cell: None,
        count: None,
        atomic: None,
        ..body.clone()
    };
    let specs = flavor.iter().flat_map(|flavor| &flavor.extra_specs);
    let specs = specs.chain(image.iter().flat_map(|image| &image.properties));
    let required = specs.filter(|(_, value)| *value == "required");
    let demands = Demands {
        cell: if let Destination::Cell(cell) = destination { Some(cell) } else { None },
        zone: body.availability_zone.clone(),
        traits: required.filter_map(|(key, _)| Some(key.strip_prefix(TRAIT)?.to_owned())).collect(),
        image: image.and_then(|image| image.sha256.parse().ok()),
        fail: body.on_no_host == holm_api::vm::OnNoHost::Fail,
        is_confined: project.has_cell_limit(),
    };
    let vm = |(id, name): (&VmId, &String)| {
        let body = CreateVm { name: name.clone(), ..request.clone() };
        NewCellVm {
            id: *id,
            name: name.clone(),
            size,
            flavor: flavor.map(|flavor| flavor.name.clone()).unwrap_or_default(),
            image: image.map_or_else(|| body.image.clone(), |image| image.name.clone()),
            body: serde_json::to_string(&body).expect("request types are plain data"),
            demands: demands.clone(),
            metadata: metadata::of_new_vm(&body),
            is_name_per_cell: has_cell_in_name && state.supports(Feature::NamesPerCell),
        }
    };
    Ok(Command::CreateCellVms(CreateCellVms { vms: ids.iter().zip(names).map(vm).collect() }))
}
