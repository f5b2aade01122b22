//! Decides whether the response to a resumed download continues the same file (RFC 9110, sections 8.8 and 13.1.5).

use holm_http_client::http::header::{
    CONTENT_LENGTH, CONTENT_RANGE, DATE, ETAG, LAST_MODIFIED, TRANSFER_ENCODING,
};
use holm_http_client::http::{HeaderMap, StatusCode};
use url::Url;

/// The facts that one response reports about the file.
pub struct Version {
    /// The address after redirects, without its query, which may be signed for each request.
    location: String,
    pub size_bytes: Option<u64>,
    /// Offset of the body in the file, if the response is a valid range.
    range_start: Option<u64>,
    etag: Option<String>,
    modified: Option<String>,
    date: Option<String>,
}

/// What a later response means for a download.
#[derive(Debug, PartialEq, Eq)]
pub enum Verdict {
    Continues,
    /// The server has another file now.
    Replaced,
    /// The body may not belong after the bytes that were received, for this reason.
    Unproven(&'static str),
}

impl Version {
    pub fn new(url: &Url, status: StatusCode, headers: &HeaderMap) -> Self {
        let header = |name| headers.get(name).and_then(|value| value.to_str().ok()).map(str::to_owned);
        let (range_start, size) = if status == StatusCode::PARTIAL_CONTENT {
            let range = header(CONTENT_RANGE).unwrap_or_default();
            let start = range.strip_prefix("bytes ").and_then(|range| range.split_once('-')?.0.parse().ok());
            (start, range.rsplit_once('/').map(|(_, size)| size.to_owned()))
        } else {
            (None, header(CONTENT_LENGTH).filter(|_| !headers.contains_key(TRANSFER_ENCODING)))
        };
        Self {
            location: format!("{}{}", url.origin().ascii_serialization(), url.path()),
            size_bytes: size.and_then(|size| size.parse().ok()),
            range_start,
            etag: header(ETAG),
            modified: header(LAST_MODIFIED),
            date: header(DATE),
        }
    }

    /// The value for `If-Range`. A weak tag does not promise equal bytes, and a file that was modified in the second of the
    /// response can change again without a new date.
    pub fn validator(&self) -> Option<&str> {
        self.strong_tag().or(self.modified.as_deref().filter(|_| self.modified != self.date))
    }

    fn strong_tag(&self) -> Option<&str> {
        self.etag.as_deref().filter(|tag| !tag.starts_with("W/"))
    }

    /// Judges `later`, the response to a request for the bytes from `at` on. Some servers ignore `If-Range`, so the
    /// validators are compared here too. `has_checksum` means that a mixed file would be refused in the end.
    pub fn compare(&self, later: &Self, at: u64, has_checksum: bool) -> Verdict {
        let same_tag = self.etag.as_ref().zip(later.etag.as_ref()).map(|(a, b)| a == b);
        let same_date = self.modified.as_ref().zip(later.modified.as_ref()).map(|(a, b)| a == b);
        let same_size = self.size_bytes.zip(later.size_bytes).map(|(a, b)| a == b);
        let same_place = self.location == later.location;
        // Mirrors, and servers behind one address, may have different tags or dates for equal files.
        let all_differ = same_tag.into_iter().chain(same_date).max() == Some(false);
        if same_size == Some(false) || (same_place && all_differ) {
            return Verdict::Replaced;
        }
        if later.range_start != Some(at) {
            return Verdict::Unproven("the server did not resume it");
        }
        // An equal weak tag does not outweigh a new date.
        let same_tag = same_tag.filter(|is_same| !is_same || self.strong_tag().is_some());
        let confirmed = same_tag.or(same_date).unwrap_or(same_place);
        match has_checksum || (self.validator().is_some() && confirmed) {
            true => Verdict::Continues,
            false => Verdict::Unproven("the server cannot confirm that the file is unchanged"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn version(host: &str, status: u16, headers: &[(&'static str, &str)]) -> Version {
        let headers = headers.iter().map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap()));
        let url = Url::parse(&format!("http://{host}/disk.img")).unwrap();
        Version::new(&url, StatusCode::from_u16(status).unwrap(), &headers.collect())
    }

    #[test]
    fn weak_tags_and_fresh_dates_are_not_validators() {
        let validator = |headers| version("a", 200, headers).validator().map(str::to_owned);
        assert_eq!(validator(&[("etag", "\"1\""), ("last-modified", "May")]).as_deref(), Some("\"1\""));
        assert_eq!(validator(&[("etag", "W/\"1\""), ("last-modified", "May")]).as_deref(), Some("May"));
        assert_eq!(validator(&[("etag", "W/\"1\""), ("last-modified", "May"), ("date", "May")]), None);
    }

    #[test]
    fn weak_tag_does_not_confirm_a_file_with_a_new_date() {
        let first = version("a", 200, &[("etag", "W/\"1\""), ("last-modified", "May")]);
        let compare = |date| {
            let headers = [("etag", "W/\"1\""), ("last-modified", date), ("content-range", "bytes 4-9/10")];
            first.compare(&version("a", 206, &headers), 4, false)
        };
        assert_eq!(compare("May"), Verdict::Continues);
        assert!(matches!(compare("June"), Verdict::Unproven(_)));
    }

    #[test]
    fn download_continues_only_with_the_same_file_at_the_same_offset() {
        let first = version("a", 200, &[("etag", "\"1\""), ("content-length", "10")]);
        let compare = |host, tag, range| {
            first.compare(&version(host, 206, &[("etag", tag), ("content-range", range)]), 4, false)
        };
        assert_eq!(compare("a", "\"1\"", "bytes 4-9/10"), Verdict::Continues);
        assert_eq!(compare("b", "\"1\"", "bytes 4-9/10"), Verdict::Continues);
        assert_eq!(compare("a", "\"2\"", "bytes 4-9/10"), Verdict::Replaced);
        assert_eq!(compare("a", "\"1\"", "bytes 4-11/12"), Verdict::Replaced);
        assert!(matches!(compare("b", "\"2\"", "bytes 4-9/10"), Verdict::Unproven(_)));
        assert!(matches!(compare("a", "\"1\"", "bytes 0-9/10"), Verdict::Unproven(_)));
    }
}
