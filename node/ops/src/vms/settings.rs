//! The settings that keep a VM running, and the remedies for a VM that is stuck or whose node is off.

use holm_api::replication::COPIES;
use holm_api::vm::Readiness;
use holm_api::{Code, EvacuateVm, PatchVm};
use holm_model::access::AccessRole;
use holm_model::names::qualified_name;
use holm_model::version::Feature;
use holm_model::{Command, Revision, State, VmId, command};
use holm_node_base::app::Shared;

use super::{change, metadata, readiness, screen_setting, unsafe_starts};
use crate::admission::Admitted;
use crate::{Failure, Intent, Result, replication, usb};

/// Changes the settings of a VM.
pub async fn update(app: &Shared, intent: &Intent, name: &str, body: &PatchVm) -> Result<Admitted> {
    if *body == PatchVm::default() {
        return Err(Failure::new(Code::MissingField, "the request does not change any setting")
            .field("availability")
            .hint(
                "specify `availability`, `copies`, `disk_loss`, `restart_policy`, `start_order`, `start_delay_s`, \
                 `readiness`, `screen`, `add_usb`, `remove_usb`, `smbios`, `limits`, `any_node`, \
                 `description`, `tags`, `add_tags`, `remove_tags`, `metadata` or `protected`",
            ));
    }
    replication::check_copies(body.copies, body.availability)?;
    // A request that is refused only by apply would already have finished an upgrade.
    body.readiness.iter().filter(|it| **it != Readiness::default()).try_for_each(Readiness::validate)?;
    // No VM has a screen before the upgrade, and a request that changes nothing must not finish it.
    let is_supported =
        body.screen == Some(false) && intent.read(&app.raft).await?.state.supports(Feature::Screen);
    let has_screen = body.screen.filter(|is_on| *is_on || is_supported);
    body.smbios.iter().try_for_each(|identity| identity.checked().map(drop))?;
    body.limits.iter().try_for_each(|limits| limits.checked().map(drop))?;
    let is_needless = body.limits == Some(Default::default())
        && !intent.read(&app.raft).await?.state.supports(Feature::GuestLimits);
    let limits = body.limits.filter(|_| !is_needless);
    if !body.add_usb.is_empty() || !body.remove_usb.is_empty() {
        let current = intent.read(&app.raft).await?;
        for (field, names) in [("add_usb", &body.add_usb), ("remove_usb", &body.remove_usb)] {
            usb::check_names(&current.state, &intent.project, field, names)?;
        }
    }
    if body.copies == Some(COPIES) {
        let current = intent.read(&app.raft).await?;
        let vm = intent.project.find_vm(&current.state, name).ok();
        if let Some(vm) = vm.filter(|vm| !vm.spec.policies.is_replicated) {
            Box::pin(crate::trash::second_copy::check(app, &current.state, vm)).await?;
        }
    }
    let expected = intent.expected;
    let mut admitted = change(app, intent, name, &|vm| {
        Command::SetVmPolicies(command::SetVmPolicies {
            vm,
            availability: body.availability,
            disk_loss: body.disk_loss,
            restart_policy: body.restart_policy,
            start_order: body.start_order,
            start_delay_s: body.start_delay_s,
            readiness: body.readiness.clone().map(Box::new),
            has_screen,
            add_usb: body.add_usb.iter().cloned().collect(),
            remove_usb: body.remove_usb.iter().cloned().collect(),
            smbios: body.smbios.clone().map(Box::new),
            limits: limits.map(Box::new),
            is_replicated: body.copies.map(|copies| copies == COPIES),
            admitted: None,
            any_node: body.any_node,
            metadata: metadata::to_change(body),
            expected,
        })
    })
    .await?;
    if body.protected.is_some() || body.disk_loss.is_some() {
        let warning = metadata::changed_vm(&admitted).and_then(metadata::protection_warning);
        admitted.warnings.extend(warning);
    }
    if body.disk_loss.is_some() {
        let warning = metadata::changed_vm(&admitted).and_then(replication::disk_loss_warning);
        admitted.warnings.extend(warning);
    }
    if body.readiness.is_some() {
        let state = &admitted.accepted.published.state;
        let warning = metadata::changed_vm(&admitted).and_then(|vm| readiness::warning(state, vm));
        admitted.warnings.extend(warning);
    }
    if body.screen.is_some() {
        let state = &admitted.accepted.published.state;
        let warnings = metadata::changed_vm(&admitted).map(|vm| screen_setting::warnings(state, vm));
        admitted.warnings.extend(warnings.into_iter().flatten());
    }
    let state = &admitted.accepted.published.state;
    let warnings = metadata::changed_vm(&admitted).map(|vm| {
        let name = qualified_name(&vm.project, &vm.name);
        let later = [body.smbios.as_ref().map(|_| "this SMBIOS identity"), limits.map(|_| "these limits")];
        let later = later.into_iter().flatten().filter(|_| vm.is_on()).map(|setting| {
            format!("VM `{name}` gets {setting} at its next start. Run `holm vm reboot {name}`")
        });
        usb::assignment_warnings(state, vm, &body.add_usb).into_iter().chain(later).collect::<Vec<_>>()
    });
    admitted.warnings.extend(warnings.into_iter().flatten());
    if body.copies.is_some() {
        let state = &admitted.accepted.published.state;
        let warning =
            metadata::changed_vm(&admitted).and_then(|vm| replication::plain_text_warning(state, vm));
        admitted.warnings.extend(warning);
    }
    Ok(admitted)
}

/// Takes a VM from a node that is down, and places it again unless it must await its restore.
pub async fn evacuate(app: &Shared, intent: &Intent, name: &str, body: &EvacuateVm) -> Result<Admitted> {
    intent.require(AccessRole::Operator)?;
    let confirm_node_off = body.confirm_node_off;
    let evacuation = |vm: VmId, expected: Option<Revision>| {
        Command::EvacuateVm(command::EvacuateVm { vm, confirm_node_off, admitted: None, expected })
    };
    let build = |state: &State| -> Result<Command> {
        Ok(evacuation(intent.project.find_vm(state, name)?.id, intent.expected))
    };
    // The revision of the stop keeps another request from starting the VM in between.
    let expected = Box::pin(unsafe_starts::stop_before_loss(app, intent, &build)).await?.or(intent.expected);
    change(app, intent, name, &|vm| evacuation(vm, expected)).await.map(super::lost::with_warnings)
}

/// Clears a task state that does not end.
pub async fn reset_state(app: &Shared, intent: &Intent, name: &str) -> Result<Admitted> {
    let expected = intent.expected;
    change(app, intent, name, &|vm| Command::ResetVmState(command::ResetVmState { vm, expected })).await
}
