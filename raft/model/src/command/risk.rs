//! The command about accepted risks.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::records::accepted_risk::{Exposure, LossKind};
use crate::values::id::VmId;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RiskChange {
    /// The proposer assesses the risks, so that a later release can assess them differently.
    Accept {
        vm: VmId,
        risks: BTreeMap<LossKind, Exposure>,
        reason: String,
    },
    Revoke {
        vm: VmId,
        losses: BTreeSet<LossKind>,
    },
}

impl RiskChange {
    pub(crate) fn has_extent(&self) -> bool {
        matches!(self, Self::Accept { risks, .. } if risks.values().any(|it| it.extent.is_some()))
    }
}
