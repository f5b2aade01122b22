//! Lookups of the running jobs that copy disks and images.

use uuid::Uuid;

use crate::records::operation::{CaptureImage, Job, Operation};
use crate::records::vm::Vm;
use crate::state::replicated::State;
use crate::values::id::{ImageId, NodeId, VmId};

impl State {
    /// The running operations that copy the disks of the VM `source` on `node` into a clone.
    pub(crate) fn clonings_of(&self, source: VmId, node: NodeId) -> impl Iterator<Item = &Operation> {
        let building = self.building.range((node, VmId(Uuid::nil()))..=(node, VmId(Uuid::max())));
        let clones = building.map(|(_, id)| &self.vms[id]).filter(move |vm| vm.clone_of == Some(source));
        clones
            .filter_map(|clone| self.operation_on(clone))
            .filter(|it| matches!(it.job(), Some(Job::Clone(_))))
    }

    /// A running operation that copies the disks of `source` into a clone.
    pub fn cloning_of(&self, source: &Vm) -> Option<&Operation> {
        self.clonings_of(source.id, source.claim.as_ref()?.node).next()
    }

    /// The images that running jobs are making, each with its project.
    pub(crate) fn unfinished_images(&self) -> impl Iterator<Item = (&str, &CaptureImage)> {
        let running = self.operations.values().filter(|operation| operation.is_running());
        running.filter_map(|operation| match operation.job()? {
            Job::Image(job) => Some((operation.project.as_str(), job)),
            _ => None,
        })
    }

    /// Whether `vm` needs `image` as an ISO, for its rescue, for a running rebuild, or after the restore of a snapshot.
    pub(crate) fn needs_other_image(&self, vm: &Vm, image: ImageId) -> bool {
        let job = self.operation_on(vm).and_then(Operation::job);
        vm.isos().any(|iso| iso == image)
            || vm.rescue.is_some_and(|rescue| rescue.image == image)
            || matches!(job, Some(Job::Rebuild(job)) if job.image == image)
            || self.snapshots_of(vm).any(|snapshot| snapshot.image == image)
    }
}
