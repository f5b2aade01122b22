//! State that the parts of the daemon share, such as the Raft handle, the hypervisor and the image store.

pub mod backup_fetches;
pub mod checks;
pub mod disk_levels;
pub mod fetches;
pub mod image_downloads;
pub mod imports;
pub mod mirrored_files;
pub mod mirrors;
pub mod networks;
pub mod own_faults;
pub mod recognition;
pub mod replication_links;
pub mod storage;
pub mod token_uses;
pub mod transfers;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

use holm_model::alerts::Readings;
use holm_model::{State, VmId};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use self::backup_fetches::BackupFetches;
use self::fetches::Fetches;
use self::image_downloads::ImageDownloads;
use self::imports::Imports;
use self::mirrors::Mirrors;
use self::networks::HostNetworks;
use self::own_faults::OwnFaults;
use self::recognition::OwnStorage;
use self::replication_links::ReplicationLinks;
use self::transfers::Transfers;
use crate::access::rate_limit::RateLimiter;
use crate::access::route_policy::RouteTable;
use crate::access::web_origin::OwnOrigins;
use crate::audit::Audit;
pub use crate::diagnostics::error_chain::chain;
use crate::host::guest_hold;
use crate::lease::Current;
use crate::peer::heartbeat::Heartbeat;
use crate::peer::lines::Lines;
use crate::peer::links::Links;
use crate::spare::lobby::Lobby;
use crate::tasks::Health;
use crate::usage::Usage;
use crate::web::Web;

/// State that the daemon's parts share; made once, by the wiring.
pub struct App {
    pub raft: holm_raft::Handle,
    pub hypervisor: Arc<dyn holm_vmm::hypervisor::Hypervisor>,
    pub images: Arc<holm_vmm::image_store::ImageStore>,
    pub audit: Audit,
    pub routes: RouteTable,
    pub token_uses: Arc<token_uses::TokenUses>,
    pub started_at: Instant,
    /// The origins whose web pages may send requests.
    pub origins: OwnOrigins,
    /// The web page and the state of its users.
    pub web: Web,
    /// This node's lease.
    pub lease: Arc<Current>,
    /// Imports that are storing images here.
    pub imports: Arc<Imports>,
    /// The records of downloads that began before cluster version 8.
    pub image_downloads: ImageDownloads,
    /// The copies of replicated VMs on this host.
    pub mirrors: Mirrors,
    /// The networks of this host's VMs.
    pub networks: HostNetworks,
    /// The addresses between which DRBD may connect to other nodes.
    pub replication_links: ReplicationLinks,
    /// Whether the directory of VMs is on this node's own file system.
    pub storage: OwnStorage,
    /// The transfers of migrating VMs to and from this node.
    pub transfers: Arc<Transfers>,
    /// The restores whose disks this node is reading from a backup repository.
    pub backup_fetches: BackupFetches,
    /// The resource use of this host and its VMs.
    pub usage: Usage,
    /// The background tasks that keep failing.
    pub tasks: Health,
    /// Connections that the cells of this cluster have opened to this node.
    pub links: Arc<Links>,
    /// The lines of single nodes of those cells.
    pub lines: Lines,
    /// The machines that wait for an adoption, and those that were replaced.
    pub lobby: Lobby,
    /// The faults that this node cannot record in its cluster.
    pub own_faults: watch::Sender<OwnFaults>,
    /// The faults of this host's disks at the latest probe, whether or not the cluster has recorded them.
    pub disk_faults: Mutex<Vec<String>>,
    /// The timing of this cell's connections to its top.
    pub heartbeat: watch::Sender<Heartbeat>,
    /// Whether a request of this cell's top has reached this process.
    pub has_served_top: AtomicBool,
    /// Whether this node is bringing back a lost site. Schedules and new VMs wait meanwhile.
    pub is_replacing_site: AtomicBool,
    /// Images that this node fetches from the top.
    pub fetches: Mutex<Fetches>,
    /// How fast each address on the network makes requests.
    pub requests: Mutex<RateLimiter>,
    /// Cancelled when the daemon stops, which ends endless answers.
    pub stopping: CancellationToken,
    /// Held by a creation that must be checked for N+1 again, so that such creations of this node take turns.
    pub admission: tokio::sync::Mutex<()>,
    /// Checks N+1, and keeps its counts between checks.
    n_plus_one: std::sync::Mutex<holm_sched::NPlusOneChecker>,
    /// Held while a past state is rebuilt: each is as large as the cluster's.
    pub replaying: tokio::sync::Mutex<()>,
    /// The latest checkpoint that a client asked for.
    pub checkpoint: tokio::sync::Mutex<Option<holm_api::Checkpoint>>,
    /// Held while the cluster is checked.
    pub checks: tokio::sync::Mutex<checks::Checks>,
    pub disk_levels: tokio::sync::Mutex<disk_levels::DiskLevels>,
    /// The node's conditions that concern its addresses.
    pub address_conditions: watch::Sender<std::collections::BTreeMap<&'static str, String>>,
    /// The problem of each VM here that has a failed device.
    pub failed_devices: Mutex<std::collections::BTreeMap<VmId, String>>,
    /// The node's conditions that concern its power.
    pub power: watch::Sender<std::collections::BTreeMap<&'static str, String>>,
    /// The host's power supply. A change also wakes the receivers of `power`.
    pub power_status: watch::Sender<holm_model::power::Status>,
    /// The daemon's settings, for a support bundle.
    pub settings: std::sync::OnceLock<String>,
    /// The passwords in those settings, which a support bundle must not contain.
    pub passwords: std::sync::OnceLock<Vec<String>>,
    caught_up: watch::Sender<bool>,
    /// Time at which a quorum last answered this process, or at which it started.
    quorum_at: Mutex<Instant>,
    /// Whether the cluster recognises this host as the only one with this node's identity.
    recognised: watch::Sender<bool>,
    pub run_dir: PathBuf,
}

