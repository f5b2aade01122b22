//! The failure of an operation: a code, the reason, the field at fault and the next step. Each API renders it in
//! its own format.

use holm_api::problem::FieldError;
use holm_api::{Code, QuotaExceeded};
use holm_model::reply::Kind;
use holm_model::{Message, Reason, limits, names};
use holm_raft::{ProposeError, ReadError};
use holm_wording::Worded;

/// The result of an operation.
pub type Result<T> = std::result::Result<T, Failure>;

/// Why a request failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    pub code: Code,
    pub detail: String,
    /// The coded form of `detail`, if the cluster refused the request.
    pub message: Option<Box<Message>>,
    pub field: Option<String>,
    /// Whether the name of `field` is the subject of the text that follows it in `detail`.
    pub continues_name: bool,
    pub hint: Option<String>,
    /// The limits and usage, in a `quota_exceeded` failure.
    pub quota: Option<Box<QuotaExceeded>>,
    /// Whether this repeats the answer to an earlier request with the same key.
    pub duplicate: bool,
}

impl Failure {
    /// A failure without field and hint.
    pub fn new(code: Code, detail: impl Into<String>) -> Self {
        Self {
            code,
            detail: detail.into(),
            message: None,
            field: None,
            continues_name: false,
            hint: None,
            quota: None,
            duplicate: false,
        }
    }

    /// The failure of a request whose `field` has a bad value. `message` continues the field's name, as in `must be at least
    /// 1`, or begins with a quoted value. For any other message, add [`Self::own_sentence`].
    pub fn invalid(field: &str, message: impl std::fmt::Display) -> Self {
        let message = message.to_string();
        let continues_name = !message.starts_with(['"', '`']);
        Self { continues_name, ..Self::new(Code::InvalidField, format!("{field}: {message}")).field(field) }
    }

    /// States that the message about a field has its own subject, as in `several VMs cannot share one id`.
    pub fn own_sentence(self) -> Self {
        Self { continues_name: false, ..self }
    }

    /// The message about the field, unless a caller has made it part of another detail.
    pub fn field_error(&self) -> Option<FieldError> {
        let field = self.field.as_deref()?;
        let text = self.detail.strip_prefix(field)?.strip_prefix(": ")?;
        let Some(message) = &self.message else {
            return Some(FieldError { text: text.to_owned(), continues_name: self.continues_name });
        };
        // A sentence from before cluster version 6 needs the field's name for the unit of its amounts.
        let coded = message.as_coded()?;
        Some(FieldError {
            text: holm_wording::with_units(field, coded).unwrap_or_else(|| text.to_owned()),
            continues_name: holm_wording::continues_name(coded),
        })
    }

    /// The failure of a request whose query parameter `field` has a bad value.
    pub fn invalid_query(field: &str, message: impl std::fmt::Display) -> Self {
        Self { code: Code::InvalidQuery, ..Self::invalid(field, message) }
    }

    /// The failure of a request that lacks `field`.
    pub fn missing(field: &str, message: impl std::fmt::Display) -> Self {
        Self { code: Code::MissingField, ..Self::invalid(field, message) }
    }

    /// The failure of a request whose header `name` has a bad value.
    pub fn invalid_header(name: &str, message: &str) -> Self {
        Self::new(Code::InvalidHeader, format!("`{name}` {message}")).field(name)
    }

    /// Names the offending field, parameter or header.
    pub fn field(mut self, field: impl Into<String>) -> Self {
        self.field = Some(field.into());
        self
    }

    /// Adds the next step for the user.
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }

    /// The detail followed by the hint, for a place that stores only one text.
    pub fn with_hint(&self) -> String {
        self.hint
            .as_ref()
            .map_or_else(|| self.detail.clone(), |hint| format!("{}. Next step: {hint}", self.detail))
    }

    /// The failure of a request whose path names no record.
    pub fn not_found(kind: Kind, name_or_id: &str) -> Self {
        Reason::NotFound { kind, id: name_or_id.to_owned() }.into()
    }

    /// The failure of a request whose `field` names a record that does not exist.
    pub fn unknown_reference(field: &str, kind: Kind, name_or_id: &str) -> Self {
        Self::new(Code::UnknownReference, format!("{field}: there is no {kind} `{name_or_id}`"))
            .field(field)
            .hint(list_hint(kind))
    }
}

