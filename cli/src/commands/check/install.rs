//! The commands that install Cloud Hypervisor and its firmware, for nodes that lack one of them.

use std::collections::BTreeMap;

use holm_api::{HypervisorKind, Node};

const FIRMWARE: &str = "  holmd install-hypervisor\n";

/// The daemon chooses its hypervisor when it starts.
const HYPERVISOR: &str = "  systemctl restart holmd\n";

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Missing {
    /// The node simulates its VMs, so it may lack the firmware too. Any other node names the next step in its own reason.
    Hypervisor,
    Firmware,
}

/// Instructions to print below the findings. They are not part of the table, whose wrapped lines could not be pasted.
pub fn instructions(nodes: &[Node]) -> String {
    let mut names: BTreeMap<Missing, Vec<&str>> = BTreeMap::new();
    for node in nodes.iter().filter(|node| !node.witness) {
        if let Some(missing) = missing(node) {
            names.entry(missing).or_default().push(&node.name);
        }
    }
    let paragraph = |(missing, names): (Missing, Vec<&str>)| {
        let names = names.join(", ");
        match missing {
            Missing::Hypervisor => format!(
                "\nReal guests need /dev/kvm, Cloud Hypervisor and its firmware. To install the last two, run as root on \
                 {names}:\n{FIRMWARE}{HYPERVISOR}"
            ),
            Missing::Firmware => format!("\nTo install the firmware, run as root on {names}:\n{FIRMWARE}"),
        }
    };
    names.into_iter().map(paragraph).collect()
}

fn missing(node: &Node) -> Option<Missing> {
    let hypervisor = node.hypervisor.as_ref()?;
    if hypervisor.kind == HypervisorKind::Simulated {
        return Some(Missing::Hypervisor);
    }
    node.capabilities.get("firmware").is_some_and(|firmware| firmware == "none").then_some(Missing::Firmware)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::record::fixtures::{node, simulated};

    #[test]
    fn only_nodes_that_lack_something_get_its_commands() {
        let named = |name: &str| node(1, name);
        let witness = Node { witness: true, hypervisor: Some(simulated()), ..named("w") };
        assert_eq!(instructions(&[named("n1"), witness]), "");

        let mut on_old_kernel = named("old");
        let hypervisor = on_old_kernel.hypervisor.as_mut().expect("a hypervisor");
        (hypervisor.version, hypervisor.reason) = (String::new(), "it needs Linux 6.8".into());
        assert_eq!(instructions(&[on_old_kernel]), "");

        let mut without_firmware = named("n2");
        without_firmware.capabilities.insert("firmware".into(), "none".into());
        let text = instructions(&[named("n1"), without_firmware]);
        assert!(
            text.starts_with("\nTo install the firmware, run as root on n2:\n  holmd install-hypervisor"),
            "{text}"
        );
        assert!(!text.contains("systemctl"), "{text}");

        let text = instructions(&[Node { hypervisor: Some(simulated()), ..named("n3") }]);
        assert!(text.ends_with("on n3:\n  holmd install-hypervisor\n  systemctl restart holmd\n"), "{text}");
    }
}
