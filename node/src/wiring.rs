//! Starts and stops the parts of the daemon: storage and Raft first, then the services that read it, then the agent. A
//! stop leaves running VMs alone.

use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use axum::Router;
use holm_raft::{StartError, Timing};
use holm_vmm::cloud_hypervisor::{CloudHypervisor, Settings, ShimCommand, VmmUser, detect};
use holm_vmm::hypervisor::Hypervisor;
use holm_vmm::image_store::ImageStore;
use holm_vmm::simulated::Simulated;
use sd_notify::NotifyState;
use tokio::net::{TcpListener, UnixListener};
use tokio::runtime::Handle;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::agent::adopt;
use crate::agent::fence;
use crate::agent::host_facts::Cpu;
use crate::agent::host_parts::SetApart;
use crate::agent::image_deletions;
use crate::agent::images::{self, Images};
use crate::agent::load;
use crate::agent::network;
use crate::agent::node_report::{self, Here, vm_dir};
use crate::agent::peer_addresses;
use crate::agent::vms;
use crate::app::{App, Shared};
use crate::audit::Audit;
use crate::cli::Run;
use crate::config::{Config, FILE, HypervisorChoice};
use crate::health::ProbePaths;
use crate::raft_thread::RaftThread;
use crate::{cells, event_log, http, leader, lease, listen, log, recover, systemd};

/// File in the run directory: why the daemon did not start.
const LAST_ERROR: &str = "holmd.error";

/// `holmd run`: runs until SIGTERM or SIGINT.
///
/// # Errors
/// When a needed part cannot be started; the message names it and the remedy.
pub fn run(mut args: Run) -> Result<()> {
    // Shims get these paths, and have another working directory.
    args.data_dir = std::path::absolute(&args.data_dir)?;
    args.run_dir = args.run_dir.map(std::path::absolute).transpose()?;
    let data_dir = args.data_dir.clone();
    let moved = args.moved;
    let timing = Timing {
        replace_voter_after: Duration::from_secs(args.replace_voter_after.into()),
        ..Timing::default()
    };
    let config = configuration(args)?;
    log::init(&config.log).context("cannot start the log")?;
    let runtime = tokio::runtime::Builder::new_multi_thread().thread_name(log::TASKS).enable_all().build()?;
    // Work on VMs and images writes to disks on threads of its own. If a disk hangs, only they do: leases, leadership
    // and answers go on.
    let vms = tokio::runtime::Builder::new_multi_thread().thread_name(log::VM_TASKS).enable_all().build()?;
    let raft = RaftThread::start()?;
    let run_dir = config.run_dir.clone();
    let result = runtime.block_on(serve(config, &data_dir, moved, timing, &raft.runtime, vms.handle()));
    if let Err(error) = &result {
        // `holm` shows it to people who find no daemon here.
        let _ = std::fs::write(run_dir.join(LAST_ERROR), format!("{error:#}\n"));
    }
    runtime.shutdown_timeout(Duration::from_secs(2));
    vms.shutdown_timeout(Duration::from_secs(1));
    raft.end();
    match result? {
        End::Stopped => Ok(()),
        End::Again => Err(again()).context("holmd cannot restart itself; start it by hand"),
    }
}

/// Why the daemon ended in order.
enum End {
    Stopped,
    /// It is to start again at once, in the same process.
    Again,
}

/// Begins this program anew with the same arguments. Returns only if that fails.
fn again() -> std::io::Error {
    match std::env::current_exe() {
        Ok(program) => Command::new(program).args(std::env::args_os().skip(1)).exec(),
        Err(error) => error,
    }
}

fn configuration(args: Run) -> Result<Config> {
    let mut config = Config::read(&args.data_dir)?;
    config.insecure |= args.insecure;
    if let Some(run_dir) = args.run_dir {
        config.run_dir = run_dir;
    }
    if let Some(kind) = args.hypervisor {
        config.hypervisor.kind = kind;
    }
    if let Some(enabled) = args.networks {
        config.networks.enabled = enabled;
    }
    if let Some(level) = args.log {
        config.log.level = level;
    }
    // Also while the cluster is being closed, and after it was opened again: no node may fail to start for that.
    config.check(holm_raft::encrypts(&args.data_dir)?)?;
    Ok(config)
}

