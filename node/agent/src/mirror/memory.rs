//! A task's memory of its earlier passes. It paces actions and words problems. Safety depends only on the ticket.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use holm_model::mirror::Mirror;
use holm_model::mirror::plan::Step;
use holm_model::mirror::record::{Change, CopyState, Ticket};
use holm_model::mirror::status::{DiskState, Link};
use holm_model::{NodeId, State, limits};
use holm_vmm::drbd::Observed;
use uuid::Uuid;

use super::decide::{Action, Local};

/// How long a primary waits for a peer to connect. DRBD tries every four seconds.
const CONNECT_LIMIT: Duration = Duration::from_secs(12);
/// How long a new owner waits for the previous primary to step down.
const ROLE_LIMIT: Duration = Duration::from_secs(3);
/// After this many connections that DRBD has ended at once, the copies count as irreconcilable.
const REJECTIONS: u32 = 3;
/// The pause before an action is repeated. It doubles up to the maximum.
const PAUSE: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(15);
/// Each admission over a broken link costs several log entries and one failed operation.
const ADMISSION_PAUSE_MAX: Duration = Duration::from_secs(120);
/// The longest pause between two attempts while a guest may be waiting.
const URGENT_PAUSE_MAX: Duration = Duration::from_secs(1);

/// The memory of one task.
pub struct Memory {
    ticket: Ticket,
    attach_refused: bool,
    connecting_since: Option<Instant>,
    peer_primary_since: Option<Instant>,
    /// Whether this node has asked DRBD to connect, and has not disconnected since.
    is_connection_wanted: bool,
    rejections: u32,
    /// Since when attempts to reach this address of a healthy node have failed.
    unreached: Option<(Instant, SocketAddr)>,
    observing: Failures,
    attaching: Failures,
    connecting: Failures,
    saving: Failures,
    last: Option<Action>,
    repeats: Pace,
    /// A failing disk or link lets these actions succeed, and undoes them soon afterwards.
    attaches: Pace,
    admissions: Pace,
}

/// The latest cause and the number of consecutive failures.
#[derive(Default)]
struct Failures(Option<(String, u32)>);

impl Failures {
    fn note(&mut self, cause: Option<&String>) {
        let count = self.0.as_ref().map_or(0, |(_, count)| *count);
        self.0 = cause.map(|cause| (limits::clip(cause), count.saturating_add(1)));
    }

    /// A single failure is not worth a report.
    fn lasting(&self) -> Option<String> {
        self.0.as_ref().filter(|(_, count)| *count >= 3).map(|(cause, _)| cause.clone())
    }
}

#[derive(Default)]
struct Pace {
    count: u32,
    at: Option<Instant>,
}

impl Pace {
    fn due_at(&self, first: Duration, most: Duration) -> Option<Instant> {
        let pause = first.saturating_mul(1 << self.count.saturating_sub(1).min(16));
        self.at.map(|at| at + pause.min(most))
    }

    fn note(&mut self, now: Instant) {
        *self = Self { count: self.count.saturating_add(1), at: Some(now) };
    }
}

impl Memory {
    pub fn new() -> Self {
        Self {
            ticket: new_ticket(),
            attach_refused: false,
            connecting_since: None,
            peer_primary_since: None,
            is_connection_wanted: false,
            rejections: 0,
            unreached: None,
            observing: Failures::default(),
            attaching: Failures::default(),
            connecting: Failures::default(),
            saving: Failures::default(),
            last: None,
            repeats: Pace::default(),
            attaches: Pace::default(),
            admissions: Pace::default(),
        }
    }

    /// Records an observation, and completes `local` from the memory.
    pub fn observe(
        &mut self,
        local: Local,
        state: &State,
        mirror: Option<&Mirror>,
        observed: &Observed,
        now: Instant,
    ) -> Local {
        let status = observed.status;
        let is_owner = mirror.is_some_and(|mirror| mirror.record.owner == Some(local.me));
        let since = |since: Option<Instant>, holds: bool| holds.then(|| since.unwrap_or(now));
        self.connecting_since = since(self.connecting_since, matches!(status.link, Link::Connecting(_)));
        self.peer_primary_since =
            since(self.peer_primary_since, is_owner && !status.primary && observed.peer_is_primary);
        self.attach_refused &= status.primary;
        if status.link == Link::StandAlone && std::mem::take(&mut self.is_connection_wanted) {
            self.rejections += 1;
        }
        if status.mirrored() || observed.progress.is_some() {
            self.rejections = 0;
        }
        if status.mirrored() {
            (self.attaches, self.admissions, self.attaching) = Default::default();
        }
        self.observing.note(None);
        if status.primary || mirror.is_none_or(|it| !it.unsaved_blocks.contains_key(&local.me)) {
            self.saving.note(None);
        }
        let peer = mirror.and_then(|mirror| Some((mirror, mirror.other_than(local.me)?.node)));
        let is_expected = peer.is_some_and(|(mirror, node)| {
            state.nodes.get(&node).is_some_and(|it| it.up && it.fence.is_none())
                && !mirror.problems.contains_key(&node)
                && mirror.dropped().is_none_or(|dropped| dropped.node != local.me)
        });
        if !is_expected {
            // A node that returns is admitted at once.
            self.admissions = Pace::default();
        }
        if status.connected() || !is_expected {
            (self.unreached, self.connecting) = Default::default();
        } else if let Some(peer) = &observed.peer {
            self.unreached = Some((self.unreached.map_or(now, |(since, _)| since), peer.remote));
        }
        let is_over = |since: Option<Instant>, limit| since.is_some_and(|since| now - since >= limit);
        Local {
            ticket: self.ticket,
            attach_refused: self.attach_refused,
            peer_overdue: is_over(self.connecting_since, CONNECT_LIMIT),
            peer_keeps_role: is_over(self.peer_primary_since, ROLE_LIMIT),
            is_rejected: self.rejections >= REJECTIONS,
            ..local
        }
    }

