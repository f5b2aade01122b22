//! Splits the uploaded archive of a VM into one upload per disk.

use std::collections::BTreeMap;

use holm_api::CreateImageQuery;
use holm_api::image::{OVA_DISKS, OVA_MEMORY_MIB, OVA_VCPUS, VMA_INTERFACES, VMA_NAME};
use holm_model::image::{ImageKind, OS_TYPE};
use holm_vmm::disk_image::Appliance;

use super::inspect::{Inspected, Inspection, inspect};
use super::uploads::store_failure;
use crate::app::App;
use crate::ops::{Failure, Result, checked_name};

/// The names of the images: `NAME`, `NAME-disk2`, `NAME-disk3` and so on.
pub(super) fn names(name: &str, appliance: &Appliance) -> Result<Vec<String>> {
    let further = (2..=appliance.disks.len()).map(|number| format!("{name}-disk{number}"));
    let names: Vec<_> = [name.to_owned()].into_iter().chain(further).collect();
    let hint = "the images of an archive's further disks are named NAME-disk2, NAME-disk3 and so on. Choose a shorter name";
    names.iter().try_for_each(|name| checked_name(name).map(drop)).map_err(|failure| failure.hint(hint))?;
    Ok(names)
}

/// Inspects every disk before any is stored. The first image gets properties that describe the whole VM.
pub(super) async fn inspect_disks(
    app: &App,
    query: &CreateImageQuery,
    names: &[String],
    appliance: Appliance,
) -> Result<Vec<Inspected>> {
    let (mut all, archive) = (Vec::new(), appliance.kind);
    for (disk, name) in appliance.disks.into_iter().zip(names) {
        let file_name = disk.file_name().to_owned();
        let upload = app.images.begin().await.map_err(store_failure)?;
        let verified =
            upload.fill_from(disk).await.and_then(|upload| upload.verify(None)).map_err(store_failure)?;
        let (name, kind) = (name.clone(), ImageKind::RawDisk);
        let query = CreateImageQuery { name, kind, file_name: Some(file_name.clone()), ..query.clone() };
        let in_disk = |mut failure: Failure| {
            failure.detail =
                format!("cannot import the disk {file_name:?} of the {archive}: {}", failure.detail);
            failure
        };
        match inspect(app, &query, verified, false).await.map_err(in_disk)? {
            Inspection::Image(inspected) => all.push(*inspected),
            Inspection::Appliance(_) => return Err(in_disk(Failure::invalid("body", "is another archive"))),
        }
    }
    // Only the first disk has to boot.
    all.iter_mut().skip(1).for_each(|further| further.warnings.clear());
    let interfaces: Vec<_> =
        appliance.interfaces.iter().map(|it| format!("{}={}", it.network, it.mac)).collect();
    let described: BTreeMap<_, _> = [
        (OVA_DISKS, (names.len() > 1).then(|| names[1..].join(","))),
        (VMA_NAME, appliance.name),
        (VMA_INTERFACES, (!interfaces.is_empty()).then(|| interfaces.join(","))),
        (OS_TYPE, appliance.is_windows.then(|| "windows".to_owned())),
        (OVA_VCPUS, appliance.vcpus.map(|vcpus| vcpus.to_string())),
        (OVA_MEMORY_MIB, appliance.memory_mib.map(|mib| mib.to_string())),
    ]
    .into_iter()
    .filter_map(|(key, value)| Some((key.to_owned(), value?)))
    .collect();
    all[0].properties.extend(described);
    all[0].warnings.extend(appliance.warnings);
    if names.len() > 1 {
        all[0].warnings.push(format!(
        "the {archive} has {} disks. Image `{}` is only the first one, and the others are the images `{}`",
        names.len(),
        names[0],
        names[1..].join("`, `")
    ));
    }
    Ok(all)
}
