//! Everything that the leader needs to apply a file, in the form in which the log stores it: JSON in zstd.
//!
//! Nodes of later releases read it too, so fields are only added, with defaults.

use std::collections::BTreeSet;
use std::io::Read;

use holm_api::Code;
use holm_api::site::ApplySite;
use holm_model::access::AccessRole;
use holm_model::backup::TimeWindow;
use holm_model::secret::Secret;
use holm_model::site::ORDER_BYTES_MAX;
use holm_model::site_journal::Journal;
use holm_node_cells::exchange::{ApprovedAt, SiteOrder, WantedImage};
use holm_site_file::Approval;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::{Caller, Failure, Intent, Project, Result};

const JSON_BYTES_MAX: u64 = 64 << 20;
const ZSTD_LEVEL: i32 = 3;

#[derive(Clone, Serialize, Deserialize)]
pub struct Order {
    pub request: ApplySite,
    /// Each step has the rights of the caller who requested the application.
    pub(super) caller: String,
    pub(super) role: AccessRole,
    pub(super) only_project: Option<String>,
    pub is_from_top: bool,
    /// The images that the top provides.
    pub images: Vec<WantedImage>,
    pub window: Option<TimeWindow>,
    /// The approvals of the rollouts that the cell has missed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub approvals: Vec<Approval>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approved_at: Option<ApprovedAt>,
    /// The age of the rollout when the cell took this order.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub age_ms: Option<u64>,
    /// As [`SiteOrder::missed_lead_ms`].
    #[serde(default)]
    pub missed_lead_ms: u64,
    /// With this, the order reverses its rollout and has no file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub undo: Option<UndoOrder>,
}

/// The part of an order that makes it an undo.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct UndoOrder {
    pub accepts_data_loss: bool,
    /// For a rollout that has kept no journal.
    pub(super) derived: Option<Journal>,
    pub(super) warnings: Vec<String>,
    pub(super) of_missed_rollout: BTreeSet<String>,
}

impl Order {
    pub fn of(intent: &Intent, request: &ApplySite) -> Self {
        let Caller { name, role, project, .. } = intent.caller.clone();
        Self {
            request: request.clone(),
            caller: name,
            role,
            only_project: project,
            is_from_top: false,
            images: Vec::new(),
            window: None,
            approvals: Vec::new(),
            approved_at: None,
            age_ms: None,
            missed_lead_ms: 0,
            undo: None,
        }
    }

    pub fn of_top(intent: &Intent, order: &SiteOrder) -> Self {
        Self {
            is_from_top: true,
            images: order.images.clone(),
            window: order.window.clone(),
            approvals: order.approvals.clone(),
            approved_at: order.approved_at.clone(),
            missed_lead_ms: order.missed_lead_ms,
            ..Self::of(intent, &order.request)
        }
    }

    pub fn caller(&self) -> Caller {
        Caller::new(self.caller.clone(), self.role, self.only_project.clone())
    }

    /// A new write in the name of the caller.
    pub fn intent(&self, project: &Project) -> Intent {
        Intent::new(self.caller(), project.clone(), &[])
    }
}

pub fn pack(value: &impl Serialize) -> Result<Secret> {
    let json = serde_json::to_vec(value).expect("orders are plain data");
    let packed = zstd::bulk::compress(&json, ZSTD_LEVEL)
        .map_err(|error| Failure::new(Code::Internal, error.to_string()))?;
    match packed.len() > ORDER_BYTES_MAX {
        true => Err(holm_model::Reason::Limit {
            message: holm_model::codes::site_too_large(&(ORDER_BYTES_MAX >> 10)),
        }
        .into()),
        false => Ok(Secret::new(packed)),
    }
}

pub fn unpack<T: DeserializeOwned>(packed: &Secret) -> Result<T> {
    let mut json = Vec::new();
    let read = zstd::Decoder::new(packed.reveal())
        .and_then(|decoder| decoder.take(JSON_BYTES_MAX).read_to_end(&mut json));
    // The parser's message could quote a secret.
    read.ok().and_then(|_| serde_json::from_slice(&json).ok()).ok_or_else(|| {
        Failure::new(Code::WrongState, "this node cannot read the stored file")
            .hint("install the same release on all nodes")
    })
}
