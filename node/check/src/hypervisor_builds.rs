//! Compares the Cloud Hypervisor programs of the nodes.

use std::collections::BTreeMap;

use holm_api::Node;
use holm_model::node::HYPERVISOR_SHA256;

/// A sentence for different versions, and one for each version of which the nodes have different files.
pub fn differences(by_version: &BTreeMap<&str, Vec<&Node>>) -> Vec<String> {
    let mut found = Vec::new();
    if by_version.len() > 1 {
        found.push(format!(
            "the nodes have different versions of Cloud Hypervisor: {}. A running VM cannot migrate to an older release, so \
             install the same version on all nodes",
            describe(by_version)
        ));
    }
    for (version, nodes) in by_version {
        let mut by_checksum: BTreeMap<&str, Vec<&Node>> = BTreeMap::new();
        for node in nodes {
            if let Some(checksum) = node.capabilities.get(HYPERVISOR_SHA256) {
                by_checksum.entry(checksum).or_default().push(node);
            }
        }
        if by_checksum.len() > 1 {
            found.push(format!(
                "the nodes have different files of Cloud Hypervisor {version}, with the SHA-256 {}. If you did not install \
                 different builds, copy a file that you trust to the other nodes",
                describe(&by_checksum)
            ));
        }
    }
    found
}

fn describe(groups: &BTreeMap<&str, Vec<&Node>>) -> String {
    let group = |(value, nodes): (&&str, &Vec<&Node>)| {
        let names: Vec<&str> = nodes.iter().map(|node| node.name.as_str()).collect();
        format!("{value} ({})", names.join(", "))
    };
    groups.iter().map(group).collect::<Vec<_>>().join(", ")
}
