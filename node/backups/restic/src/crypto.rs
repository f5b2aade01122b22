//! restic's authenticated encryption: `IV || AES-256-CTR ciphertext || Poly1305-AES tag`.

use aes::cipher::{BlockCipherEncrypt, KeyInit, KeyIvInit, StreamCipher};
use aes::{Aes128, Aes256};
use poly1305::Poly1305;
use ring::rand::{SecureRandom, SystemRandom};
use subtle::ConstantTimeEq;

/// The bytes that encryption adds.
pub const OVERHEAD: usize = 32;

/// The AES-256 key, the AES-128 key of the tag, and Poly1305's `r`. It has no `Debug`.
#[derive(Clone)]
pub struct MasterKey(pub [u8; 64]);

pub fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    SystemRandom::new().fill(&mut bytes).expect("the kernel provides random bytes");
    bytes
}

impl MasterKey {
    /// Appends the encrypted form of `plain` to `out`.
    pub(crate) fn seal_into(&self, plain: &[u8], out: &mut Vec<u8>) {
        self.seal_with(out, |out| out.extend(plain));
    }

    /// Encrypts the bytes that `append` adds to `out`, without a copy.
    pub(crate) fn seal_with(&self, out: &mut Vec<u8>, append: impl FnOnce(&mut Vec<u8>)) {
        let (nonce, start) = (random::<16>(), out.len() + 16);
        out.extend(nonce);
        append(out);
        self.crypt(&nonce, &mut out[start..]);
        let tag = self.tag(&nonce, &out[start..]);
        out.extend(tag);
    }

    pub(crate) fn seal(&self, plain: &[u8]) -> Vec<u8> {
        let mut sealed = Vec::with_capacity(plain.len() + OVERHEAD);
        self.seal_into(plain, &mut sealed);
        sealed
    }

    /// None if the key is wrong or a byte has changed.
    pub(crate) fn open(&self, sealed: &[u8]) -> Option<Vec<u8>> {
        let (nonce, encrypted) = self.authenticate(sealed)?;
        let mut plain = encrypted.to_vec();
        self.crypt(&nonce, &mut plain);
        Some(plain)
    }

    /// As [`MasterKey::open`], without a copy.
    pub(crate) fn open_owned(&self, mut bytes: Vec<u8>) -> Option<Vec<u8>> {
        let (nonce, _) = self.authenticate(&bytes)?;
        bytes.truncate(bytes.len() - 16);
        bytes.drain(..16);
        self.crypt(&nonce, &mut bytes);
        Some(bytes)
    }

    /// The nonce and the ciphertext.
    fn authenticate<'a>(&self, sealed: &'a [u8]) -> Option<([u8; 16], &'a [u8])> {
        let (nonce, rest) = sealed.split_first_chunk::<16>()?;
        let (encrypted, tag) = rest.split_last_chunk::<16>()?;
        bool::from(self.tag(nonce, encrypted).ct_eq(tag)).then_some((*nonce, encrypted))
    }

    fn crypt(&self, nonce: &[u8; 16], bytes: &mut [u8]) {
        let key = &self.0.as_chunks::<32>().0[0];
        ctr::Ctr128BE::<Aes256>::new(key.into(), nonce.into()).apply_keystream(bytes);
    }

    fn tag(&self, nonce: &[u8; 16], encrypted: &[u8]) -> [u8; 16] {
        let parts = self.0.as_chunks::<16>().0;
        let mut mask = (*nonce).into();
        Aes128::new(&parts[2].into()).encrypt_block(&mut mask);
        let mut key = [0; 32];
        key[..16].copy_from_slice(&parts[3]);
        key[16..].copy_from_slice(&mask);
        Poly1305::new(&key.into()).compute_unpadded(encrypted).into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_changed_bit_and_every_cut_is_detected() {
        let key = MasterKey(random());
        let sealed = key.seal(b"the disk of a VM, in part");
        assert_eq!(key.open(&sealed).unwrap(), b"the disk of a VM, in part");
        assert_eq!(MasterKey(random()).open(&sealed), None);
        for bit in 0..sealed.len() * 8 {
            let mut changed = sealed.clone();
            changed[bit / 8] ^= 1 << (bit % 8);
            assert_eq!((key.open(&changed), key.open(&sealed[..bit / 8])), (None, None), "bit {bit}");
        }
    }
}
