//! Starts the threads, in a process of their own or within the caller's.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::process::ExitCode;
use std::sync::{Arc, OnceLock, mpsc};
use std::thread;

use super::control::Control;
use super::devices::Devices;
use super::display_link::DisplayLink;
use super::framebuffer::Framebuffer;
use super::hang_timer::HangTimer;
use super::resources::Resources;
use super::{confinement, descriptors, display_server, main_loop, media, sockets, usb_server, viewers};
use crate::xhci::{DRIVES, SOCKETS};

/// Stacks count towards the memory limit.
const STACK_BYTES: usize = 1 << 20;
const SOCKET_STACK_BYTES: usize = 256 << 10;

/// The body of the process. Its standard input must be the descriptor from [`Resources::prepare`].
///
/// It opens no file, so the caller can first change the user and enter an empty root directory.
pub fn main() -> ExitCode {
    let input = io::stdin();
    let served = confinement::limit_process()
        .and_then(|()| start(input.as_fd(), HangTimer::new, confinement::filter_system_calls))
        .and_then(|shared| main_loop::serve(input.as_fd(), &shared.devices));
    if let Err(error) = served {
        eprintln!("The screen process failed: {error}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

impl Resources {
    /// Serves a simulated VM without any confinement. Dropping the result shuts the listeners down permanently.
    pub fn serve_in_threads(&self) -> io::Result<Control> {
        let (control, socket) = self.prepare()?;
        let shared = start(socket.as_fd(), || Ok(HangTimer::default()), || Ok(()))?;
        spawn(&shared, "screen", move |Shared { resources, devices, .. }| {
            let result = main_loop::serve(socket.as_fd(), devices);
            resources.listeners().into_iter().for_each(descriptors::shut_down);
            resources.disconnect_display();
            result
        })?;
        Ok(control)
    }
}

struct Shared {
    resources: Resources,
    framebuffer: Framebuffer,
    devices: Devices,
    may_work: OnceLock<bool>,
}

type NewTimer = fn() -> io::Result<HangTimer>;

fn start(control: BorrowedFd, timer: NewTimer, confine: fn() -> io::Result<()>) -> io::Result<Arc<Shared>> {
    let resources = Resources::receive(control).map_err(|error| {
        io::Error::other(format!("cannot receive the sockets from the VM's shim: {error}"))
    })?;
    let (framebuffer, devices) =
        (Framebuffer::new(&resources)?, Devices::new(timer()?, resources.has_screen)?);
    let shared = Arc::new(Shared { resources, framebuffer, devices, may_work: OnceLock::new() });
    let result = spawn_all(&shared, timer()?).and_then(|()| confine());
    shared.may_work.get_or_init(|| result.is_ok());
    result.map(|()| shared)
}

fn spawn_all(shared: &Arc<Shared>, display_timer: HangTimer) -> io::Result<()> {
    for _ in 0..usb_server::THREADS {
        let listener = shared.resources.usb.try_clone()?;
        spawn(shared, "usb", |it| usb_server::serve(listener.into(), &it.devices))?;
    }
    for socket in 0..SOCKETS {
        spawn_with(shared, "host-device", SOCKET_STACK_BYTES, move |it| sockets::serve(&it.devices, socket))?;
    }
    if !shared.resources.has_screen {
        return Ok(());
    }
    let (link, listener) = DisplayLink::new(&shared.resources, display_timer)?;
    spawn(shared, "display-link", move |it| link.serve(&it.resources))?;
    spawn(shared, "display", |it| display_server::serve(listener, &it.resources))?;
    for drive in 0..DRIVES {
        spawn(shared, "cd", move |it| media::serve(&it.devices, drive))?;
    }
    for _ in 0..viewers::SCREENSHOT_THREADS {
        spawn(shared, "screenshot", |it| {
            viewers::serve_screenshots(&it.resources.screenshots, &it.framebuffer)
        })?;
    }
    spawn(shared, "viewers", |it| viewers::serve(&it.resources.viewers, &it.framebuffer, &it.devices))
}

fn spawn(
    shared: &Arc<Shared>,
    name: &'static str,
    work: impl FnOnce(&Shared) -> io::Result<()> + Send + 'static,
) -> io::Result<()> {
    spawn_with(shared, name, STACK_BYTES, work)
}

/// Returns when the thread has made the system calls of its start, which the filter forbids. Its end stops all others.
fn spawn_with(
    shared: &Arc<Shared>,
    name: &'static str,
    stack_bytes: usize,
    work: impl FnOnce(&Shared) -> io::Result<()> + Send + 'static,
) -> io::Result<()> {
    let (shared, (started, has_started)) = (Arc::clone(shared), mpsc::channel());
    // One type for all threads avoids copies of the generic code that starts them.
    let body: Box<dyn FnOnce() + Send> = Box::new(move || {
        if started.send(()).is_ok() && *shared.may_work.wait() {
            let reason = work(&shared).map_or_else(|error| error.to_string(), |()| "ended".to_owned());
            shared.devices.stop(format!("thread {name}: {reason}"));
        }
    });
    thread::Builder::new().name(name.to_owned()).stack_size(stack_bytes).spawn(body)?;
    has_started.recv().map_err(io::Error::other)
}
