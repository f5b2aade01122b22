//! REST types of Holm, version 1, shared by the node and the CLI: one module a resource, the problem
//! body every failure has, and the names of Holm's headers. It also has the rules of `holm check`, which both evaluate.
//! No I/O, and no rules of the model.

pub mod access;
pub mod aggregate;
pub mod alert;
pub mod audit;
pub mod backup;
pub mod backups;
pub mod candidates;
pub mod catalog;
pub mod cell;
pub mod cell_adoption;
pub mod cell_node;
pub mod check;
pub mod cluster;
pub mod copy;
pub mod deleted;
pub mod disk;
pub mod drain;
pub mod evacuation;
pub mod event;
pub mod explain;
pub mod flavor;
pub mod frame;
pub mod group;
pub mod guest;
pub mod header;
pub mod health;
pub mod image;
pub mod image_download;
pub mod image_kind;
pub mod keep;
pub mod keypair;
pub mod list;
pub mod log_server;
pub mod maintenance;
pub mod message;
pub mod migration;
pub mod network;
pub mod node;
pub mod openstack;
pub mod operation;
pub mod password;
pub mod person;
pub mod policy;
pub mod problem;
pub mod project;
pub mod quantity;
pub mod query;
pub mod quota;
pub mod reachability;
pub mod rebalance;
pub mod reboot;
pub mod release;
pub mod remote;
pub mod replication;
pub mod resize;
pub mod restore;
pub mod restores;
pub mod risk;
pub mod rollout;
pub mod scheduler;
pub mod scheduling;
pub mod security_group;
pub mod sentences;
pub mod session;
pub mod settings;
pub mod shutdown;
pub mod site;
pub mod snapshot;
pub mod spare;
pub mod ssh_key;
pub mod sso;
pub mod support;
pub mod text;
pub mod time;
pub mod trash;
pub mod updates;
pub mod usage;
pub mod usb;
pub mod user_data;
pub mod vm;
pub mod volume;
pub mod wait;
pub mod web_name;
pub mod what_if;

