//! The limits that keep a guest from disturbing its neighbours.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use crate::values::codes;
use crate::values::reply::Reason;

/// A lower limit would be smaller than single requests of a guest.
pub const DISK_BYTES_PER_S: RangeInclusive<u64> = 1 << 20..=1 << 40;
/// Cloud Hypervisor refills the budget ten times per second, and rounds down.
pub const DISK_IOPS: RangeInclusive<u64> = 10..=10_000_000;

/// Limits of a VM. They apply from its next start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(default, deny_unknown_fields)]
pub struct GuestLimits {
    /// The bytes per second that the guest may read and write on all its disks together, from 1 MiB to 1 TiB.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub disk_bytes_per_s: Option<u64>,
    /// The operations per second on all its disks together, from 10 to 10000000.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub disk_iops: Option<u64>,
    /// Hides the processor's virtualisation from the guest, which then cannot run VMs of its own.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub no_nested: bool,
}

impl GuestLimits {
    /// The limits as they are stored. None if nothing is limited.
    ///
    /// # Errors
    /// [`Reason::Invalid`] for a field such as `limits.disk_iops`.
    pub fn checked(&self) -> Result<Option<Self>, Reason> {
        let is_outside =
            |value: Option<u64>, range: RangeInclusive<u64>| value.is_some_and(|it| !range.contains(&it));
        let invalid =
            |field: &str, message| Err(Reason::Invalid { field: format!("limits.{field}"), message });
        if is_outside(self.disk_bytes_per_s, DISK_BYTES_PER_S) {
            return invalid("disk_bytes_per_s", codes::disk_bandwidth_invalid());
        }
        if let Some(iops) = self.disk_iops.filter(|_| is_outside(self.disk_iops, DISK_IOPS)) {
            return invalid("disk_iops", codes::out_of_range(&iops, DISK_IOPS.start(), DISK_IOPS.end()));
        }
        Ok(Some(*self).filter(|it| *it != Self::default()))
    }
}