async fn serve(
    config: Config,
    data_dir: &Path,
    moved: bool,
    timing: Timing,
    raft_runtime: &Handle,
    vms: &Handle,
) -> Result<End> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    std::fs::create_dir_all(&config.run_dir)
        .with_context(|| format!("cannot make {}", config.run_dir.display()))?;
    let hypervisor = hypervisor(&config, data_dir).await?;
    let images = Arc::new(ImageStore::open(data_dir.join("images"))?);
    let settings = data_dir.join(FILE);
    let api = listen::bind(config.api.listen);
    let api = api.map_err(|error| listen::refusal("api", config.api.listen, &settings, error))?;
    let raft = holm_raft::start(holm_raft::Config {
        data_dir: data_dir.to_owned(),
        listen: config.peer.listen,
        advertise: config.peer.advertised(),
        moved,
        boot: Some(holm_vmm::host::boot_id().context("cannot read the host's boot id")?),
        timing,
    });
    let raft =
        raft_runtime.spawn(raft).await.context("Raft did not start")?.map_err(|error| match error {
            StartError::Listen(address, error) => listen::refusal("peer", address, &settings, error),
            error => error.into(),
        })?;
    let _ = std::fs::remove_file(config.run_dir.join(LAST_ERROR));
    let clock = raft.clone();
    let audit = Audit::start(data_dir, move || clock.now()).context("cannot start the audit log")?;
    let app: Shared =
        Arc::new(App::new(raft, hypervisor, images, audit, &config.run_dir, config.own_origins()));
    tracing::info!(
        node = %app.raft.node_id(),
        name = config.name,
        api = %config.api.listen,
        peer = %config.peer.listen,
        version = env!("CARGO_PKG_VERSION"),
        "started"
    );

    let stop = app.stopping.clone();
    let tasks = TaskTracker::new();
    let socket = config.run_dir.join("api.sock");
    let router = http::router(app.clone());
    start_http(&app, &router, api, &socket, &stop, &tasks)?;
    start_agent(&app, &config, data_dir, &stop, &tasks, vms)?;
    essential(&tasks, &stop, "leader", leader::run(app.raft.clone(), stop.clone()));
    essential(&tasks, &stop, "connections to the top", cells::dial::run(app.clone(), router, stop.clone()));
    essential(&tasks, &stop, "cells", cells::conduct::run(app.clone(), stop.clone()));
    essential(&tasks, &stop, "audit log", app.audit.clone().follow(app.raft.clone(), stop.clone()));
    essential(&tasks, &stop, "event log", event_log::run(app.raft.clone(), stop.clone()));
    essential_until_done(&tasks, "removal", say_if_removed(app.clone(), data_dir.to_owned()));
    systemd::notify(NotifyState::Ready);

    let end = tokio::select! {
        _ = terminate.recv() => End::Stopped,
        _ = interrupt.recv() => End::Stopped,
        () = recover::until_planned(data_dir) => End::Again,
    };
    tracing::info!("stopping; running VMs are left alone");
    systemd::notify(if matches!(end, End::Again) { NotifyState::Reloading } else { NotifyState::Stopping });
    stop.cancel();
    tasks.close();
    if tokio::time::timeout(Duration::from_secs(5), tasks.wait()).await.is_err() {
        tracing::warn!("some tasks did not end in time");
    }
    app.raft.stop().await;
    app.audit.flush(log::LAST_WORDS);
    let _ = std::fs::remove_file(&socket);
    Ok(end)
}

/// Chooses the driver, and logs why if it is the simulated one.
pub async fn hypervisor(config: &Config, data_dir: &Path) -> Result<Arc<dyn Hypervisor>> {
    let dir = vm_dir(data_dir);
    let settings = Settings {
        vm_dir: dir.clone(),
        run_dir: config.run_dir.clone(),
        shim: shim_command()?,
        vmm_binary: config.hypervisor.binary.clone(),
        firmware: config.hypervisor.firmware.clone(),
        vmm_user: vmm_user(),
    };
    let simulated = |reason: String| -> Result<Arc<dyn Hypervisor>> {
        tracing::warn!(reason, "VMs are simulated: no guest runs on this node");
        Ok(Arc::new(Simulated::new(dir.clone(), reason)?))
    };
    match config.hypervisor.kind {
        HypervisorChoice::Simulated => simulated("asked for by configuration".to_owned()),
        HypervisorChoice::CloudHypervisor => Ok(Arc::new(CloudHypervisor::new(settings)?)),
        HypervisorChoice::Auto => match detect(settings.vmm_binary.as_deref()).await {
            Ok(_) => Ok(Arc::new(CloudHypervisor::new(settings)?)),
            Err(reason) => simulated(reason),
        },
    }
}

/// The user that VMMs run as; without one, the daemon's own.
fn vmm_user() -> Option<VmmUser> {
    None
}

/// The command that starts a shim: this very binary, since daemon and shim are one program.
fn shim_command() -> Result<ShimCommand> {
    let exe = std::env::current_exe().context("cannot find the path of this program")?;
    Ok(ShimCommand { exe, args: vec!["shim".into()] })
}

fn start_http(
    app: &Shared,
    router: &Router,
    api: TcpListener,
    socket: &Path,
    stop: &CancellationToken,
    tasks: &TaskTracker,
) -> Result<()> {
    if std::os::unix::net::UnixStream::connect(socket).is_ok() {
        bail!(
            "another daemon uses {}: give each node on a machine its own --run-dir",
            socket.parent().unwrap_or(socket).display()
        );
    }
    // A killed process may have left its socket.
    let _ = std::fs::remove_file(socket);
    let local =
        UnixListener::bind(socket).with_context(|| format!("cannot listen on {}", socket.display()))?;
    std::fs::set_permissions(socket, std::fs::Permissions::from_mode(0o600))?;
    let (tcp, unix) = (router.clone(), router.clone());
    let limits = listen::Limits::of_this_host();
    let remote = listen::Remote { listener: api, trust: Arc::clone(app.raft.trust()) };
    let audit = || app.audit.clone();
    essential(tasks, stop, "REST", listen::serve(remote, tcp, limits, audit(), stop.clone()));
    essential(tasks, stop, "local REST", listen::serve(local, unix, limits, audit(), stop.clone()));
    Ok(())
}

