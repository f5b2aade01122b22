//! The sockets of viewers and screenshots. One thread serves all viewers in turns, and never waits for a single one.

use std::io;
use std::os::fd::AsFd;
use std::os::unix::net::{UnixListener, UnixStream};
use std::time::Duration;

use nix::poll::{PollFd, PollFlags};
use nix::sys::socket::MsgFlags;

use super::backlog::Backlog;
use super::descriptors::{self, if_ready};
use super::devices::Devices;
use super::framebuffer::Framebuffer;
use super::wait;
use crate::display::Source;
use crate::rfb::{Held, Session};
use crate::screenshot;
use crate::usb::Input;

pub const MAX_VIEWERS: usize = 8;
/// A second thread continues while a client does not read its screenshot.
pub const SCREENSHOT_THREADS: usize = 2;
const SCREENSHOT_STALL_LIMIT: Duration = Duration::from_secs(5);
/// The time for the handshake, and for accepting any part of an update.
const STALL_LIMIT: Duration = Duration::from_secs(60);
/// A viewer sends its version, its security type and the flag for sharing.
const HANDSHAKE_BYTES: usize = 14;
const READ_BYTES: usize = 1024;
/// Viewers that have left can still have inputs in the queue. Above this length, new viewers must wait.
const MAX_QUEUED_INPUTS: usize = MAX_VIEWERS * READ_BYTES;

pub fn serve_screenshots(listener: &UnixListener, framebuffer: &Framebuffer) -> io::Result<()> {
    loop {
        let (client, _) = listener.accept()?;
        client.set_write_timeout(Some(SCREENSHOT_STALL_LIMIT))?;
        // It fails only if the client has left or stalled.
        let _ = screenshot::png(framebuffer, Abortable(client));
    }
}

/// Ends at the first error. An encoder that is dropped would otherwise append a valid end to an incomplete picture.
struct Abortable(UnixStream);

impl io::Write for Abortable {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes).inspect_err(|_| descriptors::shut_down(&self.0))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

pub fn serve(listener: &UnixListener, framebuffer: &Framebuffer, devices: &Devices) -> io::Result<()> {
    let (mut viewers, mut held, mut backlog) = (Vec::<Viewer>::new(), Held::default(), Backlog::default());
    loop {
        devices.check_running()?;
        let mut inputs = Vec::new();
        for mut viewer in std::mem::take(&mut viewers) {
            if viewer.read(&mut held, &mut inputs).is_ok() {
                viewers.push(viewer);
            } else {
                viewer.session.leave(&mut held, &mut inputs);
            }
        }
        backlog.inputs.extend(inputs);
        let waits_until = backlog.deliver(devices.now(), |inputs| devices.deliver(inputs));
        let accepts = backlog.inputs.len() < MAX_QUEUED_INPUTS;
        if accepts && let Some((socket, _)) = if_ready(listener.accept())? {
            if viewers.len() < MAX_VIEWERS {
                viewers.push(Viewer::new(socket, devices.now()));
            } else {
                refuse(&socket);
            }
        }
        for viewer in &mut viewers {
            viewer.has_queued_inputs &= waits_until.is_some();
            viewer.write(framebuffer, devices.now());
        }
        let wake_at = viewers.iter().filter_map(Viewer::wake_at).chain(waits_until).min();
        let sockets =
            viewers.iter().filter_map(Viewer::interest).chain(accepts.then(|| wait::readable(listener)));
        devices.viewers.sleep(sockets.collect(), wake_at.map(|time| time.saturating_sub(devices.now())))?;
    }
}

/// In RFB, a reason follows an empty list of security types.
fn refuse(socket: &UnixStream) {
    let reason = format!("This screen already has {MAX_VIEWERS} viewers. Close one of them, and try again.");
    let message = [b"RFB 003.008\n\0", &(reason.len() as u32).to_be_bytes()[..], reason.as_bytes()].concat();
    // The connection ends in any case.
    let _ = descriptors::send(socket, &message, &[]);
}

