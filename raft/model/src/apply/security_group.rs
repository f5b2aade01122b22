//! Security groups and their rules. A rule is accepted only if the nodes that need it can enforce it.

use crate::apply::context::{Cx, check_expected, first_ten, invalid, not_found, wrong_state};
use crate::command::{CreateSecurityGroup, DeleteSecurityGroup, UpdateSecurityGroup};
use crate::records::security_group::{Family, Remote, Rule, SecurityGroup, has_ports};
use crate::rules::firewall;
use crate::values::id::SecurityGroupId;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::{codes, limits};

/// The extension headers of IPv6. The kernel looks past them, so no rule for one could ever match.
const EXTENSION_HEADERS: [u8; 5] = [0, 43, 44, 59, 60];

impl Cx<'_> {
    pub(super) fn create_security_group(&mut self, c: &CreateSecurityGroup) -> Result<Outcome, Reason> {
        limits::name("name", &c.name)?;
        limits::text("description", &c.description, limits::DESCRIPTION_OF_RULE_MAX)?;
        self.check_project(&self.actor.project)?;
        if self.state.security_groups_of(&self.actor.project).any(|other| other.name == c.name) {
            return Err(Reason::NameTaken { kind: Kind::SecurityGroup, name: c.name.clone() });
        }
        if self.state.security_groups.contains_key(&c.id) {
            return Err(invalid("id", codes::id_taken()));
        }
        if self.state.security_groups.len() >= limits::SECURITY_GROUPS_MAX {
            let message = codes::too_many_security_groups(&limits::SECURITY_GROUPS_MAX);
            return Err(Reason::Limit { message });
        }
        let mut group = SecurityGroup {
            id: c.id,
            project: self.actor.project.clone(),
            name: c.name.clone(),
            description: c.description.clone(),
            rules: Default::default(),
            last_number: 0,
            created_at: self.at,
            revision: self.revision,
        };
        self.add_rules(&mut group, &c.rules)?;
        self.check_some_node_filters()?;
        self.state.security_groups.insert(c.id, group);
        self.event(Kind::SecurityGroup, c.id, &c.name, "created", "");
        Ok(Outcome::SecurityGroup(c.id))
    }

    pub(super) fn update_security_group(&mut self, c: &UpdateSecurityGroup) -> Result<Outcome, Reason> {
        let mut group = self.security_group(c.id)?.clone();
        check_expected(c.expected, group.revision)?;
        if let Some(description) = &c.description {
            limits::text("description", description, limits::DESCRIPTION_OF_RULE_MAX)?;
            group.description.clone_from(description);
        }
        for number in &c.remove {
            if group.rules.remove(number).is_none() {
                return Err(invalid("remove_rules", codes::no_such_rule(number, &group.name)));
            }
        }
        self.add_rules(&mut group, &c.add)?;
        if !c.add.is_empty() {
            self.check_some_node_filters()?;
            self.state.members_of(c.id).try_for_each(|vm| self.check_nodes_filter(vm))?;
        }
        group.revision = self.revision;
        let message = codes::rules_changed(&c.add.len(), &c.remove.len());
        self.event(Kind::SecurityGroup, c.id, &group.name, "updated", message);
        self.state.security_groups.insert(c.id, group);
        Ok(Outcome::SecurityGroup(c.id))
    }

    pub(super) fn delete_security_group(&mut self, c: &DeleteSecurityGroup) -> Result<Outcome, Reason> {
        let group = self.security_group(c.id)?;
        check_expected(c.expected, group.revision)?;
        let name = group.name.clone();
        let refers = |other: &&SecurityGroup| {
            other.id != c.id && other.rules.values().any(|rule| rule.remote == Remote::Group(c.id))
        };
        let by = {
            let vms = self.state.members_of(c.id).map(|vm| codes::user_vm(&vm.name));
            let groups = self.state.security_groups.values().filter(refers);
            first_ten(&mut vms.chain(groups.map(|other| codes::user_rule_of_group(&other.name))))
        };
        if !by.is_empty() {
            return Err(Reason::InUse { kind: Kind::SecurityGroup, name, by });
        }
        self.event(Kind::SecurityGroup, c.id, &name, "deleted", "");
        self.state.security_groups.remove(&c.id);
        Ok(Outcome::SecurityGroup(c.id))
    }

    fn security_group(&self, id: SecurityGroupId) -> Result<&SecurityGroup, Reason> {
        self.state.security_groups.get(&id).ok_or_else(|| not_found(Kind::SecurityGroup, id))
    }

    fn add_rules(&self, group: &mut SecurityGroup, rules: &[Rule]) -> Result<(), Reason> {
        let count = group.rules.len() + rules.len();
        if count > limits::RULES_OF_GROUP_MAX {
            let message = codes::too_many_rules_in_group(&group.name, &limits::RULES_OF_GROUP_MAX);
            return Err(Reason::Limit { message });
        }
        let others = self.state.security_groups.values().filter(|other| other.id != group.id);
        if count + others.map(|other| other.rules.len()).sum::<usize>() > limits::SECURITY_RULES_MAX {
            return Err(Reason::Limit { message: codes::too_many_rules(&limits::SECURITY_RULES_MAX) });
        }
        for rule in rules {
            check_rule(rule)?;
            if let Remote::Group(id) = rule.remote
                && id != group.id
                && self.security_group(id)?.project != group.project
            {
                return Err(not_found(Kind::SecurityGroup, id));
            }
            if let Some((number, _)) = group.rules.iter().find(|(_, other)| other.is_same_as(rule)) {
                return Err(wrong_state(codes::rule_exists(&group.name, number)));
            }
            group.last_number = group.last_number.saturating_add(1);
            group.rules.insert(group.last_number, rule.clone());
        }
        Ok(())
    }

    /// Refuses rules in a cluster in which no node could enforce them.
    fn check_some_node_filters(&self) -> Result<(), Reason> {
        let mut hosts = self.state.nodes.values().filter(|node| !node.witness).peekable();
        let is_hopeless = hosts.peek().is_some() && hosts.all(|node| !firewall::can_filter(node));
        if is_hopeless { Err(wrong_state(codes::no_node_filters())) } else { Ok(()) }
    }
}

