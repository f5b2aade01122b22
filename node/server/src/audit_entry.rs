//! The audit record of one request. An action has one record, although it may take several requests and nodes.

use std::sync::Arc;

use axum::extract::Request;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, Uri};
use axum::response::Response;
use holm_api::{Code, header as holm};
use holm_model::project::DEFAULT;
use holm_model::{Timestamp, limits};
use holm_node_base::app::App;
use holm_node_base::audit::action::Action;
use holm_node_base::audit::notes::Notes;
use holm_node_base::audit::{Audit, Record, options};
use holm_node_base::listen::{Origin, address_text};
use holm_node_ops::{Caller, Failure, timestamp};
use parking_lot::Mutex;
use uuid::Uuid;

use super::edge::RequestId;
use super::relayed_problem::RelayedCode;

/// Its refusals have fixed texts, and the name that the provider has confirmed.
const SIGN_IN: &str = "/v1/sso/finish";
/// The request header with the time and the id of the top's record.
const TOP_RECORD: &str = "holm-audit-record";
/// A top of an earlier release passes on a client's header, so a cell accepts only a time close to its own.
const SKEW_MAX_MS: u64 = 60_000;

/// Takes over the notes of the node that has served the request. With `is_forwarded`, passes all notes on to the node that sent it.
pub fn exchange_notes(notes: &Mutex<Notes>, response: &mut Response, is_forwarded: bool) {
    let theirs = response.headers_mut().remove(holm::AUDIT_NOTES);
    let mut notes = notes.lock();
    if response.status().is_success() {
        notes.confirm_names();
    }
    notes.merge(theirs.and_then(|json| serde_json::from_slice(json.as_bytes()).ok()).unwrap_or_default());
    if is_forwarded && *notes != Notes::default() {
        let json = serde_json::to_vec(&*notes).ok().and_then(|json| HeaderValue::from_bytes(&json).ok());
        response
            .headers_mut()
            .extend(json.map(|json| (axum::http::HeaderName::from_static(holm::AUDIT_NOTES), json)));
    }
}

/// An extension of a response that adds to the audit record what only the body of the request has shown.
#[derive(Clone, Default)]
pub struct Audited {
    /// The caller who has logged in.
    pub caller: Option<Caller>,
    /// The action, if one path serves several.
    pub action: Option<&'static str>,
}

/// A request that may have to be recorded. Its record is written when it is dropped, however the request ends.
pub struct Entry {
    audit: Audit,
    at: Timestamp,
    origin: Origin,
    method: Method,
    uri: Uri,
    /// None without a valid credential.
    caller: Option<Caller>,
    /// The project that the request names.
    project: Option<String>,
    request_id: String,
    top_request: Option<Uuid>,
    is_write: bool,
    is_preview: bool,
    /// Whether the response confirms a deletion for the first time.
    is_new_deletion: bool,
    notes: Arc<Mutex<Notes>>,
    status: Option<StatusCode>,
    reason: Option<String>,
    action: Option<Action>,
    variant: Option<&'static str>,
    /// The id and the name of this cluster, if it is a cell.
    own_cell: Option<(Uuid, String)>,
}

impl Entry {
    pub fn new(
        app: &App,
        origin: &Origin,
        request: &Request,
        caller: Option<Caller>,
        mut action: Option<Action>,
        is_write: bool,
        notes: Arc<Mutex<Notes>>,
    ) -> Self {
        let named = request.headers().get(holm::PROJECT).and_then(|name| name.to_str().ok());
        let named = named.filter(|name| limits::name("project", name).is_ok());
        let request_id = request.extensions().get::<RequestId>();
        let published = app.raft.state();
        let state = &published.state;
        if let Some(action) = &mut action {
            let only = caller.as_ref().and_then(|caller| caller.project.as_deref());
            action.resolve(state, named.or(only).unwrap_or(DEFAULT), &mut notes.lock());
        }
        let own_cell = state.cluster.as_ref().zip(state.top.as_ref());
        Self {
            audit: app.audit.clone(),
            at: app.raft.now(),
            origin: *origin,
            method: request.method().clone(),
            uri: request.uri().clone(),
            caller,
            project: named.map(str::to_owned),
            request_id: request_id.map(|id| id.0.clone()).unwrap_or_default(),
            is_write: is_write || action.as_ref().is_some_and(Action::is_export),
            is_preview: request.headers().contains_key(holm::PREVIEW),
            is_new_deletion: false,
            notes,
            top_request: None,
            status: None,
            reason: None,
            action,
            variant: None,
            own_cell: own_cell.map(|(cluster, top)| (cluster.id.0, top.cell.clone())),
        }
    }

