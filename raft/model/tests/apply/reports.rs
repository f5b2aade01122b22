//! What a node reports that has nothing to offer.

use holm_model::BootId;
use holm_model::node::{HypervisorFacts, HypervisorKind, NodeReport};

pub fn empty(boot_id: BootId) -> NodeReport {
    let hypervisor =
        HypervisorFacts { kind: HypervisorKind::Simulated, version: String::new(), reason: "test".into() };
    NodeReport {
        boot_id,
        version: "test".into(),
        hypervisor,
        inventory: [].into(),
        conditions: [].into(),
        capabilities: [].into(),
        traits: [].into(),
        load_thousandths: 0,
        orphans: [].into(),
        migration: None,
        offer: Default::default(),
        replication: None,
        profile: None,
        lans: Default::default(),
        software: None,
        usb: Default::default(),
    }
}
