//! The text of each kind of refusal.

use holm_model::{Message, Reason};

use crate::Worded;

impl Worded for Reason {
    fn worded(&self) -> String {
        match self {
            Self::NotFound { kind, id } => format!("there is no {kind} `{id}`"),
            Self::NameTaken { kind, name } => format!("the {kind} name `{name}` is taken"),
            Self::Invalid { field, message } => format!("{field}: {}", message.worded()),
            Self::RevisionMismatch { expected, actual } => {
                format!(
                    "the record has changed. The request expected revision {expected}, but the record is at {actual}"
                )
            }
            Self::InUse { kind, name, by } => {
                let users: Vec<String> = by.iter().map(Worded::worded).collect();
                format!("the {kind} `{name}` is in use by {}", users.join(", "))
            }
            // Sentences from before cluster version 6 name only the limit.
            Self::Limit { message: Message::Text(limit) } => format!("limit reached: {limit}"),
            Self::WrongState { message } | Self::Limit { message } => message.worded(),
            Self::KeyReused => "the idempotency key was used before with another request".to_owned(),
            Self::Expired { seen, window } => format!(
                "the request is older than the idempotency window. It was made at revision {seen}, and the window begins at \
                 {window}"
            ),
            Self::StaleLeadership { current } => {
                format!("the sender is not the current leader, whose leadership began at revision {current}")
            }
            Self::StaleReport => {
                "the report is older than the recorded one, or is about another placement".to_owned()
            }
            Self::Infeasible { by, message } => format!("{by}: {}", message.worded()),
            Self::BatchRefused => "another VM of the same atomic batch could not be placed".to_owned(),
            Self::Quota { project, class, wanted, used, limit } => format!(
                "the quota of project `{project}` would be exceeded. It uses {used} of {limit} {class}, and the request needs \
                 {wanted} more"
            ),
            Self::Unadmitted { .. } => "failover capacity changed during this request".to_owned(),
        }
    }
}
