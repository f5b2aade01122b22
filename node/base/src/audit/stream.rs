//! A stream is the sequence of one node's records of one class. Every copy of a stream has the same order, so one position
//! describes how far a copy is.

use holm_model::{ClusterId, NodeId, limits};
use serde::{Deserialize, Serialize};

/// Length of a time as the log has it.
pub(super) const TIME_BYTES: usize = "2026-12-23T19:00:00.000Z".len();

/// Each class has its own files, so a flood of refusals displaces no record of a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Class {
    Writes,
    Refusals,
    /// Notes about unclean ends, and about nodes and cells that were removed before their records were known to be copied.
    Losses,
}

impl Class {
    pub(super) const ALL: [Self; 3] = [Self::Writes, Self::Refusals, Self::Losses];

    pub(super) fn file(self) -> &'static str {
        match self {
            Self::Writes => "audit.log",
            Self::Refusals => "refusals.log",
            Self::Losses => "audit-losses.log",
        }
    }

    /// The size at which a file replaces the older half of its stream.
    pub(super) fn file_bytes(self) -> u64 {
        match self {
            Self::Writes => 16 << 20,
            Self::Refusals => 4 << 20,
            Self::Losses => 256 << 10,
        }
    }
}

/// The node that wrote a stream. It includes the names, because the records outlast the node and its cell.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Source {
    /// None for a node of this cluster.
    pub cell: Option<(ClusterId, String)>,
    pub node: NodeId,
    pub name: String,
}

impl Source {
    pub fn cell_id(&self) -> Option<ClusterId> {
        self.cell.as_ref().map(|(id, _)| *id)
    }

    /// The name for readers. A cell cannot pose as a node of its top, because names contain no `@`.
    pub fn full_name(&self) -> String {
        self.cell.as_ref().map_or_else(|| self.name.clone(), |(_, cell)| format!("{}@{cell}", self.name))
    }

    /// Whether the names are safe in a file name.
    pub(super) fn is_valid(&self) -> bool {
        self.cell
            .iter()
            .map(|(_, name)| name)
            .chain([&self.name])
            .all(|name| limits::name("name", name).is_ok())
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Stream {
    pub source: Source,
    pub class: Class,
}

impl Stream {
    /// The file name of a copy.
    pub(super) fn file(&self) -> String {
        let Source { cell, node, name } = &self.source;
        let cell = cell.as_ref().map(|(id, name)| format!("{name}+{id}+")).unwrap_or_default();
        format!("{cell}{name}+{node}+{}", self.class.file())
    }

    pub(super) fn of_file(file: &str) -> Option<Self> {
        let parts: Vec<_> = file.trim_end_matches(".1").split('+').collect();
        let (cell, name, node, class) = match parts[..] {
            [name, node, class] => (None, name, node, class),
            [cell, id, name, node, class] => (Some((id.parse().ok()?, cell.to_owned())), name, node, class),
            _ => return None,
        };
        let class = Class::ALL.into_iter().find(|known| known.file() == class)?;
        Some(Self { source: Source { cell, node: node.parse().ok()?, name: name.to_owned() }, class })
    }
}

/// The place of a record in its stream. It is stored in the last two fields of the line, which earlier releases ignore.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Position {
    /// Rises with each start of the daemon. After a power cut or a restore, new records can repeat the numbers of copied ones.
    pub run: u64,
    /// Counts the records from 1, through all runs. A missing number is a gap.
    pub number: u64,
}

impl Position {
    pub(super) fn of(line: &str) -> Option<Self> {
        let (rest, number) = line.strip_suffix('}')?.rsplit_once(':')?;
        let (rest, run) = rest.strip_suffix(r#","number""#)?.rsplit_once(':')?;
        rest.ends_with(r#","run""#).then_some(Self { run: run.parse().ok()?, number: number.parse().ok()? })
    }

    /// The line of a record, with this position and a line break.
    pub(super) fn added_to(self, line: &str) -> String {
        let fields = line.strip_suffix('}').unwrap_or(line);
        format!("{fields},\"run\":{},\"number\":{}}}\n", self.run, self.number)
    }
}

/// The part of a line before its position.
pub(super) fn content(line: &str) -> &str {
    line.rsplit_once(r#","run":"#).map_or(line, |(content, _)| content)
}

/// The time of a record, without parsing its line.
pub(super) fn time(line: &str) -> Option<&str> {
    line.strip_prefix(r#"{"at":""#)?.get(..TIME_BYTES)
}

/// Records for a copy. A batch without lines only asks for the copy's position.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Batch {
    pub stream: Stream,
    /// The position that the copy must have reached. Otherwise the lines would leave a gap, and are ignored.
    pub after: Position,
    /// The last position that the sender has.
    pub newest: Position,
    pub lines: String,
}

/// The response to a [`Batch`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Receipt {
    /// The position of the last stored record.
    pub last: Position,
    /// Why the lines were not stored.
    pub failure: Option<String>,
}
