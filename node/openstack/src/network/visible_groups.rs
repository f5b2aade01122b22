//! The security groups that a client sees.

use std::collections::BTreeSet;

use holm_model::port::Port;
use holm_model::security_group::SecurityGroup;
use holm_model::{Kind, State};
use holm_node_ops::openstack::default_groups::DENY_ALL;
use holm_node_ops::{Failure, Result, security_groups};

use crate::call::Call;

/// The placeholder for "no group" is hidden while it has no rules.
fn is_shown(group: &&SecurityGroup) -> bool {
    group.name != DENY_ALL || !group.rules.is_empty()
}

/// The groups of these ports, each once.
pub fn groups_of<'a>(state: &'a State, ports: &[Port]) -> impl Iterator<Item = &'a SecurityGroup> + use<'a> {
    let ids: BTreeSet<_> = ports.iter().flat_map(|port| port.options.groups.iter().copied()).collect();
    ids.into_iter().filter_map(|id| state.security_groups.get(&id)).filter(is_shown)
}

pub fn listed<'a>(call: &'a Call, state: &'a State) -> Result<impl Iterator<Item = &'a SecurityGroup>> {
    let is_listed = call.listed_projects()?;
    Ok(state.security_groups.values().filter(is_shown).filter(move |group| is_listed(&group.project)))
}

pub fn find<'a>(call: &Call, state: &'a State, id: &str) -> Result<&'a SecurityGroup> {
    let found = Some(&state.security_groups[&security_groups::find(state, &call.project, id)?]);
    found.filter(is_shown).ok_or_else(|| Failure::not_found(Kind::SecurityGroup, id))
}
