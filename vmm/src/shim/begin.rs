//! The beginning of a run, in the process just forked: detach from the daemon, write the run down, fork the
//! log writer and the VMM, and send the VMM the first call. No guest runs before that call, so the shim may
//! wait for the disk until then; afterwards only the log writer does.
//!
//! A shim with a gate forks first, and writes the run down once the daemon lets it pass.

use std::os::fd::AsFd;
use std::os::unix::net::UnixListener;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use super::agent::Agent;
use super::console::{Console, VmmTerminal, set_nonblocking};
use super::control::Control;
use super::ending::{clean_up, exit_of, record_exit};
use super::lease_guard::LeaseGuard;
use super::log_writer::LogWriter;
use super::migration::Migration;
use super::pause_state::PauseState;
use super::reset_counter::ResetCounter;
use super::run::{LOCK_MEMORY_DELAY, Run};
use super::screen::Screen;
use super::setup::{self, note};
use super::surroundings;
use super::vmm_log::VmmLog;
use super::{API_SOCKET, CONSOLE_SOCKET, CONTROL_SOCKET, Refusal, ShimResources};
use crate::bounded_log::BoundedLog;
use crate::confinement::Jail;
use crate::durable::FORMAT;
use crate::guest_agent;
use crate::host::{self, ProcessId};
use crate::hypervisor::ExitCause;
use crate::lease::{ArmedRecord, Lease};
use crate::vm_dir::{SharedLock, ShimRecord, VmDir};
use crate::vm_state::Phase;
use crate::vmm_process::client::{Call, Client};
use crate::vmm_process::config::RunSpec;
use crate::vmm_process::events::Parser;
use crate::vmm_process::migration_stream::receive_call;
use crate::vmm_process::process::{Launch, Vmm};

impl Run {
    /// Writes the run down, forks the VMM and sends it the first call. Called in the forked child.
    pub(super) fn begin(prepared: ShimResources, cgroup: Result<PathBuf, String>) -> Result<Self, Refusal> {
        let ShimResources { dir, mut spec, lock, api, control, console, run_dir, gate } = prepared;
        setup::detach(&dir.file("shim.log")).map_err(|e| format!("the shim cannot detach: {e}"))?;
        let signals =
            setup::catch_signals().map_err(|e| format!("cannot create a signal descriptor: {e}"))?;
        setup::protect_from_oom_killer();
        let cgroup =
            cgroup.inspect_err(|why| note(&format!("{why}. This shim stays in the cgroup of holmd"))).ok();
        let mut record = ShimRecord {
            version: FORMAT,
            epoch: spec.start.epoch,
            run: spec.start.run,
            boot_id: host::boot_id().map_err(|e| format!("cannot read this host's boot id: {e}"))?,
            shim: process_id(std::process::id()),
            vmm: None,
            api_socket: run_dir.join(API_SOCKET),
            control_socket: run_dir.join(CONTROL_SOCKET),
            console_socket: run_dir.join(CONSOLE_SOCKET),
            cgroup,
            can_arm: true,
        };
        let mut lease = LeaseGuard::new().map_err(|e| format!("cannot create a timer: {e}"))?;
        let needed = spec.start.lease.clone();
        if let Some(needed) = &needed {
            // The lease is armed before `shim.json` is written, so the run has not begun yet.
            lease.arm(needed).map_err(|why| {
                clean_up(&run_dir, &record);
                Refusal::NoLease(why)
            })?;
        }
        dir.reserve_exit();
        // A run that was lost with its host may begin again under the same number.
        dir.clear_earlier_run().map_err(|e| format!("cannot remove the records of the earlier run: {e}"))?;
        if gate.is_none() {
            record_run(&dir, &record)?;
        }

        let mut screen = Screen::start(&mut spec, &run_dir);
        let listeners = Listeners { api, console };
        let prepared = surroundings::prepare(&dir, &spec, &run_dir).map_err(Refusal::Other);
        let launched = prepared
            .and_then(|jail| launch(&dir, &spec, jail, listeners, &lock, &mut lease))
            .and_then(|launched| {
                record.vmm = Some(process_id(launched.vmm.pid()));
                let recorded = match &gate {
                    Some(gate) => gate.pass().and_then(|()| record_run(&dir, &record)),
                    None => tell_of_vmm(&dir, &run_dir, &record, needed.as_ref()),
                };
                recorded.map_err(|why| {
                    // No guest runs in this VMM yet.
                    launched.vmm.signal(libc::SIGKILL);
                    Refusal::Other(why)
                })?;
                Ok(launched)
            });
        let LaunchedVmm { log_writer, vmm, console, events, vmm_log } = launched.inspect_err(|refusal| {
            screen.end();
            if gate.is_none() {
                record_exit(&dir, &exit_of(&record, refusal.as_exit()));
            }
            clean_up(&run_dir, &record);
        })?;
        let control = Control::new(control).map_err(|e| format!("cannot set up the control socket: {e}"))?;
        let now = Instant::now();
        let mut api = Client::new(record.api_socket.clone());
        let config = serde_json::to_string(&spec.vm_config).map_err(|e| e.to_string())?;
        let (phase, call, migration) = match &spec.incoming {
            Some(incoming) => (Phase::Receiving, receive_call(&incoming.socket), Migration::of_receiver(now)),
            None => (Phase::Starting, Call::Create(config), Migration::default()),
        };
        api.submit(call, now);
        Ok(Self {
            agent: Agent::new(guest_agent::socket(&run_dir)),
            host_stop_grace: Duration::from_secs(spec.start.stop_timeout_s().into()),
            dir,
            run_dir,
            record,
            lock,
            phase,
            vmm,
            lease,
            log_writer,
            api,
            events: Some(events),
            event_parser: Parser::default(),
            news_at_start: false,
            console,
            control,
            signals,
            vmm_log,
            resets: ResetCounter::default(),
            grace: Duration::ZERO,
            grace_until: None,
            press_at: None,
            kill_at: None,
            lost_at: None,
            last_word: None,
            pause: PauseState::default(),
            slow_pause_at: None,
            has_asked_for_device: false,
            migration,
            screen,
            replicated_vm: spec.start.is_replicated.then_some(spec.start.vm),
            step_down_at: None,
            lock_memory_at: needed.is_none().then(|| now + LOCK_MEMORY_DELAY),
        })
    }
}

