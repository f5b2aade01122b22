//! Security groups, which restrict the connections of VMs.

pub mod request;

use holm_api::{CreateSecurityGroup, NewSecurityRule, PatchSecurityGroup};
use holm_model::access::AccessRole;
use holm_model::reply::Kind;
use holm_model::security_group::{Direction, Remote, Rule, protocol_name};
use holm_model::version::Feature;
use holm_model::{Command, SecurityGroupId, State as Model, command, limits};
use holm_node_base::app::App;
use uuid::Uuid;

use super::{Accepted, Basis, Failure, Intent, Project, Result, checked_name, perform};

pub async fn create(app: &App, intent: &Intent, body: &CreateSecurityGroup) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    intent.refuse_if_match()?;
    checked_name(&body.name)?;
    if body.name == "any" {
        return Err(Failure::invalid(
            "name",
            "cannot be `any`, which means every address in a rule. Choose another name",
        ));
    }
    let id = SecurityGroupId(Uuid::now_v7());
    perform(&app.raft, intent, Basis::Fresh, |state| {
        let project = intent.project.known(state)?;
        let group = |name: &str| match name == body.name {
            true => Ok(id),
            false => reference(state, project, "remote_group", name),
        };
        let rules = match &body.rules {
            Some(rules) => read_rules("rules", rules, &group)?,
            None => vec![Rule { direction: Direction::Egress, ..Rule::default() }],
        };
        let (name, description) = (body.name.clone(), body.description.clone());
        Ok(Command::CreateSecurityGroup(command::CreateSecurityGroup { id, name, description, rules }))
    })
    .await
}

/// Adds and removes rules in one step.
pub async fn update(app: &App, intent: &Intent, name: &str, body: &PatchSecurityGroup) -> Result<Accepted> {
    update_spelled(app, intent, name, body, None).await
}

/// As [`update`]. The new rules also store `spelling`, if all nodes can read it.
pub async fn update_spelled(
    app: &App,
    intent: &Intent,
    name: &str,
    body: &PatchSecurityGroup,
    spelling: Option<&holm_model::security_group::Spelling>,
) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    if *body == PatchSecurityGroup::default() {
        let message = "is required, unless the request removes a rule or changes the description";
        return Err(Failure::missing("add_rules", message));
    }
    check_count("remove_rules", body.remove_rules.len())?;
    perform(&app.raft, intent, Basis::Fresh, |state| {
        let id = find(state, &intent.project, name)?;
        let project = state.security_groups.get(&id).map_or("", |group| &group.project);
        let group = |name: &str| reference(state, project, "remote_group", name);
        let spelling = spelling.filter(|_| state.supports(Feature::RuleSpellings)).cloned().map(Box::new);
        let rules = read_rules("add_rules", &body.add_rules, &group)?;
        Ok(Command::UpdateSecurityGroup(command::UpdateSecurityGroup {
            id,
            description: body.description.clone(),
            remove: body.remove_rules.iter().copied().collect(),
            add: rules.into_iter().map(|rule| Rule { spelling: spelling.clone(), ..rule }).collect(),
            expected: intent.expected,
        }))
    })
    .await
}

/// Deletes a group that no interface and no other group uses.
pub async fn delete(app: &App, intent: &Intent, name: &str) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    perform(&app.raft, intent, Basis::of(Kind::SecurityGroup, name), |state| {
        let id = find(state, &intent.project, name)?;
        Ok(Command::DeleteSecurityGroup(command::DeleteSecurityGroup { id, expected: intent.expected }))
    })
    .await
}

/// Finds a group that the caller may see.
pub fn find(state: &Model, project: &Project, name: &str) -> Result<SecurityGroupId> {
    let found =
        project.visible(state.find_security_group(project.known(state)?, name), |group| &group.project);
    found.map(|group| group.id).ok_or_else(|| Failure::not_found(Kind::SecurityGroup, name))
}

/// Finds the group of `project` that `field` of a request names.
pub fn reference(state: &Model, project: &str, field: &str, name: &str) -> Result<SecurityGroupId> {
    let found = state.find_security_group(project, name).filter(|group| group.project == project);
    found.map(|group| group.id).ok_or_else(|| Failure::unknown_reference(field, Kind::SecurityGroup, name))
}

pub fn shown_rule(state: &Model, number: u32, rule: &Rule) -> holm_api::SecurityRule {
    let (remote_subnet, remote_group) = match rule.remote {
        Remote::Any => (None, None),
        Remote::Subnet(subnet) => (Some(subnet.to_string()), None),
        Remote::Group(id) => (None, state.security_groups.get(&id).map(|group| group.name.clone())),
    };
    let ports =
        |(first, last): (u16, u16)| if first == last { first.to_string() } else { format!("{first}-{last}") };
    holm_api::SecurityRule {
        number,
        direction: rule.direction,
        family: rule.family,
        protocol: rule.protocol.map(protocol_name),
        ports: rule.ports.map(ports),
        remote_subnet,
        remote_group,
        description: rule.description.clone(),
    }
}

fn read_rules(field: &str, rules: &[NewSecurityRule], group: &request::FindGroup<'_>) -> Result<Vec<Rule>> {
    check_count(field, rules.len())?;
    rules.iter().map(|rule| request::rule(rule, group)).collect()
}

fn check_count(field: &str, count: usize) -> Result<()> {
    let max = limits::RULES_OF_GROUP_MAX;
    match count <= max {
        true => Ok(()),
        false => {
            Err(Failure::invalid(field, format!("has {count} entries, but a group has at most {max} rules")))
        }
    }
}