pub use access::{
    AccessMode, AccessRole, AccessStatus, AccessToken, CreateAccessToken, CreateJoinToken, Grant, JoinToken,
    NodeAccess, PatchAccessToken, SetAccess, WhoAmI,
};
pub use aggregate::{Aggregate, AvailabilityZone, CreateAggregate, PatchAggregate};
pub use alert::{
    Alert, AlertListQuery, AlertNotice, AlertPolicy, AlertState, AlertTarget, AlertTest, CreateAlertTarget,
    PatchAlertPolicy, TestAlertTargetQuery,
};
pub use audit::{AuditGap, AuditLog, AuditQuery, AuditRecord, UnreachableNode};
pub use backup::{BackupImage, BackupPart, BackupParts, BackupProgress, BackupVolume, VmBackup};
pub use candidates::{AllocationCandidates, Candidate, ClassSummary, ProviderSummary};
pub use cell::{Cell, CellMove, CellVerdict, JoinTop, MoveVm, PatchCell, Top, ZoneCapacity};
pub use cluster::{
    Checkpoint, Cluster, ClusterRecovery, Member, Role, UnreportedNode, Upgrade, UpgradeBlocker,
};
pub use copy::{CloneVm, CreateVmImage, ImageChoice};
pub use deleted::Deleted;
pub use disk::{Disk, DiskKind};
pub use drain::{
    BeginMaintenance, DrainAction, DrainNode, DrainProgress, MigratingDrain, RemainingMigration, RemainingVm,
};
pub use event::{Event, EventKind};
pub use explain::{
    Advice, Decision, Eviction, Explanation, HostVerdict, PlannedPlacement, Refusal, Replay, Score, Step,
    Verdict, Weight,
};
pub use flavor::{CreateFlavor, Flavor, PatchFlavor};
pub use group::{CreateServerGroup, GroupMember, GroupPolicy, PatchServerGroup, ServerGroup};
pub use health::Health;
pub use holm_model::version::Feature;
pub use image::{Image, ImageDisk, ImageKind, PatchImage, QueueImage, QueuedImage, Upload};
pub use keep::{Availability, DiskLoss, EvacuateVm, PatchVm, RestartPolicy};
pub use keypair::{CreateKeypair, Keypair};
pub use list::List;
pub use maintenance::{DisplacedVm, SwitchOff};
pub use migration::{
    MigrateVm, MigrateVmQuery, MigrationCost, MigrationObstacle, MigrationPlan, VmMigration,
};
pub use network::{
    CreateNetwork, EmptyNetwork, ExposedConnection, ExposedConnections, HostInterface, HostInterfaces,
    InterfaceOptions, Network, NetworkKind, PatchNetwork, PatchVmNetworks, Port, PortRequest, SetVmNetworks,
};
pub use node::{
    Condition, DrainPinned, Fence, Hypervisor, HypervisorKind, Inventory, InventoryOverride, LostVm,
    Maintenance, Node, NodeDrain, NodeRef, Orphan, PatchInventory, PatchNode, PciDevice,
};
pub use openstack::{OpenStackStatus, SetOpenStack};
pub use operation::{
    CancelOperation, CancelOperationQuery, Operation, OperationListQuery, OperationProgress, OperationQuery,
    OperationResult, OperationState, OperationTarget,
};
pub use policy::{BeginFreeze, BoundedValue, ClusterPolicy, Freeze, PatchClusterPolicy};
pub use problem::{Code, Problem, QuotaExceeded};
pub use project::{CreateProject, PatchProject, Project};
pub use query::{
    BackupQuery, CandidatesQuery, Consistency, CreateImageQuery, CreateVmQuery, DeleteVmQuery, DrainQuery,
    EventsQuery, LeaveTopQuery, ListQuery, LogQuery, Paged, ProjectListQuery, ReadQuery, RemoveCellQuery,
    RemoveNodeQuery, TunnelQuery, UploadQuery, VmListQuery,
};
pub use quota::{LendQuota, Quota, QuotaClass, SetQuota};
pub use reachability::{Reachability, ReachabilityQuery, ReachabilityStep, ReachabilityVerdict};
pub use rebalance::{PlannedMove, Rebalance, RebalanceQuery, RefusedMove, StartRebalance, UnmovableVms};
pub use reboot::{RebootCluster, RebootClusterQuery, RebootNode, RebootStep, RebootSummary, RollingReboot};
pub use replication::{DiskCopy, KeepCopy, NodeReplication, Replication, ReplicationPolicy, Verification};
pub use resize::{PendingHardware, ResizeVm};
pub use restore::{BeginRestore, Origin, Predecessor, Restore, RestoreVolume};
pub use scheduler::{NPlusOne, SchedulerPolicy, SetSchedulerPolicy};
pub use scheduling::{Effect, Operator, Requirement, Scheduling, Taint, Toleration};
pub use security_group::{
    CreateSecurityGroup, NewSecurityRule, PatchSecurityGroup, SecurityGroup, SecurityRule,
};
pub use snapshot::{
    CreateSnapshot, CreateSnapshotQuery, RestoreSnapshot, SetSnapshotSchedule, Snapshot, SnapshotCost,
    SnapshotDisk, SnapshotSchedule,
};
pub use time::Timestamp;
pub use trash::{
    AdoptOrphan, Adopted, DeleteOrphanQuery, DiskDifference, EmptyTrashQuery, OrphanFiles, RestoreTrash,
    TrashCause, TrashEmptied, TrashItem, TrashRestore, TrashStatus,
};
pub use usage::{NodeUsage, Usage, UsageHistory, UsageHistoryQuery, UsageState, VmUsage};
pub use usb::{CreateUsbDevice, UsbDevice, UsbEntry, UsbState, VmUsbDevice};
pub use vm::{CreateVm, CreatedVms, RebootVm, RefusedVm, StopVm, Vm, VmStatus};
pub use volume::{
    CreateVolume, DeleteVolumeQuery, PatchVolume, ResizeVolume, Volume, VolumeAttachment, VolumeKind,
    VolumeLock,
};
pub use what_if::{LostCopy, Move, NPlusOneVerdict, NodeLoss, StayReason, WhatIf};
