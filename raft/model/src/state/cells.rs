//! The cells of a top and their VMs, with the indexes beside them.

use std::ops::RangeBounds;

use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};

use crate::records::cell::{Amounts, AsOf, Cell, Loan};
use crate::records::cell_vm::{CellVm, ReservedQuota};
use crate::state::replicated::State;
use crate::state::table::Table;
use crate::values::codes;
use crate::values::id::{ClusterId, Revision, Timestamp, VmId};
use crate::values::message::Message;
use crate::values::resources::{ResourceClass, Size, VMS};
use crate::values::secret::Digest;
use crate::values::shared::Scoped;

/// The cells of a top and their VMs; empty in a cluster that no other has joined.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cells {
    pub cells: OrdMap<ClusterId, Cell>,
    vms: Table<VmId, CellVm>,
    /// The following are derived from `vms`, so snapshots leave them out.
    #[serde(skip)]
    names: OrdSet<(Scoped, VmId)>,
    /// VMs about which the top has yet to do something, by their cell.
    #[serde(skip)]
    pending: OrdSet<(Option<ClusterId>, VmId)>,
    /// VMs that cells have, by cell.
    #[serde(skip)]
    by_cell: OrdSet<(ClusterId, VmId)>,
    #[serde(skip)]
    tallies: OrdMap<ClusterId, Tally>,
    /// What VMs use that were created in their cell, by project and cell.
    #[serde(skip)]
    on_site: OrdMap<(String, ClusterId), OnSite>,
    /// Shares of quotas that cells have, by project and cell.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub loans: OrdMap<(String, ClusterId), Loan>,
    /// Revision at which records last changed that cells copy.
    #[serde(default, skip_serializing_if = "is_never")]
    pub common_changed: Revision,
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub reserved: OrdMap<VmId, ReservedQuota>,
    /// When the sharing of an image ended, by its project and digest. The entry outlasts the image, because its copies do.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub withdrawals: OrdMap<(String, String), Revision>,
}

fn is_never(revision: &Revision) -> bool {
    *revision == Revision::default()
}

/// What some VMs use together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct OnSite {
    vms: u64,
    sizes: Amounts,
}

impl OnSite {
    fn toggle(&mut self, size: &Size, is_new: bool) {
        let change = |sum: &mut u64, amount: u64| *sum = if is_new { *sum + amount } else { *sum - amount };
        change(&mut self.vms, 1);
        change(&mut self.sizes.vcpus, size.vcpus.into());
        change(&mut self.sizes.memory_mib, size.memory_mib);
        change(&mut self.sizes.disk_gib, size.disk_gib);
    }

    fn get(&self, class: &ResourceClass) -> u64 {
        match class {
            ResourceClass::Vcpu => self.sizes.vcpus,
            ResourceClass::MemoryMb => self.sizes.memory_mib,
            ResourceClass::DiskGb => self.sizes.disk_gib,
            ResourceClass::Custom(name) if name == VMS => self.vms,
            ResourceClass::Custom(_) => 0,
        }
    }
}

/// The VMs that a cell has reported, in numbers that cell and top compare.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tally {
    pub vms: u64,
    /// The ids of the VMs, combined by exclusive or.
    pub ids: VmId,
}

impl Tally {
    /// Counts a VM, or stops to count it.
    pub fn toggle(&mut self, id: VmId, is_new: bool) {
        self.vms = if is_new { self.vms + 1 } else { self.vms - 1 };
        self.ids = VmId(uuid::Uuid::from_u128(self.ids.0.as_u128() ^ id.0.as_u128()));
    }

    pub fn of(ids: impl Iterator<Item = VmId>) -> Self {
        let mut tally = Self::default();
        ids.for_each(|id| tally.toggle(id, true));
        tally
    }
}

/// Splits `NAME@CELL`. Neither part can contain an `@`.
pub fn split_cell(name: &str) -> (&str, Option<&str>) {
    name.split_once('@').map_or((name, None), |(name, cell)| (name, Some(cell)))
}

