//! The shim: one small process for each running VM. It parents the Cloud Hypervisor process, drives its
//! start from `spec.json`, holds the guest's console, tells the daemon the state of the VM and writes down how the run
//! ended. It outlives the daemon, and its VMM never outlives it.
//!
//! One thread and one `poll` loop: nothing in it waits for anything but that poll, so a stuck API, console
//! reader, disk or daemon holds up nothing. The daemon may be killed and replaced at any moment.

mod agent;
mod agent_call;
mod arming;
mod begin;
mod bounded_queue;
pub(crate) mod cgroup;
pub mod client;
mod console;
mod console_input;
mod control;
mod ending;
mod forward;
mod freeze;
pub(crate) mod gate;
mod lease_guard;
mod log_writer;
mod migration;
mod pause;
pub(crate) mod pause_state;
mod poll;
pub mod protocol;
mod reset_counter;
mod run;
mod screen;
pub mod setup;
mod step_down;
mod surroundings;
pub(crate) mod vmm_log;

use std::ffi::OsString;
use std::fs::File;
use std::io::{Read, Write};
use std::os::unix::fs::DirBuilderExt;
use std::os::unix::net::UnixListener;
use std::path::Path;

use self::cgroup::{Fork, Group};
use self::gate::Gate;
use self::setup::Args;
use crate::durable;
use crate::vm_dir::{SharedLock, VmDir};
use crate::vmm_process::config::RunSpec;
use crate::{host, last_run, volume};

pub use setup::missing_protection;

/// Names of the sockets in a VM's run directory.
pub const CONTROL_SOCKET: &str = "shim.sock";
/// See [`CONTROL_SOCKET`].
pub const CONSOLE_SOCKET: &str = "console.sock";
/// See [`CONTROL_SOCKET`].
pub const API_SOCKET: &str = "api.sock";

/// An empty file in a VM's run directory. The daemon creates it before it kills the VMM, so that the exit is not a failure.
pub const KILL_MARK: &str = "killed";

/// The shim's message over the pipe once the run has begun.
const READY: &[u8] = b"ready";

/// Exit status of a shim whose lease does not live.
pub const EXIT_NO_LEASE: i32 = 3;
/// Exit status of a shim that found another shim at work on its VM: observe the VM to learn its state.
pub const EXIT_BUSY: i32 = 4;
/// Exit status of a shim whose VM needs something that is not there now.
pub const EXIT_NOT_YET: i32 = 5;
/// First byte of the forked process's message for the refusal of [`EXIT_NO_LEASE`].
const TAG_NO_LEASE: u8 = 1;
/// First byte of its message for any other refusal.
const TAG_OTHER: u8 = 2;

/// Why a shim did not start. Shown to the operator by the daemon.
enum Refusal {
    NoLease(String),
    Busy(String),
    NotYet(String),
    Other(String),
}

impl From<String> for Refusal {
    fn from(why: String) -> Self {
        Self::Other(why)
    }
}

impl Refusal {
    /// The tag that precedes the message on the pipe, and the message.
    fn encode(&self) -> (u8, &str) {
        match self {
            Refusal::NoLease(why) => (TAG_NO_LEASE, why),
            Refusal::Busy(why) | Refusal::NotYet(why) | Refusal::Other(why) => (TAG_OTHER, why),
        }
    }

    fn decode(tag: u8, message: &[u8]) -> Self {
        let why = String::from_utf8_lossy(message).into_owned();
        if tag == TAG_NO_LEASE { Refusal::NoLease(why) } else { Refusal::Other(why) }
    }
}

/// Everything a shim holds before it forks.
struct ShimResources {
    dir: VmDir,
    spec: RunSpec,
    lock: SharedLock,
    api: UnixListener,
    control: UnixListener,
    console: UnixListener,
    run_dir: std::path::PathBuf,
    gate: Option<Gate>,
}

/// The program `holmd-shim`. A shim starts its own program again as the process of a screen.
pub fn program(words: Vec<OsString>) -> std::process::ExitCode {
    match words.split_first() {
        Some((mode, rest)) if mode == crate::screen::MODE => crate::screen::main(rest),
        _ => main(words),
    }
}

/// Starts the shim for one run of one VM; `args` are those after the subcommand. The process that calls
/// this ends with 0 once the VMM was forked, else with the reason on standard error and one of the `EXIT_`s or
/// 1; the shim itself lives on as another process. Must be called while this process has one thread.
pub fn main(args: impl IntoIterator<Item = OsString>) -> ! {
    setup::close_inherited();
    let outcome = Args::parse(args).map_err(Refusal::from).and_then(prepare).and_then(fork);
    let (why, status) = match outcome {
        Ok(()) => std::process::exit(0),
        Err(Refusal::NoLease(why)) => (why, EXIT_NO_LEASE),
        Err(Refusal::Busy(why)) => (why, EXIT_BUSY),
        Err(Refusal::NotYet(why)) => (why, EXIT_NOT_YET),
        Err(Refusal::Other(why)) => (why, 1),
    };
    let _ = writeln!(std::io::stderr(), "{why}");
    std::process::exit(status)
}

