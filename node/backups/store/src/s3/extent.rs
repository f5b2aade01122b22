//! Finds out which part of an object a response contains.

use holm_http_client::Body;
use holm_http_client::http::{Response, StatusCode};

use super::failure::Failure;

pub struct Extent {
    /// The bytes in the body before the requested offset. A store or proxy that ignores `Range` starts at the beginning.
    pub skip_bytes: u64,
    /// The size of the whole object.
    pub size_bytes: Option<u64>,
    /// Whether a body that ends without an error has reached the end of the object, even if the size is unknown.
    pub marks_end: bool,
}

impl Extent {
    pub fn of(response: &Response<Body>, offset: u64) -> Result<Self, Failure> {
        let header = |name: &str| response.headers().get(name).and_then(|value| value.to_str().ok());
        if header("etag").is_none()
            && header("content-type").is_some_and(|kind| kind.starts_with("text/html"))
        {
            return Err(Failure::permanent(
                "a web page arrived instead of the object. Check AWS_ENDPOINT_URL and any proxy",
            ));
        }
        match header("content-range") {
            // `rclone serve s3` sends a range with the status 200.
            Some(range) if range.starts_with(&format!("bytes {offset}-")) => Ok(Self {
                skip_bytes: 0,
                size_bytes: range.rsplit_once('/').and_then(|(_, size)| size.parse().ok()),
                marks_end: false,
            }),
            None if response.status() == StatusCode::OK => Ok(Self {
                skip_bytes: offset,
                size_bytes: header("content-length").and_then(|size| size.parse().ok()),
                marks_end: header("transfer-encoding")
                    .is_some_and(|coding| coding.eq_ignore_ascii_case("chunked")),
            }),
            _ => Err(Failure::temporary("the store sent a different range than requested")),
        }
    }
}
