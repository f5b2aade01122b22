//! Requests of a top to one of its cells.

use std::fmt::Display;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use axum::body::{Body, Bytes};
use holm_api::{Code, Problem, header as holm};
use holm_model::ClusterId;
use holm_node_base::app::App;
use holm_node_base::peer::links::Links;
use holm_node_base::peer::read_body;
use hyper::body::Incoming;
use hyper::header::{CONTENT_TYPE, HOST};
use hyper::http::request::Builder;
use hyper::{Method, Request, Response, StatusCode};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::exchange::{IMAGE, ImageState, WantedImage};

/// The largest response of a cell. An update with a thousand VMs has about 500 KiB.
const RESPONSE_MAX_BYTES: usize = 16 << 20;
/// Time limit for an answer, unless the cell is asked to wait.
pub const TIMEOUT: Duration = Duration::from_secs(15);
/// Time limit for the copy of a disk or an image. A dead connection is detected much sooner.
pub const COPY_TIMEOUT: Duration = Duration::from_secs(7 * 24 * 3600);

/// A client for the REST service of one cell.
pub struct CellClient {
    pub links: Arc<Links>,
    pub cell: ClusterId,
    /// The actor of what the top itself does there.
    pub name: String,
    /// How far the copy of a disk is that moves from there.
    pub copied: Arc<CopyProgress>,
    /// Held while an image is copied for a VM that leaves this cell.
    pub image_turn: Arc<tokio::sync::Mutex<()>>,
}

/// Bytes of a disk or an image.
#[derive(Debug, Default)]
pub struct CopyProgress {
    pub done: AtomicU64,
    pub total: AtomicU64,
}

/// Why a request failed.
#[derive(Debug)]
pub enum RequestError {
    Refused(Box<Problem>),
    Unreachable(String),
}

impl CellClient {
    pub fn new(app: &App, cell: ClusterId) -> Self {
        let top = app.raft.state().state.cluster.as_ref().map(|top| top.name.clone()).unwrap_or_default();
        Self {
            links: app.links.clone(),
            cell,
            name: format!("top/{top}"),
            copied: Arc::default(),
            image_turn: Arc::default(),
        }
    }

    /// Posts `body` as the top itself, for a project.
    pub async fn post_for<T: DeserializeOwned>(
        &self,
        project: &str,
        path: &str,
        body: &impl Serialize,
        timeout: Duration,
    ) -> Result<T, RequestError> {
        // The cell leaves a call out of its audit log if it has changed nothing.
        let headers = [
            (holm::PROJECT, project.to_owned()),
            (holm::CALLER, self.caller()),
            (holm::PREVIEW, "true".to_owned()),
        ];
        self.request(Method::POST, path, &headers, Some(body), timeout).await
    }

    /// A client for `cell` with its own progress counter.
    pub fn to(&self, cell: ClusterId) -> Self {
        let (links, name, image_turn) = (self.links.clone(), self.name.clone(), self.image_turn.clone());
        Self { links, cell, name, copied: Arc::default(), image_turn }
    }

    /// Has the cell hold the image, and says how far it is.
    pub(super) async fn fetch_image(&self, wanted: &WantedImage) -> Result<ImageState, RequestError> {
        self.post_for(&wanted.project, IMAGE, wanted, TIMEOUT).await
    }

