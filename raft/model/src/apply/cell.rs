//! Cells: how a cluster becomes one, what it reports, how it leaves; and in a cell, its top.

use crate::apply::context::{Cx, check_expected, invalid, not_found, some_names, wrong_state};
use crate::command::{AddCell, CellVmReport, RemoveCell, ReportCell, SetCellEnabled, SetTop};
use crate::records::access::JoinToken;
use crate::records::cell::Cell;
use crate::records::cell_vm::{CellRequest, CellVm};
use crate::records::vm::VmStatus;
use crate::rules::names::qualified_name;
use crate::rules::quota::usage_of_size;
use crate::values::id::{ClusterId, JoinTokenId, Revision, VmId};
use crate::values::message::Message;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::secret::Digest;
use crate::values::shared::{Scoped, Shared};
use crate::values::version::Feature;
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn add_cell(&mut self, c: &AddCell) -> Result<Outcome, Reason> {
        self.check_joining_cell(Some(c.cell), &c.name)?;
        // A cell that repeats its request, since the answer was lost, uses the token once.
        let mut token = self.cell_token(c.token)?;
        if !self.state.cells.cells.contains_key(&c.cell) {
            if token.uses_left == 0 {
                return Err(wrong_state(codes::cell_token_used_up()));
            }
            token.uses_left -= 1;
            token.revision = self.revision;
            self.state.access.join_tokens.insert(c.token, token);
        }
        self.put_joined_cell(c.cell, &c.name, c.secret);
        Ok(Outcome::Cell(c.cell))
    }

    pub(super) fn check_joining_cell(&self, id: Option<ClusterId>, name: &str) -> Result<(), Reason> {
        limits::name("name", name)?;
        let own = self.state.cluster.as_ref().map(|cluster| (cluster.id, cluster.name.clone()));
        let (own_id, own_name) = own.unwrap_or_default();
        if id == Some(own_id) {
            return Err(invalid("cell", codes::cell_is_self()));
        }
        if let Some(top) = &self.state.top {
            let message = codes::top_is_a_cell(&top.name);
            return Err(wrong_state(message));
        }
        let is_same_name = |cell: &&Cell| cell.name == name && Some(cell.id) != id;
        if name == own_name || self.state.cells.cells.values().any(|cell| is_same_name(&cell)) {
            return Err(Reason::NameTaken { kind: Kind::Cell, name: name.to_owned() });
        }
        let is_new = id.is_none_or(|id| !self.state.cells.cells.contains_key(&id));
        if is_new && self.state.cells.cells.len() >= limits::CELLS_MAX {
            return Err(Reason::Limit { message: codes::too_many_cells(&limits::CELLS_MAX) });
        }
        Ok(())
    }

    pub(super) fn put_joined_cell(&mut self, id: ClusterId, name: &str, secret: Digest) {
        let cell = match self.state.cells.cells.get(&id).cloned() {
            // A token can readmit machines that were locked out for a replacement.
            Some(before) => {
                Cell { name: name.to_owned(), secret, revoked: Vec::new(), revision: self.revision, ..before }
            }
            None => Cell {
                id,
                name: name.to_owned(),
                secret,
                enabled: true,
                draining: false,
                up: false,
                up_changed_at: self.at,
                summary: None,
                known: Revision::default(),
                common: Default::default(),
                recoveries: Vec::new(),
                revoked: Vec::new(),
                joined_at: self.at,
                revision: self.revision,
            },
        };
        self.state.cells.cells.insert(id, cell);
        self.state.access.removed_cells.retain(|it| *it != id);
        // `common_changed` stands still while the cluster has no cells, so the new cell copies everything.
        self.state.cells.common_changed = self.revision;
        self.event(Kind::Cell, id, name, "joined", "");
    }

    fn cell_token(&self, id: JoinTokenId) -> Result<JoinToken, Reason> {
        let token = self.state.access.join_tokens.get(&id).filter(|token| token.for_cells);
        let token = token.cloned().ok_or_else(|| not_found(Kind::JoinToken, id))?;
        if token.expires_at <= self.at {
            return Err(wrong_state(codes::cell_token_expired()));
        }
        Ok(token)
    }

    pub(super) fn cell(&self, id: ClusterId) -> Result<Cell, Reason> {
        self.state.cells.cells.get(&id).cloned().ok_or_else(|| not_found(Kind::Cell, id))
    }

    pub(super) fn set_cell_enabled(&mut self, c: &SetCellEnabled) -> Result<Outcome, Reason> {
        let cell = self.cell(c.cell)?;
        check_expected(c.expected, cell.revision)?;
        if c.enabled && c.drain {
            return Err(invalid("drain", codes::drain_of_enabled_cell()));
        }
        if (cell.enabled, cell.draining) != (c.enabled, c.drain) {
            let what = match (c.enabled, c.drain) {
                (true, _) => "enabled",
                (false, true) => "draining",
                (false, false) => "disabled",
            };
            self.event(Kind::Cell, c.cell, &cell.name, what, "");
            let cell = Cell { enabled: c.enabled, draining: c.drain, revision: self.revision, ..cell };
            self.state.cells.cells.insert(c.cell, cell);
        }
        Ok(Outcome::Cell(c.cell))
    }

    pub(super) fn remove_cell(&mut self, c: &RemoveCell) -> Result<Outcome, Reason> {
        let cell = self.cell(c.cell)?;
        check_expected(c.expected, cell.revision)?;
        let is_moving = |vm: &&CellVm| {
            vm.move_under_way().is_some_and(|moving| moving.to == c.cell || vm.cell == Some(c.cell))
        };
        let moving: Vec<CellVm> = self.state.cells.pending().filter(is_moving).cloned().collect();
        if !moving.is_empty() && !c.confirm_cell_gone {
            let names = some_names(moving.iter().map(CellVm::name));
            let message = codes::cell_has_moves(&cell.name, &names);
            return Err(wrong_state(message));
        }
        let of_cell = self.state.cells.vms().values().filter(|vm| vm.cell == Some(c.cell));
        let (handed, built): (Vec<&CellVm>, Vec<_>) = of_cell.partition(|vm| !vm.is_built());
        if !handed.is_empty() && !c.confirm_cell_gone {
            let names = some_names(handed.iter().map(|vm| vm.name()));
            return Err(wrong_state(codes::cell_has_handovers(&cell.name, &names)));
        }
        let handed: Vec<CellVm> = handed.into_iter().cloned().collect();
        let built: Vec<VmId> = built.iter().map(|vm| vm.id).collect();
        for vm in handed {
            self.hand_back(vm, "removed", &codes::cell_removed_before_build());
        }
        for vm in moving.into_iter().filter(|vm| vm.cell != Some(c.cell)) {
            self.abandon_move(vm, codes::target_cell_removed());
        }
        let count = built.len();
        built.into_iter().for_each(|id| self.forget_cell_vm(id));
        self.free_from_demand(c.cell);
        self.end_loans(c.cell);
        self.withdraw_tokens(c.cell, &cell.name);
        self.state.cells.cells.remove(&c.cell);
        if self.state.cells.cells.is_empty() {
            self.state.cells.withdrawals.clear();
        }
        self.state.fleet.observations.remove(&c.cell);
        self.event(Kind::Cell, c.cell, &cell.name, "removed", codes::cell_removed(&count));
        Ok(Outcome::Cell(c.cell))
    }

    /// VMs that were to run in a removed cell only may go to any, unless their requester is limited to cells.
    fn free_from_demand(&mut self, cell: ClusterId) {
        let wants = |request: &CellRequest| request.demands.cell == Some(cell);
        let waiting = self.state.cells.pending_in(None);
        let waiting = waiting.filter(|vm| vm.request.as_deref().is_some_and(wants));
        for mut vm in waiting.cloned().collect::<Vec<CellVm>>() {
            if vm.request.as_ref().is_some_and(|request| request.demands.is_confined) {
                self.event(Kind::Vm, vm.id, vm.name(), "deleted", codes::cell_removed_before_build());
                self.forget_cell_vm(vm.id);
                continue;
            }
            if let Some(request) = &mut vm.request {
                request.demands.cell = None;
            }
            self.put_cell_vm(CellVm { revision: self.revision, ..vm });
        }
    }

    pub(super) fn report_cell(&mut self, c: &ReportCell) -> Result<Outcome, Reason> {
        self.check_leadership(c.leadership)?;
        let mut cell = self.cell(c.cell)?;
        if cell.up != c.up {
            (cell.up, cell.up_changed_at) = (c.up, self.at);
            self.event(Kind::Cell, c.cell, &cell.name, if c.up { "up" } else { "down" }, "");
        }
        if let Some(summary) = &c.summary {
            (cell.known, cell.summary) = (c.known, Some(summary.clone()));
        }
        if let Some(common) = c.common {
            cell.common = common;
        }
        cell.revision = self.revision;
        self.change_cell(c.cell, |state| drop(state.cells.cells.insert(c.cell, cell)));
        for report in &c.vms {
            self.report_cell_vm(c.cell, report);
        }
        for id in &c.gone {
            let vm = self.state.cells.vms().get(id).filter(|vm| vm.cell == Some(c.cell) && vm.reported.0 > 0);
            if let Some(vm) = vm.cloned() {
                self.gone_from_cell(vm);
            }
        }
        // Now that all VMs are known which the cell had created by then.
        if let Some(common) = c.common {
            self.confirm_common(c.cell, common);
        }
        Ok(Outcome::Cell(c.cell))
    }

    /// A VM is no longer in its cell: it was deleted there, unless the top takes it back, as it does with one that the cell could not
    /// build. Then the answer to that was lost.
    fn gone_from_cell(&mut self, vm: CellVm) {
        // Its move takes it away from there, and says when it is over.
        if vm.move_under_way().is_some() {
            return;
        }
        if !vm.is_built() && vm.status == VmStatus::Error {
            let why = vm.fault.as_ref().map_or_else(Message::default, |fault| (**fault).clone());
            return self.hand_back(vm, "cell", &why);
        }
        self.event(Kind::Vm, vm.id, vm.name(), "deleted", "");
        self.forget_cell_vm(vm.id);
    }

    fn report_cell_vm(&mut self, cell: ClusterId, report: &CellVmReport) {
        let before = self.state.cells.vms().get(&report.id).cloned();
        // A restored top may still have a VM in the cell that had it then; where it is built, it is.
        let is_elsewhere = |vm: &CellVm| vm.cell.is_some_and(|other| other != cell) && vm.is_built();
        if before.as_ref().is_some_and(is_elsewhere) || self.state.vms.contains_key(&report.id) {
            return;
        }
        let is_built = matches!(
            report.status,
            VmStatus::Active | VmStatus::Paused | VmStatus::Shutoff | VmStatus::Migrating
        );
        let request = before.as_ref().and_then(|vm| vm.request.clone()).filter(|_| !is_built);
        let same_or_new = |before: Option<&Shared<String>>, text: &String| match before {
            Some(before) if **before == *text => before.clone(),
            _ => Shared::new(text.clone()),
        };
        let of_before = before.as_ref();
        let details = self.supports(Feature::CellVmDetails).then_some(report);
        let delete_asked = of_before.is_some_and(|vm| vm.delete_asked);
        let is_protected =
            details.is_some_and(|report| report.metadata.protected && report.status != VmStatus::Deleting);
        let vm = CellVm {
            id: report.id,
            name: of_before
                .filter(|vm| !self.supports(Feature::CellVmDetails) || vm.name() == report.name)
                .map(|vm| vm.name.clone())
                .unwrap_or_else(|| Scoped::of(&report.project, &report.name)),
            cell: Some(cell),
            status: report.status,
            task_state: report.task_state,
            node: report
                .node
                .as_ref()
                .map(|node| same_or_new(of_before.and_then(|vm| vm.node.as_ref()), node)),
            hypervisor: details.and_then(|report| report.hypervisor),
            ports: details.map(|report| report.ports.clone()).unwrap_or_default(),
            metadata: details.map(|report| report.metadata.clone()).unwrap_or_default(),
            size: report.size,
            flavor: same_or_new(of_before.map(|vm| &vm.flavor), &report.flavor),
            image: same_or_new(of_before.map(|vm| &vm.image), &report.image),
            fault: report.fault.as_deref().map(|fault| Shared::new(limits::clip(fault).into())),
            reported: report.revision,
            // While it moves, it counts as a VM of the top, which has the say where it goes.
            on_site: report.on_site && of_before.is_none_or(|vm| vm.move_under_way().is_none()),
            moving: of_before.and_then(|vm| vm.moving.clone()),
            move_changes: of_before.map(|vm| vm.move_changes.clone()).unwrap_or_default(),
            delete_asked: delete_asked && !is_protected,
            request,
            created_at: of_before.map_or(report.created_at, |vm| vm.created_at),
            chosen_at: of_before.and_then(|vm| vm.chosen_at),
            updated_at: match of_before {
                Some(vm) if vm.status == report.status => vm.updated_at,
                Some(_) => self.at,
                None => report.created_at,
            },
            revision: self.revision,
        };
        // The VM was protected in its cell before the queued deletion arrived there.
        if delete_asked && is_protected {
            let message = codes::vm_protected(&qualified_name(vm.project(), vm.name()));
            self.event(Kind::Vm, vm.id, &report.name, "delete-refused", message);
        }
        if let Some(before) = of_before.filter(|before| before.name != vm.name) {
            self.event(Kind::Vm, vm.id, &report.name, "renamed", codes::former_name(&before.name()));
        }
        // VMs that come with their cell are no news.
        if of_before.is_some_and(|vm| vm.status != report.status) {
            let message = codes::in_cell(&self.cell_name(cell));
            self.event(Kind::Vm, vm.id, &report.name, &report.status.as_str().to_lowercase(), message);
        }
        self.put_cell_vm(vm);
    }

    /// The name of a cell for a message.
    pub(super) fn cell_name(&self, cell: ClusterId) -> String {
        self.state.cells.cells.get(&cell).map_or_else(|| cell.to_string(), |cell| cell.name.clone())
    }

    /// Stores a VM of a cell, and counts its sizes in its project's usage.
    pub(super) fn put_cell_vm(&mut self, vm: CellVm) {
        self.add_cell_to_events(&vm);
        let (project, size) = (vm.name.clone(), vm.size);
        let before = self.state.cells.put(vm);
        if before.as_ref().is_some_and(|before| before.size == size) {
            return;
        }
        if let Some(before) = before {
            self.free_quota(&project.0, &usage_of_size(&before.size));
        }
        self.use_quota(&project.0, &usage_of_size(&size));
    }

    pub(super) fn forget_cell_vm(&mut self, id: VmId) {
        if let Some(vm) = self.state.cells.take(id) {
            self.add_cell_to_events(&vm);
            self.free_quota(vm.project(), &usage_of_size(&vm.size));
        }
    }

    /// Handlers record the events of a VM just before they store or forget it.
    fn add_cell_to_events(&mut self, vm: &CellVm) {
        if self.supports(Feature::People) {
            let id = vm.id.to_string();
            for event in self.events.iter_mut().rev().take_while(|event| event.id == id) {
                event.cell = event.cell.or(vm.site());
            }
        }
    }

    pub(super) fn set_top(&mut self, c: &SetTop) -> Result<Outcome, Reason> {
        let Some(top) = &c.top else {
            if let Some(top) = self.state.top.take() {
                self.state.top_link.addresses = Default::default();
                self.state.top_link.renewal = Default::default();
                self.event(Kind::Cell, top.id, &top.name, "left", "");
                self.keep_tokens_of(&top);
                self.set_open_rollouts(None);
            }
            return Ok(Outcome::Nothing);
        };
        if !self.state.cells.is_empty() {
            let names = some_names(self.state.cells.cells.values().map(|cell| cell.name.as_str()));
            let message = codes::cluster_has_cells(&names);
            return Err(wrong_state(message));
        }
        match &self.state.top {
            Some(before) if before.id != top.id => {
                let message = codes::already_a_cell(&before.name);
                return Err(wrong_state(message));
            }
            Some(_) => {}
            None => self.event(Kind::Cell, top.id, &top.name, "joined", ""),
        }
        let common = self
            .state
            .top
            .as_ref()
            .map_or_else(|| self.kept_copies(top).into(), |before| before.common.clone());
        self.state.top = Some(crate::records::cell::Top { common, ..top.clone() });
        Ok(Outcome::Nothing)
    }

    /// Lets a VM that its cell did not build wait for another one, or ends it if it is to be deleted.
    pub(super) fn hand_back(&mut self, mut vm: CellVm, by: &str, message: &Message) {
        let (Some(cell), Some(request)) = (vm.cell.take(), vm.request.clone()) else { return };
        let name = self.cell_name(cell);
        if vm.delete_asked {
            self.event(Kind::Vm, vm.id, vm.name(), "deleted", "");
            self.forget_cell_vm(vm.id);
            return;
        }
        let message = self.stored(message.clip());
        let refusal = crate::records::cell_vm::CellRefusal {
            cell,
            by: by.to_owned(),
            message: message.clone(),
            at: self.at,
        };
        let others = request.refusals.iter().filter(|other| other.cell != cell).cloned();
        let refusals = others.chain([refusal]).collect();
        let request = CellRequest { refusals, ..(*request).clone() };
        (vm.status, vm.task_state) = (VmStatus::Build, Some(crate::records::vm::TaskState::Scheduling));
        (vm.chosen_at, vm.updated_at) = (None, self.at);
        (vm.hypervisor, vm.ports) = (None, Vec::new());
        (vm.node, vm.fault, vm.reported, vm.on_site) = (None, None, Revision::default(), false);
        (vm.request, vm.revision) = (Some(request.into()), self.revision);
        self.event(Kind::Vm, vm.id, vm.name(), "cell-refused", codes::labelled(&name, &message));
        self.put_cell_vm(vm);
    }
}
