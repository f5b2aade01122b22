//! Tree blobs, which list the files of one directory.

use serde::{Deserialize, Serialize};

use crate::id::Id;
use crate::repository::to_json;

/// With a fixed time, the tree of an unchanged disk is the same blob in each backup.
const TIME: &str = "2000-01-01T00:00:00Z";
/// The bit for a directory in Go's file modes.
const DIRECTORY: u32 = 1 << 31;

#[derive(Deserialize)]
pub struct Tree {
    pub nodes: Option<Vec<Node>>,
}

#[derive(Serialize, Deserialize)]
pub struct Node {
    pub name: String,
    #[serde(default)]
    pub size: u64,
    /// The chunks of a file.
    #[serde(default)]
    pub content: Option<Vec<Id>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subtree: Option<Id>,
}

impl Node {
    pub fn file(name: &str, size: u64, content: Vec<Id>) -> Self {
        Self { name: name.to_owned(), size, content: Some(content), subtree: None }
    }

    pub fn directory(name: &str, subtree: Id) -> Self {
        Self { name: name.to_owned(), size: 0, content: None, subtree: Some(subtree) }
    }
}

pub fn encode(mut nodes: Vec<Node>) -> Vec<u8> {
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
        #[serde(flatten)]
        node: &'a Node,
    }
    #[derive(Serialize)]
    struct Nodes<'a> {
        nodes: Vec<Complete<'a>>,
    }
    nodes.sort_by(|a, b| a.name.cmp(&b.name));
    let complete = nodes.iter().map(|node| {
        let (kind, mode) = if node.subtree.is_some() { ("dir", DIRECTORY | 0o700) } else { ("file", 0o600) };
        Complete { kind, mode, mtime: TIME, atime: TIME, ctime: TIME, uid: 0, gid: 0, node }
    });
    let mut json = to_json(&Nodes { nodes: complete.collect() });
    json.push(b'\n');
    json
}
