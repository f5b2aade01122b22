//! Reads the [`Intent`] of a write from its headers.

use std::time::Duration;

use axum::http::request::Parts;
use axum::http::{HeaderMap, header};
use holm_api::header as holm;
use holm_model::Revision;

use crate::{Caller, Failure, Intent, Project, Result};

impl Intent {
    /// Reads the head of a request. `canonical` is its body in canonical form.
    ///
    /// # Errors
    /// When a header is invalid, or the caller has no access to the project.
    pub fn of(request: &Parts, canonical: &[u8]) -> Result<Self> {
        let Parts { method, uri, headers, extensions, .. } = request;
        let caller = Caller::of(extensions)?;
        let project = Project::of(headers, &caller)?;
        let target = uri.path_and_query().map_or(uri.path(), |target| target.as_str());
        let mut intent =
            Self::new(caller, project, &[method.as_str().as_bytes(), target.as_bytes(), canonical]);
        if let Some(key) = headers.get(holm::IDEMPOTENCY_KEY) {
            intent.set_key(key.to_str().unwrap_or_default())?;
        }
        intent.seen = revision(headers, "Holm-Seen", holm::SEEN, Some)?;
        intent.expected = revision(headers, "If-Match", header::IF_MATCH.as_str(), |text| {
            text.strip_prefix('"').and_then(|text| text.strip_suffix('"'))
        })?;
        intent.timeout = preferred_wait(headers).map_or(intent.timeout, |wait| wait.min(intent.timeout));
        Ok(intent)
    }
}

/// Reads `Prefer: wait=N`. RFC 7240 says to ignore preferences that are unknown or invalid.
fn preferred_wait(headers: &HeaderMap) -> Option<Duration> {
    let preferences = headers.get_all(holm::PREFER).iter().filter_map(|value| value.to_str().ok());
    let mut preferences = preferences.flat_map(|preferences| preferences.split([',', ';']));
    let seconds = preferences.find_map(|preference| {
        let (name, value) = preference.split_once('=')?;
        name.trim().eq_ignore_ascii_case("wait").then(|| value.trim().parse::<u32>().ok()).flatten()
    });
    seconds.filter(|seconds| *seconds > 0).map(|seconds| Duration::from_secs(seconds.into()))
}

fn revision<'a>(
    headers: &'a HeaderMap,
    shown: &str,
    name: &str,
    unquote: impl Fn(&'a str) -> Option<&'a str>,
) -> Result<Option<Revision>> {
    let Some(value) = headers.get(name) else { return Ok(None) };
    let parsed = value.to_str().ok().and_then(unquote).and_then(|text| text.parse::<Revision>().ok());
    // The API describes revisions as signed 64-bit integers; none will ever be greater.
    let parsed = parsed.filter(|revision| i64::try_from(revision.0).is_ok());
    match parsed {
        Some(revision) => Ok(Some(revision)),
        None if shown == "If-Match" => {
            Err(Failure::invalid_header(shown, "must be one revision in double quotes, such as \"42\""))
        }
        None => Err(Failure::invalid_header(shown, "must be a revision, such as 42")),
    }
}

#[cfg(test)]
mod tests {
    use holm_api::Code;

    use super::*;

    fn intent(headers: &[(&'static str, &'static str)]) -> Result<Intent> {
        let request = axum::http::Request::post("/v1/vms").extension(Caller::root());
        let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
        Intent::of(&request.body(()).unwrap().into_parts().0, b"{}")
    }

    #[test]
    fn headers_of_a_write_are_read_strictly() {
        let good = intent(&[("if-match", "\"42\""), ("holm-seen", "7"), ("idempotency-key", "k")]).unwrap();
        assert_eq!(
            (good.expected, good.seen, good.key().key.as_str()),
            (Some(Revision(42)), Some(Revision(7)), "k")
        );
        for (name, value) in [
            ("if-match", "42"),
            ("if-match", "W/\"42\""),
            ("if-match", "\"4\", \"5\""),
            ("holm-seen", "-1"),
            ("holm-seen", "9223372036854775808"),
            ("idempotency-key", ""),
            ("idempotency-key", "two words"),
        ] {
            let failure = intent(&[(name, value)]).expect_err(value);
            assert_eq!(failure.code, Code::InvalidHeader, "{name}: {value}");
            assert!(failure.field.is_some_and(|field| field.eq_ignore_ascii_case(name)));
        }
    }

    #[test]
    fn a_client_may_ask_for_an_answer_sooner_but_not_later() {
        for (preference, seconds) in [
            ("wait=3", 3),
            ("respond-async, Wait = 4; x=y", 4),
            ("wait=60", 10),
            ("wait=0", 10),
            ("wait=soon", 10),
            ("return=minimal", 10),
        ] {
            let timeout = intent(&[("prefer", preference)]).unwrap().timeout;
            assert_eq!(timeout, Duration::from_secs(seconds), "{preference}");
        }
    }

    #[test]
    fn a_request_without_a_key_gets_its_own() {
        assert_ne!(intent(&[]).unwrap().key().key, intent(&[]).unwrap().key().key);
        assert_eq!(intent(&[]).unwrap().key().fingerprint, intent(&[]).unwrap().key().fingerprint);
    }
}
