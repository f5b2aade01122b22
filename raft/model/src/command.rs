//! Log entries and the commands in them. Commands are named and append-only: a name, once released,
//! keeps its meaning for ever, and fields are only added, with defaults. See README.md, "Add a
//! command".

mod access;
mod aggregate;
mod alert;
mod audit_export;
mod backup;
mod cell;
mod cluster;
mod copy;
mod disk_snapshot;
mod download;
mod encoding;
mod fleet;
mod group;
mod image;
mod member;
mod migration;
mod mirror;
mod name;
mod network;
mod node;
mod openstack;
mod operation;
mod people;
mod project;
mod readiness;
mod resize;
mod restore;
mod risk;
mod rolling_reboot;
mod screen;
mod security_group;
mod shutdown;
mod site;
mod top_link;
mod trash;
mod upgrade;
mod usb;
mod version;
mod vm;
mod vm_actions;
mod volume;
mod web_name;
mod workflow;

use serde::{Deserialize, Serialize};

pub use self::access::{
    AdmitNode, CreateAccessToken, CreateJoinToken, DeleteAccessToken, DeleteJoinToken, ReplaceAuthority,
    RotateKeys, SetAccessMode, SetAuthority, SetNodeKey,
};
pub use self::aggregate::{CreateAggregate, DeleteAggregate, UpdateAggregate};
pub use self::alert::{
    ChangeAlerts, CreateAlertTarget, DeleteAlertTarget, Delivered, RecordBackup, ReportDelivery,
    ReportQuorumLoss, SetAlertPolicy,
};
pub use self::audit_export::AuditExportChange;
pub use self::backup::{
    BackupChange, BackupReport, BackupRequest, Checked, NewRepository, ScheduleCause, SiteRestoreChange,
    SiteRestoreStep, TurnEnd,
};
pub use self::cell::{
    AddCell, CellVmReport, ChooseCells, ChosenCell, CopyCommon, CreateCellVms, DeleteCellVm, LendQuota,
    MoveCellVm, MoveStep, NewCellVm, NoCell, RefuseCellVm, RemoveCell, ReportCell, ReportCellMove,
    RetryCellVm, SetCellEnabled, SetTop,
};
pub use self::cluster::{
    EndFreeze, RaiseVersion, SetClock, SetClusterPolicy, SetFreeze, SettleLeaseTtl, ShortenLease,
};
pub use self::copy::{CloneVm, CreateVmImage, RebuildVm, SetVmRescue, VmImageStored};
pub use self::disk_snapshot::{
    CreateSnapshot, DeleteSnapshot, NewSchedule, RestoreSnapshot, RunSnapshotSchedule, SetSnapshotSchedule,
    SnapshotCaptured, SnapshotRemoved,
};
pub use self::download::{ChangeDownload, DownloadChange};
pub use self::fleet::{FleetChange, NewRollout, RolloutChange};
pub use self::group::{CreateGroup, DeleteGroup, UpdateGroup};
pub use self::image::{CreateImage, QueueImage, ReportImage, UpdateImage};
pub use self::member::{AddMember, Admission, RecordVoters};
pub use self::migration::{BeginMigration, FailMigration, FinishMigration, HandOver, ReserveMigration};
pub use self::mirror::{
    ChangeMirror, CopyChoice, KeepCopy, MirrorChange, MirrorReport, PlaceCopy, ReportMirror, VerifyCopies,
};
pub use self::network::{
    CreateKeypair, CreateNetwork, DeleteKeypair, DeleteNetwork, NewGuest, NewPort, PutEmptyNetwork,
    SetVmPorts, UpdateNetwork,
};
pub use self::node::{
    AddNode, DrainRequest, FenceNode, RemoveNode, ReportNode, SetNodeDrain, SetNodeEnabled,
    SetNodeMaintenance, SetNodeUp, UnfenceNode, UpdateNode,
};
pub use self::openstack::{CreateCredential, RevokeSession, SetOpenStack};
pub use self::operation::{AdvanceOperation, CancelOperation, FinishJob, Milestone};
pub use self::people::{PeopleChange, SignIn};
pub use self::project::{CreateProject, DeleteProject, UpdateProject};
pub use self::readiness::{ReadinessResult, ReportReadiness};
pub use self::resize::{ConfirmVm, ReportHardware, ResizeCellVm, ResizeVm};
pub use self::restore::{BeginRestore, CloseRestore};
pub use self::risk::RiskChange;
pub use self::rolling_reboot::{
    AdvanceReboot, BeginReboot, CancelReboot, RebootDecision, RebootReport, ReportReboot, ResumeReboot,
};
pub use self::screen::{ReportScreen, SetCd};
pub use self::security_group::{CreateSecurityGroup, DeleteSecurityGroup, UpdateSecurityGroup};
pub use self::shutdown::{ShutdownChange, ShutdownStep};
pub use self::site::{SiteChange, SiteReport};
pub use self::top_link::TopLinkChange;
pub use self::trash::{
    AcceptStorage, AdoptOrphan, DeleteOrphan, EmptyTrash, PurgeVm, ReportFiles, ReportTrash, ReserveQuota,
    RestoreTrash, TrashContent,
};
pub use self::upgrade::{ChangeUpgrade, UpgradeDecision, UpgradeReport, UpgradeStep};
pub use self::usb::{CreateUsbDevice, DeleteUsbDevice};
pub use self::vm::{
    BatchFit, Choice, CreateVm, CreateVms, DeleteVm, EjectIso, EvacuateVm, MoveVms, NoHost, PlaceVms,
    Placement, PreemptVms, ReleaseCause, Released, Relocation, ReportVms, ResetVmState, RestartVm,
    SetVmPolicies, SetVmPower, StopForDrain, TaskOverdue, VacateVms, VmReport,
};
pub use self::vm_actions::{MetadataChange, RenameVm, SetVmPaused};
pub use self::volume::{
    AttachVolume, CreateLocalVolume, CreateVolume, CreateVolumeFromImage, DeleteVolume, DetachVolume,
    ReportVolume, ResizeVolume, SetVolumeBackup, VolumeReport,
};
pub use self::web_name::SetWebName;
pub use self::workflow::{AdoptionChange, WorkflowChange};
use crate::records::flavor::Size;
use crate::values::id::{ClusterId, FlavorId, ImageId, Incarnation, NodeId, Revision, Timestamp};
use crate::values::version::RULES;

