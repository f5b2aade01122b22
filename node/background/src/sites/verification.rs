//! Waits until each changed VM runs, has all its copies, and passes its readiness check.

use std::collections::BTreeSet;
use std::time::Instant;

use holm_api::{Code, RebootVm};
use holm_model::State;
use holm_model::command::SiteReport;
use holm_model::replication::{ProtectionState, protection};
use holm_model::screen::{self, ScreenDevices};
use holm_model::site::Stage;
use holm_model::usb::{self, Attachment};
use holm_model::vm::{Vm, VmStatus, WantPower};
use holm_node_ops::proof::{held_off_by, is_meant_to_run};
use holm_node_ops::sites::evidence::has_run;
use holm_node_ops::sites::step::is_busy;
use holm_node_ops::vms::power;
use holm_node_ops::{Failure, Result};
use holm_site_file::Site;
use holm_wording::Worded;

use super::progress::{Application, BUSY_LIMIT, readiness_of};

enum Verdict {
    Works,
    Busy,
    /// This can take hours, so it has no time limit.
    Unprotected(String),
    NeedsRestart(String),
    Failed(String),
}

pub async fn verify(work: &mut Application<'_>, file: &Site) -> Result<()> {
    let (site, mut restarted, mut since) = (work.site, BTreeSet::new(), Instant::now());
    let requested_at = site.record(&work.state())?.application.requested_at;
    loop {
        let (state, mut verified, mut waiting) = (work.state(), Vec::new(), None);
        let names: Vec<String> = site.record(&state)?.unverified.iter().cloned().collect();
        for name in &names {
            let is_declared = site.record(&state)?.owned.contains_key(&format!("vms/{name}"));
            let Some(vm) = state.find_vm(site.project.name(), name).filter(|_| is_declared) else {
                verified.push(name.clone());
                continue;
            };
            let why = match verdict(&state, vm) {
                // The change may have repaired it.
                Verdict::Failed(_)
                    if vm.status == VmStatus::Error
                        && vm.fault.as_ref().is_some_and(|fault| fault.at < requested_at)
                        && restarted.insert(vm.id) =>
                {
                    Box::pin(power::start(&site.app, &work.order.intent(&site.project), name)).await?;
                    Some(format!("starting VM {name}"))
                }
                Verdict::Works => None,
                Verdict::Failed(why) => {
                    return Err(Failure::new(Code::WrongState, format!("VM {name} has failed: {why}")));
                }
                Verdict::Busy if held_off_by(&state, vm).is_some() => {
                    work.wait_until_released(vm.id).await?;
                    since = Instant::now();
                    Some(format!("waiting for VM {name}"))
                }
                Verdict::Busy if since.elapsed() > BUSY_LIMIT => {
                    return Err(Application::timed_out(&format!("VM {name} is still {}", vm.status)));
                }
                Verdict::Busy => Some(format!("waiting for VM {name}")),
                Verdict::Unprotected(why) => {
                    since = Instant::now();
                    Some(format!("waiting until VM {name} is protected: {why}"))
                }
                Verdict::NeedsRestart(_)
                    if (work.order.request.options.allow_restart || work.may_restart.contains(name))
                        && restarted.insert(vm.id) =>
                {
                    Box::pin(power::reboot(
                        &site.app,
                        &work.order.intent(&site.project),
                        name,
                        &RebootVm::default(),
                    ))
                    .await?;
                    Some(format!("restarting VM {name}"))
                }
                Verdict::NeedsRestart(why) => {
                    work.note(format!("VM {name} gets its change only at its next start: {why}"));
                    None
                }
            };
            match (why, readiness_of(file, name)) {
                (Some(why), _) => waiting = waiting.or(Some(why)),
                (None, Some(readiness)) if is_meant_to_run(&state, vm) => {
                    work.update(vm.id, None, Some(readiness)).await?;
                    since = Instant::now();
                }
                (None, Some(_)) if work.order.undo.is_none() && has_run(site.record(&state)?, vm) => {
                    let detail = format!("VM {name} has stopped before its readiness check");
                    let hint = format!("check `holm vm log {name}`, start the VM, and try again");
                    return Err(Failure::new(Code::WrongState, detail).hint(hint));
                }
                (None, Some(_)) => {
                    work.note(format!("VM {name} is off, so its readiness was not checked"));
                    verified.push(name.clone());
                }
                (None, None) => verified.push(name.clone()),
            }
        }
        if !verified.is_empty() {
            work.report(SiteReport::Verified(verified)).await?;
            since = Instant::now();
        }
        let Some(message) = waiting else {
            // A cell with a failed VM proves nothing to the later waves, even if this attempt had nothing to change.
            let owned = site.record(&state)?.owned.keys().filter(|_| work.order.is_from_top);
            let mut vms =
                owned.filter_map(|key| state.find_vm(site.project.name(), key.strip_prefix("vms/")?));
            return vms.find(|vm| vm.status == VmStatus::Error).map_or(Ok(()), |vm| {
                let failure = Failure::new(Code::WrongState, format!("VM {} is in ERROR", vm.name));
                Err(failure
                    .hint("repair it and resume the rollout, or leave the cell out with --skip-failed"))
            });
        };
        work.show(Stage::Applying, message).await?;
        site.next_state(&state).await;
    }
}

fn verdict(state: &State, vm: &Vm) -> Verdict {
    let obstacle = vm.pending.as_ref().and_then(|pending| pending.obstacle.as_ref());
    match (obstacle, protection(state, vm).filter(|_| vm.power.want == WantPower::On)) {
        _ if vm.status == VmStatus::Error => {
            Verdict::Failed(vm.fault.as_ref().map(|fault| fault.message.worded()).unwrap_or_default())
        }
        _ if is_busy(vm) => Verdict::Busy,
        (Some(obstacle), _) if obstacle.needs_restart() => Verdict::NeedsRestart(obstacle.message().worded()),
        (Some(obstacle), _) => Verdict::Failed(obstacle.message().worded()),
        (None, Some(it)) if it.state != ProtectionState::Protected => {
            let why = it.reason.as_ref().map(Worded::worded).unwrap_or_default();
            if it.state == ProtectionState::RestartNeeded {
                Verdict::NeedsRestart(why)
            } else {
                Verdict::Unprotected(why)
            }
        }
        (None, _) => usb_verdict(state, vm).unwrap_or_else(|| screen_verdict(vm)),
    }
}

/// A device that is missing is a problem of its own, and fails no step.
fn usb_verdict(state: &State, vm: &Vm) -> Option<Verdict> {
    usb::devices_of(state, vm).find_map(|device| match usb::attachment(state, vm, device)? {
        Attachment::Pending => Some(Verdict::Busy),
        Attachment::NeedsRestart => {
            Some(Verdict::NeedsRestart("a running guest cannot gain a USB controller".to_owned()))
        }
        _ => None,
    })
}

/// Compares the setting with that of the present run. A restart would not help on a node without screens.
fn screen_verdict(vm: &Vm) -> Verdict {
    match (screen::devices(vm), vm.spec.has_screen) {
        (None, _) if vm.is_on() && vm.status == VmStatus::Active => Verdict::Busy,
        (Some(ScreenDevices::Off), true) | (Some(ScreenDevices::Present { .. }), false) => {
            Verdict::NeedsRestart("a running guest cannot gain or lose a screen".to_owned())
        }
        _ => Verdict::Works,
    }
}
