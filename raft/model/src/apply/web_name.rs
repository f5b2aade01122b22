//! Sets and removes the cluster's web name.

use crate::apply::context::{Cx, invalid, not_found};
use crate::command::SetWebName;
use crate::records::web_name::CHAIN_MAX;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn set_web_name(&mut self, c: &SetWebName) -> Result<Outcome, Reason> {
        let cluster = self.state.cluster.clone().ok_or_else(|| not_found(Kind::Cluster, ""))?;
        if let Some(web) = &c.web {
            limits::text("name", &web.name, limits::KEY_BYTES_MAX)?;
            if web.port == 0 {
                return Err(invalid("port", codes::out_of_range(&web.port, &1_u16, &u16::MAX)));
            }
            if !(1..=CHAIN_MAX).contains(&web.chain.len()) {
                return Err(invalid(
                    "certificate",
                    codes::out_of_range(&web.chain.len(), &1_usize, &CHAIN_MAX),
                ));
            }
        }
        limits::count("trusted_proxies", c.proxies.trusted.len())?;
        limits::text("name", c.proxies.origin.as_deref().unwrap_or_default(), limits::KEY_BYTES_MAX)?;
        let access = &mut self.state.access;
        if access.web != c.web || access.proxies != c.proxies {
            (access.web, access.proxies) = (c.web.clone(), c.proxies.clone());
            let what = if access.web_origin().is_some() { "web-name-set" } else { "web-name-removed" };
            self.event(Kind::Cluster, cluster.id, &cluster.name, what, "");
        }
        Ok(Outcome::Nothing)
    }
}
