//! A table that is changed in place. Unlike a [`Table`](super::table::Table), it keeps the elements that packets have
//! added to its sets, and a small change of a large table takes few messages.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io;
use std::sync::Arc;

use super::attributes::{Attributes, find};
use super::expression::Expression;
use super::socket::{GET_RULE, dump, text};
use super::table::{
    APPEND, CREATE, ELEMENTS_AT_ONCE, Family, Hook, Message, NEW_CHAIN, NEW_ELEMENTS, NEW_RULE, NEW_SET,
    NEW_TABLE, Table, Type, element, set_attributes,
};

const GET_CHAIN: u8 = 4;
const DELETE_CHAIN: u8 = 5;
const DELETE_RULES: u8 = 8;
const GET_SET: u8 = 10;
const DELETE_SET: u8 = 11;
const GET_ELEMENTS: u8 = 13;

/// Sets with the same name are taken to be equal, so a set whose definition changes needs a new name.
#[derive(Clone, Debug)]
pub struct Ruleset {
    family: Family,
    name: String,
    sets: BTreeMap<String, Set>,
    chains: BTreeMap<String, Chain>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Set {
    key: Vec<Type>,
    contents: Contents,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Contents {
    Fixed(BTreeSet<Vec<u8>>),
    /// Rules add the elements, which expire.
    Dynamic {
        capacity: u32,
    },
}

#[derive(Clone, Debug)]
struct Chain {
    hook: Option<Hook>,
    rules: Arc<[Vec<Expression>]>,
    /// A hash of the rules, or of the data that they were made from.
    digest: u64,
}

/// The names in a table of the kernel, and the number of rules in each chain.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outline {
    sets: BTreeSet<String>,
    chains: BTreeMap<String, usize>,
}

impl Outline {
    /// Reads a table. A missing table is empty.
    ///
    /// # Errors
    /// When the kernel has no nftables, or this process may not ask.
    pub fn read(family: Family, name: &str) -> io::Result<Self> {
        let list = |kind: u8, filter: &Attributes, field: u16, each: &mut dyn FnMut(&str)| {
            dump(kind, family as u8, filter, |_, _, body| {
                if find(body, 1).map(text) == Some(name) {
                    each(find(body, field).map(text).unwrap_or_default());
                }
            })
        };
        let (mut found, all) = (Self::default(), Attributes::default());
        list(GET_CHAIN, &all, 3, &mut |chain| found.chains.extend([(chain.to_owned(), 0)]))?;
        list(GET_SET, &all, 2, &mut |set| found.sets.extend([set.to_owned()]))?;
        if !found.chains.is_empty() {
            list(GET_RULE, &all.text(1, name), 2, &mut |chain| {
                found.chains.get_mut(chain).into_iter().for_each(|count| *count += 1);
            })?;
        }
        Ok(found)
    }
}

impl Ruleset {
    /// A table without chains, which is removed from the kernel.
    pub fn new(family: Family, name: String) -> Self {
        Self { family, name, sets: BTreeMap::new(), chains: BTreeMap::new() }
    }

    pub fn is_empty(&self) -> bool {
        self.chains.is_empty()
    }

    pub fn family(&self) -> Family {
        self.family
    }

    /// Adds a set and returns its name, which changes with its elements.
    pub fn add_set(&mut self, label: &str, key: &[Type], elements: impl Iterator<Item = Vec<u8>>) -> String {
        let set = Set { key: key.to_vec(), contents: Contents::Fixed(elements.collect()) };
        let name = format!("{label}_{:016x}", hash(&set));
        self.sets.insert(name.clone(), set);
        name
    }

    /// Adds a set that rules fill.
    pub fn add_dynamic_set(&mut self, name: String, key: Vec<Type>, capacity: u32) {
        self.sets.insert(name, Set { key, contents: Contents::Dynamic { capacity } });
    }

    /// Adds a chain and returns its name. The hook of a name must never change.
    pub fn add_chain(&mut self, name: String, hook: Option<Hook>, rules: Vec<Vec<Expression>>) -> String {
        self.chains.insert(name.clone(), Chain { hook, digest: hash(&rules), rules: rules.into() });
        name
    }

    /// Adds a chain whose rules depend only on data with this `digest`. They are taken from `earlier` if it has them.
    pub fn derive_chain(
        &mut self,
        name: String,
        digest: u64,
        earlier: Option<&Self>,
        make: impl FnOnce() -> Vec<Vec<Expression>>,
    ) -> String {
        let known =
            earlier.and_then(|earlier| earlier.chains.get(&name)).filter(|chain| chain.digest == digest);
        let chain = known.cloned().unwrap_or_else(|| Chain { hook: None, rules: make().into(), digest });
        self.chains.insert(name.clone(), chain);
        name
    }

