//! Everything a Holm cluster agrees on: the replicated [`State`], the [`Command`]s that change it and
//! the pure function [`apply`](fn@apply) that performs them. No clock, no randomness, no IO: two replicas that
//! apply the same entries hold the same bytes.
//!
//! Imports run one way: `values`, `records`, `command`, `state`, `rules`, `apply`, each from those before it.

pub mod apply;
pub mod command;
pub mod invariant;
mod records;
mod rules;
pub mod state;

use holm_model_values as values;

pub use apply::{Applied, apply, apply_hypothetically, begin_generation, changed_metadata, restore};
pub use command::{Actor, Command, Entry, IdempotencyKey, Proposal};
pub use records::description;
pub use records::download;
pub use records::node_profile;
pub use records::top_link;
pub use records::upgrade;
pub use records::web_name;
pub use records::{
    access, aggregate, cell, cell_vm, cluster_policy, condition, device_request, disk, flavor, free_capacity,
    group, guest, host_devices, image, migration_facts, network, node, openstack, operation, policy, port,
    project, scheduling, token_expiry, vm, volume,
};
pub use rules::holds;
pub use rules::lost_disks;
pub use rules::open_access;
pub use rules::readiness;
pub use rules::screen;
pub use rules::trash_removal;
pub use rules::wanted;
pub use rules::web_service;
pub use rules::{actions, extra_specs, feasible, migration, names, quota, required_node, resize};
pub use rules::{fitness, hypervisor_versions, hypervisors, retries};
pub use rules::{pauses, smbios, usb};
pub use rules::{power, power_setup};
pub use state::event::Event;
pub use state::{
    State, cells, event, generation, image_sharing, node_summary, nodes, port_index, snapshot, window,
};
pub use values::id::{
    AggregateId, BootId, ClusterId, DiskId, Epoch, FlavorId, GroupId, ImageId, Incarnation, JoinTokenId,
    NetworkId, NodeId, OperationId, ProjectId, RepositoryId, Revision, SecurityGroupId, SnapshotId,
    Timestamp, TrashId, VmId, VolumeId, WriterId,
};
pub use values::message::Message;
pub use values::message_pack;
pub use values::reply::{Kind, Outcome, Reason, Reply};
pub use values::resources::{Inventory, ResourceClass, Resources};
pub use values::{codes, decimal, id, legacy, limits, message, reply, resources, secret, shared, version};
pub use {records::accepted_risk, rules::risk};
pub use {records::alert, rules::alerts};
pub use {records::allowance, rules::isolation};
pub use {records::backup, rules::backup_alerts, rules::backups, rules::disk_series, rules::retention};
pub use {records::disk_snapshot, rules::snapshot_schedule};
pub use {records::host_software, records::host_update, rules::reboot_guests};
pub use {records::line, rules::lines, rules::takeover};
pub use {records::mirror, rules::replication};
pub use {records::node_files, records::trash, rules::disk_faults, state::Disposal};
pub use {records::problem_kind, rules::problems};
pub use {records::rolling_reboot, rules::rebootable, rules::switch_off};
pub use {
    records::rollout, records::site, records::site_journal, rules::image_holders, rules::link,
    rules::rollouts,
};
pub use {records::security_group, rules::firewall, rules::reachability};
pub use {records::shutdown, rules::guests};
pub use {records::workflow, rules::workflows};
