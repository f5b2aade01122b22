//! Parses the path and the JSON body of a request. Every refusal names the field, and comes before any change.

mod unique;

use std::ops::Deref;
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::extract::rejection::PathRejection;
use axum::extract::{FromRequest, FromRequestParts, Path, Request};
use axum::http::request::Parts;
use axum::http::{HeaderMap, Method, header};
use futures::StreamExt;
use holm_api::Code;
use holm_node_ops::{ByteStream, Failure, Intent, Result, discard};
use serde::Serialize;
use serde::de::DeserializeOwned;

use self::unique::Unique;

/// Largest JSON body.
pub const JSON_MAX: usize = 256 * 1024;
/// Largest JSON body with a site file.
const LARGE_JSON_MAX: usize = 8 << 20;
const LARGE_JSON_TIMEOUT: Duration = Duration::from_secs(300);
/// Time limit for a JSON body: a client that trickles one holds a connection that others need.
const JSON_TIMEOUT: Duration = Duration::from_secs(30);

/// The name or id of a record in the path.
pub struct Named(pub String);

impl Deref for Named {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

impl<S: Send + Sync> FromRequestParts<S> for Named {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self> {
        let rejected = |rejection: PathRejection| Failure::new(Code::NotFound, rejection.body_text());
        let Path(name) = Path::<String>::from_request_parts(parts, state).await.map_err(rejected)?;
        Ok(Self(name))
    }
}

/// The names or ids of a record and of one of its parts in the path.
pub struct NamedPair(pub String, pub String);

impl<S: Send + Sync> FromRequestParts<S> for NamedPair {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self> {
        let rejected = |rejection: PathRejection| Failure::new(Code::NotFound, rejection.body_text());
        let Path((record, part)) = Path::from_request_parts(parts, state).await.map_err(rejected)?;
        Ok(Self(record, part))
    }
}

/// A write with a JSON body (or none, if all fields of `T` have defaults), and the intent that its headers state.
pub struct Change<T> {
    pub body: T,
    pub intent: Intent,
}

impl<T: DeserializeOwned + Serialize, S: Send + Sync> FromRequest<S> for Change<T> {
    type Rejection = Failure;

    async fn from_request(request: Request, _: &S) -> Result<Self> {
        Self::read(request, JSON_MAX, JSON_TIMEOUT).await
    }
}

/// A [`Change`] whose body contains a site file or many audit records.
pub struct LargeChange<T>(pub Change<T>);

impl<T: DeserializeOwned + Serialize, S: Send + Sync> FromRequest<S> for LargeChange<T> {
    type Rejection = Failure;

