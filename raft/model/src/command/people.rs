//! Commands about people, their provider, their groups and their sessions.

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::command::Command;
use crate::records::access::{Grant, Identity, SessionLimits, Sso};
use crate::values::secret::Digest;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PeopleChange {
    /// Another issuer, client or claim for groups ends all sign-ins.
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
    },
    Readmit {
        name: String,
    },
    SetSessionLimits(SessionLimits),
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
