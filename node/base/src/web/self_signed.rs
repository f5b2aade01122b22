//! The self-signed certificate for browsers. Apple's systems refuse one that lacks `serverAuth` or is valid for more than 825 days,
//! so it is renewed before it expires.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use anyhow::{Result, ensure};
use holm_model::secret::Digest;
use holm_vmm::durable::{self, Sync};
use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::sign::CertifiedKey;
use serde::{Deserialize, Serialize};

const DAY: Duration = Duration::from_hours(24);
const VALID_DAYS: u32 = 820;
const RENEW_AFTER_DAYS: u32 = 790;

const CERTIFICATE: &str = "certificate.der";
const KEY: &str = "key.der";
const RECORD: &str = "certificate.json";

/// Describes the stored certificate, so that it need not be parsed. Releases before 0.4.0 wrote none.
#[derive(Serialize, Deserialize)]
struct Record {
    sha256: String,
    valid_from: SystemTime,
}

#[derive(Clone, Debug)]
pub struct SelfSigned {
    pub key: Arc<CertifiedKey>,
    folder: PathBuf,
    host: String,
    /// The certificate is kept while the clock is in this range.
    keep: Range<SystemTime>,
}

impl SelfSigned {
    /// Reads the certificate. Replaces it if it is missing or due, or if a crash has left files that do not match.
    pub fn open(folder: &Path, host: &str, now: SystemTime) -> Result<Self> {
        Self::read(folder, host)
            .ok()
            .filter(|stored| stored.keep.contains(&now))
            .map_or_else(|| Self::create(folder, host, now), Ok)
    }

    /// The next certificate, if one is due. After a failure, it is the same certificate with a later attempt.
    pub fn renewed(&self, now: SystemTime) -> Option<Self> {
        (!self.keep.contains(&now)).then(|| {
            Self::create(&self.folder, &self.host, now).unwrap_or_else(|error| {
                tracing::warn!(
                    error = format!("{error:#}"),
                    "cannot renew the self-signed certificate for browsers"
                );
                Self { keep: now..now + DAY, ..self.clone() }
            })
        })
    }

    fn read(folder: &Path, host: &str) -> Result<Self> {
        let (certificate, key) = (std::fs::read(folder.join(CERTIFICATE))?, std::fs::read(folder.join(KEY))?);
        let Record { sha256, valid_from } = serde_json::from_slice(&std::fs::read(folder.join(RECORD))?)?;
        ensure!(sha256 == Digest::of(&certificate).to_string(), "{RECORD} describes another certificate");
        let key = CertifiedKey::from_der(
            vec![certificate.into()],
            PrivatePkcs8KeyDer::from(key).into(),
            &provider(),
        )?;
        // A host without a clock battery boots with an old date, which must not change the fingerprint.
        let keep = SystemTime::UNIX_EPOCH..valid_from + DAY * RENEW_AFTER_DAYS;
        Ok(Self { key: Arc::new(key), folder: folder.to_owned(), host: host.to_owned(), keep })
    }

    fn create(folder: &Path, host: &str, now: SystemTime) -> Result<Self> {
        // The clock of a browser may be behind.
        let valid_from = (now - DAY).max(SystemTime::UNIX_EPOCH);
        let key = rcgen::KeyPair::generate()?;
        let mut params = rcgen::CertificateParams::new([host.to_owned()])?;
        params.distinguished_name = rcgen::DistinguishedName::new();
        params.distinguished_name.push(rcgen::DnType::CommonName, format!("Holm web page on {host}"));
        params.extended_key_usages = vec![rcgen::ExtendedKeyUsagePurpose::ServerAuth];
        (params.not_before, params.not_after) = (valid_from.into(), (valid_from + DAY * VALID_DAYS).into());
        let certificate = params.self_signed(&key)?;
        let record = Record { sha256: Digest::of(certificate.der()).to_string(), valid_from };
        std::fs::create_dir_all(folder)?;
        durable::replace(&folder.join(KEY), &key.serialize_der(), 0o600, Sync::Yes)?;
        durable::replace(&folder.join(CERTIFICATE), certificate.der(), 0o644, Sync::Yes)?;
        durable::write_json(&folder.join(RECORD), &record, Sync::Yes)?;
        tracing::info!(sha256 = record.sha256, "created a self-signed certificate for browsers");
        Self::read(folder, host)
    }
}

pub(crate) fn provider() -> CryptoProvider {
    // The provider with post-quantum key exchange needs a C++ toolchain for every build.
    #[allow(deprecated)]
    ring::default_provider()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 2027-01-15.
    fn day(number: u32) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_secs(1_800_000_000) + DAY * number
    }

    #[test]
    fn certificate_is_for_servers_and_valid_for_820_days() {
        let folder = tempfile::tempdir().unwrap();
        let created = SelfSigned::open(folder.path(), "n1", day(0)).unwrap();
        let contains = |bytes: &[u8]| created.key.cert[0].windows(bytes.len()).any(|found| found == bytes);
        assert!(contains(&[0x06, 0x08, 0x2b, 6, 1, 5, 5, 7, 3, 1]), "the object identifier of serverAuth");
        assert!(contains(b"270114080000Z") && contains(b"290413080000Z"));
    }

    #[test]
    fn certificate_is_kept_until_it_is_due_or_of_an_earlier_release() {
        let folder = tempfile::tempdir().unwrap();
        let open = |number| SelfSigned::open(folder.path(), "n1", day(number)).unwrap();
        let first = open(10);
        assert_eq!([&open(0).key.cert, &open(798).key.cert], [&first.key.cert; 2]);
        assert!(first.renewed(day(798)).is_none());
        let second = first.renewed(day(800)).unwrap();
        assert_ne!(second.key.cert, first.key.cert);
        assert_eq!(open(801).key.cert, second.key.cert);
        std::fs::remove_file(folder.path().join(RECORD)).unwrap();
        assert_ne!(open(801).key.cert, second.key.cert);
    }
}
