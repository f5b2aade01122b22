//! Queued images, which wait for their file, and changes of an image's name and properties.

use std::collections::BTreeMap;

use crate::apply::aggregate::change;
use crate::apply::context::{Cx, check_expected, invalid, not_found, wrong_state};
use crate::apply::image::{check_disk, check_properties};
use crate::command::{CreateImage, DeleteImage, QueueImage, ReportImage, UpdateImage};
use crate::records::image::{MIN_DISK_GIB, MIN_MEMORY_MIB, PROTECTED, QueuedImage, SHARED};
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;
use crate::values::{codes, limits};

type Properties = BTreeMap<String, String>;

impl Cx<'_> {
    pub(super) fn queue_image(&mut self, c: &QueueImage) -> Result<Outcome, Reason> {
        limits::name("name", &c.name)?;
        self.check_properties(&c.properties)?;
        self.check_project(&self.actor.project)?;
        self.check_new_image(&self.actor.project, &c.name, c.id)?;
        let image = QueuedImage {
            id: c.id,
            project: self.actor.project.clone(),
            name: c.name.clone(),
            properties: c.properties.clone(),
            created_at: self.at,
            revision: self.revision,
        };
        self.state.queued_images.insert(c.id, image);
        self.event(Kind::Image, c.id, &c.name, "queued", "");
        Ok(Outcome::Image(c.id))
    }

    pub(super) fn fill_image(&mut self, c: &CreateImage) -> Result<Outcome, Reason> {
        let same = self
            .state
            .images
            .get(&c.id)
            .filter(|it| it.sha256 == c.sha256 && it.project == self.actor.project);
        if let Some(disk) = &c.disk
            && self.supports(Feature::Placeholders)
            && same.is_some_and(|image| image.is_placeholder())
        {
            check_disk(c.kind, disk)?;
            let outcome = self.report_image(&ReportImage { node: c.holder, image: c.id, held: true })?;
            let image = self.state.images.get_mut(&c.id).expect("the placeholder exists");
            (image.kind, image.disk, image.revision) = (c.kind, c.disk.clone(), self.revision);
            self.event(Kind::Image, c.id, &c.name, "changed", "");
            return Ok(outcome);
        }
        let queued = self.state.queued_images.get(&c.id).filter(|image| image.project == self.actor.project);
        let queued = queued.cloned().ok_or_else(|| match self.state.images.get(&c.id) {
            Some(_) => wrong_state(codes::image_has_file(&c.name)),
            None => not_found(Kind::Image, c.id),
        })?;
        let properties = queued.properties.clone().into_iter().chain(c.properties.clone()).collect();
        let complete = CreateImage { name: queued.name.clone(), properties, ..c.clone() };
        self.state.queued_images.remove(&c.id);
        self.create_image(&complete).inspect_err(|_| drop(self.state.queued_images.insert(c.id, queued)))
    }

    pub(super) fn update_image(&mut self, c: &UpdateImage) -> Result<Outcome, Reason> {
        let (project, former, mut properties, revision) =
            match (self.state.images.get(&c.id), self.state.queued_images.get(&c.id)) {
                (Some(it), _) => (&it.project, &it.name, it.properties.clone(), it.revision),
                (None, Some(it)) => (&it.project, &it.name, it.properties.clone(), it.revision),
                (None, None) => return Err(not_found(Kind::Image, c.id)),
            };
        check_expected(c.expected, revision)?;
        let name = c.name.clone().unwrap_or_else(|| former.clone());
        if name != *former {
            limits::name("name", &name)?;
            self.check_image_name(project, &name)?;
            // The policy may name the image, which would then no longer be isolated.
            if self.state.scheduler.isolates_image(c.id, former) {
                let by = vec![codes::user_isolated_images()];
                return Err(Reason::InUse { kind: Kind::Image, name: former.clone(), by });
            }
        }
        change(&mut properties, &c.properties);
        self.check_properties(&properties)?;
        self.event(Kind::Image, c.id, &name, "changed", "");
        if let Some(image) = self.state.images.get_mut(&c.id) {
            (image.name, image.properties, image.revision) = (name, properties, self.revision);
            if c.properties.contains_key(SHARED) {
                self.repeat_withdrawal(c.id);
            }
        } else if let Some(image) = self.state.queued_images.get_mut(&c.id) {
            (image.name, image.properties, image.revision) = (name, properties, self.revision);
        }
        Ok(Outcome::Image(c.id))
    }

    pub(super) fn delete_queued_image(
        &mut self,
        c: &DeleteImage,
        image: QueuedImage,
    ) -> Result<Outcome, Reason> {
        check_expected(c.expected, image.revision)?;
        self.check_image_unprotected(&image.name, &image.properties)?;
        self.event(Kind::Image, c.id, &image.name, "deleted", "");
        self.state.queued_images.remove(&c.id);
        Ok(Outcome::Image(c.id))
    }

    pub(super) fn check_image_unprotected(&self, name: &str, properties: &Properties) -> Result<(), Reason> {
        let is_protected = self.supports(Feature::Metadata)
            && properties.get(PROTECTED).is_some_and(|value| value == "true");
        if is_protected { Err(wrong_state(codes::image_protected(&name))) } else { Ok(()) }
    }

    /// Checks the properties of an image, including the values of those that Holm interprets.
    pub(super) fn check_properties(&self, properties: &Properties) -> Result<(), Reason> {
        check_properties(properties, self.rules)?;
        for (key, value) in properties.iter().filter(|_| self.supports(Feature::Metadata)) {
            match key.as_str() {
                MIN_MEMORY_MIB | MIN_DISK_GIB if value.parse::<u64>().is_err() => {
                    return Err(invalid("properties", codes::property_needs_number(key, value)));
                }
                PROTECTED if value.parse::<bool>().is_err() => {
                    return Err(invalid("properties", codes::property_needs_boolean(key, value)));
                }
                _ => {}
            }
        }
        Ok(())
    }
}
