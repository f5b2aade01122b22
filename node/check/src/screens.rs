//! The nodes that cannot provide screens, or provide them slowly. A cluster without screens gets no findings.

use std::collections::BTreeMap;

use holm_api::check::{Finding, Level, SHMEM_HUGE_PAGES};
use holm_api::sentences::screen_limit;

use crate::lists::listed;
use crate::observations::Observations;

const HUGE_PAGES: &str = "VMs with a screen run slower, because their shared memory gets no huge pages. On each of these hosts, run \
    `echo w /sys/kernel/mm/transparent_hugepage/shmem_enabled - - - - advise >/etc/tmpfiles.d/holm-screens.conf && \
    systemd-tmpfiles --create holm-screens.conf`";

pub fn all(observed: &Observations) -> Vec<Finding> {
    if !observed.vms.iter().any(|vm| vm.screen) {
        return Vec::new();
    }
    let mut by_limit: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    let mut slow: Vec<&str> = Vec::new();
    for node in observed.nodes.iter().filter(|node| !node.witness) {
        if let Some(limit) = screen_limit(node) {
            by_limit.entry(limit).or_default().push(&node.name);
        } else if node.capabilities.get(SHMEM_HUGE_PAGES).is_some_and(|it| it == "never" || it == "deny") {
            slow.push(&node.name);
        }
    }
    let note = |nodes: &[&str], text: &str| {
        Finding::new("screens", Level::Note, format!("{}: {text}", listed(nodes)))
    };
    let advice = (!slow.is_empty()).then(|| note(&slow, HUGE_PAGES).into_tip());
    by_limit.iter().map(|(limit, nodes)| note(nodes, limit)).chain(advice).collect()
}
