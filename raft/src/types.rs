//! The types openraft works with. A log entry carries a Holm [`Entry`](holm_model::Entry) as the bytes that the leader
//! encoded: replication and storage never decode them, and an entry that this binary does not understand is noticed
//! when it is applied, with a message, instead of breaking a connection.

use std::fmt;

use bytes::Bytes;
use holm_model::version::{CLUSTER_VERSION, RULES, version_of};
use holm_model::{NodeId, Reply};
use openraft::vote::RaftLeaderIdExt;
use serde::{Deserialize, Serialize};

openraft::declare_raft_types!(
    /// Holm's types for openraft.
    pub TypeConfig:
        D = Data,
        R = Option<Reply>,
        NodeId = u64,
        Node = openraft::impls::BasicNode,
);

pub(crate) type Entry = openraft::alias::EntryOf<TypeConfig>;
pub(crate) type LogId = openraft::alias::LogIdOf<TypeConfig>;
pub(crate) type Vote = openraft::alias::VoteOf<TypeConfig>;
pub(crate) type Membership = openraft::alias::StoredMembershipOf<TypeConfig>;
pub(crate) type Metrics = openraft::RaftMetrics<TypeConfig>;
pub(crate) type Node = openraft::impls::BasicNode;

/// Whether no change of the membership is under way.
pub(crate) fn is_settled(metrics: &Metrics) -> bool {
    metrics.membership_config.log_id() == metrics.committed_membership_config.log_id()
}

/// One entry of the model's log, encoded.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Data {
    /// The cluster version that a binary must know to understand the entry.
    version: u32,
    /// The entry, in MessagePack with named fields.
    body: Bytes,
}

/// An entry that this binary does not understand. The process must stop: skipping the entry would make its state differ
/// for ever.
#[derive(Debug, thiserror::Error)]
pub enum UnknownEntry {
    #[error(
        "an entry has cluster version {found}, but this release supports versions up to {CLUSTER_VERSION}. \
         Install the release that wrote the entry"
    )]
    Version {
        found: u32,
        /// `None` if the entry may be decodable, but a later version may give it another meaning.
        #[source]
        source: Option<holm_model::message_pack::Error>,
    },
    /// The entry can be decoded, but this binary would judge it by other rules than the leader that accepted it.
    #[error(
        "an entry uses rules version {found}, but this release supports versions up to {RULES}. Install \
         the release that wrote the entry"
    )]
    Rules { found: u32 },
}

impl Data {
    /// Encodes an entry as it is stored and sent.
    pub fn encode(entry: &holm_model::Entry) -> Self {
        let body = entry.encode();
        Self { version: version_of(entry.rules), body: body.into() }
    }

    /// Looks like an entry of this version, but names a later one: a later binary may have added a field, which serde
    /// would skip.
    #[cfg(feature = "planted-faults")]
    pub(crate) fn of_the_future() -> Self {
        let actor = holm_model::Actor { name: "test".into(), project: "default".into() };
        let command =
            holm_model::Command::SetFreeze(holm_model::command::SetFreeze { for_ms: None, reason: None });
        let proposal = holm_model::Proposal { key: None, seen: Default::default(), actor, command };
        let entry = holm_model::Entry::new(Default::default(), proposal);
        Self { version: CLUSTER_VERSION + 1, ..Self::encode(&entry) }
    }

    /// # Errors
    /// If this binary does not know everything in the entry.
    pub(crate) fn decode(&self) -> Result<holm_model::Entry, UnknownEntry> {
        let unknown = |source| UnknownEntry::Version { found: self.version, source };
        if self.version > CLUSTER_VERSION {
            return Err(unknown(None));
        }
        let entry = holm_model::Entry::decode(&self.body).map_err(|source| unknown(Some(source)))?;
        match entry.rules {
            known if known <= RULES => Ok(entry),
            found => Err(UnknownEntry::Rules { found }),
        }
    }

    pub(crate) const fn version(&self) -> u32 {
        self.version
    }

    pub(crate) fn len(&self) -> usize {
        self.body.len()
    }
}

impl fmt::Debug for Data {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Data(v{}, {} bytes)", self.version, self.body.len())
    }
}

impl fmt::Display for Data {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// Approximate size of an entry on the wire, in bytes.
pub(crate) fn entry_bytes(entry: &Entry) -> usize {
    const ENVELOPE: usize = 128;
    match &entry.payload {
        openraft::EntryPayload::Normal(data) => ENVELOPE + data.len(),
        _ => ENVELOPE,
    }
}

/// The log id of the entry at `index`, written by the leader of `term`.
pub(crate) fn log_id(term: u64, leader: u64, index: u64) -> LogId {
    LogId::new(<TypeConfig as openraft::RaftTypeConfig>::LeaderId::new_committed(term, leader), index)
}

/// The model's node id for a Raft node id.
pub(crate) fn node_id(raw: u64) -> NodeId {
    NodeId(raw)
}

#[cfg(test)]
mod tests {
    use holm_model::command::SetFreeze;
    use holm_model::{Actor, Command, Proposal};

    use super::*;

    #[test]
    fn an_entry_of_later_rules_is_refused_naming_both() {
        let actor = Actor { name: "test".into(), project: "default".into() };
        let command = Command::SetFreeze(SetFreeze { for_ms: None, reason: None });
        let proposal = Proposal { key: None, seen: Default::default(), actor, command };
        let of = |rules| holm_model::Entry {
            rules,
            ..holm_model::Entry::new(Default::default(), proposal.clone())
        };
        for known in 0..=RULES {
            assert_eq!(Data::encode(&of(known)).decode().unwrap(), of(known));
        }
        let refused = Data::encode(&of(RULES + 1)).decode().unwrap_err().to_string();
        assert!(refused.contains(&format!("rules version {}", RULES + 1)), "{refused}");
        assert!(refused.contains(&format!("up to {RULES}.")), "{refused}");
    }
}
