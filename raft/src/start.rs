//! Starts a member: opens its data on disk, joins Raft, serves its peers and runs its tasks.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use holm_model::{BootId, Incarnation, NodeId, State};
use openraft::SnapshotPolicy;
use parking_lot::Mutex;
use tokio::sync::{Notify, RwLock, mpsc, watch};
use tokio::task::JoinSet;
use uuid::Uuid;

use crate::core::Core;
use crate::forward;
use crate::generation::{Superseded, plan, rivals, superseded};
use crate::handle::Handle;
use crate::host::fatal::essential;
use crate::host::wire::{self, Listener};
use crate::host::{blocking, reserve};
use crate::identity::{self, Identity};
use crate::leadership::leases;
use crate::leadership::leases::shared::Leases;
use crate::leadership::loads::Loads;
use crate::leadership::{self, read_barrier, stall};
use crate::membership::credentials::{self, Credentials};
use crate::membership::other_host::{DuplicateDataDir, Search, SearchResult, addresses, search_before_start};
use crate::membership::{keys, members};
use crate::peers::Peers;
use crate::peers::audited::AuditSender;
use crate::peers::network::{Factory, SNAPSHOT_TIMEOUT};
use crate::peers::{outbox, server};
use crate::published::RaftStatus;
use crate::state_machine::{Raft, StateMachine};
use crate::store::LogStore;
use crate::types::Node;
use crate::{read, snapshot, status, store};

/// Settings of a member.
#[derive(Clone, Debug)]
pub struct Config {
    pub data_dir: PathBuf,
    /// Address on which this member serves peers; port 0 takes any free port.
    pub listen: SocketAddr,
    /// `host:port` at which the other members reach this node. Empty: the address on which it listens.
    pub advertise: String,
    /// Whether the data directory was moved here from another machine, and is used nowhere else.
    pub moved: bool,
    /// This host's boot, which tells it from a copy; `None` skips the search for copies.
    pub boot: Option<BootId>,
    /// Further addresses at which members, or copies of this node, may be.
    pub discovered: Vec<(NodeId, String)>,
    /// Whether the host may lack the address `listen`. The node then leads only after [`Handle::set_reachable`].
    pub lacks_address: bool,
    /// Whether only the user who started this process, and root, may connect.
    pub is_owner_only: bool,
    pub timing: Timing,
}

/// The pace of Raft. The defaults suit a local network; tests may go faster.
#[derive(Clone, Debug)]
pub struct Timing {
    pub heartbeat: Duration,
    pub election_min: Duration,
    pub election_max: Duration,
    /// Entries between two snapshots. Each holds the replies to the last 16,384 entries, which more snapshots would write several times.
    pub snapshot_every: u64,
    /// Entries kept after a snapshot, so that a follower that was away for a while needs no snapshot.
    pub keep: u64,
    /// How long a voter may be silent before a learner votes in its place.
    pub replace_voter_after: Duration,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            heartbeat: Duration::from_millis(250),
            election_min: Duration::from_millis(500),
            election_max: Duration::from_millis(900),
            snapshot_every: 16_000,
            keep: 10_000,
            replace_voter_after: Duration::from_secs(180),
        }
    }
}

