//! Features that the guests of a node lack, by the node's capabilities. These are no faults: other VMs run there all
//! the same.

use holm_api::Node;

/// A sentence for each missing feature, with the remedy.
pub fn limits(node: &Node) -> Vec<String> {
    let has = |capability: &str| node.capabilities.get(capability).map(String::as_str);
    let firmware = (has("firmware") == Some("none")).then(|| {
        "disk images cannot boot, because the firmware CLOUDHV.fd is missing. Install the Debian package \
         cloudhv-efi-x86-64, or save \
         https://github.com/cloud-hypervisor/edk2/releases/latest/download/CLOUDHV.fd in \
         /usr/local/share/cloud-hypervisor/"
            .to_owned()
    });
    let landlock = has("landlock").filter(|landlock| *landlock != "yes");
    let landlock =
        landlock.map(|why| format!("Cloud Hypervisor is confined only by seccomp, because Landlock {why}"));
    firmware.into_iter().chain(landlock).collect()
}
