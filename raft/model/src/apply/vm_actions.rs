//! Pausing and renaming a VM, and changes of its tags, description and protection.

use crate::apply::aggregate;
use crate::apply::context::{Cx, check_expected, invalid};
use crate::command::{MetadataChange, RenameVm, SetVmPaused};
use crate::records::vm::{Vm, VmMetadata, check_tag};
use crate::rules::actions::VmAction;
use crate::state::host_names;
use crate::values::codes;
use crate::values::limits;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::shared::Scoped;

impl Cx<'_> {
    pub(super) fn set_vm_paused(&mut self, c: &SetVmPaused) -> Result<Outcome, Reason> {
        let mut vm = self.vm(c.vm)?;
        check_expected(c.expected, vm.revision)?;
        let (action, what) = match c.paused {
            true => (VmAction::Pause, "pausing"),
            false => (VmAction::Resume, "resuming"),
        };
        self.check_action(action, &vm)?;
        vm.paused = c.paused;
        self.event(Kind::Vm, vm.id, &vm.name, what, "");
        self.put_vm(vm);
        Ok(Outcome::Vm(c.vm))
    }

    pub(super) fn rename_vm(&mut self, c: &RenameVm) -> Result<Outcome, Reason> {
        let mut vm = self.vm(c.vm)?;
        check_expected(c.expected, vm.revision)?;
        limits::name("name", &c.name)?;
        self.check_action(VmAction::Rename, &vm)?;
        if vm.name == c.name {
            return Ok(Outcome::Vm(c.vm));
        }
        let name = Scoped::of(&vm.project, &c.name);
        let in_cells = self.state.cells.named(&vm.project, &c.name).next().is_some();
        if in_cells || self.state.vm_names.contains_key(&name) {
            return Err(Reason::NameTaken { kind: Kind::Vm, name: c.name.clone() });
        }
        self.state.vm_names.remove(&Scoped::of(&vm.project, &vm.name));
        if let Some(entry) = host_names::entry(&vm) {
            self.state.odd_host_names.remove(&entry);
        }
        let former = std::mem::replace(&mut vm.name, c.name.clone());
        self.state.vm_names.insert(name, vm.id);
        self.state.odd_host_names.extend(host_names::entry(&vm));
        self.event(Kind::Vm, vm.id, &vm.name, "renamed", codes::former_name(&former));
        self.put_vm(vm);
        Ok(Outcome::Vm(c.vm))
    }

    /// Stores checked metadata in `vm`. A change of the protection gets its own event. The caller stores the VM.
    pub(super) fn set_metadata(&mut self, vm: &mut Vm, metadata: VmMetadata) {
        if metadata.protected != vm.metadata.protected {
            let what = if metadata.protected { "protected" } else { "unprotected" };
            self.event(Kind::Vm, vm.id, &vm.name, what, "");
        }
        vm.metadata = metadata;
    }
}

/// The metadata after `change`, if it is within the limits.
/// The metadata after a change.
///
/// # Errors
/// [`Reason::Invalid`], if the result would exceed a limit.
pub fn changed_metadata(before: &VmMetadata, change: &MetadataChange) -> Result<VmMetadata, Reason> {
    change.add_tags.iter().try_for_each(|tag| check_tag("add_tags", tag))?;
    change.remove_tags.iter().try_for_each(|tag| check_tag("remove_tags", tag))?;
    if let Some(tag) = change.add_tags.intersection(&change.remove_tags).next() {
        return Err(invalid("remove_tags", codes::tag_added_and_removed(tag)));
    }
    let tags = change.tags.as_ref().unwrap_or(&before.tags).union(&change.add_tags);
    let mut after = VmMetadata {
        description: change.description.as_ref().unwrap_or(&before.description).clone(),
        tags: tags.filter(|tag| !change.remove_tags.contains(*tag)).cloned().collect(),
        protected: change.protected.unwrap_or(before.protected),
        pairs: before.pairs.clone(),
    };
    aggregate::change(&mut after.pairs, &change.pairs);
    after.check()?;
    Ok(after)
}
