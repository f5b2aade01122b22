//! The output for single sign-on and its groups.

use holm_api::sso::{SsoGroup, SsoStatus};

use super::access::cell_limit;
use super::{Record, field};
use crate::output::table;
use crate::output::text::Now;

impl Record for SsoStatus {
    const COLUMNS: &'static [&'static str] = &["ISSUER"];

    fn name(&self) -> String {
        self.sso.as_ref().map(|sso| sso.issuer.clone()).unwrap_or_default()
    }

    fn row(&self, _: Now) -> Vec<String> {
        vec![self.name()]
    }

    fn detail(&self, _: Now) -> String {
        let uri = self.redirect_uri.as_deref().unwrap_or("none, until you run `holm access web set`");
        let redirect = field("Redirect URI", uri);
        let Some(sso) = &self.sso else { return table::fields(&[field("Single sign-on", "off"), redirect]) };
        table::fields(&[
            field("Issuer", &sso.issuer),
            field("Client id", &sso.client_id),
            field("Client secret", if sso.has_client_secret { "stored" } else { "none" }),
            field("Authorities", if sso.ca_certificate.is_some() { "stored" } else { "those of each host" }),
            field("Scopes", sso.scopes.join(" ")),
            field("Groups claim", &sso.groups_claim),
            redirect,
        ])
    }
}

impl Record for SsoGroup {
    const COLUMNS: &'static [&'static str] = &["GROUP", "ROLE", "PROJECT", "CELLS"];

    name_from_field!();

    fn row(&self, _: Now) -> Vec<String> {
        vec![
            self.name(),
            self.role.as_str().to_owned(),
            self.project.as_deref().unwrap_or("all").to_owned(),
            cell_limit(&self.cells),
        ]
    }

    fn detail(&self, now: Now) -> String {
        let fields = ["Group", "Role", "Project", "Cells"].into_iter().zip(self.row(now));
        table::fields(&fields.map(|(label, value)| field(label, value)).collect::<Vec<_>>())
    }
}
