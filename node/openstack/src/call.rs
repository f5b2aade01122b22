//! One request of an OpenStack client, as its handler sees it.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::{FromRequestParts, RawPathParams, Request};
use axum::http::request::Parts;
use axum::http::uri::Authority;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use futures::future::BoxFuture;
use holm_api::Code;
use holm_model::node::Node;
use holm_model::{State, project};
use holm_node_base::app::Shared;
use holm_node_base::listen::Origin;
use holm_node_ops::openstack::session::Login;
use holm_node_ops::{self as ops, Caller, Failure, Intent, Project, READ_TIMEOUT, Result};
use holm_node_server::audit_entry::Audited;
use holm_node_server::extract::{drain, json_bytes};
use holm_node_server::openstack::{Service, from_any_state, patiently};
use holm_node_server::proxy::forward;
use holm_raft::Published;
use parking_lot::Mutex;
use serde::Serialize;
use serde_json::Value;

use super::fields::Fields;
use super::microversion;

/// How long a response waits for a node to carry out a quick change, because scripts send their next command at once.
const SETTLING: Duration = Duration::from_secs(20);
/// The most values in a query, counting each item of a list.
const VALUES_MAX: usize = 1_000;

pub type Reply = Result<Response>;
type Handler = for<'a> fn(&'a Call) -> BoxFuture<'a, Reply>;

pub struct Call {
    pub app: Shared,
    pub caller: Caller,
    pub project: Project,
    pub parts: Parts,
    pub query: Vec<(String, String)>,
    /// The scheme and the address under which the client has reached this node.
    pub base: String,
    /// The minor number of Nova's microversion.
    pub version: u32,
    pub audited: Mutex<Audited>,
    params: Vec<(String, String)>,
    body: Mutex<Option<Body>>,
}

/// Runs a handler, if the API is on.
pub fn serve(request: Request, app: Shared, handler: Handler) -> BoxFuture<'static, Response> {
    Box::pin(async move {
        let call = match Call::new(request, app).await {
            Ok(call) => call,
            Err(failure) => return failure.into_response(),
        };
        let mut response = handler(&call).await.unwrap_or_else(IntoResponse::into_response);
        // Reading the body lets the client get a refusal instead of a connection reset.
        if !call.parts.headers.contains_key(header::EXPECT) {
            drain(call.take_body()).await;
        }
        response.extensions_mut().insert(call.audited.into_inner());
        response
    })
}

impl Call {
    async fn new(request: Request, app: Shared) -> Result<Self> {
        let (mut parts, body) = request.into_parts();
        from_any_state(&app, &|state| ops::openstack::enabled(state).map(drop)).await?;
        let params = RawPathParams::from_request_parts(&mut parts, &()).await;
        let params = params.map_err(|rejection| Failure::new(Code::NotFound, rejection.body_text()))?;
        let caller = Caller::of(&parts.extensions)?;
        let named = parts.extensions.get::<Login>().map(|login| login.project.name.clone());
        Ok(Self {
            project: Project::new(&caller, named)?,
            params: params.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
            query: read_query(parts.uri.query().unwrap_or_default())?,
            base: base(&parts)?,
            version: microversion::requested(&parts.headers).unwrap_or(microversion::LEAST),
            audited: Mutex::default(),
            body: Mutex::new(Some(body)),
            app,
            caller,
            parts,
        })
    }

    pub fn login(&self) -> Result<&Login> {
        self.parts.extensions.get().ok_or_else(|| Failure::new(Code::Internal, "the request has no session"))
    }

    /// The segment `{name}` of the path, or an empty text if the route has none.
    pub fn param(&self, name: &str) -> &str {
        self.params.iter().find(|(key, _)| key == name).map_or("", |(_, value)| value)
    }

    /// The segment `{id}` of the path.
    pub fn id(&self) -> &str {
        self.param("id")
    }

    /// The last value of a parameter of the query.
    pub fn asked(&self, name: &str) -> Option<&str> {
        self.query.iter().rfind(|(key, _)| key == name).map(|(_, value)| value.as_str())
    }

    /// Whether a parameter of the query is true. One without a value is.
    pub fn asks_for(&self, name: &str) -> bool {
        self.asked(name)
            .is_some_and(|value| matches!(&*value.to_lowercase(), "" | "1" | "true" | "yes" | "on"))
    }

    pub fn url(&self, service: Service, path: impl std::fmt::Display) -> String {
        format!("{}{}{path}", self.base, service.root())
    }

    pub fn take_body(&self) -> Body {
        self.body.lock().take().unwrap_or_default()
    }

    pub async fn json(&self) -> Result<Value> {
        let bytes = json_bytes(&self.parts.headers, self.take_body()).await?;
        serde_json::from_slice(&bytes).map_err(|error| {
            Failure::new(Code::MalformedJson, format!("the body is not valid JSON: {error}"))
        })
    }

    /// The fields of the object `wrapper`, which must be the only one in the body.
    pub async fn fields(&self, wrapper: &str) -> Result<Fields> {
        let mut body = Fields::of("the body", self.json().await?)?;
        let inner = body.object(wrapper)?;
        body.finish().map(|()| inner)
    }

