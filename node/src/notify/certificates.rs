//! Verifies a server's certificate on a host whose clock is far behind, for example because its battery is empty.
//!
//! The authority, the name and the signatures are checked as always. Only the time differs. It is the earliest that the present
//! can be, given the age of this program, the cluster's time of the alerts, and the start of the certificate's validity.

use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use holm_api::AlertNotice;
use holm_model::Timestamp;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{CertificateError, DigitallySignedStruct, Error, SignatureScheme};

use crate::host::clock;

const TOLERANCE: Duration = Duration::from_secs(3600);

#[derive(Debug)]
pub struct ClocklessVerifier {
    platform: rustls_platform_verifier::Verifier,
    earliest: UnixTime,
}

impl ClocklessVerifier {
    /// None if the host's clock may be right.
    pub fn if_needed(notice: &AlertNotice) -> Result<Option<Self>, Error> {
        let times = notice
            .alerts
            .iter()
            .filter_map(|it| humantime::parse_rfc3339(&it.since.0).ok()?.duration_since(UNIX_EPOCH).ok());
        let earliest = times.fold(Duration::from_millis(Timestamp::WRITTEN.0), Duration::max);
        let now = clock::now();
        let own = Duration::from_millis(now.0);
        if own + TOLERANCE >= earliest {
            return Ok(None);
        }
        // If this host's time is possible, the cluster's may be the wrong one.
        let earliest = if now >= Timestamp::WRITTEN { own } else { earliest };
        #[allow(deprecated, reason = "the daemon has no other provider")]
        let platform =
            rustls_platform_verifier::Verifier::new(Arc::new(rustls::crypto::ring::default_provider()))?;
        Ok(Some(Self { platform, earliest: UnixTime::since_unix_epoch(earliest) }))
    }

    /// Verifies the certificates of a finished handshake with `host`.
    pub fn verify_chain(&self, chain: Vec<Vec<u8>>, host: &str) -> Result<(), Error> {
        let chain: Vec<_> = chain.into_iter().map(CertificateDer::from).collect();
        let (own, others) = chain.split_first().ok_or(Error::NoCertificatesPresented)?;
        let name = ServerName::try_from(host).map_err(|_| Error::UnsupportedNameType)?;
        self.verify_server_cert(own, others, &name, &[], self.earliest).map(|_| ())
    }
}

impl ServerCertVerifier for ClocklessVerifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let mut time = self.earliest;
        loop {
            match self.platform.verify_server_cert(own, others, name, ocsp, time) {
                Err(Error::InvalidCertificate(CertificateError::NotValidYetContext {
                    not_before, ..
                })) if not_before > time => time = not_before,
                result => return result,
            }
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.platform.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.platform.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.platform.supported_verify_schemes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clock_behind_the_cluster_is_distrusted_but_expires_no_certificate() {
        let verifier = |ahead_ms| {
            let notice = crate::notify::notice::of_test(
                &Default::default(),
                Default::default(),
                clock::now().after_ms(ahead_ms),
            );
            ClocklessVerifier::if_needed(&notice).unwrap()
        };
        assert!(verifier(60_000).is_none());
        assert!(verifier(86_400_000).unwrap().earliest <= UnixTime::now());
    }
}
