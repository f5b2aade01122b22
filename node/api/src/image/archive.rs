//! The properties in which the first image of an OVA or a backup from Proxmox describes its VM, and the commands that create it.

use holm_model::limits::{self, LIST_PROPERTIES};
use holm_model::smbios::Smbios;

use super::{Image, NextStep};

/// The SHA-256 of the whole archive.
pub const ARCHIVE_SHA256: &str = "archive_sha256";
/// The names of the archive's other images, separated by commas.
pub const OVA_DISKS: &str = LIST_PROPERTIES[0];
/// The VM's volumes in order, if they differ from those images: the name of an image, or `NAME=GIB` for an empty one.
pub const OVA_VOLUMES: &str = LIST_PROPERTIES[1];
/// The VM's connected interfaces, each as `NETWORK=MAC` or `NETWORK`.
pub const VMA_INTERFACES: &str = LIST_PROPERTIES[2];
pub const VMA_NAME: &str = "vma_name";
pub const OVA_VCPUS: &str = "ova_vcpus";
pub const OVA_MEMORY_MIB: &str = "ova_memory_mib";
/// The size of a root disk that begins empty.
pub const OVA_DISK_GIB: &str = "ova_disk_gib";
pub const OVA_START_ORDER: &str = "ova_start_order";
/// `true` for an existing system, and `false` for a template that cloud-init must still configure.
pub const OVA_NO_SEED: &str = "ova_no_seed";
/// Followed by a key of the SMBIOS identity, such as `uuid`.
pub const OVA_SMBIOS: &str = "ova_smbios_";

/// The memory of a VM whose archive does not state any.
const DEFAULT_MEMORY_MIB: u64 = 1024;

/// None for an image that is not the first of an archive.
pub fn next_steps(image: &Image) -> Vec<NextStep> {
    let property = |key: &str| image.properties.get(key).map(String::as_str);
    if [OVA_DISKS, OVA_VCPUS, OVA_NO_SEED].iter().all(|key| property(key).is_none()) {
        return Vec::new();
    }
    // Users can set these properties too, and a command must not run their text.
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.:=".contains(c);
    let list = |key: &str| {
        let items = property(key)?.split(',').filter(|item| !item.is_empty() && item.chars().all(is_plain));
        Some(
            items
                .map(|item| item.split_once('=').map_or((item, None), |(name, it)| (name, Some(it))))
                .collect::<Vec<_>>(),
        )
    };
    let number = |key: &str| property(key)?.parse::<u64>().ok().filter(|number| *number > 0);
    let option =
        |name: &str, value: Option<String>| value.map(|it| format!(" --{name} {it}")).unwrap_or_default();
    let project = option("project", Some(image.project.clone()).filter(|project| project != "default"));
    let name = property(VMA_NAME).filter(|name| limits::name("name", name).is_ok()).unwrap_or(&image.name);
    let memory_mib = number(OVA_MEMORY_MIB).unwrap_or(DEFAULT_MEMORY_MIB).max(*limits::MEMORY_MIB.start());
    let (memory_mib, vcpus) = (memory_mib.saturating_add(memory_mib % 2), number(OVA_VCPUS).unwrap_or(1));

    let mut before = String::new();
    let mut create =
        format!("holm vm create {name} --image {} --memory {memory_mib}M --vcpus {vcpus}", image.name);
    create += &option("disk", number(OVA_DISK_GIB).map(|gib| format!("{gib}G")));
    let interfaces = list(VMA_INTERFACES);
    match interfaces.as_deref() {
        Some([]) => create += " --no-network",
        Some([(_, mac), ..]) => create += &option("mac", mac.map(str::to_owned)),
        None => {}
    }
    for (volume, size_gib) in list(OVA_VOLUMES).or_else(|| list(OVA_DISKS)).unwrap_or_default() {
        let content = size_gib.map_or_else(|| format!("--image {volume}"), |gib| format!("--size {gib}G"));
        before += &format!("holm volume create {volume} {content}{project} && ");
        create += &format!(" --volume {volume}");
    }
    let start_order = property(OVA_START_ORDER).and_then(|order| order.parse::<u32>().ok());
    create += &option("start-order", start_order.map(|order| order.to_string()));
    if property(OVA_NO_SEED) == Some("true") {
        create += " --no-seed";
    }

    let step = |text: String, command| NextStep { text, command };
    let mut steps =
        vec![step("To create the VM with all its disks, run:".to_owned(), Some(before + &create + &project))];
    if number(OVA_MEMORY_MIB).is_none() || number(OVA_VCPUS).is_none() {
        steps.push(step(
            "The archive does not state the VM's whole size, so check --memory and --vcpus.".to_owned(),
            None,
        ));
    }
    if property(OVA_NO_SEED) == Some("false") {
        let text = "It looks like a template, so cloud-init will configure it. If it has already been in use, add --no-seed.";
        steps.push(step(text.to_owned(), None));
    }
    let identity = String::from_iter(Smbios::KEYS.into_iter().filter_map(|key| {
        let is_quotable = |value: &&str| !value.contains(|c: char| c == '\'' || c == '`' || c.is_control());
        Some(format!(" --smbios '{key}={}'", property(&format!("{OVA_SMBIOS}{key}")).filter(is_quotable)?))
    }));
    if !identity.is_empty() {
        let text =
            format!("Licences can depend on its SMBIOS identity. To keep that, add these options:{identity}");
        steps.push(step(text, None));
    }
    if image.is_windows() {
        let text = "To see the desktop of Windows, add --screen.";
        steps.push(step(text.to_owned(), None));
    }
    let mut networks = std::collections::BTreeSet::new();
    for (at, (network, mac)) in interfaces.unwrap_or_default().into_iter().enumerate() {
        let mac = option("mac", mac.map(str::to_owned));
        let is_new = networks.insert(network);
        steps.push(match at {
            0 => step(
                format!("Its first interface was on {network}. To choose another network than `default`, add --network NETWORK."),
                None,
            ),
            _ if !is_new => step(
                format!("It had another interface on {network}, but a VM has only one on each network. With a further network, run:"),
                Some(format!("holm vm interface attach {name} NETWORK{mac}{project}")),
            ),
            _ => step(
                format!("It had a further interface on {network}. With your name for that network, run:"),
                Some(format!("holm vm interface attach {name} {network}{mac}{project}")),
            ),
        });
    }
    steps
}
