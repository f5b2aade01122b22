//! The set-up of a node, as far as its replacement can take it over.

use holm_api::spare::NodeSetup;
use holm_model::ResourceClass;
use holm_model::node::{HypervisorKind, Node};
use holm_model::node_profile::{NodeProfile, StorageLayout};
use holm_node_base::spare::fitness::Storage;

const GIB: u64 = 1 << 30;

fn profile(node: &Node) -> Option<&NodeProfile> {
    node.report.as_ref()?.profile.as_deref()
}

pub fn runs_guests(node: &Node) -> bool {
    !node.witness
        && node.report.as_ref().is_none_or(|report| report.hypervisor.kind == HypervisorKind::CloudHypervisor)
}

/// As `SECTION.KEY=VALUE`.
pub fn settings(node: &Node) -> Vec<String> {
    profile(node)
        .into_iter()
        .flat_map(|it| &it.settings)
        .map(|(key, value)| format!("{key}={value}"))
        .collect()
}

/// The hardware that `allocated` needs. An administrator's override of the inventory holds whatever the hardware has.
pub fn hardware_for(node: &Node, class: &ResourceClass, allocated: u64) -> u64 {
    let ratio = node.inventory.get(class).map_or(1_000, |it| it.allocation_ratio_thousandths.max(1));
    match node.inventory_overrides.get(class).is_some_and(|it| it.total.is_some() || it.reserved.is_some()) {
        true => 0,
        false => allocated.saturating_mul(1_000).div_ceil(ratio),
    }
}

pub fn as_arguments(settings: &[String]) -> impl Iterator<Item = String> {
    settings.iter().flat_map(|setting| ["--set".to_owned(), setting.clone()])
}

/// A file system that the administrator had mounted was a device of its own too.
pub fn storage(node: &Node) -> Storage {
    match profile(node).filter(|_| !node.witness).map(|it| it.storage).unwrap_or_default() {
        StorageLayout::DataDir => Storage::DataDir,
        StorageLayout::File(bytes) => Storage::FileGib(bytes.div_ceil(GIB)),
        StorageLayout::Device | StorageLayout::OwnMount => Storage::EmptyDisk,
    }
}

pub fn left_out(node: &Node) -> Vec<String> {
    let unknown = "the old node has never reported its holmd.toml and its storage, because it has not run with cluster version 8. Set \
                   [ups], [shutdown], [reboot] and any other section again";
    let mut all = profile(node).map_or_else(|| vec![unknown.to_owned()], |it| it.left_out.clone());
    if runs_guests(node) {
        all.push("the host's own set-up is not copied, such as its address, bridges, mounted shares and holm-watchdog.service".into());
    }
    all
}

/// For a person who runs `holmd join` on the new machine.
pub fn shown(node: &Node) -> NodeSetup {
    let (mut join_arguments, mut left_out) = (Vec::new(), left_out(node));
    join_arguments.extend(runs_guests(node).then(|| "--install-hypervisor".to_owned()));
    match storage(node) {
        Storage::DataDir => {}
        Storage::FileGib(size) => join_arguments.extend(["--storage-file".to_owned(), format!("{size}G")]),
        Storage::Device(_) | Storage::EmptyDisk => {
            left_out.push("VM disks were on a device of their own. Add --storage-device with an empty device of the new machine".into());
        }
    }
    join_arguments.extend(as_arguments(&settings(node)));
    if let Some(release) =
        node.report.as_ref().and_then(|report| report.capabilities.get(holm_model::upgrade::RELEASE))
    {
        left_out.push(format!("the old node ran release {release} from an archive. Install a package of that release, and your release keys"));
    }
    NodeSetup { join_arguments, left_out }
}
