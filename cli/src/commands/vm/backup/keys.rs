//! The passphrase of a command, and the keys that it opens.
//!
//! The backups in one place with one passphrase share a key, so that they share their images. Each backup has a copy of the key.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use holm_backup::key::Key;
use holm_backup::passphrase::{self, VARIABLE};
use parking_lot::Mutex;
use sha2::{Digest, Sha256};

use super::record::{ENCRYPTED_RECORD, RECORD};
use super::{cannot, images};
use crate::commands::cluster::backup::unreadable_passphrase;
use crate::error::Error;
use crate::output;
use crate::store::{Cipher, File, Store};

/// The key in the folder of a backup, and the end of its name among the images.
pub const KEY: &str = "key.age";
/// A longer key file is damaged.
const KEY_MAX: u64 = 4096;
/// The passphrase of the timers. Units of earlier releases cannot name it, and outlive an upgrade.
const HOST_FILE: &str = "/etc/holm/backup-passphrase";

/// The default has no passphrase, and opens no key.
#[derive(Default)]
pub struct Keyring {
    passphrase: Option<String>,
    /// The result for each key file, because opening one takes half a second.
    opened: Mutex<BTreeMap<Vec<u8>, Option<Key>>>,
}

impl Keyring {
    pub fn new(passphrase: String) -> Self {
        Self { passphrase: Some(passphrase), ..Self::default() }
    }

    /// Reads the passphrase as for a cluster backup, or else from [`HOST_FILE`]. The inner error means that none was offered.
    pub fn ask(file: Option<&Path>, is_new: bool) -> Result<Result<Self, Error>, Error> {
        match passphrase::read(file, is_new) {
            Err(passphrase::Error::Terminal(_)) => {}
            read => return read.map(|it| Ok(Self::new(it))).map_err(|error| unreadable_passphrase(&error)),
        }
        let why = match passphrase::read(Some(Path::new(HOST_FILE)), is_new) {
            Ok(passphrase) => {
                output::note(&format!("using the passphrase in {HOST_FILE}"));
                return Ok(Ok(Self::new(passphrase)));
            }
            Err(passphrase::Error::File(_, cause)) => format!("cannot be read: {cause}"),
            Err(_) => "is empty".to_owned(),
        };
        Ok(Err(Error::usage(
            format!("there is no terminal to prompt for the passphrase, and {HOST_FILE} {why}"),
            advice(is_new),
        )))
    }

    /// Opens the key file `name`. None if the passphrase does not fit.
    pub fn open(&self, store: &dyn Store, name: &str) -> io::Result<Option<Key>> {
        let Some(passphrase) = &self.passphrase else { return Ok(None) };
        let file = Cipher::default().read(store, name, KEY_MAX)?;
        let mut opened = self.opened.lock();
        if let Some(known) = opened.get(&file) {
            return Ok(known.clone());
        }
        let key = match Key::open(&file, passphrase) {
            Ok(key) => Some(key),
            Err(holm_backup::Error::Passphrase) => None,
            Err(_) => return Err(io::Error::new(io::ErrorKind::InvalidData, format!("{KEY} is damaged"))),
        };
        opened.insert(file, key.clone());
        Ok(key)
    }

    /// The cipher for new backups. It has the key of the images that the passphrase opens, or else a new key.
    pub fn for_writing(&self, store: &dyn Store) -> io::Result<Cipher> {
        let mut files = store.list(images::FOLDER)?;
        let Some(passphrase) = &self.passphrase else { return Ok(Cipher::default()) };
        files.sort_by(|a, b| a.name.cmp(&b.name));
        for file in files.iter().filter(|file| file.name.ends_with(KEY)) {
            match self.open(store, &file.name) {
                Ok(Some(key)) => return Ok(Cipher(Some(key))),
                Err(error) if !is_permanent(&error) => return Err(error),
                _ => {}
            }
        }
        let key = Key::new(&holm_restic::new_passphrase(), passphrase);
        self.opened.lock().insert(key.file().to_vec(), Some(key.clone()));
        Ok(Cipher(Some(key)))
    }
}

fn advice(is_new: bool) -> String {
    let copy =
        if is_new { ". Keep a copy outside the cluster, because you cannot restore without it" } else { "" };
    format!("write the passphrase into that file as UTF-8, use --passphrase-file, or set {VARIABLE}{copy}")
}

/// Whether reading the file again would fail again.
pub fn is_permanent(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::PermissionDenied)
}

/// Distinguishes the images of different keys.
pub fn id_of(key: &Key) -> String {
    hex::encode(&Sha256::digest(key.file())[..8])
}

/// The keyring for a backup, and the error with which the command ends if that has no passphrase.
///
/// A timer from before encryption has no passphrase. Its place holds only plain backups, and it continues to write them.
/// Refusing would end a site's backups at an upgrade that may have been unattended.
pub fn for_backup(store: &dyn Store, file: Option<&Path>) -> Result<(Keyring, Option<Error>), Error> {
    let missing = match Keyring::ask(file, true)? {
        Ok(keyring) => return Ok((keyring, None)),
        Err(missing) => missing,
    };
    let files = match store.list("") {
        Err(error) if !is_permanent(&error) => return Err(cannot("read", store, "")(error)),
        listed => listed.unwrap_or_default(),
    };
    if !has_only_plain_backups(&files) {
        return Err(missing.about("no VM was saved"));
    }
    let what = format!("the backups in {} are still written without encryption", store.show(""));
    let (detail, hint) = (format!("{what}: {missing}"), Some(advice(true)));
    Ok((Keyring::default(), Some(Error::Failed { detail, hint })))
}

fn has_only_plain_backups(files: &[File]) -> bool {
    let folders = |name: &'static str| files.iter().filter_map(move |file| file.name.strip_suffix(name));
    let is_backup = |folder: &str| folder.ends_with('/') && folder.matches('/').count() == 2;
    folders(RECORD).any(is_backup) && !folders(ENCRYPTED_RECORD).any(is_backup)
}
