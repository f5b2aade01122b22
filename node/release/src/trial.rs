//! The rules of a trial, in which a host runs a new release without depending on it.
//!
//! ```text
//!   begun ──launcher──► running ──new daemon: `good` names the release──► committed
//!     └────────────────────┴── deadline, exit or reboot ──► failed: every later start runs the good release
//! ```
//!
//! The new daemon moves the deadline for as long as it is healthy. The guard kills it when the deadline passes.

#[cfg(test)]
mod model;

use serde::{Deserialize, Serialize};

/// A reading of `CLOCK_BOOTTIME`.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Moment {
    pub boot: String,
    pub ms: u64,
}

/// A process, named uniquely within one boot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Process {
    pub pid: i32,
    pub start_ticks: u64,
}

/// The record of the latest trial. Old and new releases both write it, so fields are only added, with defaults.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Trial {
    /// The id of the cluster's upgrade. A host makes one trial for each.
    pub id: String,
    pub release: String,
    pub began: Moment,
    /// How long the new daemon may be unhealthy.
    pub timeout_ms: u64,
    /// The highest cluster version that the old release can read.
    pub cluster_version: u32,
    /// Whether the old release could reach the cell's top, so that the new one must too.
    pub needs_top: bool,
    pub guard: Process,
    /// Set before the new daemon starts.
    pub daemon: Option<Process>,
    pub failure: Option<String>,
}

/// The latest sign of life of the new daemon. It need not survive a power cut.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Renewal {
    pub id: String,
    /// When the daemon was last healthy.
    pub healthy_ms: u64,
    /// Why it is not healthy now.
    pub problem: Option<String>,
}

/// The guard's next step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Watch {
    Wait,
    Kill(Process),
    Done,
}

impl Trial {
    /// `good` is the release that the link names.
    pub fn is_committed(&self, good: Option<&str>) -> bool {
        good == Some(&self.release)
    }

    fn own<'a>(&self, renewal: Option<&'a Renewal>) -> Option<&'a Renewal> {
        renewal.filter(|renewal| renewal.id == self.id)
    }

    pub fn has_expired(&self, now: &Moment, renewal: Option<&Renewal>) -> bool {
        let healthy_ms = self.own(renewal).map_or(self.began.ms, |renewal| renewal.healthy_ms);
        now.boot != self.began.boot || now.ms >= healthy_ms.saturating_add(self.timeout_ms)
    }

    /// Whether the daemon that starts now is to be the new release.
    pub fn may_start(&self, now: &Moment) -> bool {
        self.daemon.is_none() && self.failure.is_none() && !self.has_expired(now, None)
    }

    /// Why the trial has failed, given that it is not committed and its daemon does not run.
    pub fn reason(&self, now: &Moment, renewal: Option<&Renewal>) -> String {
        let (release, seconds) = (&self.release, self.timeout_ms / 1_000);
        match (&self.failure, self.own(renewal).and_then(|renewal| renewal.problem.as_ref())) {
            (Some(failure), _) => failure.clone(),
            _ if now.boot != self.began.boot => {
                format!("the host lost its power or was rebooted during the trial of {release}")
            }
            _ if self.daemon.is_none() => {
                format!(
                    "{release} was not started in time. Check that the service runs the holmd in /usr/bin or /usr/local/bin"
                )
            }
            _ if !self.has_expired(now, renewal) => format!("holmd {release} crashed or was restarted"),
            (None, Some(problem)) => format!("holmd {release} {problem} for {seconds} s"),
            (None, None) => format!("holmd {release} hung for {seconds} s"),
        }
    }

    /// `now` must be read before the record. The launcher checks the deadline after it has recorded the daemon, so the guard
    /// either sees that daemon, or it never starts.
    pub fn watch(
        &self,
        now: &Moment,
        renewal: Option<&Renewal>,
        good: Option<&str>,
        is_daemon_alive: bool,
    ) -> Watch {
        match self.daemon {
            _ if self.is_committed(good) => Watch::Done,
            Some(_) if !is_daemon_alive => Watch::Done,
            None if self.failure.is_some() => Watch::Done,
            _ if !self.has_expired(now, renewal) => Watch::Wait,
            Some(daemon) => Watch::Kill(daemon),
            None => Watch::Done,
        }
    }
}
