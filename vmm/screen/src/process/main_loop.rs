//! Handles the supervisor's requests, reports the status, and runs the controller when its time is due.

use std::io;
use std::os::fd::{BorrowedFd, OwnedFd};
use std::time::Duration;

use nix::sys::socket::MsgFlags;

use super::control::{MAX_MESSAGE_BYTES, Request, Status};
use super::descriptors::{self, if_ready};
use super::devices::Devices;
use super::{media, wait};

/// The guest causes changes of the status, and must not keep the supervisor busy with them.
const REPORT_INTERVAL: Duration = Duration::from_millis(100);

/// Returns `Ok` when the supervisor has closed its end.
pub fn serve(control: BorrowedFd, devices: &Devices) -> io::Result<()> {
    use io::ErrorKind::{BrokenPipe, ConnectionReset};
    match exchange(control, devices) {
        Err(error) if matches!(error.kind(), BrokenPipe | ConnectionReset) => Ok(()),
        other => other,
    }
}

fn exchange(control: BorrowedFd, devices: &Devices) -> io::Result<()> {
    let (mut handled, mut reported, mut report_at) = (0, None::<Status>, Duration::ZERO);
    let mut bytes = [0; MAX_MESSAGE_BYTES];
    loop {
        devices.check_running()?;
        while let Some((length, mut files)) =
            if_ready(descriptors::receive(control, &mut bytes, MsgFlags::MSG_DONTWAIT))?
        {
            if length == 0 {
                return Ok(());
            }
            handle(&serde_json::from_slice(&bytes[..length])?, files.pop(), devices)?;
            handled += 1;
            report_at = Duration::ZERO;
        }
        let (status, run_at, now) = devices.with(|state, now| {
            if state.next_run().is_some_and(|due_at| due_at <= now) {
                state.run(now);
            }
            (state.status(handled), state.next_run(), now)
        });
        if reported != Some(status) && report_at <= now {
            report_at = now + REPORT_INTERVAL;
            if if_ready(descriptors::send(control, &serde_json::to_vec(&status)?, &[]))?.is_some() {
                reported = Some(status);
            }
        }
        let wake_at = run_at.into_iter().chain((reported != Some(status)).then_some(report_at)).min();
        let limit = wake_at.map(|time| time.saturating_sub(now));
        devices.main_loop.sleep(vec![wait::readable(&control)], limit)?;
    }
}

fn handle(request: &Request, file: Option<OwnedFd>, devices: &Devices) -> io::Result<()> {
    match *request {
        Request::Insert { drive, size_bytes } => {
            let file = file.ok_or_else(|| io::Error::other("the descriptor of the CD is missing"))?;
            media::change(devices, drive, Some((file.into(), size_bytes)));
        }
        Request::Eject { drive } => media::change(devices, drive, None),
        Request::Connect { socket } => {
            let cable = file.ok_or_else(|| io::Error::other("the descriptor of the cable is missing"))?;
            devices.with(|state, _| state.cables[socket].replace(cable.into()));
            devices.sockets[socket].wake();
        }
        Request::Ping => {}
    }
    Ok(())
}
