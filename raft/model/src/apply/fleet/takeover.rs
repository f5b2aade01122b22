//! Moves the records of a renamed site file to its new name.

use crate::apply::context::{Cx, not_found, wrong_state};
use crate::records::site::Site;
use crate::values::codes;
use crate::values::reply::{Kind, Reason};

impl Cx<'_> {
    /// The caller stores `site`.
    pub(super) fn take_over_site(&mut self, site: &mut Site, from: &str) -> Result<(), Reason> {
        let earlier = self.state.fleet.site(&site.project, from).cloned();
        let mut earlier = earlier.ok_or_else(|| not_found(Kind::Site, from))?;
        if earlier.is_at_work() {
            return Err(wrong_state(codes::site_applying(&from)));
        }
        for (key, owned) in std::mem::take(&mut earlier.owned) {
            site.owned.entry(key).or_insert(owned);
        }
        self.event(Kind::Site, from, from, "renamed", site.name.as_str());
        if earlier.assignment.is_some() {
            // Without the ticket, the top would send the earlier file again.
            self.put_site(earlier);
        } else {
            self.state.fleet.sites.remove(&(earlier.project, earlier.name));
        }
        Ok(())
    }
}
