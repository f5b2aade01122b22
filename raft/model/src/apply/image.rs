//! Images: the record, and the nodes that hold the bytes.

use std::collections::BTreeMap;

use imbl::OrdSet;

use crate::apply::context::{Cx, check_expected, first_ten, invalid, not_found};
use crate::command::{CreateImage, DeleteImage, ReportImage};
use crate::records::image::{Image, ImageDisk, ImageKind};
use crate::records::project::DEFAULT;
use crate::rules::extra_specs;
use crate::values::id::ImageId;
use crate::values::message::Message;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn create_image(&mut self, c: &CreateImage) -> Result<Outcome, Reason> {
        limits::name("name", &c.name)?;
        if c.size_bytes == 0 {
            return Err(invalid("size_bytes", codes::image_empty()));
        }
        check_sha256("sha256", &c.sha256)?;
        self.check_properties(&c.properties)?;
        if let Some(disk) = c.disk.as_ref().filter(|_| self.supports(Feature::ImageDisks)) {
            check_disk(c.kind, disk)?;
        }
        self.check_project(&self.actor.project)?;
        if !self.state.nodes.contains_key(&c.holder) {
            return Err(not_found(Kind::Node, c.holder));
        }
        self.check_new_image(&self.actor.project, &c.name, c.id)?;
        self.state.images.insert(
            c.id,
            Image {
                id: c.id,
                project: self.actor.project.clone(),
                name: c.name.clone(),
                kind: c.kind,
                size_bytes: c.size_bytes,
                sha256: c.sha256.clone(),
                properties: c.properties.clone(),
                disk: c.disk.clone().filter(|_| self.supports(Feature::ImageDisks)),
                holders: OrdSet::unit(c.holder),
                created_at: self.at,
                revision: self.revision,
            },
        );
        self.event(Kind::Image, c.id, &c.name, "created", "");
        Ok(Outcome::Image(c.id))
    }

    /// Checks that an image with this name and id can be added. Queued images and those that jobs are still making count too.
    pub(super) fn check_new_image(&self, project: &str, name: &str, id: ImageId) -> Result<(), Reason> {
        self.check_image_name(project, name)?;
        let of_jobs = self.state.unfinished_images().map(|(_, job)| job.image);
        let unfinished: Vec<_> = of_jobs.chain(self.state.queued_images.keys().copied()).collect();
        if self.state.images.contains_key(&id) || unfinished.contains(&id) {
            return Err(invalid("id", codes::id_taken()));
        }
        if self.state.images.len() + unfinished.len() >= limits::CATALOG_MAX {
            return Err(Reason::Limit { message: codes::too_many_images(&limits::CATALOG_MAX) });
        }
        Ok(())
    }

    /// The image `id`, unless `project` certainly cannot use it. The proposer checks whether an image of `default` is shared, because
    /// that rule must hold before the cluster is upgraded.
    pub(super) fn image_in_reach(&self, project: &str, id: ImageId) -> Result<&Image, Reason> {
        let is_in_reach = |image: &&Image| {
            [project, DEFAULT].contains(&image.project.as_str())
                || self.supports(Feature::SharedImages) && self.state.can_use_image(project, image)
        };
        self.state.images.get(&id).filter(is_in_reach).ok_or_else(|| not_found(Kind::Image, id))
    }

    pub(super) fn check_image_name(&self, project: &str, name: &str) -> Result<(), Reason> {
        let is_taken =
            self.state.unfinished_images().any(|(of, job)| of == project && job.image_name == name)
                || self.state.find_queued_image(project, name).is_some()
                || self.state.find_image(project, name).is_some();
        if is_taken { Err(Reason::NameTaken { kind: Kind::Image, name: name.to_owned() }) } else { Ok(()) }
    }

    pub(super) fn report_image(&mut self, c: &ReportImage) -> Result<Outcome, Reason> {
        if !self.state.nodes.contains_key(&c.node) {
            return Err(not_found(Kind::Node, c.node));
        }
        let mut image =
            self.state.images.get(&c.image).cloned().ok_or_else(|| not_found(Kind::Image, c.image))?;
        let changed = if c.held {
            image.holders.insert(c.node).is_none()
        } else {
            image.holders.remove(&c.node).is_some()
        };
        if changed {
            image.revision = self.revision;
            let what = if c.held { "replicated" } else { "dropped" };
            self.event(Kind::Image, c.image, &image.name, what, codes::image_holder(&c.node));
            self.state.images.insert(c.image, image);
        }
        Ok(Outcome::Image(c.image))
    }

    pub(super) fn delete_image(&mut self, c: &DeleteImage) -> Result<Outcome, Reason> {
        if let Some(queued) = self.state.queued_images.get(&c.id) {
            return self.delete_queued_image(c, queued.clone());
        }
        let image = self.state.images.get(&c.id).ok_or_else(|| not_found(Kind::Image, c.id))?;
        check_expected(c.expected, image.revision)?;
        self.check_image_unprotected(&image.name, &image.properties)?;
        let name = image.name.clone();
        let policy = self.state.scheduler.isolates_image(c.id, &name);
        let vm_name = |vm| self.vm_name_for(&self.actor.project, vm);
        let users = self.state.users_of_image(c.id).map(|vm| Message::Text(vm_name(vm)));
        let others = self
            .state
            .vms
            .values()
            .filter(|vm| vm.spec.image != c.id && self.state.needs_other_image(vm, c.id));
        let users = users.chain(others.map(|vm| codes::user_for_other_image(&vm_name(vm))));
        let by = first_ten(&mut policy.then(codes::user_isolated_images).into_iter().chain(users));
        if let Some(volume) = self.state.volumes.values().find(|volume| volume.file.image == Some(c.id)) {
            let shown = if volume.project == self.actor.project {
                volume.name.clone()
            } else {
                volume.id.to_string()
            };
            return Err(Reason::InUse {
                kind: Kind::Image,
                name,
                by: vec![codes::user_unfilled_volume(&shown)],
            });
        }
        if !by.is_empty() {
            return Err(Reason::InUse { kind: Kind::Image, name, by });
        }
        self.event(Kind::Image, c.id, &name, "deleted", "");
        self.state.images.remove(&c.id);
        Ok(Outcome::Image(c.id))
    }
}

