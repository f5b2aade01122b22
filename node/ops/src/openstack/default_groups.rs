//! The two security groups that give servers Neutron's defaults. In Holm a VM without a group is not filtered. In Neutron a
//! server gets the group `default` unless it names others, and a port without groups passes nothing.

use holm_api::security_group::{Direction, Family};
use holm_api::{Code, CreateSecurityGroup, NewSecurityRule};
use holm_model::access::AccessRole;
use holm_model::{State, firewall};
use holm_node_base::app::App;

use crate::{Intent, Result, security_groups};

/// The group of servers that name none.
pub const DEFAULT: &str = "default";
/// The group of interfaces whose last group was removed. It has no rules.
pub const DENY_ALL: &str = "openstack-deny-all";

/// Whether the project of `intent` lacks its default group, and the caller can create it.
pub fn lacks_default(state: &State, intent: &Intent) -> bool {
    intent.caller.role >= AccessRole::Operator
        && state.find_security_group(intent.project.name(), DEFAULT).is_none()
        && state.nodes.values().any(|node| !node.witness && firewall::can_filter(node))
}

/// The rules that every new group has in Neutron.
pub fn egress_rules() -> Vec<NewSecurityRule> {
    for_both_families(&NewSecurityRule { direction: Direction::Egress, ..NewSecurityRule::default() })
}

pub async fn create_default(app: &App, intent: &Intent) -> Result<()> {
    let from_members =
        NewSecurityRule { remote_group: Some(DEFAULT.to_owned()), ..NewSecurityRule::default() };
    let rules = [egress_rules(), for_both_families(&from_members)].concat();
    create(app, intent, DEFAULT, "Default security group", rules).await
}

pub async fn create_deny_all(app: &App, intent: &Intent) -> Result<()> {
    create(app, intent, DENY_ALL, "Blocks the servers that have no other group. Do not add rules", Vec::new())
        .await
}

fn for_both_families(rule: &NewSecurityRule) -> Vec<NewSecurityRule> {
    [Family::Ipv4, Family::Ipv6].map(|family| NewSecurityRule { family: Some(family), ..rule.clone() }).into()
}

/// A concurrent request may create the same group.
async fn create(
    app: &App,
    intent: &Intent,
    name: &str,
    description: &str,
    rules: Vec<NewSecurityRule>,
) -> Result<()> {
    let body = CreateSecurityGroup {
        name: name.to_owned(),
        description: description.to_owned(),
        rules: Some(rules),
    };
    match security_groups::create(app, intent, &body).await {
        Err(failure) if failure.code != Code::NameTaken => Err(failure),
        _ => Ok(()),
    }
}
