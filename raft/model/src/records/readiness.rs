//! The check that shows whether a VM's guest works, and its latest result.

use std::fmt;
use std::net::Ipv4Addr;

use serde::{Deserialize, Serialize};

use crate::values::codes;
use crate::values::defaults::is_default;
use crate::values::id::{Epoch, Timestamp};
use crate::values::reply::Reason;

const DEFAULT_TIMEOUT_S: u32 = 300;
const DEFAULT_FAIL_AFTER_S: u32 = 60;
const TIME_S_MAX: u32 = 3_600;
const PATH_MAX: usize = 1_024;
const REBOOTS_MAX: u32 = 24;

/// The check that a guest must pass after each boot. It needs either `port` or `agent`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct Readiness {
    /// A TCP port that must accept a connection.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub port: Option<u16>,
    /// An HTTP path on that port that must respond with a status from 200 to 399.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// The time that the guest may take after a boot. The default is 300.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeout_s: Option<u32>,
    /// The guest's own IPv4 address on a LAN, if Holm has not assigned it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>))]
    pub address: Option<Ipv4Addr>,
    /// Whether the guest agent must respond, instead of a port.
    #[serde(default, skip_serializing_if = "is_default")]
    pub agent: bool,
    /// Whether the check continues after the guest has passed it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub permanent: bool,
    /// How long a guest that was ready may fail a permanent check. The default is 60.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fail_after_s: Option<u32>,
    /// How often within 24 hours a permanent check may reboot the guest, up to 24. The default is 0.
    #[serde(default, skip_serializing_if = "is_default")]
    pub max_reboots: u32,
}

impl Readiness {
    /// How long the guest may fail the check before that is a problem.
    pub fn limit_s(&self, has_passed: bool) -> u32 {
        match has_passed {
            true => self.fail_after_s.unwrap_or(DEFAULT_FAIL_AFTER_S),
            false => self.timeout_s.unwrap_or(DEFAULT_TIMEOUT_S),
        }
    }

    /// Whether the site files of cluster version 8 cannot express this check.
    pub fn is_extended(&self) -> bool {
        self.port.is_none() || self.address.is_some() || self.agent || self.permanent
    }

    /// # Errors
    /// The first value that is out of range or contradicts another.
    pub fn validate(&self) -> Result<(), Reason> {
        let is_path = |path: &String| {
            path.starts_with('/') && path.len() <= PATH_MAX && path.bytes().all(|it| it.is_ascii_graphic())
        };
        let is_special =
            |it: Ipv4Addr| it.is_loopback() || it.is_link_local() || !(1..224).contains(&it.octets()[0]);
        let message = if self.agent == self.port.is_some()
            || self.agent && (self.path.is_some() || self.address.is_some())
        {
            codes::readiness_needs_target()
        } else if self.port == Some(0) {
            codes::readiness_bad_port()
        } else if !self.path.iter().all(is_path) {
            codes::readiness_bad_path(&PATH_MAX)
        } else if self.address.is_some_and(is_special) {
            codes::readiness_bad_address()
        } else if [false, true].into_iter().any(|it| !(1..=TIME_S_MAX).contains(&self.limit_s(it))) {
            codes::readiness_bad_time()
        } else if !self.permanent && (self.max_reboots > 0 || self.fail_after_s.is_some()) {
            codes::readiness_not_permanent()
        } else if self.max_reboots > REBOOTS_MAX {
            codes::readiness_many_reboots(&REBOOTS_MAX)
        } else {
            return Ok(());
        };
        Err(Reason::Invalid { field: "readiness".to_owned(), message })
    }
}

/// The value of the option `--readiness`.
impl fmt::Display for Readiness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { port, path, timeout_s, address, agent, permanent, fail_after_s, max_reboots } = self;
        let parts = [
            agent.then(|| "agent".to_owned()),
            port.map(|it| format!("port={it}")),
            path.as_ref().map(|it| format!("path={it}")),
            address.map(|it| format!("address={it}")),
            timeout_s.map(|it| format!("timeout={it}s")),
            permanent.then(|| "permanent".to_owned()),
            fail_after_s.map(|it| format!("fail-after={it}s")),
            (*max_reboots > 0).then(|| format!("max-reboots={max_reboots}")),
        ];
        f.write_str(&Vec::from_iter(parts.into_iter().flatten()).join(","))
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum ReadinessState {
    /// The guest has not passed the check since it booted, and still has time.
    #[default]
    Waiting,
    Ready,
    Failed,
}

/// The results of a VM's present check. Only changes are reported.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadinessRecord {
    /// `state` and `passed_in` apply only to this epoch and run.
    pub epoch: Epoch,
    pub run: u64,
    pub state: ReadinessState,
    /// The boot in which the guest has passed, as its node identifies it. A guest can boot several times in one run.
    pub passed_in: Option<String>,
    /// The beginning and the cause of the latest failure. It stays after a recovery, so that a rollout notices it.
    pub last_failure: Option<(Timestamp, String)>,
    /// The times of the recent reboots for a failure.
    pub reboots: Vec<Timestamp>,
}
