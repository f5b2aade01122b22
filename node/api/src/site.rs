//! The REST types about site files.

use std::collections::BTreeMap;

pub use holm_model::site::{Readiness, Stage};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::time::Timestamp;

/// A site file with everything that it refers to.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SiteSource {
    /// The YAML text, of at most 2 MiB.
    pub text: String,
    #[serde(default)]
    pub variables: BTreeMap<String, String>,
    /// The text of each file that it names, by the path as it is written there. No response includes these.
    #[serde(default)]
    pub files: BTreeMap<String, String>,
}

/// The changes that an application may make beyond the live ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct ApplyOptions {
    pub allow_restart: bool,
    /// Allows replacing a root disk with another image.
    pub allow_rebuild: bool,
    /// Allows deleting a VM and creating it again.
    pub allow_replace: bool,
    /// Allows deleting the file's records that it no longer has. Volumes always stay.
    pub prune: bool,
    pub local_edits: LocalEdits,
}

/// What becomes of the settings that were changed in the cluster since the file was applied.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum LocalEdits {
    /// The application is refused.
    #[default]
    Refuse,
    Keep,
    Revert,
}

/// Body of `POST /v1/sites` and `POST /v1/site-plan`.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ApplySite {
    pub source: SiteSource,
    #[serde(default)]
    pub options: ApplyOptions,
}

/// The differences between a file and a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SitePlan {
    pub name: String,
    pub project: String,
    pub changes: Vec<SiteChange>,
    /// The number of existing records that the file would begin to own.
    pub adopted: usize,
    /// Whether the plan prunes VMs, and keeps none of the file's existing VMs.
    #[serde(default)]
    pub deletes_all_vms: bool,
    /// Why an application with these options would be refused. Empty if it would begin.
    pub obstacles: Vec<String>,
    /// Why the cluster could not lose any one node afterwards. Empty if it could, and if no VM changes.
    pub node_loss: Vec<String>,
    /// Whether it can lose any one node now.
    pub survives_node_loss_now: bool,
    pub warnings: Vec<String>,
}

/// One difference.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SiteChange {
    /// The section and the name, such as `vms/db`.
    pub record: String,
    /// The record's line in the file. Null for a deletion.
    pub line: Option<usize>,
    pub action: Action,
    /// Null if the whole record is created or deleted.
    pub setting: Option<String>,
    /// Null for the default, and for user data.
    pub from: Option<String>,
    pub to: Option<String>,
    pub effect: Effect,
    /// Whether the cluster's value was changed after the file had set it.
    pub is_local_edit: bool,
    /// Whether a rollout that the cell has missed allows this change, so that it needs no option.
    #[serde(default)]
    pub is_approved: bool,
    /// Why the change does not fit, or is refused.
    pub reason: Option<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = SiteAction)]
#[serde(rename_all = "kebab-case")]
pub enum Action {
    Create,
    #[default]
    Update,
    /// The VM's root disk is replaced with another image.
    Rebuild,
    /// The VM is deleted and created again.
    Replace,
    Delete,
    /// A local edit stays.
    Keep,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = SiteEffect)]
#[serde(rename_all = "kebab-case")]
pub enum Effect {
    #[default]
    Live,
    Restart,
    DestroysData,
    DoesNotFit,
    Refused,
}

impl SiteChange {
    /// For example `VM db: memory`.
    pub fn subject(&self) -> String {
        self.setting
            .as_ref()
            .map_or_else(|| label(&self.record), |setting| format!("{}: {setting}", label(&self.record)))
    }

