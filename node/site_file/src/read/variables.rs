//! Finds the variables of a file before they have values.

use std::collections::BTreeSet;

use super::Parsed;
use crate::FileError;
use crate::yaml::{Node, Value};

impl Parsed {
    /// The variables that the file declares or uses.
    ///
    /// # Errors
    /// When a declaration is not valid.
    pub fn variable_names(&self) -> Result<BTreeSet<String>, FileError> {
        let mut names: BTreeSet<String> = self.defaults()?.into_keys().collect();
        for entry in self.entries.iter().filter(|entry| !entry.key.starts_with("x-")) {
            add_used(&entry.node, &mut names);
        }
        Ok(names)
    }
}

fn add_used(node: &Node, names: &mut BTreeSet<String>) {
    match &*node.value {
        Value::Null => {}
        Value::Text(text) => {
            let uses = text.split("$${").flat_map(|part| part.split("${").skip(1));
            names.extend(uses.filter_map(|rest| Some(rest.split_once('}')?.0.to_owned())));
        }
        Value::List(nodes) => nodes.iter().for_each(|node| add_used(node, names)),
        Value::Map(entries) => entries.iter().for_each(|entry| add_used(&entry.node, names)),
    }
}
