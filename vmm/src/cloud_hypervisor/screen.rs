//! Reaches a guest's screen. Its state is kept by the shim, so it outlives this daemon.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::path::PathBuf;

use holm_model::VmId;

use super::CloudHypervisor;
use super::reconfigure::present_run;
use crate::hypervisor::{Error, ScreenStatus};
use crate::screen;
use crate::shim::CONTROL_SOCKET;
use crate::shim::client::Connection;
use crate::shim::protocol::{Iso, Op, Reply, Status};
use crate::usb::{UsbStatus, WantedDevice};
use crate::vm_files::io_error;
use crate::vm_state::Phase;

impl CloudHypervisor {
    pub(super) async fn status_of_screen(&self, vm: VmId) -> Result<Option<ScreenStatus>, Error> {
        if present_run(&self.dir(vm))?.is_none_or(|run| !run.start.extras.has_screen) {
            return Ok(None);
        }
        // The first line of a watch wakes neither the VMM nor the screen's process.
        Ok(self.call_if_running(vm, Op::Watch, None).await?.and_then(|status| status.screen))
    }

    pub(super) async fn status_of_usb(&self, vm: VmId) -> Result<Option<UsbStatus>, Error> {
        if present_run(&self.dir(vm))?
            .is_none_or(|run| !run.start.extras.has_screen && !run.needs_usb_controller())
        {
            return Ok(None);
        }
        Ok(self.call_if_running(vm, Op::Watch, None).await?.and_then(|status| status.usb))
    }

    pub(super) async fn change_usb(&self, vm: VmId, devices: Vec<WantedDevice>) -> Result<(), Error> {
        let (dir, op) = (self.dir(vm), Op::SetUsb { devices: devices.clone() });
        match self.call_if_running(vm, op, None).await?.and_then(|status| status.reply) {
            Some(Reply::Done(_)) => {
                let record =
                    move || dir.set_changed_usb(&devices).map_err(io_error("cannot write to", dir.path()));
                crate::task::spawn_blocking(record)
                    .await
                    .map_err(|error| Error::Unknown(error.to_string()))?
            }
            Some(Reply::Refused(why)) => Err(Error::Refused(why)),
            _ => Err(Error::Unknown("the VM's shim did not confirm its USB devices".to_owned())),
        }
    }

    /// The directory with the sockets of a screen.
    pub(super) async fn screen_dir(&self, vm: VmId) -> Result<PathBuf, Error> {
        self.call_screen(vm, Op::PingScreen, None).await.map(|_| self.run_dir(vm))
    }

    pub(super) async fn change_cd(&self, vm: VmId, drive: usize, path: Option<PathBuf>) -> Result<(), Error> {
        screen::check_drive(drive)?;
        let open = |path: PathBuf| {
            let opened = screen::open_iso(&path).map_err(io_error("cannot open the ISO", &path));
            opened.map(|(file, size_bytes)| (Iso { path: path.clone(), size_bytes }, file))
        };
        let opened = crate::task::spawn_blocking(move || path.map(open).transpose()).await;
        let (iso, file) = opened.map_err(|error| Error::Unknown(error.to_string()))??.unzip();
        let descriptor = file.as_ref().map(AsFd::as_fd);
        match self.call_screen(vm, Op::SetCd { drive, iso }, descriptor).await? {
            Some(Reply::Done(_)) => Ok(()),
            Some(Reply::Refused(why)) => Err(Error::Refused(why)),
            _ => Err(Error::Unknown("the VM's shim did not confirm the change of CD".to_owned())),
        }
    }

    async fn call_screen(
        &self,
        vm: VmId,
        op: Op,
        file: Option<BorrowedFd<'_>>,
    ) -> Result<Option<Reply>, Error> {
        match self.call_if_running(vm, op, file).await? {
            Some(status) => screen::require(status.screen.as_ref()).map(|()| status.reply),
            None if self.dir(vm).path().exists() => Err(screen::not_running()),
            None => Err(Error::NotHere),
        }
    }

    async fn call_if_running(
        &self,
        vm: VmId,
        op: Op,
        file: Option<BorrowedFd<'_>>,
    ) -> Result<Option<Status>, Error> {
        use io::ErrorKind::{ConnectionRefused, NotFound, TimedOut};
        let socket = self.run_dir(vm).join(CONTROL_SOCKET);
        let exchange = async { Connection::open_with(&socket, op, file).await?.next().await };
        match tokio::time::timeout(screen::PATIENCE, exchange).await.unwrap_or_else(|_| Err(TimedOut.into()))
        {
            Ok(Some(status)) => Ok((!matches!(status.phase, Phase::Ended(_))).then_some(status)),
            Ok(None) => Err(Error::Unknown("the VM's shim closed the connection. Try again".to_owned())),
            Err(error) if matches!(error.kind(), NotFound | ConnectionRefused) => Ok(None),
            Err(error) => Err(Error::Unknown(format!(
                "the VM's devices are not responding: {error}. See shim.log in the VM's directory"
            ))),
        }
    }
}
