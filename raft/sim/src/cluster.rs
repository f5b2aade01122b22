//! Members on their hosts, and simulated time. Every process has a runtime of its own, on this one thread: it runs
//! while it has something to do. When no runtime has, time advances to the next timer or message. A process ends when
//! its runtime is dropped with everything in it.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use holm_raft::simulated::{enter, host};
use holm_raft::store::entries_on_disk;
use holm_raft::{Config, Handle, Timing, init_cluster, join_cluster, start};
use tokio::runtime::{Builder, Runtime};

use crate::check::Checker;
use crate::client::{self, History, Operation, Outcome};
use crate::disk::{CrashKind, Disk};
use crate::host::{FsyncSpeed, Process, World};
use crate::libc_overrides::{self, MS, Ns, now};
use crate::net::{LinkQuality, Net, lock};
use crate::rng::Rng;
use crate::trace::Trace;

const JOINING: Duration = Duration::from_secs(30);
/// Beginning of the message of a process that ends because its disk fails.
const STORE_REFUSED: &str = "cannot write the store";

/// Result of the start of a member.
type StartResult = Arc<Mutex<Option<Result<Handle, String>>>>;

struct RunningMember {
    process: Arc<Process>,
    runtime: Runtime,
    started: StartResult,
    next_timer: Option<Ns>,
}

/// A host, and the process on it if one is running.
struct Node {
    running: Option<RunningMember>,
    has_to_run: bool,
    is_paused: bool,
    /// Whether the node lost its store: it must never start again.
    is_lost: bool,
    wall_offset_ms: i64,
}

/// An operation that a client has begun.
struct PendingOperation {
    operation: Operation,
    host: usize,
    floor: u64,
}

/// Operations that have ended, with their outcomes.
type FinishedOperations = Arc<Mutex<Vec<(u64, Outcome)>>>;

pub(crate) struct Cluster {
    pub(crate) world: World,
    pub(crate) history: History,
    nodes: Vec<Node>,
    rng: Rng,
    begun: BTreeMap<u64, PendingOperation>,
    ended: FinishedOperations,
    next_operation: u64,
    timing: Timing,
}

fn addr(host: usize) -> SocketAddr {
    let last = u8::try_from(host + 1).expect("a handful of hosts");
    SocketAddr::from(([10, 0, 0, last], 7000))
}

fn data_dir(host: usize) -> PathBuf {
    PathBuf::from(format!("/node-{}", host + 1))
}

impl Cluster {
    pub(crate) fn new(seed: u64, hosts: usize, pace: LinkQuality, timing: Timing, trace: Trace) -> Self {
        let addrs = (0..hosts).map(|host| (addr(host), host)).collect();
        let disk = |host| Disk::new(Rng::new(seed, 100 + host as u64));
        let world = World {
            net: Arc::new(Mutex::new(Net::new(Rng::new(seed, 2), addrs, pace))),
            check: Arc::new(Mutex::new(Checker::new(hosts, trace))),
            disks: (0..hosts).map(|host| Arc::new(Mutex::new(disk(host)))).collect(),
            speeds: (0..hosts).map(|_| Arc::new(Mutex::new(FsyncSpeed::Fine))).collect(),
        };
        let node =
            || Node { running: None, has_to_run: false, is_paused: false, is_lost: false, wall_offset_ms: 0 };
        Self {
            world,
            history: History::default(),
            nodes: (0..hosts).map(|_| node()).collect(),
            rng: Rng::new(seed, 3),
            begun: BTreeMap::new(),
            ended: FinishedOperations::default(),
            next_operation: 0,
            timing,
        }
    }

    pub(crate) fn hosts(&self) -> usize {
        self.nodes.len()
    }

    pub(crate) fn note(&self, what: std::fmt::Arguments<'_>) {
        lock(&self.world.check).trace.line(what);
    }

    pub(crate) fn violated(&self, what: String) {
        lock(&self.world.check).violated(what);
    }

    pub(crate) fn is_violated(&self) -> bool {
        lock(&self.world.check).violation().is_some()
    }

    // Processes.

    /// Creates the first node, and starts it.
    pub(crate) fn found(&mut self) {
        self.boot(0, |data_dir, addr| async move {
            let addr = addr.to_string();
            init_cluster(&data_dir, "simulated", "node-1", &addr, &addr).map_err(|error| chain(&error))
        });
    }

    /// Lets a new node join.
    pub(crate) fn join(&mut self, host: usize) {
        let seeds: Vec<String> = (0..host).map(|seed| addr(seed).to_string()).collect();
        self.boot(host, move |data_dir, addr| async move {
            let (name, addr) = (format!("node-{}", host + 1), addr.to_string());
            join_cluster(&data_dir, &seeds, &name, &addr, &addr, JOINING).await.map_err(|error| chain(&error))
        });
    }

