//! All tests of this crate: the JSON shapes of responses, the parsers and the rules. A changed snapshot is a changed API.
//! This file has the samples that several modules use.

mod access;
mod backup;
mod cluster;
#[allow(dead_code, unused_imports)] // Other crates use the others.
mod fixtures;
mod frame;
mod image_kind;
mod keeping;
mod message;
mod password;
mod placement;
mod problems;
mod quantity;
mod requests;
mod rollout;
mod scheduling;
mod session;
mod settings;
mod ssh_key;
mod statement;
mod text;
mod usage;
mod user_data;
mod vms;
mod volumes;

use holm_api::*;
use uuid::Uuid;

fn advice() -> Advice {
    let fix = "open it again: `holm node uncordon n2`".to_owned();
    Advice { by: "ComputeStatus".to_owned(), nodes: vec!["n2".to_owned()], fix }
}

fn id(n: u128) -> Uuid {
    Uuid::from_u128(0x01a2_2c88_f0f8_7341_ad8a_0000_0000_0000 + n)
}

fn at(second: u32) -> Timestamp {
    Timestamp(format!("2026-11-30T12:00:{second:02}.000Z"))
}

fn hypervisor() -> Hypervisor {
    Hypervisor {
        kind: HypervisorKind::Simulated,
        version: String::new(),
        reason: "/dev/kvm is missing".to_owned(),
    }
}

fn decision() -> Decision {
    let score = |node: &str, node_id, score| Score { node: node.to_owned(), node_id, score };
    Decision {
        at: at(2),
        revision: 7,
        seen: 6,
        policy: 1,
        chosen: Some("n1".to_owned()),
        withheld: vec!["c".into()],
        evicted: vec!["batch".into()],
        candidates: 2,
        scores: vec![score("n1", 1, 2.5), score("n3", 3, 1.25)],
    }
}

fn over() -> InventoryOverride {
    InventoryOverride { allocation_ratio: Some(1.5), max_unit: Some(2), ..InventoryOverride::default() }
}
