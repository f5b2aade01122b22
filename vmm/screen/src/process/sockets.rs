//! Serves the devices of the host. Each socket has its own thread, which calls the kernel outside the devices' lock.

use std::io;
use std::os::fd::{AsFd, OwnedFd};

use nix::poll::{PollFd, PollFlags};

use super::cable::{Cable, CableEvent};
use super::devices::Devices;
use super::usbfs::Usbfs;
use super::wait;

pub fn serve(devices: &Devices, socket: usize) -> io::Result<()> {
    let mut cable: Option<Cable> = None;
    loop {
        devices.check_running()?;
        if let Some(new) = devices.with(|state, _| state.cables[socket].take()) {
            cable = Some(new);
        }
        match cable.as_ref().map(|cable| (cable, cable.take_device())) {
            Some((cable, Ok(Some(device)))) => cable.report(attach(devices, socket, cable, device)?),
            Some((_, Err(_))) => cable = None,
            _ => devices.sockets[socket].sleep(cable.iter().map(wait::readable).collect(), None)?,
        }
    }
}

/// Returns when the device is closed again.
fn attach(devices: &Devices, socket: usize, cable: &Cable, device: OwnedFd) -> io::Result<CableEvent> {
    let (mut usbfs, speed) = match Usbfs::claim(device) {
        Ok(claimed) => claimed,
        Err(errno) => return Ok(CableEvent::Refused(errno as i32 as u8)),
    };
    let plug = |speed| {
        devices.with(|state, now| {
            state.controller.plug(socket, speed);
            state.run(now);
        })
    };
    plug(Some(speed));
    cable.report(CableEvent::Attached);
    let served = exchange(devices, socket, cable, &mut usbfs);
    plug(None);
    served.map(|()| CableEvent::Detached)
}

/// Returns when the device is gone, or its cable has ended or been replaced.
fn exchange(devices: &Devices, socket: usize, cable: &Cable, usbfs: &mut Usbfs) -> io::Result<()> {
    let mut completions = Vec::new();
    loop {
        devices.check_running()?;
        loop {
            match usbfs.reap() {
                Ok(Some(completion)) => completions.push(completion),
                Ok(None) => break,
                Err(_) => return Ok(()),
            }
        }
        let orders = devices.with(|state, now| {
            if !completions.is_empty() {
                let device = state.controller.passed_device(socket)?;
                completions.drain(..).for_each(|completion| device.complete(completion));
                state.run(now);
            }
            let device = state.controller.passed_device(socket).filter(|_| state.cables[socket].is_none())?;
            Some(device.take_orders())
        });
        let Some(orders) = orders else { return Ok(()) };
        completions.extend(orders.into_iter().filter_map(|order| usbfs.perform(order)));
        if completions.is_empty() {
            let events = vec![wait::readable(cable), PollFd::new(usbfs.as_fd(), PollFlags::POLLOUT)];
            devices.sockets[socket].sleep(events, None)?;
        }
        if cable.take_device().is_err() {
            return Ok(());
        }
    }
}