impl Refusal {
    /// How a run that had begun ends by this refusal.
    fn as_exit(&self) -> ExitCause {
        match self {
            Refusal::NoLease(_) => ExitCause::LeaseEnded,
            Refusal::Busy(reason) | Refusal::NotYet(reason) | Refusal::Other(reason) => {
                ExitCause::Failed { reason: reason.clone() }
            }
        }
    }
}

struct Listeners {
    api: UnixListener,
    console: UnixListener,
}

struct LaunchedVmm {
    log_writer: LogWriter,
    vmm: Vmm,
    console: Console,
    events: std::io::PipeReader,
    vmm_log: VmmLog,
}

fn launch(
    dir: &VmDir,
    spec: &RunSpec,
    jail: Option<Jail>,
    listeners: Listeners,
    lock: &SharedLock,
    lease: &mut LeaseGuard,
) -> Result<LaunchedVmm, Refusal> {
    let failed = |e: std::io::Error| format!("cannot start Cloud Hypervisor: {e}");
    let (vmm_log, stderr) = VmmLog::create(dir.file("vmm.log")).map_err(failed)?;
    // The console log of an arriving guest is still being transferred, and its file may be replaced.
    let open_log = if spec.incoming.is_some() { BoundedLog::open_later } else { BoundedLog::open };
    let log_writer = LogWriter::fork(dir, open_log, lock).map_err(failed)?;
    let (console, VmmTerminal { input, output }) =
        Console::new(listeners.console, spec.needs_v53_workarounds()).map_err(failed)?;
    let (events, events_writer) = std::io::pipe().map_err(failed)?;
    set_nonblocking(&events).map_err(failed)?;
    if lease.armed().is_some() {
        // Reading the program from a disk that hangs must not come between the deadline and the kill.
        setup::lock_memory();
    }
    // The lease is checked again after the steps that take time: none follows before the fork (FENCING.md,
    // rule 11).
    if lease.has_ended() {
        return Err(Refusal::NoLease("the lease expired while the VM was starting".to_owned()));
    }
    let vmm = Vmm::launch(Launch {
        binary: &spec.vmm_binary,
        needs_v53_workarounds: spec.needs_v53_workarounds(),
        api: listeners.api.as_fd(),
        events: events_writer.as_fd(),
        lock: lock.as_fd(),
        terminal_in: input,
        terminal_out: output,
        stderr,
        jail,
        cpus: &spec.vmm_cpus,
    })
    .map_err(|error| failed(error) + &vmm_log.last_output())?;
    // The copies of `api` and `events_writer` end here; with them open, a dead VMM would look alive.
    Ok(LaunchedVmm { log_writer, vmm, console, events, vmm_log })
}

/// From here on the run counts as begun.
fn record_run(dir: &VmDir, record: &ShimRecord) -> Result<(), String> {
    dir.set_shim(record).map_err(|e| format!("cannot write shim.json: {e}"))
}

/// Records for daemon and watchdog which process the VMM is, and which lease it depends on.
fn tell_of_vmm(
    dir: &VmDir,
    run_dir: &std::path::Path,
    record: &ShimRecord,
    lease: Option<&Lease>,
) -> Result<(), String> {
    if let (Some(lease), Some(vmm)) = (lease, record.vmm) {
        let armed = ArmedRecord::new(record.boot_id, lease.clone(), record.shim, vmm);
        armed.write(run_dir).map_err(|e| format!("cannot write armed.json: {e}"))?;
    }
    if let Err(e) = dir.set_shim(record) {
        note(&format!("cannot record the VMM process in shim.json: {e}"));
    }
    Ok(())
}

fn process_id(pid: u32) -> ProcessId {
    ProcessId { pid, start_ticks: host::process_start_ticks(pid).unwrap_or(0) }
}
