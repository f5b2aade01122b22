//! Makes the cluster's authority, keys of nodes, and the certificates that go with them. All are P-256, which every TLS
//! client knows. No certificate ends: a host whose clock is wrong must not be locked out, and what is revoked is revoked in
//! the replicated state.

use std::fmt;
use std::time::Duration;

use holm_model::access::{Authority, FormerAuthority};
use holm_model::secret::{Certificate, Digest, Secret};
use holm_model::{ClusterId, NodeId};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, Error, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair, KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, PublicKeyData, SanType, SerialNumber,
    date_time_ymd,
};
use rustls::pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer};

use crate::tls::random;

/// RFC 5280, 4.1.2.5, on certificates without an end: the last second of the year 9999.
const LAST_SECOND_OF_THE_DAY: Duration = Duration::from_secs(86_399);
/// Names and addresses of every node on its own host.
const LOCAL_NAMES: [&str; 3] = ["localhost", "127.0.0.1", "::1"];

/// The private key of a node, which never leaves its host.
pub struct NodeKey {
    pair: KeyPair,
    digest: Digest,
}

impl fmt::Debug for NodeKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "NodeKey({})", self.digest)
    }
}

impl NodeKey {
    /// A new key.
    pub fn generate() -> Self {
        Self::of(new_key_pair())
    }

    /// The key whose [`pkcs8`](Self::pkcs8) this is; none where it is no such key.
    pub fn from_pkcs8(key: &Secret) -> Option<Self> {
        read_key_pair(key).ok().map(Self::of)
    }

    fn of(pair: KeyPair) -> Self {
        let digest = Digest::of(&pair.subject_public_key_info());
        Self { pair, digest }
    }

    /// PKCS #8, as DER.
    pub fn pkcs8(&self) -> Secret {
        Secret::new(self.pair.serialize_der())
    }

    /// SHA-256 of the SubjectPublicKeyInfo, by which the replicated state knows the key.
    pub fn digest(&self) -> Digest {
        self.digest
    }

    pub(crate) fn pair(&self) -> &KeyPair {
        &self.pair
    }

    pub(crate) fn for_tls(&self) -> PrivateKeyDer<'static> {
        PrivatePkcs8KeyDer::from(self.pair.serialize_der()).into()
    }
}

/// A certificate authority for `cluster`.
pub fn new_authority(cluster: ClusterId) -> Authority {
    let pair = new_key_pair();
    let certificate = authority_params(cluster).self_signed(&pair).expect("the parameters are complete");
    Authority {
        certificate: Certificate::new(certificate.der().to_vec()),
        key: Secret::new(pair.serialize_der()),
        former: None,
    }
}

/// A certificate authority to take the place of `former`, which vouches for it if its key can be read.
pub fn next_authority(cluster: ClusterId, former: &Authority) -> Authority {
    let next = new_authority(cluster);
    let voucher = || {
        let issuer = Issuer::new(authority_params(cluster), read_key_pair(&former.key).ok()?);
        let voucher = authority_params(cluster).signed_by(&read_key_pair(&next.key).ok()?, &issuer).ok()?;
        Some(Certificate::new(voucher.der().to_vec()))
    };
    let former =
        voucher().map(|voucher| FormerAuthority { certificate: former.certificate.clone(), voucher });
    Authority { former, ..next }
}

/// The content of a node certificate.
pub(crate) struct Subject<'a> {
    pub(crate) cluster: ClusterId,
    /// None of a host that is no node yet.
    pub(crate) node: Option<NodeId>,
    /// Names and addresses under which clients reach the node.
    pub(crate) hosts: &'a [String],
}

impl Subject<'_> {
    /// The certificate, by `authority`, or by the key itself where there is no authority that can be used.
    pub(crate) fn certificate(&self, key: &NodeKey, authority: Option<&Authority>) -> Certificate {
        let params = self.params();
        let signed = authority.and_then(|authority| {
            let issuer = Issuer::new(authority_params(self.cluster), read_key_pair(&authority.key).ok()?);
            params.signed_by(&key.pair, &issuer).ok()
        });
        let certificate = signed.or_else(|| params.self_signed(&key.pair).ok());
        Certificate::new(certificate.expect("the parameters are complete").der().to_vec())
    }

    fn params(&self) -> CertificateParams {
        let name =
            self.node.map_or_else(|| "Holm joining node".to_owned(), |node| format!("Holm node {node}"));
        let mut params = params(&name);
        let id = self.node.and_then(|node| node_uri(self.cluster, node).try_into().ok()).map(SanType::URI);
        let hosts = LOCAL_NAMES.into_iter().chain(self.hosts.iter().map(String::as_str));
        let hosts = hosts.filter(|host| !host.is_empty());
        let hosts = hosts.filter_map(|host| match host.trim_matches(['[', ']']).parse() {
            Ok(address) => Some(SanType::IpAddress(address)),
            Err(_) => host.try_into().ok().map(SanType::DnsName),
        });
        for name in id.into_iter().chain(hosts) {
            if !params.subject_alt_names.contains(&name) {
                params.subject_alt_names.push(name);
            }
        }
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        params.use_authority_key_identifier_extension = true;
        params
    }
}

/// The URI by which a certificate names its node.
pub(crate) fn node_uri(cluster: ClusterId, node: NodeId) -> String {
    format!("holm://{cluster}/node/{node}")
}

fn authority_params(cluster: ClusterId) -> CertificateParams {
    let mut params = params(&format!("Holm cluster {cluster}"));
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params
}

pub(crate) fn params(common_name: &str) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.not_before = date_time_ymd(1970, 1, 1);
    params.not_after = date_time_ymd(9999, 12, 31) + LAST_SECOND_OF_THE_DAY;
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, common_name);
    // Browsers refuse two certificates of one issuer with the same number, as renewals would have it otherwise.
    let mut serial: [u8; 16] = random();
    serial[0] = serial[0] & 0x7f | 0x40;
    params.serial_number = Some(SerialNumber::from_slice(&serial));
    params
}

fn new_key_pair() -> KeyPair {
    KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).expect("the system has random numbers")
}

fn read_key_pair(key: &Secret) -> Result<KeyPair, Error> {
    KeyPair::from_pkcs8_der_and_sign_algo(&PrivatePkcs8KeyDer::from(key.reveal()), &PKCS_ECDSA_P256_SHA256)
}
