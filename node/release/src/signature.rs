//! The keys that a host trusts, and the minisign signature of an archive.

use std::fs::{self, File};
use std::io::{ErrorKind, Read};
use std::path::{Path, PathBuf};

use base64::prelude::{BASE64_STANDARD, Engine};
use minisign_verify::{PublicKey, Signature};

use crate::error::{Error, failed};

/// The largest signature file. Its encoded form fits into a property of an image.
pub const BYTES_MAX: usize = 1_500;
/// The file with the keys that a spare has got from its cluster.
const COPIED: &str = "cluster.pub";

/// The content of a signature file as one line. Editors and transfers may have added a byte order mark or carriage returns.
pub fn encode(file: &[u8]) -> Result<String, Error> {
    let text = String::from_utf8_lossy(file);
    let text = text.trim_start_matches('\u{feff}').trim().replace('\r', "");
    if text.len() > BYTES_MAX || Signature::decode(&text).is_err() {
        return Err(Error::InvalidSignature);
    }
    Ok(BASE64_STANDARD.encode(text))
}

fn decode(line: &str) -> Option<Signature> {
    Signature::decode(&String::from_utf8(BASE64_STANDARD.decode(line).ok()?).ok()?).ok()
}

/// The public keys in the files `*.pub` of one directory.
#[derive(Clone, Debug)]
pub struct TrustedKeys {
    dir: PathBuf,
    /// Each key in minisign's one-line form.
    pub keys: Vec<String>,
}

impl TrustedKeys {
    /// A missing directory has no keys.
    pub fn read(dir: &Path) -> Result<Self, Error> {
        let mut keys = Vec::new();
        let entries = match fs::read_dir(dir) {
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            entries => Some(entries.map_err(failed("read", dir))?),
        };
        for entry in entries.into_iter().flatten() {
            let path = entry.map_err(failed("read", dir))?.path();
            if path.extension().is_some_and(|extension| extension == "pub") {
                let bytes = fs::read(&path).map_err(failed("read", &path))?;
                let found = keys_in(&String::from_utf8_lossy(&bytes));
                if found.is_empty() {
                    return Err(Error::InvalidKey(path));
                }
                keys.extend(found);
            }
        }
        Ok(Self { dir: dir.to_owned(), keys })
    }

    pub fn require_any(&self) -> Result<(), Error> {
        if self.keys.is_empty() { Err(Error::NoKey(self.dir.clone())) } else { Ok(()) }
    }

    /// Stores the keys in a new file. Only a spare does this.
    pub fn store(&self) -> Result<(), Error> {
        fs::create_dir_all(&self.dir).map_err(failed("create", &self.dir))?;
        let text =
            format!("untrusted comment: copied from a node of the cluster\n{}\n", self.keys.join("\n"));
        crate::host::replace(&self.dir.join(COPIED), text.as_bytes(), true)
    }

    /// Trusts only `keys` from now on. The other files get the ending `.retired`.
    pub fn replace(mut self, keys: &[String]) -> Result<(), Error> {
        self.keys = keys.to_vec();
        // The host is never without a key.
        self.store()?;
        for entry in fs::read_dir(&self.dir).map_err(failed("read", &self.dir))? {
            let path = entry.map_err(failed("read", &self.dir))?.path();
            if path.extension().is_some_and(|extension| extension == "pub") && !path.ends_with(COPIED) {
                fs::rename(&path, path.with_extension("retired")).map_err(failed("rename", &path))?;
            }
        }
        crate::host::sync_parent(&self.dir.join(COPIED))
    }

    /// Checks that a trusted key has signed the file. `signature` is in the form of [`encode`].
    pub fn verify(&self, file: &Path, signature: &str) -> Result<(), Error> {
        self.require_any()?;
        let signature = decode(signature).ok_or(Error::InvalidSignature)?;
        for key in self.keys.iter().filter_map(|key| PublicKey::from_base64(key).ok()) {
            let mut verifier = match key.verify_stream(&signature) {
                Ok(verifier) => verifier,
                Err(minisign_verify::Error::UnexpectedKeyId) => continue,
                Err(_) => return Err(Error::InvalidSignature),
            };
            let (mut bytes, mut buffer) = (File::open(file).map_err(failed("open", file))?, vec![0; 1 << 16]);
            while let count @ 1.. = bytes.read(&mut buffer).map_err(failed("read", file))? {
                verifier.update(&buffer[..count]);
            }
            return verifier.finalize().map_err(|_| Error::WrongSignature);
        }
        Err(Error::UnknownKey(self.dir.clone()))
    }
}

/// People also paste the bare key, or join several files.
fn keys_in(text: &str) -> Vec<String> {
    let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim);
    lines.filter(|line| PublicKey::from_base64(line).is_ok()).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_read_as_people_save_them() {
        let key = BASE64_STANDARD.encode([b"Ed".as_slice(), &[7; 40]].concat());
        let saved = [
            format!("untrusted comment: a\n{key}\n"),
            format!("\u{feff}{key}"),
            format!("c\r\n {key} \r\n\r\n"),
        ];
        for text in saved {
            assert_eq!(keys_in(&text), [key.as_str()], "{text:?}");
        }
    }

    #[test]
    fn file_without_a_key_is_named() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("README"), "notes").unwrap();
        assert!(matches!(TrustedKeys::read(dir.path()).unwrap().require_any(), Err(Error::NoKey(_))));
        fs::write(dir.path().join("owner.pub"), "ssh-ed25519 AAAA").unwrap();
        assert!(
            matches!(TrustedKeys::read(dir.path()), Err(Error::InvalidKey(path)) if path.ends_with("owner.pub"))
        );
    }
}
