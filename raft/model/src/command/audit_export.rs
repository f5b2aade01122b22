//! Commands about the export of the audit log.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::command::Command;
use crate::records::access::AuditExport;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AuditExportChange {
    /// Without a receiver, this ends the export.
    Set(AuditExport),
    /// Records how far a receiver has each stream. It has no effect for a former receiver.
    Advance { receiver: String, streams: BTreeMap<String, (u64, u64)> },
}

impl From<AuditExportChange> for Command {
    fn from(change: AuditExportChange) -> Self {
        Self::ChangeAuditExport(Box::new(change))
    }
}
