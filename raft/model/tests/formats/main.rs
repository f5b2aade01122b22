//! Long-lived formats: entries and snapshots written by any released version are read for ever, and
//! written the same way. A golden file is added once and never changed.

mod access;
mod addresses;
mod alerts;
mod backups;
mod cell_moves;
mod cells;
mod clock;
mod copies;
mod disk_snapshots;
mod downloads;
mod fields;
mod fleet;
mod full;
mod history;
mod host_updates;
mod identities;
mod iso;
mod isolation;
mod jobs;
mod limits;
mod members;
mod messages;
mod migrating_drains;
mod migrations;
mod mirrors;
mod networks;
mod openstack;
mod people;
mod projects;
mod readiness;
mod resizes;
mod restores;
mod retries;
mod risks;
mod rolling_reboot;
mod rotation;
mod samples;
mod screens;
mod security_groups;
mod shutdown;
mod site_orders;
mod top_link;
mod trash;
mod trouble;
mod upgrade;
mod usb;
mod version;
mod vm_actions;
mod volumes;
mod wanted;
mod web_name;
mod workflows;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use holm_model::command::*;
use holm_model::flavor::Size;
use holm_model::group::GroupPolicy;
use holm_model::image::ImageKind;
use holm_model::node::{Condition, HypervisorFacts, HypervisorKind, NodeReport};
use holm_model::policy::SchedulerPolicy;
use holm_model::resources::InventoryOverride;
use holm_model::scheduling::{Effect, Operator, Requirement, Scheduling, Taint, Toleration};
use holm_model::vm::{HostReason, ObservedState, OnNoHost, StopMode, WantPower};
use holm_model::*;
use uuid::Uuid;

use self::samples::*;

fn uuid(n: u128) -> Uuid {
    Uuid::from_u128(n)
}

fn vm() -> VmId {
    VmId(uuid(1))
}

fn epoch() -> Epoch {
    Epoch(Revision(41))
}

fn add_node() -> AddNode {
    AddNode { name: "node1".into(), peer_addr: "10.0.0.1:7461".into(), api_addr: "10.0.0.1:7460".into() }
}

fn report() -> NodeReport {
    NodeReport {
        boot_id: BootId(uuid(9)),
        version: "0.1.0".into(),
        hypervisor: HypervisorFacts {
            kind: HypervisorKind::CloudHypervisor,
            version: "v53.0".into(),
            reason: String::new(),
        },
        inventory: BTreeMap::from([
            (ResourceClass::Vcpu, Inventory { allocation_ratio_thousandths: 4000, ..Inventory::of(8) }),
            (ResourceClass::Custom("CUSTOM_GPU".into()), Inventory::of(1)),
        ]),
        conditions: BTreeMap::from([(
            "DiskLow".into(),
            Condition { since: Timestamp(5), message: "little is left".into() },
        )]),
        capabilities: BTreeMap::new(),
        traits: BTreeSet::new(),
        load_thousandths: 0,
        orphans: Default::default(),
        migration: None,
        offer: Default::default(),
        replication: None,
        profile: None,
        lans: Default::default(),
        software: None,
        usb: Default::default(),
    }
}

fn entry(command: Command) -> Entry {
    Entry {
        at: Timestamp(1_700_000_000_000),
        proposal: Proposal {
            key: Some(IdempotencyKey { key: "k".into(), fingerprint: "f".into() }),
            seen: Revision(39),
            actor: Actor { name: "admin".into(), project: "default".into() },
            command,
        },
        rules: 0,
    }
}

fn golden(name: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(name)
}

/// The committed bytes of a golden file. With `HOLM_WRITE_GOLDEN=1` a missing file is written first; existing files are
/// never replaced.
fn committed(name: &str, now: &[u8]) -> Vec<u8> {
    let path = golden(name);
    if !path.exists() && std::env::var_os("HOLM_WRITE_GOLDEN").is_some() {
        std::fs::write(&path, now).unwrap();
    }
    #[allow(clippy::disallowed_methods, reason = "a test reads its golden files")]
    let bytes = std::fs::read(&path);
    bytes.unwrap_or_else(|e| panic!("{}: {e}; HOLM_WRITE_GOLDEN=1 adds it", path.display()))
}

