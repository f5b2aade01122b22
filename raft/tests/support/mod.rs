//! Real members in this process: real stores, real sockets, a faster pace.
#![allow(dead_code, reason = "every test binary uses its own part")]

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use holm_model::command::{CreateFlavor, CreateJoinToken, ReportNode, SetNodeUp};
use holm_model::flavor::Size;
use holm_model::id::JoinTokenId;
use holm_model::node::{HypervisorFacts, HypervisorKind, NodeReport};
use holm_model::secret::Digest;
use holm_model::{Actor, BootId, Command, FlavorId, IdempotencyKey, NodeId, Proposal, Reply, State};
use holm_raft::{
    Config, Handle, NewNode, Timing, init_closed_cluster, init_cluster, join, join_by_token, join_cluster,
    start,
};
use holm_testing::Wait;
use holm_trust::token::{Invitation, new_secret};
use tempfile::TempDir;
use uuid::Uuid;

/// Longest wait for a condition: long enough for a slow machine, and hardly ever reached.
pub const PATIENCE: Duration = Duration::from_secs(30);

/// Directory and address of a node, which outlive its runs.
pub struct Place {
    pub dir: PathBuf,
    /// Deletes the directory when dropped; none if the directory belongs to another owner.
    _temporary: Option<TempDir>,
    pub addr: SocketAddr,
    pub timing: Timing,
}

pub struct Cluster {
    pub places: Vec<Place>,
    pub nodes: Vec<Option<Handle>>,
}

pub fn quick() -> Timing {
    Timing {
        heartbeat: Duration::from_millis(100),
        election_min: Duration::from_millis(250),
        election_max: Duration::from_millis(450),
        ..Timing::default()
    }
}

/// Timing for tests in which the same node has to lead on, however busy the machine is. The first node of a cluster
/// leads at once, and a leader that stops hands over; only a leader that is lost is replaced late.
pub fn steady() -> Timing {
    Timing { election_min: Duration::from_secs(5), election_max: Duration::from_secs(8), ..quick() }
}

/// An address of its own on loopback: a port that was found free could be taken before a member listens there.
pub fn free_addr() -> SocketAddr {
    static GIVEN: Mutex<BTreeSet<Ipv4Addr>> = Mutex::new(BTreeSet::new());
    loop {
        let [a, b, c, ..] = Uuid::new_v4().into_bytes();
        let ip = Ipv4Addr::new(127, 64 + a % 190, b, 1 + c % 254);
        if GIVEN.lock().unwrap().insert(ip) {
            return (ip, 7461).into();
        }
    }
}

/// REST address in the record of the node at `addr`; no server listens there.
fn api_addr(addr: SocketAddr) -> String {
    SocketAddr::new(addr.ip(), 7460).to_string()
}

impl Place {
    pub fn new(timing: Timing) -> Self {
        let temporary = tempfile::tempdir().unwrap();
        let dir = temporary.path().join("data");
        Self { dir, _temporary: Some(temporary), addr: free_addr(), timing }
    }

    pub fn data_dir(&self) -> &Path {
        &self.dir
    }

    pub async fn start(&self) -> Handle {
        start(self.config()).await.unwrap()
    }

    pub fn config(&self) -> Config {
        Config {
            data_dir: self.dir.clone(),
            listen: self.addr,
            advertise: self.addr.to_string(),
            moved: false,
            discovered: Vec::new(),
            lacks_address: false,
            is_owner_only: false,
            boot: None,
            timing: self.timing.clone(),
        }
    }
}

impl Cluster {
    /// Starts a cluster of one node, which leads.
    pub async fn one(timing: Timing) -> Self {
        Self::first(Place::new(timing)).await
    }

    /// One node of a cluster that is closed from its beginning.
    pub async fn one_closed(timing: Timing) -> Self {
        let place = Place::new(timing);
        let (addr, api) = (place.addr.to_string(), api_addr(place.addr));
        let node = NewNode { data_dir: place.data_dir(), name: "node-1", peer_addr: &addr, api_addr: &api };
        init_closed_cluster(node, "test").unwrap();
        Self::first(place).await
    }

    /// Starts a cluster of one node in `dir`, or its node again if it was there before.
    pub async fn one_in(dir: &Path, timing: Timing) -> Self {
        Self::first(Place { dir: dir.join("data"), _temporary: None, addr: free_addr(), timing }).await
    }