/// One entry of the replicated log, as the leader accepted it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// When the leader accepted the entry, by the leader's clock.
    pub at: Timestamp,
    pub proposal: Proposal,
    /// The cluster's [`RULES`] when the entry was accepted; 0 in entries from before rules were counted.
    #[serde(default, skip_serializing_if = "is_uncounted")]
    pub rules: u32,
}

fn is_uncounted(rules: &u32) -> bool {
    *rules == 0
}

impl Entry {
    /// `proposal` in a cluster of this binary's own [`CLUSTER_VERSION`].
    pub fn new(at: Timestamp, proposal: Proposal) -> Self {
        Self { at, proposal, rules: RULES }
    }
}

/// One command with its sender and its idempotency key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proposal {
    /// With a key the change happens once, however often the proposal is sent.
    #[serde(default)]
    pub key: Option<IdempotencyKey>,
    /// The revision that the proposer had applied. A keyed proposal older than the window is `Expired`.
    pub seen: Revision,
    pub actor: Actor,
    pub command: Command,
}

/// A client's idempotency key, with a digest of the request: the same key with another body is a mistake and refused.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct IdempotencyKey {
    /// 1 to 128 characters.
    pub key: String,
    /// SHA-256 of the request as the client made it, in lower-case hex.
    pub fingerprint: String,
}

/// The person or daemon on whose behalf a change is made.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Actor {
    /// `admin`, `node/3`, `controller/placement` …
    pub name: String,
    /// The project in which names and idempotency keys are looked up.
    pub project: String,
}

impl Actor {
    /// Whether the actor is a node or a controller, not a person.
    pub fn is_daemon(&self) -> bool {
        self.name.contains('/')
    }
}

