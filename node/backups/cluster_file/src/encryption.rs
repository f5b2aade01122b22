//! Encryption with a passphrase, in the [age](https://age-encryption.org/v1) format.

use std::io::{BufRead, Read, Write};
use std::iter;

use age::stream::StreamReader;
use age::{DecryptError, Decryptor, Encryptor, scrypt};
use holm_passphrase::stored_forms;

use crate::Error;

/// The first line of every age file.
pub(crate) const VERSION: &str = "age-encryption.org/v1\n";
/// Binary logarithm of the work to derive a key, which takes 128 MiB and about half a second. The crate's default depends
/// on the speed of the machine, so a small node might be unable to open a backup that a large one wrote.
pub(crate) const WORK: u8 = 17;
/// A file that needs more work is refused, because it would take gigabytes of memory.
const WORK_MAX: u8 = 20;
/// The format encrypts chunks of this size, and adds a tag to each.
pub(crate) const CHUNK: usize = 64 << 10;
pub(crate) const TAG: usize = 16;

pub(crate) fn encryptor(passphrase: &str, work: u8) -> Encryptor {
    let mut recipient = scrypt::Recipient::new(passphrase.into());
    recipient.set_work_factor(work);
    Encryptor::with_recipients(iter::once(&recipient as &dyn age::Recipient))
        .expect("one passphrase is a valid set of recipients")
}

/// Encrypts `plain` with `passphrase`.
pub(crate) fn encrypt(plain: &[u8], passphrase: &str, work: u8) -> Vec<u8> {
    let written = encryptor(passphrase, work).wrap_output(Vec::new()).and_then(|mut writer| {
        writer.write_all(plain)?;
        writer.finish()
    });
    written.expect("writing to memory cannot fail")
}

/// Decrypts a whole file, with any form of the passphrase that a release has used.
pub(crate) fn decrypt(file: &[u8], passphrase: &str) -> Result<Vec<u8>, Error> {
    let mut results = stored_forms(passphrase).into_iter().map(|form| decrypt_exactly(file, &form));
    results.find(|result| !matches!(result, Err(Error::Passphrase))).unwrap_or(Err(Error::Passphrase))
}

pub(crate) fn decrypt_exactly(file: &[u8], passphrase: &str) -> Result<Vec<u8>, Error> {
    if !crate::is_backup(file) {
        return Err(Error::Foreign);
    }
    let mut reader = reader(file, passphrase).map_err(|error| match error {
        DecryptError::DecryptionFailed => Error::Passphrase,
        DecryptError::ExcessiveWork { .. } | DecryptError::NoMatchingKeys => Error::Foreign,
        _ => Error::Damaged,
    })?;
    let mut plain = Vec::with_capacity(file.len());
    reader.read_to_end(&mut plain).map_err(|_| Error::Damaged)?;
    Ok(plain)
}

pub(crate) fn reader<R: BufRead>(input: R, passphrase: &str) -> Result<StreamReader<R>, DecryptError> {
    let mut identity = scrypt::Identity::new(passphrase.into());
    identity.set_max_work_factor(WORK_MAX);
    Decryptor::new_buffered(input)?.decrypt(iter::once(&identity as &dyn age::Identity))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_of_every_length_are_read_back() {
        for length in [0, 1, CHUNK - 1, CHUNK, CHUNK + 1, 2 * CHUNK] {
            let plain = vec![7; length];
            assert_eq!(decrypt(&encrypt(&plain, "x", 4), "x").unwrap(), plain, "{length} bytes");
        }
    }

    #[test]
    fn passphrase_that_was_stored_with_a_byte_order_mark_still_opens() {
        let file = encrypt(b"Holm", "\u{feff}a b c", 4);
        assert_eq!(decrypt(&file, "a b c").unwrap(), b"Holm");
        assert_eq!(decrypt(&file, "\u{feff}a b c").unwrap(), b"Holm");
        assert!(matches!(decrypt(&file, "a b"), Err(Error::Passphrase)));
        assert_eq!(decrypt(&encrypt(b"Holm", "\u{feff}", 4), "\u{feff}").unwrap(), b"Holm");
    }

    #[test]
    fn passphrase_that_was_stored_decomposed_still_opens() {
        let file = encrypt(b"Holm", "cafe\u{301}", 4);
        for given in ["cafe\u{301}", "caf\u{e9}"] {
            assert_eq!(decrypt(&file, given).unwrap(), b"Holm");
        }
    }

    #[test]
    fn file_of_the_program_age_is_read() {
        let file = include_bytes!("../tests/golden/age-1.1.age");
        assert_eq!(decrypt(file, "correct horse battery staple").unwrap(), b"Holm\n");
    }

    #[test]
    fn truncated_file_is_damaged() {
        let file = encrypt(&vec![7; CHUNK + 1], "x", 4);
        let header = file.len() - (CHUNK + TAG) - (1 + TAG);
        for length in [VERSION.len(), 40, header - 1, header, header + CHUNK + TAG, file.len() - 1] {
            assert!(matches!(decrypt(&file[..length], "x"), Err(Error::Damaged)), "{length} bytes");
        }
    }

    #[test]
    fn file_that_needs_gigabytes_is_refused() {
        let mut file = encrypt(b"Holm", "x", 10);
        let work = file.windows(4).position(|bytes| bytes == b" 10\n").unwrap();
        file[work + 1] = b'3';
        assert!(matches!(decrypt(&file, "x"), Err(Error::Foreign)));
    }
}
