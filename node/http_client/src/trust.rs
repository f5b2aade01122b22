//! Verifies a server's certificate as curl does, and also on a host whose clock is far behind, such as one with an empty battery.
//!
//! With such a clock, the time of the check is the earliest that the present can be, given the age of this program, the time that
//! the caller knows to have passed, and the start of the certificate's validity.

use std::sync::Arc;
use std::time::Duration;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use x509_cert::Certificate;
use x509_cert::der::Decode;
use x509_cert::ext::pkix::SubjectAltName;

/// The beginning of the year in which this program was written. A clock that shows an earlier time is wrong.
const WRITTEN: Duration = Duration::from_secs(1_767_225_600);
const TOLERANCE: Duration = Duration::from_secs(3600);

/// The certificates that a client trusts. The default is those of the host.
#[derive(Clone, Debug, Default)]
pub struct Trust {
    given: Vec<CertificateDer<'static>>,
    omits_host: bool,
    /// A time that has passed according to other machines.
    passed: Duration,
}

impl Trust {
    pub fn only(given: Vec<CertificateDer<'static>>) -> Self {
        Self { given, omits_host: true, ..Self::default() }
    }

    pub fn host_and(given: Vec<CertificateDer<'static>>) -> Self {
        Self { given, ..Self::default() }
    }

    /// Distrusts a clock that is clearly before this time since 1970.
    pub fn after(self, passed: Duration) -> Self {
        Self { passed, ..self }
    }

    pub fn is_clock_behind(&self) -> bool {
        earliest(UnixTime::now(), self.passed).is_some()
    }

    /// # Errors
    /// When there is no usable certificate.
    pub fn verifier(&self) -> Result<Verifier, Error> {
        let mut trusted = self.given.clone();
        if !self.omits_host {
            trusted.extend(rustls_native_certs::load_native_certs().certs);
        }
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(trusted.iter().cloned());
        let authorities = WebPkiServerVerifier::builder_with_provider(roots.into(), provider()).build();
        let authorities =
            authorities.map_err(|_| Error::General("there is no trusted certificate".to_owned()))?;
        Ok(Verifier { authorities, trusted, passed: self.passed })
    }
}

/// The certificates in `pem`. Other sections, such as keys, are skipped.
///
/// # Errors
/// When a section is damaged, or there is no certificate.
pub fn certificates(pem: &str) -> Result<Vec<CertificateDer<'static>>, String> {
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
    let found = found.map_err(|error| error.to_string())?;
    if found.is_empty() { Err("the file contains no certificate".to_owned()) } else { Ok(found) }
}

pub(crate) fn provider() -> Arc<CryptoProvider> {
    #[allow(deprecated, reason = "the other provider needs a C++ toolchain for every build")]
    Arc::new(rustls::crypto::ring::default_provider())
}

/// The earliest that the present can be. None if the clock may be right.
fn earliest(now: UnixTime, passed: Duration) -> Option<UnixTime> {
    let (own, known) = (Duration::from_secs(now.as_secs()), passed.max(WRITTEN));
    // If this host's time is possible, that of the others may be the wrong one.
    (own + TOLERANCE < known).then(|| UnixTime::since_unix_epoch(if own >= WRITTEN { own } else { known }))
}

#[derive(Debug)]
pub struct Verifier {
    authorities: Arc<WebPkiServerVerifier>,
    trusted: Vec<CertificateDer<'static>>,
    passed: Duration,
}

impl Verifier {
    /// Verifies the certificates of a finished handshake with `host`.
    ///
    /// # Errors
    /// When they are not trusted.
    pub fn verify_chain(&self, chain: Vec<Vec<u8>>, host: &str) -> Result<(), Error> {
        let chain: Vec<_> = chain.into_iter().map(CertificateDer::from).collect();
        let (own, others) = chain.split_first().ok_or(Error::NoCertificatesPresented)?;
        let name = ServerName::try_from(host).map_err(|_| Error::UnsupportedNameType)?;
        self.verify_server_cert(own, others, &name, &[], UnixTime::now()).map(|_| ())
    }
}

