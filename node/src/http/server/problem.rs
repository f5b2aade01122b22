//! Failures of requests. A handler returns a [`Failure`]; the outermost layer (`edge.rs`) writes it as an
//! RFC 9457 problem with the request's id, together with every refusal axum itself makes: no failure
//! leaves the daemon in another shape.

use axum::body::Body;
use axum::http::{HeaderValue, Response, StatusCode, header};
use axum::response::IntoResponse;
use holm_api::problem::MEDIA_TYPE;
use holm_api::{Code, Problem, QuotaExceeded, header as holm};
use holm_model::reply::Kind;
use holm_model::{Reason, limits, names};
use holm_raft::{ProposeError, ReadError};

use super::write::Accepted;

/// The result of a handler.
pub type Result<T> = std::result::Result<T, Failure>;

/// Why a request failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    pub code: Code,
    pub detail: String,
    pub field: Option<String>,
    pub hint: Option<String>,
    /// The limits and usage, in a `quota_exceeded` failure.
    pub quota: Option<Box<QuotaExceeded>>,
    /// Whether this repeats the answer to an earlier request with the same key.
    pub duplicate: bool,
}

impl Failure {
    /// A failure without field and hint.
    pub fn new(code: Code, detail: impl Into<String>) -> Self {
        Self { code, detail: detail.into(), field: None, hint: None, quota: None, duplicate: false }
    }

    /// The failure of a request whose `field` has a bad value.
    pub fn invalid(field: &str, message: impl std::fmt::Display) -> Self {
        Self::new(Code::InvalidField, format!("{field}: {message}")).field(field)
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

    /// The failure of a request whose path names no record.
    pub fn not_found(kind: Kind, name_or_id: &str) -> Self {
        Reason::NotFound { kind, id: name_or_id.to_owned() }.into()
    }

    /// The failure of a request whose `field` names a record that does not exist.
    pub fn unknown_reference(field: &str, kind: Kind, name_or_id: &str) -> Self {
        Self::new(Code::UnknownReference, format!("there is no {kind} `{name_or_id}`"))
            .field(field)
            .hint(list_hint(kind))
    }

    /// The failure of a write that took effect, but whose record was deleted before it could be shown.
    pub fn gone(kind: Kind, accepted: &Accepted) -> Self {
        let revision = accepted.done.revision;
        let detail = format!("it was done at revision {revision}; the {kind} has been deleted since");
        Self { duplicate: accepted.duplicate, ..Self::new(Code::NotFound, detail) }
    }

    /// The failure of a write whose outcome is of another kind than the command: a defect.
    pub fn unexpected(accepted: &Accepted) -> Self {
        Self::new(Code::Internal, format!("unexpected outcome {:?}", accepted.done.outcome))
    }

    fn problem(&self, request_id: &str) -> Problem {
        Problem {
            kind: format!("urn:holm:problem:{}", self.code),
            title: self.code.title().to_owned(),
            status: self.code.status(),
            code: self.code,
            detail: clipped(&self.detail),
            field: self.field.as_deref().map(clipped),
            request_id: request_id.to_owned(),
            hint: self.hint.clone(),
            quota: self.quota.as_deref().cloned(),
        }
    }
}

/// Shortens a text that may quote the client's input, which can be as long as a body.
fn clipped(text: &str) -> String {
    let short = limits::clip(text);
    if short.len() < text.len() { short + " …" } else { short }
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
        Kind::JoinToken => "`holm node token list` lists the join tokens",
        Kind::AccessToken => "`holm access token list` lists the access tokens",
        Kind::Cell => "`holm cell list` lists the cells",
        Kind::Zone => "`holm az list` lists the zones",
        Kind::Label => "`holm node list` lists the nodes",
        Kind::Project => "`holm project list` lists the projects; `holm project create NAME` makes one",
        Kind::Cluster => "run `holmd init` or `holmd join` first",
    }
}

