//! Finds out how a VM boots, and saves the kernel and the initramfs of one that boots without firmware.

use std::io::Write;

use holm_api::{BackupImage, ImageKind, Vm, VmBackup};
use sha2::{Digest, Sha256};

use super::directory::Directory;
use crate::client::body::{cut_off, next_bytes};
use crate::commands::Context;
use crate::error::Error;
use crate::output::record::vm_export::Boot;
use crate::progress::Progress;

const BOOT_HELPER: &str = "holm:boot_helper";

/// Returns the boot method, and a sentence for each file that the cluster did not provide.
pub async fn boot(
    cx: &Context,
    vm: &Vm,
    settings: &VmBackup,
    directory: &Directory,
) -> Result<(Boot, Vec<String>), Error> {
    let image = |name: &str| settings.images.iter().find(|image| image.name == name);
    let own = image(&settings.vm.image);
    let own_kernel = own.filter(|own| own.kind == ImageKind::Kernel);
    let Some(kernel) = settings.vm.kernel.as_deref().and_then(image).or(own_kernel) else {
        let value = own.and_then(|own| own.properties.get(BOOT_HELPER));
        let needs_helper = value.is_some_and(|value| matches!(value.to_lowercase().as_str(), "true" | "yes"));
        return Ok((if needs_helper { Boot::Helper } else { Boot::Uefi }, Vec::new()));
    };
    let initramfs = settings.vm.initramfs.as_deref().and_then(image);
    let (mut kernel_file, mut initramfs_file, mut omissions) = (None, None, Vec::new());
    for (name, image, saved) in
        [("kernel", Some(kernel), &mut kernel_file), ("initramfs", initramfs, &mut initramfs_file)]
    {
        let Some(image) = image else { continue };
        match save(cx, vm, image, name, directory).await {
            Ok(()) => *saved = Some(name.to_owned()),
            // An image can be obtained elsewhere, so a refusal does not cost the disks.
            Err(Error::Problem(problem)) => {
                omissions.push(format!(
                    "The {name} `{}`, which could not be downloaded: {}",
                    image.name, problem.detail
                ));
            }
            Err(error) => return Err(error),
        }
    }
    let cmdline = settings.vm.cmdline.clone();
    Ok((Boot::Kernel { kernel: kernel_file, initramfs: initramfs_file, cmdline }, omissions))
}

async fn save(
    cx: &Context,
    vm: &Vm,
    image: &BackupImage,
    name: &str,
    directory: &Directory,
) -> Result<(), Error> {
    let known = vm.images().find(|known| known.name == image.name);
    let id = known.ok_or_else(|| Error::failed("the VM's images have changed. Run the command again"))?.id;
    // The top may not have the images of its cell.
    let in_cell =
        vm.cell.clone().map(|cell| cx.client.for_project(Some(vm.project.as_str())).with_cell(Some(cell)));
    let client = in_cell.as_ref().unwrap_or(&cx.client);
    let mut body = client.open(&format!("/v1/images/{id}/data")).await?.into_body();
    let (mut file, mut digest) = (directory.create(name)?, Sha256::new());
    let (progress, mut done_bytes) = (Progress::new(), 0);
    while let Some(bytes) = next_bytes(&mut body).await? {
        file.write_all(&bytes).map_err(directory.cannot_write(name))?;
        digest.update(&bytes[..]);
        done_bytes += bytes.len() as u64;
        progress.bar(&format!("{}: writing {name}", vm.name), done_bytes, image.size_bytes);
    }
    if done_bytes < image.size_bytes {
        return Err(cut_off());
    }
    let sha256: String = hex::encode(digest.finalize());
    if sha256 != image.sha256 {
        return Err(Error::failed(format!(
            "image {} was damaged during the transfer. Run the command again",
            image.name
        )));
    }
    Ok(())
}