struct Viewer {
    socket: UnixStream,
    session: Session,
    unsent: Vec<u8>,
    received_bytes: usize,
    progress_at: Duration,
    /// The viewer types faster than the guest reads, so its further messages wait in the socket.
    has_queued_inputs: bool,
    /// The socket is shut down. The keys that are still in it will reach the guest.
    is_closing: bool,
}

impl Viewer {
    fn new(socket: UnixStream, now: Duration) -> Self {
        Self {
            socket,
            session: Session::new(),
            unsent: Vec::new(),
            received_bytes: 0,
            progress_at: now,
            has_queued_inputs: false,
            is_closing: false,
        }
    }

    /// Fails if the viewer has left or has violated the protocol.
    fn read(&mut self, held: &mut Held, inputs: &mut Vec<Input>) -> io::Result<()> {
        if self.has_queued_inputs {
            return Ok(());
        }
        let (mut bytes, earlier) = ([0; READ_BYTES], inputs.len());
        match if_ready(descriptors::receive_bytes(&self.socket, &mut bytes, MsgFlags::MSG_DONTWAIT))? {
            None => {}
            Some(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
            Some(length) => {
                self.received_bytes += length;
                self.session.receive(&bytes[..length], held, inputs).map_err(io::Error::other)?;
                self.has_queued_inputs = inputs.len() > earlier;
            }
        }
        Ok(())
    }

    fn write(&mut self, source: &impl Source, now: Duration) {
        if !self.is_closing
            && (self.send(source, now).is_err() || self.deadline().is_some_and(|end| end <= now))
        {
            descriptors::shut_down(&self.socket);
            self.is_closing = true;
        }
    }

    /// Sends the current piece, and then prepares the next one.
    fn send(&mut self, source: &impl Source, now: Duration) -> io::Result<()> {
        if !self.unsent.is_empty() {
            let Some(length) = if_ready(descriptors::send(&self.socket, &self.unsent, &[]))? else {
                return Ok(());
            };
            self.unsent.drain(..length);
        }
        if self.has_greeted() {
            self.progress_at = now;
        }
        if self.unsent.is_empty() {
            self.session.output(source, now, &mut self.unsent).map_err(io::Error::other)?;
        }
        Ok(())
    }

    fn has_greeted(&self) -> bool {
        self.received_bytes >= HANDSHAKE_BYTES
    }

    fn deadline(&self) -> Option<Duration> {
        (!self.unsent.is_empty() || !self.has_greeted()).then_some(self.progress_at + STALL_LIMIT)
    }

    fn wake_at(&self) -> Option<Duration> {
        self.deadline().or(self.session.next_scan()).filter(|_| !self.is_closing)
    }

    fn interest(&self) -> Option<PollFd<'_>> {
        let mut flags = PollFlags::empty();
        flags.set(PollFlags::POLLIN, !self.has_queued_inputs);
        flags.set(PollFlags::POLLOUT, !self.unsent.is_empty() && !self.is_closing);
        (!flags.is_empty()).then(|| PollFd::new(self.socket.as_fd(), flags))
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;
    use crate::display::Mode;

    struct NoMode;

    impl Source for NoMode {
        fn mode(&self) -> Option<Mode> {
            None
        }

        fn read(&self, _: usize, _: &mut [u8]) {}
    }

    /// The second in which a viewer that sends these bytes and never reads is disconnected.
    fn disconnected_at(sent: &[u8]) -> Option<u64> {
        let (ours, mut theirs) = UnixStream::pair().unwrap();
        theirs.write_all(sent).unwrap();
        let mut viewer = Viewer::new(ours, Duration::ZERO);
        (0..200).find(|second| {
            (0..100).any(|_| {
                viewer.write(&NoMode, Duration::from_secs(*second));
                viewer.read(&mut Held::default(), &mut Vec::new()).is_err()
            })
        })
    }

    #[test]
    fn only_stuck_viewers_are_disconnected() {
        assert_eq!(disconnected_at(b"RFB"), Some(60));
        assert_eq!(disconnected_at(b"RFB 003.008\n\x01\x01\x03\0\0\0\0\0\x10\0\x10\0"), Some(60));
        assert_eq!(disconnected_at(b"RFB 003.008\n\x01\x01"), None);
    }
}
