//! Records that a user has let one VM succeed another, so that the backups of both form one history.
//!
//! An equal name never does that, because a VM that was created again after an accident lacks the earlier data.

use std::collections::BTreeSet;

use crate::apply::context::{Cx, invalid, not_found, wrong_state};
use crate::records::backup::Retirement;
use crate::records::site::{Owned, Site};
use crate::records::vm::{Origin, PREDECESSORS_MAX, Predecessor, Vm, VmStatus};
use crate::rules::backups::{is_backup_of, lineage};
use crate::rules::disk_series::{in_backup, of_disk};
use crate::rules::names::qualified_name;
use crate::values::codes;
use crate::values::defaults::is_default;
use crate::values::id::{DiskId, RepositoryId, VmId};
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::secret::Digest;
use crate::values::version::Feature;

impl Cx<'_> {
    /// Notes the VM that `site` is about to delete in order to create it again.
    pub(in crate::apply) fn approve_replacement(&self, site: &mut Site, key: &str, id: VmId) {
        let earlier = self.state.vms.get(&id).into_iter().flat_map(|vm| &vm.origin);
        let earlier = earlier.flat_map(|origin| origin.predecessors.iter().cloned());
        site.replacing.insert(key.to_owned(), std::iter::once(self.predecessor(id)).chain(earlier).collect());
    }

    /// Completes a replacement when the file owns the new VM. `owned` is the new ownership of `key`.
    pub(in crate::apply) fn follow_replacement(&mut self, site: &mut Site, key: &str, owned: Option<&Owned>) {
        if owned.is_some_and(|it| it.id.is_none()) {
            return;
        }
        let Some(earlier) = site.replacing.remove(key) else { return };
        let id = owned.and_then(|it| it.id.as_ref()?.parse::<VmId>().ok());
        if let Some(mut vm) = id.and_then(|id| self.state.vms.get(&id)).cloned()
            && !self.state.vms.contains_key(&earlier[0].vm)
            && lineage(self.state, vm.id).all(|id| id != earlier[0].vm)
        {
            self.succeed(&mut vm, earlier);
            self.put_vm(vm);
        }
    }

    /// An application that has ended approves no later deletion.
    pub(in crate::apply) fn drop_unused_approvals(&self, site: &mut Site) {
        let is_deleted = |id| self.state.vms.get(&id).is_none_or(|vm| vm.status == VmStatus::Deleting);
        site.replacing =
            std::mem::take(&mut site.replacing).into_iter().filter(|(_, it)| is_deleted(it[0].vm)).collect();
    }

    /// Lets the VM `id` succeed the deleted VM of a backup.
    pub(super) fn inherit_on_request(
        &mut self,
        id: VmId,
        key: (RepositoryId, Digest),
    ) -> Result<Outcome, Reason> {
        let (mut vm, state) = (self.vm(id)?, &*self.state);
        let backup = state.vault.catalog.get(&key).ok_or_else(|| not_found(Kind::Backup, key.1))?;
        if is_backup_of(state, backup, &vm) {
            return Ok(Outcome::Vm(id));
        }
        // Another cluster may still run the VM.
        let is_local = backup.content.cluster == state.cluster.as_ref().map(|cluster| cluster.id);
        let Some(saved) = backup.content.vm.as_ref().filter(|it| is_local && it.project == vm.project) else {
            return Err(invalid("vm", codes::succession_foreign(&backup.short_id(), &vm.project)));
        };
        if let Some(owner) = state.vms.values().find(|other| is_backup_of(state, backup, other)) {
            let owner = qualified_name(&owner.project, &owner.name);
            return Err(wrong_state(codes::succession_taken(&backup.short_id(), &owner)));
        }
        let earlier = vec![self.predecessor(saved.id)];
        self.succeed(&mut vm, earlier);
        self.put_vm(vm);
        Ok(Outcome::Vm(id))
    }

    /// Follows the return of a replaced VM from the trash. With `has_own_name`, it succeeds its deleted successors, as in
    /// the undo of a rollout. Otherwise the two histories part. The caller stores the VM.
    pub(in crate::apply) fn reverse_succession(&mut self, vm: &mut Vm, has_own_name: bool) {
        let Some(successor) = self.state.vault.replaced.remove(&vm.id) else { return };
        let (state, root) = (&*self.state, of_disk(self.state, vm.id.into()));
        let succeeds_it = |other: &&Vm| {
            let mut earlier = other.origin.iter().flat_map(|origin| &origin.predecessors);
            other.id != vm.id && other.status != VmStatus::Deleting && earlier.any(|it| it.vm == vm.id)
        };
        let heirs: Vec<Vm> = state.vms.values().filter(succeeds_it).cloned().collect();
        let between =
            state.vault.replaced.iter().filter(|(_, latest)| **latest == successor).map(|(id, _)| *id);
        let earlier = std::iter::once(successor).chain(between).map(|id| self.predecessor(id)).collect();
        if self.state.vault.retired.get(&root) == Some(&Retirement::Displaced) {
            self.state.vault.retired.remove(&root);
        }
        if has_own_name && heirs.is_empty() {
            self.succeed(vm, earlier);
        }
        for mut other in heirs {
            vm.origin.iter_mut().for_each(|origin| origin.predecessors.retain(|it| it.vm != other.id));
            other.origin.iter_mut().for_each(|origin| origin.predecessors.retain(|it| it.vm != vm.id));
            self.put_vm(other);
        }
    }

    /// The origin of `vm` when it gets back a root disk from the time of `former`. Its successions outlast that.
    pub(in crate::apply) fn origin_after_revert(
        &self,
        vm: &Vm,
        former: Option<Box<Origin>>,
    ) -> Option<Box<Origin>> {
        if !self.supports(Feature::Successions) {
            return former;
        }
        let is_replaced = |it: &Predecessor| self.state.vault.replaced.get(&it.vm) == Some(&vm.id);
        let present = vm.origin.as_ref().map(|it| it.predecessors.as_slice()).unwrap_or_default();
        let mut origin = former.unwrap_or_default();
        origin.predecessors.retain(|it| present.contains(it));
        let later = present.iter().filter(|it| is_replaced(it) && !origin.predecessors.contains(it));
        origin.predecessors = later.chain(&origin.predecessors).cloned().collect();
        (!is_default(&*origin)).then_some(origin)
    }

    fn predecessor(&self, vm: VmId) -> Predecessor {
        let cluster = self.state.cluster.as_ref().map(|cluster| cluster.name.clone()).unwrap_or_default();
        Predecessor { vm, cluster, taken_at: None }
    }

    /// `earlier` begins with the VM that `vm` replaces, and continues with its predecessors. The caller stores the VM.
    fn succeed(&mut self, vm: &mut Vm, mut earlier: Vec<Predecessor>) {
        let replaced = earlier[0].vm;
        let known: Vec<VmId> = lineage(self.state, vm.id).collect();
        earlier.retain(|it| !known.contains(&it.vm));
        self.displace(vm, &earlier);
        let all = &mut vm.origin.get_or_insert_default().predecessors;
        all.splice(0..0, earlier);
        let vault = &mut self.state.vault;
        // A VM that no longer fits into the list must not become a mere namesake.
        let mut gone: Vec<VmId> = all.drain(all.len().min(PREDECESSORS_MAX)..).map(|it| it.vm).collect();
        let is_ours = |id: &VmId| *id == replaced || all.iter().any(|it| it.vm == *id);
        gone.extend(vault.replaced.iter().filter(|(_, latest)| is_ours(latest)).map(|(id, _)| *id));
        vault.replaced.extend(gone.into_iter().chain([replaced]).map(|id| (id, vm.id)));
        self.drop_unused_successions(vm);
        self.inherit_backups(vm);
        self.event(Kind::Vm, vm.id, &vm.name, "backups-inherited", "");
    }

    /// A VM that has backups of its own must not be restored from later ones of the VMs that it succeeds.
    fn displace(&mut self, vm: &Vm, earlier: &[Predecessor]) {
        let state = &*self.state;
        let roots_of = |is_of: &dyn Fn(VmId) -> bool| -> BTreeSet<DiskId> {
            let backups = state.vault.catalog.values().filter(|it| it.vm().is_some_and(is_of));
            backups.filter_map(|it| in_backup(it).first().copied()).collect()
        };
        let (own, others) =
            (roots_of(&|id| id == vm.id), roots_of(&|id| earlier.iter().any(|it| it.vm == id)));
        for root in others.difference(&own).filter(|_| !own.is_empty()) {
            self.state.vault.retired.entry(*root).or_insert(Retirement::Displaced);
        }
    }

    /// `changed` is not stored yet.
    fn drop_unused_successions(&mut self, changed: &Vm) {
        let state = &*self.state;
        let backups = state.vault.catalog.values().chain(state.vault.removed.values().map(|it| &it.backup));
        let mut used: BTreeSet<VmId> = backups.filter_map(|it| it.vm()).collect();
        used.extend(state.trash.values().filter_map(|item| Some(item.vm.as_ref()?.id)));
        let origins = state.vms.values().chain([changed]).flat_map(|vm| &vm.origin);
        used.extend(origins.flat_map(|origin| &origin.predecessors).map(|it| it.vm));
        used.extend(
            state.fleet.sites.values().flat_map(|it| it.replacing.values().flatten()).map(|it| it.vm),
        );
        let replaced = &mut self.state.vault.replaced;
        *replaced = std::mem::take(replaced).into_iter().filter(|(id, _)| used.contains(id)).collect();
    }
}
