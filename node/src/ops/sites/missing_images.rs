//! The images that a file declares and the cluster lacks: where they come from, and their stand-ins in a rehearsal.

use holm_api::CreateVm;
use holm_api::image_download::StartImageDownload;
use holm_model::ImageId;
use holm_model::command::CreateImage;
use holm_model::image::ImageKind;
use holm_site_file::{Record, SiteImage};

use super::order::Order;
use crate::app::Shared;
use crate::ops::Result;
use crate::ops::images::downloads;

/// The download that brings a missing image. None if the image must come from the top or from the client's machine.
pub fn download_of(order: &Order, image: &SiteImage) -> Result<Option<downloads::Order>> {
    let Some(source) = image.source.clone().filter(|_| !order.is_from_top && image.path().is_none()) else {
        return Ok(None);
    };
    let body = StartImageDownload {
        source,
        name: Some(image.name.clone()),
        checksum: image.sha256.clone(),
        vm: None,
    };
    let mut download = downloads::Order::new(&order.caller(), &body)?;
    download.properties.clone_from(&image.properties);
    Ok(Some(download))
}

/// The image that the top will provide, or a stand-in for one that will be imported.
pub(super) fn expected_image(
    app: &Shared,
    order: &Order,
    image: &SiteImage,
    expects_imports: bool,
) -> Option<CreateImage> {
    let stand_in = CreateImage {
        id: ImageId(uuid::Uuid::now_v7()),
        name: image.name.clone(),
        kind: ImageKind::RawDisk,
        size_bytes: 1,
        sha256: image.sha256.clone().unwrap_or_else(|| "0".repeat(64)),
        holder: app.raft.node_id(),
        properties: image.properties.clone(),
        disk: None,
    };
    match order.images.iter().find(|it| it.name == image.name) {
        Some(it) => Some(CreateImage {
            kind: it.kind,
            size_bytes: it.size_bytes,
            disk: it.disk.clone(),
            properties: it.properties.clone(),
            ..stand_in
        }),
        None if expects_imports && !order.is_from_top && image.source.is_some() => {
            Some(CreateImage { kind: guessed_kind(order, &image.name), ..stand_in })
        }
        None => None,
    }
}

/// Only the file's use of an image tells its kind before the import.
fn guessed_kind(order: &Order, image: &str) -> ImageKind {
    let source = &order.request.source;
    let records = holm_site_file::read(&source.text, &source.variables, &source.files)
        .map(|site| site.records)
        .unwrap_or_default();
    let boots_it = |vm: &CreateVm| {
        vm.kernel.as_deref() == Some(image)
            || vm.image == image && vm.kernel.is_none() && (vm.cmdline.is_some() || vm.disk_gib == Some(0))
    };
    let is_kernel = records.iter().any(|it| matches!(&it.record, Record::Vm(vm) if boots_it(&vm.request)));
    if is_kernel { ImageKind::Kernel } else { ImageKind::RawDisk }
}