    pub async fn find<T: DeserializeOwned>(&self, path: &str) -> Result<Option<T>, RequestError> {
        let headers = [(holm::CALLER, self.caller())];
        match self.request(Method::GET, path, &headers, None::<&()>, TIMEOUT).await {
            Ok(found) => Ok(Some(found)),
            Err(RequestError::Refused(problem)) if problem.code == Code::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// The header by which the cell learns that the top itself asks.
    pub(super) fn caller(&self) -> String {
        format!("administrator * {}", self.name)
    }

    /// Posts `body` as the top itself.
    ///
    /// # Errors
    /// The reason, when the request fails.
    pub async fn post<T: DeserializeOwned>(
        &self,
        path: &str,
        body: &impl Serialize,
        timeout: Duration,
    ) -> Result<T, String> {
        let headers = [(holm::CALLER, self.caller())];
        self.request(Method::POST, path, &headers, Some(body), timeout).await.map_err(|error| match error {
            RequestError::Refused(problem) => problem.detail,
            RequestError::Unreachable(why) => why,
        })
    }

    /// Sends a request with an optional JSON body, and parses the JSON of the response.
    pub(super) async fn request<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        headers: &[(&'static str, String)],
        body: Option<&impl Serialize>,
        timeout: Duration,
    ) -> Result<T, RequestError> {
        let body = body.map(|body| serde_json::to_vec(body).expect("plain data always encodes into memory"));
        let response = self.exchange(method, path, headers, body, timeout).await?;
        serde_json::from_slice(&response).map_err(|error| {
            RequestError::Unreachable(format!("the cell sent an unexpected response: {error}"))
        })
    }

    async fn exchange(
        &self,
        method: Method,
        path: &str,
        headers: &[(&'static str, String)],
        json: Option<Vec<u8>>,
        timeout: Duration,
    ) -> Result<Bytes, RequestError> {
        let mut request = Request::builder().method(method).uri(path);
        if json.is_some() {
            request = request.header(CONTENT_TYPE, "application/json");
        }
        let exchange = async {
            let response = self.send(request, headers, json.map_or_else(Body::empty, Body::from)).await?;
            read_body(response, RESPONSE_MAX_BYTES)
                .await
                .map_err(|error| RequestError::Unreachable(error.to_string()))
        };
        self.links.within(self.cell, timeout, exchange).await.unwrap_or_else(|_| Err(timed_out()))
    }

    /// Sends a request whose body or response is a disk or an image.
    pub(super) async fn open(
        &self,
        method: Method,
        path: &str,
        headers: &[(&'static str, String)],
        body: Body,
    ) -> Result<Response<Incoming>, RequestError> {
        let request = Request::builder().method(method).uri(path).header(holm::CALLER, self.caller());
        let sent = self.send(request.header(CONTENT_TYPE, "application/octet-stream"), headers, body);
        tokio::time::timeout(COPY_TIMEOUT, sent).await.unwrap_or_else(|_| Err(timed_out()))
    }

    /// Returns the response if its status is a success.
    async fn send(
        &self,
        mut request: Builder,
        headers: &[(&'static str, String)],
        body: Body,
    ) -> Result<Response<Incoming>, RequestError> {
        let unreachable = |error: &dyn Display| RequestError::Unreachable(error.to_string());
        for (name, value) in headers {
            request = request.header(*name, value);
        }
        let request = request.header(HOST, "cell").body(body).map_err(|error| unreachable(&error))?;
        let response = self.links.send(self.cell, request).await.map_err(|error| unreachable(&error))?;
        let status = response.status();
        if status.is_success() {
            return Ok(response);
        }
        let body = read_body(response, RESPONSE_MAX_BYTES).await.map_err(|error| unreachable(&error))?;
        Err(match serde_json::from_slice(&body) {
            Ok(problem) => RequestError::Refused(Box::new(problem)),
            Err(_) => RequestError::Unreachable(format!("the cell responded with {status}")),
        })
    }
}

fn timed_out() -> RequestError {
    RequestError::Unreachable("the cell did not respond in time".to_owned())
}

/// Whether the same request would be refused again.
pub fn is_final(problem: &Problem) -> bool {
    let is_ours = StatusCode::from_u16(problem.status).is_ok_and(|status| status.is_client_error());
    is_ours && !matches!(problem.code, Code::TooManyRequests | Code::Unauthenticated)
}

/// A cell's refusal as a sentence. Cells of the release before cluster version 6 quote the first bytes of a refusal that they got
/// themselves as JSON. Only its `detail` is kept.
pub fn describe_refusal(problem: &Problem) -> String {
    let Some((sentence, quoted)) = problem.detail.split_once(r#": {"type":"#) else {
        return problem.detail.clone();
    };
    let detail = quoted
        .split_once(r#""detail":"#)
        .and_then(|(_, rest)| serde_json::Deserializer::from_str(rest).into_iter::<String>().next()?.ok());
    detail.map_or_else(|| sentence.to_owned(), |detail| format!("{sentence}: {detail}"))
}
