//! How many requests were answered, for `/metrics`. Series are bounded: by route, not by path.

use std::collections::BTreeMap;
use std::time::Duration;

use axum::http::Method;
use parking_lot::Mutex;

/// Requests answered, by method, route and status.
#[derive(Debug, Default)]
pub struct Traffic(Mutex<BTreeMap<(String, String, u16), Totals>>);

/// Number of requests, and the sum of their durations.
#[derive(Clone, Copy, Debug, Default)]
pub struct Totals {
    pub count: u64,
    pub total: Duration,
}

impl Traffic {
    /// Counts one answered request.
    pub fn count(&self, method: &Method, route: &str, status: u16, took: Duration) {
        // Methods that a client made up share one series.
        let method = match *method {
            _ if route == "none" => "other",
            Method::GET
            | Method::HEAD
            | Method::POST
            | Method::PUT
            | Method::PATCH
            | Method::DELETE
            | Method::OPTIONS
            | Method::TRACE
            | Method::CONNECT => method.as_str(),
            _ => "other",
        };
        let key = (method.to_owned(), route.to_owned(), status);
        let mut served = self.0.lock();
        let served = served.entry(key).or_default();
        served.count += 1;
        served.total += took;
    }

    /// The counts so far, by method, route and status.
    pub fn served(&self) -> BTreeMap<(String, String, u16), Totals> {
        self.0.lock().clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_routes_share_one_series() {
        let traffic = Traffic::default();
        traffic.count(&Method::GET, "none", 404, Duration::ZERO);
        traffic.count(&Method::from_bytes(b"BREW").unwrap(), "none", 404, Duration::ZERO);
        let served = traffic.0.lock();
        assert_eq!(served.len(), 1);
    }

    #[test]
    fn methods_that_a_client_made_up_share_one_series() {
        let traffic = Traffic::default();
        for method in ["GET", "BREW", "AAAA", "get"] {
            traffic.count(&Method::from_bytes(method.as_bytes()).unwrap(), "/healthz", 405, Duration::ZERO);
        }
        let served = traffic.0.lock();
        let methods: Vec<&str> = served.keys().map(|(method, ..)| method.as_str()).collect();
        assert_eq!(methods, ["GET", "other"]);
    }
}
