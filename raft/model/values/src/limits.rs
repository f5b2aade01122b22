//! Limits on everything a user can send, with messages that name the field and the fix.

use crate::codes;
use crate::message::{Message, TEXT_MAX, clipped};
use crate::reply::Reason;
use crate::resources::{PCPU, ResourceClass, Size};

/// Longest name of anything.
pub const NAME_MAX: usize = 63;
/// Most VMs a cluster holds.
pub const VMS_MAX: usize = 100_000;
/// Most flavors and most images a cluster holds.
pub const CATALOG_MAX: usize = 10_000;
/// Most nodes a cluster holds.
pub const NODES_MAX: usize = 256;
/// Most vCPUs of a VM.
pub const VCPUS_MAX: u32 = 254;
/// Least and most memory of a VM, in MiB.
pub const MEMORY_MIB: std::ops::RangeInclusive<u64> = 16..=12 * 1024 * 1024;
/// Most disk of a VM, in GiB.
pub const DISK_GIB_MAX: u64 = 64 * 1024;
/// Most networks a cluster holds: their numbers are VLAN-sized, so that any of them can become one.
pub const NETWORKS_MAX: u16 = 4094;
/// Most networks a VM is on.
pub const VM_PORTS_MAX: usize = 8;
/// Most security groups, and most extra addresses, of one interface.
pub const PORT_LIST_MAX: usize = 16;
/// Least and most bandwidth limit of an interface.
pub const PORT_BITS_PER_S: std::ops::RangeInclusive<u64> = 64_000..=400_000_000_000;
/// Most resolvers of a network.
pub const RESOLVERS_MAX: usize = 3;
/// Most exceptions to the isolation of one network.
pub const ALLOWANCES_MAX: usize = 256;
/// Most addresses that a node reports for its host.
pub const HOST_ADDRESSES_MAX: usize = 64;
/// Most security groups of a cluster.
pub const SECURITY_GROUPS_MAX: usize = 2_000;
/// Most rules of one security group.
pub const RULES_OF_GROUP_MAX: usize = 2_500;
/// Most rules of all security groups together.
pub const SECURITY_RULES_MAX: usize = 20_000;
/// Longest description of a security group or a rule, in bytes.
pub const DESCRIPTION_OF_RULE_MAX: usize = 255;
/// Longest user data of a VM, in bytes. Guests fetch longer data themselves (`#include`).
pub const USER_DATA_MAX: usize = 64 * 1024;
/// Most cloud-init data of all VMs together, in bytes.
pub const SEEDS_BYTES_MAX: u64 = 64 << 20;
/// Longest SSH public key, in bytes: RSA of 16,384 bits and its comment.
pub const SSH_KEY_MAX: usize = 4096;
/// Longest kernel command line that apply accepts, in bytes. New ones must also pass [`cmdline`].
pub const CMDLINE_MAX: usize = 2048;
/// Longest message kept from a node's report or an operator's reason, in bytes.
pub const MESSAGE_MAX: usize = TEXT_MAX;
/// Longest time-out of a graceful stop, in seconds.
pub const STOP_TIMEOUT_S_MAX: u32 = 3600;
/// Most join tokens and most access tokens a cluster holds.
pub const TOKENS_MAX: usize = 1_000;
/// Most application credentials of one access token.
pub const CREDENTIALS_OF_TOKEN_MAX: usize = 50;
/// Most people, and most groups of the provider that have rights.
pub const PEOPLE_MAX: usize = 10_000;
pub const MAPPED_GROUPS_MAX: usize = 1_000;
/// Most sign-ins that have not expired.
pub const SIGN_INS_MAX: usize = 5_000;
/// Most sign-ins of one person. Another one ends the oldest.
pub const SIGN_INS_OF_PERSON_MAX: usize = 20;
/// The time after which the provider must confirm a person again.
pub const SIGN_IN_TTL_MS: u64 = 12 * 3_600 * 1_000;
/// Longest email address, in bytes.
const EMAIL_MAX: usize = 254;
/// Longest validity of a join token: 30 days.
pub const JOIN_TOKEN_TTL_MS_MAX: u64 = 30 * 24 * 3_600 * 1_000;
/// Longest validity of an access token that expires: ten years.
pub const ACCESS_TOKEN_TTL_MS_MAX: u64 = 3_650 * 24 * 3_600 * 1_000;
/// Most cells of a top.
pub const CELLS_MAX: usize = 1_000;
/// Most VMs in all cells of a top.
pub const CELL_VMS_MAX: usize = 1_000_000;
/// Longest request for a VM that a top keeps until a cell has built it, in bytes; REST takes bodies of as much.
pub const CELL_REQUEST_MAX: usize = 256 * 1024;
/// Longest idempotency key, in bytes.
pub const KEY_MAX: usize = 128;