/// One change. Applied in log order by every replica.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(clippy::large_enum_variant, reason = "a command is built once, and then only borrowed")]
pub enum Command {
    /// The first entry of a cluster.
    InitCluster(InitCluster),
    /// The first command of every process that becomes leader (FENCING.md, rule 4).
    BeginLeadership(BeginLeadership),
    AddNode(AddNode),
    ReportNode(ReportNode),
    SetNodeUp(SetNodeUp),
    SetNodeEnabled(SetNodeEnabled),
    RemoveNode(RemoveNode),
    CreateFlavor(CreateFlavor),
    DeleteFlavor(DeleteFlavor),
    CreateImage(CreateImage),
    ReportImage(ReportImage),
    DeleteImage(DeleteImage),
    CreateVm(CreateVm),
    PlaceVms(PlaceVms),
    NoHost(NoHost),
    SetVmPower(SetVmPower),
    DeleteVm(DeleteVm),
    ReportVms(ReportVms),
    Released(Released),
    UpdateNode(UpdateNode),
    CreateAggregate(CreateAggregate),
    UpdateAggregate(UpdateAggregate),
    DeleteAggregate(DeleteAggregate),
    CreateGroup(CreateGroup),
    UpdateGroup(UpdateGroup),
    DeleteGroup(DeleteGroup),
    SetSchedulerPolicy(SetSchedulerPolicy),
    SetQuota(SetQuota),
    CreateVms(CreateVms),
    FenceNode(FenceNode),
    UnfenceNode(UnfenceNode),
    SetNodeDrain(SetNodeDrain),
    SetNodeMaintenance(SetNodeMaintenance),
    SetClusterPolicy(SetClusterPolicy),
    SettleLeaseTtl(SettleLeaseTtl),
    SetFreeze(SetFreeze),
    EndFreeze(EndFreeze),
    SetVmPolicies(SetVmPolicies),
    VacateVms(VacateVms),
    StopForDrain(StopForDrain),
    RestartVm(RestartVm),
    TaskOverdue(TaskOverdue),
    EvacuateVm(EvacuateVm),
    ResetVmState(ResetVmState),
    PreemptVms(PreemptVms),
    MoveVms(MoveVms),
    SetClock(SetClock),
    CreateProject(CreateProject),
    UpdateProject(UpdateProject),
    DeleteProject(DeleteProject),
    CreateVolume(CreateVolume),
    DeleteVolume(DeleteVolume),
    ShortenLease(ShortenLease),
    RaiseVersion(RaiseVersion),
    CreateNetwork(CreateNetwork),
    DeleteNetwork(DeleteNetwork),
    SetVmPorts(SetVmPorts),
    CreateKeypair(CreateKeypair),
    DeleteKeypair(DeleteKeypair),
    SetAuthority(SetAuthority),
    SetNodeKey(SetNodeKey),
    SetAccessMode(SetAccessMode),
    CreateJoinToken(CreateJoinToken),
    DeleteJoinToken(DeleteJoinToken),
    CreateAccessToken(CreateAccessToken),
    DeleteAccessToken(DeleteAccessToken),
    AdmitNode(AdmitNode),
    RecordVoters(RecordVoters),
    AddMember(AddMember),
    RotateKeys(RotateKeys),
    ReplaceAuthority(ReplaceAuthority),
    AddCell(AddCell),
    SetCellEnabled(SetCellEnabled),
    RemoveCell(RemoveCell),
    CreateCellVms(CreateCellVms),
    ChooseCells(ChooseCells),
    ReportCell(ReportCell),
    RefuseCellVm(RefuseCellVm),
    DeleteCellVm(DeleteCellVm),
    RetryCellVm(RetryCellVm),
    SetTop(SetTop),
    CopyCommon(CopyCommon),
    LendQuota(LendQuota),
    MoveCellVm(MoveCellVm),
    ReportCellMove(ReportCellMove),
    /// As `SetClock`, to a time on which most members' clocks agree: tokens keep their dates.
    SetAgreedClock(SetClock),
    ResizeVm(ResizeVm),
    ResizeCellVm(ResizeCellVm),
    ReportHardware(ReportHardware),
    BeginRestore(BeginRestore),
    CloseRestore(CloseRestore),
    AdvanceOperation(AdvanceOperation),
    CancelOperation(CancelOperation),
    FinishJob(FinishJob),
    CreateLocalVolume(CreateLocalVolume),
    CreateVolumeFromImage(CreateVolumeFromImage),
    ResizeVolume(ResizeVolume),
    DeleteVolumeData(DeleteVolume),
    AttachVolume(AttachVolume),
    DetachVolume(DetachVolume),
    ReportVolume(ReportVolume),
    SetVmPaused(SetVmPaused),
    RenameVm(RenameVm),
    /// As `DeleteVm`, but also for a protected VM. A top uses it for a VM that has moved to another cell or was never built.
    DiscardVm(DeleteVm),
    CreateSnapshot(CreateSnapshot),
    SnapshotCaptured(SnapshotCaptured),
    RestoreSnapshot(RestoreSnapshot),
    DeleteSnapshot(DeleteSnapshot),
    SnapshotRemoved(SnapshotRemoved),
    SetSnapshotSchedule(SetSnapshotSchedule),
    RunSnapshotSchedule(RunSnapshotSchedule),
    CloneVm(CloneVm),
    CreateVmImage(CreateVmImage),
    VmImageStored(VmImageStored),
    RebuildVm(RebuildVm),
    SetVmRescue(SetVmRescue),
    BeginMigration(BeginMigration),
    ReserveMigration(ReserveMigration),
    HandOver(HandOver),
    FailMigration(FailMigration),
    FinishMigration(FinishMigration),
    BeginReboot(BeginReboot),
    ResumeReboot(ResumeReboot),
    CancelReboot(CancelReboot),
    AdvanceReboot(AdvanceReboot),
    ReportReboot(ReportReboot),
    ChangeMirror(ChangeMirror),
    ReportMirror(ReportMirror),
    PlaceCopy(PlaceCopy),
    VerifyCopies(VerifyCopies),
    KeepCopy(KeepCopy),
    CreateAlertTarget(CreateAlertTarget),
    DeleteAlertTarget(DeleteAlertTarget),
    SetAlertPolicy(SetAlertPolicy),
    ChangeAlerts(ChangeAlerts),
    ReportQuorumLoss(ReportQuorumLoss),
    ReportDelivery(ReportDelivery),
    RecordBackup(RecordBackup),
    CreateSecurityGroup(CreateSecurityGroup),
    UpdateSecurityGroup(UpdateSecurityGroup),
    DeleteSecurityGroup(DeleteSecurityGroup),
    UpdateNetwork(UpdateNetwork),
    SetOpenStack(SetOpenStack),
    RevokeSession(RevokeSession),
    CreateCredential(CreateCredential),
    UpdateFlavor(UpdateFlavor),
    QueueImage(QueueImage),
    /// As `CreateImage`, for the queued image with this id. Its name and its properties take precedence.
    FillImage(CreateImage),
    UpdateImage(UpdateImage),
    PutEmptyNetwork(PutEmptyNetwork),
    /// As `CreateNetwork`, for the empty network with this id.
    AddSubnet(CreateNetwork),
    /// As `DeleteNetwork`, but leaves an empty network.
    RemoveSubnet(DeleteNetwork),
    ConfirmVm(ConfirmVm),
    PurgeVm(PurgeVm),
    /// As `DeleteVolumeData`, but without the trash.
    PurgeVolume(DeleteVolume),
    RestoreTrash(RestoreTrash),
    EmptyTrash(EmptyTrash),
    ReportTrash(ReportTrash),
    ReportFiles(ReportFiles),
    AdoptOrphan(AdoptOrphan),
    DeleteOrphan(DeleteOrphan),
    AcceptStorage(AcceptStorage),
    ChangeBackups(Box<BackupChange>),
    ChangeFleet(Box<FleetChange>),
    EjectIso(EjectIso),
    ChangeShutdown(ShutdownChange),
    ChangeRisks(RiskChange),
    ChangeDownload(ChangeDownload),
    ChangeWorkflow(WorkflowChange),
    ChangeTopLink(TopLinkChange),
    ChangeUpgrade(ChangeUpgrade),
    ReportReadiness(ReportReadiness),
    ChangeAdoption(AdoptionChange),
    SetCd(SetCd),
    ReportScreen(ReportScreen),
    ChangePeople(Box<PeopleChange>),
    SetWebName(SetWebName),
    ReserveQuota(ReserveQuota),
    ChangeAuditExport(Box<AuditExportChange>),
    CreateUsbDevice(CreateUsbDevice),
    DeleteUsbDevice(DeleteUsbDevice),
    SetVolumeBackup(SetVolumeBackup),
}