/// The VMs of cells that a name stands for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FoundInCells<'a> {
    Nothing,
    One(&'a CellVm),
    /// VMs of different cells that were created there under the same name.
    Several(Vec<&'a CellVm>),
}

impl Cells {
    /// Whether the cluster has no cell, and no VM that was meant for one.
    pub fn is_empty(&self) -> bool {
        self.cells.is_empty() && self.vms.is_empty() && self.reserved.is_empty()
    }

    pub fn vms(&self) -> &Table<VmId, CellVm> {
        &self.vms
    }

    /// VMs about which the top has yet to do something.
    pub fn pending(&self) -> impl Iterator<Item = &CellVm> {
        self.pending.iter().filter_map(|(_, id)| self.vms.get(id))
    }

    /// Pending VMs that `cell` has or is to get; for none, pending VMs for which no cell is chosen.
    pub fn pending_in(&self, cell: Option<ClusterId>) -> impl Iterator<Item = &CellVm> {
        let of_cell = self.pending.range((cell, VmId::default())..).take_while(move |(of, _)| *of == cell);
        of_cell.filter_map(|(_, id)| self.vms.get(id))
    }

    /// VMs of a cell.
    pub fn vms_in(&self, cell: ClusterId) -> impl Iterator<Item = &CellVm> {
        let of_cell = self.by_cell.range((cell, VmId::default())..).take_while(move |(of, _)| *of == cell);
        of_cell.filter_map(|(_, id)| self.vms.get(id))
    }

    /// Numbers of the VMs that the cell has reported.
    pub fn tally(&self, cell: ClusterId) -> Tally {
        self.tallies.get(&cell).copied().unwrap_or_default()
    }

    /// The amount of the project's quota that cells may still use without asking the top.
    pub fn lent_and_unused(&self, project: &str, class: &ResourceClass) -> u64 {
        let unused = |(key, loan): (&(String, ClusterId), &Loan)| {
            let used = self.on_site.get(key).map_or(0, |used| used.get(class));
            loan.in_force.get(class).saturating_sub(used)
        };
        self.loans_of(project).map(unused).sum()
    }

    /// The shares of a project's quota that cells have.
    pub fn loans_of<'a>(
        &'a self,
        project: &'a str,
    ) -> impl Iterator<Item = (&'a (String, ClusterId), &'a Loan)> {
        let from = (project.to_owned(), ClusterId::default());
        self.loans.range(from..).take_while(move |((of, _), _)| of == project)
    }

    /// A cell by id or name.
    pub fn find(&self, name_or_id: &str) -> Option<&Cell> {
        match name_or_id.parse::<ClusterId>() {
            Ok(id) => self.cells.get(&id),
            Err(_) => self.cells.values().find(|cell| cell.name == name_or_id),
        }
    }

    /// The cell whose secret has this digest.
    pub fn of_secret(&self, secret: Digest) -> Option<&Cell> {
        self.cells.values().find(|cell| cell.secret == secret)
    }

    /// VMs of a project, in the order of their names.
    pub fn vms_of<'a>(&'a self, project: &'a str) -> impl Iterator<Item = &'a CellVm> {
        let from = (Scoped::of(project, ""), VmId::default());
        let of_project = self.names.range(from..).take_while(move |(name, _)| name.0 == project);
        of_project.filter_map(|(_, id)| self.vms.get(id))
    }

    /// VMs of this name in `project`, or VMs of any project by id or by `PROJECT/NAME`. `@CELL` can follow.
    pub fn find_vm(&self, project: &str, name_or_id: &str) -> FoundInCells<'_> {
        let (name_or_id, cell) = split_cell(name_or_id);
        let is_there = |vm: &&CellVm| cell.is_none_or(|cell| self.is_site_of(cell, vm));
        if let Ok(id) = name_or_id.parse::<VmId>() {
            return self.vms.get(&id).filter(is_there).map_or(FoundInCells::Nothing, FoundInCells::One);
        }
        let (project, name) = name_or_id.split_once('/').unwrap_or((project, name_or_id));
        let mut found = self.named(project, name).filter(is_there);
        match (found.next(), found.next()) {
            (None, _) => FoundInCells::Nothing,
            (Some(one), None) => FoundInCells::One(one),
            (Some(one), Some(other)) => {
                FoundInCells::Several([one, other].into_iter().chain(found).collect())
            }
        }
    }

    /// Whether the cell with this name or id is the [site](CellVm::site) of `vm`.
    pub fn is_site_of(&self, cell: &str, vm: &CellVm) -> bool {
        self.find(cell).is_some_and(|cell| vm.site() == Some(cell.id))
    }

    /// The name of the [site](CellVm::site) of `vm`.
    pub fn site_name(&self, vm: &CellVm) -> Option<&str> {
        Some(self.cells.get(&vm.site()?)?.name.as_str())
    }

    /// Whether a VM of this name is in `cell`, or may arrive there.
    pub fn has_name_in(&self, cell: ClusterId, project: &str, name: &str) -> bool {
        self.named(project, name).any(|vm| {
            vm.site().is_none_or(|site| site == cell)
                || vm.move_under_way().is_some_and(|moving| moving.to == cell)
        })
    }

    /// VMs of this name.
    pub fn named(&self, project: &str, name: &str) -> impl Iterator<Item = &CellVm> {
        let name = Scoped::of(project, name);
        let from = (name.clone(), VmId::default());
        let equal = self.names.range(from..).take_while(move |(found, _)| *found == name);
        equal.filter_map(|(_, id)| self.vms.get(id))
    }

    /// VMs in the order of their ids.
    pub fn range(&self, ids: impl RangeBounds<VmId>) -> impl DoubleEndedIterator<Item = (&VmId, &CellVm)> {
        self.vms.range(ids)
    }

    /// Stores a VM in place of its earlier record, and gives that back.
    pub(crate) fn put(&mut self, vm: CellVm) -> Option<CellVm> {
        let before = self.take(vm.id);
        if before.is_none() {
            self.reserved.remove(&vm.id);
        }
        self.count(&vm, true);
        self.vms.insert(vm.id, vm);
        before
    }

    /// Removes a VM and gives it back.
    pub(crate) fn take(&mut self, id: VmId) -> Option<CellVm> {
        let before = (*self.vms.remove(&id)?).clone();
        self.count(&before, false);
        Some(before)
    }

    fn count(&mut self, vm: &CellVm, is_new: bool) {
        let name = (vm.name.clone(), vm.id);
        if is_new {
            self.names.insert(name)
        } else {
            self.names.remove(&name)
        };
        if vm.is_pending() {
            let key = (vm.cell, vm.id);
            if is_new {
                self.pending.insert(key)
            } else {
                self.pending.remove(&key)
            };
        }
        if let Some(cell) = vm.cell {
            let key = (cell, vm.id);
            if is_new {
                self.by_cell.insert(key)
            } else {
                self.by_cell.remove(&key)
            };
        }
        if let Some(cell) = vm.cell.filter(|_| vm.on_site) {
            let key = (vm.project().to_owned(), cell);
            let mut used = self.on_site.get(&key).copied().unwrap_or_default();
            used.toggle(&vm.size, is_new);
            if used.vms == 0 {
                self.on_site.remove(&key)
            } else {
                self.on_site.insert(key, used)
            };
        }
        if let Some(cell) = vm.cell.filter(|_| vm.reported.0 > 0) {
            let mut tally = self.tally(cell);
            tally.toggle(vm.id, is_new);
            if tally.vms == 0 {
                self.tallies.remove(&cell)
            } else {
                self.tallies.insert(cell, tally)
            };
        }
    }

    /// Works out what snapshots leave out.
    pub(crate) fn rebuild(&mut self) {
        let vms = std::mem::take(&mut self.vms);
        vms.values().for_each(|vm| self.count(vm, true));
        self.vms = vms;
    }

    /// Checks the indexes against the VMs.
    ///
    /// # Errors
    /// The first difference, in words.
    pub(crate) fn check(&self) -> Result<(), String> {
        let mut again = Self {
            cells: self.cells.clone(),
            vms: self.vms.clone(),
            loans: self.loans.clone(),
            reserved: self.reserved.clone(),
            withdrawals: self.withdrawals.clone(),
            common_changed: self.common_changed,
            ..Self::default()
        };
        again.rebuild();
        if again != *self {
            return Err(format!("the indexes of the VMs of cells differ from the VMs: {self:?}"));
        }
        let is_lost = |vm: &&CellVm| vm.cell.is_some_and(|cell| !self.cells.contains_key(&cell));
        match self.vms.values().find(is_lost) {
            Some(vm) => Err(format!("VM {} is in a cell that does not exist", vm.name())),
            None => Ok(()),
        }
    }
}