fn list_hint(kind: Kind) -> &'static str {
    match kind {
        Kind::Vm => "`holm vm list` lists the VMs",
        Kind::Node => "`holm node list` lists the nodes",
        Kind::Flavor => "`holm flavor list` lists the flavors",
        Kind::Image => "`holm image list` lists the images",
        Kind::Aggregate => "`holm aggregate list` lists the aggregates",
        Kind::Group => "`holm group list` lists the server groups",
        Kind::Policy => "`holm scheduler show` shows the policy",
        Kind::Quota => "`holm quota show` shows the quota",
        Kind::Volume => "`holm volume list` lists the volumes",
        Kind::Network => "`holm network list` lists the networks",
        Kind::Keypair => "`holm keypair list` lists the key pairs",
        Kind::UsbDevice => "`holm usb list` lists the USB devices. A VM can have only those of its project",
        Kind::JoinToken => "`holm node token list` lists the join tokens",
        Kind::AccessToken => "`holm access token list` lists the access tokens",
        Kind::Cell => "`holm cell list` lists the cells",
        Kind::Snapshot => "`holm snapshot list` lists the snapshots",
        Kind::Alert => "`holm alert list --all` lists the alerts",
        Kind::AlertTarget => "`holm alert target list` lists the alert targets",
        Kind::SecurityGroup => "`holm security-group list` lists the security groups",
        Kind::Operation => "`holm operation list` lists the running and the latest finished operations",
        Kind::Trash => "`holm trash list` lists the items",
        Kind::Orphan => "`holm orphan list` lists the orphans",
        Kind::Repository => "`holm backup repository list` lists the repositories",
        Kind::BackupSchedule => "`holm backup schedule list` lists the schedules",
        Kind::Backup => "`holm backup list` lists the backups",
        Kind::Site => "`holm site list` lists the site files that were applied",
        Kind::Rollout => "`holm rollout list` lists the rollouts",
        Kind::Zone => "`holm az list` lists the zones",
        Kind::Label => "`holm node list` lists the nodes",
        Kind::Project => {
            "`holm project list` lists the projects. To create one, run `holm project create NAME`"
        }
        Kind::Cluster => "run `holmd init` or `holmd join` first",
    }
}

