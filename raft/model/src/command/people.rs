//! Commands about people, their provider, their groups and their sessions.

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::command::Command;
use crate::records::access::{Grant, Identity, SessionLimits, Sso, UnownedTokens};
use crate::values::secret::Digest;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PeopleChange {
    /// Another issuer or client ends all sign-ins. Another claim for groups ends them when a sign-in has shown that it works.
    SetSso(Sso),
    /// Ends all sign-ins. People and groups remain.
    RemoveSso,
    MapGroup {
        group: String,
        grant: Grant,
    },
    UnmapGroup {
        group: String,
    },
    SignIn(SignIn),
    /// Succeeds without an effect if `secret` is not that of a sign-in.
    EndSignIn {
        secret: Digest,
    },
    /// Deletes a person's sign-ins and tokens, and refuses new ones. `new_id` is for a person who only has a token.
    Remove {
        name: String,
        new_id: Uuid,
        /// Without it, the removal is refused if the person has created valid tokens that have no owner.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        unowned: Option<UnownedTokens>,
    },
    Readmit {
        name: String,
    },
    SetSessionLimits(SessionLimits),
    /// Sets a display name. `new_id` is for a person who has no record yet.
    Describe {
        name: String,
        new_id: Uuid,
        display_name: Option<String>,
    },
    /// Gives an access token to the person with this name, or declares it a service.
    Link {
        token: String,
        person: Option<String>,
    },
}

/// Records a sign-in that a node has verified with the provider.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignIn {
    pub identity: Identity,
    /// The person's id, if this is their first sign-in.
    pub new_id: Uuid,
    /// Identifies the exchange with the provider, which yields only one sign-in.
    pub attempt: Digest,
    pub secret: Digest,
}

impl From<PeopleChange> for Command {
    fn from(change: PeopleChange) -> Self {
        Self::ChangePeople(Box::new(change))
    }
}
