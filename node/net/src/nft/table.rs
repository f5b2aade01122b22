//! A table of nftables as plain data, and the messages that replace the previous one.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use super::attributes::Attributes;
use super::expression::Expression;

/// A table with all of Holm's rules in one family.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Table {
    pub family: Family,
    pub name: String,
    pub sets: Vec<Set>,
    /// The chains of the table; a chain comes before the chains that jump to it.
    pub chains: Vec<Chain>,
}

/// Family of a table: the packets that its rules see.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Family {
    /// IPv4 and IPv6 packets that this host sends, receives or routes.
    Inet = 1,
    /// The same for IPv4 alone.
    Ipv4 = 2,
    /// Frames that cross a bridge.
    Bridge = 7,
    /// As `Inet`, for IPv6 alone.
    Ipv6 = 10,
}

/// Values to look up, or a map of them when it has `data`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Set {
    pub name: String,
    pub key: Vec<Type>,
    pub data: Vec<Type>,
    pub elements: BTreeMap<Vec<u8>, Vec<u8>>,
}

/// Types of values, by the numbers that `nft` shows them by.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Type {
    Ipv4 = 7,
    Ipv6 = 8,
    Mac = 9,
    Protocol = 12,
    Port = 13,
    Mark = 19,
    InterfaceIndex = 20,
    Interface = 41,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Chain {
    pub name: &'static str,
    /// Point where packets enter; none for a chain to which others jump.
    pub hook: Option<Hook>,
    pub rules: Vec<Vec<Expression>>,
}

/// The point where packets enter a chain. Packets that no rule decides on are accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Hook {
    /// Type of the chain, `filter` or `nat`.
    pub kind: &'static str,
    pub point: HookPoint,
    pub priority: i32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum HookPoint {
    Prerouting = 0,
    Input = 1,
    Forward = 2,
    Output = 3,
    Postrouting = 4,
}

impl Type {
    pub fn length(self) -> usize {
        match self {
            Self::Ipv4 | Self::Mark | Self::InterfaceIndex => 4,
            Self::Mac => 6,
            Self::Protocol => 1,
            Self::Port => 2,
            Self::Ipv6 | Self::Interface => 16,
        }
    }
}

/// Joins values as registers hold them: each padded to four bytes.
pub fn joined<const N: usize>(values: [&[u8]; N]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for value in values {
        bytes.extend(value);
        bytes.resize(bytes.len().next_multiple_of(4), 0);
    }
    bytes
}

/// The name of an interface, padded as the kernel compares it.
pub fn interface(name: &str) -> [u8; 16] {
    let mut bytes = [0; 16];
    for (byte, letter) in bytes.iter_mut().zip(name.bytes().take(15)) {
        *byte = letter;
    }
    bytes
}

/// The type of a message in nftables' own protocol, with its attributes.
#[derive(Clone, Debug)]
pub struct Message {
    pub kind: u8,
    pub flags: u16,
    pub family: Family,
    pub attributes: Attributes,
}

pub const NEW_TABLE: u8 = 0;
const DELETE_TABLE: u8 = 2;
pub(super) const NEW_CHAIN: u8 = 3;
pub(super) const NEW_RULE: u8 = 6;
pub(super) const NEW_SET: u8 = 9;
pub(super) const NEW_ELEMENTS: u8 = 12;

pub(super) const CREATE: u16 = 0x400;
pub(super) const APPEND: u16 = 0x800;

/// Number of elements in one message: an attribute holds 64 KiB at most.
pub(super) const ELEMENTS_AT_ONCE: usize = 500;

impl Table {
    /// Hash of everything in the table; stored as its comment, by which a later run recognises it.
    pub fn fingerprint(&self) -> String {
        let mut hasher = DefaultHasher::new();
        self.hash(&mut hasher);
        format!("made by holmd, {:016x}", hasher.finish())
    }

    pub fn count_rules(&self) -> usize {
        self.chains.iter().map(|chain| chain.rules.len()).sum()
    }

    /// Removes the table with this name; in one transaction with [`replace`](Self::replace), no rule is missing
    /// meanwhile.
    pub fn remove(family: Family, name: &str) -> Vec<Message> {
        let message = |kind, flags| {
            let attributes = Attributes::default().text(1, name);
            Message { kind, flags, family, attributes }
        };
        // Make the table first, since a missing one cannot be deleted.
        vec![message(NEW_TABLE, CREATE), message(DELETE_TABLE, 0)]
    }