    async fn from_request(request: Request, _: &S) -> Result<Self> {
        Change::read(request, LARGE_JSON_MAX, LARGE_JSON_TIMEOUT).await.map(Self)
    }
}

impl<T: DeserializeOwned + Serialize> Change<T> {
    async fn read(request: Request, max_bytes: usize, limit: Duration) -> Result<Self> {
        let (parts, body) = request.into_parts();
        let bytes = whole(&parts.headers, body, max_bytes, limit).await?;
        let body: T = json(&parts.headers, &bytes)?;
        // The canonical form of the body: the same request has the same digest, however it was spelt.
        let canonical = serde_json::to_vec(&body).expect("request types are plain data");
        let intent = Intent::of(&parts, &canonical)?;
        note_options(&parts, &canonical);
        Ok(Self { body, intent })
    }
}

fn note_options(parts: &Parts, canonical: &[u8]) {
    let is_edit =
        matches!(parts.method, Method::PATCH | Method::PUT) || parts.uri.path().ends_with("/rename");
    holm_node_base::audit::notes::options(canonical, is_edit);
}

/// The body of writes that take no fields.
#[derive(Clone, Copy, Debug, Default, serde::Serialize, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NoBody {}

/// Reads a JSON body within the limits of size and time.
pub async fn json_bytes(headers: &HeaderMap, body: Body) -> Result<Bytes> {
    whole(headers, body, JSON_MAX, JSON_TIMEOUT).await
}

async fn whole(headers: &HeaderMap, body: Body, max_bytes: usize, limit: Duration) -> Result<Bytes> {
    let late = |_| {
        let detail = format!("the body did not end within {} s", limit.as_secs());
        Failure::new(Code::TruncatedUpload, detail)
            .field("body")
            .hint("the request had no effect. Send it again")
    };
    tokio::time::timeout(limit, read_whole(headers, body, max_bytes)).await.map_err(late)?
}

async fn read_whole(headers: &HeaderMap, body: Body, max_bytes: usize) -> Result<Bytes> {
    let announced = headers
        .get(header::CONTENT_LENGTH)
        .and_then(|length| length.to_str().ok())
        .and_then(|length| length.parse::<u64>().ok());
    let mut body = body.into_data_stream();
    let mut bytes = Vec::new();
    if announced.is_none_or(|announced| announced <= max_bytes as u64) {
        loop {
            match body.next().await {
                Some(Ok(chunk)) if bytes.len() + chunk.len() <= max_bytes => bytes.extend_from_slice(&chunk),
                Some(Ok(_)) => break,
                Some(Err(error)) => {
                    return Err(Failure::new(
                        Code::TruncatedUpload,
                        format!("the body ended early: {error}"),
                    ));
                }
                None => return Ok(bytes.into()),
            }
        }
    }
    drain(Body::from_stream(body)).await;
    Err(Failure::new(Code::BodyTooLarge, format!("the body is larger than {max_bytes} bytes"))
        .hint("only images can be larger. Upload them to /v1/images"))
}

/// Reads a refused body to its end, within bounds.
pub async fn drain(body: Body) {
    discard(byte_stream(body)).await;
}

/// A body in the form that operations take.
pub fn byte_stream(body: Body) -> ByteStream {
    body.into_data_stream().map(|chunk| chunk.map_err(std::io::Error::other)).boxed()
}

fn json<T: DeserializeOwned>(headers: &HeaderMap, bytes: &[u8]) -> Result<T> {
    let empty = bytes.iter().all(u8::is_ascii_whitespace);
    if empty {
        return parse(b"{}")
            .map_err(|_| Failure::new(Code::MalformedJson, "the body is empty").hint("send a JSON object"));
    }
    let kind = headers.get(header::CONTENT_TYPE).map(|kind| kind.as_bytes());
    let essence = kind.and_then(|kind| kind.split(|byte| *byte == b';').next()).unwrap_or_default();
    if !essence.trim_ascii().eq_ignore_ascii_case(b"application/json") {
        return Err(Failure::new(
            Code::UnsupportedMediaType,
            match kind {
                Some(kind) => format!("the Content-Type of the body is {:?}", String::from_utf8_lossy(kind)),
                None => "the request has no Content-Type".to_owned(),
            },
        )
        .field("Content-Type")
        .hint("send JSON with `Content-Type: application/json`"));
    }
    parse(bytes)
}

fn parse<T: DeserializeOwned>(bytes: &[u8]) -> Result<T> {
    // serde would take an array of the fields' values as well.
    if bytes.trim_ascii_start().first() != Some(&b'{') {
        return Err(malformed("the body must be an object"));
    }
    let mut deserializer = serde_json::Deserializer::from_slice(bytes);
    let parsed = serde_path_to_error::deserialize(&mut deserializer).map_err(bad_body)?;
    deserializer.end().map_err(|error| malformed(&error.to_string()))?;
    refuse_repeated_keys(bytes)?;
    Ok(parsed)
}

fn bad_body(error: serde_path_to_error::Error<serde_json::Error>) -> Failure {
    let path = error.path().to_string();
    let message = error.inner().to_string();
    if !error.inner().is_data() {
        return malformed(&message);
    }
    if let Some(field) = quoted(&message, "unknown field") {
        return Failure::new(Code::UnknownField, message.clone()).field(field);
    }
    if let Some(field) = quoted(&message, "missing field") {
        return Failure::missing(field, "is required");
    }
    let named = quoted(&message, "duplicate field").map(str::to_owned);
    let field = named.unwrap_or(path);
    Failure::new(Code::InvalidField, format!("{field}: {}", in_words(&message))).field(field)
}

fn refuse_repeated_keys(bytes: &[u8]) -> Result<()> {
    let mut again = serde_json::Deserializer::from_slice(bytes);
    serde_path_to_error::deserialize::<_, Unique>(&mut again).map_err(|error| {
        let field = error.path().to_string();
        Failure::invalid(&field, "is given twice. Specify it only once")
    })?;
    Ok(())
}

/// Says in plain words which number is expected: serde names Rust's types, which a client need not know.
fn in_words(message: &str) -> String {
    message
        .replace("expected u32", "expected a whole number from 0 to 4294967295")
        .replace("expected u64", "expected a whole number, 0 or more")
}

fn malformed(message: &str) -> Failure {
    Failure::new(Code::MalformedJson, format!("not valid JSON: {message}"))
}

/// The name in `` <what> `name` `` at the start of a serde message.
pub(super) fn quoted<'a>(message: &'a str, what: &str) -> Option<&'a str> {
    message.strip_prefix(what)?.strip_prefix(" `")?.split('`').next()
}

