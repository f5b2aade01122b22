//! Server groups.

use crate::apply::context::{Cx, check_expected, invalid, not_found, some_names};
use crate::command::{CreateGroup, DeleteGroup, UpdateGroup};
use crate::records::group::{GroupPolicy, ServerGroup};
use crate::values::codes;
use crate::values::id::GroupId;
use crate::values::limits;
use crate::values::reply::{Kind, Outcome, Reason};

impl Cx<'_> {
    pub(super) fn create_group(&mut self, c: &CreateGroup) -> Result<Outcome, Reason> {
        if self.state.groups.contains_key(&c.id) {
            return Err(invalid("id", codes::id_taken()));
        }
        if self.state.groups.len() >= limits::CATALOG_MAX {
            return Err(Reason::Limit { message: codes::too_many_groups(&limits::CATALOG_MAX) });
        }
        self.check_project(&self.actor.project)?;
        let group = ServerGroup {
            id: c.id,
            project: self.actor.project.clone(),
            name: c.name.clone(),
            policy: c.policy,
            max_server_per_host: c.max_server_per_host,
            created_at: self.at,
            revision: self.revision,
        };
        self.check_group(&group)?;
        self.event(Kind::Group, c.id, &c.name, "created", "");
        self.state.groups.insert(c.id, group);
        Ok(Outcome::Group(c.id))
    }

    pub(super) fn update_group(&mut self, c: &UpdateGroup) -> Result<Outcome, Reason> {
        let mut group = self.group(c.id)?;
        check_expected(c.expected, group.revision)?;
        if let Some(name) = c.name.as_ref().filter(|name| **name != group.name) {
            self.check_group_unused(&group)?;
            group.name.clone_from(name);
        }
        if c.max_server_per_host.is_some() {
            group.max_server_per_host = c.max_server_per_host;
        }
        group.revision = self.revision;
        self.check_group(&group)?;
        self.event(Kind::Group, c.id, &group.name, "changed", "");
        self.state.groups.insert(c.id, group);
        Ok(Outcome::Group(c.id))
    }

    pub(super) fn delete_group(&mut self, c: &DeleteGroup) -> Result<Outcome, Reason> {
        let group = self.group(c.id)?;
        check_expected(c.expected, group.revision)?;
        self.check_group_unused(&group)?;
        self.event(Kind::Group, c.id, &group.name, "deleted", "");
        self.state.groups.remove(&c.id);
        Ok(Outcome::Group(c.id))
    }

    /// The group `id`, if a new VM of the actor's project may join it.
    pub(super) fn own_group(&self, id: GroupId) -> Result<ServerGroup, Reason> {
        let group = self.group(id)?;
        if group.project == self.actor.project { Ok(group) } else { Err(not_found(Kind::Group, id)) }
    }

    fn group(&self, id: GroupId) -> Result<ServerGroup, Reason> {
        self.state.groups.get(&id).cloned().ok_or_else(|| not_found(Kind::Group, id))
    }

    /// A group cannot be renamed or deleted while a VM is in it: people and their files refer to it by name.
    fn check_group_unused(&self, group: &ServerGroup) -> Result<(), Reason> {
        let members = self.state.group_members.get(&group.id).into_iter().flatten();
        let by = some_names(members.filter_map(|id| self.state.vms.get(id)).map(|vm| vm.name.as_str()));
        if by.is_empty() {
            return Ok(());
        }
        Err(Reason::InUse { kind: Kind::Group, name: group.name.clone(), by })
    }

    fn check_group(&self, group: &ServerGroup) -> Result<(), Reason> {
        limits::name("name", &group.name)?;
        match (group.policy, group.max_server_per_host) {
            (GroupPolicy::AntiAffinity, Some(0)) => {
                return Err(invalid("max_server_per_host", codes::not_positive()));
            }
            (GroupPolicy::AntiAffinity, _) | (_, None) => {}
            (_, Some(_)) => {
                return Err(invalid("max_server_per_host", codes::host_limit_needs_anti_affinity()));
            }
        }
        let taken =
            self.state.groups.values().any(|other| {
                other.id != group.id && other.project == group.project && other.name == group.name
            });
        if taken {
            return Err(Reason::NameTaken { kind: Kind::Group, name: group.name.clone() });
        }
        Ok(())
    }
}
