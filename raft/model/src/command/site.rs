//! Commands about one site file of this cluster.

use serde::{Deserialize, Serialize};

use crate::records::site::{Owned, Progress, Readiness, Ticket, UpdatePhase, Watched};
use crate::records::site_journal::JournalEntry;
use crate::values::id::{ImageId, Revision, VmId};
use crate::values::secret::Secret;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SiteChange {
    /// Requests an application, which replaces an unfinished one.
    Request {
        order: Secret,
        ticket: Option<Ticket>,
    },
    /// Takes a ticket of the top, if the file still has the `expected` one.
    Take {
        /// None withdraws a rollout that has changed nothing here.
        order: Option<Secret>,
        ticket: Ticket,
        expected: Option<Ticket>,
        /// Whether both tickets belong to one rollout, which then keeps its journal and its watched VMs.
        continues: bool,
    },
    Hold {
        ticket: Ticket,
        is_held: bool,
    },
    /// Drops the order of a rollout that has changed nothing here.
    Withdraw(Ticket),
    Cancel,
    /// Gives up the ownership. The records stay.
    Forget,
    /// A step of the leader's work on the application `number`.
    Report {
        number: Revision,
        report: SiteReport,
    },
    /// None ends the update `number`.
    AdvanceUpdate {
        number: Revision,
        from: UpdatePhase,
        to: Option<UpdatePhase>,
    },
    /// Takes over the records of the file `from`, which this one is the new name of. It needs cluster version 8.
    TakeOver {
        from: String,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SiteReport {
    Progress(Progress),
    /// The changes begin. A rollout gets a journal, unless `before` describes the records as they are.
    Begin {
        before: Option<Secret>,
    },
    /// None gives a record up. `changing` names the VMs that are about to change.
    Own {
        records: Vec<(String, Option<Owned>)>,
        changing: Vec<String>,
    },
    Verified(Vec<String>),
    Stopped(Option<VmId>),
    BeginUpdate {
        vm: VmId,
        image: Option<ImageId>,
        readiness: Option<Readiness>,
    },
    /// Adds or replaces an entry of the rollout's journal.
    Journal {
        key: String,
        entry: Box<JournalEntry>,
    },
    /// Adds or replaces watched VMs.
    Watch(Vec<(String, Watched)>),
    /// Reverses the takeover in the rollout's journal. It is the last change of an undo.
    GiveBack,
    /// The file deletes `vm`, its record `key`, in order to create it again. It needs `Feature::Successions`.
    Replacing {
        key: String,
        vm: VmId,
    },
}