    /// The time before which `action` is not tried again.
    pub fn due_at(&self, action: &Action) -> Option<Instant> {
        let repeated =
            self.repeats.due_at(PAUSE, URGENT_PAUSE_MAX).filter(|_| self.last.as_ref() == Some(action));
        let paced = match action {
            Action::Seed | Action::Step(Step::Attach) => self.attaches.due_at(PAUSE * 10, PAUSE_MAX),
            Action::Step(Step::Propose(command)) if matches!(command.change, Change::Admit(..)) => {
                self.admissions.due_at(PAUSE * 10, ADMISSION_PAUSE_MAX)
            }
            Action::Step(Step::Connect { .. }) if self.rejections > 0 => {
                self.repeats.at.map(|at| at + URGENT_PAUSE_MAX * self.rejections.min(10))
            }
            _ => None,
        };
        repeated.max(paced)
    }

    /// Records an action before it is performed.
    pub fn begin(&mut self, action: &Action, now: Instant) {
        if self.last.replace(action.clone()).as_ref() != Some(action) {
            self.repeats = Pace::default();
        }
        self.repeats.note(now);
        match action {
            Action::Seed | Action::Step(Step::Attach) => self.attaches.note(now),
            Action::Step(Step::Propose(command)) if matches!(command.change, Change::Admit(..)) => {
                self.admissions.note(now)
            }
            // An admission allows one connection (rule 29c).
            Action::Step(Step::Connect { .. }) => self.ticket = new_ticket(),
            Action::Step(Step::Disconnect) | Action::Down => self.is_connection_wanted = false,
            Action::Step(Step::Delete) => (self.is_connection_wanted, self.rejections) = (false, 0),
            _ => {}
        }
    }

    /// Records the result of an action. Returns whether a failure is worth a line in the log.
    pub fn end(&mut self, action: &Action, result: &Result<(), String>) -> bool {
        match action {
            Action::Step(Step::Connect { .. }) => {
                self.is_connection_wanted = result.is_ok();
                self.connecting.note(result.as_ref().err());
            }
            Action::SaveBlocks(_) => self.saving.note(result.as_ref().err()),
            Action::Seed | Action::Dissolve | Action::Step(Step::Attach) => {
                self.attaching.note(result.as_ref().err())
            }
            _ => {}
        }
        result.is_err() && self.repeats.count.is_power_of_two()
    }

    pub fn fail_to_observe(&mut self, cause: &String) {
        self.observing.note(Some(cause));
    }

    pub fn refuse_attach(&mut self) {
        self.attach_refused = true;
    }

    /// Whether a time limit is running, so that the task must look again soon.
    pub fn is_timing(&self) -> bool {
        self.connecting_since.is_some_and(|since| since.elapsed() <= CONNECT_LIMIT * 2)
            || self.peer_primary_since.is_some()
    }

    /// Why this node cannot use its copy.
    pub fn problem(&self, me: NodeId, mirror: &Mirror, observed: Option<&Observed>) -> Option<String> {
        let (own, peer) = mirror.record.pair(me)?;
        let Some(observed) = observed else { return self.observing.lasting() };
        if let Some(cause) = self.attaching.lasting().filter(|_| !is_serving(observed)) {
            return Some(cause);
        }
        let is_unusable = matches!(observed.status.disk, DiskState::Inconsistent | DiskState::Outdated);
        let problem = if mirror.is_offline || mirror.is_seeding() {
            return None;
        } else if !observed.storage_usable {
            "its storage is full or has failed"
        } else if observed.status.primary && observed.attachment.is_none() {
            "its storage has reported an error"
        } else if (peer.state == CopyState::Dropped || mirror.record.clean) && is_unusable {
            "the files are incomplete or outdated, although the cluster recorded them as current"
        } else if self.rejections >= REJECTIONS
            && own.state == CopyState::Unverified
            && peer.state == own.state
        {
            "DRBD cannot determine which of the two copies is newer"
        } else {
            return None;
        };
        Some(problem.to_owned())
    }

    /// Why this node cannot replicate, although its own copy is usable.
    pub fn obstacle(&self, observed: &Observed, now: Instant) -> Option<String> {
        let unreached = self.unreached.filter(|(since, _)| now - *since >= CONNECT_LIMIT * 2).map(|(_, remote)| {
            format!("DRBD cannot connect to the other node at {remote}. Check the link and the firewalls between the nodes")
        });
        self.attaching
            .lasting()
            .filter(|_| is_serving(observed))
            .or(self.saving.lasting())
            .or(self.connecting.lasting())
            .or(unreached)
    }
}

/// Whether the disks that a guest uses are intact. A failed attach then concerns only a new disk.
fn is_serving(observed: &Observed) -> bool {
    observed.status.primary && observed.has_attached_disk && observed.storage_usable
}

fn new_ticket() -> Ticket {
    Ticket(Uuid::new_v4().as_fields().0)
}
