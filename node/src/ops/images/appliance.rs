//! Splits the uploaded archive of a VM into one upload per disk or CD, and describes the VM in the first one's properties.

use std::collections::BTreeMap;

use holm_api::image::{
    OVA_DISK_GIB, OVA_DISKS, OVA_MEMORY_MIB, OVA_NO_SEED, OVA_START_ORDER, OVA_VCPUS, OVA_VOLUMES,
    VMA_INTERFACES, VMA_NAME,
};
use holm_api::{Code, CreateImageQuery};
use holm_model::image::{ImageKind, OS_TYPE};
use holm_model::limits;
use holm_vmm::disk_image::{Appliance, ApplianceDisk, Interface, Role, Volume};

use super::inspect::{Inspected, Inspection, inspect};
use super::uploads::store_failure;
use crate::app::App;
use crate::ops::{Failure, Result, checked_name};

/// The first cluster version in which properties can have long lists.
const LONG_LISTS_SINCE: u32 = 8;

/// The names of the images: `NAME`, then `NAME-disk2`, `NAME-disk3` and so on for disks, and `NAME-cd1` and so on for CDs.
pub(super) fn names(name: &str, appliance: &Appliance) -> Result<Vec<String>> {
    let (mut disks, mut cds) = (2.., 1..);
    let further = appliance.disks.iter().skip(1).filter_map(|disk| match disk.role {
        Role::Cd => cds.next().map(|number: u32| format!("{name}-cd{number}")),
        Role::Disk | Role::Detached => disks.next().map(|number: u32| format!("{name}-disk{number}")),
    });
    let names: Vec<_> = [name.to_owned()].into_iter().chain(further).collect();
    let volumes = volumes(&names, appliance);
    let mut all =
        names.iter().map(String::as_str).chain(volumes.iter().filter_map(|it| it.split('=').next()));
    let hint =
        "the further disks of an archive are named NAME-disk2, NAME-disk3 and so on. Choose a shorter name";
    all.try_for_each(|name| checked_name(name).map(drop)).map_err(|failure| failure.hint(hint))?;
    Ok(names)
}

/// Inspects every disk before any is stored. `first` is the first one, if it has been inspected.
pub(super) async fn inspect_disks(
    app: &App,
    query: &CreateImageQuery,
    names: &[String],
    appliance: Appliance,
    first: Option<Box<Inspected>>,
) -> Result<Vec<Inspected>> {
    let (properties, warnings) = (properties(names, &appliance), warnings(names, &appliance));
    if app.raft.state().state.version() < LONG_LISTS_SINCE && limits::map("properties", &properties).is_err()
    {
        let detail =
            format!("the {} has more disks or interfaces than this cluster can record", appliance.kind);
        return Err(Failure::new(Code::WrongState, detail)
            .hint("import it under a shorter name, or upgrade all nodes and run `holm cluster upgrade`"));
    }
    let mut all = Vec::from_iter(first.map(|first| *first));
    for (disk, name) in appliance.disks.into_iter().zip(names).skip(all.len()) {
        all.push(inspect_disk(app, query, name, disk, appliance.kind).await?);
    }
    // Only the first disk has to boot.
    all.iter_mut().skip(1).for_each(|further| further.warnings.clear());
    all[0].properties.extend(properties);
    all[0].warnings.extend(warnings);
    Ok(all)
}

async fn inspect_disk(
    app: &App,
    query: &CreateImageQuery,
    name: &str,
    disk: ApplianceDisk,
    archive: &str,
) -> Result<Inspected> {
    let file_name = disk.file_name().to_owned();
    let in_disk = |mut failure: Failure| {
        failure.detail = format!("cannot import the disk {file_name:?} of the {archive}: {}", failure.detail);
        failure
    };
    let upload = app.images.begin().await.map_err(store_failure)?;
    let verified = upload.fill_from(disk).await.and_then(|upload| upload.verify(None));
    let verified = verified.map_err(|error| in_disk(store_failure(error)))?;
    let (name, kind) = (name.to_owned(), ImageKind::RawDisk);
    let query = CreateImageQuery { name, kind, file_name: Some(file_name.clone()), ..query.clone() };
    match inspect(app, &query, verified, false).await.map_err(in_disk)? {
        Inspection::Image(inspected) if inspected.kind != ImageKind::Kernel => Ok(*inspected),
        Inspection::Image(_) | Inspection::Appliance { .. } => {
            Err(in_disk(Failure::invalid("body", "is another archive")))
        }
    }
}

/// The items of the property [`OVA_VOLUMES`].
fn volumes(names: &[String], appliance: &Appliance) -> Vec<String> {
    let mut empty = 0;
    let item = |volume: &Volume| match volume {
        Volume::Image(at) => names[*at].clone(),
        Volume::Empty { size_gib } => {
            empty += 1;
            format!("{}-empty{empty}={size_gib}", names[0])
        }
    };
    appliance.volumes.iter().map(item).collect()
}

fn properties(names: &[String], appliance: &Appliance) -> BTreeMap<String, String> {
    let (machine, volumes) = (&appliance.machine, volumes(names, appliance));
    let interface = |Interface { network, mac }: &Interface| {
        mac.map_or(network.clone(), |mac| format!("{network}={mac}"))
    };
    let interfaces =
        machine.interfaces.as_ref().map(|all| all.iter().map(interface).collect::<Vec<_>>().join(","));
    let described = [
        (OVA_DISKS, (names.len() > 1).then(|| names[1..].join(","))),
        (OVA_VOLUMES, (volumes != names[1..]).then(|| volumes.join(","))),
        (OVA_DISK_GIB, appliance.empty_root_gib.map(|gib| gib.to_string())),
        (VMA_NAME, machine.name.clone()),
        (VMA_INTERFACES, interfaces),
        (OS_TYPE, machine.is_windows.then(|| "windows".to_owned())),
        ("hw_architecture", machine.architecture.clone()),
        (OVA_VCPUS, machine.vcpus.map(|vcpus| vcpus.to_string())),
        (OVA_MEMORY_MIB, machine.memory_mib.map(|mib| mib.to_string())),
        (OVA_START_ORDER, machine.start_order.map(|order| order.to_string())),
        (OVA_NO_SEED, Some((!machine.expects_seed).to_string())),
    ];
    described.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?))).collect()
}

fn warnings(names: &[String], appliance: &Appliance) -> Vec<String> {
    let (archive, mut warnings) = (appliance.kind, appliance.machine.warnings());
    let named = |is_wanted: fn(Role) -> bool| {
        let further = names.iter().zip(&appliance.disks).skip(1).filter(|(_, disk)| is_wanted(disk.role));
        further.map(|(name, _)| format!("`{name}`")).collect::<Vec<_>>()
    };
    let (disks, cds, detached) =
        (named(|it| it != Role::Cd), named(|it| it == Role::Cd), named(|it| it == Role::Detached));
    if !disks.is_empty() {
        let (count, first, others) = (disks.len() + 1, &names[0], disks.join(", "));
        warnings.push(format!(
            "the {archive} has {count} disks. Image `{first}` is only the first one, and the others are the images {others}"
        ));
    }
    if !detached.is_empty() {
        warnings.push(format!(
            "the VM in the {archive} does not use these disks, so it does not get them: {}",
            detached.join(", ")
        ));
    }
    if !cds.is_empty() {
        warnings.push(format!(
            "VMs have no CD drive, so the guest gets these ISOs as further disks: {}",
            cds.join(", ")
        ));
    }
    warnings
}
