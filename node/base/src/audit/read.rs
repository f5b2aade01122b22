//! Reads the newest records of the streams on this node, and merges the pages of several nodes. Each read goes through the
//! files once, and parses only lines whose time may fit.

use std::fmt;
use std::str::FromStr;

use holm_api::{AuditGap, AuditRecord, Timestamp};
use holm_model::ClusterId;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::files;
use super::filter::Filter;
use super::holding::Holding;
use super::record::Record;
use super::store::Store;
use super::stream::{Class, Position, Source, TIME_BYTES, content, time};
use crate::access::route_policy::RouteTable;

/// Most notes about removals, and about unclean ends, that one file adds to a page.
const LOSSES_MAX: usize = 32;

/// The place of a record in the order of all streams: by time, then by id. All copies of a record have the same key.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Key {
    pub at: String,
    pub id: String,
}

impl Key {
    /// The key of a cell's record depends on its content, so a cell cannot hide a record by repeating its time and id.
    /// A relayed request has the key of the top's record, unless the reader asks for one node.
    fn of(record: &Record, line: &str, source: &Source, selection: &Selection) -> Self {
        if let Some(id) = record.top_request.filter(|_| source.cell.is_some() && selection.node.is_none()) {
            return Self { at: record.at.clone(), id: id.to_string() };
        }
        let id = source.cell_id().map_or_else(
            || record.request_id.clone(),
            |cell| {
                format!(
                    "{}.{}",
                    record.request_id,
                    hex::encode(
                        Sha256::new().chain_update(cell.0.as_bytes()).chain_update(content(line)).finalize()
                    )
                )
            },
        );
        Self { at: record.at.clone(), id }
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}_{}", self.at, self.id)
    }
}

impl FromStr for Key {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let (at, id) = text.split_once('_').ok_or(())?;
        let is_time = at.len() == TIME_BYTES && at.ends_with('Z');
        if is_time { Ok(Self { at: at.to_owned(), id: id.to_owned() }) } else { Err(()) }
    }
}

/// The records that a reader wants.
#[derive(Clone, Debug, Default)]
pub struct Selection {
    /// Greatest number of records.
    pub most: usize,
    /// Only records before this one.
    pub before: Option<Key>,
    /// The name or id of a node, or `NODE@CELL`.
    pub node: Option<String>,
    /// The only cells whose records the reader may see. None for a reader without that limit.
    pub cells: Option<Vec<ClusterId>>,
    pub filter: Filter,
    /// Supplies the words for records that have none.
    pub routes: RouteTable,
}

impl Selection {
    pub fn has_source(&self, source: &Source) -> bool {
        let is_node = |node: &String| {
            *node == source.full_name() || source.cell.is_none() && node.parse().ok() == Some(source.node)
        };
        self.node.as_ref().is_none_or(is_node)
            && source.cell.as_ref().is_none_or(|(id, name)| self.has_cell(*id, name))
    }

    pub(super) fn has_cell(&self, id: ClusterId, name: &str) -> bool {
        self.may_see(Some(id))
            && self.filter.cell.as_ref().is_none_or(|cell| cell == name || cell.parse().ok() == Some(id))
    }

    pub(super) fn may_see(&self, cell: Option<ClusterId>) -> bool {
        self.cells.as_ref().is_none_or(|cells| cell.is_some_and(|cell| cells.contains(&cell)))
    }

    fn may_have(&self, at: &str) -> bool {
        self.before.as_ref().is_none_or(|before| at <= before.at.as_str()) && self.filter.has_time(at)
    }

    pub fn has(&self, record: &Record) -> bool {
        self.filter.has(record) && self.may_see(record.cell_id.map(ClusterId))
    }
}

/// The result of a read.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Page {
    /// Newest first. One record more than the selection wants shows that there is another page.
    pub records: Vec<(Key, AuditRecord)>,
    pub holdings: Vec<Holding>,
    /// The gaps that unclean ends and removed nodes and cells have left.
    pub losses: Vec<AuditGap>,
    /// Why records may be missing.
    pub failure: Option<String>,
}

