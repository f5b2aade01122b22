use holm_api::check::Level;

use crate::{healthy, of};

#[test]
fn missing_rom_is_noted_only_where_screens_could_run() {
    let mut observed = healthy();
    for node in &mut observed.nodes {
        node.capabilities.insert("screen".into(), "the ROM is missing".into());
    }
    observed.nodes[0].capabilities.insert("shmem_huge_pages".into(), "never".into());
    observed.nodes[1].witness = true;
    observed.nodes[2].capabilities.insert("arch".into(), "aarch64".into());
    assert!(of(&observed, "screens").is_empty());
    observed.vms[0].screen = true;
    let expected = "n1: VMs cannot have a screen: the ROM is missing";
    assert_eq!(of(&observed, "screens"), [(Level::Note, expected.to_owned())]);
}

#[test]
fn huge_pages_are_advised_where_they_are_off() {
    let mut observed = healthy();
    for (node, setting) in observed.nodes.iter_mut().zip(["advise", "never", "within_size"]) {
        node.capabilities.insert("shmem_huge_pages".into(), setting.into());
    }
    assert!(of(&observed, "screens").is_empty());
    observed.vms[0].screen = true;
    let found = of(&observed, "screens");
    assert!(
        matches!(&found[..], [(Level::Note, text)] if text.starts_with("n2: ") && text.contains("advise >/etc/tmpfiles.d/")),
        "{found:?}"
    );
}
