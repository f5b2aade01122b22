//! Asks the leader for this node's lease, once a second and at once while there is none. Writes each grant to the lease
//! file, then shows it to the rest of the daemon. A missing answer has no effect until the present lease ends.

use std::sync::Arc;
use std::time::Duration;

use holm_model::command::ShortenLease;
use holm_model::{BootId, Command};
use holm_raft::leases::{Heartbeat, HeartbeatReply};
use holm_raft::{Handle, cadence};
use holm_vmm::lease::{self, LeaseFile};
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::interval;
use tokio_util::sync::CancellationToken;

use super::current::Current;
use super::holder::{Granted, Holder};
use crate::consensus::propose::propose;
use crate::diagnostics::error_chain::chain;
use crate::host::clock;

/// Time between two heartbeats.
const PERIOD: Duration = Duration::from_secs(1);
/// Time between two heartbeats while there is no lease and the last heartbeat got no answer.
const RETRY: Duration = Duration::from_millis(200);
/// Time limit for the answer to a heartbeat.
const TIMEOUT: Duration = Duration::from_secs(2);
/// Number of heartbeats that may wait for an answer at the same time.
const IN_FLIGHT: usize = 2;

/// The time at which a heartbeat was sent, and its answer, if there was one.
type Answered = (u64, Option<HeartbeatReply>);

/// Keeps the lease, until cancelled. The present lease stays as it is: a daemon that restarts in time continues it.
pub async fn run(raft: Handle, current: Arc<Current>, boot_id: BootId, stop: CancellationToken) {
    let Some(file) = open(&current, &stop).await else { return };
    let holder = Holder::new(file.current());
    let mut renewer = Renewer { holder, file, raft, current, boot_id, logged: None, reporting: None };
    renewer.take_over();
    let mut beats = JoinSet::new();
    let mut period = interval(PERIOD);
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            _ = period.tick() => {
                period.reset_after(cadence::pause(PERIOD));
                renewer.log_if_expired();
                renewer.shorten();
                if !renewer.may_ask() {
                    period.reset_after(RETRY);
                } else if beats.len() < IN_FLIGHT {
                    beats.spawn(renewer.beat());
                }
            }
            Some(answered) = beats.join_next() => {
                if let Ok((sent_ns, Some(answer))) = answered {
                    renewer.answered(sent_ns, answer);
                }
                if !renewer.holder.holds(clock::boot_ns()) {
                    period.reset_after(RETRY);
                }
            }
        }
    }
}

/// Opens the lease file. Without it there can be no lease, so this tries until it succeeds.
async fn open(current: &Current, stop: &CancellationToken) -> Option<LeaseFile> {
    let path = current.file();
    let mut logged = false;
    loop {
        match LeaseFile::open_or_create(path) {
            Ok(file) => {
                if !file.is_in_memory() {
                    tracing::warn!(
                        path = %path.display(),
                        "the lease file is not on tmpfs, so a hanging disk can make this node lose its lease"
                    );
                }
                return Some(file);
            }
            Err(error) if !logged => {
                tracing::error!(
                    error = %chain(&error),
                    "cannot open the lease file, so this node cannot start failover VMs"
                );
                logged = true;
            }
            Err(_) => {}
        }
        tokio::select! {
            () = stop.cancelled() => return None,
            () = tokio::time::sleep(PERIOD) => {}
        }
    }
}

struct Renewer {
    raft: Handle,
    current: Arc<Current>,
    boot_id: BootId,
    file: LeaseFile,
    holder: Holder,
    /// The refusal, or end of the lease, that was last logged.
    logged: Option<String>,
    /// Task that reports to the cluster that the lease is short again.
    reporting: Option<JoinHandle<()>>,
}

impl Renewer {
    /// Shows the lease of an earlier process of the daemon: its VMs run under it, or should have ended.
    fn take_over(&self) {
        if let Some(lease) = self.holder.lease() {
            self.current.put(lease);
        }
    }

    /// Whether to ask for a lease. The leader gives one only to the host that the record names, so the first request
    /// waits until the report of this boot is applied. A live lease is renewed whatever this replica has seen.
    fn may_ask(&self) -> bool {
        let published = self.raft.state();
        let node = published.state.nodes.get(&self.raft.node_id());
        let reported = node.and_then(|node| node.report.as_ref());
        reported.is_some_and(|report| report.boot_id == self.boot_id) || self.holder.holds(clock::boot_ns())
    }

