//! Commands about security groups.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::records::security_group::Rule;
use crate::values::id::{Revision, SecurityGroupId};

/// Creates a group. A rule may name the new group itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateSecurityGroup {
    pub id: SecurityGroupId,
    pub name: String,
    pub description: String,
    pub rules: Vec<Rule>,
}

/// Removes and adds rules in one step.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateSecurityGroup {
    pub id: SecurityGroupId,
    pub description: Option<String>,
    /// The numbers of the rules to remove.
    pub remove: BTreeSet<u32>,
    pub add: Vec<Rule>,
    pub expected: Option<Revision>,
}

/// Deletes a group that no interface and no other group uses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteSecurityGroup {
    pub id: SecurityGroupId,
    pub expected: Option<Revision>,
}
