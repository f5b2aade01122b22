//! The tags, the key-value pairs, the description and the protection of a VM. Nodes and guests never see them.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::values::codes;
use crate::values::defaults::is_default;
use crate::values::limits;
use crate::values::message::Message;
use crate::values::reply::Reason;

/// Most tags of a VM.
pub const TAGS_MAX: usize = 32;
/// Longest tag, in bytes.
pub const TAG_MAX: usize = 63;
/// Longest description, in bytes.
pub const DESCRIPTION_MAX: usize = 1024;

/// The settings that users attach to a VM.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct VmMetadata {
    #[serde(skip_serializing_if = "String::is_empty")]
    pub description: String,
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub tags: BTreeSet<String>,
    /// Whether requests that delete the VM or overwrite its disks are refused.
    #[serde(skip_serializing_if = "is_default")]
    pub protected: bool,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub pairs: BTreeMap<String, String>,
}

impl VmMetadata {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Checks the limits.
    ///
    /// # Errors
    /// [`Reason::Invalid`], which names the field.
    pub fn check(&self) -> Result<(), Reason> {
        limits::text("description", &self.description, DESCRIPTION_MAX)?;
        if self.description.contains(changes_layout) {
            return Err(invalid("description", codes::control_characters()));
        }
        if self.tags.len() > TAGS_MAX {
            return Err(invalid("tags", codes::too_many_entries(&self.tags.len(), &TAGS_MAX)));
        }
        limits::count("metadata", self.pairs.len())?;
        self.pairs.iter().try_for_each(|(key, value)| check_pair(key, value))?;
        self.tags.iter().try_for_each(|tag| check_tag("tags", tag))
    }
}

/// Keys can have spaces, unlike those of labels, because Nova allows them.
fn check_pair(key: &str, value: &str) -> Result<(), Reason> {
    limits::text("metadata", key, limits::KEY_BYTES_MAX)?;
    if key.is_empty() || !key.chars().all(|c| c.is_ascii_alphanumeric() || "-_./: ".contains(c)) {
        return Err(invalid("metadata", codes::invalid_metadata_key(&key)));
    }
    limits::text("metadata", value, limits::KEY_BYTES_MAX)?;
    if value.contains(changes_layout) {
        return Err(invalid("metadata", codes::control_characters()));
    }
    Ok(())
}

/// Checks that `tag` is one visible word.
///
/// # Errors
/// [`Reason::Invalid`], which names `field`.
pub fn check_tag(field: &str, tag: &str) -> Result<(), Reason> {
    if tag.is_empty() {
        return Err(invalid(field, codes::empty()));
    }
    limits::text(field, tag, TAG_MAX)?;
    let is_invisible = |c: char| matches!(c, '\u{200b}' | '\u{2060}' | '\u{feff}');
    if tag.contains(|c: char| c.is_whitespace() || c == ',' || is_invisible(c) || changes_layout(c)) {
        return Err(invalid(field, codes::tag_not_a_word()));
    }
    Ok(())
}

/// Whether `c` breaks the line or reorders the text that follows it.
fn changes_layout(c: char) -> bool {
    matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

fn invalid(field: &str, message: Message) -> Reason {
    Reason::Invalid { field: field.to_owned(), message }
}
