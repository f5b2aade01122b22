//! The body of every failure: RFC 9457 (`application/problem+json`) with a stable code for programs, a
//! sentence for people, and a hint for what to do next.

use std::fmt;

use serde::{Deserialize, Serialize};
use utoipa::openapi::RefOr;
use utoipa::openapi::schema::{ObjectBuilder, Schema, Type};
use utoipa::{PartialSchema, ToSchema};

use crate::check::NextAction;

/// The media type of [`Problem`].
pub const MEDIA_TYPE: &str = "application/problem+json";

/// The reason why a request failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Problem {
    /// Type of the problem: `urn:holm:problem:<code>`.
    #[serde(rename = "type")]
    pub kind: String,
    /// A short title, which is the same for every problem with this code.
    pub title: String,
    /// The HTTP status.
    pub status: u16,
    pub code: Code,
    /// Description of the error in this request.
    pub detail: String,
    /// The body field, query parameter or header that caused the error.
    pub field: Option<String>,
    /// Id of the request, which also appears in the daemon's log.
    pub request_id: String,
    /// Next step for the user.
    pub hint: Option<String>,
    /// The limits and usage, in a `quota_exceeded` failure.
    #[serde(default)]
    pub quota: Option<QuotaExceeded>,
    /// Stable code of the refusal in `detail`, more specific than `code`. Absent if the text has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message_code: Option<String>,
    /// The arguments of `message_code`, by name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>)]
    pub message_args: Option<serde_json::Value>,
    /// The refusal without the name of `field`. Absent if `detail` is not about the value of one field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub field_error: Option<FieldError>,
    /// The places in the web page for the commands in `detail` and `hint`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub next_actions: Vec<NextAction>,
}

/// The refusal of a field, for a client that has its own name for that field.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FieldError {
    /// For example, `must be between 1 second and 1 hour`. Amounts have their units.
    pub text: String,
    /// Whether the field's name is the subject of `text`. Otherwise `text` is a whole sentence.
    pub continues_name: bool,
}

/// The project's limit that a request would exceed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct QuotaExceeded {
    pub project: String,
    /// Resource class, or `VMS` for the number of VMs.
    pub class: String,
    /// Additional amount that was requested.
    pub wanted: u64,
    pub used: u64,
    pub limit: u64,
}