fn invalid(field: &str, message: Message) -> Reason {
    Reason::Invalid { field: field.to_owned(), message }
}

/// A name: 1 to 63 of letters, digits, `-`, `_` and `.`, beginning with a letter or digit, and not
/// shaped like an id, so that "name or id" is never ambiguous.
///
/// # Errors
/// [`Reason::Invalid`] naming `field`.
pub fn name(field: &str, name: &str) -> Result<(), Reason> {
    if name.is_empty() {
        return Err(invalid(field, codes::empty()));
    }
    if name.len() > NAME_MAX {
        return Err(invalid(field, codes::too_long(&name.len(), &NAME_MAX)));
    }
    let allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    if let Some(bad) = name.chars().find(|c| !allowed(*c)) {
        return Err(invalid(field, codes::name_character(&bad)));
    }
    if !name.starts_with(|c: char| c.is_ascii_alphanumeric()) {
        return Err(invalid(field, codes::name_start()));
    }
    if uuid::Uuid::parse_str(name).is_ok() || name.chars().all(|c| c.is_ascii_digit()) {
        return Err(invalid(field, codes::name_like_id()));
    }
    Ok(())
}

/// The name of an access token, which can also be an email address.
///
/// # Errors
/// [`Reason::Invalid`] naming `field`.
pub fn token_name(field: &str, text: &str) -> Result<(), Reason> {
    if !text.contains('@') {
        return name(field, text);
    }
    if is_email(text) { Ok(()) } else { Err(invalid(field, codes::name_not_email())) }
}

/// Whether `text` is an email address that needs no quoting in a path, a header or a shell.
pub fn is_email(text: &str) -> bool {
    let is_part = |part: &str| {
        part.starts_with(|c: char| c.is_ascii_alphanumeric())
            && part.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.' | '+'))
    };
    text.len() <= EMAIL_MAX
        && text.split_once('@').is_some_and(|(user, domain)| is_part(user) && is_part(domain))
}

/// The sizes of a flavor.
///
/// # Errors
/// [`Reason::Invalid`] naming the field.
pub fn size(size: &Size) -> Result<(), Reason> {
    if size.vcpus == 0 || size.vcpus > VCPUS_MAX {
        return Err(invalid("vcpus", codes::out_of_range(&size.vcpus, &1, &VCPUS_MAX)));
    }
    if !MEMORY_MIB.contains(&size.memory_mib) {
        return Err(invalid(
            "memory_mib",
            codes::out_of_range(&size.memory_mib, &MEMORY_MIB.start(), &MEMORY_MIB.end()),
        ));
    }
    if !size.memory_mib.is_multiple_of(2) {
        return Err(invalid("memory_mib", codes::not_even(&size.memory_mib)));
    }
    if size.disk_gib > DISK_GIB_MAX {
        return Err(invalid("disk_gib", codes::too_large(&size.disk_gib, &DISK_GIB_MAX)));
    }
    Ok(())
}

/// A warning about sizes that are allowed and hardly intended: a guest with a disk of its own boots an operating
/// system, and no current one does so in 128 MiB.
pub fn odd_size(size: &Size) -> Option<String> {
    (size.disk_gib > 0 && size.memory_mib <= 128).then(|| {
        format!(
            "{} MiB of memory is too little for most guests that boot from a disk of {} GiB. Did you mean {0} GiB of memory?",
            size.memory_mib, size.disk_gib
        )
    })
}

/// Most volumes of a VM, local and shared together.
pub const VM_VOLUMES_MAX: usize = 16;
/// Longest path of a volume, in bytes.
pub const PATH_MAX: usize = 1024;

