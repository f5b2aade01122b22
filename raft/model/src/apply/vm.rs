//! Requests of users about VMs: create, power, delete.

use std::collections::BTreeSet;

use crate::apply::context::{Cx, check_expected, invalid, not_found, wrong_state};
use crate::apply::guest::check_seed;
use crate::apply::policy::add;
use crate::apply::restore::check_request;
use crate::command::{CreateVm, DeleteVm, NewGuest, SetVmPower};
use crate::records::flavor::{Flavor, Size};
use crate::records::image::{Image, ImageKind};
use crate::records::operation::OperationResult;
use crate::records::vm::{
    Availability, DEFAULT_STOP_TIMEOUT_S, GuestLimits, GuestProfile, Power, Recovery, StopMode, TaskState,
    Vm, VmMetadata, VmSpec, VmStatus, WantPower,
};
use crate::rules::actions::VmAction;
use crate::rules::quota::usage_of;
use crate::rules::required_node::{RequiredNode, required_node};
use crate::rules::smbios;
use crate::state::host_names;
use crate::values::id::{FlavorId, Revision};
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::shared::Scoped;
use crate::values::version::Feature;
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn create_vm(&mut self, c: &CreateVm) -> Result<Outcome, Reason> {
        limits::name("name", &c.name)?;
        self.check_project(&self.actor.project)?;
        let mut spec = self.vm_spec(c)?;
        let usage = usage_of(&spec);
        let name = Scoped::of(&self.actor.project, &c.name);
        let in_cells = self.state.cells.named(&self.actor.project, &c.name).next().is_some();
        if in_cells || self.state.vm_names.contains_key(&name) {
            return Err(Reason::NameTaken { kind: Kind::Vm, name: c.name.clone() });
        }
        if self.state.vms.contains_key(&c.id) {
            return Err(invalid("id", codes::id_taken()));
        }
        if self.state.vms.len() >= limits::VMS_MAX {
            return Err(Reason::Limit { message: codes::too_many_vms(&limits::VMS_MAX) });
        }
        // Entries under earlier rules have no guest data, even if a later binary reads some in them.
        let guest = if self.supports(Feature::GuestSettings) { c.guest.clone() } else { NewGuest::default() };
        let ports = self.new_ports(c.id, &self.actor.project, &guest.ports)?;
        spec.scheduling.network_needs = self.state.network_needs(&ports);
        if let Some(seed) = &guest.seed {
            check_seed(seed, self.image(c.image)?, self.rules)?;
            self.check_seeds_fit(seed)?;
        }
        let restore = guest.restore.filter(|_| self.supports(Feature::Restores));
        restore.as_deref().map(check_request).transpose()?;
        let metadata = if self.supports(Feature::Metadata) { guest.metadata } else { VmMetadata::default() };
        metadata.check()?;
        let iso = guest.iso.filter(|_| self.supports(Feature::Installers));
        iso.map(|iso| self.image(iso)).transpose()?;
        let second_iso = guest.second_iso.filter(|_| self.supports(Feature::Screen));
        if second_iso.map(|iso| self.image(iso)).transpose()?.is_some() && !spec.has_screen {
            return Err(invalid("second_iso", codes::cd_needs_screen()));
        }
        if !guest.off && restore.is_none() {
            self.check_not_shut_down()?;
        }
        self.check_quota(&usage)?;
        if !c.from_top {
            self.check_lent(&usage)?;
        }
        let stop = StopMode::Graceful { timeout_s: DEFAULT_STOP_TIMEOUT_S };
        let is_off = guest.off && self.supports(Feature::CreatedOff) || restore.is_some();
        let want = if is_off { WantPower::Off } else { WantPower::On };
        let mut vm = Vm {
            id: c.id,
            project: self.actor.project.clone(),
            name: c.name.clone(),
            spec,
            // 0: none has begun.
            power: Power { want, run: u64::from(want == WantPower::On), stop },
            paused: false,
            metadata,
            status: VmStatus::Build,
            task_state: Some(TaskState::Scheduling),
            fault: None,
            claim: None,
            observed: None,
            excluded: Vec::new(),
            refusals: Vec::new(),
            batch: None,
            reserved: None,
            decision: None,
            waiting_since: Some(self.at),
            recovery: Recovery::default(),
            from_top: c.from_top,
            snapshots: Default::default(),
            operation: None,
            restored: None,
            origin: None,
            pending: None,
            clone_of: None,
            destination: None,
            handed_over: None,
            rescue: None,
            iso,
            second_iso,
            screen: None,
            mirror: None,
            unconfirmed: None,
            has_failed_rebuild: false,
            kept_width: None,
            readiness: None,
            root: Default::default(),
            created_at: self.at,
            updated_at: self.at,
            revision: self.revision,
        };
        let saved_volumes = restore.as_ref().map_or(&[][..], |request| &request.volumes[..]);
        let new_volumes = self.volumes_to_restore(&vm, saved_volumes);
        self.check_volumes_for(&vm, &new_volumes)?;
        if vm.spec.policies.is_replicated {
            self.check_two_copies(&vm)?;
        }
        self.admit(c.admitted)?;
        self.use_quota(&self.actor.project, &usage);
        if c.from_top {
            add(&mut self.state.usage_from_top, &self.actor.project, &usage);
        }
        self.state.vm_names.insert(name, c.id);
        self.state.odd_host_names.extend(host_names::entry(&vm));
        self.state.waiting.insert(c.id);
        self.join_group(&vm);
        self.give_ports(c.id, ports);
        if let Some(seed) = guest.seed.filter(|seed| !seed.is_empty()) {
            self.state.put_seed(c.id, seed);
        }
        self.event(Kind::Vm, c.id, &c.name, "created", "");
        if let Some(request) = &restore {
            self.create_restored_volumes(&mut vm, &new_volumes, saved_volumes);
            self.open_restore(&mut vm, request, true);
        }
        self.put_vm(vm);
        Ok(Outcome::Vm(c.id))
    }

    fn vm_spec(&self, c: &CreateVm) -> Result<VmSpec, Reason> {
        let (flavor, size) = self.flavor_and_size(c)?;
        let image = self.image(c.image)?;
        if let Some(kernel) = c.kernel {
            if image.kind == ImageKind::Kernel {
                return Err(invalid("kernel", codes::kernel_for_kernel_image()));
            }
            let kernel = self.image(kernel)?;
            if kernel.kind != ImageKind::Kernel {
                return Err(invalid("kernel", codes::image_not_a_kernel(&kernel.name)));
            }
        }
        let initramfs = c.initramfs.filter(|_| self.supports(Feature::BootOptions));
        if let Some(initramfs) = initramfs {
            if image.kind != ImageKind::Kernel && c.kernel.is_none() {
                return Err(invalid("initramfs", codes::cmdline_without_kernel()));
            }
            let initramfs = self.image(initramfs)?;
            if initramfs.kind != ImageKind::Kernel {
                return Err(invalid("initramfs", codes::image_not_a_kernel(&initramfs.name)));
            }
        }
        self.check_disk(c, size, image)?;
        if let Some(cmdline) = &c.cmdline {
            limits::text("cmdline", cmdline, limits::CMDLINE_MAX)?;
            if image.kind != ImageKind::Kernel && c.kernel.is_none() {
                return Err(invalid("cmdline", codes::cmdline_without_kernel()));
            }
        }
        if let Some(node) = c.node {
            self.state.nodes.get(&node).ok_or_else(|| not_found(Kind::Node, node))?;
        }
        self.check_scheduling(&c.scheduling)?;
        self.check_volumes(&c.volumes, c.node)?;
        let usb = if self.supports(Feature::Usb) { c.usb.clone() } else { BTreeSet::new() };
        self.check_usb(&self.actor.project, c.id, &usb)?;
        let identity = c.smbios.as_deref().filter(|_| self.supports(Feature::Smbios));
        let smbios =
            identity.map(|it| smbios::available(self.state, &self.actor.project, c.id, it)).transpose()?;
        let limits = c.limits.as_deref().filter(|_| self.supports(Feature::GuestLimits));
        let spec = VmSpec {
            flavor: flavor.map(|flavor| flavor.id).unwrap_or_default(),
            flavor_name: flavor.map(|flavor| flavor.name.clone()).unwrap_or_default(),
            size,
            image: c.image,
            kernel: c.kernel,
            initramfs,
            has_no_seed: c.has_no_seed && self.supports(Feature::BootOptions),
            has_screen: c.has_screen && self.supports(Feature::Screen),
            usb,
            smbios: smbios.flatten().map(Box::new),
            limits: limits.map(GuestLimits::checked).transpose()?.flatten().map(Box::new),
            has_one_socket: c.has_one_socket.unwrap_or(c.guest.restore.is_none())
                && self.supports(Feature::OneSocket),
            cmdline: c.cmdline.clone(),
            node: c.node,
            availability: c.availability,
            policies: c.policies,
            readiness: self.checked_readiness(c.readiness.as_deref())?,
            on_no_host: c.on_no_host,
            scheduling: c.scheduling.clone(),
            extra_specs: flavor.map(|flavor| flavor.extra_specs.clone()).unwrap_or_default(),
            image_properties: image.properties.clone(),
            volumes: c.volumes.clone(),
            profile: if self.supports(Feature::CurrentProfile) {
                GuestProfile::Current
            } else {
                GuestProfile::Original
            },
        };
        self.check_policies(&spec)?;
        Ok(spec)
    }

    /// The VM's disk begins as a copy of the image, so it must be at least as large.
    fn check_disk(&self, c: &CreateVm, size: Size, image: &Image) -> Result<(), Reason> {
        let (disk_gib, needed) = (size.disk_gib, image.disk_bytes());
        if needed <= disk_gib << 30 {
            return Ok(());
        }
        let (name, least) = (&image.name, needed.div_ceil(1 << 30));
        if self.supports(Feature::GuestSettings) && c.size.is_some() {
            let message = codes::disk_smaller_than_image(&disk_gib, &name, &least, &needed);
            return Err(invalid("disk_gib", message));
        }
        let message = match self.supports(Feature::GuestSettings) {
            true => codes::flavor_smaller_than_image(&disk_gib, name, &needed, &least),
            false => codes::flavor_smaller_than_image_v1(&disk_gib, name, &needed),
        };
        Err(invalid("flavor", message))
    }

    /// The VM's flavor, if it has one, and its sizes: the sizes given for the VM, or the flavor's.
    fn flavor_and_size(&self, c: &CreateVm) -> Result<(Option<&Flavor>, Size), Reason> {
        let size = c.size.filter(|_| self.supports(Feature::GuestSettings));
        if let Some(size) = &size {
            limits::size(size)?;
        }
        let flavor = self.state.flavors.get(&c.flavor);
        match (flavor, size) {
            (Some(flavor), size) => Ok((Some(flavor), size.unwrap_or(flavor.size))),
            (None, Some(size)) if c.flavor == FlavorId::default() => Ok((None, size)),
            (None, _) => Err(not_found(Kind::Flavor, c.flavor)),
        }
    }

    fn image(&self, id: crate::values::id::ImageId) -> Result<&crate::records::image::Image, Reason> {
        self.image_in_reach(&self.actor.project, id)
    }

    /// The VM `id`, of any project: names are unique in a project, ids in the cluster.
    pub(super) fn vm(&self, id: crate::values::id::VmId) -> Result<Vm, Reason> {
        self.state.vms.get(&id).cloned().ok_or_else(|| not_found(Kind::Vm, id))
    }

    pub(super) fn set_vm_power(&mut self, c: &SetVmPower) -> Result<Outcome, Reason> {
        let mut vm = self.vm(c.vm)?;
        check_expected(c.expected, vm.revision)?;
        if let StopMode::Graceful { timeout_s } = c.stop
            && timeout_s > limits::STOP_TIMEOUT_S_MAX
        {
            return Err(invalid("timeout_s", codes::too_large(&timeout_s, &limits::STOP_TIMEOUT_S_MAX)));
        }
        match (c.want, c.reboot) {
            (WantPower::On, false) => self.check_action(VmAction::Start, &vm)?,
            (WantPower::On, true) => self.check_action(VmAction::Reboot, &vm)?,
            (WantPower::Off, false) => self.check_action(VmAction::Stop, &vm)?,
            (WantPower::Off, true) => {}
        }
        if vm.status == VmStatus::Deleting {
            return Err(wrong_state(codes::vm_being_deleted(&vm.name)));
        }
        if c.want == WantPower::On {
            self.check_has_restored_data(&vm)?;
            self.check_not_shut_down()?;
        }
        vm.has_failed_rebuild = false;
        let what = match (c.want, c.reboot) {
            (WantPower::On, false) => self.power_on(&mut vm, c.admitted)?,
            (WantPower::On, true) => power_cycle(&mut vm, c.stop)?,
            (WantPower::Off, false) if self.cancel_planned_start(&mut vm, c.stop) => "stopping",
            (WantPower::Off, false) => power_off(&mut vm, c.stop)?,
            (WantPower::Off, true) => return Err(invalid("reboot", codes::reboot_with_power_off())),
        };
        self.event(Kind::Vm, vm.id, &vm.name, what, "");
        self.put_vm(vm);
        Ok(Outcome::Vm(c.vm))
    }

    /// Cancels the start that would follow the VM's operation, its node's drain, a shutdown or a failure. Returns whether there was one.
    fn cancel_planned_start(&mut self, vm: &mut Vm, stop: StopMode) -> bool {
        let operation = self.state.operation_on(vm).filter(|operation| operation.starts_vm).map(|it| it.id);
        let by_drain = vm.recovery.stopped_for.take_if(|_| self.supports(Feature::CancelledStarts));
        if let Some(id) = operation {
            self.cancel_start_after(id);
        }
        let by_shutdown = self.cancel_start_after_shutdown(vm);
        let by_retry = vm.recovery.retry_at.take().is_some();
        if by_retry {
            vm.status = VmStatus::Shutoff;
        }
        let was_planned = operation.is_some() || by_drain.is_some() || by_shutdown || by_retry;
        if was_planned {
            vm.power.stop = stop;
        }
        was_planned
    }

    pub(super) fn power_on(&mut self, vm: &mut Vm, judged: Option<Revision>) -> Result<&'static str, Reason> {
        if vm.recovery.vacate.is_some() {
            return Err(wrong_state(codes::start_while_leaving(&vm.name)));
        }
        if vm.claim.is_none() && vm.status == VmStatus::Build {
            if vm.power.want == WantPower::Off && self.supports(Feature::CreatedOff) {
                // It was created to stay off.
                (vm.power.want, vm.power.run) = (WantPower::On, vm.power.run + 1);
                return Ok("starting");
            }
            return self.try_again(vm);
        }
        if vm.claim.is_some() && vm.power.want == WantPower::On {
            return Err(wrong_state(codes::vm_already_on(&vm.name)));
        }
        if vm.claim.is_none() {
            self.check_runs_nowhere(vm, None)?;
            if let Some(RequiredNode { node: None, reason }) = required_node(self.state, vm) {
                return Err(wrong_state(codes::vm_has_no_node(&vm.name, &reason)));
            }
        }
        // A pinned VM keeps its room while it is off, so starting it takes no more.
        if vm.spec.availability == Availability::Failover || vm.claim.is_none() {
            self.admit(judged)?;
        }
        // A VM that is off on a fenced node has lost its claim, even if it was being built there.
        self.take_from_fenced(vm);
        vm.recovery.stopped_for = None;
        vm.power.want = WantPower::On;
        vm.power.run += 1;
        vm.fault = None;
        if vm.claim.is_none() {
            // `recovery.move_to` stays: a VM that was moved while it was off still prefers that node.
            (vm.recovery.failing_over, vm.recovery.lost_host) = (false, None);
            self.reschedule(vm);
            return Ok("rescheduling");
        }
        vm.task_state = Some(TaskState::PoweringOn);
        Ok("starting")
    }

    /// Lets a VM that waits for a host try the nodes again where it failed to build.
    fn try_again(&mut self, vm: &mut Vm) -> Result<&'static str, Reason> {
        if vm.excluded.is_empty() {
            return Err(wrong_state(codes::vm_already_building(&vm.name)));
        }
        vm.forget_failed_builds();
        vm.waiting_since = Some(self.at);
        Ok("rescheduling")
    }

    pub(super) fn delete_vm(&mut self, c: &DeleteVm) -> Result<Outcome, Reason> {
        self.check_delete_vm(c)?;
        self.discard_vm(c)
    }

    pub(super) fn check_delete_vm(&self, c: &DeleteVm) -> Result<(), Reason> {
        let vm = self.vm(c.vm)?;
        check_expected(c.expected, vm.revision)?;
        self.check_action(VmAction::Delete, &vm)?;
        // The volumes outlive the VM, so their current copy must be known.
        if vm.status != VmStatus::Deleting && vm.used_volumes().any(|volume| vm.mirrors(volume.into())) {
            self.check_has_current_copy(&vm)?;
        }
        Ok(())
    }

    /// Deletes a VM even if it is protected.
    pub(super) fn discard_vm(&mut self, c: &DeleteVm) -> Result<Outcome, Reason> {
        let mut vm = self.vm(c.vm)?;
        check_expected(c.expected, vm.revision)?;
        if vm.status == VmStatus::Deleting {
            return Ok(Outcome::Vm(c.vm));
        }
        self.end_operation(&mut vm, OperationResult::VmDeleted);
        self.trash_deleted_vm(&vm);
        vm.root.was_on = self.supports(Feature::Trash) && vm.should_run();
        vm.restored = None;
        vm.status = VmStatus::Deleting;
        vm.task_state = Some(TaskState::Deleting);
        vm.power.want = WantPower::Off;
        vm.power.stop = StopMode::Force;
        vm.waiting_since = None;
        vm.recovery.next_restart_at = None;
        self.state.waiting.remove(&vm.id);
        self.take_from_fenced(&mut vm);
        if vm.claim.is_none() {
            self.forget_vm(&vm);
        } else {
            self.event(Kind::Vm, vm.id, &vm.name, "deleting", "");
            self.put_vm(vm);
        }
        Ok(Outcome::Vm(c.vm))
    }
}

pub(super) fn power_cycle(vm: &mut Vm, stop: StopMode) -> Result<&'static str, Reason> {
    if vm.power.want != WantPower::On || !matches!(vm.status, VmStatus::Active | VmStatus::Paused) {
        return Err(wrong_state(codes::reboot_of_stopped_vm(&vm.name)));
    }
    vm.power.run += 1;
    vm.power.stop = stop;
    vm.task_state = Some(TaskState::Rebooting);
    Ok("rebooting")
}

pub(super) fn power_off(vm: &mut Vm, stop: StopMode) -> Result<&'static str, Reason> {
    if vm.claim.is_none() {
        return Err(wrong_state(codes::stop_of_unplaced_vm(&vm.name)));
    }
    let stopping = vm.power.want == WantPower::Off;
    if stopping && vm.task_state != Some(TaskState::PoweringOff) {
        return Err(wrong_state(codes::vm_already_off(&vm.name)));
    }
    if stopping && stop == vm.power.stop {
        return Err(wrong_state(codes::vm_already_stopping(&vm.name)));
    }
    vm.power.want = WantPower::Off;
    vm.power.stop = stop;
    vm.task_state = Some(TaskState::PoweringOff);
    Ok("stopping")
}
