//! The output for the web name.

use holm_api::web_name::{CertificateState, WebStatus};

use super::{Record, field};
use crate::output::table;
use crate::output::text::Now;

impl Record for WebStatus {
    const COLUMNS: &'static [&'static str] = &["NAME"];

    fn name(&self) -> String {
        let proxied =
            || Some(self.proxied_url.as_ref()?.trim_start_matches("https://").split(':').next()?.to_owned());
        self.web.as_ref().map(|web| web.name.clone()).or_else(proxied).unwrap_or_default()
    }

    fn row(&self, _: Now) -> Vec<String> {
        vec![self.name()]
    }

    fn detail(&self, now: Now) -> String {
        let proxies = field("Trusted proxies", self.trusted_proxies.join(", "));
        if let Some(url) = &self.proxied_url {
            return table::fields(&[field("Address", url), field("Certificate", "at the proxies"), proxies]);
        }
        let Some(web) = &self.web else {
            return "The cluster has no web name. To set one, run `holm access web set NAME --certificate FILE --key FILE`.\n".to_owned();
        };
        let left = match web.state {
            CertificateState::Valid => now.until(&web.expires_at),
            CertificateState::Expiring => format!("{}, renew it soon", now.until(&web.expires_at)),
            CertificateState::Expired => "expired".to_owned(),
        };
        let mut fields = vec![
            field("Address", &web.url),
            field("Expires", format!("{} ({left})", web.expires_at)),
            field("Fingerprint", &web.fingerprint),
            proxies,
        ];
        fields.extend(self.nodes.iter().map(|node| {
            field(&format!("Node {}", node.name), node.reason.as_deref().unwrap_or(node.state.as_str()))
        }));
        table::fields(&fields)
    }
}
