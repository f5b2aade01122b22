//! Commands about one site file of this cluster.

use serde::{Deserialize, Serialize};

use crate::records::site::{Owned, Progress, Readiness, Ticket, UpdatePhase};
use crate::values::id::{ImageId, Revision, VmId};
use crate::values::secret::Secret;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SiteChange {
    /// Requests an application, which replaces an unfinished one.
    Request {
        order: Secret,
        ticket: Option<Ticket>,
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
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SiteReport {
    Progress(Progress),
    /// The changes begin. For a rollout, `before` describes the records as they are.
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
}
