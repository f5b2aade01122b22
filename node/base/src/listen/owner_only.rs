//! A development cluster needs no token, so its listeners serve only its owner. They also refuse foreign host names, because a
//! website can make its own name point to 127.0.0.1 and then read responses in the owner's browser.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::http::{HeaderMap, header};
use holm_trust::{NotOwner, check_owner};

use crate::access::web_origin::WebOrigin;

/// Whether an administrator has given the node the host name of this origin.
pub type IsOwnName = Arc<dyn Fn(&WebOrigin) -> bool + Send + Sync>;

/// The checks of one connection.
pub struct OwnerOnly {
    user: Result<(), NotOwner>,
    is_own_name: IsOwnName,
}

impl OwnerOnly {
    pub fn new(peer: SocketAddr, own: SocketAddr, is_own_name: IsOwnName) -> Self {
        Self { user: check_owner(peer, own), is_own_name }
    }

    /// The reason for refusing a request, and the next step.
    pub fn refusal(&self, headers: &HeaderMap) -> Option<(String, &'static str)> {
        if let Err(cause) = &self.user {
            let detail = format!("this development cluster serves only its owner and root, but {cause}");
            return Some((detail, "to start a cluster of your own, run `holm dev up`"));
        }
        let host = headers.get(header::HOST)?.to_str().unwrap_or_default();
        let origin = format!("http://{host}").parse::<WebOrigin>();
        let is_own = origin.is_ok_and(|it| it.is_loopback() || (self.is_own_name)(&it));
        (!is_own).then(|| {
            (
                "the header `Host` does not name this development cluster".to_owned(),
                "use 127.0.0.1 or localhost, or give the cluster a name with `holm access web set NAME`",
            )
        })
    }
}
