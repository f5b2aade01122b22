//! The certificate for browsers on `web.listen`: the operator's own, or else a self-signed one that survives restarts. Neither
//! depends on the cluster's certificate authority, which users must not import into a browser.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result, anyhow};
use holm_model::secret::Digest;
use holm_model::web_service::{SETTINGS_ERROR, VALID_FROM, VALID_UNTIL};
use holm_raft::cadence;
use parking_lot::Mutex;
use rustls::sign::CertifiedKey;

use super::pem::{self, Details};
use super::self_signed::SelfSigned;

/// The folder of the self-signed certificate in the data directory.
pub const DIR: &str = "web";
/// Time between two reads of the operator's files.
const RELOAD_PERIOD: Duration = Duration::from_secs(5);

/// The operator's certificate chain and key, in PEM format.
#[derive(Clone, Debug)]
pub struct PemFiles {
    pub certificate: PathBuf,
    pub key: PathBuf,
}

/// The certificate that new connections get.
#[derive(Debug)]
pub struct Certificate {
    self_signed: Mutex<SelfSigned>,
    files: Option<PemFiles>,
    loaded: Mutex<Loaded>,
}

#[derive(Debug, Default)]
struct Loaded {
    /// The last valid content of the files.
    valid: Option<Arc<CertifiedKey>>,
    /// The last error, so that it is logged once.
    error: Option<String>,
}

impl Certificate {
    /// Reads the certificates, and creates the self-signed one for `host` if it is missing.
    ///
    /// # Errors
    /// When the self-signed certificate cannot be stored. An error in `files` is only logged.
    pub fn open(data_dir: &Path, host: &str, files: Option<PemFiles>) -> Result<Arc<Self>> {
        let folder = data_dir.join(DIR);
        let self_signed = SelfSigned::open(&folder, host, SystemTime::now())
            .with_context(|| format!("cannot create a certificate in {}", folder.display()))?;
        let certificate = Self { self_signed: Mutex::new(self_signed), files, loaded: Mutex::default() };
        certificate.reload();
        Ok(Arc::new(certificate))
    }

    /// The SHA-256 of the self-signed certificate, while that one is in use.
    pub fn self_signed_fingerprint(&self) -> Option<Digest> {
        let key = self.self_signed.lock().key.clone();
        let certificate = key.cert.first().filter(|_| self.loaded.lock().valid.is_none())?;
        Some(Digest::of(certificate))
    }

    pub(super) fn current(&self) -> Arc<CertifiedKey> {
        let own = self.loaded.lock().valid.clone();
        own.unwrap_or_else(|| self.self_signed.lock().key.clone())
    }

    /// The dates of the operator's certificate, and any error in the files.
    pub(super) fn facts(&self) -> Vec<(&'static str, String)> {
        let loaded = self.loaded.lock();
        let mut facts = match loaded.valid.as_ref().map(|valid| Details::of(valid.cert.first()?)) {
            Some(Some(Details { validity, .. })) => {
                vec![(VALID_FROM, validity.from.0.to_string()), (VALID_UNTIL, validity.until.0.to_string())]
            }
            Some(None) => vec![(
                SETTINGS_ERROR,
                "the expiry of `web.certificate` is unreadable. Issue it again".to_owned(),
            )],
            None => Vec::new(),
        };
        facts.extend(loaded.error.clone().map(|error| (SETTINGS_ERROR, error)));
        facts
    }

    /// Picks up a renewed certificate without a restart. Does not return.
    pub async fn follow(self: Arc<Self>) {
        loop {
            cadence::tick(RELOAD_PERIOD).await;
            let certificate = self.clone();
            // A panic has already been logged, and the next round tries again.
            let _ = holm_vmm::task::spawn_blocking(move || {
                certificate.reload();
                certificate.renew();
            })
            .await;
        }
    }

    fn renew(&self) {
        let current = self.self_signed.lock().clone();
        if let Some(renewed) = current.renewed(SystemTime::now()) {
            *self.self_signed.lock() = renewed;
        }
    }

    /// Keeps the previous certificate after an error, because a renewal replaces the two files one after the other.
    fn reload(&self) {
        let Some(files) = &self.files else { return };
        let read = read(files).map_err(|error| format!("{error:#}"));
        let mut loaded = self.loaded.lock();
        let previous_error = loaded.error.take();
        match read {
            Ok(read) if loaded.valid.as_ref().is_some_and(|valid| valid.cert == read.cert) => {}
            Ok(read) => {
                tracing::info!(file = %files.certificate.display(), "loaded the certificate for browsers");
                loaded.valid = Some(Arc::new(read));
            }
            Err(error) => {
                if previous_error.as_ref() != Some(&error) {
                    let used = if loaded.valid.is_some() { "previous" } else { "self-signed" };
                    tracing::error!(
                        error,
                        "browsers get the {used} certificate until you correct the files in `[web]`"
                    );
                }
                loaded.error = Some(error);
            }
        }
    }
}

fn read(PemFiles { certificate, key }: &PemFiles) -> Result<CertifiedKey> {
    let text = |file: &Path| -> Result<String> {
        let mut bytes = std::fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
        // PEM is ASCII, so this also decodes UTF-16.
        bytes.retain(|byte| *byte != 0 && byte.is_ascii());
        Ok(String::from_utf8(bytes)?)
    };
    match pem::read(&text(certificate)?, &text(key)?) {
        Ok((certified, _)) => Ok(certified),
        Err(refusal) => Err(anyhow!("`web.{}` {refusal}", refusal.field())),
    }
}
