//! Refuses requests that a page of another website sends through a user's browser. An open cluster asks for no credential, and a
//! browser presents its client certificate to a closed one by itself.

use axum::http::{HeaderMap, HeaderValue, header};
use holm_api::Code;
use holm_node_base::access::web_origin::WebOrigin;
use holm_node_base::app::App;
use holm_node_base::health::host_addresses;
use holm_node_base::listen::Origin;
use holm_node_ops::{Failure, Result};

/// Most characters of an `Origin` that a refusal and the audit log quote.
const QUOTED_MAX: usize = 100;

/// Checks a request that arrived on `connection`. `is_write`: the request can change something.
///
/// # Errors
/// `forbidden`.
pub fn check(app: &App, connection: &Origin, headers: &HeaderMap, is_write: bool) -> Result<()> {
    let is_https = matches!(connection, Origin::Remote { encrypted: true, .. });
    let is_local =
        |address| host_addresses().is_ok_and(|all| all.iter().any(|carrier| carrier.address == address));
    let web_name = || -> Option<WebOrigin> { app.raft.state().state.access.web_origin()?.parse().ok() };
    let is_own = |value: &HeaderValue| {
        let origin: Option<WebOrigin> = value.to_str().ok().and_then(|text| text.parse().ok());
        origin.is_some_and(|origin| {
            app.origins.contain(&origin, is_https, is_local) || web_name() == Some(origin)
        })
    };
    if let Some(foreign) = headers.get_all(header::ORIGIN).iter().find(|value| !is_own(value)) {
        let quoted: String = String::from_utf8_lossy(foreign.as_bytes()).chars().take(QUOTED_MAX).collect();
        let detail =
            format!("the request comes from a web page at {quoted:?}, which is not an address of this node");
        return Err(Failure::new(Code::Forbidden, detail).field("Origin").hint(
            "if that is your reverse proxy, run `holm access web set NAME --trusted-proxy ADDRESS`. Add another name of this node \
             to `allowed_origins` under `[web]` in holmd.toml, and restart holmd",
        ));
    }
    // Links and images send no `Origin`, and a GET that starts a backup pauses the VM.
    let is_linked =
        headers.get("sec-fetch-site").is_some_and(|site| site == "cross-site" || site == "same-site");
    if is_write && is_linked && !headers.contains_key(header::ORIGIN) {
        let failure = Failure::new(Code::Forbidden, "the request comes from a link on another website");
        return Err(failure.field("Sec-Fetch-Site").hint("use `holm`, or type the address into the browser"));
    }
    Ok(())
}
