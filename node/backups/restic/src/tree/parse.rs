//! Reads a tree as a stream. The JSON of a full disk of 128 GiB has 134 MiB.

use std::fmt;
use std::io::{self, BufReader, Read};

use serde::de::{self, DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};

use super::{Node, Tree};
use crate::cache::Cache;
use crate::crypto::MasterKey;
use crate::error::{Error, Result};
use crate::id::Id;
use crate::pack::BLOB_BYTES_MAX;
use crate::scratch::ScratchList;

/// A tree that is decrypted and verified, but not yet decompressed.
pub struct PackedTree {
    id: Id,
    bytes: Vec<u8>,
    is_compressed: bool,
}

impl PackedTree {
    /// None unless `sealed` is authentic and has the hash `id`.
    pub fn open(key: &MasterKey, id: Id, sealed: Vec<u8>, is_compressed: bool) -> Option<Self> {
        let (this, mut is_whole) = (Self { id, bytes: key.open_owned(sealed)?, is_compressed }, false);
        let (found, _) = Id::of_stream(|hasher| {
            is_whole = io::copy(&mut this.json(), hasher).is_ok();
            Ok(())
        });
        (is_whole && found == id).then_some(this)
    }

    pub fn parse(&self, cache: &Cache) -> Result<Tree> {
        let mut tree = Tree { nodes: Vec::new(), chunks: ScratchList::new(cache) };
        let mut json = serde_json::Deserializer::from_reader(BufReader::new(self.json()));
        let parser = Parser { tree: &mut tree, level: Level::Root };
        let parsed = parser.deserialize(&mut json).and_then(|_| json.end());
        parsed
            .map(|()| tree)
            .map_err(|_| Error::Damaged { place: format!("tree {}", self.id.short()), file: self.id })
    }

    fn json(&self) -> Box<dyn Read + '_> {
        if !self.is_compressed {
            return Box::new(&self.bytes[..]);
        }
        let decoder = zstd::Decoder::with_buffer(&self.bytes[..]).expect("there is no dictionary to refuse");
        Box::new(decoder.take(BLOB_BYTES_MAX.into()))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Level {
    Root,
    Nodes,
    Node,
    Content,
}

/// Adds one JSON value to the tree. The result is false for a list that is null.
struct Parser<'a> {
    tree: &'a mut Tree,
    level: Level,
}

impl Parser<'_> {
    fn below(&mut self, level: Level) -> Parser<'_> {
        Parser { tree: self.tree, level }
    }
}

impl<'de> DeserializeSeed<'de> for Parser<'_> {
    type Value = bool;

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> std::result::Result<bool, D::Error> {
        match self.level {
            Level::Root | Level::Node => json.deserialize_map(self),
            Level::Nodes | Level::Content => json.deserialize_option(self),
        }
    }
}

impl<'de> Visitor<'de> for Parser<'_> {
    type Value = bool;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.level)
    }

    fn visit_none<E: de::Error>(self) -> std::result::Result<bool, E> {
        Ok(false)
    }

    fn visit_some<D: Deserializer<'de>>(self, json: D) -> std::result::Result<bool, D::Error> {
        json.deserialize_seq(self)
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut list: A) -> std::result::Result<bool, A::Error> {
        if self.level == Level::Nodes {
            while list.next_element_seed(self.below(Level::Node))?.is_some() {}
            return Ok(true);
        }
        while let Some(id) = list.next_element::<Id>()? {
            self.tree.chunks.push(id.0);
        }
        Ok(true)
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> std::result::Result<bool, A::Error> {
        let mut node = Node::default();
        while let Some(key) = map.next_key::<String>()? {
            match (self.level, key.as_str()) {
                (Level::Root, "nodes") => _ = map.next_value_seed(self.below(Level::Nodes))?,
                (Level::Node, "name") => node.name = map.next_value()?,
                (Level::Node, "size") => node.size = map.next_value()?,
                (Level::Node, "subtree") => node.subtree = map.next_value()?,
                (Level::Node, "content") => {
                    let start = self.tree.chunks.count();
                    let is_file = map.next_value_seed(self.below(Level::Content))?;
                    node.content = is_file.then_some(start..self.tree.chunks.count());
                }
                _ => _ = map.next_value::<IgnoredAny>()?,
            }
        }
        self.tree.nodes.extend((self.level == Level::Node).then_some(node));
        Ok(true)
    }
}
