//! The dates in the responses of nodes.

use std::time::Duration;

use holm_api::text::Now;
use holm_check::*;

/// A response adds 500 ms to its date, so the clock difference for a request at 500 ms is the date itself.
fn http_date_ms(date: &str) -> Option<i64> {
    NodeResponse::new(super::answer("n1").health, Some(date), Now(500), Duration::ZERO).clock_ahead_ms
}

#[test]
fn http_dates_are_read() {
    assert_eq!(http_date_ms("Mon, 30 Nov 2026 12:35:44 GMT"), Some(1_796_042_144_000));
    assert_eq!(http_date_ms("yesterday"), None);
}
