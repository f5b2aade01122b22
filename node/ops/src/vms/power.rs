//! Starts, stops, reboots, pauses and resumes VMs.

use holm_api::{Code, RebootVm, StopVm};
use holm_model::access::AccessRole;
use holm_model::version::Feature;
use holm_model::vm::{DEFAULT_STOP_TIMEOUT_S, StopMode, Vm, WantPower};
use holm_model::{Command, State, command, limits, lost_disks};
use holm_node_base::app::Shared;

use super::change_as;
use crate::admission::Admitted;
use crate::{Failure, Intent, READ_TIMEOUT, Result};

/// Starts a VM that is off, or schedules a VM again that found no node.
pub async fn start(app: &Shared, intent: &Intent, name: &str) -> Result<Admitted> {
    if intent.caller.role == AccessRole::Support {
        let published = app.raft.read(READ_TIMEOUT).await?;
        let (state, vm) = (&published.state, intent.project.find_vm(&published.state, name)?);
        if lost_disks::describe(state, vm).is_some() && lost_disks::stays_empty(state, vm) {
            intent
                .caller
                .require(AccessRole::Operator, "a start that replaces a lost disk with a new one")?;
        }
    }
    let stop = StopMode::Graceful { timeout_s: DEFAULT_STOP_TIMEOUT_S };
    set_power(app, intent, name, WantPower::On, false, stop)
        .await
        .map(super::lost::with_warnings)
        .map(with_screen_warning)
}

pub async fn stop(app: &Shared, intent: &Intent, name: &str, body: &StopVm) -> Result<Admitted> {
    let stop = stop_mode("a forced stop", body.force, body.timeout_s, usual_timeout_s(app, intent, name))?;
    refuse_stop_before_upgrade(&app.raft.state().state, intent, name)?;
    set_power(app, intent, name, WantPower::Off, false, stop).await
}

pub async fn reboot(app: &Shared, intent: &Intent, name: &str, body: &RebootVm) -> Result<Admitted> {
    let stop = stop_mode("a hard reboot", body.hard, body.timeout_s, usual_timeout_s(app, intent, name))?;
    set_power(app, intent, name, WantPower::On, true, stop).await.map(with_screen_warning)
}

fn with_screen_warning(mut admitted: Admitted) -> Admitted {
    let state = &admitted.accepted.published.state;
    let warning =
        super::metadata::changed_vm(&admitted).and_then(|vm| super::screen_setting::node_warning(state, vm));
    admitted.warnings.extend(warning);
    admitted
}

/// Pauses the guest of a running VM, or resumes it.
pub async fn set_paused(app: &Shared, intent: &Intent, name: &str, paused: bool) -> Result<Admitted> {
    let expected = intent.expected;
    let command = |vm| Command::SetVmPaused(command::SetVmPaused { vm, paused, expected });
    change_as(AccessRole::Support, app, intent, name, &command).await
}

/// Before cluster version 7, a stop cannot cancel the start that follows a drain or a cold migration.
fn refuse_stop_before_upgrade(state: &State, intent: &Intent, name: &str) -> Result<()> {
    let is_held = |vm: &&Vm| vm.recovery.stopped_for.is_some() || state.migration_of(vm).is_some();
    match intent.project.find_vm(state, name).ok().filter(is_held) {
        Some(vm)
            if !state.supports(Feature::CancelledStarts)
                && state.starts_again(vm)
                && vm.task_state.is_none() =>
        {
            let detail = format!("VM `{}` is off only until its migration or its node's drain ends", vm.name);
            Err(Failure::new(Code::WrongState, detail)
                .hint("stop it after that, or run `holm cluster upgrade` first"))
        }
        _ => Ok(()),
    }
}

/// The time that the guest gets to shut down if the request names none.
pub(super) fn usual_timeout_s(app: &Shared, intent: &Intent, name: &str) -> u32 {
    let state = &app.raft.state().state;
    intent
        .project
        .find_vm(state, name)
        .map_or(DEFAULT_STOP_TIMEOUT_S, |vm| holm_model::guests::stop_timeout_s(state, vm))
}

/// `immediate` names the variant of the action that does not wait for the guest.
pub(super) fn stop_mode(
    immediate: &str,
    is_immediate: bool,
    timeout_s: Option<u32>,
    usual_s: u32,
) -> Result<StopMode> {
    match (is_immediate, timeout_s) {
        (true, Some(_)) => Err(Failure::invalid("timeout_s", format!("cannot be combined with {immediate}"))),
        (true, None) => Ok(StopMode::Force),
        (false, timeout_s) => {
            let hint = format!("use {immediate} to power the VM off immediately");
            check_stop_timeout(timeout_s).map_err(|failure| failure.hint(hint))?;
            Ok(StopMode::Graceful { timeout_s: timeout_s.unwrap_or(usual_s) })
        }
    }
}

/// Checks the time that a guest gets to shut down.
pub fn check_stop_timeout(timeout_s: Option<u32>) -> Result<()> {
    let most = limits::STOP_TIMEOUT_S_MAX;
    match timeout_s {
        Some(timeout_s) if timeout_s == 0 || timeout_s > most => {
            let [most, given] = [most, timeout_s].map(|it| holm_wording::amount("timeout_s", it.into()));
            Err(Failure::invalid("timeout_s", format!("must be between 1 second and {most}, not {given}")))
        }
        _ => Ok(()),
    }
}

async fn set_power(
    app: &Shared,
    intent: &Intent,
    name: &str,
    want: WantPower,
    reboot: bool,
    stop: StopMode,
) -> Result<Admitted> {
    let expected = intent.expected;
    let command =
        |vm| Command::SetVmPower(command::SetVmPower { vm, want, reboot, stop, admitted: None, expected });
    change_as(AccessRole::Support, app, intent, name, &command).await
}
