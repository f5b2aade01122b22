//! The calls that change a running guest, made through its shim.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use holm_model::vm::Obstacle;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::v53::{Reminders, is_reminder};
use crate::confinement;
use crate::host::VmmUser;
use crate::hypervisor::{Error, Nic};
use crate::shim::client::{self, Connection};
use crate::shim::protocol::{Endpoint, ErrorKind, Op, Reply};
use crate::vm_dir::VmDir;
use crate::vm_files::io_error;
use crate::vmm_process::config::Net;
use crate::vmm_process::disks::Disk;
use crate::vmm_process::info::Info;

/// How long one call may take. Adding memory to a guest with a passed-through device touches every added page.
const CALL_PATIENCE: Duration = Duration::from_secs(20);
/// How long a guest has to release a device. Linux needs about a second.
const RELEASE_PATIENCE: Duration = Duration::from_secs(10);
/// How long a guest has to react to a reminder.
const REMINDER_PATIENCE: Duration = Duration::from_secs(3);
const DEAD_SCREEN_DEVICE: &str =
    "memory cannot be added while the screen recovers from a failure. If this lasts, reboot the VM";

/// Why a change was not made.
pub enum Setback {
    /// The change is not possible in this run.
    Obstacle(Obstacle),
    /// The change may succeed when it is repeated.
    Error(Error),
}

impl From<Obstacle> for Setback {
    fn from(obstacle: Obstacle) -> Self {
        Self::Obstacle(obstacle)
    }
}

impl From<Error> for Setback {
    fn from(error: Error) -> Self {
        Self::Error(error)
    }
}

/// A running guest.
pub struct Guest {
    shim_socket: PathBuf,
    pub(super) reminders: Reminders,
    pub(super) user: Option<VmmUser>,
}

impl Guest {
    pub fn new(shim_socket: PathBuf, dir: &VmDir, user: Option<VmmUser>) -> Self {
        Self { shim_socket, reminders: Reminders::of(dir), user }
    }

    pub async fn info(&self) -> Result<Info, Setback> {
        let body = self.call(Endpoint::Info, String::new()).await?;
        Ok(Info::parse(&body).ok_or_else(not_running)?)
    }

    pub async fn set_vcpus(&self, vcpus: u32) -> Result<(), Setback> {
        self.change(Endpoint::Resize, json!({"desired_vcpus": vcpus})).await
    }

    pub async fn set_memory(&self, memory_mib: u64) -> Result<(), Setback> {
        match self.change(Endpoint::Resize, json!({"desired_ram": memory_mib << 20})).await {
            // The size was checked, so the eight memory slots are used up. `vm.info` does not count them.
            Err(Setback::Obstacle(Obstacle::Failed { .. })) => Err(Obstacle::NoHeadroom.into()),
            outcome => outcome,
        }
    }

    /// Grows the disk in `file` to at least `size_gib`, and notifies the guest of its size.
    pub async fn grow_disk(&self, id: &str, file: &Path, size_gib: u64) -> Result<(), Setback> {
        // Cloud Hypervisor would truncate a file that is already larger.
        let file_bytes = file.metadata().map_err(io_error("cannot read the size of", file))?.len();
        let bytes = file_bytes.max(size_gib << 30).next_multiple_of(512);
        self.resize_disk(id, bytes).await
    }

    /// Notifies the guest of the size of a disk. Cloud Hypervisor resizes a file, and requires that a device has this size.
    pub async fn resize_disk(&self, id: &str, bytes: u64) -> Result<(), Setback> {
        self.change(Endpoint::ResizeDisk, json!({"id": id, "desired_size": bytes})).await
    }

    pub async fn add_disk(&self, disk: &Disk) -> Result<(), Setback> {
        self.change(Endpoint::AddDisk, json!(disk)).await
    }

    pub async fn add_net(&self, nic: &Nic, net: &Net) -> Result<(), Setback> {
        confinement::give_tap(nic, self.user)
            .map_err(|error| Obstacle::Failed { reason: error.to_string() })?;
        self.change(Endpoint::AddNet, json!(net)).await
    }

    /// Asks the guest to release the devices `ids`, and returns its devices when it has done so or its time is over. A guest
    /// that was still booting has missed an earlier request, so the request is repeated.
    pub async fn remove_devices(&self, ids: &[String]) -> Result<Info, Setback> {
        // The shim sends a status for each removed device.
        let mut events = Connection::open(&self.shim_socket, Op::Watch).await.map_err(no_response)?;
        let before = self.info().await?;
        let (mut deadline, mut refused) = (Instant::now(), Vec::new());
        for id in ids.iter().filter(|id| before.devices.contains(id)) {
            let asked = self.remove_device(id).await;
            if !before.leaving_devices().contains(id) {
                asked?;
                self.reminders.set_kept(&[]);
                deadline = Instant::now() + RELEASE_PATIENCE;
            } else if asked.is_err() {
                refused.push(id);
            }
        }
        let has_reminded = self.remind(&before, &refused).await?;
        if has_reminded {
            deadline = deadline.max(Instant::now() + REMINDER_PATIENCE);
        }
        loop {
            let info = self.info().await?;
            if !info.devices.iter().any(|id| ids.contains(id) || is_reminder(id))
                || !matches!(tokio::time::timeout_at(deadline, events.next()).await, Ok(Ok(Some(_))))
            {
                if has_reminded && !info.devices.iter().any(|id| is_reminder(id)) {
                    refused.retain(|id| info.devices.contains(id));
                    self.reminders.set_kept(&refused);
                }
                return Ok(info);
            }
        }
    }

    pub(super) async fn remove_device(&self, id: &str) -> Result<(), Setback> {
        self.change(Endpoint::RemoveDevice, json!({"id": id})).await
    }

    async fn change(&self, endpoint: Endpoint, body: Value) -> Result<(), Setback> {
        self.call(endpoint, body.to_string()).await.map(drop)
    }

    async fn call(&self, endpoint: Endpoint, body: String) -> Result<String, Setback> {
        let op = Op::Forward { endpoint, body };
        let status = client::call(&self.shim_socket, op, CALL_PATIENCE).await.map_err(no_response)?;
        if status.error_kind() == Some(ErrorKind::NotUnderstood) {
            return Err(Obstacle::StartedByEarlierRelease.into());
        }
        let name = endpoint.name();
        match status.reply {
            Some(Reply::Done(body)) => Ok(body),
            Some(Reply::Refused(why)) => {
                Err(Obstacle::Failed { reason: format!("Cloud Hypervisor refused {name}: {why}") }.into())
            }
            Some(Reply::NotRunning) => Err(not_running().into()),
            Some(Reply::Busy) => Err(Error::NotYet(DEAD_SCREEN_DEVICE.to_owned()).into()),
            Some(Reply::Lost) | None => {
                Err(Error::Unknown(format!("Cloud Hypervisor did not respond to {name}")).into())
            }
        }
    }
}

fn not_running() -> Error {
    Error::NotYet("the guest is paused, starting or stopping".to_owned())
}

fn no_response(error: io::Error) -> Error {
    Error::Unknown(format!("the VM's shim is not responding: {error}"))
}