    /// Links the records that a top and its cell write for one request, so that the top shows only one.
    pub fn linked(mut self, headers: &mut HeaderMap) -> Self {
        if matches!(self.origin, Origin::Top) {
            if let Some((at, id)) = top_record(headers, self.at) {
                (self.at, self.top_request) = (at, Some(id));
            }
        } else if let Ok(own) = HeaderValue::from_str(&format!("{} {}", self.at.0, self.request_id)) {
            headers.insert(TOP_RECORD, own);
        }
        self
    }

    /// Writes the record. Returns whether the response confirms a deletion, whose record must outlast a failure of this
    /// node. `was_admitted` means that a handler has run.
    pub fn end(mut self, response: &Response, was_admitted: bool) -> bool {
        self.status = Some(response.status());
        let may_quote_body = was_admitted && !self.method.is_safe() && self.uri.path() != SIGN_IN;
        let failure = response.extensions().get::<Failure>();
        self.reason = failure
            .map(|failure| reason(failure, may_quote_body, |name| self.has_name(name)))
            .or_else(|| response.extensions().get::<RelayedCode>().map(|code| code.0.title().to_owned()));
        if let Some(Audited { caller, action }) = response.extensions().get().cloned() {
            (self.caller, self.variant) = (caller.or(self.caller.take()), action);
        }
        let has_deleted = is_deletion(&self.method, self.variant)
            && response.status().is_success()
            && !self.is_preview
            && !self.action.as_ref().is_some_and(Action::is_step);
        self.is_new_deletion = has_deleted && !response.headers().contains_key(holm::DUPLICATE);
        has_deleted
    }

    /// Whether the name is that of the caller, of its project or of an object in the path.
    fn has_name(&self, name: &str) -> bool {
        self.caller.as_ref().is_some_and(|it| it.name == name || it.project.as_deref() == Some(name))
            || self.project.as_deref() == Some(name)
            || self.uri.path().split('/').any(|it| it.replace("%40", "@").replace("%2F", "/") == name)
    }

    /// Whether the answer refuses the request. For a caller of one project, "not found" may mean another project's.
    fn is_refused(&self) -> bool {
        let sees_all =
            self.caller.as_ref().is_some_and(|caller| caller.project.is_none() && caller.cells.is_empty());
        self.status
            .is_some_and(|status| status.is_client_error() && (status != StatusCode::NOT_FOUND || !sees_all))
    }
}

fn top_record(headers: &HeaderMap, now: Timestamp) -> Option<(Timestamp, Uuid)> {
    let (at, id) = headers.get(TOP_RECORD)?.to_str().ok()?.split_once(' ')?;
    let at = at.parse::<u64>().ok().filter(|at| at.abs_diff(now.0) <= SKEW_MAX_MS)?;
    Some((Timestamp(at), id.parse().ok()?))
}

fn is_deletion(method: &Method, variant: Option<&str>) -> bool {
    *method == Method::DELETE || variant == Some("forceDelete")
}

