//! The input of a check, which the CLI or a node has collected.

use std::time::Duration;

use holm_api::check::{Finding, ProblemList};
use holm_api::text::{self, Now};
use holm_api::{
    AccessStatus, Cell, Checkpoint, Cluster, ClusterPolicy, ClusterRecovery, Health, Node, Timestamp, Vm,
};

/// The answers of all nodes.
pub struct Observations {
    /// Who contacted the nodes, as messages name it: `this command`, or the name of a node.
    pub observer: String,
    pub observer_version: &'static str,
    /// Endpoints as given, with their daemon's answer or error. A node has none.
    pub endpoints: Vec<(String, Result<(), String>)>,
    /// What the daemons at these endpoints say of themselves.
    pub contacted: Vec<Health>,
    /// Whether the cluster has a quorum; if not, why.
    pub quorum: Result<(), String>,
    /// The cluster as any node knows it.
    pub cluster: Option<Cluster>,
    pub nodes: Vec<Node>,
    /// Every node's own answer, by name.
    pub responses: Vec<(String, Result<NodeResponse, String>)>,
    /// States of the nodes at one log index, from the latest round in which most nodes were at the same.
    pub checkpoints: Vec<Checkpoint>,
    /// The VMs of all projects, each with its [`text::name_among_all`].
    pub vms: Vec<Vm>,
    /// The policy for leases and fencing; none if it cannot be read.
    pub policy: Option<ClusterPolicy>,
    pub now: Now,
    /// The warnings of the scheduler's policy.
    pub warnings: Vec<String>,
    /// None if the caller may not read it, or the cluster runs an older release.
    pub access: Option<AccessStatus>,
    /// Clusters that have joined this one.
    pub cells: Vec<Cell>,
    /// The time zones of backups that the responding node lacks. The list of problems knows only the cluster state.
    pub time_zone_problems: Vec<String>,
    /// The warnings of backup repositories, which do not fail the check.
    pub backup_warnings: Vec<String>,
    /// None if the daemon is too old to have the list.
    pub problems: Option<ProblemList>,
    /// The findings of a daemon of another release, whose list can be missing or incomplete. They replace all but the probes.
    pub served: Option<Vec<Finding>>,
    /// The checks whose records could not be read, with the causes.
    pub unread: Vec<(&'static str, String)>,
}

impl Observations {
    /// Whether a node answers of which the cluster has yet to hear, as in the first second after it was started.
    pub fn awaits_nodes(&self) -> bool {
        let mut nodes = self.nodes.iter().zip(&self.responses);
        let is_unreported = |node: &Node| {
            let mut unreported = self.recovery().into_iter().flat_map(|recovery| &recovery.unreported_nodes);
            node.hypervisor.is_none() || unreported.any(|unreported| unreported.node == node.name)
        };
        self.quorum.is_ok()
            && nodes.any(|(node, (_, answer))| answer.is_ok() && (!node.up || is_unreported(node)))
    }

    /// Drops the endpoints at which the cluster has no node any more. If no endpoint is a node's own address, the user reaches the
    /// nodes through a router, and all endpoints are kept.
    pub fn forget_former_members(&mut self) {
        let is_member =
            |endpoint: &str| self.nodes.iter().any(|node| endpoint == format!("https://{}", node.api_addr));
        if self.endpoints.iter().any(|(endpoint, _)| is_member(endpoint)) {
            self.endpoints.retain(|(endpoint, _)| is_member(endpoint));
        }
        self.contacted.retain(|health| !health.removed);
    }

    /// None if the cluster was never recovered, or runs an older release.
    pub fn recovery(&self) -> Option<&ClusterRecovery> {
        self.cluster.as_ref()?.recovery.as_ref()
    }
}

/// A node's own answer.
pub struct NodeResponse {
    pub health: Health,
    /// How far the node's clock is ahead of this machine's; exact to about a second.
    pub clock_ahead_ms: Option<i64>,
}

impl NodeResponse {
    /// A response with the header `date`, which arrived `elapsed` after its request was `sent`.
    pub fn new(health: Health, date: Option<&str>, sent: Now, elapsed: Duration) -> Self {
        let half_way = i64::try_from(elapsed.as_millis() / 2).unwrap_or(0);
        // The header has whole seconds: on average half a second has passed since.
        let clock_ahead_ms = date.and_then(http_date_ms).map(|date| date + 500 - (sent.0 + half_way));
        Self { health, clock_ahead_ms }
    }
}

/// Milliseconds since 1970 of `Mon, 30 Nov 2026 12:35:44 GMT`.
fn http_date_ms(date: &str) -> Option<i64> {
    const MONTHS: [&str; 12] =
        ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];
    let mut words = date.split(' ').skip(1);
    let (day, month, year, time) = (words.next()?, words.next()?, words.next()?, words.next()?);
    let month = MONTHS.iter().position(|name| *name == month)? + 1;
    text::unix_ms(&Timestamp(format!("{year}-{month:02}-{day}T{time}Z")))
}