impl From<Reason> for Failure {
    fn from(reason: Reason) -> Self {
        let (detail, message) = (reason.worded(), reason.message().map(|message| Box::new(message.clip())));
        let new = |code| Self { message: message.clone(), ..Self::new(code, detail.clone()) };
        match reason {
            Reason::NotFound { kind, .. } => new(Code::NotFound).hint(list_hint(kind)),
            Reason::NameTaken { kind: Kind::UsbDevice, .. } => new(Code::NameTaken)
                .field("name")
                .hint("all projects share these names. Choose another one, or change the device with --replace"),
            Reason::NameTaken { .. } => {
                new(Code::NameTaken).field("name").hint("choose another name")
            }
            Reason::Invalid { field, .. } if field == "availability_zone" => {
                new(Code::InvalidField).field(field).hint("`holm az list` lists the zones")
            }
            Reason::Invalid { field, .. } => new(Code::InvalidField).field(field),
            Reason::RevisionMismatch { .. } => new(Code::RevisionMismatch)
                .field("If-Match")
                .hint("read the record again, then send the change with its new revision"),
            Reason::InUse { kind: Kind::Aggregate, .. } => {
                new(Code::InUse).hint("first remove these nodes from the aggregate")
            }
            Reason::InUse { kind: Kind::Node, .. } => new(Code::InUse).hint(
                "move these VMs with `holm vm migrate VM` or `holm node drain NODE --migrate`, and delete the VMs that remain. \
                 If the machine is permanently off, `holm node remove NODE --confirm-node-off` (REST: \
                 `?confirm_node_off=true`) abandons them, with its local volumes and its items in the trash",
            ),
            Reason::InUse { kind: Kind::Zone | Kind::Label, .. } => new(Code::InUse)
                .hint("move these VMs to other nodes first (`holm vm migrate VM`), or delete them"),
            Reason::InUse { kind: Kind::Volume, name, .. } => new(Code::InUse).hint(format!(
                "first detach the volume with `holm vm detach VM {name}`, or delete the VM. If the volume is already being \
                 detached, `holm vm show VM` shows the progress"
            )),
            Reason::InUse { kind: Kind::SecurityGroup, .. } => new(Code::InUse).hint(
                "give its VMs other groups with `holm vm set VM --security-group GROUP`, and remove the rules that name it with \
                 `holm security-group revoke`",
            ),
            Reason::InUse { kind: Kind::Network, name, .. } => new(Code::InUse)
                .hint(format!("first disconnect its VMs with `holm vm interface detach VM {name}`")),
            Reason::InUse { kind: Kind::Image, .. } => new(Code::InUse).hint(
                "if it is a VM's ISO, eject it with `holm vm eject VM`, and add `--drive 2` for a second ISO. \
                 Otherwise, first delete the records that use it",
            ),
            Reason::InUse { .. } => new(Code::InUse).hint("first delete the records that use it"),
            Reason::WrongState { .. } | Reason::Infeasible { .. } => new(Code::WrongState),
            Reason::KeyReused => {
                new(Code::KeyReused).field("Idempotency-Key").hint("use a new key for a new request")
            }
            Reason::Expired { .. } => new(Code::Expired)
                .hint("check whether the request took effect. If it did not, send it with a new key"),
            Reason::Limit { .. } => new(Code::LimitReached),
            Reason::Quota { project, class, wanted, used, limit } => {
                let hint = "delete VMs or volumes, or raise the quota. `holm quota list` shows the limits and the usage";
                let quota = Some(Box::new(QuotaExceeded { project, class, wanted, used, limit }));
                Self { quota, ..new(Code::QuotaExceeded).hint(hint) }
            }
            Reason::Unadmitted { .. } => new(Code::Unavailable).hint(
                "other failover VMs are being created at the same time. The request had no effect. Try again",
            ),
            Reason::StaleLeadership { .. } | Reason::StaleReport | Reason::BatchRefused => {
                new(Code::Internal)
            }
        }
    }
}

/// Checks the `name` of a record that is to be created; a refusal suggests a name that is valid.
///
/// # Errors
/// `invalid_field`, as the cluster would answer.
pub fn checked_name(name: &str) -> Result<()> {
    limits::name("name", name).map_err(|reason| match names::proposal(name) {
        Some(proposal) => Failure::from(reason).hint(format!("for example, use `{proposal}`")),
        None => reason.into(),
    })
}

/// The hint for clients of a node that was removed.
const ASK_A_MEMBER: &str = "send the request to a member of the cluster. To add this machine to the cluster again, stop holmd, and run \
     `holmd reset` and `holmd join`";

impl From<ReadError> for Failure {
    fn from(error: ReadError) -> Self {
        let hint = match error.removed {
            true => ASK_A_MEMBER,
            false => "try again, or read this node's own copy with `?consistency=stale`",
        };
        Self::new(Code::Unavailable, error.to_string()).hint(hint)
    }
}

impl From<ProposeError> for Failure {
    fn from(error: ProposeError) -> Self {
        let detail = error.to_string();
        match error {
            ProposeError::Unavailable(_) | ProposeError::NotLeader => {
                Self::new(Code::Unavailable, detail).hint("the request had no effect. Try again")
            }
            ProposeError::Removed(_) => Self::new(Code::Unavailable, detail).hint(ASK_A_MEMBER),
            ProposeError::Unknown(_) => Self::new(Code::OutcomeUnknown, detail).hint(
                "the request may still take effect. To learn the outcome, send it again with the same Idempotency-Key",
            ),
        }
    }
}
