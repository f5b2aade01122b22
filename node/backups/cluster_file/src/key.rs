//! A key for many files, so that the slow derivation from the passphrase is needed only once.
//!
//! The key is a random text, stored in an age file under the passphrase. Each file is an age file with that text as its passphrase.

use std::fmt;
use std::io::{self, BufReader, Read, Write};
use std::sync::Arc;

use age::stream::StreamWriter;

use crate::Error;
use crate::encryption::{self, CHUNK, TAG, WORK};

/// A random text cannot be guessed, so deriving from it needs no work.
const FILE_WORK: u8 = 1;
/// The header of a file with [`FILE_WORK`], and the nonce after it.
const HEADER_BYTES: u64 = 165;

#[derive(Clone, PartialEq, Eq)]
pub struct Key {
    secret: Arc<str>,
    file: Arc<[u8]>,
}

impl Key {
    /// Protects `secret`, which must have at least 128 random bits.
    pub fn new(secret: &str, passphrase: &str) -> Self {
        Self::with_work(secret, passphrase, WORK)
    }

    /// As [`Key::new`], with another binary logarithm of scrypt's work: for tests that open a key many times.
    #[doc(hidden)]
    pub fn with_work(secret: &str, passphrase: &str, work: u8) -> Self {
        let file = encryption::encrypt(secret.as_bytes(), &holm_passphrase::normalised(passphrase), work);
        Self { secret: secret.into(), file: file.into() }
    }

    /// Opens the result of [`Key::file`].
    ///
    /// # Errors
    /// If the passphrase is wrong, or the file is damaged.
    pub fn open(file: &[u8], passphrase: &str) -> Result<Self, Error> {
        let secret = encryption::decrypt_exactly(file, &holm_passphrase::normalised(passphrase))?;
        Ok(Self { secret: String::from_utf8(secret).map_err(|_| Error::Damaged)?.into(), file: file.into() })
    }

    /// The key as it is stored, encrypted with the passphrase.
    pub fn file(&self) -> &[u8] {
        &self.file
    }

    /// The size of an encrypted file with this much content.
    pub fn encrypted_bytes(plain_bytes: u64) -> u64 {
        plain_bytes.saturating_add(HEADER_BYTES + plain_bytes.div_ceil(CHUNK as u64).max(1) * TAG as u64)
    }

    /// Encrypts into `output`. The file is complete only after `finish`.
    ///
    /// # Errors
    /// If `output` cannot be written.
    pub fn encrypt<W: Write>(&self, output: W) -> io::Result<Encrypting<W>> {
        encryption::encryptor(&self.secret, FILE_WORK).wrap_output(output)
    }

    /// Decrypts `input`, and returns only authenticated bytes.
    ///
    /// # Errors
    /// [`is_damage`] distinguishes a damaged file from a failure of `input`, here and in later reads.
    pub fn decrypt(&self, input: Box<dyn Read + Send>) -> io::Result<Box<dyn Read + Send>> {
        match encryption::reader(BufReader::new(Input(input)), &self.secret) {
            Ok(reader) => Ok(Box::new(Decrypting(reader))),
            Err(age::DecryptError::Io(error)) => Err(classified(error)),
            Err(_) => Err(damage()),
        }
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Key").finish_non_exhaustive()
    }
}

pub type Encrypting<W> = StreamWriter<W>;

/// Whether decrypting failed because the file was changed or truncated.
pub fn is_damage(error: &io::Error) -> bool {
    error.get_ref().is_some_and(|cause| cause.is::<Error>())
}

fn damage() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, Error::Damaged)
}

/// Returns the failure of the input. Any other error comes from decrypting.
fn classified(error: io::Error) -> io::Error {
    error.downcast::<InputFailure>().map_or_else(|_| damage(), |failure| failure.0)
}

#[derive(Debug, thiserror::Error)]
#[error(transparent)]
struct InputFailure(io::Error);

/// Marks its errors, because `age` reports damage with the kinds of error that a store has too.
struct Input(Box<dyn Read + Send>);

impl Read for Input {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer).map_err(|error| io::Error::new(error.kind(), InputFailure(error)))
    }
}

struct Decrypting<R>(R);

impl<R: Read> Read for Decrypting<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer).map_err(classified)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key() -> Key {
        Key::with_work("a random text", "cafe\u{301}", 4)
    }

    fn encrypted(plain: &[u8]) -> Vec<u8> {
        let mut writer = key().encrypt(Vec::new()).unwrap();
        writer.write_all(plain).unwrap();
        writer.finish().unwrap()
    }

    fn decrypted(input: impl Read + Send + 'static) -> io::Result<Vec<u8>> {
        let mut plain = Vec::new();
        key().decrypt(Box::new(input))?.read_to_end(&mut plain).map(|_| plain)
    }

    #[test]
    fn key_opens_with_either_form_of_its_passphrase_and_no_other() {
        let key = key();
        assert_eq!(Key::open(key.file(), "caf\u{e9}").unwrap(), key);
        assert!(matches!(Key::open(key.file(), "cafe"), Err(Error::Passphrase)));
        assert_eq!(format!("{key:?}"), "Key { .. }");
    }

    #[test]
    fn files_have_the_predicted_size() {
        for length in [0, 1, CHUNK - 1, CHUNK, CHUNK + 1, 2 * CHUNK] {
            let file = encrypted(&vec![7; length]);
            assert_eq!(file.len() as u64, Key::encrypted_bytes(length as u64), "{length} bytes");
            assert_eq!(decrypted(io::Cursor::new(file)).unwrap(), vec![7; length]);
        }
    }

    #[test]
    fn failure_of_the_input_is_not_damage() {
        struct Lost;
        impl Read for Lost {
            fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
                Err(io::Error::new(io::ErrorKind::InvalidData, "lost"))
            }
        }
        let file = encrypted(&vec![7; CHUNK + 1]);
        for length in [0, 40, 200, file.len() - (1 + TAG), file.len() - 1] {
            let begin = || io::Cursor::new(file[..length].to_vec());
            assert!(is_damage(&decrypted(begin()).unwrap_err()), "{length} bytes");
            let lost = decrypted(begin().chain(Lost)).unwrap_err();
            assert!(!is_damage(&lost) && lost.to_string() == "lost", "{length} bytes: {lost}");
        }
    }
}
