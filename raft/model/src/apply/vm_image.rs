//! Images that are made from a VM. The image gets its record when the VM's node has stored all of its bytes.

use imbl::OrdSet;

use crate::apply::context::{Cx, check_expected, invalid, wrong_state};
use crate::apply::image::check_sha256;
use crate::command::{CreateVmImage, VmImageStored};
use crate::records::disk_snapshot::Snapshot;
use crate::records::image::{Image, ImageDisk, ImageKind, SHARED};
use crate::records::operation::{CaptureImage, Job, OperationResult, SourceSnapshot};
use crate::rules::actions::VmAction;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn create_vm_image(&mut self, c: &CreateVmImage) -> Result<Outcome, Reason> {
        let mut vm = self.vm(c.vm)?;
        check_expected(c.expected, vm.revision)?;
        limits::name("name", &c.name)?;
        self.check_new_image(&vm.project, &c.name, c.id)?;
        self.check_action(VmAction::CreateImage, &vm)?;
        let snapshot = self.source_snapshot(&vm, c.snapshot)?;
        if vm.spec.size.disk_gib == 0 {
            return Err(wrong_state(codes::image_without_root_disk(&vm.name)));
        }
        let parent = &self.state.images[&snapshot.as_ref().map_or(vm.spec.image, |snapshot| snapshot.image)];
        self.check_properties(&parent.properties_of_copy(&c.properties))?;
        let snapshot = snapshot.map(|Snapshot { id, name, .. }| SourceSnapshot { id, name });
        let job = CaptureImage {
            image: c.id,
            image_name: c.name.clone(),
            snapshot,
            properties: c.properties.clone(),
        };
        let operation = self.begin_job(&mut vm, Job::Image(job));
        self.put_vm(vm);
        Ok(Outcome::Operation(operation))
    }

    pub(super) fn vm_image_stored(&mut self, c: &VmImageStored) -> Result<Outcome, Reason> {
        let operation = self.running_operation(c.operation, None)?;
        let Some(Job::Image(job)) = operation.job().filter(|_| operation.node == Some(c.node)) else {
            return Err(Reason::StaleReport);
        };
        check_sha256("sha256", &c.sha256)?;
        if c.size_bytes == 0 {
            return Err(invalid("size_bytes", codes::image_empty()));
        }
        let vm = self.target_vm(&operation);
        let snapshot = job.snapshot.as_ref().map(|snapshot| &self.state.snapshots[&snapshot.id]);
        let parent = &self.state.images[&snapshot.map_or(vm.spec.image, |snapshot| snapshot.image)];
        // The first release booted qcow2 images without converting them.
        let is_qcow2 = parent.kind == ImageKind::Qcow2Disk && parent.disk.is_none();
        let (size_bytes, sha256) = (c.size_bytes, c.sha256.clone());
        let raw = ImageDisk { format: "raw".to_owned(), packed: None, size_bytes, sha256: sha256.clone() };
        let mut properties = parent.properties_of_copy(&job.properties);
        if self.supports(Feature::SharedImages) && !job.properties.contains_key(SHARED) {
            properties.remove(SHARED);
        }
        let image = Image {
            id: job.image,
            project: vm.project,
            name: job.image_name.clone(),
            kind: if is_qcow2 { ImageKind::Qcow2Disk } else { ImageKind::RawDisk },
            size_bytes,
            sha256,
            properties,
            disk: (!is_qcow2).then_some(raw),
            holders: OrdSet::unit(c.node),
            created_at: self.at,
            revision: self.revision,
        };
        self.state.images.insert(job.image, image);
        self.event(Kind::Image, job.image, &job.image_name, "created", codes::cloned_from(&vm.name));
        self.end_job(&operation, OperationResult::Succeeded);
        Ok(Outcome::Image(job.image))
    }
}
