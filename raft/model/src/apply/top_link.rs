//! The addresses of a top, and the secrets and repairs of its cells.

use crate::apply::context::{Cx, invalid, not_found, wrong_state};
use crate::apply::node::check_address;
use crate::command::TopLinkChange;
use crate::records::cell::Top;
use crate::records::line::{GRANTS_MAX, RecoveryGrant};
use crate::records::top_link::{FORMER_MAX, STANDBY_MAX};
use crate::values::codes;
use crate::values::id::ClusterId;
use crate::values::message::Message;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::secret::{Digest, Secret};

impl Cx<'_> {
    pub(super) fn change_top_link(&mut self, change: &TopLinkChange) -> Result<Outcome, Reason> {
        match change {
            TopLinkChange::SetStandby(addresses) => self.set_standby(addresses)?,
            TopLinkChange::ReplaceSecret { cell, former, secret } => {
                self.replace_cell_secret(*cell, *former, *secret)?
            }
            TopLinkChange::Follow { nodes, standby, fingerprint } => {
                let top = self.joined_top()?;
                self.state.top_link.addresses = self.state.top_link.addresses.following(nodes, standby);
                self.put_top_addresses(top, *fingerprint);
            }
            TopLinkChange::Reconnect { address, fingerprint, secret } => {
                check_address("address", address)?;
                let mut top = self.joined_top()?;
                if let Some(secret) = secret {
                    // The thief may read this entry while the stolen authority is valid.
                    let is_exposed = self.state.access.rotation.as_ref().is_some_and(|it| it.needs_authority);
                    self.state.top_link.renewal.is_due = is_exposed;
                    self.switch_secret(&mut top, secret.clone());
                }
                self.state.top_link.addresses.given = Some(address.clone());
                self.event(Kind::Cell, top.id, &top.name, "reconnected", "");
                self.put_top_addresses(top, *fingerprint);
            }
            TopLinkChange::PrepareSecret(secret) => {
                let renewal = &mut self.state.top_link.renewal;
                if !renewal.is_due || renewal.next.is_some() {
                    return Err(Reason::StaleReport);
                }
                (renewal.is_due, renewal.next) = (false, Some(secret.clone()));
            }
            TopLinkChange::ConfirmSecret(digest) => {
                let mut top = self.joined_top()?;
                let next = self.state.top_link.renewal.next.clone();
                let next = next.filter(|it| Digest::of(it.reveal()) == *digest).ok_or(Reason::StaleReport)?;
                self.switch_secret(&mut top, next);
                self.state.top = Some(top);
            }
            TopLinkChange::PermitRepair { cell, node, repair, recovery } => {
                self.permit_repair(*cell, codes::repair_permitted(repair, node), recovery.as_ref())?
            }
        }
        Ok(Outcome::Nothing)
    }

    fn permit_repair(
        &mut self,
        id: ClusterId,
        repair: Message,
        recovery: Option<&RecoveryGrant>,
    ) -> Result<(), Reason> {
        let mut cell = self.state.cells.cells.get(&id).cloned().ok_or_else(|| not_found(Kind::Cell, id))?;
        if let Some(grant) = recovery {
            if cell.roster().is_some_and(|it| it.generation > grant.generation) {
                return Err(wrong_state(codes::recovery_outdated(&cell.name, &grant.node)));
            }
            if let Some(earlier) = cell.recoveries.iter().find(|it| it.conflicts_with(grant)) {
                return Err(wrong_state(codes::recovery_granted(&cell.name, &earlier.node, &grant.node)));
            }
            cell.recoveries.retain(|it| it.group != grant.group);
            cell.recoveries.insert(0, grant.clone());
            cell.recoveries.truncate(GRANTS_MAX);
            cell.revision = self.revision;
        }
        self.event(Kind::Cell, id, &cell.name, "repair-permitted", repair.clip());
        self.state.cells.cells.insert(id, cell);
        Ok(())
    }

    fn set_standby(&mut self, addresses: &[String]) -> Result<(), Reason> {
        if addresses.len() > STANDBY_MAX {
            return Err(invalid("addresses", codes::too_many_entries(&addresses.len(), &STANDBY_MAX)));
        }
        addresses.iter().try_for_each(|address| check_address("addresses", address))?;
        self.state.top_link.standby = addresses.to_vec();
        self.cluster_event("standby-changed", Message::default());
        Ok(())
    }

    fn replace_cell_secret(&mut self, id: ClusterId, former: Digest, secret: Digest) -> Result<(), Reason> {
        let mut cell = self.state.cells.cells.get(&id).cloned().ok_or_else(|| not_found(Kind::Cell, id))?;
        if cell.secret == secret {
            return Ok(());
        }
        if cell.secret != former || self.state.cells.of_secret(secret).is_some() {
            return Err(Reason::StaleReport);
        }
        (cell.secret, cell.revision) = (secret, self.revision);
        self.event(Kind::Cell, id, &cell.name, "secret-replaced", "");
        self.state.cells.cells.insert(id, cell);
        Ok(())
    }

    fn joined_top(&self) -> Result<Top, Reason> {
        self.state.top.clone().ok_or(Reason::StaleReport)
    }

    fn put_top_addresses(&mut self, top: Top, fingerprint: Option<Digest>) {
        self.state.top = Some(Top { addresses: self.state.top_link.addresses.all(), fingerprint, ..top });
    }

    fn switch_secret(&mut self, top: &mut Top, secret: Secret) {
        let renewal = &mut self.state.top_link.renewal;
        renewal.next = None;
        renewal.former.insert(0, std::mem::replace(&mut top.secret, secret));
        renewal.former.truncate(FORMER_MAX);
        self.event(Kind::Cell, top.id, &top.name, "secret-replaced", "");
    }
}
