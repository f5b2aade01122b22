//! Reads the firewall rules of other programs, to tell an operator which of them block guests. Never changes them.

use std::collections::BTreeMap;
use std::io;

use super::attributes::{self, Attributes, find, find_number};
use super::socket::{ANY, dump, text};
use super::table::HookPoint;
use crate::names::BRIDGES;

const GET_CHAIN: u8 = 4;
const GET_RULE: u8 = 7;
const GET_ELEMENTS: u8 = 13;

/// A table of another program that filters incoming or routed packets.
#[derive(Clone, Debug, Default)]
pub struct ForeignTable {
    /// `inet`, `ip` or `ip6`.
    pub family: &'static str,
    pub name: String,
    pub entries: Vec<Entry>,
    /// The rules of each chain.
    pub chains: BTreeMap<String, Vec<Vec<Expression>>>,
    /// The sets that are written inside rules. Named sets may be very large, and are not read.
    pub sets: BTreeMap<String, Vec<Element>>,
}

/// A chain through which packets enter a table.
#[derive(Clone, Debug)]
pub struct Entry {
    pub chain: String,
    pub point: HookPoint,
    /// Whether packets that no rule decides on are dropped.
    pub drops: bool,
}

/// One step of a rule: its name, and its attributes as the kernel sent them.
#[derive(Clone, Debug)]
pub struct Expression {
    pub name: String,
    pub data: Vec<u8>,
}

/// The attributes of an element of a set.
pub type Element = Vec<u8>;

/// The tables of other programs that filter incoming or routed packets.
///
/// # Errors
/// When the kernel has no nftables, or this process may not ask.
pub fn tables() -> io::Result<Vec<ForeignTable>> {
    let mut tables: BTreeMap<(u8, String), ForeignTable> = BTreeMap::new();
    dump(GET_CHAIN, ANY, &Attributes::default(), |_, number, chain| {
        let family = match number {
            1 => "inet",
            2 => "ip",
            10 => "ip6",
            _ => return,
        };
        let name = |kind| find(chain, kind).map(text).unwrap_or_default().to_owned();
        let new = || ForeignTable { family, name: name(1), ..ForeignTable::default() };
        let table = tables.entry((number, name(1))).or_insert_with(new);
        table.chains.insert(name(3), Vec::new());
        let point = match find(chain, 4).and_then(|hook| find_number(hook, 1)) {
            Some(1) if name(7) == "filter" => HookPoint::Input,
            Some(2) if name(7) == "filter" => HookPoint::Forward,
            _ => return,
        };
        table.entries.push(Entry { chain: name(3), point, drops: find_number(chain, 5) == Some(0) });
    })?;
    // Holm's own tables are named like its bridges.
    tables.retain(|_, table| !table.entries.is_empty() && !table.name.starts_with(BRIDGES));
    for ((family, _), table) in &mut tables {
        table.read_rules(*family)?;
    }
    Ok(tables.into_values().collect())
}

impl ForeignTable {
    fn read_rules(&mut self, family: u8) -> io::Result<()> {
        let of_table = Attributes::default().text(1, &self.name);
        dump(GET_RULE, family, &of_table, |_, _, rule| {
            let expression = |(_, element)| Expression {
                name: find(element, 1).map(text).unwrap_or_default().to_owned(),
                data: find(element, 2).unwrap_or_default().to_vec(),
            };
            let expressions = attributes::read(find(rule, 4).unwrap_or_default()).map(expression);
            let chain = find(rule, 2).map(text).unwrap_or_default();
            self.chains.entry(chain.to_owned()).or_default().push(expressions.collect());
        })?;
        let lookups = self.chains.values().flatten().flatten().filter(|step| step.name == "lookup");
        let names = lookups.filter_map(|lookup| find(&lookup.data, 1).map(text));
        for name in names.filter(|name| name.starts_with("__")) {
            let mut elements = Vec::new();
            dump(GET_ELEMENTS, family, &of_table.clone().text(2, name), |_, _, list| {
                let list = attributes::read(find(list, 3).unwrap_or_default());
                elements.extend(list.map(|(_, element)| element.to_vec()));
            })?;
            self.sets.insert(name.to_owned(), elements);
        }
        Ok(())
    }
}
