//! Reads a certificate chain and its key as people save them: in one file or two, in any order, among other text, and with any
//! line breaks or indentation. Errors never quote the text, because it can contain the key.

#[cfg(test)]
mod tests;

use base64::Engine;
use base64::prelude::BASE64_STANDARD_NO_PAD;
use holm_model::Timestamp;
use holm_model::secret::Secret;
use holm_model::web_name::Validity;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::ParsedCertificate;
use rustls::sign::CertifiedKey;
use x509_cert::der::Decode;
use x509_cert::ext::pkix::SubjectAltName;
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::time::Time;

use super::self_signed::provider;

const KEY_LABELS: [&str; 3] = ["PRIVATE KEY", "RSA PRIVATE KEY", "EC PRIVATE KEY"];

/// Each message continues the name of its [`Refusal::field`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error(
        "contains no certificate in PEM format. Convert a DER file with `openssl x509 -inform der -in FILE`, or a PFX file \
         with `openssl pkcs12 -nodes -in FILE`"
    )]
    NoCertificate,
    #[error("contains a private key but no certificate. Check whether the two files are swapped")]
    OnlyKey,
    #[error("is a signing request. Use the certificate that your authority has issued for it")]
    Request,
    #[error("is in PKCS #7 format. Convert it with `openssl pkcs7 -print_certs -in FILE`")]
    Pkcs7,
    #[error("is incomplete or damaged. Copy the whole file again")]
    DamagedCertificate,
    #[error("is not a valid X.509 certificate of version 3. Issue it again with a subject alternative name")]
    UnsupportedCertificate,
    #[error("must contain a private key in PEM format, as in the file privkey.pem")]
    NoKey,
    #[error("is encrypted. Decrypt it with `openssl pkey -in FILE -out plain.pem`")]
    EncryptedKey,
    #[error("is incomplete or damaged. Copy the whole file again")]
    DamagedKey,
    #[error(
        "is damaged or of an unsupported type. Use RSA with 2048 to 4096 bits, or ECDSA with P-256 or P-384"
    )]
    UnsupportedKey,
    #[error(
        "does not belong to the certificate. Use the two files of the same renewal, such as fullchain.pem and privkey.pem"
    )]
    Mismatch,
}

impl Refusal {
    pub fn field(self) -> &'static str {
        match self {
            Self::NoKey | Self::EncryptedKey | Self::DamagedKey | Self::UnsupportedKey | Self::Mismatch => {
                "key"
            }
            _ => "certificate",
        }
    }
}

/// The chain, which begins with the certificate of the key, and the key in DER.
///
/// # Errors
/// When the texts do not contain a certificate and its key.
pub fn read(certificate: &str, key: &str) -> Result<(CertifiedKey, Secret), Refusal> {
    let all = certificates(certificate)?;
    let key = private_key(key)?;
    let secret = Secret::new(key.secret_der().to_vec());
    let key = provider().key_provider.load_private_key(key).map_err(|_| Refusal::UnsupportedKey)?;
    let (own, issuers): (Vec<_>, Vec<_>) =
        all.into_iter().partition(|it| CertifiedKey::new(vec![it.clone()], key.clone()).keys_match().is_ok());
    // A renewal with the same key may have been appended to the file.
    let Some(newest) = own.into_iter().max_by_key(|it| Details::of(it).map(|it| it.validity.until)) else {
        let are_valid = issuers.iter().all(|it| ParsedCertificate::try_from(it).is_ok());
        return Err(if are_valid { Refusal::Mismatch } else { Refusal::UnsupportedCertificate });
    };
    Ok((CertifiedKey::new([newest].into_iter().chain(issuers).collect(), key), secret))
}

/// # Errors
/// When the text contains no certificate, or a damaged one.
pub fn certificates(text: &str) -> Result<Vec<CertificateDer<'static>>, Refusal> {
    let mut all = Vec::new();
    for block in blocks(text, &["CERTIFICATE"]) {
        let der = CertificateDer::from(block.ok_or(Refusal::DamagedCertificate)?);
        if !all.contains(&der) {
            all.push(der);
        }
    }
    if !all.is_empty() {
        return Ok(all);
    }
    let mistakes = [
        ("CERTIFICATE REQUEST-", Refusal::Request),
        ("PKCS7-", Refusal::Pkcs7),
        ("END CERTIFICATE", Refusal::DamagedCertificate),
        ("PRIVATE KEY-", Refusal::OnlyKey),
    ];
    Err(mistakes.into_iter().find(|(mark, _)| text.contains(mark)).map_or(Refusal::NoCertificate, |it| it.1))
}

fn private_key(text: &str) -> Result<PrivateKeyDer<'static>, Refusal> {
    match blocks(text, &KEY_LABELS).into_iter().next() {
        Some(Some(der)) => PrivateKeyDer::try_from(der).map_err(|_| Refusal::DamagedKey),
        _ if text.contains("ENCRYPTED") => Err(Refusal::EncryptedKey),
        Some(None) => Err(Refusal::DamagedKey),
        None => Err(Refusal::NoKey),
    }
}

/// The content of each block with one of `labels`, or none for a damaged one.
fn blocks(text: &str, labels: &[&str]) -> Vec<Option<Vec<u8>>> {
    // A text that was copied from JSON has escaped line breaks. Base64 has no backslash.
    let text = text.replace("\\r", "\n").replace("\\n", "\n").replace('\u{a0}', " ");
    let text: String = text.split(['\r', '\n']).filter(|line| !line.trim_start().starts_with('#')).collect();
    let decode = |rest: &str| {
        let digits: String = rest.split_once("-----END ")?.0.split_whitespace().collect();
        BASE64_STANDARD_NO_PAD.decode(digits.trim_end_matches('=')).ok()
    };
    let labelled = text.split("-----BEGIN ").skip(1).filter_map(|block| block.split_once("-----"));
    labelled.filter(|(label, _)| labels.contains(label)).map(|(_, rest)| decode(rest)).collect()
}

/// The contents of a certificate that operators need.
pub struct Details {
    pub validity: Validity,
    pub dns_names: Vec<String>,
    pub is_self_issued: bool,
}

impl Details {
    pub fn of(der: &[u8]) -> Option<Self> {
        let certificate = x509_cert::Certificate::from_der(der).ok()?;
        let signed = certificate.tbs_certificate();
        let date = |time: Time| Timestamp(time.to_unix_duration().as_secs() * 1_000);
        let names = signed.get_extension::<SubjectAltName>().ok()?.into_iter().flat_map(|(_, names)| names.0);
        let dns_names = names.filter_map(|name| match name {
            GeneralName::DnsName(name) => Some(name.to_string()),
            _ => None,
        });
        Some(Self {
            validity: Validity {
                from: date(signed.validity().not_before),
                until: date(signed.validity().not_after),
            },
            dns_names: dns_names.collect(),
            is_self_issued: signed.issuer() == signed.subject(),
        })
    }
}
