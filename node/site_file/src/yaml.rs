//! Parses YAML into a tree that has its lines. Every scalar stays text, so `no` and `0123` mean what their key expects.

mod lookahead;

use std::borrow::Cow;
use std::cell::Cell;
use std::collections::{BTreeMap, HashMap};
use std::rc::Rc;

use saphyr_parser::{Event, Parser, ScalarStyle};

use self::lookahead::{LimitedInput, TOKENS_MAX, with_bracket_after_key};
use crate::FileError;

const DEPTH_MAX: usize = 16;
/// Most values and most bytes of text, with each alias counted in full.
const VALUES_MAX: usize = 200_000;
pub const TEXT_BYTES_MAX: usize = 8 << 20;
const ANCHORS_MAX: usize = 50_000;
/// A larger text is checked against the limits before its tree is built.
const SMALL_BYTES: usize = 128 << 10;

#[derive(Clone, Debug)]
pub struct Node {
    pub line: usize,
    pub value: Rc<Value>,
}

#[derive(Debug)]
pub enum Value {
    Null,
    Text(String),
    List(Vec<Node>),
    Map(Vec<Entry>),
}

#[derive(Clone, Debug)]
pub struct Entry {
    pub key: String,
    pub line: usize,
    pub node: Node,
}

/// The extent of a node with its aliases expanded.
#[derive(Clone, Copy, Default)]
struct Size {
    values: usize,
    bytes: usize,
}

struct Builder<'a> {
    events: Parser<'a, LimitedInput<'a>>,
    /// The tokens that the scanner has read for the next event.
    tokens: &'a Cell<usize>,
    /// The line of the latest event.
    line: usize,
    /// Otherwise all lists and maps stay empty.
    keeps_items: bool,
    anchors: HashMap<usize, (Node, Size, usize)>,
    size: Size,
    /// The greatest depth within the node that is being built.
    deepest: usize,
}

/// Parses the only document of `text`.
pub fn parse(text: &str) -> Result<Node, FileError> {
    let (mut text, tokens) = (Cow::Borrowed(text), Cell::new(0));
    loop {
        let checked = if text.len() > SMALL_BYTES { build(&text, &tokens, false).map(drop) } else { Ok(()) };
        let built = checked.and_then(|()| build(&text, &tokens, true));
        match built {
            Err(error) if tokens.get() > TOKENS_MAX => {
                text = Cow::Owned(with_bracket_after_key(&text, error.line).ok_or(error)?);
            }
            built => return built,
        }
    }
}

fn build(text: &str, tokens: &Cell<usize>, keeps_items: bool) -> Result<Node, FileError> {
    let mut builder = Builder {
        events: Parser::new(LimitedInput::new(text, tokens)),
        tokens,
        line: 1,
        keeps_items,
        anchors: HashMap::new(),
        size: Size::default(),
        deepest: 0,
    };
    let mut root = None;
    loop {
        match builder.next()? {
            (Event::StreamEnd, _) => return root.ok_or_else(|| FileError::new(1, "the file is empty")),
            (Event::Nothing | Event::StreamStart | Event::DocumentStart(_) | Event::DocumentEnd, _) => {}
            (event, line) => match builder.node(event, line, 0)? {
                node if matches!(*node.value, Value::Null) => {}
                _ if root.is_some() => {
                    return Err(FileError::new(
                        line,
                        "a second document begins here. Put each in its own file",
                    ));
                }
                node => root = Some(node),
            },
        }
    }
}

impl<'a> Builder<'a> {
    fn next(&mut self) -> Result<(Event<'a>, usize), FileError> {
        self.tokens.set(0);
        match self.events.next() {
            Some(Err(_)) if self.tokens.get() > TOKENS_MAX => Err(FileError::new(
                self.line,
                format!(
                    "the next nested `[ ]` or `{{ }}` has more than {TOKENS_MAX} values and punctuation marks. \
                     Write it without brackets, with one item per line"
                ),
            )),
            Some(Ok((event, span))) => {
                self.line = span.start.line();
                Ok((event, self.line))
            }
            Some(Err(error)) => Err(FileError::new(
                error.marker().line(),
                format!("this is not valid YAML: {}", error.info()),
            )),
            None => Ok((Event::StreamEnd, 0)),
        }
    }

