//! One seed, one run: a cluster forms and serves clients while faults occur. Then all faults are repaired, and the
//! cluster must work as a whole and contain everything it acknowledged; and once more after a power failure of all
//! hosts.

use std::collections::BTreeMap;
use std::time::Duration;

use holm_model::version::CLUSTER_VERSION;
use holm_raft::Timing;
use holm_raft::faults::make_clusters_of_the_first_release;

use crate::client::{self, Operation};
use crate::cluster::Cluster;
use crate::disk::CrashKind;
use crate::faults::{self, Repair};
use crate::host::FsyncSpeed;
use crate::libc_overrides::{self, MS, Ns, now};
use crate::net::{LinkQuality, lock};
use crate::rng::Rng;
use crate::trace::Trace;

const SECOND: Ns = 1_000 * MS;
/// Longest time that a cluster may take to form, or to recover.
const PATIENCE: Ns = 90 * SECOND;

/// The faults of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Plan {
    /// Random faults, chosen by the seed.
    #[default]
    Faults,
    /// One member's data is replaced by an earlier copy.
    SetBack,
}

/// Result of a run.
#[derive(Clone, Debug)]
pub struct Report {
    pub violation: Option<String>,
    /// Number of lines in the trace, and a hash of them: equal for equal runs.
    pub trace: String,
    pub figures: String,
}

/// Runs `seed` on a new thread, which is simulated from its beginning. Works once per process: tokio counts its
/// runtimes, and derives random numbers from that count.
///
/// # Panics
/// If the simulation itself fails.
pub fn run(seed: u64, plan: Plan, prints: bool) -> Report {
    let thread = std::thread::Builder::new().name("simulation".to_owned()).stack_size(16 << 20);
    let simulated = thread.spawn(move || {
        libc_overrides::take_over(seed);
        Scenario::new(seed, prints).run(plan)
    });
    simulated.expect("a thread can be had").join().expect("a simulation does not panic")
}

struct Scenario {
    cluster: Cluster,
    rng: Rng,
    /// The current operation of each client.
    clients: Vec<Option<u64>>,
    next_number: u64,
    repairs: BTreeMap<(Ns, u64), Repair>,
    faults: u64,
    /// When a client next proposes a raise of the cluster version; none if the cluster began with the newest version.
    next_raise: Option<Ns>,
}

impl Scenario {
    fn new(seed: u64, prints: bool) -> Self {
        let mut rng = Rng::new(seed, 5);
        // The fourth host is a learner until a voter is lost.
        let few = if seed.is_multiple_of(3) { 4 } else { 3 };
        let hosts = if rng.percent(25) { 5 } else { few };
        let slowest = rng.between(1..8) * MS;
        let pace = LinkQuality { fastest: MS / 5, slowest, lost_percent: rng.below(3) };
        let timing = Timing {
            snapshot_every: rng.between(15..80),
            keep: rng.between(5..40),
            replace_voter_after: Duration::from_secs(4),
            ..Timing::default()
        };
        let trace = Trace::new(prints);
        let cluster = Cluster::new(seed, hosts, pace, timing, trace);
        let clients = vec![None; rng.index(3) + 1];
        let next_raise = rng.percent(50).then(|| now() + rng.between(2_000..20_000) * MS);
        if next_raise.is_some() {
            make_clusters_of_the_first_release();
        }
        Self { cluster, rng, clients, next_number: 1, repairs: BTreeMap::new(), faults: 0, next_raise }
    }

    fn run(mut self, plan: Plan) -> Report {
        self.form();
        match plan {
            Plan::Faults => {
                let until = now() + self.rng.between(10..25) * SECOND;
                self.break_things(until);
                self.heal("after the faults");
                self.expect_raise();
                self.lose_all_power();
                self.heal("after the power of all failed");
            }
            Plan::SetBack => self.set_back(),
        }
        let cluster = &self.cluster;
        let check = lock(&cluster.world.check);
        let counts: Vec<String> =
            cluster.history.counts.iter().map(|(what, count)| format!("{count} {what}")).collect();
        let figures = format!(
            "{} hosts, {} faults, {} commits, {} terms; {}",
            cluster.hosts(),
            self.faults,
            check.commits(),
            check.terms(),
            counts.join(", ")
        );
        Report { violation: check.violation().map(str::to_owned), trace: check.trace.summary(), figures }
    }

