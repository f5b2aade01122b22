//! The commands of a [migration](crate::operation::Migration).

use serde::{Deserialize, Serialize};

use crate::records::operation::{Arrival, MigrationRequest};
use crate::values::id::{Epoch, NodeId, OperationId, Revision, VmId};
use crate::values::message::Message;

/// Queues a migration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BeginMigration {
    pub vm: VmId,
    pub request: MigrationRequest,
    /// The revision of the sender's `BeginLeadership`, if a controller sends the command.
    pub leadership: Option<Revision>,
    pub expected: Option<Revision>,
}

/// Reserves the destination of a queued migration. The revision of this entry becomes the VM's next epoch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReserveMigration {
    pub leadership: Revision,
    pub operation: OperationId,
    pub node: NodeId,
}

/// Ends the claim `from`, and makes the reservation `to` the VM's claim. Repeating it is harmless.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HandOver {
    pub vm: VmId,
    /// The source.
    pub node: NodeId,
    pub from: Epoch,
    pub to: Epoch,
}

/// Gives up a migration. It is refused after the hand-over.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailMigration {
    pub operation: OperationId,
    pub reason: Message,
    /// Whether the migration has ended the guest's run, so that the next run begins regardless of the restart policy.
    pub restart: bool,
}

/// Reports the end of a migration from its destination.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinishMigration {
    pub operation: OperationId,
    pub node: NodeId,
    pub arrival: Arrival,
}
