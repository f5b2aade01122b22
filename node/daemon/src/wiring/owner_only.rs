//! The host names under which a development cluster serves its owner.

use std::sync::Arc;

use holm_node_base::access::web_origin::WebOrigin;
use holm_node_base::app::Shared;
use holm_node_base::listen::IsOwnName;

/// None if the node serves every user.
pub fn own_names(app: &Shared) -> Option<IsOwnName> {
    let is_owner_only = app.web.is_owner_only;
    let (raft, configured) = (app.raft.clone(), app.origins.configured.clone());
    let is_own_name = move |host: &WebOrigin| {
        let web_name: Option<WebOrigin> =
            raft.state().state.access.web_origin().and_then(|it| it.parse().ok());
        configured.iter().chain(&web_name).any(|own| own.has_host_of(host))
    };
    is_owner_only.then(|| Arc::new(is_own_name) as IsOwnName)
}
