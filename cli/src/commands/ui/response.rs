//! The responses that the proxy gives itself, in the formats of the REST API.

use bytes::Bytes;
use holm_api::problem::MEDIA_TYPE;
use holm_api::session::WebSession;
use holm_api::{Code, Problem};
use hyper::header::{CACHE_CONTROL, CONTENT_TYPE};
use hyper::{Method, Response};
use serde::Serialize;
use uuid::Uuid;

use crate::client::relay::{Body, Unanswered, whole};

pub fn signed_in(secret: String) -> Response<Body> {
    json(201, "application/json", &WebSession { secret })
}

pub fn signed_out() -> Response<Body> {
    Response::builder().status(204).body(whole(Bytes::new())).expect("the status is a constant")
}

pub fn foreign() -> Response<Body> {
    let detail = "the request comes from another website, or uses another name for this machine";
    problem(Code::Forbidden, detail.to_owned(), "open the link that `holm ui` printed, without changing it")
}

pub fn not_signed_in() -> Response<Body> {
    let detail = "this browser is not signed in to `holm ui`";
    problem(Code::Unauthenticated, detail.to_owned(), "open the link that `holm ui` printed")
}

pub fn unanswered(method: &Method, Unanswered { failures }: &Unanswered) -> Response<Body> {
    let reasons: Vec<_> =
        failures.iter().map(|(endpoint, failure)| format!("{endpoint}: {failure}")).collect();
    let detail = format!("no node responded ({})", reasons.join(", "));
    if !method.is_safe() && failures.iter().any(|(_, failure)| failure.may_have_happened()) {
        problem(
            Code::OutcomeUnknown,
            detail,
            "the change may have taken effect. Check that before you repeat it",
        )
    } else {
        problem(Code::Unavailable, detail, "check the connection to the cluster with `holm check`")
    }
}

fn problem(code: Code, detail: String, hint: &str) -> Response<Body> {
    let problem = Problem {
        kind: format!("urn:holm:problem:{code}"),
        title: code.title().to_owned(),
        status: code.status(),
        code,
        detail,
        field: None,
        request_id: Uuid::new_v4().to_string(),
        hint: Some(hint.to_owned()),
        quota: None,
        message_code: None,
        message_args: None,
        field_error: None,
        next_actions: Vec::new(),
    };
    json(problem.status, MEDIA_TYPE, &problem)
}

fn json(status: u16, media_type: &'static str, body: &impl Serialize) -> Response<Body> {
    let body = serde_json::to_vec(body).expect("the API's types are JSON");
    let response =
        Response::builder().status(status).header(CONTENT_TYPE, media_type).header(CACHE_CONTROL, "no-store");
    response.body(whole(body.into())).expect("the status and the headers are constants")
}
