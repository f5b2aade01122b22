//! The output for single sign-on and its groups.

use std::collections::BTreeMap;

use holm_api::sso::{SsoGroup, SsoStatus, SsoTrial};
use serde_json::Value;

use super::access::{cell_limit, grant_lines};
use super::{Record, field};
use crate::in_cell::verbatim;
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
            field(
                "Groups separator",
                sso.groups_separator.as_ref().map_or_else(|| "none".into(), |it| format!("{it:?}")),
            ),
            redirect,
        ])
    }
}

impl Record for SsoTrial {
    const COLUMNS: &'static [&'static str] = &["NAME"];

    name_from_field!();

    fn row(&self, _: Now) -> Vec<String> {
        vec![self.name()]
    }

    fn detail(&self, _: Now) -> String {
        let claims = |all: &BTreeMap<String, Value>| {
            all.iter()
                .map(|(name, value)| printable(&format!("{name} = {value}")))
                .collect::<Vec<_>>()
                .join("\n")
        };
        let or_none = |text: String| if text.is_empty() { "none".to_owned() } else { text };
        table::fields(&[
            field("ID token", claims(&self.id_token)),
            field("User info", self.user_info.as_ref().map(claims).unwrap_or_default()),
            field("Name", &self.name),
            field("Display name", printable(self.display_name.as_deref().unwrap_or_default())),
            field("Groups", or_none(printable(&self.groups.join(", ")))),
            field("Groups with rights", or_none(printable(&self.groups_with_rights.join(", ")))),
            field("Rights", or_none(grant_lines(&self.grants))),
        ])
    }
}

/// The provider's text must not control the terminal.
fn printable(text: &str) -> String {
    let is_unsafe =
        |c: char| c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    verbatim(&text.replace(is_unsafe, " "))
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
