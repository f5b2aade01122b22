//! Reaches the screen of a VM on this node. The driver decides, because this node's copy of the state may be outdated. The record
//! only explains a refusal.

use std::time::Duration;

use bytes::Bytes;
use holm_api::Code;
use holm_api::vm::ScreenStatus;
use holm_model::names::qualified_name;
use holm_model::version::Feature;
use holm_model::{Message, Reason, VmId, codes, screen};
use holm_node_base::app::{App, chain};
use holm_vmm::hypervisor;
use holm_vmm::screen::SCREENSHOT_MAX_BYTES;
use holm_vmm::task::may_block;
use holm_wording::Worded;
use tokio::net::UnixStream;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::timeout;

use super::location::{self, Place};
use crate::{Failure, Project, Result};

/// One permit for each byte of the screenshots that are being read or sent.
static SCREENSHOT_MEMORY: Semaphore = Semaphore::const_new(4 * SCREENSHOT_MAX_BYTES as usize);
const MEMORY_TIMEOUT: Duration = Duration::from_secs(5);

/// As [`location::place`], but never names a node that may lack the routes for screens.
pub async fn place(app: &App, project: &Project, name: &str) -> Result<Place> {
    let place = location::place(app, project, name).await?;
    let state = &app.raft.state().state;
    if state.supports(Feature::Screen) {
        return Ok(place);
    }
    let message = codes::vm_has_no_screen(&name_of(app, project.find_vm(state, name)?.id));
    Err(Failure::from(Reason::WrongState { message }).hint("screens need Holm 0.6.0 or later on every node"))
}

pub async fn connect(app: &App, vm: VmId) -> Result<UnixStream> {
    may_block(app.hypervisor.screen(vm)).await.map_err(|error| failure(app, vm, &error))
}

/// The driver limits the size of the file, and the time for reading it.
pub async fn screenshot(app: &App, vm: VmId) -> Result<Bytes> {
    let Ok(Ok(memory)) = timeout(MEMORY_TIMEOUT, SCREENSHOT_MEMORY.acquire_many(SCREENSHOT_MAX_BYTES)).await
    else {
        return Err(
            Failure::new(Code::Unavailable, "the node is busy with other screenshots").hint("try again")
        );
    };
    let png = may_block(app.hypervisor.screenshot(vm)).await.map_err(|error| failure(app, vm, &error))?;
    Ok(Bytes::from_owner(Screenshot::new(png, memory)))
}

/// Keeps only the permits for its own size, so that a few slow clients do not block the others.
struct Screenshot {
    png: Box<[u8]>,
    _memory: SemaphorePermit<'static>,
}

impl Screenshot {
    fn new(png: Vec<u8>, mut memory: SemaphorePermit<'static>) -> Self {
        Self { _memory: memory.split(png.len()).unwrap_or(memory), png: png.into() }
    }
}

impl AsRef<[u8]> for Screenshot {
    fn as_ref(&self) -> &[u8] {
        &self.png
    }
}

pub async fn status(app: &App, vm: VmId) -> Result<ScreenStatus> {
    Ok(match may_block(app.hypervisor.screen_status(vm)).await.map_err(|error| failure(app, vm, &error))? {
        Some(found) => described(&name_of(app, vm), &found),
        None => ScreenStatus { reason: Some(absence(app, vm).worded()), ..ScreenStatus::default() },
    })
}

fn described(name: &str, found: &hypervisor::ScreenStatus) -> ScreenStatus {
    let missing = found.missing.as_ref().map(|reason| codes::vm_runs_without_screen(&name, reason));
    let reason = missing.or_else(|| found.failure.as_ref().map(|cause| codes::screen_failed(&name, cause)));
    let lost = |devices: &str| {
        format!(
            "VM `{name}` lost its {devices} when the screen's process failed. Run `holm vm reboot {name}`"
        )
    };
    let reason = reason.map(|it| it.worded()).or_else(|| found.has_lost_display.then(|| lost("display")));
    let warning = if found.has_lost_usb {
        Some(lost("keyboard, mouse and CD drives"))
    } else {
        (!found.has_usb_driver).then(|| codes::screen_without_usb_driver(&name).worded())
    };
    let available = reason.is_none();
    let ejected =
        (1..).zip(&found.cds).filter(|(_, cd)| cd.as_ref().is_some_and(|cd| cd.is_ejected_by_guest));
    ScreenStatus {
        available,
        reason,
        has_usb_driver: found.has_usb_driver,
        warning: warning.filter(|_| available),
        ejected_by_guest: ejected.map(|(drive, _)| drive).collect(),
        restarts: found.restarts,
    }
}

fn failure(app: &App, vm: VmId, error: &hypervisor::Error) -> Failure {
    if matches!(error, hypervisor::Error::NotHere | hypervisor::Error::Refused(_)) {
        return Reason::WrongState { message: absence(app, vm) }.into();
    }
    let detail = format!("cannot reach the screen of VM `{}`: {}", name_of(app, vm), chain(error));
    Failure::new(Code::Unavailable, detail).hint("try again")
}

/// Why the driver has no screen. The record has no reason until the node has reported the start or the end of a run.
fn absence(app: &App, vm: VmId) -> Message {
    let known = app.raft.state().state.vms.get(&vm).and_then(screen::absence);
    known.unwrap_or_else(|| codes::screen_starting(&name_of(app, vm)))
}

fn name_of(app: &App, id: VmId) -> String {
    app.raft
        .state()
        .state
        .vms
        .get(&id)
        .map_or_else(|| id.to_string(), |vm| qualified_name(&vm.project, &vm.name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lost_devices_need_a_reboot_and_only_the_display_ends_the_picture() {
        for has_lost_display in [false, true] {
            let found =
                hypervisor::ScreenStatus { has_lost_display, has_lost_usb: true, ..Default::default() };
            let status = described("till", &found);
            assert_eq!(status.available, !has_lost_display);
            let text = status.reason.xor(status.warning).unwrap();
            assert!(text.contains("holm vm reboot till") && !text.contains("keeps trying"), "{text}");
        }
    }

    #[test]
    fn guest_is_blamed_only_while_its_screen_works() {
        let cd = hypervisor::Cd { path: "a.iso".into(), is_ejected_by_guest: true };
        let mut found = hypervisor::ScreenStatus { cds: [None, Some(cd)], ..Default::default() };
        let status = described("till", &found);
        assert_eq!((status.available, status.ejected_by_guest), (true, vec![2]));
        assert!(status.warning.unwrap().contains("no USB driver"));

        found.failure = Some("its process was killed".to_owned());
        let status = described("till", &found);
        assert_eq!((status.available, status.warning), (false, None));
        assert!(status.reason.unwrap().contains("its process was killed"));
    }

    #[test]
    fn screenshot_counts_until_its_last_byte_is_sent() {
        static MEMORY: Semaphore = Semaphore::const_new(10);
        let rest =
            Bytes::from_owner(Screenshot::new(vec![0; 3], MEMORY.try_acquire_many(8).unwrap())).slice(2..);
        assert_eq!(MEMORY.available_permits(), 7);
        drop(rest);
        assert_eq!(MEMORY.available_permits(), 10);
    }
}