/// Takes the VM's lock, checks that this run may begin, and binds the sockets.
fn prepare(args: Args) -> Result<ShimResources, Refusal> {
    let gate = args.is_gated.then(Gate::on_stdin).transpose()?;
    gate.iter().try_for_each(Gate::pass)?;
    let dir = VmDir::at(args.dir);
    let unreadable = |e: std::io::Error| format!("cannot use {}: {e}", dir.path().display());
    let lock = dir
        .lock()
        .map_err(unreadable)?
        .ok_or_else(|| Refusal::Busy("a shim or VMM is already running for this VM".to_owned()))?
        .share();
    let spec: RunSpec = durable::read_json(&dir.file("spec.json"))
        .map_err(unreadable)?
        .ok_or_else(|| format!("{} has no spec.json", dir.path().display()))?;
    let boot = host::boot_id().map_err(|e| format!("cannot read this host's boot id: {e}"))?;
    let mark = dir.epoch().map_err(unreadable)?.filter(|mark| mark.epoch == spec.start.epoch);
    let Some(mark) = mark else {
        return Err(format!(
            "epoch {} does not match the epoch in {}",
            spec.start.epoch,
            dir.path().display()
        )
        .into());
    };
    // A daemon that started after the order saw nothing of this run, and may have told the cluster so (FENCING.md, rule
    // 12).
    if mark.bound && spec.start.lease.is_none() {
        return Err("this VM now needs a lease to run".to_owned().into());
    }
    // Checked again under the lock: the daemon may have changed its mind since it wrote the spec.
    last_run::may_begin(&dir, spec.start.epoch, spec.start.run, boot, spec.start.again)
        .map_err(unreadable)??;
    // The source keeps writing until the hand-over, so a receiver takes no reservation (FENCING.md, rule 21h).
    let mut volumes = spec.start.volumes.clone();
    volumes.iter_mut().for_each(|volume| volume.reserved &= spec.incoming.is_none());
    volume::prepare(&volumes, spec.start.epoch).map_err(|refused| {
        if refused.passing { Refusal::NotYet(refused.why) } else { Refusal::Other(refused.why) }
    })?;
    let run_dir = args.run_dir;
    std::fs::DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(&run_dir)
        .map_err(|e| format!("cannot create {}: {e}", run_dir.display()))?;
    let bind = |name: &str| bind(&run_dir.join(name));
    Ok(ShimResources {
        spec,
        lock,
        api: bind(API_SOCKET)?,
        control: bind(CONTROL_SOCKET)?,
        console: bind(CONSOLE_SOCKET)?,
        dir,
        run_dir,
        gate,
    })
}

/// Binds a socket; a file at `path` is left over, since this process holds the VM's lock.
fn bind(path: &Path) -> Result<UnixListener, Refusal> {
    let _ = std::fs::remove_file(path);
    Ok(UnixListener::bind(path).map_err(|e| format!("cannot listen on {}: {e}", path.display()))?)
}

/// Forks the shim and waits for its message that the run has begun.
fn fork(prepared: ShimResources) -> Result<(), Refusal> {
    let (reader, writer) = std::io::pipe().map_err(|e| format!("cannot create a pipe: {e}"))?;
    let group = Group::make(&prepared.spec.start.vm.to_string());
    match cgroup::fork_into(group) {
        Err(e) => Err(format!("cannot fork the shim: {e}").into()),
        Ok(Fork::Parent) => {
            drop(writer);
            drop(prepared);
            await_ready(File::from(std::os::fd::OwnedFd::from(reader)))
        }
        Ok(Fork::Child(group)) => {
            drop(reader);
            let mut writer = File::from(std::os::fd::OwnedFd::from(writer));
            match run::Run::begin(prepared, group) {
                Ok(run) => {
                    // If the daemon was killed meanwhile, no process reads the pipe; the run goes on.
                    let _ = writer.write_all(READY);
                    drop(writer);
                    run.serve()
                }
                Err(refusal) => {
                    let (tag, message) = refusal.encode();
                    setup::note(message);
                    let _ = writer.write_all(&[&[tag], message.as_bytes()].concat());
                }
            }
            std::process::exit(0)
        }
    }
}

fn await_ready(mut reader: File) -> Result<(), Refusal> {
    let mut said = Vec::new();
    reader.read_to_end(&mut said).map_err(|e| format!("cannot read from the shim: {e}"))?;
    match said.as_slice() {
        READY => Ok(()),
        [] => Err("the shim exited during its start. See shim.log in the VM's directory".to_owned().into()),
        [tag, message @ ..] => Err(Refusal::decode(*tag, message)),
    }
}