/// Names the cluster and its first node. Refused when the cluster already has a name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InitCluster {
    pub cluster: ClusterId,
    pub name: String,
    pub first_node: AddNode,
}

/// Records that a process has become leader. Its controllers' commands carry the revision of this entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BeginLeadership {
    pub node: NodeId,
    pub term: u64,
    pub incarnation: Incarnation,
}

/// A new flavor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateFlavor {
    pub id: FlavorId,
    pub name: String,
    pub size: Size,
    #[serde(default)]
    pub extra_specs: std::collections::BTreeMap<String, String>,
}

/// Changes the extra specs of a flavor. Existing VMs keep theirs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateFlavor {
    pub id: FlavorId,
    /// A key without a value is removed.
    pub extra_specs: std::collections::BTreeMap<String, Option<String>>,
    pub expected: Option<Revision>,
}

/// Removes a flavor; VMs keep the sizes they were created with.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteFlavor {
    pub id: FlavorId,
    /// The revision the client saw, if it sent one (`If-Match`).
    #[serde(default)]
    pub expected: Option<Revision>,
}

/// Removes an image; refused while a VM uses it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteImage {
    pub id: ImageId,
    #[serde(default)]
    pub expected: Option<Revision>,
}

/// Replaces the scheduler's policy; `None` restores the default policy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetSchedulerPolicy {
    /// Its `revision` is ignored: apply sets it.
    pub policy: Option<crate::records::policy::SchedulerPolicy>,
    #[serde(default)]
    pub expected: Option<Revision>,
}

/// Changes limits of a project; `None` lifts the limit of that class.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetQuota {
    pub project: String,
    pub limits: std::collections::BTreeMap<crate::values::resources::ResourceClass, Option<u64>>,
}
