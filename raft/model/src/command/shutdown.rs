//! Commands about the shutdown of the cluster.

use serde::{Deserialize, Serialize};

use crate::values::id::{NodeId, Revision, VmId};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ShutdownChange {
    /// An administrator begins a shutdown.
    Begin {
        limit_s: u32,
        powers_off: bool,
    },
    /// An administrator has the VMs started again.
    Cancel,
    /// A node begins a shutdown, or shortens the one that is running.
    BatteryLow {
        node: NodeId,
        limit_s: u32,
    },
    PowerReturned {
        node: NodeId,
    },
    /// A decision of the leader about the record at the revision `seen`.
    Advance {
        leadership: Revision,
        seen: Revision,
        step: ShutdownStep,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ShutdownStep {
    /// Asks the guests to shut down, and gives them this much time.
    Stop {
        vms: Vec<VmId>,
        timeout_s: u32,
    },
    /// Powers off guests whose time is over.
    Force {
        vms: Vec<VmId>,
    },
    /// Begins the phase `Off`.
    Halt,
    /// Begins the phase `Starting`.
    Resume,
    Start {
        vms: Vec<VmId>,
    },
    Finish,
}
