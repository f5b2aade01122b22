//! Why a request to the store failed, and whether a retry can help.

use std::io::{self, ErrorKind};

use holm_http_client::http::{HeaderMap, StatusCode};

use super::xml;

/// The longest quotation from a response, in characters.
const QUOTE_MAX: usize = 400;
/// Error codes with a 4xx status that a retry can fix. A wrong digest means that the data was damaged in transit.
const TEMPORARY_CODES: [&str; 7] = [
    "BadDigest",
    "InvalidDigest",
    "IncompleteBody",
    "RequestTimeout",
    "OperationAborted",
    "SlowDown",
    "XAmzContentSHA256Mismatch",
];
/// Error codes that are permanent even when they arrive with the status 200.
const PERMANENT_CODES: [&str; 5] =
    ["AccessDenied", "EntityTooSmall", "InvalidPart", "InvalidPartOrder", "NoSuchUpload"];
/// Error codes with which stores refuse a request that was signed for another region.
const REGION_CODES: [&str; 4] = [
    "AuthorizationHeaderMalformed",
    "AuthorizationQueryParametersError",
    "IllegalLocationConstraintException",
    "InvalidRegion",
];
/// Only these error codes prove that something is absent. A proxy also responds with 404 when it has lost its store.
const ABSENT_CODES: [&str; 3] = ["NoSuchKey", "NoSuchUpload", "NoSuchVersion"];

/// An error response. `code` is empty unless the body is an S3 error document.
#[derive(Debug)]
pub struct Refusal {
    pub status: StatusCode,
    pub code: String,
    pub message: String,
}

#[derive(Debug)]
pub struct Failure {
    pub kind: ErrorKind,
    pub is_temporary: bool,
    pub text: String,
    pub hint: Option<String>,
    pub refusal: Option<Box<Refusal>>,
}

impl Failure {
    pub fn temporary(text: impl Into<String>) -> Self {
        Self { kind: ErrorKind::Other, is_temporary: true, text: text.into(), hint: None, refusal: None }
    }

    pub fn permanent(text: impl Into<String>) -> Self {
        Self { is_temporary: false, ..Self::temporary(text) }
    }

    fn hint(self, hint: &str) -> Self {
        Self { hint: Some(hint.to_owned()), ..self }
    }

    /// An error response. `region` is the one for which the request was signed.
    pub fn refusal(status: StatusCode, headers: &HeaderMap, body: &str, region: &str) -> Self {
        let code = quote(&xml::text(body, "Code").unwrap_or_default());
        // A gateway in front of the store responds with HTML or plain text.
        let message = quote(&xml::text(body, "Message").unwrap_or_else(|| without_tags(body)));
        let mut text = format!("the store refused the request ({})", format!("{status} {code}").trim_end());
        if !message.is_empty() {
            text += &format!(": \"{message}\"");
        }
        // Backblaze uses the code AccessDenied, so only its message shows the cause.
        let is_full = status == StatusCode::INSUFFICIENT_STORAGE
            || code.ends_with("QuotaExceeded")
            || code.ends_with("StorageFull")
            || message.to_ascii_lowercase().contains("storage cap exceeded");
        let is_temporary = match status.as_u16() {
            _ if is_full => false,
            200..300 => !PERMANENT_CODES.contains(&code.as_str()),
            501 => false,
            408 | 417 | 429 | 500.. => true,
            _ => TEMPORARY_CODES.contains(&code.as_str()),
        };
        let kind = match status.as_u16() {
            _ if is_full => ErrorKind::StorageFull,
            401 | 403 => ErrorKind::PermissionDenied,
            416 if code == "InvalidRange" || headers.contains_key("content-range") => {
                ErrorKind::UnexpectedEof
            }
            _ if !is_temporary && ABSENT_CODES.contains(&code.as_str()) => ErrorKind::NotFound,
            _ => ErrorKind::Other,
        };
        let header = headers.get("x-amz-bucket-region").and_then(|region| region.to_str().ok());
        let other_region = header.map(str::to_owned).or_else(|| xml::text(body, "Region"));
        let hint = match other_region.filter(|other| !other.is_empty() && other != region && !is_temporary) {
            Some(other) => Some(format!(
                "The request was signed for the region {region}. Set AWS_REGION={}",
                quote(&other)
            )),
            None if status.is_redirection() || REGION_CODES.contains(&code.as_str()) => Some(format!(
                "The request was signed for the region {region}. Check AWS_REGION and AWS_ENDPOINT_URL"
            )),
            None if code == "NoSuchBucket" => Some("Check the name of the bucket".to_owned()),
            None if status == StatusCode::NOT_FOUND && code.is_empty() => {
                Some("This is not an S3 response. Check AWS_ENDPOINT_URL and any proxy".to_owned())
            }
            None if is_full => Some("The store is full".to_owned()),
            None if kind == ErrorKind::PermissionDenied => Some(
                "Check AWS_ACCESS_KEY_ID, its secret and permissions, AWS_REGION, and this machine's clock"
                    .to_owned(),
            ),
            None => None,
        };
        Self { kind, is_temporary, text, hint, refusal: Some(Box::new(Refusal { status, code, message })) }
    }

    /// A failure of the connection.
    pub fn transport(error: &holm_http_client::Error) -> Self {
        let lost = |why: &dyn std::fmt::Display| Self {
            kind: ErrorKind::NotConnected,
            ..Self::temporary(format!("the connection to the store failed: {}", quote(&why.to_string())))
                .hint("Check the network and AWS_ENDPOINT_URL")
        };
        match (error, holm_http_client::tls_error(error)) {
            (_, Some(error @ rustls::Error::InvalidCertificate(_))) => Self::permanent(format!(
                "the store's certificate is not trusted: {error}"
            ))
            .hint(
                "Set AWS_CA_BUNDLE to a PEM file with its authority. The certificate must name the host of \
                     AWS_ENDPOINT_URL",
            ),
            (holm_http_client::Error::BadUri(_), _) => Self::permanent("the store's address is invalid"),
            (holm_http_client::Error::Io(error), _) => lost(error),
            (other, _) => lost(other),
        }
    }

    /// The final error, which names the store.
    pub fn into_error(self, endpoint: &str) -> io::Error {
        let hint = self.hint.map(|hint| format!(". {hint}")).unwrap_or_default();
        io::Error::new(self.kind, format!("{endpoint}: {}{hint}", self.text))
    }
}

impl From<io::Error> for Failure {
    /// A failure while a response is read.
    fn from(error: io::Error) -> Self {
        Self::transport(&error.into())
    }
}

fn without_tags(html: &str) -> String {
    html.split('<')
        .map(|piece| piece.split_once('>').map_or(piece, |(_, text)| text))
        .collect::<Vec<_>>()
        .join(" ")
}

/// One short line without control characters. An echo of the signed URL is left out.
fn quote(text: &str) -> String {
    let is_secret =
        |word: &str| ["X-Amz-Signature=", "X-Amz-Security-Token="].iter().any(|name| word.contains(name));
    let words: Vec<_> =
        text.split_whitespace().map(|word| if is_secret(word) { "[URL]" } else { word }).collect();
    words.join(" ").chars().filter(|c| !c.is_control()).take(QUOTE_MAX).collect()
}
