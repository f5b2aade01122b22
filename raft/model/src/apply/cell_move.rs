//! Moves of VMs from cell to cell.

use crate::apply::context::{Cx, check_expected, not_found, wrong_state};
use crate::command::{CellVmReport, MoveCellVm, MoveStep, ReportCellMove};
use crate::records::cell_vm::{CellMove, CellRefusal, CellVm, MovePhase};
use crate::records::vm::VmStatus;
use crate::values::message::Message;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::shared::Shared;
use crate::values::version::Feature;
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn move_cell_vm(&mut self, c: &MoveCellVm) -> Result<Outcome, Reason> {
        let mut vm = self.cell_vm(c.vm)?;
        check_expected(c.expected, vm.revision)?;
        let cells = &self.state.cells.cells;
        let to = cells.get(&c.to).cloned().ok_or_else(|| not_found(Kind::Cell, c.to))?;
        let refuse = |message: Message| Err(wrong_state(message));
        let from = match vm.cell.and_then(|cell| cells.get(&cell)) {
            Some(from) if vm.is_built() => from,
            _ => return refuse(codes::vm_in_no_cell(&vm.name())),
        };
        if from.id == to.id {
            return refuse(codes::vm_already_in_cell(&vm.name(), &to.name));
        }
        if let Some(moving) = vm.move_under_way() {
            return refuse(codes::vm_already_moving(&vm.name(), &self.cell_name(moving.to)));
        }
        if vm.delete_asked || vm.status == VmStatus::Deleting {
            return refuse(codes::vm_being_deleted(&vm.name()));
        }
        for cell in [from, &to] {
            if !cell.up {
                return refuse(codes::move_cell_down(&vm.name(), &cell.name));
            }
        }
        let refusals = vm.moving.as_ref().map(|moving| moving.refusals.clone()).unwrap_or_default();
        let is_preparing = self.supports(Feature::CellVmDetails);
        let moving = CellMove {
            to: c.to,
            phase: MovePhase::Copying { done_bytes: 0, total_bytes: 0 },
            began: self.revision,
            seen_here: from.known,
            seen_there: to.known,
            was_on: !is_preparing && !matches!(vm.status, VmStatus::Shutoff | VmStatus::Error),
            is_preparing,
            changes: Vec::new(),
            on_site: vm.on_site,
            refusals,
        };
        if let Some(why) = self.state.share_prevents_move(&vm, &from.name) {
            return Err(wrong_state(why));
        }
        self.event(Kind::Vm, vm.id, vm.name(), "moving", codes::cell_move_began(&from.name, &to.name));
        (vm.moving, vm.on_site, vm.revision) = (Some(moving.into()), false, self.revision);
        self.put_cell_vm(vm);
        Ok(Outcome::Vm(c.vm))
    }

    pub(super) fn report_cell_move(&mut self, c: &ReportCellMove) -> Result<Outcome, Reason> {
        self.check_leadership(c.leadership)?;
        let mut vm = self.cell_vm(c.vm)?;
        let moving = vm.move_under_way().filter(|moving| moving.began == c.began).cloned();
        let mut moving = moving.ok_or_else(|| wrong_state(codes::cell_move_over(&vm.name())))?;
        let to = self.cell_name(moving.to);
        let phase = match &c.step {
            MoveStep::Moved(report) => {
                self.finish_move(vm, moving, report);
                return Ok(Outcome::Vm(c.vm));
            }
            MoveStep::Prepared { was_on, changes } => {
                // A repeated step must not replace the power state: the move may have stopped the VM since.
                if !moving.is_preparing || !matches!(moving.phase, MovePhase::Copying { .. }) {
                    return Err(wrong_state(codes::cell_move_step_done(&vm.name())));
                }
                (moving.is_preparing, moving.was_on) = (false, *was_on);
                moving.changes = changes.iter().map(|change| limits::clip(change)).collect();
                MovePhase::Copying { done_bytes: 0, total_bytes: 0 }
            }
            MoveStep::Phase(phase) => phase.clone(),
        };
        if matches!(phase, MovePhase::Switching { .. }) {
            // The deletion is asked for after this, however long the copy took.
            let known = vm.cell.and_then(|cell| self.state.cells.cells.get(&cell)).map(|cell| cell.known);
            moving.seen_here = known.unwrap_or_default();
        }
        if phase == MovePhase::Ended {
            vm.on_site = moving.on_site;
        }
        let mut refusals = moving.refusals.clone();
        if let (MovePhase::Ended, MovePhase::Abandoning { message }) = (&phase, &moving.phase) {
            let message = message.clip();
            self.event(Kind::Vm, vm.id, vm.name(), "not-moved", codes::cell_move_failed(&to, &message));
            refusals.retain(|refusal: &CellRefusal| refusal.cell != moving.to);
            refusals.push(CellRefusal { cell: moving.to, by: "cell".to_owned(), message, at: self.at });
        }
        vm.moving = Some(CellMove { phase, refusals, ..moving }.into());
        vm.revision = self.revision;
        self.put_cell_vm(vm);
        Ok(Outcome::Vm(c.vm))
    }

    /// Makes the copy in the new cell the VM.
    fn finish_move(&mut self, mut vm: CellVm, moving: CellMove, report: &CellVmReport) {
        if self.supports(Feature::CellVmDetails) {
            vm.move_changes = moving.changes;
            vm.move_changes.extend(report.fault.as_deref().map(limits::clip));
            (vm.hypervisor, vm.ports) = (report.hypervisor, report.ports.clone());
            (vm.flavor, vm.image) = (Shared::new(report.flavor.clone()), Shared::new(report.image.clone()));
        }
        let cell = self.cell_name(moving.to);
        let message = match vm.move_changes.is_empty() {
            true => codes::to_cell(&cell),
            false => codes::moved_with_changes(&cell, &vm.move_changes),
        };
        self.event(Kind::Vm, vm.id, vm.name(), "moved", self.stored(message).clip());
        (vm.cell, vm.chosen_at, vm.moving) = (Some(moving.to), Some(self.at), None);
        (vm.status, vm.task_state, vm.fault) = (report.status, report.task_state, None);
        vm.node = report.node.clone().map(Shared::new);
        (vm.reported, vm.on_site) = (report.revision, false);
        (vm.updated_at, vm.revision) = (self.at, self.revision);
        self.put_cell_vm(vm);
    }

    /// Has the VM go on in its cell, and what there is of a copy removed.
    pub(super) fn abandon_move(&mut self, mut vm: CellVm, why: Message) {
        let Some(moving) = vm.move_under_way().cloned() else { return };
        let phase = MovePhase::Abandoning { message: self.stored(why) };
        vm.moving = Some(CellMove { phase, ..moving }.into());
        vm.revision = self.revision;
        self.put_cell_vm(vm);
    }

    /// Ends all moves that the lost leader of a recovered top may have taken further than is known here. The cells tell who has the VMs.
    pub(super) fn forget_moves(&mut self) {
        let under_way = |vm: &&CellVm| vm.move_under_way().is_some();
        let vms: Vec<CellVm> = self.state.cells.pending().filter(under_way).cloned().collect();
        for vm in vms {
            let message = codes::cell_move_lost();
            self.event(Kind::Vm, vm.id, vm.name(), "not-moved", message);
            self.put_cell_vm(CellVm { moving: None, revision: self.revision, ..vm });
        }
    }
}