macro_rules! codes {
    ($($(#[$doc:meta])* $name:ident $text:literal $status:literal $title:literal;)*) => {
        /// The stable identifier of a problem. Programs match on the code, never on the message.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
        pub enum Code {
            $($(#[$doc])* #[serde(rename = $text)] $name,)*
            /// A code that this version of the library does not know.
            #[serde(other, rename = "other")]
            Other,
        }

        impl Code {
            /// All codes.
            pub const ALL: &'static [Code] = &[$(Code::$name,)*];

            /// The code as it is sent.
            pub fn as_str(self) -> &'static str {
                match self { $(Self::$name => $text,)* Self::Other => "other" }
            }

            /// The HTTP status of answers with this code.
            pub fn status(self) -> u16 {
                match self { $(Self::$name => $status,)* Self::Other => 500 }
            }

            /// A short title for people.
            pub fn title(self) -> &'static str {
                match self { $(Self::$name => $title,)* Self::Other => "Unknown problem" }
            }
        }
    };
}

codes! {
    /// The body is not JSON.
    MalformedJson "malformed_json" 400 "The body is not valid JSON";
    /// A parameter of the query is unknown or has a bad value.
    InvalidQuery "invalid_query" 400 "Invalid query parameter";
    /// A header has a bad value.
    InvalidHeader "invalid_header" 400 "Invalid header";
    /// The upload ended before it was complete. No data was stored.
    TruncatedUpload "truncated_upload" 400 "The upload is incomplete";
    /// The request has no valid credential, and the cluster requires one.
    Unauthenticated "unauthenticated" 401 "Authentication required";
    /// The caller's role or project does not allow the request.
    Forbidden "forbidden" 403 "Not allowed";
    /// The path names no record.
    NotFound "not_found" 404 "Not found";
    /// No route has this path.
    NoSuchRoute "no_such_route" 404 "No such path";
    /// The path exists, but not for this method.
    MethodNotAllowed "method_not_allowed" 405 "Method not allowed";
    /// Another record has the name.
    NameTaken "name_taken" 409 "The name is already in use";
    /// Other records depend on this record.
    InUse "in_use" 409 "In use";
    /// The record's status does not allow the action.
    WrongState "wrong_state" 409 "Not possible in the current state";
    /// A limit of the cluster is reached.
    LimitReached "limit_reached" 409 "Limit reached";
    /// The project would hold more than its quota.
    QuotaExceeded "quota_exceeded" 409 "The quota would be exceeded";
    /// With this VM, the failover VMs would no longer fit after the loss of one node.
    NPlusOne "n_plus_one" 409 "Not enough failover capacity";
    /// The request is older than the idempotency window.
    Expired "expired" 409 "The request is too old";
    /// The events asked for are no longer kept.
    Compacted "compacted" 410 "These events are no longer available";
    /// The record is no longer at the revision in `If-Match`.
    RevisionMismatch "revision_mismatch" 412 "The record has changed";
    /// The body is larger than the limit.
    BodyTooLarge "body_too_large" 413 "The body is too large";
    /// The body's media type is not the one this path takes.
    UnsupportedMediaType "unsupported_media_type" 415 "Unsupported media type";
    /// The range lies outside the data.
    RangeNotSatisfiable "range_not_satisfiable" 416 "Range not satisfiable";
    /// A field has a bad value.
    InvalidField "invalid_field" 422 "Invalid field";
    /// A required field is missing.
    MissingField "missing_field" 422 "Missing field";
    /// The request has a field that does not exist.
    UnknownField "unknown_field" 422 "Unknown field";
    /// A field names a record that does not exist.
    UnknownReference "unknown_reference" 422 "A referenced record does not exist";
    /// An earlier, different request had the same idempotency key.
    KeyReused "key_reused" 422 "The idempotency key was used for another request";
    /// The bytes do not have the announced SHA-256. No data was stored.
    ChecksumMismatch "checksum_mismatch" 422 "Checksum mismatch";
    /// The path only speaks the protocol of an HTTP upgrade.
    UpgradeRequired "upgrade_required" 426 "Upgrade required";
    /// The client's address sends more requests than a node takes from one.
    TooManyRequests "too_many_requests" 429 "Too many requests";
    /// A fault of the daemon.
    Internal "internal" 500 "Internal error";
    /// The node that holds the VM or the bytes is not responding.
    NodeUnreachable "node_unreachable" 502 "The node is not responding";
    /// The cell that has the VM is not responding.
    CellUnreachable "cell_unreachable" 502 "The cell is not responding";
    /// No node of the cluster that this one wants to join or leave as a cell is responding.
    TopUnreachable "top_unreachable" 502 "The top is not responding";
    /// The guest refuses the connection. It may still be booting.
    GuestUnreachable "guest_unreachable" 502 "The guest did not accept the connection";
    /// The provider of single sign-on does not respond, or its response is unusable.
    ProviderUnreachable "provider_unreachable" 502 "The identity provider is not available";
    /// The cluster has no leader or no quorum. No change was made.
    Unavailable "unavailable" 503 "The cluster is temporarily unavailable";
    /// The write may or may not take effect.
    OutcomeUnknown "outcome_unknown" 504 "The outcome is unknown";
    /// The node does not have enough disk space.
    StorageFull "storage_full" 507 "Not enough storage";
}

/// Lists the codes as they are sent. A derived schema would have the names of the variants: `utoipa` does not read an
/// attribute whose text comes from a macro.
impl PartialSchema for Code {
    fn schema() -> RefOr<Schema> {
        let codes = Self::ALL.iter().map(|code| code.as_str());
        let description = "The stable identifier of a problem. Match on this code, not on the message. Later releases \
             can add codes.";
        let schema = ObjectBuilder::new().schema_type(Type::String).enum_values(Some(codes));
        schema.description(Some(description)).into()
    }
}

impl ToSchema for Code {}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.detail)?;
        match &self.hint {
            Some(hint) => write!(f, " ({hint})"),
            None => Ok(()),
        }
    }
}

impl std::error::Error for Problem {}
