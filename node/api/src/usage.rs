//! The measured resource use of VMs and nodes, now and in the past.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use uuid::Uuid;

use crate::query::Consistency;
use crate::time::Timestamp;

/// Seconds between two measurements.
pub const SAMPLE_PERIOD_S: u64 = 5;

/// Whether figures are available.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum UsageState {
    Measured,
    /// The first measurement is not complete yet.
    Pending,
    /// The VM is not running, so only its disk space is measured.
    Stopped,
    /// The VM is simulated, so it has no figures.
    Simulated,
    /// The VM has no node.
    Unplaced,
    /// The VM is in a cell. Request the usage of that single VM, or send the request to the cell.
    InCell,
    /// The node is down, or did not respond in time.
    Unreachable,
    /// The node runs a release that does not measure usage.
    Unsupported,
    /// There are no figures for another reason. Treat values that you do not know like this one.
    #[default]
    #[serde(other)]
    Unavailable,
}

/// The current resource use of a VM or a node. Rates are averages over the last five seconds. A figure that is not known
/// is null, never zero.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Usage {
    pub state: UsageState,
    /// Why there are no figures, or only some.
    pub reason: Option<String>,
    /// Time of the measurement, by the clock of the node.
    pub measured_at: Option<Timestamp>,
    /// Busy host CPUs. For a VM, this includes the work of its hypervisor.
    pub cpu_cores: Option<f64>,
    /// `cpu_cores` as a percentage of `cpus`. A VM can exceed 100.
    pub cpu_percent: Option<f64>,
    /// The average number of a VM's vCPUs that were ready to run, but waited for a host CPU. Null for a node.
    pub cpu_wait_cores: Option<f64>,
    /// `cpu_wait_cores` as a percentage of `cpus`.
    pub cpu_wait_percent: Option<f64>,
    /// The vCPUs of a VM, or the CPUs of a node.
    pub cpus: Option<u32>,
    /// Host memory that a VM occupies, or the memory of a node that is not available to new programs.
    pub memory_bytes: Option<u64>,
    pub memory_total_bytes: Option<u64>,
    /// Space that a VM's local disks occupy, or the used space of the file system that stores a node's VMs.
    pub disk_used_bytes: Option<u64>,
    pub disk_total_bytes: Option<u64>,
    /// Reads that the host serves from its page cache are not counted.
    pub disk_read_bytes_per_s: Option<u64>,
    pub disk_write_bytes_per_s: Option<u64>,
    /// Traffic of a VM's interfaces as its guest sees it, or of a node's physical interfaces.
    pub network_receive_bytes_per_s: Option<u64>,
    pub network_transmit_bytes_per_s: Option<u64>,
}

impl Usage {
    /// A usage without figures.
    pub fn missing(state: UsageState, reason: impl Into<String>) -> Self {
        Self { state, reason: Some(reason.into()), ..Self::default() }
    }
}

/// A VM with its current usage.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct VmUsage {
    pub id: Uuid,
    pub name: String,
    pub project: String,
    /// Name of the VM's node. Null while the VM is unplaced.
    pub node: Option<String>,
    pub usage: Usage,
}

/// A node with its current usage.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct NodeUsage {
    pub id: u64,
    pub name: String,
    pub usage: Usage,
}

/// Query parameters for a usage history.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct UsageHistoryQuery {
    /// Length of the period that ends now, from one minute to 31 days. The default is one hour.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[param(minimum = 60, maximum = 2_678_400)]
    pub last_s: Option<u32>,
    /// Length of one interval. It must be whole minutes, or whole hours for a period of more than a day. The default is
    /// one minute or one hour.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[param(minimum = 60, maximum = 2_678_400)]
    pub step_s: Option<u32>,
    /// `linearizable` (default) or `stale`.
    #[param(inline)]
    pub consistency: Consistency,
}

/// Average usage over consecutive intervals, oldest first. All arrays have the same length, and the last interval is not
/// complete yet. A figure that was not measured is null. The figures have the same meaning as in `Usage`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct UsageHistory {
    /// Name of the node that recorded the history.
    pub node: String,
    /// Whether the VM is simulated, so that no figures are recorded.
    pub simulated: bool,
    /// Reasons why data is missing, such as a damaged history that was replaced.
    pub warnings: Vec<String>,
    pub step_s: u32,
    /// The start of each interval, in seconds since 1970.
    pub times_s: Vec<u64>,
    pub cpu_cores: Vec<Option<f64>>,
    /// Absent in the responses of releases up to 0.5.0.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cpu_wait_cores: Vec<Option<f64>>,
    pub memory_bytes: Vec<Option<u64>>,
    pub disk_used_bytes: Vec<Option<u64>>,
    pub disk_read_bytes_per_s: Vec<Option<u64>>,
    pub disk_write_bytes_per_s: Vec<Option<u64>>,
    pub network_receive_bytes_per_s: Vec<Option<u64>>,
    pub network_transmit_bytes_per_s: Vec<Option<u64>>,
}
