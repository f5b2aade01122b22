//! The name and the certificate under which all nodes serve the web page. A top never copies them to its cells.

use std::net::IpAddr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use crate::values::id::Timestamp;
use crate::values::secret::{Certificate, Secret};

pub const HTTPS_PORT: u16 = 443;
/// Most certificates in a chain.
pub const CHAIN_MAX: usize = 8;
const DAY_MS: u64 = 86_400_000;
const WARNING_MS_MAX: u64 = 30 * DAY_MS;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebName {
    /// A DNS name in lower case, or an IPv4 address.
    pub name: String,
    pub port: u16,
    /// The server's certificate, followed by its issuers.
    pub chain: Vec<Certificate>,
    /// In DER: PKCS #8, PKCS #1 or SEC 1.
    pub key: Secret,
    pub validity: Validity,
}

impl WebName {
    /// The origin as browsers write it, such as `https://holm.example.com`.
    pub fn origin(&self) -> String {
        origin_of(&self.name, self.port)
    }
}

pub fn origin_of(name: &str, port: u16) -> String {
    if port == HTTPS_PORT { format!("https://{name}") } else { format!("https://{name}:{port}") }
}

/// The reverse proxies whose statements about their clients are believed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proxies {
    pub trusted: Vec<IpNet>,
    /// The origin of the web page, if only the proxies have its certificate.
    pub origin: Option<String>,
}

impl Proxies {
    pub fn trusts(&self, address: IpAddr) -> bool {
        self.trusted.iter().any(|range| range.contains(&address.to_canonical()))
    }
}

/// The dates in a certificate. They do not move when the cluster's clock is set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Validity {
    pub from: Timestamp,
    pub until: Timestamp,
}

/// How urgently a certificate must be renewed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum CertificateState {
    Valid,
    Expiring,
    Expired,
}

impl Validity {
    /// ACME clients renew when a third of the lifetime remains, so the warning begins at a quarter.
    pub fn state(self, now: Timestamp) -> CertificateState {
        let warning_ms = (self.until.since_ms(self.from) / 4).min(WARNING_MS_MAX);
        match self.until.since_ms(now) {
            0 => CertificateState::Expired,
            left_ms if left_ms <= warning_ms => CertificateState::Expiring,
            _ => CertificateState::Valid,
        }
    }

    /// Rounded up.
    pub fn days_left(self, now: Timestamp) -> u64 {
        self.until.since_ms(now).div_ceil(DAY_MS)
    }
}

#[cfg(test)]
mod tests {
    use super::CertificateState::{Expired, Expiring, Valid};
    use super::*;

    #[test]
    fn warning_begins_after_a_missed_renewal() {
        for (days, day, expected) in [
            (90, 60, Valid),
            (90, 68, Expiring),
            (90, 90, Expired),
            (45, 30, Valid),
            (365, 334, Valid),
            (365, 335, Expiring),
            (14, 0, Valid),
            (14, 11, Expiring),
            (6, 4, Valid),
            (6, 5, Expiring),
        ] {
            let validity = Validity { from: Timestamp(0), until: Timestamp(days * DAY_MS) };
            assert_eq!(validity.state(Timestamp(day * DAY_MS)), expected, "day {day} of {days}");
        }
    }
}
