//! People who have signed in through the identity provider, and people who were removed.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

use crate::access::AccessRole;
use crate::scheduling::Requirement;
use crate::time::Timestamp;

/// A person who has signed in through the provider, or who was removed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Person {
    pub id: Uuid,
    /// The name in events and audit records. An access token with this name is the person's offline login.
    pub name: String,
    /// The latest address that the provider reported.
    pub email: Option<String>,
    /// Identifies the account, with `subject`. Both are null for a removed person who only had a token.
    pub issuer: Option<String>,
    pub subject: Option<String>,
    /// The person's groups that had rights at the last sign-in.
    pub groups: Vec<String>,
    /// The role that these groups have now. Null if they have none, or if the person was removed.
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
}

/// A person who can sign in and get a token again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Readmitted {
    pub name: String,
    pub revision: u64,
}
