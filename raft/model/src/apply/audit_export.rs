//! The export of the audit log. Its progress is in the state, so that another node can continue it.

use crate::apply::context::{Cx, invalid};
use crate::apply::people::check_required;
use crate::command::AuditExportChange;
use crate::records::access::AuditExport;
use crate::values::reply::{Outcome, Reason};
use crate::values::shared::Shared;
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn change_audit_export(&mut self, change: &AuditExportChange) -> Result<Outcome, Reason> {
        match change {
            AuditExportChange::Set(export) => self.set_audit_export(export)?,
            AuditExportChange::Advance { receiver, streams } => {
                let access = &mut self.state.access;
                if access.audit_export.as_ref().is_some_and(|it| it.receivers().contains(receiver)) {
                    let mut known = access.exported.get(receiver).cloned().unwrap_or_default();
                    for (stream, position) in streams {
                        let furthest = known.get(stream).map_or(*position, |it| *it.max(position));
                        known.insert(stream.clone(), furthest);
                    }
                    access.exported.insert(receiver.clone(), known);
                }
            }
        }
        Ok(Outcome::Nothing)
    }

    fn set_audit_export(&mut self, export: &AuditExport) -> Result<(), Reason> {
        if let Some(server) = &export.server {
            check_required("server", &server.host, limits::KEY_BYTES_MAX)?;
            if server.port == 0 {
                return Err(invalid("server", codes::out_of_range(&server.port, &1_u16, &u16::MAX)));
            }
        }
        let (access, receivers) = (&mut self.state.access, export.receivers());
        // A receiver that is added later gets all stored records.
        let kept = access.exported.iter().filter(|(receiver, _)| receivers.contains(receiver));
        access.exported = kept.map(|(receiver, streams)| (receiver.clone(), streams.clone())).collect();
        access.audit_export = (!receivers.is_empty()).then(|| Shared::new(export.clone()));
        self.cluster_event("audit-export-changed", "".into());
        Ok(())
    }
}