/// Requests from one address on the network: so many however fast they come, then so many a second.
const REQUESTS_AT_ONCE: u32 = 10_000;
pub const REQUESTS_A_SECOND: u32 = 2_000;

/// The app as handlers and tasks hold it.
pub type Shared = Arc<App>;

impl App {
    /// Puts the parts together.
    #[allow(clippy::too_many_arguments)]
    pub fn new(
        raft: holm_raft::Handle,
        hypervisor: Arc<dyn holm_vmm::hypervisor::Hypervisor>,
        images: Arc<holm_vmm::image_store::ImageStore>,
        audit: Audit,
        run_dir: &Path,
        origins: OwnOrigins,
        web: Web,
        routes: RouteTable,
    ) -> Self {
        let drbd = holm_vmm::drbd::Drbd::new(hypervisor.vm_root(), run_dir);
        Self {
            mirrors: Mirrors::new(drbd),
            raft,
            hypervisor,
            images,
            audit,
            routes,
            token_uses: Arc::default(),
            started_at: Instant::now(),
            origins,
            web,
            lease: Arc::new(Current::new(run_dir)),
            imports: Arc::default(),
            image_downloads: ImageDownloads::default(),
            networks: HostNetworks::default(),
            replication_links: ReplicationLinks::default(),
            storage: OwnStorage::default(),
            transfers: Arc::default(),
            backup_fetches: BackupFetches::default(),
            usage: Usage::default(),
            tasks: Health::from_environment(),
            links: Arc::default(),
            lines: Lines::default(),
            lobby: Lobby::default(),
            own_faults: watch::Sender::default(),
            disk_faults: Mutex::default(),
            heartbeat: watch::Sender::default(),
            has_served_top: AtomicBool::new(false),
            is_replacing_site: AtomicBool::new(false),
            fetches: Mutex::default(),
            requests: Mutex::new(RateLimiter::new(REQUESTS_AT_ONCE, REQUESTS_A_SECOND)),
            stopping: CancellationToken::new(),
            admission: tokio::sync::Mutex::new(()),
            n_plus_one: std::sync::Mutex::default(),
            replaying: tokio::sync::Mutex::new(()),
            checkpoint: tokio::sync::Mutex::new(None),
            checks: tokio::sync::Mutex::default(),
            disk_levels: tokio::sync::Mutex::default(),
            address_conditions: watch::Sender::default(),
            failed_devices: Mutex::default(),
            power: watch::Sender::default(),
            power_status: watch::Sender::default(),
            settings: std::sync::OnceLock::new(),
            passwords: std::sync::OnceLock::new(),
            caught_up: watch::Sender::new(false),
            quorum_at: Mutex::new(Instant::now()),
            recognised: watch::Sender::new(false),
            run_dir: run_dir.to_owned(),
        }
    }

