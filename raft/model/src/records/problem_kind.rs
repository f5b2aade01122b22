//! The kinds of problems. `holm-wording` has the headline and the next action of each.

use serde::{Deserialize, Serialize};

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
    ($($kind:ident: $name:literal, $severity:ident, $check:literal, $version:literal;)*) => {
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

            /// The first cluster version that can store its alert.
            pub fn version(self) -> u32 {
                match self { $(Self::$kind => $version,)* }
            }
        }
    };
}

// Snapshots store alerts in this order, so add kinds at the end.
kinds! {
    NoQuorum: "no-quorum", Critical, "quorum", 6;
    NodeDown: "node-down", Critical, "nodes", 6;
    NodeUnusable: "node-unusable", Critical, "conditions", 6;
    CellDown: "cell-down", Critical, "cells", 6;
    DiskFilling: "disk-filling", Warning, "disks", 6;
    VmFailed: "vm-failed", Critical, "vms", 6;
    VmFailedOver: "vm-failed-over", Warning, "failover", 6;
    VmUnprotected: "vm-unprotected", Critical, "copies", 6;
    BackupTooOld: "backup-too-old", Warning, "backups", 6;
    DiskMissing: "disk-missing", Critical, "disks", 7;
    SnapshotsFailing: "snapshots-failing", Critical, "snapshots", 7;
    BackupFailed: "backup-failed", Critical, "backups", 7;
    BackupCheckFailed: "backup-check-failed", Critical, "backups", 7;
    DrillFailed: "drill-failed", Critical, "backups", 7;
    OnBattery: "on-battery", Critical, "conditions", 7;
    NodeDegraded: "node-degraded", Critical, "conditions", 8;
    DiskFailing: "disk-failing", Critical, "conditions", 8;
    DiskWorn: "disk-worn", Warning, "conditions", 8;
    DiskUnrecorded: "disk-unrecorded", Critical, "disks", 8;
    UpsUnreadable: "ups-unreadable", Unknown, "conditions", 8;
    UpsBatteryWorn: "ups-battery-worn", Critical, "conditions", 8;
    PowerAtRisk: "power-at-risk", Warning, "power", 8;
    VmStuck: "vm-stuck", Critical, "vms", 8;
    FailoverImpaired: "failover-impaired", Critical, "failover", 8;
    CellUnhealthy: "cell-unhealthy", Critical, "cells", 8;
    AlertsFailing: "alerts-failing", Critical, "alerts", 8;
    TaskFailing: "task-failing", Critical, "conditions", 8;
    RolloutFailed: "rollout-failed", Critical, "rollouts", 8;
    CellAhead: "cell-ahead", Warning, "rollouts", 8;
    UpgradeFailed: "upgrade-failed", Critical, "versions", 8;
    CellWarning: "cell-warning", Warning, "cells", 9;
    VmImpaired: "vm-impaired", Critical, "vms", 9;
    VmNotReady: "vm-not-ready", Critical, "vms", 9;
    RolloutDiskLost: "rollout-disk-lost", Warning, "rollouts", 9;
    CertificateExpiring: "certificate-expiring", Warning, "web", 9;
    CertificateExpired: "certificate-expired", Critical, "web", 9;
    WebUnavailable: "web-unavailable", Warning, "web", 9;
    CellIgnoresTokens: "cell-ignores-tokens", Warning, "cells", 10;
}
