//! The record of a VM, for the tests of the agent and of the operations.

use holm_model::flavor::Size;
use holm_model::vm::{Availability, Claim, Power, StopMode, TaskState, Vm, VmSpec, VmStatus, WantPower};
use holm_model::{Epoch, FlavorId, ImageId, NodeId, Resources, Revision, Timestamp, VmId};
use uuid::Uuid;

/// Placed on `node` at epoch 10, run 1, spawning.
pub fn record(node: NodeId) -> Vm {
    Vm {
        iso: None,
        second_iso: None,
        screen: None,
        from_top: false,
        snapshots: Default::default(),
        operation: None,
        restored: None,
        origin: None,
        pending: None,
        clone_of: None,
        destination: None,
        handed_over: None,
        rescue: None,
        root: Default::default(),
        id: VmId(Uuid::from_u128(7)),
        project: "default".into(),
        name: "a".into(),
        spec: VmSpec {
            flavor: FlavorId(Uuid::nil()),
            flavor_name: "small".into(),
            size: Size { vcpus: 1, memory_mib: 64, disk_gib: 0 },
            image: ImageId(Uuid::nil()),
            ..VmSpec::default()
        },
        power: Power { want: WantPower::On, run: 1, stop: StopMode::Force },
        status: VmStatus::Build,
        task_state: Some(TaskState::Spawning),
        fault: None,
        claim: Some(Claim {
            node,
            epoch: Epoch(Revision(10)),
            resources: Resources::default(),
            parts: Default::default(),
            availability: Availability::Pinned,
        }),
        observed: None,
        decision: None,
        paused: false,
        metadata: Default::default(),
        excluded: vec![],
        refusals: vec![],
        batch: None,
        reserved: None,
        waiting_since: None,
        recovery: Default::default(),
        created_at: Timestamp(0),
        updated_at: Timestamp(0),
        revision: Revision(10),
        mirror: None,
        unconfirmed: None,
        has_failed_rebuild: false,
        kept_width: None,
        readiness: None,
    }
}