    /// A hash of everything that was added so far.
    pub fn fingerprint(&self) -> u64 {
        let chains = self.chains.iter().map(|(name, chain)| (name, chain.digest));
        hash(&(Vec::from_iter(self.sets.keys()), Vec::from_iter(chains)))
    }

    pub fn outline(&self) -> Outline {
        let chains = self.chains.iter().map(|(name, chain)| (name.clone(), chain.rules.len())).collect();
        Outline { sets: self.sets.keys().cloned().collect(), chains }
    }

    /// The messages of one transaction that turn the table `found` into this one. A chain is kept if it is the same in
    /// `loaded` and still has all its rules.
    pub fn changes(&self, found: &Outline, loaded: Option<&Self>) -> Vec<Message> {
        if self.is_empty() {
            return if *found == Outline::default() { Vec::new() } else { self.removal() };
        }
        let mut messages = Vec::new();
        let table = || Attributes::default().text(1, &self.name);
        let mut add =
            |kind, flags, attributes| messages.push(Message { kind, flags, family: self.family, attributes });
        if found.chains.is_empty() {
            add(NEW_TABLE, CREATE, table());
        }
        let is_kept = |name: &String| {
            self.chains.get(name).is_some_and(|chain| {
                found.chains.get(name) == Some(&chain.rules.len())
                    && loaded
                        .and_then(|loaded| loaded.chains.get(name))
                        .is_some_and(|old| old.digest == chain.digest)
            })
        };
        // Chains are emptied instead of replaced: a packet could pass between an old hook and a new one.
        for name in found.chains.keys().filter(|name| !is_kept(name)) {
            add(DELETE_RULES, 0, table().text(2, name));
        }
        for (id, (name, set)) in (1..).zip(&self.sets).filter(|(_, (name, _))| !found.sets.contains(*name)) {
            add(NEW_SET, CREATE, set.attributes(table().text(2, name), id));
            let Contents::Fixed(elements) = &set.contents else { continue };
            for keys in Vec::from_iter(elements).chunks(ELEMENTS_AT_ONCE) {
                let list =
                    keys.iter().fold(Attributes::default(), |list, key| list.nested(1, &element(key, &[])));
                add(NEW_ELEMENTS, CREATE, table().text(2, name).nested(3, &list));
            }
        }
        for (name, chain) in self.chains.iter().filter(|(name, _)| !found.chains.contains_key(*name)) {
            let named = table().text(3, name);
            add(NEW_CHAIN, CREATE, chain.hook.into_iter().fold(named, |chain, hook| hook.attributes(chain)));
        }
        for (name, chain) in self.chains.iter().filter(|(name, _)| !is_kept(name)) {
            for rule in chain.rules.iter() {
                add(NEW_RULE, CREATE | APPEND, table().text(2, name).nested(4, &Expression::list(rule)));
            }
        }
        for name in found.chains.keys().filter(|name| !self.chains.contains_key(*name)) {
            add(DELETE_CHAIN, 0, table().text(3, name));
        }
        for name in found.sets.iter().filter(|name| !self.sets.contains_key(*name)) {
            add(DELETE_SET, 0, table().text(2, name));
        }
        messages
    }

    /// Whether the kernel has any element in this set of the table. Lists them all, so the set should be small.
    ///
    /// # Errors
    /// When the kernel does not have the set.
    pub fn has_elements(&self, set: &str) -> io::Result<bool> {
        let (mut has_any, of_set) = (false, Attributes::default().text(1, &self.name).text(2, set));
        dump(GET_ELEMENTS, self.family as u8, &of_set, |_, _, body| {
            has_any |= find(body, 3).is_some_and(|list| !list.is_empty())
        })?;
        Ok(has_any)
    }

    pub fn removal(&self) -> Vec<Message> {
        Table::remove(self.family, &self.name)
    }
}

impl Set {
    fn attributes(&self, named: Attributes, id: u32) -> Attributes {
        const EXPIRING_AND_DYNAMIC: u32 = 0x10 | 0x20;
        // Each collection walks the whole set.
        const COLLECT_EVERY_MS: u32 = 5_000;
        let set = set_attributes(named, &self.key, id);
        let with_size = |set: Attributes, size| set.nested(9, &Attributes::default().number(1, size));
        match &self.contents {
            // With a size, the kernel chooses a faster kind of hash table.
            Contents::Fixed(elements) => with_size(set, u32::try_from(elements.len()).unwrap_or(0)),
            Contents::Dynamic { capacity } => {
                with_size(set, *capacity).number(3, EXPIRING_AND_DYNAMIC).number(12, COLLECT_EVERY_MS)
            }
        }
    }
}

pub fn hash(value: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}