    /// Replaces the table with the same name by this one.
    pub fn replace(&self) -> Vec<Message> {
        let mut messages = Self::remove(self.family, &self.name);
        let named = || Attributes::default().text(1, &self.name);
        let mut add = |kind, flags, attributes| {
            messages.push(Message { kind, flags, family: self.family, attributes });
        };
        add(NEW_TABLE, CREATE, named().bytes(6, &comment(&self.fingerprint())));
        for (id, set) in (1..).zip(&self.sets) {
            add(NEW_SET, CREATE, set.attributes(named(), id));
            let elements: Vec<_> = set.elements.iter().collect();
            for elements in elements.chunks(ELEMENTS_AT_ONCE) {
                let list = elements
                    .iter()
                    .fold(Attributes::default(), |list, (key, data)| list.nested(1, &element(key, data)));
                add(NEW_ELEMENTS, CREATE, named().text(2, &set.name).nested(3, &list).number(4, id));
            }
        }
        for chain in &self.chains {
            add(NEW_CHAIN, CREATE, chain.attributes(named()));
            for rule in &chain.rules {
                let list = Expression::list(rule);
                add(NEW_RULE, CREATE | APPEND, named().text(2, chain.name).nested(4, &list));
            }
        }
        messages
    }
}

/// Writes a comment as `nft` does: kind 0, length, text, zero.
fn comment(text: &str) -> Vec<u8> {
    let length = u8::try_from(text.len() + 1).expect("comments are short");
    let mut bytes = vec![0, length];
    bytes.extend(text.bytes());
    bytes.push(0);
    bytes
}

/// Reads the text of such a comment.
pub fn read_comment(bytes: &[u8]) -> Option<&str> {
    let (&[0, length], text) = bytes.split_first_chunk()? else { return None };
    std::str::from_utf8(text.get(..usize::from(length).checked_sub(1)?)?).ok()
}

pub(super) fn element(key: &[u8], data: &[u8]) -> Attributes {
    let value = |bytes: &[u8]| Attributes::default().bytes(1, bytes);
    let element = Attributes::default().nested(1, &value(key));
    if data.is_empty() { element } else { element.nested(2, &value(data)) }
}

impl Set {
    fn attributes(&self, table: Attributes, id: u32) -> Attributes {
        const MAP: u32 = 8;
        let set = set_attributes(table.text(2, &self.name), &self.key, id);
        if self.data.is_empty() {
            return set;
        }
        let (kind, length) = shape(&self.data);
        set.number(3, MAP).number(6, kind).number(7, length)
    }
}

/// Adds the attributes that every set needs.
pub(super) fn set_attributes(named: Attributes, key: &[Type], id: u32) -> Attributes {
    // Without this `nft` shows the names of interfaces backwards, or not at all.
    const IN_ORDER_OF_HOST: [u8; 6] = [0, 4, 1, 0, 0, 0];
    let (kind, length) = shape(key);
    let set = named.number(4, kind).number(5, length).number(10, id);
    if key == [Type::Interface] { set.bytes(13, &IN_ORDER_OF_HOST) } else { set }
}

/// Number of joined types, and their length together.
fn shape(types: &[Type]) -> (u32, u32) {
    const BITS_OF_A_TYPE: u32 = 6;
    let kind = types.iter().fold(0, |kind, one| kind << BITS_OF_A_TYPE | *one as u32);
    let length = match types {
        [one] => one.length(),
        _ => types.iter().map(|one| one.length().next_multiple_of(4)).sum(),
    };
    (kind, u32::try_from(length).expect("a few bytes"))
}

impl Chain {
    fn attributes(&self, table: Attributes) -> Attributes {
        let chain = table.text(3, self.name);
        self.hook.into_iter().fold(chain, |chain, hook| hook.attributes(chain))
    }
}

impl Hook {
    pub(super) fn attributes(self, chain: Attributes) -> Attributes {
        let place = Attributes::default().number(1, self.point as u32);
        chain.nested(4, &place.bytes(2, &self.priority.to_be_bytes())).text(7, self.kind)
    }
}