/// Checks the size of a local volume.
///
/// # Errors
/// [`Reason::Invalid`] naming `size_gib`.
pub fn volume_size(size_gib: u64) -> Result<(), Reason> {
    if (1..=DISK_GIB_MAX).contains(&size_gib) {
        return Ok(());
    }
    Err(invalid("size_gib", codes::out_of_range(&size_gib, &1, &DISK_GIB_MAX)))
}

/// Checks the path of a volume: absolute and without detours, so that one volume has one spelling.
///
/// # Errors
/// [`Reason::Invalid`] naming `field`.
pub fn volume_path(field: &str, path: &str) -> Result<(), Reason> {
    text(field, path, PATH_MAX)?;
    let Some(rest) = path.strip_prefix('/') else {
        return Err(invalid(field, codes::path_not_absolute()));
    };
    if rest.split('/').any(|part| matches!(part, "" | "." | "..")) {
        return Err(invalid(field, codes::path_not_normal()));
    }
    Ok(())
}

/// Checks an SSH public key: one line of `authorized_keys`.
///
/// # Errors
/// [`Reason::Invalid`] naming `field`.
pub fn ssh_key(field: &str, key: &str) -> Result<(), Reason> {
    text(field, key, SSH_KEY_MAX)?;
    if key.contains("PRIVATE KEY") {
        return Err(invalid(field, codes::private_ssh_key()));
    }
    if key.split_whitespace().count() < 2 {
        return Err(invalid(field, codes::not_an_ssh_key()));
    }
    Ok(())
}

/// Checks the length and the characters of a free text, such as a reason.
///
/// # Errors
/// [`Reason::Invalid`] naming `field`.
pub fn text(field: &str, text: &str, max: usize) -> Result<(), Reason> {
    if text.len() > max {
        return Err(invalid(field, codes::too_long(&text.len(), &max)));
    }
    if text.chars().any(|c| c.is_control()) {
        return Err(invalid(field, codes::control_characters()));
    }
    Ok(())
}

/// Longest command line that a Linux kernel reads on x86-64, in bytes.
const KERNEL_CMDLINE_MAX: usize = 2047;

/// Checks that a guest can read the kernel command line.
///
/// # Errors
/// [`Reason::Invalid`] naming `field`.
pub fn cmdline(field: &str, cmdline: &str) -> Result<(), Reason> {
    if cmdline.len() > KERNEL_CMDLINE_MAX {
        let message = codes::cmdline_too_long(&cmdline.len(), &KERNEL_CMDLINE_MAX);
        return Err(invalid(field, message));
    }
    match cmdline.chars().find(|c| !matches!(c, ' '..='~')) {
        Some(bad) => Err(invalid(field, codes::cmdline_character(&bad))),
        None => Ok(()),
    }
}

/// Cuts a node's message at [`MESSAGE_MAX`] bytes, at a character boundary.
pub fn clip(message: &str) -> String {
    clipped(message).to_owned()
}

/// Most keys in any map or list a user sends: labels, metadata, properties, selectors.
pub const KEYS_MAX: usize = 64;
/// Longest key or value in such a map or list, in bytes.
pub const KEY_BYTES_MAX: usize = 255;
/// Most VMs in one batch.
pub const BATCH_MAX: usize = 1_000;
/// Most VMs that a rebalancing moves at the same time: each VM's disk is written anew.
pub const MOVES_AT_ONCE: usize = 4;
/// Greatest priority, either sign.
pub const PRIORITY_MAX: i32 = 1_000_000;

/// Checks a key of labels, metadata, properties or extra specs: 1 to 255 of letters, digits and `-_./:`.
///
/// # Errors
/// [`Reason::Invalid`] naming `field`.
pub fn key(field: &str, key: &str) -> Result<(), Reason> {
    let allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.' | '/' | ':');
    if key.len() > KEY_BYTES_MAX {
        let message = codes::key_too_long(&key.len(), &KEY_BYTES_MAX);
        return Err(invalid(field, message));
    }
    if key.is_empty() || !key.chars().all(allowed) {
        let message = codes::invalid_key(&key, &KEY_BYTES_MAX);
        return Err(invalid(field, message));
    }
    Ok(())
}