    /// Locks the N+1 checker, which the operations of this node share.
    pub fn n_plus_one(&self) -> std::sync::MutexGuard<'_, holm_sched::NPlusOneChecker> {
        // A check that panicked may have left wrong counts.
        self.n_plus_one.lock().unwrap_or_else(|poisoned| {
            let mut n_plus_one = poisoned.into_inner();
            *n_plus_one = holm_sched::NPlusOneChecker::default();
            n_plus_one
        })
    }

    /// Follows the cluster's list of trusted proxies.
    pub fn is_proxy(&self) -> crate::listen::IsProxy {
        let raft = self.raft.clone();
        Arc::new(move |address| raft.state().state.access.proxies.trusts(address))
    }

    /// The inputs of the list of problems that need no measurement.
    pub fn readings(&self) -> Readings {
        let stalled = self.own_faults.borrow().stall().map(|cause| (self.raft.node_id(), cause));
        Readings {
            now: self.raft.now(),
            stalled,
            lines: self.lines.all(),
            returned: self.lobby.returned(&self.raft.state().state),
            ..Readings::default()
        }
    }

    /// For how long no quorum has answered this process.
    pub fn without_quorum_for(&self) -> Duration {
        self.quorum_at.lock().elapsed()
    }

    /// Records that a quorum has answered.
    pub fn heard_quorum(&self) {
        *self.quorum_at.lock() = Instant::now();
    }

    /// Watches whether the cluster recognises this host as the only one with this node's identity (FENCING.md, rule
    /// 24).
    pub fn watch_recognised(&self) -> watch::Receiver<bool> {
        self.recognised.subscribe()
    }

    /// Records that the cluster recognises this host.
    pub fn set_recognised(&self) {
        self.recognised.send_replace(true);
    }

    /// Whether this process has caught up: the cluster recognises this host, and a linearizable read has succeeded since.
    pub fn caught_up(&self) -> bool {
        *self.caught_up.borrow()
    }

    /// Watches whether this process has caught up.
    pub fn watch_caught_up(&self) -> watch::Receiver<bool> {
        self.caught_up.subscribe()
    }

    /// Records that this process has caught up.
    pub fn set_caught_up(&self) {
        self.caught_up.send_replace(true);
    }

    /// Whether the guests of this host are kept off for its shutdown.
    pub fn held(&self) -> bool {
        guest_hold::hold_file(&self.run_dir).exists()
    }

    /// Whether this run was ended for a shutdown of the host that was then called off.
    pub fn is_allowed_again(&self, vm: VmId, run: u64) -> bool {
        guest_hold::is_allowed_again(&self.run_dir, vm, run)
    }

    /// Whether this node is fenced, as `state` says.
    pub fn is_fenced(&self, state: &State) -> bool {
        state.nodes.get(&self.raft.node_id()).is_some_and(|node| node.fence.is_some())
    }

    /// Whether the cluster said that this node is no longer a member.
    pub fn removed(&self) -> bool {
        self.raft.status().borrow().removed
    }
}