    /// A state that contains every acknowledged write.
    pub async fn read(&self) -> Result<Arc<Published>> {
        self.retry(|| async { Ok(self.app.raft.read(READ_TIMEOUT).await?) }).await
    }

    /// The intent of one write. Each has its own idempotency key.
    pub fn intent(&self) -> Intent {
        Intent::new(self.caller.clone(), self.project.clone(), &[])
    }

    /// The intent of a write in another project than that of the session.
    pub fn intent_in(&self, project: &str) -> Result<Intent> {
        Ok(Intent::new(self.caller.clone(), Project::new(&self.caller, Some(project.to_owned()))?, &[]))
    }

    /// Calls an operation, and repeats it while the cluster has no leader.
    pub async fn retry<T, F: Future<Output = Result<T>>>(&self, operation: impl Fn() -> F) -> Result<T> {
        patiently(&self.app, operation).await
    }

    /// Waits a short time for `is_done`. The change continues afterwards.
    pub async fn settle(&self, is_done: &(dyn Fn(&State) -> bool + Sync)) {
        let mut states = self.app.raft.watch();
        let _ = tokio::time::timeout(SETTLING, states.wait_for(|now| is_done(&now.state))).await;
    }

    /// Reads a path of the REST API from another node, on behalf of the caller.
    pub async fn get_from(&self, node: &Node, path: &str) -> Reply {
        let request = Request::get(path).extension(self.caller.clone()).body(Body::empty());
        let response = forward(&self.app, node, request.expect("the path consists of ids")).await?;
        match response.status() {
            StatusCode::OK => Ok(response),
            // The record may have moved to another node, so this is worth another try.
            status => Err(Failure::new(
                Code::NodeUnreachable,
                format!("node `{}` responded with {status}", node.name),
            )),
        }
    }

    /// A project that the caller has access to, by id or name. Others appear not to exist.
    pub fn find_project(&self, state: &State, name: &str) -> Result<project::Project> {
        let found = self.project.visible(state.find_project(name), |project| &project.name);
        found.ok_or_else(|| Failure::not_found(holm_model::Kind::Project, name))
    }

    /// Tells which projects' records a list shows. Those of other projects appear only if the query asks for them.
    ///
    /// # Errors
    /// `forbidden`, if a caller that is limited to one project asks for all.
    pub fn listed_projects(&self) -> Result<impl Fn(&str) -> bool> {
        let wants_all = self.asks_for("all_tenants") || self.asks_for("all_projects");
        if wants_all {
            self.caller.require_all_projects("listing all projects")?;
        }
        let selects = ["project_id", "tenant_id", "owner", "id", "device_id"]
            .iter()
            .any(|key| self.asked(key).is_some());
        let shows_all = wants_all || selects && !self.project.is_only();
        Ok(move |owner: &str| shows_all || owner == self.project.name())
    }
}

fn base(parts: &Parts) -> Result<String> {
    let text = |name| parts.headers.get(name).and_then(|value| value.to_str().ok());
    let host = text("host").and_then(|host| host.parse::<Authority>().ok());
    let host = host.ok_or_else(|| Failure::invalid_header("Host", "must name this node"))?;
    let is_encrypted = matches!(parts.extensions.get(), Some(Origin::Remote { encrypted: true, .. }));
    let scheme = if is_encrypted || text("x-forwarded-proto") == Some("https") { "https" } else { "http" };
    Ok(format!("{scheme}://{host}"))
}

pub fn ok(body: Value) -> Reply {
    reply(StatusCode::OK, &body)
}

pub fn created(body: Value) -> Reply {
    reply(StatusCode::CREATED, &body)
}

pub fn reply(status: StatusCode, body: &impl Serialize) -> Reply {
    let json = serde_json::to_vec(body).expect("responses are plain data");
    Ok((status, [(header::CONTENT_TYPE, "application/json")], json).into_response())
}

pub fn accepted() -> Reply {
    Ok(StatusCode::ACCEPTED.into_response())
}

pub fn no_content() -> Reply {
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// Adds a header whose value is a URL or an id.
pub fn with_header(mut response: Response, name: &'static str, value: &str) -> Response {
    if let Ok(value) = value.parse() {
        response.headers_mut().insert(name, value);
    }
    response
}

fn read_query(text: &str) -> Result<Vec<(String, String)>> {
    let query: Vec<(String, String)> = serde_urlencoded::from_str(text)
        .map_err(|_| Failure::new(Code::InvalidQuery, "the query cannot be read"))?;
    if query.iter().map(|(_, value)| value.split(',').count()).sum::<usize>() > VALUES_MAX {
        return Err(Failure::new(Code::InvalidQuery, format!("the query has more than {VALUES_MAX} values")));
    }
    Ok(query)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn items_of_lists_count_towards_the_limit_of_a_query() {
        assert!(read_query(&"id=a,b&".repeat(VALUES_MAX / 2)).is_ok());
        assert!(read_query(&"id=a%2Cb&".repeat(VALUES_MAX / 2 + 1)).is_err());
    }
}
