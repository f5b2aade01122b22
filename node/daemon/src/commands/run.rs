//! `holmd run`: reads the settings, starts the log and the runtimes, and runs the daemon.

use std::io::ErrorKind;
use std::net::ToSocketAddrs;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result};
use holm_model::lines::FaultKind;
use holm_node_base::config::{self, Config};
use holm_node_base::consensus::raft_thread::RaftThread;
use holm_node_base::diagnostics::log;
use holm_node_base::diagnostics::redact::{Redactor, settings};
use holm_node_base::host::fault;
use holm_node_base::notify::failure;
use holm_node_base::web::{EmbeddedFiles, Page};
use holm_raft::Timing;

use crate::address;
use crate::cli::Run;
use crate::line::Start;
use crate::line::files::{Dirs, ENDPOINT};
use crate::wiring::{End, LAST_ERROR, serve};

/// `holmd run`: runs until SIGTERM or SIGINT.
///
/// # Errors
/// When a needed part cannot be started; the message names it and the remedy.
pub fn run(mut args: Run, embedded: EmbeddedFiles) -> Result<()> {
    // Shims get these paths, and have another working directory.
    args.data_dir = std::path::absolute(&args.data_dir)?;
    args.run_dir = args.run_dir.map(std::path::absolute).transpose()?;
    let data_dir = args.data_dir.clone();
    let page = args.web_dir.take().map_or(Page::Embedded(embedded), Page::Folder);
    let wait = Duration::from_secs(args.address_wait.into());
    let mut host = address::Options { moved: args.moved, wait, hardware_dir: args.hardware_dir.clone() };
    let timing = Timing {
        replace_voter_after: Duration::from_secs(args.replace_voter_after.into()),
        ..Timing::default()
    };
    // systemd names the run directory even if the settings cannot be read.
    let given_dir = args.run_dir.clone().or_else(|| std::env::var_os("RUNTIME_DIRECTORY").map(Into::into));
    let begin = |run_dir: &Path| Start::begin(Dirs { data: data_dir.clone(), run: run_dir.to_owned() });
    let config = configuration(args).map_err(fault::of_host).inspect_err(|error| {
        let cause = "its settings in holmd.toml cannot be used";
        let of_cell = || data_dir.join(ENDPOINT).exists().then(|| Config::run_dir_of(&data_dir));
        let Some(run_dir) = given_dir.or_else(of_cell) else { return };
        let detail = match fault::marked(error) {
            Some(config::Error::Parse { source, .. }) => format!(": {}", source.message()),
            Some(config::Error::Read { error, .. }) => format!(": {error}"),
            Some(error @ config::Error::Encoding { .. }) => format!(": {error}"),
            // Other errors can quote a password.
            _ => String::new(),
        };
        begin(&run_dir).fail_as(
            FaultKind::DaemonFailed,
            &format!("{cause}{detail}. Have the file corrected at the site"),
        );
        failure::report_start(&data_dir, &run_dir, cause);
    })?;
    log::init(&config.log).context("cannot start the log")?;
    let run_dir = config.run_dir.clone();
    let start = begin(&run_dir);
    host.moved |= start.is_confirmed();
    let failing = start.clone();
    failure::watch_store(data_dir.clone(), run_dir.clone(), move |cause| {
        failing.fail_as(FaultKind::Disk, cause)
    });
    let redactor = Redactor::of(settings::passwords(&config).iter().map(String::as_str));
    let alert = |error: &anyhow::Error| {
        let cause = format!("{error:#}");
        start.fail(error, &redactor.redact(&cause));
        failure::report_start(&data_dir, &run_dir, &cause);
    };
    super::vm_storage::root(&data_dir)
        .and_then(|_| super::vm_storage::require_units(&data_dir))
        .map_err(fault::of_host)
        .inspect_err(alert)?;
    let new_runtime = |name: &str| {
        let mut builder = tokio::runtime::Builder::new_multi_thread();
        builder.thread_name(name).on_thread_start(holm_vmm::background::reset_thread).enable_all().build()
    };
    let runtime = new_runtime(log::TASKS)?;
    // Work on VMs and images writes to disks on threads of its own. If a disk hangs, only they do: leases, leadership
    // and answers go on.
    let vms = new_runtime(log::VM_TASKS)?;
    let raft = RaftThread::start()?;
    let result = runtime.block_on(serve(config, page, &start, &host, timing, &raft.runtime, vms.handle()));
    if let Err(error) = &result {
        // `holm` shows it to people who find no daemon here.
        let _ = std::fs::write(run_dir.join(LAST_ERROR), format!("{error:#}\n"));
    }
    runtime.shutdown_timeout(Duration::from_secs(2));
    vms.shutdown_timeout(Duration::from_secs(1));
    raft.end();
    match result.inspect_err(alert)? {
        End::Stopped => {
            start.stop();
            Ok(())
        }
        End::Restart => {
            Err(restart()).context("holmd cannot restart itself. Run `systemctl start holmd` or `holmd run`")
        }
    }
}

/// Begins this program anew with the same arguments. Returns only if that fails.
fn restart() -> std::io::Error {
    match std::env::current_exe() {
        Ok(program) => Command::new(program).args(std::env::args_os().skip(1)).exec(),
        Err(error) => error,
    }
}

fn configuration(args: Run) -> Result<Config> {
    let mut config = Config::read(&args.data_dir)?;
    config.insecure |= args.insecure;
    config.reboot.is_development = args.development;
    let options: &[_] = if args.run_dir.is_some() { &[("run_dir", "--run-dir")] } else { &[] };
    if let Some(run_dir) = args.run_dir {
        config.run_dir = run_dir;
    }
    if let Some(kind) = args.hypervisor {
        config.hypervisor.kind = kind;
    }
    if let Some(dir) = &args.hypervisor_dir {
        super::install_hypervisor::use_files_in(dir, &mut config.hypervisor);
    }
    if let Some(enabled) = args.networks {
        config.networks.enabled = enabled;
    }
    if let Some(level) = args.log {
        config.log.level = level;
    }
    // A new router may not know an advertised name. That must not keep the VMs off, so the check gets a valid address.
    let mut checked = config.clone();
    for name in [&mut checked.peer.advertise, &mut checked.api.advertise].into_iter().flatten() {
        if config.is_exposed() && name.to_socket_addrs().is_err_and(|it| it.kind() != ErrorKind::InvalidInput)
        {
            "127.0.0.1:1".clone_into(name);
        }
    }
    // Also while the cluster is being closed, and after it was opened again: no node may fail to start for that.
    if let Err(error) = checked.check(holm_raft::encrypts(&args.data_dir)?) {
        // A refused `init` leaves settings without a node. The missing node is then the cause.
        holm_raft::Identity::load(&args.data_dir)?;
        return Err(error.naming(options).into());
    }
    Ok(config)
}
