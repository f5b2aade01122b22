//! Rebuilds. The VM's record keeps its image until the node has replaced the root disk.

use crate::apply::context::{Cx, check_expected, invalid};
use crate::apply::guest::check_seed;
use crate::command::RebuildVm;
use crate::records::image::{Image, ImageKind};
use crate::records::operation::{Job, Operation, OperationResult, OperationState, RebuildRoot};
use crate::records::vm::Vm;
use crate::rules::actions::VmAction;
use crate::values::codes;
use crate::values::id::{ImageId, VmId};
use crate::values::reply::{Kind, Outcome, Reason};

impl Cx<'_> {
    pub(super) fn rebuild_vm(&mut self, c: &RebuildVm) -> Result<Outcome, Reason> {
        let mut vm = self.vm(c.vm)?;
        check_expected(c.expected, vm.revision)?;
        self.check_action(VmAction::Rebuild, &vm)?;
        let image = self.image_for(&vm, c.image)?;
        self.check_can_boot(&vm, image)?;
        let job = RebuildRoot { image: image.id, image_name: image.name.clone() };
        vm.has_failed_rebuild = false;
        let operation = self.begin_job(&mut vm, Job::Rebuild(job));
        self.put_vm(vm);
        Ok(Outcome::Operation(operation))
    }

    /// The image `id`, if the project of `vm` may use it.
    pub(super) fn image_for(&self, vm: &Vm, id: ImageId) -> Result<&Image, Reason> {
        self.image_in_reach(&vm.project, id)
    }

    /// Makes the checks that a creation of `vm` with `image` would make.
    fn check_can_boot(&self, vm: &Vm, image: &Image) -> Result<(), Reason> {
        let (disk_gib, needed_gib) = (vm.spec.size.disk_gib, image.disk_bytes().div_ceil(1 << 30));
        if needed_gib > disk_gib {
            let message = codes::image_exceeds_root_disk(&image.name, &needed_gib, &vm.name, &disk_gib);
            return Err(invalid("image", message));
        }
        let (is_kernel, has_kernel) = (image.kind == ImageKind::Kernel, vm.spec.kernel.is_some());
        if is_kernel && has_kernel {
            return Err(invalid("image", codes::rebuild_needs_disk_image(&image.name, &vm.name)));
        }
        if !is_kernel && !has_kernel && (vm.spec.cmdline.is_some() || vm.spec.initramfs.is_some()) {
            return Err(invalid("image", codes::rebuild_needs_kernel_image(&image.name, &vm.name)));
        }
        self.state.seeds.get(&vm.id).map_or(Ok(()), |seed| check_seed(seed, image, self.rules))
    }

    /// Records the end of a rebuild. The caller stores the VM.
    pub(super) fn end_rebuild_job(&mut self, vm: &mut Vm, job: &RebuildRoot, result: &OperationResult) {
        vm.has_failed_rebuild = matches!(result.state(), OperationState::Failed | OperationState::Cancelled);
        if *result != OperationResult::Succeeded {
            return;
        }
        let image = self.state.images.get(&job.image).expect("the image of a running rebuild is in use");
        (vm.spec.image, vm.spec.image_properties) = (image.id, image.properties.clone());
        // An image that was made from this VM contains its instance id, and cloud-init runs only for another one.
        let origin = vm.origin.get_or_insert_default();
        origin.instance_id = Some(VmId(Operation::id_for(vm.id.0, self.revision).0));
        origin.skips_user_data = false;
        vm.restored = None;
        vm.recovery.hold.originals.clear();
        self.event(Kind::Vm, vm.id, &vm.name, "rebuilt", codes::with_image(&job.image_name));
    }
}
