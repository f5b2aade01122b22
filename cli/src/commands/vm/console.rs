//! `holm vm console`: connects this terminal with the guest, byte for byte, until Ctrl-], Ctrl-Q twice, or the VM's
//! end. The terminal's settings are always restored; with a pipe in its place nothing is changed, and the command ends
//! when the input has ended and the guest has stopped answering. A cut connection is an error.

use std::cell::Cell;
use std::io::{self, IsTerminal};
use std::os::fd::AsFd;
use std::time::{Duration, Instant};

use holm_api::header::CONSOLE_PROTOCOL;
use holm_api::{Vm, VmStatus};
use nix::sys::termios::{self, SetArg, Termios};
use tokio::io::AsyncReadExt;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{sleep, sleep_until, timeout};

use crate::args::vm::Target;
use crate::client::guest_stream::{Disconnect, FromGuest, ToGuest};
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output::{note, print_bytes};

/// Ctrl-], as in telnet and virsh. Keyboards with `]` on AltGr (German, French, Spanish) cannot type it.
const ESCAPE: u8 = 0x1d;
/// Ctrl-Q, which detaches when it is typed twice in a row. The first one goes to the guest, whose terminal takes it for
/// "resume output".
const QUIT: u8 = 0x11;
/// A guest that prints nothing for this long has finished its answer to input from a pipe.
const ANSWERED: Duration = Duration::from_secs(10);
/// A node passes input to the guest at least this fast. Until then, it waits in the buffers of the connection.
const INPUT_BYTES_PER_SECOND: f64 = 8192.0;
/// Time for a node to report that a VM has stopped, and the pause between two looks at the VM.
const STOP_REPORTED: Duration = Duration::from_secs(3);
const PAUSE: Duration = Duration::from_millis(200);

/// Why the console ended.
enum End {
    Detached,
    /// The node closed the console, normally because the VM stopped.
    Closed,
    Signal,
    Disconnect(Disconnect),
}

pub async fn run(cx: &Context, typed: &Target) -> Result<(), Error> {
    let target = path::of("vms", &typed.vm, "/console")?;
    let (mut from_guest, mut to_guest) = cx.client.upgrade(&target, CONSOLE_PROTOCOL).await?;
    let terminal = io::stdin().is_terminal();
    if terminal {
        note(&format!("connected to {}. To detach, press Ctrl-] once or Ctrl-Q twice", typed.vm));
    }
    let raw = RawTerminal::enter().map_err(Error::Output)?;
    let end = attach(&mut from_guest, &mut to_guest, terminal).await;
    drop(raw);
    let end = match end? {
        end @ (End::Closed | End::Disconnect(_)) if !from_guest.is_framed() => {
            match keeps_running(cx, &typed.vm).await {
                Some(true) => End::Disconnect(Disconnect::Closed),
                Some(false) => End::Closed,
                None => end,
            }
        }
        end => end,
    };
    let message = match end {
        End::Detached => "\ndetached",
        End::Closed => "\nthe console was closed by the node",
        End::Signal => "\ninterrupted",
        End::Disconnect(cut) => {
            if terminal {
                note("");
            }
            return Err(cut.into_error("the console", &typed.vm));
        }
    };
    if terminal {
        note(message);
    }
    Ok(())
}

/// Whether the VM is still running; none if the cluster does not answer. A node of an earlier release does not mark the end of a
/// console, so only the VM's status shows whether the connection was cut.
async fn keeps_running(cx: &Context, vm: &str) -> Option<bool> {
    let (target, begun) = (path::of("vms", vm, "").ok()?, Instant::now());
    while begun.elapsed() < STOP_REPORTED {
        let vm: Option<Vm> = timeout(STOP_REPORTED, cx.client.find(&target)).await.ok()?.ok()?;
        if vm.is_none_or(|vm| vm.status != VmStatus::Active || vm.task_state.is_some()) {
            return Some(false);
        }
        sleep(PAUSE).await;
    }
    Some(true)
}

