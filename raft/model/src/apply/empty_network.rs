//! Networks that have no subnet yet. Nodes set up nothing for them.

use crate::apply::context::{Cx, check_expected, not_found};
use crate::command::{CreateNetwork, DeleteNetwork, PutEmptyNetwork};
use crate::records::network::{EmptyNetwork, NetworkLabels};
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn put_empty_network(&mut self, c: &PutEmptyNetwork) -> Result<Outcome, Reason> {
        limits::name("name", &c.name)?;
        limits::text("description", &c.description, limits::KEY_BYTES_MAX)?;
        let (description, revision) = (c.description.clone(), self.revision);
        let (network, what) = if c.expected.is_some() {
            let before =
                self.state.empty_networks.get(&c.id).ok_or_else(|| not_found(Kind::Network, c.id))?;
            check_expected(c.expected, before.revision)?;
            (EmptyNetwork { description, revision, ..before.clone() }, "updated")
        } else {
            let project = self.actor.project.clone();
            self.check_project(&project)?;
            self.check_new_network(c.id, &c.name)?;
            if self.state.empty_networks.len() >= limits::NETWORKS_MAX.into() {
                return Err(Reason::Limit { message: codes::too_many_networks(&limits::NETWORKS_MAX) });
            }
            let (id, name) = (c.id, c.name.clone());
            (EmptyNetwork { id, project, name, description, created_at: self.at, revision }, "created")
        };
        self.event(Kind::Network, c.id, &network.name, what, codes::without_subnet());
        self.state.empty_networks.insert(c.id, network);
        Ok(Outcome::Network(c.id))
    }

    pub(super) fn add_subnet(&mut self, c: &CreateNetwork) -> Result<Outcome, Reason> {
        let empty = self.state.empty_networks.get(&c.id).filter(|it| it.project == self.actor.project);
        let empty = empty.cloned().ok_or_else(|| not_found(Kind::Network, c.id))?;
        let mut complete = CreateNetwork { name: empty.name.clone(), ..c.clone() };
        complete.settings.labels.description.clone_from(&empty.description);
        self.state.empty_networks.remove(&c.id);
        let created = self.create_network(&complete);
        match self.state.networks.get_mut(&c.id) {
            Some(network) => network.created_at = empty.created_at,
            None => drop(self.state.empty_networks.insert(c.id, empty)),
        }
        created
    }

    pub(super) fn remove_subnet(&mut self, c: &DeleteNetwork) -> Result<Outcome, Reason> {
        let network = self.state.networks.get(&c.id).ok_or_else(|| not_found(Kind::Network, c.id))?;
        let empty = EmptyNetwork {
            id: c.id,
            project: network.project.clone(),
            name: network.name.clone(),
            description: network.settings.labels.description.clone(),
            created_at: network.created_at,
            revision: self.revision,
        };
        self.delete_network(c)?;
        self.state.empty_networks.insert(c.id, empty.clone());
        self.event(Kind::Network, c.id, &empty.name, "created", codes::without_subnet());
        Ok(Outcome::Network(c.id))
    }

    pub(super) fn delete_empty_network(
        &mut self,
        c: &DeleteNetwork,
        network: EmptyNetwork,
    ) -> Result<Outcome, Reason> {
        check_expected(c.expected, network.revision)?;
        self.event(Kind::Network, c.id, &network.name, "deleted", "");
        self.state.empty_networks.remove(&c.id);
        Ok(Outcome::Network(c.id))
    }
}

pub(super) fn check_labels(labels: &NetworkLabels) -> Result<(), Reason> {
    limits::text("description", &labels.description, limits::KEY_BYTES_MAX)?;
    for subnet in labels.subnet.iter().chain(&labels.subnet6) {
        limits::text("name", &subnet.name, limits::KEY_BYTES_MAX)?;
        limits::text("description", &subnet.description, limits::KEY_BYTES_MAX)?;
    }
    Ok(())
}
