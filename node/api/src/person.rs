//! People, with their grants and their tokens.

pub use holm_model::access::UnownedTokens;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use uuid::Uuid;

use crate::access::{AccessRole, Grant};
use crate::scheduling::Requirement;
use crate::time::Timestamp;

/// A person who has signed in through the provider, whom an administrator has added, or who was removed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Person {
    pub id: Uuid,
    /// The name in events and audit records. An access token with this name is the person's offline login.
    pub name: String,
    /// The latest address that the provider reported.
    pub email: Option<String>,
    /// Identifies the account, with `subject`. Both are null for a person without an account.
    pub issuer: Option<String>,
    pub subject: Option<String>,
    /// The person's groups that had rights at the last sign-in.
    pub groups: Vec<String>,
    /// The role of the first of `grants`. Null if they have none, or if the person was removed.
    pub role: Option<AccessRole>,
    /// The only project that the role applies to. Null for all projects.
    pub project: Option<String>,
    /// The requirements for the labels of the cells that the role applies to. Empty for no limit.
    pub cells: Vec<Requirement>,
    /// The time of the last sign-in.
    pub signed_in_at: Option<Timestamp>,
    /// Null unless the person was removed.
    pub removed_at: Option<Timestamp>,
    pub revision: u64,
    /// The name in any script, from an administrator or else from the provider.
    #[serde(default)]
    pub display_name: Option<String>,
    /// The rights that the groups have now. They add up.
    #[serde(default)]
    pub grants: Vec<Grant>,
    /// The names of the access tokens that the person owns. Each has its own rights.
    #[serde(default)]
    pub tokens: Vec<String>,
}

/// Body of `PUT /v1/people/{person}`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SetPerson {
    /// The name in any script. Omit it to keep the present one. An empty text returns to the provider's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub display_name: Option<String>,
}

/// Query parameters for removing a person.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct RemovePersonQuery {
    /// Deletes the tokens that the person has created and that have no owner, or keeps them as services. Without it, such
    /// tokens prevent the removal.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[param(inline)]
    pub unowned_tokens: Option<UnownedTokens>,
}

/// A person who can sign in and get a token again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Readmitted {
    pub name: String,
    pub revision: u64,
}
