//! Certificates of people and programs. The cluster knows their holders by the key alone: whoever signed a certificate, and what it
//! says, does not count.

use holm_model::secret::Digest;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use webpki::EndEntityCert;

use crate::peer::Peer;

/// No secret of an access token begins with a zero byte, so nobody can type a key that is public in the place of a secret.
const DOMAIN: &[u8] = b"\0certificate";

/// The digest that takes the place of a token's secret for the holder of the first certificate in `pem`; none if there is none.
pub fn holder_of(pem: &str) -> Option<Digest> {
    let certificate = CertificateDer::from_pem_slice(pem.as_bytes()).ok()?;
    let parsed = EndEntityCert::try_from(&certificate).ok()?;
    Some(holder(Digest::of(&parsed.subject_public_key_info())))
}

/// The holder of the key with this digest.
pub fn holder(key: Digest) -> Digest {
    Digest::of(&[DOMAIN, &key.0].concat())
}

impl Peer {
    /// The digest that takes the place of a token's secret, if the other end has shown a certificate.
    pub fn holder(&self) -> Option<Digest> {
        self.key().map(holder)
    }
}

#[cfg(test)]
mod tests {
    use base64::Engine;
    use base64::engine::general_purpose::STANDARD;
    use rcgen::{CertificateParams, KeyPair, PublicKeyData};

    use super::*;

    fn pem(label: &str, der: &[u8]) -> String {
        format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", STANDARD.encode(der))
    }

    #[test]
    fn holder_is_known_by_the_key_of_the_certificate_alone() {
        let key = KeyPair::generate().unwrap();
        let certificate = |name: &str| {
            let signed = CertificateParams::new([name.to_owned()]).unwrap().self_signed(&key).unwrap();
            pem("CERTIFICATE", signed.der())
        };
        let known = holder_of(&certificate("one")).unwrap();
        assert_eq!(holder_of(&format!("a note\n{}", certificate("another"))), Some(known));
        assert_eq!(known, holder(Digest::of(&key.subject_public_key_info())));
        assert_eq!(holder_of(&pem("PRIVATE KEY", &key.serialize_der())), None);
        assert_eq!(holder_of("no certificate"), None);
    }
}
