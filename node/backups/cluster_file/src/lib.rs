//! Backups of a cluster: its whole state, as of one revision, in one encrypted file. [`key`] encrypts the files of VM
//! backups in the same format. See README.md.

mod encryption;
pub mod key;
pub mod passphrase;

use std::io::{Read, Write};
use std::time::{Duration, SystemTime};

use flate2::read::GzDecoder;
use flate2::{Compression, GzBuilder};
use holm_model::{State, snapshot};

/// Largest state that is unpacked, in bytes: far beyond what a cluster can hold.
const STATE_BYTES: u64 = 4 << 30;
/// Only a few markers of MessagePack precede the magic text of a snapshot.
const MAGIC_OFFSET_MAX: usize = 16;

/// A cluster's state, and when it was saved.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Backup {
    /// To the second.
    pub taken_at: SystemTime,
    pub state: State,
}

/// Why a file cannot be used as a backup.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("the file is not a backup of a Holm cluster")]
    Foreign,
    #[error("the passphrase is wrong")]
    Passphrase,
    #[error("the backup is damaged or truncated. Use another copy or an earlier backup")]
    Damaged,
    #[error("the backup cannot be read by this release")]
    State(#[from] snapshot::Error),
    #[error("the backup does not contain a cluster")]
    Empty,
}

/// Whether a file begins as a backup does.
pub fn is_backup(file: &[u8]) -> bool {
    file.starts_with(encryption::VERSION.as_bytes())
}

impl Backup {
    /// The backup as an encrypted file.
    ///
    /// # Errors
    /// If `snapshot`, an encoded state, cannot be read back.
    pub fn seal(snapshot: &[u8], taken_at: SystemTime, passphrase: &str) -> Result<(Vec<u8>, Self), Error> {
        Self::seal_with_work(snapshot, taken_at, passphrase, encryption::WORK)
    }

    /// As [`Backup::seal`], with another binary logarithm of scrypt's work: for tests that open a backup many times.
    #[doc(hidden)]
    pub fn seal_with_work(
        snapshot: &[u8],
        taken_at: SystemTime,
        passphrase: &str,
        work: u8,
    ) -> Result<(Vec<u8>, Self), Error> {
        let state = decode(snapshot)?;
        let seconds = taken_at.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs();
        // The header has room until 2106.
        let mtime = u32::try_from(seconds).unwrap_or(u32::MAX);
        let mut packed = GzBuilder::new().mtime(mtime).write(Vec::new(), Compression::default());
        packed.write_all(snapshot).expect("memory takes all bytes");
        let packed = packed.finish().expect("memory takes all bytes");
        Ok((
            encryption::encrypt(&packed, &holm_passphrase::normalised(passphrase), work),
            Self { taken_at: at(mtime), state },
        ))
    }

    /// Reads the unencrypted response of `GET /v1/cluster/backup`, whose time is that of its latest event. None for other files.
    pub fn downloaded(file: &[u8]) -> Option<Result<Self, Error>> {
        let magic = snapshot::MAGIC.as_bytes();
        file.windows(magic.len()).take(MAGIC_OFFSET_MAX).find(|bytes| *bytes == magic)?;
        Some(match decode(file) {
            Ok(state) => {
                let seconds = state.events.last().map_or(0, |event| event.at.0 / 1_000);
                Ok(Self { taken_at: at(u32::try_from(seconds).unwrap_or(u32::MAX)), state })
            }
            Err(Error::Foreign) => Err(Error::Damaged),
            Err(error) => Err(error),
        })
    }

    /// Reads and checks a backup.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn open(file: &[u8], passphrase: &str) -> Result<Self, Error> {
        let packed = encryption::decrypt(file, passphrase)?;
        let mut unpacked = GzDecoder::new(&*packed);
        let mtime = unpacked.header().ok_or(Error::Foreign)?.mtime();
        let mut snapshot = Vec::new();
        (&mut unpacked).take(STATE_BYTES).read_to_end(&mut snapshot).map_err(|_| Error::Damaged)?;
        Ok(Self { taken_at: at(mtime), state: decode(&snapshot)? })
    }
}

fn at(mtime: u32) -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_secs(mtime.into())
}

fn decode(bytes: &[u8]) -> Result<State, Error> {
    let state = snapshot::decode(bytes).map_err(|error| match error {
        snapshot::Error::Magic(_) | snapshot::Error::Decode(_) => Error::Foreign,
        error => error.into(),
    })?;
    if state.cluster.is_none() {
        return Err(Error::Empty);
    }
    Ok(state)
}

#[cfg(test)]
mod tests {
    use holm_model::command::{AddNode, InitCluster};
    use holm_model::{Actor, ClusterId, Command, Entry, Proposal, Revision, Timestamp};

    use super::*;

    fn state() -> State {
        let first_node =
            AddNode { name: "a".to_owned(), peer_addr: "a:1".to_owned(), api_addr: "a:2".to_owned() };
        let init = InitCluster { cluster: ClusterId::default(), name: "plant".to_owned(), first_node };
        let actor = Actor { name: "test".to_owned(), project: String::new() };
        let proposal = Proposal { key: None, seen: Revision(0), actor, command: Command::InitCluster(init) };
        let mut state = State::default();
        holm_model::apply(&mut state, &Entry::new(Timestamp(1), proposal));
        state
    }

    #[test]
    fn new_passphrase_is_normalised() {
        let snapshot = snapshot::encode(&state());
        let (file, _) =
            Backup::seal_with_work(&snapshot, SystemTime::UNIX_EPOCH, "\u{feff}cafe\u{301}", 4).unwrap();
        assert!(encryption::decrypt_exactly(&file, "caf\u{e9}").is_ok());
        assert!(Backup::open(&file, "\u{feff}cafe\u{301}").is_ok());
    }

    #[test]
    fn backup_is_opened_by_its_passphrase_alone_and_only_whole() {
        let taken_at = SystemTime::UNIX_EPOCH + Duration::from_secs(1_800_000_000);
        let (file, sealed) = Backup::seal(&snapshot::encode(&state()), taken_at, "a b c").unwrap();
        assert_eq!(Backup::open(&file, "a b c").unwrap(), sealed);
        assert_eq!((sealed.taken_at, sealed.state), (taken_at, state()));
        assert!(matches!(Backup::open(&file, "a b"), Err(Error::Passphrase)));
        assert!(matches!(Backup::open(&file[..file.len() - 1], "a b c"), Err(Error::Damaged)));
        let mut changed = file.clone();
        let last = changed.len() - 20;
        changed[last] ^= 1;
        assert!(matches!(Backup::open(&changed, "a b c"), Err(Error::Damaged)));
        assert!(matches!(Backup::open(b"PK\x03\x04 something else", "a b c"), Err(Error::Foreign)));
        assert!(matches!(Backup::open(b"", "a b c"), Err(Error::Foreign)));
    }

    #[test]
    fn download_is_read_without_a_passphrase_and_only_whole() {
        let file = snapshot::encode(&state());
        assert_eq!(Backup::downloaded(&file).unwrap().unwrap().state, state());
        assert!(matches!(Backup::downloaded(&file[..file.len() - 1]), Some(Err(Error::Damaged))));
        assert!(Backup::downloaded(br#"{"code": "forbidden"}"#).is_none());
    }

    #[test]
    fn state_without_a_cluster_is_no_backup() {
        let sealed = Backup::seal(&snapshot::encode(&State::default()), SystemTime::now(), "a");
        assert!(matches!(sealed, Err(Error::Empty)));
    }
}
