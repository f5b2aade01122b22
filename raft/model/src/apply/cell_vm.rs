//! VMs that cells are to run, from the request to the cell's answer.

use crate::apply::context::{Cx, check_expected, invalid, not_found, wrong_state};
use crate::apply::resize::growth;
use crate::command::{
    ChooseCells, CreateCellVms, DeleteCellVm, NewCellVm, NoCell, RefuseCellVm, ReserveQuota, RetryCellVm,
};
use crate::records::cell_vm::{CellRequest, CellVm, ReservedQuota};
use crate::records::vm::{TaskState, VmMetadata, VmStatus};
use crate::rules::names::qualified_name;
use crate::rules::quota::usage_of_size;
use crate::values::id::{Revision, VmId};
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::resources::ResourceClass;
use crate::values::shared::{Scoped, Shared};
use crate::values::version::Feature;
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn create_cell_vms(&mut self, c: &CreateCellVms) -> Result<Outcome, Reason> {
        if c.vms.is_empty() || c.vms.len() > limits::BATCH_MAX {
            let most = limits::BATCH_MAX;
            return Err(invalid("count", codes::out_of_range(&c.vms.len(), &1, &most)));
        }
        if let [one] = c.vms.as_slice() {
            self.create_cell_vm(one)?;
            return Ok(Outcome::Vm(one.id));
        }
        let (mut created, mut refused) = (Vec::new(), Vec::new());
        for vm in &c.vms {
            match self.create_cell_vm(vm) {
                Ok(()) => created.push(vm.id),
                Err(reason) => refused.push((vm.id, reason)),
            }
        }
        Ok(Outcome::Vms { created, refused })
    }

    fn create_cell_vm(&mut self, c: &NewCellVm) -> Result<(), Reason> {
        limits::name("name", &c.name)?;
        limits::size(&c.size)?;
        let metadata =
            if self.supports(Feature::Metadata) { c.metadata.clone() } else { VmMetadata::default() };
        metadata.check()?;
        let project = self.actor.project.clone();
        self.check_project(&project)?;
        let name = Scoped::of(&project, &c.name);
        let cells = &self.state.cells;
        let is_taken =
            match c.demands.cell.filter(|_| c.is_name_per_cell && self.supports(Feature::NamesPerCell)) {
                Some(cell) => cells.has_name_in(cell, &project, &c.name),
                None => {
                    cells.named(&project, &c.name).next().is_some() || self.state.vm_names.contains_key(&name)
                }
            };
        if is_taken {
            return Err(Reason::NameTaken { kind: Kind::Vm, name: c.name.clone() });
        }
        if self.state.vms.contains_key(&c.id) || self.state.cells.vms().contains_key(&c.id) {
            return Err(invalid("id", codes::id_taken()));
        }
        if self.state.cells.vms().len() >= limits::CELL_VMS_MAX {
            let message = codes::too_many_cell_vms(&limits::CELL_VMS_MAX);
            return Err(Reason::Limit { message });
        }
        if c.body.len() > limits::CELL_REQUEST_MAX {
            let most = limits::CELL_REQUEST_MAX;
            return Err(invalid("body", codes::too_long(&c.body.len(), &most)));
        }
        if let Some(cell) = c.demands.cell {
            self.state.cells.cells.get(&cell).ok_or_else(|| not_found(Kind::Cell, cell))?;
        }
        self.check_quota(&usage_of_size(&c.size))?;
        let request = CellRequest {
            body: c.body.clone(),
            actor: self.actor.name.clone(),
            demands: c.demands.clone(),
            waiting_since: self.at,
            seen: Revision::default(),
            attempt: Revision::default(),
            refusals: Vec::new(),
        };
        self.event(Kind::Vm, c.id, &c.name, "created", "");
        self.put_cell_vm(CellVm {
            id: c.id,
            name,
            cell: None,
            status: VmStatus::Build,
            task_state: Some(TaskState::Scheduling),
            node: None,
            hypervisor: None,
            ports: Vec::new(),
            metadata,
            size: c.size,
            flavor: Shared::new(c.flavor.clone()),
            image: Shared::new(c.image.clone()),
            fault: None,
            reported: Revision::default(),
            on_site: false,
            moving: None,
            move_changes: Vec::new(),
            delete_asked: false,
            request: Some(request.into()),
            created_at: self.at,
            chosen_at: None,
            updated_at: self.at,
            revision: self.revision,
        });
        Ok(())
    }

    pub(super) fn choose_cells(&mut self, c: &ChooseCells) -> Result<Outcome, Reason> {
        self.check_leadership(c.leadership)?;
        for choice in &c.chosen {
            let cell = self.state.cells.cells.get(&choice.cell).cloned();
            let (Some(cell), Some((mut vm, mut request))) = (cell, self.waiting_for_cell(choice.vm)) else {
                continue;
            };
            request.seen = cell.known;
            request.attempt = self.revision;
            self.event(Kind::Vm, vm.id, vm.name(), "cell-chosen", cell.name);
            (vm.cell, vm.chosen_at) = (Some(choice.cell), Some(self.at));
            (vm.fault, vm.request, vm.revision) = (None, Some(request.into()), self.revision);
            self.put_cell_vm(vm);
        }
        for refused in &c.refused {
            self.no_cell(refused);
        }
        Ok(Outcome::Nothing)
    }

    fn waiting_for_cell(&self, id: VmId) -> Option<(CellVm, CellRequest)> {
        let vm = self.state.cells.vms().get(&id).filter(|vm| vm.waits())?;
        Some((vm.clone(), (**vm.request.as_ref()?).clone()))
    }

    fn no_cell(&mut self, c: &NoCell) {
        let Some((mut vm, _)) = self.waiting_for_cell(c.vm) else { return };
        let message = c.message.clip();
        if c.give_up {
            (vm.status, vm.task_state, vm.updated_at) = (VmStatus::Error, None, self.at);
        }
        let what = if c.give_up { "error" } else { "waiting" };
        self.event(Kind::Vm, vm.id, vm.name(), what, message.clone());
        (vm.fault, vm.revision) = (Some(Shared::new(message)), self.revision);
        self.put_cell_vm(vm);
    }

    pub(super) fn refuse_cell_vm(&mut self, c: &RefuseCellVm) -> Result<Outcome, Reason> {
        self.check_leadership(c.leadership)?;
        let vm = self.cell_vm(c.vm)?;
        if vm.cell == Some(c.cell) && !vm.is_built() {
            self.hand_back(vm, "cell", &c.message);
        }
        Ok(Outcome::Vm(c.vm))
    }

    pub(super) fn delete_cell_vm(&mut self, c: &DeleteCellVm) -> Result<Outcome, Reason> {
        let mut vm = self.cell_vm(c.vm)?;
        check_expected(c.expected, vm.revision)?;
        if vm.metadata.protected && vm.cell.is_some() {
            return Err(wrong_state(codes::vm_protected(&qualified_name(vm.project(), vm.name()))));
        }
        if vm.cell.is_none() && self.state.may_have_built(&vm).next().is_none() {
            self.event(Kind::Vm, vm.id, vm.name(), "deleted", "");
            self.forget_cell_vm(vm.id);
        } else if !vm.delete_asked {
            (vm.delete_asked, vm.revision) = (true, self.revision);
            self.event(Kind::Vm, vm.id, vm.name(), "deleting", "");
            self.put_cell_vm(vm);
        }
        Ok(Outcome::Vm(c.vm))
    }

    pub(super) fn retry_cell_vm(&mut self, c: &RetryCellVm) -> Result<Outcome, Reason> {
        let mut vm = self.cell_vm(c.vm)?;
        let request = vm.request.clone().filter(|_| vm.cell.is_none());
        let request = request.ok_or_else(|| wrong_state(codes::vm_not_waiting_for_cell(&vm.name())))?;
        let request = CellRequest { waiting_since: self.at, refusals: Vec::new(), ..(*request).clone() };
        (vm.status, vm.task_state, vm.updated_at) = (VmStatus::Build, Some(TaskState::Scheduling), self.at);
        (vm.fault, vm.request, vm.revision) = (None, Some(request.into()), self.revision);
        self.event(Kind::Vm, vm.id, vm.name(), "rescheduling", "");
        self.put_cell_vm(vm);
        Ok(Outcome::Vm(c.vm))
    }

    pub(super) fn reserve_quota(&mut self, c: &ReserveQuota) -> Result<Outcome, Reason> {
        self.all_or_nothing(&mut |cx| {
            let (project, at) = (cx.actor.project.clone(), cx.at);
            let before = std::mem::take(&mut cx.state.cells.reserved);
            cx.state.cells.reserved =
                before.into_iter().filter(|(vm, it)| *vm != c.vm && it.is_in_force(at)).collect();
            let Some(size) = c.size else { return Ok(Outcome::Nothing) };
            cx.check_project(&project)?;
            limits::size(&size)?;
            // The top still counts a VM whose deletion the cell has not reported.
            let counted = cx.state.cells.vms().get(&c.vm).map(|vm| usage_of_size(&vm.size));
            cx.check_quota(&growth(&counted.unwrap_or_default(), &usage_of_size(&size)))?;
            cx.state.cells.reserved.insert(c.vm, ReservedQuota { project, size, at });
            Ok(Outcome::Nothing)
        })
    }

    pub(super) fn reserved_quota(&self, project: &str, class: &ResourceClass) -> u64 {
        let cells = &self.state.cells;
        let open = cells.reserved.iter().filter(|(vm, it)| {
            it.project == project && it.is_in_force(self.at) && !cells.vms().contains_key(*vm)
        });
        open.map(|(_, it)| usage_of_size(&it.size).get(class)).sum()
    }

    pub(super) fn cell_vm(&self, id: VmId) -> Result<CellVm, Reason> {
        self.state.cells.vms().get(&id).cloned().ok_or_else(|| not_found(Kind::Vm, id))
    }
}
