//! A node's WireGuard key. It is derived from the node's identity key, so it needs no file and changes with that key.

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hkdf::Hkdf;
use sha2::Sha256;
use x25519_dalek::{PublicKey, StaticSecret};

/// Separates this key from any other use of the identity key. A change would replace the keys of all nodes.
const PURPOSE: &[u8] = b"holm wireguard key 1";

/// A private WireGuard key.
#[derive(Clone)]
pub struct PrivateKey {
    secret: StaticSecret,
    public: [u8; 32],
}

impl PrivateKey {
    /// Derives the key with HKDF-SHA-256.
    pub fn derive(identity: &[u8]) -> Self {
        let mut bytes = [0; 32];
        let derived = Hkdf::<Sha256>::new(None, identity).expand(PURPOSE, &mut bytes);
        derived.expect("HKDF yields up to 8160 bytes");
        // The kernel stores the clamped key (RFC 7748). It would take any other form for a new key, and end all sessions.
        bytes[0] &= 0b1111_1000;
        bytes[31] = (bytes[31] & 0b0111_1111) | 0b0100_0000;
        let secret = StaticSecret::from(bytes);
        Self { public: PublicKey::from(&secret).to_bytes(), secret }
    }

    pub fn public(&self) -> [u8; 32] {
        self.public
    }

    /// The secret in the format of `wg`.
    pub(super) fn reveal(&self) -> String {
        encode(self.secret.as_bytes())
    }
}

impl fmt::Debug for PrivateKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "PrivateKey(public {})", encode(&self.public))
    }
}

/// A key in the format of `wg`.
pub(super) fn encode(key: &[u8; 32]) -> String {
    STANDARD.encode(key)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The values were computed with `openssl kdf` and `wg pubkey`.
    #[test]
    fn key_stays_the_same_across_releases() {
        let key = PrivateKey::derive(b"identity");
        assert_eq!(key.reveal(), "AIMThpCIBdRXiEhUTrvK5xsswiFPC8zVT4V9P0chVk8=");
        assert_eq!(format!("{key:?}"), "PrivateKey(public MACq7LGNjq0Jcen70fSb/bGKE1Aq+nf64eitaScj3Uc=)");
    }
}