/// Checks that the committed snapshot is written as it is read, and that `state` is read as it is written. The two
/// differ: the first snapshots were made under rules from before the first release.
fn check_snapshot(name: &str, state: &State) {
    let bytes = snapshot::encode(state);
    assert_eq!(snapshot::decode(&bytes).unwrap(), *state);
    let committed = committed(name, &bytes);
    let stored = snapshot::decode(&committed).unwrap();
    invariant::check(&stored).unwrap();
    assert_eq!(snapshot::encode(&stored), committed, "{name} is written differently");
}

#[test]
fn entries_are_read_and_written_unchanged() {
    for command in samples() {
        let name = command.name();
        let entry = entry(command);
        let bytes = entry.encode();
        let committed = committed(&format!("entry-{name}.mp"), &bytes);
        assert_eq!(Entry::decode(&committed).unwrap(), entry, "{name} is read differently");
        assert_eq!(bytes, committed, "{name} is written differently");
    }
}

#[test]
fn an_unknown_command_is_an_error_that_names_it() {
    #[derive(serde::Serialize)]
    enum Command {
        FoldSpace(u8),
    }
    let bytes = rmp_serde::to_vec_named(&Command::FoldSpace(1)).unwrap();
    let error = holm_model::message_pack::decode::<holm_model::Command>(&bytes).unwrap_err().to_string();
    assert!(error.contains("FoldSpace"), "{error}");
}

#[test]
fn snapshots_are_read_and_written_unchanged() {
    let mut state = State::default();
    let later = [
        trouble::commands(),
        projects::commands(),
        volumes::commands(),
        vm_actions::commands(),
        version::commands(),
        networks::commands(),
        access::commands(),
        members::commands(),
        rotation::commands(),
        clock::commands(),
        copies::commands(),
        migrations::commands(),
        mirrors::commands(),
        disk_snapshots::commands(),
        cells::commands(),
        resizes::commands(),
        rolling_reboot::commands(),
        restores::commands(),
        alerts::commands(),
        security_groups::commands(),
        openstack::commands(),
        trash::commands(),
        backups::commands(),
        fleet::commands(),
        shutdown::commands(),
        people::commands(),
        identities::commands(),
        iso::commands(),
        screens::commands(),
        downloads::commands(),
        risks::commands(),
        top_link::commands(),
        upgrade::commands(),
        usb::commands(),
        web_name::commands(),
        workflows::commands(),
    ]
    .concat();
    let is_later = |command: &Command| later.iter().any(|later| later.name() == command.name());
    let order = samples().into_iter().filter(|c| !matches!(c, Command::RemoveNode(_)) && !is_later(c));
    for command in order {
        let key = Some(IdempotencyKey { key: command.name().into(), fingerprint: "f".into() });
        let mut entry = entry(command);
        entry.proposal.key = key;
        entry.proposal.seen = state.revision;
        apply(&mut state, &entry);
        invariant::check(&state).unwrap();
    }
    assert!(!state.events.oldest().0 > 0 && !state.nodes.is_empty() && !state.window.is_empty());
    check_snapshot("snapshot-1.mp", &state);
}

#[test]
fn a_snapshot_of_another_kind_is_refused_with_the_next_step() {
    let header = |magic: &str, format, cluster_version| {
        let header = snapshot::Header { magic: magic.into(), format, cluster_version };
        rmp_serde::to_vec_named(&(header, State::default())).unwrap()
    };
    let error = |bytes: &[u8]| snapshot::decode(bytes).unwrap_err().to_string();
    assert!(error(&header("tar", 1, 1)).contains("not a Holm snapshot"));
    assert!(error(&header(snapshot::MAGIC, 2, 1)).contains("Install the release that wrote it"));
    assert!(error(&header(snapshot::MAGIC, 1, version::LATER)).contains("Install the release that wrote it"));
    assert!(error(b"").contains("cannot be decoded"));
}