    fn beat(&self) -> impl Future<Output = Answered> + Send + use<> {
        // The lease counts from here, however long the heartbeat is delayed (rule 6).
        let sent_ns = clock::boot_ns();
        let (raft, boot_id) = (self.raft.clone(), self.boot_id);
        let holds = self.holder.holds(sent_ns);
        async move {
            match raft.heartbeat(Heartbeat { boot_id, holds }, TIMEOUT).await {
                Ok(answer) => (sent_ns, Some(answer)),
                Err(error) => {
                    tracing::debug!(%error, "a heartbeat failed");
                    (sent_ns, None)
                }
            }
        }
    }

    fn answered(&mut self, sent_ns: u64, answer: HeartbeatReply) {
        match answer {
            HeartbeatReply::Granted(grant) => {
                let ttl_ms = grant.ttl_ms.min(self.longest_ttl_ms());
                self.granted(Granted { sent_ns, ttl_ms, read_index: grant.read_index });
            }
            HeartbeatReply::Refused(why) if self.logged.as_ref() != Some(&why) => {
                tracing::warn!(why, "the leader refused to grant this node a lease");
                self.logged = Some(why);
            }
            HeartbeatReply::Refused(_) => {}
        }
    }

    /// Longest ttl of a grant: more than the policy's only if this replica has applied a freeze, and not its end (rule
    /// 10).
    fn longest_ttl_ms(&self) -> u64 {
        let published = self.raft.state();
        match &published.state.freeze {
            Some(freeze) if !freeze.over => u64::MAX,
            _ => published.state.policy.longest_ttl_ms,
        }
    }

    /// Shortens the lease to the policy's ttl after a freeze was called off, and then tells the cluster, which need not
    /// wait for the end of the long lease any more. No later grant makes it long again: once this replica has seen the
    /// end of the freeze, each counts for no more than the policy's ttl.
    fn shorten(&mut self) {
        let (published, me) = (self.raft.state(), self.raft.node_id());
        let Some(freeze) = published.state.freeze.as_ref().filter(|freeze| freeze.over) else { return };
        if freeze.short.contains(&me)
            || self.reporting.as_ref().is_some_and(|reporting| !reporting.is_finished())
        {
            return;
        }
        if let Some(lease) = self.holder.shortened(self.longest_ttl_ms(), clock::boot_ns()) {
            self.file.shorten(lease.id, lease.deadline_ns);
            self.holder.put(lease);
            self.current.put(lease);
        }
        let (raft, freeze) = (self.raft.clone(), freeze.revision);
        self.reporting = Some(tokio::spawn(async move {
            let reply = propose(&raft, Command::ShortenLease(ShortenLease { node: me, freeze })).await;
            tracing::debug!(?reply, "reported that the lease has its normal length again");
        }));
    }

    fn granted(&mut self, granted: Granted) {
        // Try twice at most: the lease may end between reading the clock and writing the file.
        for _ in 0..2 {
            let Some(lease) = self.holder.with(granted, clock::boot_ns()) else { return };
            match self.file.grant(lease.id, lease.deadline_ns) {
                Ok(()) => {
                    if self.holder.lease().map(|before| before.id) != Some(lease.id) {
                        tracing::info!(lease = %lease.id, ttl_ms = granted.ttl_ms, "acquired a new lease");
                    }
                    self.logged = None;
                    self.holder.put(lease);
                    self.current.put(lease);
                    return;
                }
                Err(lease::Error::Lapsed { .. }) => {}
                Err(error) => {
                    tracing::error!(error = %chain(&error), "cannot write the lease file");
                    return;
                }
            }
        }
    }

    fn log_if_expired(&mut self) {
        let Some(lease) = self.holder.lease().filter(|lease| !lease.lives(clock::boot_ns())) else { return };
        let text = format!("lease {} ended", lease.id);
        if self.logged.is_none() {
            tracing::warn!(
                lease = %lease.id,
                "the lease has expired. Failover VMs stay off on this node until it gets a new lease"
            );
            self.logged = Some(text);
        }
    }
}