/// Checks a map of such keys to texts.
///
/// # Errors
/// [`Reason::Invalid`] naming `field`.
pub fn map(field: &str, map: &std::collections::BTreeMap<String, String>) -> Result<(), Reason> {
    count(field, map.len())?;
    for (name, value) in map {
        key(field, name)?;
        text(field, value, KEY_BYTES_MAX)?;
    }
    Ok(())
}

/// The properties in which an image lists the disks and the interfaces of an imported VM.
pub const LIST_PROPERTIES: [&str; 3] = ["ova_disks", "ova_volumes", "vma_interfaces"];
/// Longest value of those properties from cluster version 8, in bytes.
pub const LIST_PROPERTY_BYTES_MAX: usize = 2048;

/// Checks the properties of an image from cluster version 8.
///
/// # Errors
/// [`Reason::Invalid`] naming `field`.
pub fn properties(field: &str, map: &std::collections::BTreeMap<String, String>) -> Result<(), Reason> {
    count(field, map.len())?;
    for (name, value) in map {
        key(field, name)?;
        let is_long = LIST_PROPERTIES.contains(&name.as_str()) || name == "holm:release_signature";
        text(field, value, if is_long { LIST_PROPERTY_BYTES_MAX } else { KEY_BYTES_MAX })?;
    }
    Ok(())
}

/// Checks that the value of `trait:NAME`, in a flavor or an image, is `required` or `forbidden`.
///
/// # Errors
/// [`Reason::Invalid`] naming `field` and the key.
pub fn trait_demand(field: &str, key: &str, value: &str) -> Result<(), Reason> {
    if key.starts_with("trait:") && !matches!(value, "required" | "forbidden") {
        return Err(invalid(field, codes::invalid_trait_demand(&key, &value)));
    }
    Ok(())
}

/// Prefixes of Placement's trait names; `CUSTOM_` is for an operator's own.
const TRAITS: [&str; 6] = ["CUSTOM_", "COMPUTE_", "HW_", "MISC_", "OWNER_", "STORAGE_"];

/// Checks that Placement allows the name of a trait: no host could have another.
///
/// # Errors
/// [`Reason::Invalid`] naming `field` and the name.
pub fn trait_name(field: &str, name: &str) -> Result<(), Reason> {
    let allowed = |c: char| c.is_ascii_uppercase() || c.is_ascii_digit() || c == '_';
    let rest = TRAITS.iter().find_map(|beginning| name.strip_prefix(beginning));
    if rest.is_none_or(str::is_empty) || !name.chars().all(allowed) {
        let message = codes::invalid_trait(&name);
        return Err(invalid(field, message));
    }
    Ok(())
}

/// Checks that a map or list has at most [`KEYS_MAX`] entries.
///
/// # Errors
/// [`Reason::Invalid`] naming `field`.
pub fn count(field: &str, count: usize) -> Result<(), Reason> {
    if count > KEYS_MAX {
        return Err(invalid(field, codes::too_many_entries(&count, &KEYS_MAX)));
    }
    Ok(())
}

/// Greatest amount of a class a VM may ask for.
pub const AMOUNT_MAX: u64 = 1 << 40;

/// Checks a resource class that an operator names: a standard class of Placement that Holm has, or `CUSTOM_…` of
/// capitals, digits and `_`.
///
/// # Errors
/// [`Reason::Invalid`] naming `field`.
pub fn resource_class(field: &str, class: &ResourceClass) -> Result<(), Reason> {
    let ResourceClass::Custom(name) = class else { return Ok(()) };
    if name == PCPU {
        let message = codes::pcpu_not_allowed();
        return Err(invalid(field, message));
    }
    let allowed = |c: char| c.is_ascii_uppercase() || c.is_ascii_digit() || c == '_';
    let custom =
        name.strip_prefix("CUSTOM_").is_some_and(|rest| !rest.is_empty() && rest.chars().all(allowed));
    if !custom || name.len() > KEY_BYTES_MAX {
        let message = codes::invalid_resource_class(&name);
        return Err(invalid(field, message));
    }
    Ok(())
}