    /// Starts a node that exists already.
    pub(crate) fn start(&mut self, host: usize) {
        self.boot(host, |_, _| async { Ok(()) });
    }

    fn boot<T, F>(&mut self, host: usize, prepare: impl FnOnce(PathBuf, SocketAddr) -> F + Send + 'static)
    where
        F: Future<Output = Result<T, String>> + Send + 'static,
        T: Send + 'static,
    {
        self.note(format_args!("node {} starts", host + 1));
        lock(&self.world.net).power_up(host);
        let process = Process::new(&self.world, host, Rng::new(self.rng.next_u64(), 4));
        let config = Config {
            data_dir: data_dir(host),
            listen: addr(host),
            advertise: String::new(),
            moved: false,
            discovered: Vec::new(),
            lacks_address: false,
            is_owner_only: false,
            boot: None,
            timing: self.timing.clone(),
        };
        let runtime =
            Builder::new_current_thread().enable_all().build().expect("the simulation opens few descriptors");
        let started = StartResult::default();
        let told = Arc::clone(&started);
        runtime.spawn(async move {
            let answer = match prepare(config.data_dir.clone(), config.listen).await {
                Ok(_) => start(config).await.map_err(|error| chain(&error)),
                Err(why) => Err(why),
            };
            *lock(&told) = Some(answer);
        });
        let node = &mut self.nodes[host];
        node.running = Some(RunningMember { process, runtime, started, next_timer: None });
        node.has_to_run = true;
        node.is_paused = false;
    }

    /// Ends the process on `host`, as a kill or a loss of power does.
    pub(crate) fn end(&mut self, host: usize, how: CrashKind) {
        let Some(running) = self.nodes[host].running.take() else { return };
        self.note(format_args!("node {} ends: {how:?}", host + 1));
        running.process.end();
        match how {
            CrashKind::Process => lock(&self.world.net).end_process(host),
            CrashKind::Power => lock(&self.world.net).lose_power(host),
        }
        let process: Arc<dyn host::Host> = running.process;
        enter(Some(process));
        drop(running.started);
        drop(running.runtime);
        enter(None);
        self.begun.retain(|_, begun| begun.host != host);
        self.settle_disk(host, how);
    }

    fn settle_disk(&self, host: usize, how: CrashKind) {
        lock(&self.world.disks[host]).end(how);
        // Read the log that the next process would find, in a process that does nothing else.
        enter(Some(Process::new(&self.world, host, Rng::new(0, 4))));
        let entries = entries_on_disk(&data_dir(host));
        enter(None);
        lock(&self.world.check).ended(host, entries.into_iter());
    }

    /// Cuts the power of `host`, and deletes its store.
    pub(crate) fn lose_store(&mut self, host: usize) {
        self.end(host, CrashKind::Power);
        self.note(format_args!("node {} loses its store", host + 1));
        lock(&self.world.disks[host]).lose_store(&data_dir(host));
        self.nodes[host].is_lost = true;
    }

    /// A copy of the present disk of `host`.
    pub(crate) fn copy_disk(&self, host: usize) -> Disk {
        lock(&self.world.disks[host]).clone()
    }

    /// Ends the process on `host`, and replaces its disk by an earlier copy.
    pub(crate) fn set_back(&mut self, host: usize, copy: Disk) {
        self.end(host, CrashKind::Process);
        self.note(format_args!("node {} is set back to a copy", host + 1));
        *lock(&self.world.disks[host]) = copy;
        self.settle_disk(host, CrashKind::Process);
    }

    pub(crate) fn is_lost(&self, host: usize) -> bool {
        self.nodes[host].is_lost
    }

    pub(crate) fn is_running(&self, host: usize) -> bool {
        self.nodes[host].running.is_some()
    }

    pub(crate) fn pause(&mut self, host: usize, is_paused: bool) {
        self.note(format_args!("node {} {}", host + 1, if is_paused { "stands still" } else { "goes on" }));
        self.nodes[host].is_paused = is_paused;
        self.nodes[host].has_to_run = true;
    }

    pub(crate) fn set_wall_offset_ms(&mut self, host: usize, by_ms: i64) {
        self.note(format_args!("the clock on the wall of node {} is {by_ms} ms off", host + 1));
        self.nodes[host].wall_offset_ms = by_ms;
    }

    pub(crate) fn handle(&self, host: usize) -> Option<Handle> {
        let started = &self.nodes[host].running.as_ref()?.started;
        lock(started).as_ref()?.as_ref().ok().cloned()
    }

    /// Why the node on `host` did not start, if it failed.
    fn start_error(&self, host: usize) -> Option<String> {
        let started = &self.nodes[host].running.as_ref()?.started;
        lock(started).as_ref()?.as_ref().err().cloned()
    }

    // Time.

    /// Advances time to `until`, or to the first violation.
    pub(crate) fn run(&mut self, until: Ns) {
        while !self.is_violated() {
            let timers = self.nodes.iter().filter(|node| !node.is_paused).filter_map(|node| {
                let running = node.running.as_ref()?;
                if node.has_to_run { Some(now()) } else { running.next_timer }
            });
            let next = timers.chain(lock(&self.world.net).next_at()).min().unwrap_or(until);
            libc_overrides::set_now(next.clamp(now(), until.max(now())));
            for host in lock(&self.world.net).run() {
                self.nodes[host].has_to_run = true;
            }
            for host in 0..self.hosts() {
                self.run_host(host);
            }
            self.take_answers();
            if next >= until {
                return;
            }
        }
    }

    /// Advances time until `condition` holds. False if it does not hold before `until`.
    pub(crate) fn run_until(&mut self, until: Ns, condition: impl Fn(&Self) -> bool) -> bool {
        while now() < until && !self.is_violated() {
            if condition(self) {
                return true;
            }
            self.run(now() + 20 * MS);
        }
        false
    }

    fn run_host(&mut self, host: usize) {
        let node = &mut self.nodes[host];
        let Some(running) = node.running.as_mut().filter(|_| !node.is_paused) else { return };
        let is_due = running.next_timer.is_some_and(|at| at <= now());
        if !node.has_to_run && !is_due {
            return;
        }
        node.has_to_run = false;
        let process: Arc<dyn host::Host> = Arc::clone(&running.process) as _;
        enter(Some(process));
        libc_overrides::set_wall_offset_ms(node.wall_offset_ms);
        running.next_timer = libc_overrides::run_until_idle(&running.runtime);
        enter(None);
        if let Some(reason) = running.process.ended_itself() {
            self.note(format_args!("node {} ends itself: {reason}", host + 1));
            self.end(host, CrashKind::Process);
            // A restart would hide most bugs that end a process: only a disk that fails is a valid reason.
            if !reason.starts_with(STORE_REFUSED) {
                self.violated(format!("node {} ended itself: {reason}", host + 1));
            }
        } else if self.nodes[host].is_lost && self.handle(host).is_some() {
            self.violated(format!("node {} started without the store it lost", host + 1));
        } else if let Some(why) = self.start_error(host) {
            self.refused(host, &why);
        }
    }

    /// Handles a node that does not start: correct if it has lost its store or its disk failed during this start, and a violation
    /// otherwise.
    fn refused(&mut self, host: usize, why: &str) {
        self.note(format_args!("node {} does not start: {why}", host + 1));
        let has_disk_failed = lock(&self.world.disks[host]).has_failed;
        self.end(host, CrashKind::Process);
        if !self.nodes[host].is_lost && !has_disk_failed {
            self.violated(format!("node {} does not start: {why}", host + 1));
        }
    }

    // Clients.

    /// Begins an operation on `host`, if a member runs there.
    pub(crate) fn begin(&mut self, host: usize, operation: Operation) -> Option<u64> {
        let handle = self.handle(host)?;
        let id = self.next_operation;
        self.next_operation += 1;
        self.note(format_args!("client {id} at node {}: {}", host + 1, operation.words()));
        let ended = Arc::clone(&self.ended);
        let performed = operation.clone();
        self.spawn(host, async move {
            let outcome = client::perform(handle, performed).await;
            lock(&ended).push((id, outcome));
        });
        self.begun.insert(id, PendingOperation { operation, host, floor: self.history.floor() });
        Some(id)
    }

    /// Spawns another task in the process on `host`.
    pub(crate) fn spawn(&mut self, host: usize, work: impl Future<Output = ()> + Send + 'static) {
        let node = &mut self.nodes[host];
        if let Some(running) = &node.running {
            running.runtime.spawn(work);
            node.has_to_run = true;
        }
    }

    pub(crate) fn is_under_way(&self, operation: u64) -> bool {
        self.begun.contains_key(&operation)
    }

    fn take_answers(&mut self) {
        let ended = std::mem::take(&mut *lock(&self.ended));
        for (id, outcome) in ended {
            // The operation's process may have ended at the same moment.
            let Some(begun) = self.begun.remove(&id) else { continue };
            self.note(format_args!("client {id}: {outcome:?}"));
            if let Some(what) = self.history.ended(id, &begun.operation, begun.floor, &outcome) {
                self.violated(format!("client {id} at node {}: {what}", begun.host + 1));
            }
        }
    }
}

/// The text of an error and its causes.
fn chain(error: &(dyn std::error::Error + 'static)) -> String {
    let causes = std::iter::successors(error.source(), |cause| cause.source());
    causes.fold(error.to_string(), |words, cause| format!("{words}: {cause}"))
}
