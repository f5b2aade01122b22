//! Tree blobs, which list the files of one directory.

mod parse;

use std::collections::BTreeMap;
use std::io::{self, BufWriter, Write};
use std::ops::Range;

use serde::{Serialize, Serializer};

pub use self::parse::PackedTree;
use crate::chunks::ChunkList;
use crate::id::Id;
use crate::scratch::ScratchList;

/// With a fixed time, the tree of an unchanged disk is the same blob in each backup.
const TIME: &str = "2000-01-01T00:00:00Z";
/// The bit for a directory in Go's file modes.
const DIRECTORY: u32 = 1 << 31;

/// The ids of the chunks of all files in a directory.
pub type Chunks = ScratchList<32>;

#[derive(Default)]
pub struct Tree {
    pub nodes: Vec<Node>,
    pub chunks: Chunks,
}

#[derive(Default)]
pub struct Node {
    pub name: String,
    pub size: u64,
    /// The part of [`Tree::chunks`] that belongs to a file.
    pub content: Option<Range<usize>>,
    pub subtree: Option<Id>,
}

pub enum Entry {
    File(ChunkList),
    Directory(Id),
}

/// A directory to be written, by name.
pub type Entries = BTreeMap<String, Entry>;

struct Content<'a>(&'a ChunkList);

impl Serialize for Content<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0.content().map(|(id, _)| id))
    }
}

/// Writes the tree in pieces, because its JSON has 67 bytes for each chunk.
pub fn write(entries: &Entries, out: &mut dyn Write) -> io::Result<()> {
    #[derive(Serialize)]
    struct Complete<'a> {
        #[serde(rename = "type")]
        kind: &'static str,
        mode: u32,
        mtime: &'static str,
        atime: &'static str,
        ctime: &'static str,
        uid: u32,
        gid: u32,
        name: &'a str,
        size: u64,
        content: Option<Content<'a>>,
        #[serde(skip_serializing_if = "Option::is_none")]
        subtree: Option<Id>,
    }
    #[derive(Serialize)]
    struct Nodes<'a> {
        nodes: Vec<Complete<'a>>,
    }
    let complete = entries.iter().map(|(name, entry)| {
        let (kind, mode, size, content, subtree) = match entry {
            Entry::File(list) => ("file", 0o600, list.file_bytes, Some(Content(list)), None),
            Entry::Directory(id) => ("dir", DIRECTORY | 0o700, 0, None, Some(*id)),
        };
        Complete {
            kind,
            mode,
            mtime: TIME,
            atime: TIME,
            ctime: TIME,
            uid: 0,
            gid: 0,
            name,
            size,
            content,
            subtree,
        }
    });
    let mut out = BufWriter::new(out);
    serde_json::to_writer(&mut out, &Nodes { nodes: complete.collect() })?;
    out.write_all(b"\n")?;
    out.flush()
}
