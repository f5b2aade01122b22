//! Commands about a VM's screen and its CD drives.

use serde::{Deserialize, Serialize};

use crate::command::{Command, CreateVm};
use crate::records::node_files::OrphanKind;
use crate::records::vm::screen::{Drive, ScreenRun};
use crate::values::id::{ImageId, Revision, VmId};

/// Inserts a CD, or ejects it if `image` is none. The guest keeps running.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetCd {
    pub vm: VmId,
    pub drive: Drive,
    pub image: Option<ImageId>,
    pub expected: Option<Revision>,
}

/// It is refused if the VM has another epoch or run by now.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportScreen {
    pub vm: VmId,
    pub found: ScreenRun,
}

impl Command {
    pub(super) fn has_screen_fields(&self) -> bool {
        let of_vm = |vm: &CreateVm| vm.has_screen || vm.guest.second_iso.is_some();
        match self {
            Self::CreateVm(vm) => of_vm(vm),
            Self::CreateVms(vms) => vms.items.iter().any(of_vm),
            Self::AdoptOrphan(adopt) => adopt.vm.as_deref().is_some_and(of_vm),
            Self::SetVmPolicies(change) => change.has_screen.is_some(),
            Self::ReportFiles(report) => report.files.orphans.iter().any(
                |orphan| matches!(&orphan.kind, OrphanKind::Vm(vm) if vm.boot.as_ref().is_some_and(|it| it.has_screen)),
            ),
            _ => false,
        }
    }
}
