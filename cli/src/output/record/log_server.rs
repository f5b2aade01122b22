//! The output for the export of the audit log.

use holm_api::log_server::LogServerStatus;

use super::{Record, field, optional};
use crate::output::table;
use crate::output::text::Now;

impl Record for LogServerStatus {
    const COLUMNS: &'static [&'static str] = &["SERVER"];

    fn name(&self) -> String {
        self.server.clone().unwrap_or_default()
    }

    fn row(&self, _: Now) -> Vec<String> {
        vec![self.name()]
    }

    fn detail(&self, _: Now) -> String {
        if self.server.is_none() && !self.journal {
            return "The audit log is not exported. To export it, run `holm access log-server set HOST`.\n"
                .to_owned();
        }
        let of_server = |text: &'static str| self.server.as_ref().map(|_| text);
        table::fields(&[
            field("Server", self.server.as_deref().unwrap_or("none")),
            optional(
                "Authorities",
                of_server(if self.has_ca_certificate { "stored" } else { "those of each host" }),
            ),
            optional(
                "Client certificate",
                of_server(if self.has_client_certificate { "stored" } else { "none" }),
            ),
            field("Journal", if self.journal { "on" } else { "off" }),
            field("Sending node", self.node.as_deref().unwrap_or("none is up")),
        ])
    }
}