    fn form(&mut self) {
        let until = now() + PATIENCE;
        self.cluster.found();
        self.expect(until, "the first node leads", |cluster| leader(cluster).is_some());
        for host in 1..self.cluster.hosts() {
            self.cluster.join(host);
            self.expect(until, "a node becomes a member", |cluster| is_member(cluster, host));
        }
    }

    fn expect(&mut self, until: Ns, what: &str, condition: impl Fn(&Cluster) -> bool) {
        if !self.cluster.run_until(until, condition) && !self.cluster.is_violated() {
            self.cluster.violated(format!("not in time: {what}"));
        }
    }

    /// Causes faults until `until`, while clients go on.
    fn break_things(&mut self, until: Ns) {
        let mut next_fault = now() + self.rng.between(200..3_000) * MS;
        while now() < until && !self.cluster.is_violated() {
            self.work();
            if now() >= next_fault {
                self.faults += 1;
                for (at, repair) in faults::any(&mut self.cluster, &mut self.rng) {
                    self.repairs.insert((at, self.faults * 16 + self.repairs.len() as u64), repair);
                }
                next_fault = now() + self.rng.between(100..4_000) * MS;
            }
            self.repair();
            self.raise();
            let pause = self.rng.between(2..80) * MS;
            self.cluster.run(now() + pause);
        }
    }

    /// Proposes the next cluster version when it is due. Members that do not answer prevent the raise, so it is
    /// proposed repeatedly.
    fn raise(&mut self) {
        if self.next_raise.is_none_or(|at| now() < at) {
            return;
        }
        self.next_raise = Some(now() + self.rng.between(300..3_000) * MS);
        let host = self.rng.index(self.cluster.hosts());
        let Some(handle) = self.cluster.handle(host) else { return };
        self.cluster.note(format_args!("node {} is asked for the next version", host + 1));
        self.cluster.spawn(host, client::raise(handle));
    }

    /// Checks that every member leaves the format of the first release, unless a lost member prevents the raise.
    fn expect_raise(&mut self) {
        if self.next_raise.is_none() || (0..self.cluster.hosts()).any(|host| self.cluster.is_lost(host)) {
            return;
        }
        let until = now() + PATIENCE;
        let is_raised = |cluster: &Cluster| {
            members(cluster).all(|(_, handle)| handle.state().state.version() == CLUSTER_VERSION)
        };
        while now() < until && !self.cluster.is_violated() && !is_raised(&self.cluster) {
            self.raise();
            self.cluster.run(now() + 100 * MS);
        }
        self.expect(until, "the version rises", is_raised);
        // The logs have been taken over, or are about to be, when the power fails.
        let pause = self.rng.between(0..1_500) * MS;
        self.work_for(pause);
    }

    /// Begins an operation for every client that waits for none.
    fn work(&mut self) {
        for client in 0..self.clients.len() {
            if self.clients[client].is_some_and(|operation| self.cluster.is_under_way(operation)) {
                continue;
            }
            let host = self.rng.index(self.cluster.hosts());
            let operation = Operation::any(&mut self.rng, self.next_number);
            self.next_number += 1;
            self.clients[client] = self.cluster.begin(host, operation);
        }
    }

    fn repair(&mut self) {
        while let Some(entry) = self.repairs.first_entry().filter(|entry| entry.key().0 <= now()) {
            entry.remove().perform(&mut self.cluster);
        }
    }

    /// Replaces a member's data by an earlier copy: no process may end, and the member must get the entries that it
    /// lacks.
    fn set_back(&mut self) {
        let Some(leader) = leader(&self.cluster) else {
            return self.cluster.violated("nobody leads".to_owned());
        };
        let host = (leader + 1) % self.cluster.hosts();
        let before = self.rng.between(500..3_000) * MS;
        self.work_for(before);
        let copy = self.cluster.copy_disk(host);
        self.work_for(2 * SECOND);
        self.cluster.set_back(host, copy);
        self.cluster.start(host);
        self.work_for(4 * SECOND);
        self.heal("after a member was set back");
    }

    fn work_for(&mut self, time: Ns) {
        let until = now() + time;
        while now() < until && !self.cluster.is_violated() {
            self.work();
            self.cluster.run(now() + 20 * MS);
        }
    }