    /// Why `options` do not allow this change.
    pub fn obstacle(&self, options: ApplyOptions) -> Option<String> {
        let why = match (self.action, self.effect) {
            (Action::Keep, _) => return None,
            (_, Effect::DoesNotFit) => {
                format!("does not fit: {}", self.reason.as_deref().unwrap_or_default())
            }
            (_, Effect::Refused) => format!("is refused: {}", self.reason.as_deref().unwrap_or_default()),
            _ if self.is_local_edit && options.local_edits == LocalEdits::Refuse => {
                let how = if self.action == Action::Create { "deleted or renamed" } else { "changed" };
                format!("was {how} in the cluster. Add --keep-edits or --revert-edits, or change the file")
            }
            _ if self.is_approved => return None,
            (Action::Delete, _) if !options.prune => {
                "is no longer in the file. To delete it, add --prune".to_owned()
            }
            (Action::Replace, _) if !options.allow_replace => {
                "can change only in a new VM. To delete the VM and create it again, add --allow-replace"
                    .to_owned()
            }
            (Action::Rebuild, _) if !options.allow_rebuild => {
                "replaces the root disk. Add --allow-rebuild".to_owned()
            }
            (Action::Update, Effect::Restart) if !options.allow_restart => {
                "needs a restart. Add --allow-restart".to_owned()
            }
            _ => return None,
        };
        Some(format!(
            "{}{} {why}",
            self.line.map(|line| format!("line {line}: ")).unwrap_or_default(),
            self.subject()
        ))
    }
}

/// A site file that was applied, and its latest application.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SiteStatus {
    /// The same as the name.
    pub id: String,
    pub name: String,
    pub project: String,
    /// The number of records that the file owns.
    pub records: usize,
    /// Distinguishes the applications of the file.
    pub application: u64,
    pub stage: Stage,
    /// The present step, or the result.
    pub message: String,
    pub warnings: Vec<String>,
    /// The number of the top's rollout that the application belongs to.
    pub rollout: Option<u32>,
    pub actor: String,
    pub requested_at: Timestamp,
    pub ended_at: Option<Timestamp>,
    pub revision: u64,
}

/// Query of `GET /v1/site-export`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct ExportQuery {
    /// The name in the file. The default is that of the project's only site file, or else `site`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Includes the MAC addresses, and the addresses on private networks.
    pub with_addresses: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SiteExport {
    /// The YAML text.
    pub text: String,
    /// The things that the text leaves out.
    pub warnings: Vec<String>,
}

/// The use of a site's link by backups to S3 stores and by images from the top.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = SiteLink)]
#[serde(deny_unknown_fields, default)]
pub struct Link {
    /// Null for no limit.
    pub bandwidth_bytes_per_s: Option<u64>,
    /// The time of day for these transfers, such as `22:00-06:00`. Null for any time.
    pub window: Option<String>,
    /// The time zone of the window. The default is `UTC`.
    pub time_zone: Option<String>,
    /// The time between two heartbeats to the top, from 5 to 3,600 seconds. Omit it to keep the present one. Earlier clients
    /// refuse this field, so a response has it only if the request had it. Read it from `/v1/link/interval`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub interval_s: Option<u32>,
}

/// The time between two heartbeats of a cell to its top.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LinkInterval {
    /// The setting.
    pub interval_s: u32,
    /// The interval that the cell uses now. Null if that is not confirmed.
    pub in_use_s: Option<u32>,
    /// Why `in_use_s` is null or differs from the setting.
    pub reason: Option<String>,
}

/// One record of a section in words, such as `security group` for `security_groups`.
pub fn noun(section: &str) -> String {
    match section {
        "vms" => "VM".to_owned(),
        "usb_devices" => "USB device".to_owned(),
        "backup_repositories" => "backup repository".to_owned(),
        _ => section.trim_end_matches('s').replace('_', " "),
    }
}

/// The record with this key in words, such as `VM db`.
pub fn label(key: &str) -> String {
    match key.split_once('/') {
        Some((section @ ("link" | "policy" | "scheduler" | "alert_policy"), _)) => {
            format!("the {}", noun(section))
        }
        Some((section, name)) => format!("{} {name}", noun(section)),
        None => key.to_owned(),
    }
}
