//! Images: their records, and the import of files.

mod appliance;
pub mod blank;
pub mod changes;
pub mod download;
pub mod downloads;
pub mod file_request;
pub mod import;
mod inspect;
pub mod lost;
mod release;
pub mod sharing;
pub mod uploads;

use std::collections::BTreeMap;

use holm_model::access::AccessRole;
use holm_model::flavor::Size;
use holm_model::project::DEFAULT;
use holm_model::reply::Kind;
use holm_model::{Command, ImageId, State as Model, command, image};
use holm_node_base::app::App;

use super::{Accepted, Basis, Failure, Intent, Project, Result, perform};

/// Finds an image or a queued image that the project may change.
pub fn find(state: &Model, project: &Project, name: &str) -> Result<ImageId> {
    let found = project.visible(state.find_image(project.known(state)?, name), |image| &image.project);
    found.map_or_else(|| find_queued(state, project, name).map(|image| image.id), |image| Ok(image.id))
}

pub fn find_queued<'a>(state: &'a Model, project: &Project, name: &str) -> Result<&'a image::QueuedImage> {
    let found = project.visible(state.find_queued_image(project.known(state)?, name), |image| &image.project);
    found.ok_or_else(|| Failure::not_found(Kind::Image, name))
}

/// Finds an image that the project may read: by id in every project that the caller has access to, and by name in this project
/// and among the shared images.
pub fn find_readable<'a>(state: &'a Model, project: &Project, name: &str) -> Result<&'a image::Image> {
    let known = project.known(state)?;
    let image = project.visible(state.find_image(known, name), |image| &image.project);
    image
        .or_else(|| state.find_usable_image(known, name))
        .filter(|image| !download::is_withheld(state, project, image))
        .ok_or_else(|| Failure::not_found(Kind::Image, name))
}

/// Checks that `field` of a request names an initramfs if it must, and otherwise none.
pub fn check_use(field: &str, image: &image::Image) -> Result<()> {
    let (name, wants_initramfs) = (&image.name, field == "initramfs");
    let (message, hint) = match (wants_initramfs, image.is_initramfs()) {
        _ if image.release().is_some() => (
            format!("image `{name}` is a release of Holm, which no VM can use"),
            "choose another image from `holm image list`",
        ),
        (true, false) => (
            format!("image `{name}` is not an initramfs"),
            "import the kernel's initramfs, which is a cpio archive such as /boot/initrd.img",
        ),
        (false, true) => (
            format!("image `{name}` is an initramfs, which cannot boot alone"),
            "give it to a new VM with --initramfs",
        ),
        (true, true) | (false, false) => return Ok(()),
    };
    Err(Failure::invalid(field, message).own_sentence().hint(hint))
}

/// Finds the image that `field` of a request names. A name from the catalogue refers to the image that was imported for it.
pub fn find_for_vm<'a>(state: &'a Model, project: &str, field: &str, name: &str) -> Result<&'a image::Image> {
    let listed = name.contains(':').then(|| holm_api::catalog::find(name)).flatten();
    let stored_name = listed.as_ref().map_or(name, |listed| &listed.image_name);
    state.find_usable_image(project, stored_name).ok_or_else(|| {
        if let Some(queued) = state.find_queued_image(project, stored_name).filter(|it| it.project == project)
        {
            let name = &queued.name;
            return Failure::invalid(field, format!("image `{name}` is queued, and has no file yet"))
                .own_sentence()
                .hint(format!("upload its file, for example with `holm image import FILE --name {name}`"));
        }
        if let Some(private) = state.find_image(DEFAULT, stored_name).filter(|it| it.project == DEFAULT) {
            return sharing::refusal(private, project);
        }
        let unknown = Failure::unknown_reference(field, Kind::Image, stored_name);
        match &listed {
            Some(listed) => unknown.hint(format!("import it first with `holm image import {}`", listed.name)),
            None => unknown,
        }
    })
}

/// Checks a VM's size against the minimums in the properties of its image.
pub fn check_minimums(image: &image::Image, size: Size) -> Result<()> {
    let wanted = [
        (image::MIN_MEMORY_MIB, size.memory_mib, "MiB of memory"),
        (image::MIN_DISK_GIB, size.disk_gib, "GiB of disk"),
    ];
    for (key, has, unit) in wanted {
        if let Some(least) = minimum(&image.properties, key).filter(|least| has < *least) {
            let message = format!("`{}` needs at least {least} {unit}, but the VM has {has}", image.name);
            return Err(Failure::invalid("image", message).hint("choose a larger size or flavor"));
        }
    }
    Ok(())
}

pub fn minimum(properties: &BTreeMap<String, String>, key: &str) -> Option<u64> {
    properties.get(key)?.parse().ok()
}

/// Deletes an image that no VM uses.
pub async fn delete(app: &App, intent: &Intent, name: &str) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    perform(&app.raft, intent, Basis::of(Kind::Image, name), |state| {
        let id = find(state, &intent.project, name)?;
        Ok(Command::DeleteImage(command::DeleteImage { id, expected: intent.expected }))
    })
    .await
}
