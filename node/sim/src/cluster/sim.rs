//! The simulation itself: its state, the loop over events, and the outcome.

use std::fmt::Write;

use holm_model::{ClusterId, VmId};
use holm_node_base::lease::Holder;
use holm_sched::Controller;
use uuid::Uuid;

use super::client::Client;
use super::event::{Event, EventQueue, Message, Ms, NodeIndex, Process};
use super::host::Host;
use super::log::Log;
use super::network::Network;
use super::node::Daemon;
use super::statistics::Statistics;
use crate::rng::Rng;

/// Number of nodes of the cluster.
pub const NODES: usize = 3;
/// How long faults happen.
const FAULTS_FOR: std::ops::Range<Ms> = 40_000..140_000;
/// Time limit for a healed cluster to reach all goals: leases and fences run out, restarts back off.
const SETTLE: Ms = 240_000;

/// A fault of the product that can be planted, to see that the checks find it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Bug {
    /// Shims let VMs run on after their lease ends.
    ShimIgnoresLease,
    /// The leader grants without asking a quorum.
    GrantWithoutQuorum,
    /// The leader fences a node that is silent for two seconds.
    FenceWithoutWait,
    /// Starts ignore the lease and the age of the replica.
    StartWithoutLicence,
    /// The released mark is lost when the daemon restarts.
    MarkNotDurable,
    /// One replica applies another command.
    ImpureApply,
    /// Some reports of placements are lost.
    ReportLost,
}

/// Parameters of a run.
#[derive(Clone, Debug, Default)]
pub struct Options {
    pub seed: u64,
    pub bug: Option<Bug>,
    /// Whether to keep every event as a line.
    pub trace: bool,
}

/// The result of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outcome {
    /// The first violation, with its time.
    pub violation: Option<String>,
    /// Lines of the trace, if requested.
    pub trace: String,
    pub figures: Statistics,
}

/// The whole state of the simulation.
pub struct Sim {
    pub now: Ms,
    pub heap: EventQueue,
    pub rng: Rng,
    pub options: Options,
    pub network: Network,
    pub log: Log,
    pub hosts: Vec<Host>,
    pub daemons: Vec<Daemon>,
    pub client: Client,
    pub controllers: Vec<Box<dyn Controller>>,
    pub healed_at: Option<Ms>,
    pub boots: u128,
    pub starts: u64,
    pub figures: Statistics,
    pub violation: Option<String>,
    pub trace: String,
}

/// Runs one seed to its end.
pub fn run(options: Options) -> Outcome {
    let mut sim = Sim::new(options);
    sim.begin();
    while sim.violation.is_none() && !sim.is_over() {
        let Some((at, event)) = sim.heap.pop() else { break };
        sim.now = at;
        sim.figures.events += 1;
        sim.handle(event);
    }
    sim.figures.entries = sim.log.committed();
    Outcome { violation: sim.violation, trace: sim.trace, figures: sim.figures }
}

impl Sim {
    fn new(options: Options) -> Self {
        let mut rng = Rng::new(options.seed);
        let hosts: Vec<Host> =
            (0..NODES).map(|n| Host::new(1 + n as u128, 980_000 + rng.below(40_000))).collect();
        let daemons = (0..NODES)
            .map(|node| {
                let process = Process { node, number: 0 };
                Daemon::new(process, 0, Default::default(), 0, Holder::default())
            })
            .collect();
        Self {
            now: 0,
            heap: EventQueue::default(),
            network: Network::new(NODES),
            log: Log::new(),
            hosts,
            daemons,
            client: Client::default(),
            controllers: holm_sched::controllers::all(),
            healed_at: None,
            boots: NODES as u128 + 1,
            starts: 0,
            figures: Statistics::default(),
            violation: None,
            trace: String::new(),
            rng,
            options,
        }
    }

    fn begin(&mut self) {
        self.client.prepare(&mut self.log);
        for node in 0..NODES {
            self.wake_daemon(node);
        }
        self.heap.push(0, Event::Election);
        self.heap.push(3_000, Event::Client);
        self.heap.push(5_000 + self.rng.below(5_000), Event::Fault);
        if self.rng.percent(50) {
            self.heap.push(6_000 + self.rng.below(10_000), Event::Operator);
        }
        let faults_until = FAULTS_FOR.start + self.rng.below(FAULTS_FOR.end - FAULTS_FOR.start);
        self.heap.push(faults_until, Event::Heal);
    }

    /// Schedules the periodic tasks of a daemon that has just started.
    pub fn wake_daemon(&mut self, node: NodeIndex) {
        let process = self.daemons[node].process;
        let at = self.now + self.rng.below(200);
        self.heap.push(at, Event::Beat(process));
        self.heap.push(at, Event::Look(process));
    }

    fn is_over(&mut self) -> bool {
        let Some(healed_at) = self.healed_at else { return false };
        if self.figures.settled_after > 0 {
            return true;
        }
        if self.now > healed_at + SETTLE {
            let why = self.unsettled().unwrap_or_else(|| "nothing is left to wait for".to_owned());
            self.violate(format!("{} s after the healing: {why}", SETTLE / 1_000));
            return true;
        }
        false
    }