/// The reason of a refusal, without text that may quote the body of the request. Refusals of access must put such text in backticks.
fn reason(failure: &Failure, may_quote_body: bool, is_known: impl Fn(&str) -> bool) -> String {
    let detail = &failure.detail;
    let keeps_detail = match failure.code {
        Code::Unauthenticated
        | Code::Forbidden
        | Code::NoSuchRoute
        | Code::UpgradeRequired
        | Code::BodyTooLarge => true,
        Code::NotFound => !may_quote_body || detail.starts_with("there is no ") && detail.ends_with('`'),
        _ => false,
    };
    if !keeps_detail {
        return failure.code.title().to_owned();
    }
    let parts: Vec<&str> = detail.split('`').collect();
    let unknown = (1..parts.len()).step_by(2).find(|index| may_quote_body && !is_known(parts[*index]));
    let Some(first) = unknown else { return detail.clone() };
    // The quoted text can contain backticks itself, so everything up to the last one is omitted.
    format!("{}`…`{}", parts[..first].join("`"), parts[first + 1..].last().unwrap_or(&""))
}

impl Drop for Entry {
    fn drop(&mut self) {
        let notes = std::mem::take(&mut *self.notes.lock());
        let Notes { names, is_dry_run, is_download, project, cell, vms, mut details, .. } = notes;
        let action = self.action.take().map(|action| action.variant(self.variant));
        let is_step = self.is_preview && is_dry_run || action.as_ref().is_some_and(Action::is_step);
        // Only refusals are rate-limited, so an abandoned or failed sign-in could push real changes out of the log.
        let is_unfinished_sign_in = self.status.is_none_or(|status| status.is_server_error())
            && self.caller == Some(Caller::anonymous());
        let is_action = (self.is_write || is_download) && !is_step && !is_unfinished_sign_in;
        if !is_action && !self.is_refused() {
            return;
        }
        let caller = self.caller.take();
        let only = caller.as_ref().and_then(|caller| caller.project.clone());
        if self.status.is_some_and(|status| status.is_client_error()) {
            details.clear();
        } else if is_dry_run || !self.status.is_some_and(|status| status.is_success()) {
            // The names may not have been validated.
            details.retain(|option| !options::has_name(option));
        }
        details.splice(..0, options::of_query(self.uri.query().unwrap_or_default()));
        let (cell_id, cell) = cell.or(self.own_cell.take()).unzip();
        let record = Record {
            summary: action.and_then(|action| action.summary(&names, cell.as_deref(), &details)),
            cell,
            cell_id,
            vms,
            person: caller.as_ref().and_then(|caller| caller.person),
            at: timestamp(self.at).0,
            caller: caller.map(|caller| caller.name),
            from: match self.origin {
                Origin::Local => "local".to_owned(),
                Origin::Top => "top".to_owned(),
                Origin::Remote { address, .. } => address_text(address),
            },
            method: self.method.to_string(),
            path: match self.variant {
                Some(action) => format!("{}#{action}", self.uri.path()),
                None => self.uri.path().to_owned(),
            },
            project: project.or(self.project.take()).or(only),
            status: self.status.map(|status| status.as_u16()),
            request_id: std::mem::take(&mut self.request_id),
            top_request: self.top_request,
            reason: self.reason.take(),
            names,
            dry_run: is_dry_run && !self.is_preview,
            ..Record::default()
        };
        if self.is_new_deletion { self.audit.write_deletion(record) } else { self.audit.write(record) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reason_does_not_quote_the_body() {
        for (code, detail, expected) in [
            (Code::Forbidden, "`ben` has the role support", "`ben` has the role support"),
            (Code::Forbidden, "`ben` cannot use `a`hunter2`b` here", "`ben` cannot use `…` here"),
            (Code::Unauthenticated, "the secret is wrong", "the secret is wrong"),
            (Code::Unauthenticated, "no domain `hunter2", "no domain `…`"),
            (Code::NotFound, "there is no volume `hunter2`", "there is no volume `…`"),
            (Code::NotFound, "cannot find hunter2", Code::NotFound.title()),
        ] {
            let failure = Failure::new(code, detail);
            let reasons = [true, false].map(|is_write| reason(&failure, is_write, |name| name == "ben"));
            assert_eq!(reasons, [expected, detail]);
        }
    }

    #[test]
    fn force_delete_of_openstack_is_a_deletion() {
        assert!(is_deletion(&Method::POST, Some("forceDelete")));
        assert!(!is_deletion(&Method::POST, Some("reboot")));
    }
}