    async fn first(place: Place) -> Self {
        let filter = tracing_subscriber::EnvFilter::from_default_env();
        let _ = tracing_subscriber::fmt().with_env_filter(filter).with_test_writer().try_init();
        let addr = place.addr.to_string();
        if !place.data_dir().join("node.json").exists() {
            init_cluster(place.data_dir(), "test", "node-1", &addr, &api_addr(place.addr)).unwrap();
        }
        let node = place.start().await;
        eventually("the first node leads", || node.status().borrow().leading).await;
        // The last entry that it writes by itself, from the cluster version on that records voters.
        let has_settled = |state: &State| state.version() < 4 || !state.voters.is_empty();
        eventually("the first node has recorded its vote", || has_settled(&node.state().state)).await;
        Self { places: vec![place], nodes: vec![Some(node)] }
    }

    /// Starts a cluster of `count` voters.
    pub async fn new(count: usize, timing: Timing) -> Self {
        let mut cluster = Self::one(timing.clone()).await;
        for _ in 1..count {
            cluster.join(timing.clone()).await;
        }
        cluster.voters(count).await;
        cluster
    }

    pub async fn join(&mut self, timing: Timing) -> usize {
        let place = Place::new(timing);
        let seeds: Vec<String> = self.places.iter().map(|place| place.addr.to_string()).collect();
        let name = format!("node-{}", self.places.len() + 1);
        let addr = place.addr.to_string();
        let api = api_addr(place.addr);
        join_cluster(place.data_dir(), &seeds, &name, &addr, &api, PATIENCE).await.unwrap();
        self.nodes.push(Some(place.start().await));
        self.places.push(place);
        self.nodes.len() - 1
    }

    /// A token by which `uses` nodes may join, within `ttl_ms`.
    pub async fn invitation(&self, uses: u32, ttl_ms: u64) -> Invitation {
        let node = self.node(0);
        let (id, secret) = (JoinTokenId(Uuid::new_v4()), new_secret());
        let digest = Digest::of(secret.as_bytes());
        let create = Command::CreateJoinToken(CreateJoinToken {
            id,
            secret: digest,
            ttl_ms,
            uses,
            replaces: None,
            for_cells: false,
        });
        let committed = node.propose(keyed(node, create), PATIENCE).await.unwrap();
        assert!(done(&committed.reply), "{:?}", committed.reply);
        let fingerprint = node.state().state.access.authority.as_ref().unwrap().certificate.fingerprint();
        Invitation { addresses: vec![self.places[0].addr.to_string()], fingerprint, id, secret }
    }

    /// Joins a further node by token, and starts it.
    pub async fn join_invited(&mut self, invitation: &Invitation) -> Result<usize, join::Error> {
        let place = Place::new(self.places[0].timing.clone());
        let name = format!("node-{}", self.places.len() + 1);
        let (addr, api) = (place.addr.to_string(), api_addr(place.addr));
        let node = NewNode { data_dir: place.data_dir(), name: &name, peer_addr: &addr, api_addr: &api };
        join_by_token(node, invitation, PATIENCE).await?;
        self.nodes.push(Some(place.start().await));
        self.places.push(place);
        Ok(self.nodes.len() - 1)
    }

    pub async fn voters(&self, count: usize) {
        eventually("all are voters", || {
            self.running().all(|node| node.status().borrow().voters.len() == count)
        })
        .await;
    }

    pub fn running(&self) -> impl Iterator<Item = &Handle> {
        self.nodes.iter().flatten()
    }

    pub fn node(&self, at: usize) -> &Handle {
        self.nodes[at].as_ref().unwrap()
    }

    /// Position of the leader; waits until there is one.
    pub async fn leader(&self) -> usize {
        let leading = || {
            self.nodes
                .iter()
                .position(|node| node.as_ref().is_some_and(|node| node.status().borrow().leading))
        };
        eventually("some node leads", || leading().is_some()).await;
        leading().unwrap()
    }

    /// Hands leadership to the node at `to`. Tries again if a busy machine kept nodes from answering in time, even if yet
    /// another node was elected then.
    pub async fn hand_over(&self, to: usize) {
        let (to, mut wait) = (self.node(to), Wait::up_to(PATIENCE));
        while !to.status().borrow().leading {
            let asked = self.node(self.leader().await).transfer_leadership(Some(id(to))).await;
            assert!(wait.pause_async().await, "{asked:?}");
        }
    }

    pub async fn stop(&mut self, at: usize) {
        self.nodes[at].take().unwrap().stop().await;
    }

    pub async fn start(&mut self, at: usize) {
        self.nodes[at] = Some(self.places[at].start().await);
    }