/// Runs a task without which the daemon would answer but not work: if it ends or panics, the process ends too, so that
/// the service manager starts a new one. Running VMs are not affected.
fn essential(
    tasks: &TaskTracker,
    stop: &CancellationToken,
    name: &'static str,
    task: impl Future<Output = ()> + Send + 'static,
) {
    let stop = stop.clone();
    tasks.spawn(async move { holm_raft::essential(name, || stop.is_cancelled(), task).await });
}

/// Runs an essential task that may end when its work is done.
fn essential_until_done(
    tasks: &TaskTracker,
    name: &'static str,
    task: impl Future<Output = ()> + Send + 'static,
) {
    tasks.spawn(holm_raft::essential(name, || true, task));
}

/// Logs that this node was removed from the cluster, and how it can join again.
async fn say_if_removed(app: Shared, data_dir: PathBuf) {
    let mut status = app.raft.status();
    let removed = tokio::select! {
        () = app.stopping.cancelled() => return,
        removed = status.wait_for(|status| status.removed) => removed.is_ok(),
    };
    if removed {
        tracing::error!(
            "this node was removed from the cluster and starts nothing any more; to make this host a new member, stop \
             holmd, and run `holmd reset --data-dir {}` and `holmd join`",
            data_dir.display()
        );
        systemd::notify(NotifyState::Status("removed from the cluster"));
    }
}

/// Paths and addresses that the health checks examine.
fn places(config: &Config, data_dir: &Path, images: &Arc<ImageStore>) -> ProbePaths {
    let advertised = [config.peer.advertised(), config.api.advertised()];
    let advertised = advertised.iter().filter_map(|address| address.parse::<SocketAddr>().ok());
    let addresses = advertised.chain([config.peer.listen, config.api.listen]).map(|address| address.ip());
    let vmm = config.hypervisor.binary.as_deref().and_then(Path::file_name);
    ProbePaths {
        data_dir: data_dir.to_owned(),
        vm_dir: vm_dir(data_dir),
        run_dir: config.run_dir.clone(),
        images: images.clone(),
        addresses: addresses.collect(),
        vmm: vmm.unwrap_or("cloud-hypervisor".as_ref()).to_owned(),
        proc: "/proc".into(),
    }
}

fn start_agent(
    app: &Shared,
    config: &Config,
    data_dir: &Path,
    stop: &CancellationToken,
    tasks: &TaskTracker,
    vms_runtime: &Handle,
) -> Result<()> {
    let boot_id = holm_vmm::host::boot_id().context("cannot read the host's boot id")?;
    let here = Here {
        boot_id,
        peer_addr: config.peer.advertised(),
        api_addr: config.api.advertised(),
        ratios: config.inventory,
        set_apart: SetApart {
            cpus: config.cpu.dedicated_cpus().unwrap_or_default(),
            pci: config.pci.clone(),
        },
        firmware: config.hypervisor.firmware.clone(),
        cpu: Cpu::read(),
        places: places(config, data_dir, &app.images),
    };
    let images = Images::new(app.clone());
    adopt::log_missing_protection();
    essential_until_done(tasks, "catching up", vms::catch_up(app.clone(), stop.clone()));
    essential(tasks, stop, "node report", node_report::run(app.clone(), here, stop.clone()));
    essential(tasks, stop, "load", load::run(app.clone(), stop.clone()));
    essential(tasks, stop, "lease", lease::keeper::run(app.clone(), boot_id, stop.clone()));
    essential(tasks, stop, "fence", fence::run(app.clone(), boot_id, stop.clone()));
    let networks = config.networks.enabled.then(|| holm_net::Settings {
        run_dir: config.run_dir.clone(),
        cluster: app.raft.identity().cluster,
        owner: vmm_user().map_or_else(|| nix::unistd::geteuid().as_raw(), |user| user.uid),
        address: peer_addresses::resolve(&config.peer.advertised())
            .first()
            .copied()
            .unwrap_or(config.peer.listen.ip()),
        resolvers: holm_net::resolvers::Resolvers::default(),
        managers: holm_net::managers::Managers::default(),
    });
    essential(tasks, stop, "networks", network::run(app.clone(), networks, stop.clone()));
    let _on = vms_runtime.enter();
    essential(tasks, stop, "images", images::run(images.clone(), stop.clone()));
    essential(tasks, stop, "deleted images", image_deletions::run(app.clone(), stop.clone()));
    essential(tasks, stop, "VMs", vms::run(app.clone(), images, boot_id, stop.clone()));
    Ok(())
}