/// `openssl req -x509` makes a certificate that is its own authority, and by default has its name only in the subject.
fn verify_own_name(own: &CertificateDer<'_>, name: &ServerName<'_>) -> Result<ServerCertVerified, Error> {
    let is_subject = || {
        let parsed = Certificate::from_der(own).ok()?;
        let fields = parsed.tbs_certificate();
        let has_names = fields.get_extension::<SubjectAltName>().ok()?.is_some();
        let subject = fields.subject().common_name().ok()??;
        Some(!has_names && subject.value().eq_ignore_ascii_case(&name.to_str()))
    };
    let parsed = ParsedCertificate::try_from(own)?;
    if is_subject() != Some(true) {
        verify_server_name(&parsed, name)?;
    }
    Ok(ServerCertVerified::assertion())
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        use CertificateError::{NotValidForName, NotValidForNameContext, NotValidYetContext, Other};
        let earliest = earliest(now, self.passed);
        let mut time = earliest.unwrap_or(now);
        loop {
            match self.authorities.verify_server_cert(own, others, name, ocsp, time) {
                Err(Error::InvalidCertificate(NotValidYetContext { not_before, .. }))
                    if earliest.is_some() && not_before > time =>
                {
                    time = not_before;
                }
                // webpki checks the time before both the mark of an authority and the name.
                Err(Error::InvalidCertificate(
                    Other(_) | NotValidForName | NotValidForNameContext { .. },
                )) if self.trusted.iter().any(|it| it[..] == own[..]) => {
                    return verify_own_name(own, name);
                }
                Err(Error::InvalidCertificate(Other(cause))) if cause.to_string() == "CaUsedAsEndEntity" => {
                    return Err(CertificateError::UnknownIssuer.into());
                }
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
        self.authorities.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.authorities.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.authorities.supported_verify_schemes()
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, KeyPair, date_time_ymd};

    use super::*;

    /// As `openssl req -x509 -subj /CN=subject.test` makes it.
    fn self_signed(names: &[&str], years: [i32; 2]) -> CertificateDer<'static> {
        let mut params =
            CertificateParams::new(Vec::from_iter(names.iter().map(|it| (*it).to_owned()))).unwrap();
        params.distinguished_name.push(DnType::CommonName, "subject.test");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        [params.not_before, params.not_after] = years.map(|year| date_time_ymd(year, 1, 1));
        params.self_signed(&KeyPair::generate().unwrap()).unwrap().der().clone()
    }

    fn year(year: u64) -> Duration {
        Duration::from_secs((year - 1970) * 31_557_600 + 1_000_000)
    }

    fn accepts(trust: &Trust, own: &CertificateDer<'_>, name: &str, now: Duration) -> bool {
        let (name, now) = (ServerName::try_from(name).unwrap(), UnixTime::since_unix_epoch(now));
        trust.verifier().unwrap().verify_server_cert(own, &[], &name, &[], now).is_ok()
    }

    #[test]
    fn self_signed_certificate_must_be_trusted_valid_and_for_the_name() {
        let named = || self_signed(&["holm.test"], [2020, 2040]);
        let (valid, other, expired, bare) =
            (named(), named(), self_signed(&[], [2020, 2029]), self_signed(&[], [2020, 2040]));
        let trust = Trust::only(vec![valid.clone(), expired.clone(), bare.clone()]);
        for (own, name, expected) in [
            (&valid, "holm.test", true),
            (&valid, "subject.test", false),
            (&bare, "subject.test", true),
            (&bare, "holm.test", false),
            (&expired, "subject.test", false),
            (&other, "holm.test", false),
        ] {
            assert_eq!(accepts(&trust, own, name, year(2030)), expected, "{name}");
        }
    }

    #[test]
    fn clock_that_is_behind_accepts_a_later_certificate_but_no_expired_one() {
        for (years, clock, passed, expected) in [
            ([2030, 2031], 1971, 1971, true),
            ([2020, 2025], 1971, 1971, false),
            ([2020, 2029], 1971, 2030, false),
            ([2030, 2031], 2028, 1971, false),
            ([2030, 2031], 2028, 2030, true),
            ([2020, 2029], 2028, 2030, true),
        ] {
            let own = self_signed(&["holm.test"], years);
            let trust = Trust::only(vec![own.clone()]).after(year(passed));
            assert_eq!(accepts(&trust, &own, "holm.test", year(clock)), expected, "{years:?} in {clock}");
        }
    }
}
