//! The leader's ledger of leases: the grants, how long each node has been silent, and which nodes may be fenced
//! (FENCING.md, rules 6 to 10). Pure: the caller passes the time, in milliseconds of `CLOCK_BOOTTIME`.
//!
//! Guarantees: [`Ledger::fenceable`] names a node only after every lease that any leader may have granted it has ended
//! by at least the margin, and no grant is given between [`Ledger::begin_fence`] and the moment its outcome is known.

use std::collections::{BTreeMap, BTreeSet};

use holm_model::vm::Vm;
use holm_model::{NodeId, Revision, State};

/// Longest pause between two ticks, in milliseconds. After a longer one the leader was not listening: silence counts
/// afresh.
pub const TICK_MAX_MS: u64 = 2_000;

/// The ledger of one leadership. A new leadership begins with an empty one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Ledger {
    /// Revision of the leadership's `BeginLeadership`, and when this process saw it applied.
    leadership: Option<(Revision, u64)>,
    /// Revision of the current freeze, and when this leadership first saw it.
    freeze: Option<(Revision, u64)>,
    /// Revision of the current policy, and when this leadership first saw it.
    policy: Option<(Revision, u64)>,
    ticked_at: u64,
    nodes: BTreeMap<NodeId, LeaseAccount>,
}

/// One node's account.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct LeaseAccount {
    /// End of the last lease that this leadership granted.
    lease_ends: u64,
    /// When this leadership last granted a lease.
    granted_at: u64,
    /// How long the node has sent no heartbeat while the leader could hear, in milliseconds.
    silent: u64,
    /// Number of proposed `FenceNode` commands whose outcome is unknown.
    fencing: u32,
    /// Since when every heartbeat of the node says that it holds no lease.
    unheld_since: Option<u64>,
    /// The fence last seen in the node's record; when that fence ends, the account begins anew.
    fence: Option<Revision>,
    /// The freeze after which the node's lease was seen to be short again.
    short: Option<Revision>,
}

/// A granted lease, which counts from the moment the node sent its heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GrantedLease {
    pub ttl_ms: u64,
}

/// Why a node gets no lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("the node is not a member of the cluster")]
    NoMember,
    #[error("the node is fenced. It must first confirm that it no longer runs the VMs that were moved away")]
    Fenced,
    #[error("the node is about to be fenced")]
    Fencing,
    #[error("the node's lease requests have failed for too long, so its VMs will be moved to other nodes")]
    HoldsNone,
    #[error("another host is using this node's identity")]
    OtherHost,
}

impl Ledger {
    /// Begins the ledger of the leadership in `state`, if it is a new one, and follows freeze and policy. All other
    /// methods expect a call of this one with the same state before them.
    pub fn follow(&mut self, state: &State, now: u64) {
        let Some(leadership) = state.leadership else { return };
        if self.leadership.is_none_or(|(revision, _)| revision != leadership.revision) {
            *self = Self { leadership: Some((leadership.revision, now)), ticked_at: now, ..Self::default() };
        }
        match &state.freeze {
            None => self.freeze = None,
            Some(freeze) if self.freeze.is_none_or(|(seen, _)| seen != freeze.revision) => {
                self.freeze = Some((freeze.revision, now));
            }
            Some(_) => {}
        }
        if self.policy.is_none_or(|(seen, _)| seen != state.policy.revision) {
            self.policy = Some((state.policy.revision, now));
        }
        self.nodes.retain(|node, _| state.nodes.contains_key(node));
        for node in state.nodes.values() {
            let account = self.nodes.entry(node.id).or_default();
            let fence = node.fence.as_ref().map(|fence| fence.revision);
            if account.fence != fence {
                let LeaseAccount { lease_ends, granted_at, fencing, short, .. } = *account;
                *account =
                    LeaseAccount { fence, lease_ends, granted_at, fencing, short, ..LeaseAccount::default() };
            }
            let short = state.freeze.as_ref().filter(|freeze| freeze.short.contains(&node.id));
            if let Some(freeze) = short.filter(|freeze| account.short != Some(freeze.revision)) {
                // The node made its lease short before it reported so, and has accepted no long one since (rule 10).
                account.short = Some(freeze.revision);
                account.lease_ends = account.lease_ends.min(now + state.policy.longest_ttl_ms);
            }
        }
    }

    /// Advances the time. `heard`: the leader itself completed a quorum round since the last tick, so that a node's
    /// silence is the node's own (rule 8).
    pub fn tick(&mut self, now: u64, heard: bool) {
        let passed = now.saturating_sub(self.ticked_at);
        self.ticked_at = now;
        let listening = heard && passed <= TICK_MAX_MS;
        for account in self.nodes.values_mut() {
            account.silent = if listening { account.silent + passed } else { 0 };
            if !listening {
                // Without a quorum no node gets a lease, the leader's own included: that is no fault of the nodes.
                account.unheld_since = None;
            }
        }
    }

    /// Whether `node` may get a lease. Checked when its heartbeat arrives, and again, with a state read after the
    /// round, before the grant is sent (rule 7).
    ///
    /// # Errors
    /// Why the node may not.
    pub fn may_grant(&self, state: &State, node: NodeId) -> Result<(), Refusal> {
        let record = state.nodes.get(&node).ok_or(Refusal::NoMember)?;
        if record.fence.is_some() {
            return Err(Refusal::Fenced);
        }
        let Some(account) = self.nodes.get(&node) else { return Err(Refusal::NoMember) };
        if account.fencing > 0 {
            return Err(Refusal::Fencing);
        }
        Ok(())
    }