async fn attach(from_guest: &mut FromGuest, to_guest: &mut ToGuest, terminal: bool) -> Result<End, Error> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut hangup = signal(SignalKind::hangup())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let heard = Cell::new(Instant::now());
    tokio::select! {
        end = show(from_guest, &heard) => end,
        // After a failed write, the remaining output shows whether the console ended or was cut.
        Ok(()) = send(to_guest, terminal, &heard) => Ok(End::Detached),
        _ = terminate.recv() => Ok(End::Signal),
        _ = hangup.recv() => Ok(End::Signal),
        _ = interrupt.recv() => Ok(End::Signal),
    }
}

/// Copies the guest's output to stdout.
async fn show(from_guest: &mut FromGuest, heard: &Cell<Instant>) -> Result<End, Error> {
    loop {
        match from_guest.next().await {
            Ok(Some(output)) => print_bytes(&output)?,
            Ok(None) => return Ok(End::Closed),
            Err(cut) => return Ok(End::Disconnect(cut)),
        }
        heard.set(Instant::now());
    }
}

/// Copies stdin to the guest until the user detaches. `echo q | holm vm console vm` shows the guest's answer; without any input
/// there is none to wait for.
async fn send(to_guest: &mut ToGuest, terminal: bool, heard: &Cell<Instant>) -> Result<(), Disconnect> {
    let mut stdin = tokio::io::stdin();
    let mut buffer = vec![0; 4096];
    let (mut last, mut sent, mut delivered_at) = (0, false, Instant::now());
    loop {
        let read = to_guest.keep_alive_during(stdin.read(&mut buffer)).await?.unwrap_or(0);
        let typed = &buffer[..read];
        if read == 0 {
            if terminal {
                return Ok(());
            }
            if !sent {
                note("standard input is empty. To print the guest's output, run `holm vm log NAME --follow`");
                return Ok(());
            }
            to_guest.keep_alive_during(sleep_until(delivered_at.into())).await?;
            heard.set(Instant::now());
            while heard.get().elapsed() < ANSWERED {
                to_guest.keep_alive_during(sleep_until((heard.get() + ANSWERED).into())).await?;
            }
            return Ok(());
        }
        sent = true;
        delivered_at =
            delivered_at.max(Instant::now()) + Duration::from_secs_f64(read as f64 / INPUT_BYTES_PER_SECOND);
        let escape = if terminal { escape_position(typed, &mut last) } else { None };
        to_guest.send(&typed[..escape.unwrap_or(read)]).await?;
        if escape.is_some() {
            return Ok(());
        }
    }
}

/// The position in `typed` at which the operator detaches; `last` is the byte before it.
fn escape_position(typed: &[u8], last: &mut u8) -> Option<usize> {
    typed.iter().position(|byte| {
        let before = std::mem::replace(last, *byte);
        *byte == ESCAPE || (*byte, before) == (QUIT, QUIT)
    })
}

/// Keeps the terminal in raw mode until dropped. Does nothing without a terminal.
struct RawTerminal(Option<Termios>);

impl RawTerminal {
    fn enter() -> io::Result<Self> {
        let stdin = io::stdin();
        if !stdin.is_terminal() {
            return Ok(Self(None));
        }
        let before = termios::tcgetattr(stdin.as_fd())?;
        let mut raw = before.clone();
        termios::cfmakeraw(&mut raw);
        termios::tcsetattr(stdin.as_fd(), SetArg::TCSANOW, &raw)?;
        Ok(Self(Some(before)))
    }
}

impl Drop for RawTerminal {
    fn drop(&mut self) {
        if let Some(before) = &self.0 {
            let _ = termios::tcsetattr(io::stdin().as_fd(), SetArg::TCSAFLUSH, before);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ctrl_bracket_or_ctrl_q_twice_detaches_the_console() {
        let mut last = 0;
        assert_eq!(escape_position(b"ls\x1dx", &mut last), Some(2));
        assert_eq!(escape_position(b"a\x11b\x11", &mut last), None, "once is the guest's");
        assert_eq!(escape_position(b"\x11", &mut last), Some(0), "the second may come later");
    }
}
