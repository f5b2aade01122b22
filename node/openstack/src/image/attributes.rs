//! Stores Glance's attributes of an image in its properties.

use std::collections::{BTreeMap, BTreeSet};

use holm_api::Code;
use holm_model::image::{FROM_VM, MIN_DISK_GIB, MIN_MEMORY_MIB, PROTECTED, SHARED};
use holm_model::openstack::KEY_PREFIX;
use holm_node_ops::{Failure, Result};
use serde_json::Value;

pub const DISK_FORMAT: &str = "openstack:disk_format";
pub const CONTAINER_FORMAT: &str = "openstack:container_format";
pub const VISIBILITY: &str = "openstack:visibility";
pub const HIDDEN: &str = "openstack:os_hidden";
pub const TAGS: &str = "openstack:tags";
pub const CHECKSUM: &str = "openstack:checksum";

/// Holm detects the format of a disk from its content. `aki` is a kernel.
const DISK_FORMATS: [&str; 9] = ["raw", "qcow2", "vmdk", "vdi", "vhd", "vhdx", "iso", "ami", "aki"];
const CONTAINER_FORMATS: [&str; 6] = ["bare", "ova", "ovf", "compressed", "ami", "aki"];
const READ_ONLY: [&str; 14] = [
    "id",
    "status",
    "size",
    "virtual_size",
    "checksum",
    "os_hash_algo",
    "os_hash_value",
    "created_at",
    "updated_at",
    "file",
    "self",
    "schema",
    "locations",
    "direct_url",
];

/// New values of properties. None removes one.
pub type Patch = BTreeMap<String, Option<String>>;

/// Whether a property holds an attribute, and is hidden from the image's own properties.
pub fn is_reserved(key: &str) -> bool {
    key.starts_with(KEY_PREFIX) || [MIN_DISK_GIB, MIN_MEMORY_MIB, PROTECTED, FROM_VM, SHARED].contains(&key)
}

/// Adds an attribute or a property to a patch. Null and default values remove it.
pub fn set(patch: &mut Patch, key: &str, value: Value) -> Result<()> {
    let wrong = |expected: &str| Failure::invalid(key, format!("must be {expected}"));
    let one_of = |allowed: &[&str]| match value.as_str() {
        Some(text) if allowed.contains(&text) => Ok(Some(text.to_owned())),
        None if value.is_null() => Ok(None),
        _ => Err(wrong(&format!("one of {} in Holm", allowed.join(", ")))),
    };
    let number = || match &value {
        Value::Null => Ok(None),
        _ => value
            .as_u64()
            .map(|number| (number > 0).then(|| number.to_string()))
            .ok_or_else(|| wrong("a whole number")),
    };
    let flag = || match value {
        Value::Null | Value::Bool(false) => Ok(None),
        Value::Bool(true) => Ok(Some("true".to_owned())),
        _ => Err(wrong("true or false")),
    };
    let (property, text) = match key {
        "disk_format" => (DISK_FORMAT, one_of(&DISK_FORMATS)?),
        "container_format" => (CONTAINER_FORMAT, one_of(&CONTAINER_FORMATS)?),
        // `shared` without members is `private`, and `community` is `public`.
        "visibility" => {
            let visibility = one_of(&["private", "shared", "public", "community"])?;
            let is_shared = visibility.as_deref().map(|it| matches!(it, "public" | "community"));
            patch.insert(SHARED.to_owned(), is_shared.map(|it| it.to_string()));
            (VISIBILITY, visibility.filter(|it| it == "shared" || it == "community"))
        }
        "min_ram" => (MIN_MEMORY_MIB, number()?),
        "min_disk" => (MIN_DISK_GIB, number()?),
        "protected" => (PROTECTED, flag()?),
        "os_hidden" => (HIDDEN, flag()?),
        "tags" => {
            let tags = serde_json::from_value::<Option<BTreeSet<String>>>(value.clone()).ok();
            let tags = tags
                .map(Option::unwrap_or_default)
                .filter(|tags| tags.iter().all(|tag| !tag.is_empty() && !tag.contains(',')));
            let tags: Vec<_> =
                tags.ok_or_else(|| wrong("a list of texts without commas"))?.into_iter().collect();
            (TAGS, (!tags.is_empty()).then(|| tags.join(",")))
        }
        _ if READ_ONLY.contains(&key) || is_reserved(key) => {
            return Err(Failure::new(Code::Forbidden, format!("the attribute `{key}` is read-only in Holm")));
        }
        _ => (key, serde_json::from_value(value.clone()).map_err(|_| wrong("a text"))?),
    };
    patch.insert(property.to_owned(), text);
    Ok(())
}
