//! Repositories in restic's format, version 2. All calls block. See README.md for the protocol.

mod cache;
mod check;
mod chunks;
mod crypto;
mod error;
mod file_reader;
mod id;
mod index;
mod key_file;
mod lock;
mod log;
mod pack;
mod prune;
mod reader;
mod recovery;
mod repository;
mod reserve;
mod scratch;
mod snapshot;
mod survey;
mod tree;
mod uploader;
mod writer;

pub use holm_passphrase::normalised;

pub use self::cache::trim_cache;
pub use self::check::{Checked, Sample, check};
pub use self::chunks::{ChunkList, chunk_bytes_for, chunk_sizes};
pub use self::crypto::MasterKey;
pub use self::error::{Error, Result};
pub use self::file_reader::{FileReader, Piece};
pub use self::id::Id;
pub use self::key_file::new_passphrase;
pub use self::log::{Log, Records, Step};
pub use self::prune::{Pruned, could_fit, prune};
pub use self::reader::Reader;
pub use self::repository::{Folder, KEYS_MAX, Repository};
pub use self::snapshot::{Origin, SEQUENCE_TAG, STATE_FILE, STATE_TAG, Snapshot};
pub use self::survey::{Latest, Survey};
pub use self::writer::{Earlier, Totals, Writer};