impl State {
    /// The reason why a quota keeps `vm` in its cell `from`, if one does. A VM that was created in its cell frees a part of the cell's
    /// share when it leaves, and other VMs may use that part at once.
    pub fn share_prevents_move(&self, vm: &CellVm, from: &str) -> Option<Message> {
        let limits = self.quotas.get(vm.project()).filter(|_| vm.on_site)?;
        let mut after = self.cells.clone();
        after.put(CellVm { on_site: false, ..vm.clone() });
        let (class, _) = limits.0.iter().find(|(class, limit)| {
            let used = self.usage.get(vm.project()).map_or(0, |usage| usage.get(class));
            used.saturating_add(after.lent_and_unused(vm.project(), class)) > **limit
        })?;
        Some(codes::move_exceeds_quota(&vm.name(), &from, &class, &vm.project()))
    }

    /// The present version of the records that are written here for all cells.
    pub fn common_as_of(&self) -> AsOf {
        AsOf { generation: self.generation(), revision: self.cells.common_changed }
    }

    /// Whether `cell` has seen a later recovery of this top, and so takes no changes of the shared records.
    pub fn is_ignored_by(&self, cell: &Cell) -> bool {
        cell.common.generation > self.generation()
    }

    /// Cells that may have built a VM whose request this cluster still has: changes were lost when the cluster was recovered, and they
    /// have not reported since.
    pub fn may_have_built<'a>(&'a self, vm: &CellVm) -> impl Iterator<Item = &'a Cell> {
        let lost = self.generations.iter().rev().find(|lost| !lost.is_complete).map(|lost| lost.at);
        let lost = lost.filter(|at| vm.created_at <= *at);
        let generation = self.generation();
        // A cell that knows of the recovery takes no request from before.
        let is_unheard = move |cell: &&Cell, at: Timestamp| {
            cell.up_changed_at <= at || cell.common.generation < generation
        };
        self.cells.cells.values().filter(move |cell| lost.is_some_and(|at| is_unheard(cell, at)))
    }
}
