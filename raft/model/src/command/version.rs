//! The cluster version that each command needs. A leader accepts no command beyond the cluster's version: a binary that
//! knows only that version would stop at an unknown command, and silently skip an unknown field.

use crate::command::{BackupChange, CellVmReport, Command, CreateVm, FleetChange, MoveStep, NewPort};
use crate::records::cell_vm::MovePhase;
use crate::records::network::NetworkKind;
use crate::records::operation::JobResult;
use crate::records::vm::ObservedState;
use crate::values::defaults::is_default;
use crate::values::message::Message;
use crate::values::version::Feature;

impl Command {
    /// The lowest cluster version that knows everything in this command. Each later addition has its own line: a
    /// command, or an arm that checks whether the field is set (`Self::CreateVm(vm) if vm.seed.is_some() => 2`).
    /// `tests/formats/version.rs` fails for a forgotten addition.
    pub fn needs_version(&self) -> u32 {
        if let Self::ChangeFleet(change) = self
            && let Some(feature) = change.feature()
        {
            return feature.version();
        }
        match self {
            Self::ChangeBackups(it) if matches!(**it, BackupChange::Inherit { .. }) => {
                Feature::Successions.version()
            }
            Self::SetCd(_) | Self::ReportScreen(_) => Feature::Screen.version(),
            Self::ReserveQuota(_) => Feature::RestoreQuota.version(),
            Self::RestoreTrash(it) if it.is_reserved => Feature::RestoreQuota.version(),
            Self::ReportCell(report) if report.summary.as_ref().is_some_and(|it| it.interval_s.is_some()) => {
                Feature::LinkInterval.version()
            }
            Self::SetWebName(_) => Feature::WebName.version(),
            _ if self.has_screen_fields() => Feature::Screen.version(),
            Self::ChangePeople(_) => Feature::People.version(),
            Self::CreateCellVms(new) if new.vms.iter().any(|vm| vm.demands.is_confined) => {
                Feature::People.version()
            }
            _ if self.has_people_fields() => Feature::People.version(),
            Self::ReportReadiness(_) => Feature::Readiness.version(),
            _ if self.needs_readiness() => Feature::Readiness.version(),
            Self::ChangeBackups(change) if change.sets_off_site() => Feature::OffSite.version(),
            Self::ChangeDownload(_) => 8,
            Self::RaiseVersion(raise) => raise.to,
            Self::ReportVms(it)
                if it.reports.iter().any(|it| matches!(it.state, ObservedState::StartFailed { .. })) =>
            {
                Feature::Retries.version()
            }
            Self::BeginRestore(it) if it.request.avoids_nodes() => Feature::RestoreReaders.version(),
            Self::CreateVm(vm) if vm.guest.restore.as_ref().is_some_and(|it| it.avoids_nodes()) => {
                Feature::RestoreReaders.version()
            }
            Self::ChangeBackups(it) if it.is_restore_by_operator() => Feature::OperatorRestores.version(),
            Self::VacateVms(it) if it.to.is_some() => Feature::FitNodes.version(),
            Self::ChangeAdoption(_) => Feature::Adoptions.version(),
            Self::CreateCellVms(new) if new.vms.iter().any(|vm| vm.is_name_per_cell) => {
                Feature::NamesPerCell.version()
            }
            Self::ChangeBackups(change) if change.needs_full_stores() => Feature::FullStores.version(),
            Self::ChangeWorkflow(_) => 8,
            Self::ChangeFleet(it) if matches!(&**it, FleetChange::Site { change, .. } if change.needs_ids()) => {
                8
            }
            Self::MoveVms(moves) if !moves.later.is_empty() => 8,
            Self::ChangeTopLink(_) => 8,
            Self::ChangeRisks(_) => 8,
            Self::ChangeUpgrade(_) => 8,
            Self::ReportNode(node) if node.report.profile.is_some() => 8,
            Self::ReportCell(report) if report.summary.as_ref().is_some_and(|it| it.hosts.is_some()) => 8,
            Self::ChangeFleet(change) if change.needs_wanted_version() => 8,
            Self::ChangeFleet(change) if change.is_takeover() => 8,
            Self::AdvanceOperation(advance) if !advance.losses.is_empty() => 8,
            Self::BeginRestore(restore) if restore.request.needs_version_8() => 8,
            Self::CreateVm(vm) if vm.needs_version_8() => 8,
            Self::CreateVms(vms) if vms.items.iter().any(CreateVm::needs_version_8) => 8,
            Self::ReportFiles(report) if report.files.needs_version_8() => 8,
            Self::RestoreTrash(restore) if restore.kernel.or(restore.initramfs).is_some() => 8,
            Self::AdoptOrphan(adopt) if adopt.vm.as_ref().is_some_and(|vm| vm.needs_version_8()) => 8,
            Self::ChangeBackups(change) if change.needs_version_8() => 8,
            Self::ReportCell(report) if report.summary.as_ref().is_some_and(|it| it.problems.is_some()) => 8,
            Self::PurgeVm(_) | Self::PurgeVolume(_) | Self::RestoreTrash(_) | Self::EmptyTrash(_) => 7,
            Self::ReportTrash(_) | Self::ReportFiles(_) => 7,
            Self::ChangeBackups(_) | Self::ChangeFleet(_) => 7,
            Self::EjectIso(_) | Self::ChangeShutdown(_) => 7,
            Self::CreateVm(vm) if vm.guest.needs_version_7() => 7,
            Self::CreateVms(vms) if vms.items.iter().any(|vm| vm.guest.needs_version_7()) => 7,
            Self::BeginRestore(restore) if restore.request.unattended.is_some() => 7,
            Self::ReportCell(report) if report.summary.as_ref().is_some_and(|it| it.backups.is_some()) => 7,
            Self::AdoptOrphan(_) | Self::DeleteOrphan(_) | Self::AcceptStorage(_) => 7,
            Self::SetClusterPolicy(policy) if policy.fixed_addresses.is_some() => {
                crate::values::version::Feature::NewAddresses.version()
            }
            Self::SetClusterPolicy(policy) if policy.trash_ms.is_some() => 7,
            Self::FinishJob(job) if matches!(job.result, JobResult::NoSpace { .. }) => 7,
            Self::ChangeAlerts(changes) => changes.version(),
            Self::CreateSecurityGroup(group) if group.rules.iter().any(|rule| rule.spelling.is_some()) => {
                crate::records::security_group::SPELLING_SINCE
            }
            Self::UpdateSecurityGroup(change) if change.add.iter().any(|rule| rule.spelling.is_some()) => {
                crate::records::security_group::SPELLING_SINCE
            }
            Self::CreateNetwork(network) if matches!(&network.kind, NetworkKind::Bridge(bridge) if bridge.unmanaged_only) => {
                6
            }
            Self::SetAgreedClock(_) => 6,
            Self::CreateAlertTarget(_) | Self::DeleteAlertTarget(_) | Self::SetAlertPolicy(_) => 6,
            Self::ReportQuorumLoss(_) | Self::ReportDelivery(_) => 6,
            Self::RecordBackup(_) => 6,
            Self::CreateSecurityGroup(_) | Self::UpdateSecurityGroup(_) | Self::DeleteSecurityGroup(_) => 6,
            Self::UpdateNetwork(change) if change.lan.is_some() => Feature::LanChanges.version(),
            Self::UpdateNetwork(_) => 6,
            Self::SetOpenStack(_)
            | Self::RevokeSession(_)
            | Self::CreateCredential(_)
            | Self::ConfirmVm(_) => 6,
            Self::UpdateFlavor(_) | Self::QueueImage(_) | Self::FillImage(_) | Self::UpdateImage(_) => 6,
            Self::PutEmptyNetwork(_) | Self::AddSubnet(_) | Self::RemoveSubnet(_) => 6,
            Self::CreateNetwork(network) if !is_default(&network.settings) => 6,
            Self::SetVmPorts(change) if change.is_live || has_options(&change.ports) => 6,
            Self::CreateVm(vm) if has_options(&vm.guest.ports) => 6,
            Self::CreateVms(vms) if vms.items.iter().any(|vm| has_options(&vm.guest.ports)) => 6,
            Self::BeginMigration(_)
            | Self::ReserveMigration(_)
            | Self::HandOver(_)
            | Self::FailMigration(_)
            | Self::FinishMigration(_) => 6,
            Self::SetClusterPolicy(policy)
                if policy.migrations_per_node.is_some() || policy.migration_rate_bytes_per_s.is_some() =>
            {
                6
            }
            Self::ChangeMirror(_) | Self::ReportMirror(_) | Self::PlaceCopy(_) => 6,
            Self::VerifyCopies(_) | Self::KeepCopy(_) => 6,
            Self::CreateVm(vm) if vm.policies.is_replicated => 6,
            Self::CreateVms(vms) if vms.items.iter().any(|vm| vm.policies.is_replicated) => 6,
            Self::SetVmPolicies(change) if change.is_replicated.is_some() => 6,
            Self::SetClusterPolicy(policy) if policy.replication.is_some() => 6,
            Self::ReportNode(node) if node.report.replication.is_some() => 6,
            Self::CreateVolumeFromImage(_) => 6,
            Self::CreateLocalVolume(_) | Self::ResizeVolume(_) | Self::DeleteVolumeData(_) => 6,
            Self::AttachVolume(_) | Self::DetachVolume(_) | Self::ReportVolume(_) => 6,
            _ if self.has_coded_message() => 6,
            Self::ReportCell(report) if report.vms.iter().any(CellVmReport::has_details) => 6,
            Self::ReportCellMove(report) if report.step.needs_version_6() => 6,
            Self::SetVmPaused(_) | Self::RenameVm(_) | Self::DiscardVm(_) => 6,
            Self::SetVmPolicies(change) if change.metadata.is_some() => 6,
            Self::CreateVm(vm) if !vm.guest.metadata.is_empty() => 6,
            Self::CreateVms(vms) if vms.items.iter().any(|vm| !vm.guest.metadata.is_empty()) => 6,
            Self::CreateCellVms(new) if new.vms.iter().any(|vm| !vm.metadata.is_empty()) => 6,
            Self::ResizeVm(_) | Self::ResizeCellVm(_) | Self::ReportHardware(_) => 6,
            Self::CreateSnapshot(_)
            | Self::SnapshotCaptured(_)
            | Self::RestoreSnapshot(_)
            | Self::DeleteSnapshot(_)
            | Self::SnapshotRemoved(_)
            | Self::SetSnapshotSchedule(_)
            | Self::RunSnapshotSchedule(_) => 6,
            Self::ReportNode(node) if node.report.migration.is_some() => 6,
            Self::SetNodeDrain(node) if node.drain.is_some_and(|drain| drain.migration.is_some()) => 6,
            Self::SetNodeMaintenance(node) if node.drain.is_some_and(|drain| drain.migration.is_some()) => 6,
            Self::MoveVms(moves) if moves.migration.is_some() => 6,
            Self::CloneVm(_) | Self::CreateVmImage(_) | Self::VmImageStored(_) => 6,
            Self::RebuildVm(_) | Self::SetVmRescue(_) => 6,
            Self::BeginRestore(_) | Self::CloseRestore(_) => 6,
            Self::BeginReboot(_) | Self::ResumeReboot(_) | Self::CancelReboot(_) => 6,
            Self::AdvanceReboot(_) | Self::ReportReboot(_) => 6,
            Self::AdvanceOperation(_) | Self::CancelOperation(_) | Self::FinishJob(_) => 6,
            Self::CreateVm(vm) if vm.guest.restore.is_some() => 6,
            Self::CreateVms(vms) if vms.items.iter().any(|vm| vm.guest.restore.is_some()) => 6,
            Self::AddCell(_)
            | Self::SetCellEnabled(_)
            | Self::RemoveCell(_)
            | Self::CreateCellVms(_)
            | Self::ChooseCells(_)
            | Self::ReportCell(_)
            | Self::RefuseCellVm(_)
            | Self::DeleteCellVm(_)
            | Self::RetryCellVm(_)
            | Self::SetTop(_)
            | Self::CopyCommon(_)
            | Self::LendQuota(_)
            | Self::MoveCellVm(_)
            | Self::ReportCellMove(_) => 5,
            Self::CreateVm(vm) if vm.from_top => 5,
            Self::CreateJoinToken(token) if token.for_cells => 5,
            Self::RecordVoters(_) | Self::AddMember(_) | Self::RotateKeys(_) | Self::ReplaceAuthority(_) => 4,
            Self::CreateJoinToken(token) if token.replaces.is_some() => 4,
            Self::SetAuthority(_)
            | Self::SetNodeKey(_)
            | Self::SetAccessMode(_)
            | Self::CreateJoinToken(_)
            | Self::DeleteJoinToken(_)
            | Self::CreateAccessToken(_)
            | Self::DeleteAccessToken(_)
            | Self::AdmitNode(_) => 3,
            Self::CreateNetwork(_)
            | Self::DeleteNetwork(_)
            | Self::SetVmPorts(_)
            | Self::CreateKeypair(_)
            | Self::DeleteKeypair(_) => 2,
            Self::CreateImage(image) if image.disk.is_some() => 2,
            Self::CreateVm(vm) if vm.guest.off => 4,
            Self::CreateVms(vms) if vms.items.iter().any(|vm| vm.guest.off) => 4,
            Self::CreateVm(vm) if vm.says_more_than_version_1() => 2,
            Self::CreateVms(vms) if vms.items.iter().any(CreateVm::says_more_than_version_1) => 2,
            Self::InitCluster(_)
            | Self::BeginLeadership(_)
            | Self::AddNode(_)
            | Self::ReportNode(_)
            | Self::SetNodeUp(_)
            | Self::SetNodeEnabled(_)
            | Self::RemoveNode(_)
            | Self::CreateFlavor(_)
            | Self::DeleteFlavor(_)
            | Self::CreateImage(_)
            | Self::ReportImage(_)
            | Self::DeleteImage(_)
            | Self::CreateVm(_)
            | Self::PlaceVms(_)
            | Self::NoHost(_)
            | Self::SetVmPower(_)
            | Self::DeleteVm(_)
            | Self::ReportVms(_)
            | Self::Released(_)
            | Self::UpdateNode(_)
            | Self::CreateAggregate(_)
            | Self::UpdateAggregate(_)
            | Self::DeleteAggregate(_)
            | Self::CreateGroup(_)
            | Self::UpdateGroup(_)
            | Self::DeleteGroup(_)
            | Self::SetSchedulerPolicy(_)
            | Self::SetQuota(_)
            | Self::CreateVms(_)
            | Self::FenceNode(_)
            | Self::UnfenceNode(_)
            | Self::SetNodeDrain(_)
            | Self::SetNodeMaintenance(_)
            | Self::SetClusterPolicy(_)
            | Self::SettleLeaseTtl(_)
            | Self::SetFreeze(_)
            | Self::EndFreeze(_)
            | Self::SetVmPolicies(_)
            | Self::VacateVms(_)
            | Self::StopForDrain(_)
            | Self::RestartVm(_)
            | Self::TaskOverdue(_)
            | Self::EvacuateVm(_)
            | Self::ResetVmState(_)
            | Self::PreemptVms(_)
            | Self::MoveVms(_)
            | Self::SetClock(_)
            | Self::CreateProject(_)
            | Self::UpdateProject(_)
            | Self::DeleteProject(_)
            | Self::CreateVolume(_)
            | Self::DeleteVolume(_)
            | Self::ShortenLease(_) => 1,
        }
    }

    /// Whether the command carries a code where binaries before version 6 expect a text.
    fn has_coded_message(&self) -> bool {
        match self {
            Self::NoHost(c) => c.refusals.iter().any(|refusal| refusal.message.is_coded()),
            Self::VacateVms(c) => c.reason.is_coded(),
            Self::ReportNode(c) => c.report.orphans.values().any(Message::is_coded),
            Self::ChooseCells(c) => c.refused.iter().any(|refused| refused.message.is_coded()),
            Self::RefuseCellVm(c) => c.message.is_coded(),
            Self::ReportCellMove(c) => {
                matches!(&c.step, MoveStep::Phase(MovePhase::Abandoning { message }) if message.is_coded())
            }
            _ => false,
        }
    }
}

fn has_options(ports: &[NewPort]) -> bool {
    ports.iter().any(|port| port.options.is_some())
}

impl MoveStep {
    fn needs_version_6(&self) -> bool {
        match self {
            Self::Phase(_) => false,
            Self::Moved(report) => report.has_details(),
            Self::Prepared { .. } => true,
        }
    }
}

impl CreateVm {
    fn says_more_than_version_1(&self) -> bool {
        self.size.is_some() || !self.guest.is_default()
    }
}
