//! The command that creates a VM from the images of an archive.

use holm_api::Image;
use holm_api::image::{OVA_DISKS, OVA_MEMORY_MIB, OVA_VCPUS, VMA_INTERFACES, VMA_NAME};

/// The memory of a VM whose OVA does not state any.
const DEFAULT_MEMORY_MIB: u64 = 1024;

/// The lines that follow the result of the import. None for an image that is not the first of an archive.
pub fn next_steps(image: &Image) -> Option<String> {
    let list = |key: &str| image.properties.get(key).into_iter().flat_map(|list| list.split(','));
    [OVA_DISKS, OVA_VCPUS].iter().find(|key| image.properties.contains_key(**key))?;
    let number =
        |key| image.properties.get(key).and_then(|value| value.parse::<u64>().ok()).filter(|n| *n > 0);
    let (vcpus, memory) =
        (number(OVA_VCPUS).unwrap_or(1), number(OVA_MEMORY_MIB).unwrap_or(DEFAULT_MEMORY_MIB));
    let project = match image.project.as_str() {
        "default" => String::new(),
        project => format!(" --project {project}"),
    };
    let name = image.properties.get(VMA_NAME).unwrap_or(&image.name);
    let mut command = String::new();
    let mut volumes = String::new();
    for disk in list(OVA_DISKS) {
        command += &format!("holm volume create {disk} --image {disk}{project} && ");
        volumes += &format!(" --volume {disk}");
    }
    let mut interfaces = list(VMA_INTERFACES).filter_map(|interface| interface.split_once('='));
    let first = interfaces.next();
    let mac = first.map(|(_, mac)| format!(" --mac {mac}")).unwrap_or_default();
    command += &format!(
        "holm vm create {name} --image {} --memory {memory}M --vcpus {vcpus}{mac}{volumes}{project}",
        image.name
    );
    let mut text = format!("\nTo create the VM with all its disks, run:\n  {command}");
    if let Some((network, _)) = first {
        text += &format!(
            "\nIts first interface was on {network}. To choose another network than `default`, add --network NETWORK."
        );
    }
    for (network, mac) in interfaces {
        text += &format!("\nIt had a further interface on {network}. With your name for that network, run:");
        text += &format!("\n  holm vm interface attach {name} {network} --mac {mac}{project}");
    }
    Some(text)
}