    /// The id of the cluster in the product.
    pub fn cluster(&self) -> ClusterId {
        ClusterId(Uuid::from_u128(1))
    }

    /// Records a violation; the first one counts.
    pub fn violate(&mut self, what: String) {
        self.note(|| format!("VIOLATION: {what}"));
        let at = self.now;
        self.violation.get_or_insert_with(|| format!("at {at} ms: {what}"));
    }

    /// Adds a line to the trace, if one is kept.
    pub fn note(&mut self, line: impl FnOnce() -> String) {
        if self.options.trace {
            let _ = writeln!(self.trace, "{:>7} {}", self.now, line());
        }
    }

    /// Whether `bug` is planted.
    pub fn has(&self, bug: Bug) -> bool {
        self.options.bug == Some(bug)
    }

    /// Whether the daemon of `node` runs and is not paused.
    pub fn runs(&self, node: NodeIndex) -> bool {
        let daemon = &self.daemons[node];
        self.hosts[node].on && daemon.up && self.awake_at(node) <= self.now
    }

    /// Time at which a paused daemon continues.
    fn awake_at(&self, node: NodeIndex) -> Ms {
        self.daemons[node].paused_until.max(self.hosts[node].frozen_until)
    }

    /// Whether `node` and a majority, itself included, hear each other.
    pub fn has_majority(&self, node: NodeIndex) -> bool {
        let peers = (0..NODES).filter(|peer| *peer != node);
        let joined = peers.filter(|peer| self.runs(*peer) && self.network.joined(node, *peer)).count();
        self.runs(node) && joined + 1 > NODES / 2
    }

    /// Sends a message on its way.
    pub fn send(&mut self, from: NodeIndex, to: NodeIndex, message: Message) {
        for at in self.network.arrivals(from, to, self.now, &mut self.rng) {
            self.heap.push(at, Event::Deliver { from, to, message: message.clone() });
        }
    }

    fn is_current(&self, process: Process) -> bool {
        let daemon = &self.daemons[process.node];
        daemon.up && daemon.process == process
    }

    fn handle(&mut self, event: Event) {
        let process = match &event {
            Event::Beat(p) | Event::Look(p) | Event::Lead(p) => Some(*p),
            Event::Work(p, _) | Event::Performed(p, ..) | Event::GaveUpWaiting(p, _) => Some(*p),
            Event::Round { process, .. } => Some(*process),
            Event::Deliver { to, .. } => Some(self.daemons[*to].process),
            _ => None,
        };
        if let Some(process) = process {
            if !self.is_current(process) {
                return;
            }
            let awake_at = self.awake_at(process.node);
            if awake_at > self.now {
                return self.heap.push(awake_at, event);
            }
        }
        if let Event::ShimReady { node, .. } | Event::LeaseDue { node, .. } | Event::Killed { node, .. } =
            event
        {
            let thaws_at = self.hosts[node].frozen_until;
            if thaws_at > self.now {
                return self.heap.push(thaws_at, event);
            }
        }
        self.happen(event);
    }

    fn happen(&mut self, event: Event) {
        match event {
            Event::Deliver { from, to, message } => self.deliver(from, to, message),
            Event::Beat(process) => self.beat(process),
            Event::Look(process) => self.look(process),
            Event::Lead(process) => self.lead(process),
            Event::Work(process, vm) => self.work(process, vm),
            Event::Performed(process, vm, step) => self.performed(process, vm, step),
            Event::GaveUpWaiting(process, id) => self.gave_up_waiting(process, id),
            Event::ShimReady { node, vm, start } => self.shim_ready(node, vm, start),
            Event::LeaseDue { node, vm, start } => self.lease_due(node, vm, start),
            Event::Killed { node, vm, start, cause } | Event::GuestEnds { node, vm, start, cause } => {
                self.ended(node, vm, start, cause);
            }
            Event::Round { process, term, round } => self.round(process, term, round),
            Event::Commit { term } => self.commit(term),
            Event::Election => self.election(),
            Event::Client => self.ask(),
            Event::Operator => self.operate(),
            Event::Fault => self.fault(),
            Event::Restart(node) => self.restart(node),
            Event::Heal => self.heal(),
        }
    }

    /// Checks that a VM does not run on two hosts.
    pub fn look_for_two(&mut self, vm: VmId) {
        let on: Vec<NodeIndex> = (0..NODES).filter(|node| self.hosts[*node].runs(vm, self.now)).collect();
        if on.len() > 1 {
            let on: Vec<String> = on.iter().map(|node| format!("n{}", node + 1)).collect();
            self.violate(format!("VM {} runs on {}", short(vm), on.join(" and ")));
        }
    }
}

/// A short form of a VM's id.
pub fn short(vm: VmId) -> u128 {
    vm.0.as_u128()
}