#[cfg(test)]
mod tests {
    use holm_api::{CreateFlavor, CreateVm, SetQuota, SetSchedulerPolicy, StopVm};

    use super::*;

    fn refusal<T: DeserializeOwned + std::fmt::Debug>(body: &str) -> (Code, Option<String>) {
        let failure = parse::<T>(body.as_bytes()).expect_err("the body is bad");
        (failure.code, failure.field)
    }

    #[test]
    fn a_bad_body_is_refused_by_the_name_of_its_field() {
        let name = |field: &str| Some(field.to_owned());
        let flavor = |vcpus: &str| format!(r#"{{"name":"a","vcpus":{vcpus},"memory_mib":64}}"#);
        assert_eq!(refusal::<CreateFlavor>(&flavor("-1")), (Code::InvalidField, name("vcpus")));
        assert_eq!(refusal::<CreateFlavor>(&flavor("1e99")), (Code::InvalidField, name("vcpus")));
        assert_eq!(refusal::<CreateFlavor>(&flavor("4294967296")), (Code::InvalidField, name("vcpus")));
        assert_eq!(refusal::<CreateFlavor>(&flavor("\"2\"")), (Code::InvalidField, name("vcpus")));
        assert_eq!(refusal::<CreateFlavor>(&flavor("1,\"x\":2")), (Code::UnknownField, name("x")));
        assert_eq!(refusal::<CreateFlavor>(&flavor("1,\"name\":\"b\"")), (Code::InvalidField, name("name")));
        assert_eq!(refusal::<CreateVm>(r#"{"image":"a"}"#), (Code::MissingField, name("name")));
        let on_no_host = r#"{"name":"a","flavor":"f","image":"i","on_no_host":"pray"}"#;
        assert_eq!(refusal::<CreateVm>(on_no_host), (Code::InvalidField, name("on_no_host")));
        let weighers = r#"{"weighers":{"Ram":1,"Cpu":1,"Ram":2}}"#;
        assert_eq!(refusal::<SetSchedulerPolicy>(weighers), (Code::InvalidField, name("weighers.Ram")));
        let limits = r#"{"limits":{"VCPU":4,"VCPU":null}}"#;
        assert_eq!(refusal::<SetQuota>(limits), (Code::InvalidField, name("limits.VCPU")));
        assert_eq!(refusal::<StopVm>("[true]"), (Code::MalformedJson, None));
        assert_eq!(refusal::<StopVm>("{} {}"), (Code::MalformedJson, None));
        assert_eq!(refusal::<StopVm>("{"), (Code::MalformedJson, None));
        assert_eq!(refusal::<StopVm>("\u{feff}{}"), (Code::MalformedJson, None));
    }

    #[tokio::test]
    async fn body_that_does_not_end_is_refused_after_a_time_out() {
        let begun = futures::stream::iter([Ok::<_, std::io::Error>(Bytes::from_static(b"{"))]);
        let body = Body::from_stream(begun.chain(futures::stream::pending()));
        let failure = whole(&HeaderMap::new(), body, JSON_MAX, Duration::from_millis(10)).await.unwrap_err();
        assert_eq!((failure.code, failure.field.as_deref()), (Code::TruncatedUpload, Some("body")));
    }

    #[test]
    fn missing_body_means_the_defaults_of_its_fields() {
        let none = HeaderMap::new();
        assert_eq!(json::<StopVm>(&none, b" \n").unwrap(), StopVm::default());
        assert_eq!(json::<CreateVm>(&none, b"").unwrap_err().code, Code::MalformedJson);
        assert_eq!(json::<StopVm>(&none, b"{}").unwrap_err().code, Code::UnsupportedMediaType);
    }
}