/// Why a member did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error(transparent)]
    Identity(#[from] identity::Error),
    #[error(transparent)]
    Credentials(#[from] credentials::Error),
    #[error(transparent)]
    Store(#[from] store::Error),
    #[error(transparent)]
    Snapshot(#[from] snapshot::Error),
    #[error("cannot listen for peers on {0}")]
    Listen(SocketAddr, #[source] std::io::Error),
    #[error("the Raft timing settings are not valid: {0}")]
    Timing(String),
    #[error("cannot start Raft: {0}")]
    Raft(String),
    #[error(transparent)]
    Copy(#[from] DuplicateDataDir),
    #[error("cannot check whether this data directory is a copy")]
    CopyFile(#[from] std::io::Error),
    #[error(transparent)]
    Superseded(#[from] Superseded),
    #[error("cannot check whether the cluster has a newer generation")]
    Marks(#[source] std::io::Error),
    #[error(transparent)]
    Generation(#[from] plan::Error),
}

/// Starts the node in `config.data_dir`. Its tasks and connections stay on the caller's runtime, which may have a single thread.
///
/// # Errors
/// If its data on disk cannot be trusted, or its address is not available.
pub fn start(config: Config) -> BoxFuture<'static, Result<Handle, StartError>> {
    // Boxed, so that openraft is compiled in this crate only, and not in each caller's too.
    start_member(config).boxed()
}

async fn start_member(config: Config) -> Result<Handle, StartError> {
    let raft_config = Arc::new(raft_config(&config.timing)?);
    plan::carry_out(&config.data_dir).await?;
    let stopping = Arc::new(AtomicBool::new(false));
    let (identity, store, snapshot_file, state_machine, credentials) =
        open(config.data_dir.clone(), config.moved, Arc::clone(&stopping)).await?;
    let trust = Arc::new(credentials.trust(&identity, &config.advertise)?);
    let peers = Arc::new(Peers::new(identity.group(), identity.node, Arc::clone(&trust)));
    let (published, waiting) = (state_machine.watch(), state_machine.waiting());
    let snapshot_problem = state_machine.snapshot_problem();
    let log_clock = state_machine.log_clock();
    let factory = Factory { peers: Arc::clone(&peers), node: identity.node.0 };
    let node = identity.node.0;
    let raft = Box::pin(Raft::new(node, raft_config, factory, store.clone(), state_machine))
        .await
        .map_err(|error| StartError::Raft(error.to_string()))?;
    let incarnation = Incarnation(Uuid::new_v4());
    let search = config.boot.map(|boot| Search::new(&identity, incarnation, boot, false, Arc::clone(&trust)));
    let state = Arc::clone(&published.borrow());
    let mut addrs = addresses(&raft, &state.state).await;
    addrs.extend(config.discovered.clone());
    let later =
        superseded::search_before_start(&trust, &identity, &config.data_dir, addrs.clone().into_iter()).await;
    let later = later.map_err(StartError::Marks).and_then(|later| later.map_or(Ok(()), |it| Err(it.into())));
    if let Err(error) = later {
        let _ = raft.shutdown().await;
        store.close().await;
        return Err(error);
    }
    let listener = match begin(&config, search, addrs, &raft, &state.state, &identity.name).await {
        Ok(listener) => listener,
        Err(error) => {
            let _ = raft.shutdown().await;
            store.close().await;
            return Err(error);
        }
    };
    let peer_addr = listener.local_addr().map_err(|source| StartError::Listen(config.listen, source))?;
    let advertise = if config.advertise.is_empty() { peer_addr.to_string() } else { config.advertise };
    if identity.bootstrap.is_some() {
        bootstrap(&raft, node, advertise.clone()).await?;
    }

    let (read_barrier, queue) = read_barrier::new();
    let (outbox, outgoing) = mpsc::unbounded_channel();
    // Others must see a choice in this node's first response. The watcher reports a file that cannot be read.
    let rivalry = watch::Sender::new(rivals::Rivalry::read(&config.data_dir).unwrap_or_default());
    let core = Arc::new(Core {
        rivalry,
        data_dir: config.data_dir,
        advertise,
        identity,
        incarnation,
        raft,
        store,
        peers,
        outbox,
        older_leader: Mutex::default(),
        trust,
        credentials: Arc::new(credentials),
        published,
        waiting,
        status: watch::Sender::new(RaftStatus::default()),
        log_clock,
        clocks_compared: Default::default(),
        stamping: RwLock::default(),
        snapshot_file,
        snapshot_problem,
        read_barrier,
        leases: Leases::default(),
        loads: Loads::default(),
        progress: Default::default(),
        leader_heard_ms: AtomicU64::new(0),
        pulse: Notify::new(),
        incoming: Mutex::default(),
        audited: AuditSender::default(),
        stopping,
        yielding: AtomicBool::new(false),
    });
    let tasks = tasks(&core, listener, queue, outgoing, &config.timing, config.is_owner_only);
    Ok(Handle::new(core, tasks, peer_addr))
}

/// Lets this member take part, unless another host does as the same node.
async fn begin(
    config: &Config,
    search: Option<Search>,
    addrs: BTreeSet<(NodeId, String)>,
    raft: &Raft,
    state: &State,
    name: &str,
) -> Result<Listener, StartError> {
    if let Some(search) = search
        && let SearchResult::Another(addr) =
            search_before_start(search, addrs, state, &config.advertise).await
    {
        let copy = DuplicateDataDir::new(&config.data_dir, name, addr);
        copy.remember()?;
        return Err(copy.into());
    }
    let failed = |source| StartError::Listen(config.listen, source);
    if config.lacks_address {
        return wire::bind_absent(config.listen).map_err(failed);
    }
    let listener = Listener::bind(config.listen).await.map_err(failed)?;
    raft.runtime_config().elect(true);
    Ok(listener)
}

/// The tasks that run until the node stops.
fn tasks(
    core: &Arc<Core>,
    listener: Listener,
    queue: read_barrier::Queue,
    outgoing: outbox::Queue,
    timing: &Timing,
    is_owner_only: bool,
) -> JoinSet<()> {
    let share = || Arc::clone(core);
    // As they are on disk: none of the tasks has changed them yet.
    let members = core.trust.members();
    let mut tasks = JoinSet::new();
    let mut spawn = |name, task: BoxFuture<'static, ()>| {
        let core = share();
        tasks.spawn(async move { essential(name, || core.is_stopping(), task).await });
    };
    spawn("peer service", server::run(share(), listener, is_owner_only).boxed());
    spawn("quorum rounds", read::run_rounds(share(), queue).boxed());
    spawn("leases", leases::run(share()).boxed());
    spawn("leadership", leadership::begin::run(share()).boxed());
    spawn("membership", members::run(share(), timing.replace_voter_after).boxed());
    spawn("member addresses", members::follow(share()).boxed());
    spawn("generation", superseded::watch(share()).boxed());
    spawn("rival recoveries", rivals::watch(share()).boxed());
    spawn("forwarding", forward::run(share(), outgoing).boxed());
    spawn("keys", keys::run(share(), members).boxed());
    spawn("status", status::publish(share()).boxed());
    spawn("Raft monitor", status::watch(share()).boxed());
    spawn("heartbeats", leadership::pulse::run(share(), timing.heartbeat, timing.election_min).boxed());
    spawn("disk monitor", stall::run(share()).boxed());
    spawn("leader monitor", leadership::vacancy::run(share(), timing.election_max).boxed());
    tasks
}

/// Reads and checks all data on disk.
async fn open(
    data_dir: PathBuf,
    moved: bool,
    stopping: Arc<AtomicBool>,
) -> Result<(Identity, LogStore, snapshot::File, StateMachine, Credentials), StartError> {
    let opened = blocking::run(move || -> Result<_, StartError> {
        let mut identity = Identity::load(&data_dir)?;
        let settled = identity.settle(&data_dir, identity::machine_id(), moved)?;
        if let Some(copy) = DuplicateDataDir::remembered(&data_dir, &identity.name)?.filter(|_| !moved) {
            return Err(copy.into());
        }
        if let Some(superseded) = Superseded::remembered(&data_dir).map_err(StartError::Marks)? {
            return Err(superseded.into());
        }
        reserve::adjust(&data_dir);
        let store = store::open(&data_dir, &identity)?;
        if settled {
            // Only now, since the store's lock proves that no other process writes it.
            identity.save(&data_dir)?;
        }
        if moved {
            DuplicateDataDir::forget(&data_dir)?;
        }
        let file = snapshot::File::open(&data_dir)?;
        let state_machine = StateMachine::open(file.clone(), identity.cluster, store.purged(), stopping)?;
        let credentials = Credentials::open(&data_dir)?;
        if let Err(error) = credentials.save_key() {
            // The disk may be full. The key is reported to the cluster only once it is saved.
            tracing::warn!(%error, "cannot save this node's key yet");
        }
        Ok((identity, store, file, state_machine, credentials))
    });
    opened.await.map_err(|error| StartError::Raft(error.to_string()))?
}

/// Initialises Raft on the first start of the first node; repeated, it does nothing.
async fn bootstrap(raft: &Raft, node: u64, advertise: String) -> Result<(), StartError> {
    let failed = |error: String| StartError::Raft(error);
    if raft.is_initialized().await.map_err(|error| failed(error.to_string()))? {
        return Ok(());
    }
    let members = std::collections::BTreeMap::from([(node, Node::new(advertise))]);
    raft.initialize(members).await.map_err(|error| failed(error.to_string()))
}

fn raft_config(timing: &Timing) -> Result<openraft::Config, StartError> {
    let ms = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    let config = openraft::Config {
        cluster_name: "holm".to_owned(),
        heartbeat_interval: ms(timing.heartbeat),
        election_timeout_min: ms(timing.election_min),
        election_timeout_max: ms(timing.election_max),
        // Waiting for more writes would delay Raft's core, including replies of followers; writes that arrive while the
        // disk is busy share the next fsync anyway.
        api_batch_linger_ms: 0,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(timing.snapshot_every),
        max_in_snapshot_log_to_keep: timing.keep,
        replication_lag_threshold: 100,
        install_snapshot_timeout: ms(SNAPSHOT_TIMEOUT),
        enable_pre_vote: Some(true),
        // Elections are enabled once it is clear that no other host is this node.
        enable_elect: false,
        // A leader that restarts must be elected again: its state may lag its own log.
        enable_leader_restore: Some(false),
        // A member whose log is shorter than it said (a damaged disk, a restored copy of its folder) gets the entries
        // again. The lost copies weaken the quorum either way, but without this setting openraft ends the leader, or
        // leaves the member behind for as long as that leader lives.
        allow_log_reversion: Some(true),
        // Short, since the lanes pause between attempts, too.
        backoff: "50ms 100ms 200ms ..500ms".to_owned(),
        ..openraft::Config::default()
    };
    config.validate().map_err(|error| StartError::Timing(error.to_string()))
}
