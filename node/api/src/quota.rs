//! Quotas: limits and usage of a project.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Limits and usage of one project.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Quota {
    pub project: String,
    /// Limits and usage by resource class (`VCPU`, `MEMORY_MB`, `DISK_GB`, `CUSTOM_…`), and `VMS` for the number of
    /// VMs.
    pub classes: BTreeMap<String, QuotaClass>,
    /// The part of the quota that cells may use for VMs that are created there, by cell and class. It counts as used in
    /// this cluster.
    #[serde(default)]
    pub lent: BTreeMap<String, BTreeMap<String, u64>>,
    /// In a cell, the usage and the share of the top's quota for VMs that are created in the cell. VMs that the top
    /// hands over do not count.
    #[serde(default)]
    pub borrowed: BTreeMap<String, QuotaClass>,
}

/// Usage and limit of one class.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct QuotaClass {
    pub used: u64,
    /// Maximum amount. Null if unlimited.
    pub limit: Option<u64>,
}

/// Body of `PUT /v1/quotas/{project}`, with limits by class. Null removes a limit, and omitted classes are unchanged.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SetQuota {
    pub limits: BTreeMap<String, Option<u64>>,
}

/// Body of `PUT /v1/quotas/{project}/cells/{cell}`, with amounts by class. Null withdraws an amount, and omitted
/// classes are unchanged.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct LendQuota {
    pub amounts: BTreeMap<String, Option<u64>>,
}
