//! The format of age, version 1, for files with a passphrase (<https://c2sp.org/age>).
//!
//! ```text
//! age-encryption.org/v1
//! -> scrypt SALT LOG2(WORK)
//! FILE KEY, ENCRYPTED BY THE PASSPHRASE
//! --- MAC OF ALL BEFORE
//! nonce (16) │ chunks of 64 KiB, each with its own tag; the last one says that it is
//! ```

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD as BASE64;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};
use ring::hkdf::{HKDF_SHA256, Salt};
use ring::rand::{SecureRandom, SystemRandom};
use ring::{hkdf, hmac};

use crate::Error;

pub(crate) const VERSION: &str = "age-encryption.org/v1\n";
const LABEL: &[u8] = b"age-encryption.org/v1/scrypt";
/// Binary logarithm of the work to derive a key: 128 MiB and about half a second.
pub(crate) const WORK: u8 = 17;
/// A file that asks for more is refused: it would take gigabytes.
const MOST_WORK: u8 = 20;
const CHUNK: usize = 64 << 10;
const TAG: usize = 16;
const NONCE: usize = 16;

type FileKey = [u8; 16];

/// Encrypts `plain` with `passphrase`.
pub(crate) fn encrypt(plain: &[u8], passphrase: &str, work: u8) -> Vec<u8> {
    let (file_key, salt, nonce): (FileKey, [u8; 16], [u8; NONCE]) = (random(), random(), random());
    let mut wrapped = file_key.to_vec();
    let key = passphrase_key(passphrase, &salt, work);
    key.seal_in_place_append_tag(number(0, false), Aad::empty(), &mut wrapped).expect("a key is short");
    let head = format!("{VERSION}-> scrypt {} {work}\n{}\n---", BASE64.encode(salt), BASE64.encode(&wrapped));
    let mac = hmac::sign(&header_key(&file_key), head.as_bytes());
    let mut file = format!("{head} {}\n", BASE64.encode(mac)).into_bytes();
    file.extend_from_slice(&nonce);
    let key = chunk_key(&file_key, &nonce);
    let mut chunks = plain.chunks(CHUNK).peekable();
    let mut at = 0;
    loop {
        let mut chunk = chunks.next().unwrap_or_default().to_vec();
        let is_last = chunks.peek().is_none();
        key.seal_in_place_append_tag(number(at, is_last), Aad::empty(), &mut chunk)
            .expect("a chunk is short");
        file.extend_from_slice(&chunk);
        if is_last {
            return file;
        }
        at += 1;
    }
}

/// Decrypts a whole file.
pub(crate) fn decrypt(file: &[u8], passphrase: &str) -> Result<Vec<u8>, Error> {
    let rest = file.strip_prefix(VERSION.as_bytes()).ok_or(Error::Foreign)?;
    let mut lines = rest.splitn(4, |byte| *byte == b'\n');
    let mut line = || lines.next().and_then(|line| std::str::from_utf8(line).ok()).ok_or(Error::Damaged);
    let (recipient, wrapped, end) = (line()?, line()?, line()?);
    let payload = lines.next().ok_or(Error::Damaged)?;
    // Another kind of recipient: encrypted by age, but not by Holm.
    let recipient = recipient.strip_prefix("-> scrypt ").ok_or(Error::Foreign)?;
    let (salt, work) = recipient.split_once(' ').ok_or(Error::Damaged)?;
    let work: u8 = work.parse().map_err(|_| Error::Damaged)?;
    if !(1..=MOST_WORK).contains(&work) {
        return Err(Error::Foreign);
    }
    let bytes = |text: &str| BASE64.decode(text).map_err(|_| Error::Damaged);
    let mut wrapped = bytes(wrapped)?;
    let mac = bytes(end.strip_prefix("--- ").ok_or(Error::Damaged)?)?;
    let key = passphrase_key(passphrase, &bytes(salt)?, work);
    let file_key = key.open_in_place(number(0, false), Aad::empty(), &mut wrapped);
    let file_key =
        FileKey::try_from(&*file_key.map_err(|_| Error::Passphrase)?).map_err(|_| Error::Damaged)?;
    let head = file.len() - payload.len() - end.len() - 1 + "---".len();
    hmac::verify(&header_key(&file_key), &file[..head], &mac).map_err(|_| Error::Damaged)?;

    let (nonce, payload) = payload.split_at_checked(NONCE).ok_or(Error::Damaged)?;
    let key = chunk_key(&file_key, nonce);
    let mut plain = Vec::with_capacity(payload.len());
    let mut chunks = payload.chunks(CHUNK + TAG).enumerate().peekable();
    if chunks.peek().is_none() {
        return Err(Error::Damaged);
    }
    while let Some((at, chunk)) = chunks.next() {
        let mut chunk = chunk.to_vec();
        let is_last = chunks.peek().is_none();
        let opened = key.open_in_place(number(at as u64, is_last), Aad::empty(), &mut chunk);
        plain.extend_from_slice(opened.map_err(|_| Error::Damaged)?);
    }
    Ok(plain)
}

fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    SystemRandom::new().fill(&mut bytes).expect("the kernel has random numbers");
    bytes
}

/// The nonce of a chunk: its number, and whether it is the last one. No key is used for two files.
fn number(at: u64, is_last: bool) -> Nonce {
    let mut nonce = [0; 12];
    nonce[3..11].copy_from_slice(&at.to_be_bytes());
    nonce[11] = u8::from(is_last);
    Nonce::assume_unique_for_key(nonce)
}

fn cipher(key: &[u8; 32]) -> LessSafeKey {
    LessSafeKey::new(UnboundKey::new(&CHACHA20_POLY1305, key).expect("a key has 32 bytes"))
}

fn passphrase_key(passphrase: &str, salt: &[u8], work: u8) -> LessSafeKey {
    let params = scrypt::Params::new(work, 8, 1, 32).expect("the work is within bounds");
    let mut key = [0; 32];
    scrypt::scrypt(passphrase.as_bytes(), &[LABEL, salt].concat(), &params, &mut key)
        .expect("a key has 32 bytes");
    cipher(&key)
}

fn header_key(file_key: &FileKey) -> hmac::Key {
    hmac::Key::new(hmac::HMAC_SHA256, &derive(file_key, &[], b"header"))
}

fn chunk_key(file_key: &FileKey, nonce: &[u8]) -> LessSafeKey {
    cipher(&derive(file_key, nonce, b"payload"))
}

fn derive(file_key: &FileKey, salt: &[u8], purpose: &[u8]) -> [u8; 32] {
    struct Length;
    impl hkdf::KeyType for Length {
        fn len(&self) -> usize {
            32
        }
    }
    let mut key = [0; 32];
    let pseudorandom = Salt::new(HKDF_SHA256, salt).extract(file_key);
    let purpose = [purpose];
    let expanded = pseudorandom.expand(&purpose, Length).and_then(|expanded| expanded.fill(&mut key));
    expanded.expect("32 bytes are within the bounds of HKDF");
    key
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_of_every_length_are_read_back() {
        for length in [0, 1, CHUNK - 1, CHUNK, CHUNK + 1, 2 * CHUNK] {
            let plain = vec![7; length];
            assert_eq!(decrypt(&encrypt(&plain, "x", WORK), "x").unwrap(), plain, "{length} bytes");
        }
    }

    #[test]
    fn file_of_the_program_age_is_read() {
        let file = include_bytes!("../tests/golden/age-1.1.age");
        assert_eq!(decrypt(file, "correct horse battery staple").unwrap(), b"Holm\n");
    }
}