impl From<Reason> for Failure {
    fn from(reason: Reason) -> Self {
        let detail = reason.to_string();
        let new = |code| Self::new(code, detail.clone());
        match reason {
            Reason::NotFound { kind, .. } => new(Code::NotFound).hint(list_hint(kind)),
            Reason::NameTaken { .. } => {
                new(Code::NameTaken).field("name").hint("choose another name, or delete the other one first")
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
                "move these VMs away with `holm node drain NODE`, and delete the VMs that stay; if the machine is off for good, `holm node remove \
                 --confirm-node-off` (`?confirm_node_off=true`) gives them up",
            ),
            Reason::InUse { kind: Kind::Zone | Kind::Label, .. } => new(Code::InUse)
                .hint("move these VMs to other nodes first (`holm node drain NODE`), or delete them"),
            Reason::InUse { .. } => new(Code::InUse).hint("first delete the records that use it"),
            Reason::WrongState { .. } | Reason::Infeasible { .. } => new(Code::WrongState),
            Reason::KeyReused => {
                new(Code::KeyReused).field("Idempotency-Key").hint("use a new key for a new request")
            }
            Reason::Expired { .. } => new(Code::Expired)
                .hint("check whether the request took effect; if not, send it with a new key"),
            Reason::Limit { .. } => new(Code::LimitReached),
            Reason::Quota { project, class, wanted, used, limit } => {
                let hint = "`holm quota show` shows limits and usage; delete VMs, or raise the quota";
                let quota = Some(Box::new(QuotaExceeded { project, class, wanted, used, limit }));
                Self { quota, ..new(Code::QuotaExceeded).hint(hint) }
            }
            Reason::Unadmitted { .. } => new(Code::Unavailable).hint(
                "other failover VMs are being created at the same time; nothing was changed, try again",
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
        Some(proposal) => Failure::from(reason).hint(format!("`{proposal}` would do")),
        None => reason.into(),
    })
}

/// The hint for clients of a node that was removed.
const ASK_A_MEMBER: &str = "ask a member of the cluster; to make this host a member again, stop holmd, and run `holmd reset` and `holmd join`";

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
                Self::new(Code::Unavailable, detail).hint("nothing was changed; try again")
            }
            ProposeError::Removed(_) => Self::new(Code::Unavailable, detail).hint(ASK_A_MEMBER),
            ProposeError::Unknown(_) => Self::new(Code::OutcomeUnknown, detail).hint(
                "it may still take effect; send it again with the same Idempotency-Key to learn the outcome",
            ),
        }
    }
}

impl IntoResponse for Failure {
    /// The bare status, with the failure beside it for [`render`].
    fn into_response(self) -> axum::response::Response {
        let status = StatusCode::from_u16(self.code.status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let mut response = status.into_response();
        response.extensions_mut().insert(self);
        response
    }
}

/// Writes the failure a response carries, or is, as a problem. Other responses pass.
pub fn render(mut response: Response<Body>, request_id: &str, method: &str, path: &str) -> Response<Body> {
    let carried = response.extensions_mut().remove::<Failure>();
    let Some(failure) = carried.or_else(|| foreign(&response, method, path)) else { return response };
    let body = serde_json::to_vec(&failure.problem(request_id)).expect("a problem is plain data");
    let mut problem = Response::new(Body::from(body));
    *problem.status_mut() = response.status();
    let headers = problem.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(MEDIA_TYPE));
    if let Some(value) = response.headers_mut().remove(header::CONTENT_RANGE) {
        headers.insert(header::CONTENT_RANGE, value);
    }
    if matches!(failure.code, Code::Unavailable | Code::OutcomeUnknown | Code::TooManyRequests) {
        headers.insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
    }
    if failure.code == Code::Unauthenticated {
        headers.insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
    }
    if failure.code == Code::UpgradeRequired {
        headers.insert(header::UPGRADE, HeaderValue::from_static(holm::CONSOLE_PROTOCOL));
    }
    if failure.duplicate {
        headers.insert(holm::DUPLICATE, HeaderValue::from_static("true"));
    }
    problem
}

/// A refusal that axum made by itself.
fn foreign(response: &Response<Body>, method: &str, path: &str) -> Option<Failure> {
    let status = response.status();
    let written = response.headers().get(header::CONTENT_TYPE).is_some_and(|kind| {
        let kind = kind.as_bytes();
        kind == MEDIA_TYPE.as_bytes() || kind == b"application/json"
    });
    if !(status.is_client_error() || status.is_server_error()) || written {
        return None;
    }
    Some(match status {
        StatusCode::METHOD_NOT_ALLOWED => {
            Failure::new(Code::MethodNotAllowed, format!("{method} is not possible on `{path}`"))
                .hint("the `Allow` header lists the methods of this path")
        }
        StatusCode::NOT_FOUND => no_such_route(path),
        StatusCode::PAYLOAD_TOO_LARGE => Failure::new(Code::BodyTooLarge, "the body is too large"),
        StatusCode::UNSUPPORTED_MEDIA_TYPE => {
            Failure::new(Code::UnsupportedMediaType, "unsupported media type")
        }
        status if status.is_client_error() => {
            Failure::new(Code::InvalidQuery, format!("the request is not acceptable ({status})"))
        }
        status => Failure::new(Code::Internal, format!("the request failed ({status})")),
    })
}

/// The path does not exist.
pub fn no_such_route(path: &str) -> Failure {
    Failure::new(Code::NoSuchRoute, format!("there is no path `{path}`"))
        .hint("/openapi.json describes every path")
}
