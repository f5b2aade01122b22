//! The images that a file declares and the cluster lacks: where they come from, and their stand-ins in a rehearsal.

use std::collections::{BTreeMap, BTreeSet};

use holm_api::image_download::StartImageDownload;
use holm_model::ImageId;
use holm_model::command::CreateImage;
use holm_model::image::ImageKind;
use holm_node_base::app::Shared;
use holm_node_cells::exchange::WantedImage;
use holm_site_file::{Record, Site, SiteImage};

use super::order::Order;
use crate::Result;
use crate::images::downloads;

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
    download.properties.extend(image.properties.clone());
    Ok(Some(download))
}

/// The images that will exist when the steps begin.
pub(super) struct StandIns<'a> {
    order: &'a Order,
    of_top: BTreeMap<&'a str, &'a WantedImage>,
    /// Only the file's use of an image tells its kind before the import.
    kernels: BTreeSet<&'a str>,
    initramfs_images: BTreeSet<&'a str>,
    expects_imports: bool,
}

impl<'a> StandIns<'a> {
    pub fn new(order: &'a Order, site: &'a Site, expects_imports: bool) -> Self {
        let (mut kernels, mut initramfs_images) = (BTreeSet::new(), BTreeSet::new());
        for declared in &site.records {
            if let Record::Vm(vm) = &declared.record {
                let vm = &vm.request;
                let boots_image = vm.cmdline.is_some() || vm.initramfs.is_some() || vm.disk_gib == Some(0);
                kernels.extend(vm.kernel.as_deref().or(boots_image.then_some(vm.image.as_str())));
                initramfs_images.extend(vm.initramfs.as_deref());
            }
        }
        let of_top = order.images.iter().map(|it| (it.name.as_str(), it)).collect();
        Self { order, of_top, kernels, initramfs_images, expects_imports }
    }

    /// The image that the top will provide, or a stand-in for one that will be imported.
    pub fn of(&self, app: &Shared, image: &SiteImage) -> Result<Option<CreateImage>> {
        let is_initramfs = self.initramfs_images.contains(image.name.as_str());
        let mut properties = image.properties.clone();
        properties.extend(is_initramfs.then(|| (holm_model::image::INITRAMFS.to_owned(), true.to_string())));
        let stand_in = CreateImage {
            id: ImageId(uuid::Uuid::now_v7()),
            name: image.name.clone(),
            kind: if is_initramfs || self.kernels.contains(image.name.as_str()) {
                ImageKind::Kernel
            } else {
                ImageKind::RawDisk
            },
            size_bytes: 1,
            sha256: image.sha256.clone().unwrap_or_else(|| "0".repeat(64)),
            holder: app.raft.node_id(),
            properties,
            disk: None,
        };
        if let Some(it) = self.of_top.get(image.name.as_str()) {
            return Ok(Some(CreateImage {
                kind: it.kind,
                size_bytes: it.size_bytes,
                disk: it.disk.clone(),
                properties: it.properties.clone(),
                ..stand_in
            }));
        }
        let is_expected = self.expects_imports || download_of(self.order, image)?.is_some();
        Ok((is_expected && !self.order.is_from_top && image.source.is_some()).then_some(stand_in))
    }
}