pub(super) fn check_properties(properties: &BTreeMap<String, String>, rules: u32) -> Result<(), Reason> {
    let check = if Feature::LongLists.is_in_rules(rules) { limits::properties } else { limits::map };
    check("properties", properties)?;
    properties.iter().try_for_each(|(key, value)| limits::trait_demand("properties", key, value))?;
    let mut traits = properties.keys().filter_map(|key| key.strip_prefix(extra_specs::TRAIT));
    traits.try_for_each(|name| limits::trait_name("properties", name))
}

pub(super) fn check_sha256(field: &str, sha256: &str) -> Result<(), Reason> {
    let hex = |digit: u8| digit.is_ascii_digit() || (b'a'..=b'f').contains(&digit);
    if sha256.len() == 64 && sha256.bytes().all(hex) {
        return Ok(());
    }
    Err(invalid(field, codes::invalid_sha256()))
}

pub(super) fn check_disk(kind: ImageKind, disk: &ImageDisk) -> Result<(), Reason> {
    if kind == ImageKind::Kernel {
        return Err(invalid("disk", codes::kernel_with_disk()));
    }
    check_sha256("disk.sha256", &disk.sha256)?;
    limits::text("disk.format", &disk.format, limits::NAME_MAX)?;
    limits::text("disk.packed", disk.packed.as_deref().unwrap_or_default(), limits::NAME_MAX)?;
    if disk.size_bytes == 0 || disk.size_bytes > limits::DISK_GIB_MAX << 30 {
        let message = codes::image_disk_size(&disk.size_bytes, &limits::DISK_GIB_MAX);
        return Err(invalid("disk.size_bytes", message));
    }
    Ok(())
}
