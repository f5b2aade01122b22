//! The kinds of problems. `holm-wording` has the headline and the next action of each.

use serde::{Deserialize, Serialize};

use crate::values::version::Feature;

/// How much a problem matters. The worst comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Severity {
    Critical,
    /// Holm could not find out. This fails the check too.
    Unknown,
    /// It raises an alert, but does not fail the check.
    Warning,
    /// An operator has caused it. It raises no alert.
    Note,
}

impl Severity {
    pub fn fails_check(self) -> bool {
        self <= Self::Unknown
    }

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Critical => "critical",
            Self::Unknown => "unknown",
            Self::Warning => "warning",
            Self::Note => "note",
        }
    }
}

macro_rules! kinds {
    ($($kind:ident: $name:literal, $severity:ident, $check:literal, $feature:ident;)*) => {
        /// The kind of a problem, and of the alert that reports it.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        pub enum AlertKind {
            $($kind,)*
        }

        impl AlertKind {
            pub const ALL: &[Self] = &[$(Self::$kind),*];

            /// The kind as users see it.
            pub fn as_str(self) -> &'static str {
                match self { $(Self::$kind => $name,)* }
            }

            pub fn severity(self) -> Severity {
                match self { $(Self::$kind => Severity::$severity,)* }
            }

            /// The line of `holm check` that shows it.
            pub fn check(self) -> &'static str {
                match self { $(Self::$kind => $check,)* }
            }

            /// The feature that a cluster needs to store its alert.
            pub fn feature(self) -> Feature {
                match self { $(Self::$kind => Feature::$feature,)* }
            }
        }
    };
}

// Snapshots store alerts in this order, so add kinds at the end.
kinds! {
    NoQuorum: "no-quorum", Critical, "quorum", Alerts;
    NodeDown: "node-down", Critical, "nodes", Alerts;
    NodeUnusable: "node-unusable", Critical, "conditions", Alerts;
    CellDown: "cell-down", Critical, "cells", Alerts;
    DiskFilling: "disk-filling", Warning, "disks", Alerts;
    VmFailed: "vm-failed", Critical, "vms", Alerts;
    VmFailedOver: "vm-failed-over", Warning, "failover", Alerts;
    VmUnprotected: "vm-unprotected", Critical, "copies", Alerts;
    BackupTooOld: "backup-too-old", Warning, "backups", Alerts;
    DiskMissing: "disk-missing", Critical, "disks", Trash;
    SnapshotsFailing: "snapshots-failing", Critical, "snapshots", Trash;
    BackupFailed: "backup-failed", Critical, "backups", Repositories;
    BackupCheckFailed: "backup-check-failed", Critical, "backups", Repositories;
    DrillFailed: "drill-failed", Critical, "backups", Repositories;
    OnBattery: "on-battery", Critical, "conditions", Shutdowns;
    NodeDegraded: "node-degraded", Critical, "conditions", Problems;
    DiskFailing: "disk-failing", Critical, "conditions", Problems;
    DiskWorn: "disk-worn", Warning, "conditions", Problems;
    DiskUnrecorded: "disk-unrecorded", Critical, "disks", Problems;
    UpsUnreadable: "ups-unreadable", Unknown, "conditions", Problems;
    UpsBatteryWorn: "ups-battery-worn", Critical, "conditions", Problems;
    PowerAtRisk: "power-at-risk", Warning, "power", Problems;
    VmStuck: "vm-stuck", Critical, "vms", Problems;
    FailoverImpaired: "failover-impaired", Critical, "failover", Problems;
    CellUnhealthy: "cell-unhealthy", Critical, "cells", Problems;
    AlertsFailing: "alerts-failing", Critical, "alerts", Problems;
    TaskFailing: "task-failing", Critical, "conditions", Problems;
    RolloutFailed: "rollout-failed", Critical, "rollouts", Problems;
    CellAhead: "cell-ahead", Warning, "rollouts", Problems;
    UpgradeFailed: "upgrade-failed", Critical, "versions", Problems;
    CellWarning: "cell-warning", Warning, "cells", CellWarnings;
    VmImpaired: "vm-impaired", Critical, "vms", FitNodes;
    VmNotReady: "vm-not-ready", Critical, "vms", Readiness;
    RolloutDiskLost: "rollout-disk-lost", Warning, "rollouts", TrashHolds;
    CertificateExpiring: "certificate-expiring", Warning, "web", WebName;
    CertificateExpired: "certificate-expired", Critical, "web", WebName;
    WebUnavailable: "web-unavailable", Warning, "web", WebName;
    CellIgnoresTokens: "cell-ignores-tokens", Warning, "cells", IgnoredTokens;
    WritesStalled: "writes-stalled", Critical, "conditions", Lines;
    CellNodeFault: "cell-node-fault", Critical, "cells", Lines;
    VmLanMismatch: "vm-lan-mismatch", Warning, "vms", LanChecks;
    HostUpdateFailed: "host-update-failed", Warning, "updates", HostUpdates;
    SecurityUpdatesDue: "security-updates-due", Warning, "updates", HostUpdates;
    UpdatesUnknown: "updates-unknown", Note, "updates", HostUpdates;
    LvmUnfiltered: "lvm-unfiltered", Warning, "setup", HostUpdates;
    SignInsFailing: "sign-ins-failing", Warning, "web", Identities;
    AuditExportFailing: "audit-export-failing", Warning, "audit", AuditExport;
    VmUsbUnavailable: "vm-usb-unavailable", Critical, "vms", Usb;
    VmLongPause: "vm-long-pause", Warning, "backups", Pauses;
    TrashEvicted: "trash-evicted", Warning, "disks", KeptTrash;
    NetworkNotIsolated: "network-not-isolated", Warning, "access", SafeNetworks;
    NetworkUnencrypted: "network-unencrypted", Warning, "access", SafeNetworks;
    ClusterOpen: "cluster-open", Critical, "access", HostDefaults;
    VmHypervisorFaulty: "vm-hypervisor-faulty", Critical, "vms", ReleaseParts;
    HypervisorOutdated: "hypervisor-outdated", Warning, "versions", ReleaseParts;
    ReleaseIncomplete: "release-incomplete", Warning, "versions", ReleaseParts;
}