    fn count(&mut self, line: usize, more: Size, depth: usize) -> Result<(), FileError> {
        self.size = Size { values: self.size.values + more.values, bytes: self.size.bytes + more.bytes };
        self.deepest = self.deepest.max(depth);
        let excess = match self.size {
            _ if depth > DEPTH_MAX => format!("is nested more than {DEPTH_MAX} levels deep"),
            _ if self.anchors.len() > ANCHORS_MAX => format!("has more than {ANCHORS_MAX} anchors"),
            Size { values, .. } if values > VALUES_MAX => {
                format!("has more than {VALUES_MAX} values, including those of its aliases")
            }
            Size { bytes, .. } if bytes > TEXT_BYTES_MAX => {
                "has more than 8 MiB of text, including that of its aliases".to_owned()
            }
            _ => return Ok(()),
        };
        Err(FileError::new(line, format!("the file {excess}")))
    }

    fn node(&mut self, event: Event<'a>, line: usize, depth: usize) -> Result<Node, FileError> {
        let (before, outer_depth) = (self.size, std::mem::replace(&mut self.deepest, depth));
        self.count(line, Size { values: 1, bytes: 0 }, depth)?;
        let (value, anchor) = match event {
            Event::Scalar(.., Some(tag))
            | Event::SequenceStart(_, Some(tag))
            | Event::MappingStart(_, Some(tag))
                if !tag.is_yaml_core_schema() || tag.suffix == "binary" =>
            {
                return Err(FileError::new(
                    line,
                    "tags are not supported. If the value begins with `!`, put it in quotes",
                ));
            }
            Event::Alias(anchor) => {
                let found = self.anchors.get(&anchor).cloned();
                let (node, size, height) =
                    found.ok_or_else(|| FileError::new(line, "an alias cannot be inside its own anchor"))?;
                self.count(line, size, depth + height)?;
                self.deepest = self.deepest.max(outer_depth);
                return Ok(Node { line, ..node });
            }
            Event::Scalar(text, ScalarStyle::Plain, anchor, _)
                if matches!(&*text, "" | "~" | "null" | "Null" | "NULL") =>
            {
                (Value::Null, anchor)
            }
            Event::Scalar(text, _, anchor, _) => {
                self.count(line, Size { values: 0, bytes: text.len() }, depth)?;
                // The copy has none of the scanner's spare capacity.
                (Value::Text(String::from(&*text)), anchor)
            }
            Event::SequenceStart(anchor, _) => (Value::List(self.items(depth + 1)?), anchor),
            Event::MappingStart(anchor, _) => (Value::Map(entries(self.items(depth + 1)?)?), anchor),
            _ => return Err(FileError::new(line, "the file ends too early")),
        };
        let node = Node { line, value: Rc::new(value) };
        if anchor != 0 {
            let size =
                Size { values: self.size.values - before.values, bytes: self.size.bytes - before.bytes };
            self.anchors.insert(anchor, (node.clone(), size, self.deepest - depth));
        }
        self.deepest = self.deepest.max(outer_depth);
        Ok(node)
    }

    /// The items of a list, or the keys and values of a map in turns.
    fn items(&mut self, depth: usize) -> Result<Vec<Node>, FileError> {
        let mut items = Vec::with_capacity(1);
        loop {
            match self.next()? {
                (Event::SequenceEnd | Event::MappingEnd, _) => return Ok(items),
                (event, line) if self.keeps_items => items.push(self.node(event, line, depth)?),
                (event, line) => drop(self.node(event, line, depth)?),
            }
        }
    }
}

/// Refuses duplicate keys, and resolves `<<`.
fn entries(items: Vec<Node>) -> Result<Vec<Entry>, FileError> {
    let (mut entries, mut merged, mut lines) =
        (Vec::with_capacity(items.len() / 2), Vec::new(), BTreeMap::new());
    for [key, node] in items.as_chunks::<2>().0 {
        let Value::Text(text) = &*key.value else {
            return Err(FileError::new(key.line, "a key must be text"));
        };
        if let Some(first) = lines.insert(text.clone(), key.line) {
            return Err(FileError::new(key.line, format!("the key `{text}` is already on line {first}")));
        }
        match (text.as_str(), &*node.value) {
            ("<<", Value::List(sources)) => merged.extend(sources.iter().cloned()),
            ("<<", _) => merged.push(node.clone()),
            _ => entries.push(Entry { key: text.clone(), line: key.line, node: node.clone() }),
        }
    }
    for source in merged {
        let Value::Map(more) = &*source.value else {
            return Err(FileError::new(source.line, "`<<` needs a map or a list of maps"));
        };
        entries.extend(
            more.iter().filter(|entry| lines.insert(entry.key.clone(), entry.line).is_none()).cloned(),
        );
    }
    Ok(entries)
}