    /// Notes a heartbeat of the node; `holds` says whether it held a lease when it sent it.
    ///
    /// # Errors
    /// If the node can hold no lease, and must go without one until it is fenced (rule 8).
    pub fn note_heartbeat(
        &mut self,
        state: &State,
        node: NodeId,
        holds: bool,
        now: u64,
    ) -> Result<(), Refusal> {
        let Some(account) = self.nodes.get_mut(&node) else { return Err(Refusal::NoMember) };
        if holds || account.lease_ends == 0 {
            account.unheld_since = None;
            return Ok(());
        }
        let since = *account.unheld_since.get_or_insert(now);
        let useless = now.saturating_sub(since) >= state.policy.lease_ttl_ms;
        // Refused only if a fence would bring VMs back.
        let wanted = useless && state.vms_on(node).any(Vm::fails_over);
        if wanted { Err(Refusal::HoldsNone) } else { Ok(()) }
    }

    /// Enters a grant that is being sent now.
    pub fn grant(&mut self, state: &State, node: NodeId, now: u64) -> GrantedLease {
        let ttl_ms = state.policy.lease_ttl_ms + self.frozen_for(state, now);
        let account = self.nodes.entry(node).or_default();
        account.lease_ends = account.lease_ends.max(now + ttl_ms);
        account.granted_at = now;
        account.silent = 0;
        GrantedLease { ttl_ms }
    }

    /// Milliseconds until the freeze ends, as this leadership counts, up to its limit for one lease; 0 without a freeze.
    fn frozen_for(&self, state: &State, now: u64) -> u64 {
        let Some(freeze) = state.freeze.as_ref().filter(|freeze| !freeze.over) else { return 0 };
        let Some((_, since)) = self.freeze else { return 0 };
        (since + freeze.for_ms).saturating_sub(now).min(freeze.extension_ms.unwrap_or(u64::MAX))
    }

    /// Nodes whose leases have all ended by at least the margin, whichever leader granted them, and that have been
    /// silent for as long (rules 8 and 10b).
    pub fn fenceable(&self, state: &State, now: u64) -> BTreeSet<NodeId> {
        let Some((_, began)) = self.leadership else { return BTreeSet::new() };
        let wait = state.policy.longest_ttl_ms.max(state.policy.lease_ttl_ms) + state.policy.margin_ms;
        let Some(extension) = state.lease_extension_ms() else { return BTreeSet::new() };
        if now < began + wait + extension {
            return BTreeSet::new();
        }
        let over = |account: &LeaseAccount| {
            account.fence.is_none()
                && now >= account.lease_ends + state.policy.margin_ms
                && account.silent.max(useless_for(account, now)) >= wait
                && (extension == 0 || now >= account.granted_at + wait + extension)
        };
        self.nodes.iter().filter(|(_, account)| over(account)).map(|(node, _)| *node).collect()
    }

    /// Begins a fence: the node gets no grant until [`end_fence`](Self::end_fence). False if it may not be fenced.
    pub fn begin_fence(&mut self, state: &State, node: NodeId, now: u64) -> bool {
        if !self.fenceable(state, now).contains(&node) {
            return false;
        }
        let account = self.nodes.entry(node).or_default();
        account.fencing += 1;
        true
    }

    /// Ends the wait for a `FenceNode` that was proposed in this leadership: its outcome is known.
    pub fn end_fence(&mut self, leadership: Revision, node: NodeId) {
        let ours = self.leadership.is_some_and(|(revision, _)| revision == leadership);
        if let Some(account) = self.nodes.get_mut(&node).filter(|_| ours) {
            account.fencing = account.fencing.saturating_sub(1);
        }
    }

    /// Whether leases under any earlier, longer ttl have ended, judged by this leadership under the current policy.
    pub fn longer_leases_ended(&self, state: &State, now: u64) -> bool {
        let (Some((_, began)), Some((seen, since))) = (self.leadership, self.policy) else { return false };
        let wait = state.policy.longest_ttl_ms + state.policy.margin_ms;
        seen == state.policy.revision && now >= began.max(since) + wait && state.freeze.is_none()
    }

    /// The freeze whose leases have all ended, whichever leader granted them, or have become short again.
    pub fn thawed(&self, state: &State, now: u64) -> Option<Revision> {
        let ((_, began), (seen, since)) = (self.leadership?, self.freeze?);
        let freeze = state.freeze.as_ref().filter(|freeze| freeze.revision == seen)?;
        if freeze.all_short(state) {
            return Some(seen);
        }
        let wait =
            freeze.for_ms.max(freeze.longest_ms) + state.policy.longest_ttl_ms + state.policy.margin_ms;
        (now >= began.max(since) + wait).then_some(seen)
    }
}

/// Milliseconds for which the node has sent heartbeats without holding a lease, which count as silence.
fn useless_for(account: &LeaseAccount, now: u64) -> u64 {
    account.unheld_since.map_or(0, |since| now.saturating_sub(since))
}

#[cfg(test)]
#[path = "ledger_tests.rs"]
mod tests;
