//! Stands in for Cloud Hypervisor in tests and benchmarks. It takes the same command line, serves the same API calls and
//! speaks the same migration protocol, but needs no KVM. Its version ends in `-stand-in`, so a node shows what it runs.
//!
//! As with the real VMM, a source resumes when its migration socket closes, a receiver blocks the API and stays paused
//! after `CompletePaused`, and a reboot or power-off during a migration ends the process.
//!
//! # The guest
//!
//! The guest is silent by default. It echoes its console, except that `r` reboots it and `q` powers it off. Options are
//! words of the form `stand-in.NAME=VALUE`, in the file `stand-in.conf` beside the program or in the kernel command line,
//! which takes precedence.
//!
//! | Option | Meaning | Default |
//! | --- | --- | --- |
//! | `witness` | Keep writing to the root disk, and report to this file. The VMM's user must be able to append to it. | |
//! | `hold` | With `1`, all disks of the boot stay open, even after their removal. | |
//! | `broadcast` | With `1`, each interface that was booted or attached here sends ARP requests that end with `stand-in PID`, at the `rate`. | |
//! | `ignore_errors` | With `1`, the guest survives a failed write. | |
//! | `rate` | Writes per second | 100 |
//! | `blocks` | The number of 4 KiB blocks that are overwritten in turn, in scattered order | 256 |
//! | `span_mib` | The part of the disk over which these blocks are spread | 1 |
//! | `append` | With `1`, block N is written to page N of the disk and never overwritten. | |
//! | `memory_kib` | The memory in use. The guest has as many zeros again. A receiver refuses `State` if a page differs. | 256 |
//! | `busy` | With `1`, the guest changes all its memory in every pass and never converges. | |
//! | `keep` | With `1`, the guest releases a removed device only by rebooting. | |
//! | `refuse`, `hang` | A receiver refuses, or never answers, `config` or `state`. Only in the file. | |
//!
//! Each block holds its number, counted from 1. The counter is part of the migrated state. The witness gets one JSON
//! object per line, with `time_ns` (`CLOCK_MONOTONIC`), `host`, `pid`, `since_ns`, `disk` (the path), `event` and `number`:
//!
//! | `event` | `number` | Also |
//! | --- | --- | --- |
//! | `write` | The block that has just been synced | |
//! | `pause` | The counter | |
//! | `resume` | The counter | `found`, the highest number on the disk, and `missing`, the blocks up to it that are outdated |
//! | `boot` | The counter, which continues from `found` | `found` and `missing` |

/// Writes a line to the log. Like the real VMM, the stand-in continues when the log's disk is full.
macro_rules! log {
    ($($argument:tt)*) => {{
        let _ = std::io::Write::write_fmt(&mut std::io::stderr(), format_args!("{}\n", format_args!($($argument)*)));
    }};
}

mod api;
mod blocks;
mod guest;
mod migration;
mod nic;
mod options;
mod vmm;

use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::{FromRawFd, RawFd};
use std::os::unix::net::UnixListener;

use nix::sys::termios::{SetArg, cfmakeraw, tcgetattr, tcsetattr};

use self::vmm::Vmm;

fn main() -> io::Result<()> {
    let args: Vec<String> = std::env::args().collect();
    if args.iter().any(|arg| arg == "--version") {
        println!("cloud-hypervisor v55.0.0-stand-in");
        return Ok(());
    }
    let (Some(api), Some(events)) = (descriptor(&args, "--api-socket"), descriptor(&args, "--event-monitor"))
    else {
        return Err(io::Error::other(
            "--api-socket fd=N and --event-monitor fd=N are needed: a shim starts this",
        ));
    };
    // SAFETY: the parent process opened the descriptors for this program, and nothing else here uses them.
    let (api, events) = unsafe { (UnixListener::from_raw_fd(api), File::from_raw_fd(events)) };
    let vmm: &'static Vmm = Box::leak(Box::new(Vmm::new(events)));
    std::thread::spawn(|| serve_console(vmm));
    for connection in api.incoming() {
        let connection = connection?;
        std::thread::spawn(move || api::serve(connection, vmm));
    }
    Ok(())
}

/// The number in `<name> fd=<number>`.
fn descriptor(args: &[String], name: &str) -> Option<RawFd> {
    let at = args.iter().position(|arg| arg == name)?;
    args.get(at + 1)?.strip_prefix("fd=")?.parse().ok()
}

fn serve_console(vmm: &Vmm) -> io::Result<()> {
    let mut settings = tcgetattr(io::stdin())?;
    cfmakeraw(&mut settings);
    tcsetattr(io::stdin(), SetArg::TCSANOW, &settings)?;
    for typed in io::stdin().lock().bytes() {
        match typed? {
            b'r' => vmm.reboot(),
            b'q' => vmm.power_off(),
            other => io::stdout().write_all(&[other]).and_then(|()| io::stdout().flush())?,
        }
    }
    Ok(())
}