impl Page {
    /// Reads the streams of `store`. With `only_own`, it omits the copies.
    pub(super) fn read(store: &Store, selection: &Selection, only_own: bool) -> Self {
        let mut page = Self::default();
        for (stream, journal) in store.journals() {
            let (source, is_losses) = (&stream.source, stream.class == Class::Losses);
            if only_own && *source != store.own || !is_losses && !selection.has_source(source) {
                continue;
            }
            let mut holding = Holding::new(stream.clone(), journal.progress.lock().clone());
            for file in [&journal.files.current, &journal.files.older] {
                match files::read(file) {
                    Ok(text) if is_losses => {
                        let notes = text.lines().rev().filter_map(|line| parse(line, source));
                        let (ends, removals) = notes.partition::<Vec<_>, _>(is_unclean_end);
                        for notes in [ends, removals] {
                            let gaps =
                                notes.into_iter().filter_map(|note| gap_of_loss(note, source, selection));
                            page.losses.extend(gaps.take(LOSSES_MAX));
                        }
                    }
                    Ok(text) => page.scan(&text, &mut holding, selection),
                    Err(error) => page.failure = Some(format!("cannot read {}: {error}", file.display())),
                }
            }
            page.holdings.extend((!is_losses).then_some(holding));
        }
        page
    }

    /// Goes from the end, so that most of the older lines need not be parsed.
    fn scan(&mut self, text: &str, holding: &mut Holding, selection: &Selection) {
        for line in text.lines().rev() {
            let Some(at) = time(line) else { continue };
            if let Some(position) = Position::of(line) {
                holding.add_earlier(position.number, at);
            }
            let is_too_old =
                self.records.get(selection.most).is_some_and(|(oldest, _)| at < oldest.at.as_str());
            if is_too_old || !selection.may_have(at) {
                continue;
            }
            let source = &holding.stream.source;
            if let Some(record) = parse(line, source).filter(|record| selection.has(record)) {
                self.add(
                    Key::of(&record, line, source, selection),
                    record.shown(&source.full_name(), &selection.routes),
                    selection,
                );
            }
        }
    }

    /// Adds a record, unless it belongs to another page or this page has a copy of it. The top's record replaces a cell's.
    pub fn add(&mut self, key: Key, record: AuditRecord, selection: &Selection) {
        if selection.before.as_ref().is_some_and(|before| key >= *before) {
            return;
        }
        match self.records.binary_search_by(|(other, _)| key.cmp(other)) {
            Ok(index) if self.records[index].1.node.contains('@') => self.records[index].1 = record,
            Ok(_) => {}
            Err(index) => {
                self.records.insert(index, (key, record));
                self.records.truncate(selection.most + 1);
            }
        }
    }

    pub fn merge(&mut self, other: Self, selection: &Selection) {
        for (key, record) in other.records {
            self.add(key, record, selection);
        }
        self.holdings.extend(other.holdings);
        self.losses.extend(other.losses);
    }
}

/// A record from a cell always concerns that cell, whatever its line claims.
pub(super) fn parse(line: &str, source: &Source) -> Option<Record> {
    let mut record: Record = serde_json::from_str(line).ok()?;
    if let Some((id, name)) = &source.cell {
        (record.cell_id, record.cell) = (Some(id.0), Some(name.clone()));
    }
    Some(record)
}

/// The note of an unclean end has no reason. Release 0.7.0 then ignores it, instead of describing a removal.
fn is_unclean_end(note: &Record) -> bool {
    note.reason.is_none()
}

fn lost_node(note: &Record, source: &Source) -> Option<String> {
    if is_unclean_end(note) {
        return Some(source.full_name());
    }
    (!note.path.is_empty()).then(|| Source { name: note.path.clone(), ..source.clone() }.full_name())
}

pub(super) fn describe_loss(note: &Record, source: &Source) -> Option<String> {
    if is_unclean_end(note) {
        return Some(format!(
            "the last audit records of node `{}` before {} may be missing, because its daemon did not stop cleanly",
            source.full_name(),
            note.at
        ));
    }
    let owner = match lost_node(note, source) {
        Some(node) => format!("node `{node}`"),
        None => format!("cell `{}`", note.cell.as_ref()?),
    };
    Some(format!(
        "audit records of {owner} may be missing. It was removed at {}, and {}",
        note.at,
        note.reason.as_ref()?
    ))
}

/// The gap that a record of the class `Losses` describes. `source` has written it.
fn gap_of_loss(note: Record, source: &Source, selection: &Selection) -> Option<AuditGap> {
    let node = lost_node(&note, source);
    let is_wanted = match note.cell_id.zip(note.cell.as_ref()) {
        Some((id, name)) => selection.has_cell(ClusterId(id), name),
        None => selection.may_see(None),
    };
    if !is_wanted || selection.node.as_ref().zip(node.as_ref()).is_some_and(|(wanted, node)| wanted != node) {
        return None;
    }
    let message = describe_loss(&note, source)?;
    Some(AuditGap {
        cell: note.cell,
        node,
        since: None,
        until: Some(Timestamp(note.at)),
        records: None,
        message,
    })
}