    fn lose_all_power(&mut self) {
        if self.cluster.is_violated() {
            return;
        }
        // The power fails in the middle of operations.
        for _ in 0..4 {
            self.work();
            let pause = self.rng.between(0..30) * MS;
            self.cluster.run(now() + pause);
        }
        for host in 0..self.cluster.hosts() {
            self.cluster.end(host, CrashKind::Power);
        }
    }

    /// Repairs all faults, and checks that the cluster works again.
    fn heal(&mut self, when: &str) {
        if self.cluster.is_violated() {
            return;
        }
        self.cluster.note(format_args!("all is healed {when}"));
        self.repairs.clear();
        {
            let mut net = lock(&self.cluster.world.net);
            net.heal();
            net.pace = LinkQuality { fastest: MS / 5, slowest: 3 * MS, lost_percent: 0 };
        }
        for host in 0..self.cluster.hosts() {
            *lock(&self.cluster.world.speeds[host]) = FsyncSpeed::Fine;
            let mut disk = lock(&self.cluster.world.disks[host]);
            (disk.fails_fsync, disk.is_full) = (false, false);
        }
        for host in 0..self.cluster.hosts() {
            self.cluster.pause(host, false);
            if !self.cluster.is_running(host) && !self.cluster.is_lost(host) {
                self.cluster.start(host);
            }
        }
        let until = now() + PATIENCE;
        self.expect(until, "the cluster works again", |cluster| leader(cluster).is_some());
        for host in 0..self.cluster.hosts() {
            self.serves(host, until);
        }
        self.expect(until, "all have applied the same", |cluster| {
            let mut applied = members(cluster).map(|(_, handle)| handle.state().log_index);
            let first = applied.next();
            applied.all(|index| Some(index) == first)
        });
        self.judge();
    }

    /// Checks that the member on `host` serves a write and a read.
    fn serves(&mut self, host: usize, until: Ns) {
        if self.cluster.is_lost(host) {
            return;
        }
        for is_write in [true, false] {
            let mut served = false;
            while !served && now() < until && !self.cluster.is_violated() {
                // Each attempt writes another name: an attempt that was reported to have no effect must have none,
                // whatever a later attempt does.
                let number = self.next_number;
                self.next_number += 1;
                let write = Operation::Write { number, keyed: true, lines: 0 };
                let begun = self.cluster.begin(host, if is_write { write } else { Operation::Read });
                let ended = |cluster: &Cluster| begun.is_none_or(|begun| !cluster.is_under_way(begun));
                let pause = now() + 50 * MS;
                self.cluster.run(pause);
                self.cluster.run_until(until, ended);
                served = begun.is_some_and(|begun| self.cluster.history.was_served(begun));
            }
            if !served && !self.cluster.is_violated() {
                let what = if is_write { "write" } else { "read" };
                self.cluster.violated(format!("not in time: node {} answers a {what}", host + 1));
            }
        }
    }

    fn judge(&self) {
        for (host, handle) in members(&self.cluster) {
            let published = handle.state();
            lock(&self.cluster.world.check).holds(host, published.log_index, &published.state);
            if let Some(what) = self.cluster.history.judge(&published.state) {
                self.cluster.violated(format!("at node {}: {what}", host + 1));
            }
        }
    }
}

fn members(cluster: &Cluster) -> impl Iterator<Item = (usize, holm_raft::Handle)> {
    (0..cluster.hosts()).filter_map(|host| cluster.handle(host).map(|handle| (host, handle)))
}

fn leader(cluster: &Cluster) -> Option<usize> {
    members(cluster).find(|(_, handle)| handle.status().borrow().leading).map(|(host, _)| host)
}

/// Whether all hosts up to `host` are members, of which an odd number votes, or both of two.
fn is_member(cluster: &Cluster, host: usize) -> bool {
    let voters = [1, 2, 3, 3, 5][host];
    let agrees = |handle: &holm_raft::Handle| {
        let status = handle.status();
        let status = status.borrow();
        status.voters.len() == voters && status.voters.len() + status.learners.len() == host + 1
    };
    members(cluster).filter(|(_, handle)| agrees(handle)).count() == host + 1
}
