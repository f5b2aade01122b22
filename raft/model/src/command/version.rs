//! The cluster version that each command needs. A leader accepts no command beyond the cluster's version: a binary that
//! knows only that version would stop at an unknown command, and silently skip an unknown field.

mod fields;

use crate::command::Command;
use crate::values::version::Feature;

impl Command {
    /// The highest version among the features of this command and of the fields that it sets.
    /// `tests/formats/version.rs` fails for a forgotten field.
    pub fn needs_version(&self) -> u32 {
        match self {
            Self::RaiseVersion(raise) => raise.to,
            _ => fields::version(self).max(self.feature().map_or(1, Feature::version)),
        }
    }

    /// The feature that introduced the command, unless the first release had it.
    fn feature(&self) -> Option<Feature> {
        Some(match self {
            Self::CreateNetwork(_) | Self::DeleteNetwork(_) | Self::SetVmPorts(_) => Feature::Networks,
            Self::CreateKeypair(_) | Self::DeleteKeypair(_) => Feature::KeyPairs,
            Self::SetAuthority(_)
            | Self::SetNodeKey(_)
            | Self::SetAccessMode(_)
            | Self::CreateJoinToken(_)
            | Self::DeleteJoinToken(_)
            | Self::CreateAccessToken(_)
            | Self::DeleteAccessToken(_)
            | Self::AdmitNode(_) => Feature::AccessControl,
            Self::RecordVoters(_) | Self::AddMember(_) => Feature::Voters,
            Self::RotateKeys(_) | Self::ReplaceAuthority(_) => Feature::KeyRotation,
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
            | Self::ReportCellMove(_) => Feature::Cells,
            Self::SetAgreedClock(_) => Feature::AgreedClock,
            Self::CreateAlertTarget(_)
            | Self::DeleteAlertTarget(_)
            | Self::SetAlertPolicy(_)
            | Self::ReportQuorumLoss(_)
            | Self::ReportDelivery(_)
            | Self::RecordBackup(_)
            | Self::ChangeAlerts(_) => Feature::Alerts,
            Self::CreateSecurityGroup(_) | Self::UpdateSecurityGroup(_) | Self::DeleteSecurityGroup(_) => {
                Feature::SecurityGroups
            }
            Self::UpdateNetwork(_)
            | Self::PutEmptyNetwork(_)
            | Self::AddSubnet(_)
            | Self::RemoveSubnet(_) => Feature::NetworkSettings,
            Self::SetOpenStack(_)
            | Self::RevokeSession(_)
            | Self::CreateCredential(_)
            | Self::ConfirmVm(_) => Feature::OpenStack,
            Self::UpdateFlavor(_)
            | Self::QueueImage(_)
            | Self::FillImage(_)
            | Self::UpdateImage(_)
            | Self::SetVmPaused(_)
            | Self::RenameVm(_)
            | Self::DiscardVm(_) => Feature::Changes,
            Self::BeginMigration(_)
            | Self::ReserveMigration(_)
            | Self::HandOver(_)
            | Self::FailMigration(_)
            | Self::FinishMigration(_) => Feature::Migrations,
            Self::ChangeMirror(_)
            | Self::ReportMirror(_)
            | Self::PlaceCopy(_)
            | Self::VerifyCopies(_)
            | Self::KeepCopy(_) => Feature::TwoCopies,
            Self::CreateVolumeFromImage(_)
            | Self::CreateLocalVolume(_)
            | Self::ResizeVolume(_)
            | Self::DeleteVolumeData(_)
            | Self::AttachVolume(_)
            | Self::DetachVolume(_)
            | Self::ReportVolume(_) => Feature::LocalVolumes,
            Self::SetVolumeBackup(_) => Feature::ChosenDisks,
            Self::ResizeVm(_) | Self::ResizeCellVm(_) | Self::ReportHardware(_) => Feature::Resizing,
            Self::CreateSnapshot(_)
            | Self::SnapshotCaptured(_)
            | Self::RestoreSnapshot(_)
            | Self::DeleteSnapshot(_)
            | Self::SnapshotRemoved(_)
            | Self::SetSnapshotSchedule(_)
            | Self::RunSnapshotSchedule(_) => Feature::Snapshots,
            Self::CloneVm(_)
            | Self::CreateVmImage(_)
            | Self::VmImageStored(_)
            | Self::RebuildVm(_)
            | Self::SetVmRescue(_)
            | Self::AdvanceOperation(_)
            | Self::CancelOperation(_)
            | Self::FinishJob(_) => Feature::Jobs,
            Self::BeginRestore(_) | Self::CloseRestore(_) => Feature::Restores,
            Self::BeginReboot(_)
            | Self::ResumeReboot(_)
            | Self::CancelReboot(_)
            | Self::AdvanceReboot(_)
            | Self::ReportReboot(_) => Feature::RollingReboots,
            Self::PurgeVm(_)
            | Self::PurgeVolume(_)
            | Self::RestoreTrash(_)
            | Self::EmptyTrash(_)
            | Self::ReportTrash(_)
            | Self::ReportFiles(_)
            | Self::AdoptOrphan(_)
            | Self::DeleteOrphan(_)
            | Self::AcceptStorage(_) => Feature::Trash,
            Self::ChangeBackups(_) => Feature::Repositories,
            Self::ChangeFleet(_) => Feature::SiteFiles,
            Self::EjectIso(_) => Feature::Installers,
            Self::ChangeShutdown(_) => Feature::Shutdowns,
            Self::ChangeDownload(_) => Feature::Downloads,
            Self::ChangeWorkflow(_) => Feature::Workflows,
            Self::ChangeTopLink(_) => Feature::TopLink,
            Self::ChangeRisks(_) => Feature::Risks,
            Self::ChangeUpgrade(_) => Feature::ReleaseArchives,
            Self::SetCd(_) | Self::ReportScreen(_) => Feature::Screen,
            Self::ReserveQuota(_) => Feature::RestoreQuota,
            Self::SetWebName(_) => Feature::WebName,
            Self::ChangeAuditExport(_) => Feature::AuditExport,
            Self::ChangePeople(_) => Feature::People,
            Self::ReportReadiness(_) => Feature::Readiness,
            Self::ChangeAdoption(_) => Feature::Adoptions,
            Self::CreateUsbDevice(_) | Self::DeleteUsbDevice(_) => Feature::Usb,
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
            | Self::ShortenLease(_)
            | Self::RaiseVersion(_) => return None,
        })
    }
}