    /// Waits until every running node is up, by its report and the leader's word.
    pub async fn all_up(&self) {
        for (node, place) in self.nodes.iter().zip(&self.places) {
            let Some(node) = node else { continue };
            let reported = node.propose(report(node, place.addr), PATIENCE).await.unwrap();
            assert!(done(&reported.reply), "{:?}", reported.reply);
            self.set_up(id(node)).await;
        }
    }

    /// Marks the node as up by the leader's word, and by the next leader's if another is elected meanwhile.
    async fn set_up(&self, node: NodeId) {
        let begun = Instant::now();
        loop {
            let leader = self.node(self.leader().await);
            let leadership = leader.state().state.leadership.unwrap().revision;
            let up = Command::SetNodeUp(SetNodeUp { leadership, node, up: true });
            let committed = leader.propose_here(up, "test").await;
            if committed.as_ref().is_ok_and(|committed| done(&committed.reply)) {
                return;
            }
            assert!(begun.elapsed() < PATIENCE, "{committed:?}");
        }
    }

    /// Waits until all running nodes hold the same state.
    pub async fn converge(&self) {
        eventually("all replicas are equal", || {
            let mut hashes = self.running().map(|node| holm_model::snapshot::hash(&node.state().state));
            let first = hashes.next();
            hashes.all(|hash| Some(hash) == first)
        })
        .await;
    }

    pub async fn stop_all(&mut self) {
        for node in self.nodes.iter_mut().filter_map(Option::take) {
            node.stop().await;
        }
    }
}

/// Waits until `condition` holds. Some tests measure that moment, or act in it.
pub async fn eventually(what: &str, condition: impl Fn() -> bool) {
    let mut wait = Wait::up_to(PATIENCE).closely();
    while !condition() {
        assert!(wait.pause_async().await, "not in {PATIENCE:?}: {what}");
    }
}

pub fn actor() -> Actor {
    Actor { name: "test".to_owned(), project: "default".to_owned() }
}

/// A command that creates a flavor: a write whose effect can be looked up, of about `bytes` more than its name.
pub fn flavor(name: &str, bytes: usize) -> Command {
    const LINE: usize = 255;
    let lines = bytes / LINE;
    Command::CreateFlavor(CreateFlavor {
        id: FlavorId(Uuid::new_v4()),
        name: name.to_owned(),
        size: Size { vcpus: 1, memory_mib: 64, disk_gib: 0 },
        extra_specs: (0..lines).map(|line| (format!("padding-{line}"), "x".repeat(LINE))).collect(),
    })
}

/// The report of `node`, at `addr`, after a boot.
pub fn report(node: &Handle, addr: SocketAddr) -> Proposal {
    let hypervisor =
        HypervisorFacts { kind: HypervisorKind::Simulated, version: String::new(), reason: String::new() };
    let report = NodeReport {
        boot_id: BootId(Uuid::new_v4()),
        version: "test".to_owned(),
        hypervisor,
        inventory: [].into(),
        conditions: [].into(),
        capabilities: [].into(),
        traits: [].into(),
        load_thousandths: 0,
        orphans: Default::default(),
        migration: None,
        offer: Default::default(),
        replication: None,
        profile: None,
        lans: Default::default(),
        software: None,
        usb: Default::default(),
    };
    let command = Command::ReportNode(ReportNode {
        node: node.node_id(),
        peer_addr: addr.to_string(),
        api_addr: api_addr(addr),
        sequence: 1,
        report,
    });
    Proposal { key: None, seen: node.state().state.revision, actor: actor(), command }
}

/// A proposal with an idempotency key, as a client makes it.
pub fn keyed(node: &Handle, command: Command) -> Proposal {
    let key = IdempotencyKey { key: Uuid::new_v4().to_string(), fingerprint: "f".repeat(64) };
    Proposal { key: Some(key), seen: node.state().state.revision, actor: actor(), command }
}

pub fn done(reply: &Reply) -> bool {
    match reply {
        Reply::Done(_) => true,
        Reply::Duplicate(original) => done(original),
        Reply::Rejected(_) => false,
    }
}

pub fn has_flavor(node: &Handle, name: &str) -> bool {
    node.state().state.find_flavor(name).is_some()
}

pub fn id(node: &Handle) -> NodeId {
    node.node_id()
}

pub fn remove(path: &Path) {
    if path.is_dir() { std::fs::remove_dir_all(path).unwrap() } else { std::fs::remove_file(path).unwrap() }
}