fn check_rule(rule: &Rule) -> Result<(), Reason> {
    limits::text("description", &rule.description, limits::DESCRIPTION_OF_RULE_MAX)?;
    if let Some(spelling) = &rule.spelling {
        for (field, text) in [("protocol", &spelling.protocol), ("remote_subnet", &spelling.subnet)] {
            limits::text(field, text.as_deref().unwrap_or_default(), limits::DESCRIPTION_OF_RULE_MAX)?;
        }
    }
    if let Some(protocol) = rule.protocol.filter(|protocol| EXTENSION_HEADERS.contains(protocol)) {
        return Err(invalid("protocol", codes::protocol_is_extension_header(&protocol)));
    }
    if let Some((first, last)) = rule.ports {
        if !rule.protocol.is_some_and(has_ports) {
            return Err(invalid("ports", codes::ports_need_protocol()));
        }
        if first == 0 || first > last {
            return Err(invalid("ports", codes::invalid_port_range(&first, &last)));
        }
    }
    if let Remote::Subnet(subnet) = rule.remote {
        if subnet != subnet.trunc() {
            let message = codes::subnet_has_host_bits(&subnet.to_string(), &subnet.trunc().to_string());
            return Err(invalid("remote_subnet", message));
        }
        if let Some(family) = rule.family.filter(|family| *family != Family::of(subnet.addr())) {
            let message = codes::subnet_of_other_family(&subnet.to_string(), &family.to_string());
            return Err(invalid("remote_subnet", message));
        }
    }
    Ok(())
}
