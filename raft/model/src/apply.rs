//! Performs one entry on the state: dispatch here, a handler per resource beside it.
//!
//! A handler checks everything first and changes the state only after the last check, so a refusal has
//! changed nothing but the revision. Broken invariants are corruption and panic; the shell ends the
//! process.

mod access;
mod admission;
mod adoption;
mod aggregate;
mod alert;
mod alert_target;
mod attachment;
mod audit_export;
mod availability;
mod backup;
mod cell;
mod cell_adoption;
mod cell_move;
mod cell_tokens;
mod cell_vm;
mod clock;
mod clone;
mod cluster;
mod cluster_policy;
mod common;
mod context;
mod described;
mod disk_snapshot;
mod download;
mod drain;
mod empty_network;
mod fence;
mod flavor;
mod fleet;
mod generation;
mod group;
mod guest;
mod hardware;
mod hold;
mod host_update;
mod image;
mod image_changes;
mod inventory;
mod iso;
mod job;
mod local_volume;
mod member;
mod migration;
mod mirror;
mod moving;
mod network;
mod network_defaults;
mod network_settings;
mod node;
mod node_files;
mod openstack;
mod operation;
mod orphan;
mod people;
mod placement;
mod policy;
mod port;
mod port_options;
mod preemption;
mod project;
mod readiness;
mod reboot_turn;
mod rebuild;
mod recovery;
mod release;
mod report;
mod rescue;
mod resize;
mod restore;
mod restore_completion;
mod restored_volumes;
mod retry;
mod risk;
mod rolling_reboot;
mod scheduling;
mod screen;
mod security_group;
mod shutdown;
mod sign_in;
mod snapshot_restore;
mod snapshot_schedule;
mod storage;
mod token_owners;
mod top_link;
mod trash;
mod trash_intake;
mod trash_restore;
mod upgrade;
mod usb;
mod vm;
mod vm_actions;
mod vm_image;
mod volume;
mod volume_backup;
mod web_name;
mod withdrawals;
mod workflow;

pub use self::availability::{Available, PortSetting};
use self::common::Tables;
use self::context::Cx;
pub use self::generation::{begin_generation, restore};
pub use self::upgrade::check_upgrade_options;
pub use self::vm_actions::changed_metadata;
use crate::command::{Command, Entry, IdempotencyKey, Proposal, RaiseVersion};
use crate::state::event::Event;
use crate::state::replicated::State;
use crate::state::window::Verdict;
use crate::values::id::{Revision, Timestamp};
use crate::values::reply::{Done, Outcome, Reason, Reply};
use crate::values::shared::Shared;
use crate::values::version::Feature;
use crate::values::{codes, limits};

/// The reply to one applied entry, and the events that it made.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Applied {
    pub reply: Reply,
    pub events: Vec<Shared<Event>>,
}

/// Applies one entry: the only way the state ever changes.
pub fn apply(state: &mut State, entry: &Entry) -> Applied {
    let proposal = &entry.proposal;
    let revision = state.revision.next();
    state.revision = revision;
    state.window.evict(revision);
    if let Verdict::Answered(reply) = state.window.check(proposal, revision) {
        return Applied { reply, events: Vec::new() };
    }
    if let Err(reason) = check_key(proposal.key.as_ref()) {
        return Applied { reply: Reply::Rejected(reason.stored(entry.rules)), events: Vec::new() };
    }
    let at = entry.at;
    let (actor, seen) = (&proposal.actor, proposal.seen);
    let rules = entry.rules;
    let common = Tables::of(state);
    let vms_before = workflow::watched_vms(state);
    let images_before = withdrawals::watched_images(state);
    let mut cx = Cx { state, at, actor, seen, revision, rules, events: Vec::new() };
    let result = cx.dispatch(&proposal.command);
    if let Ok(outcome) = &result {
        cx.follow_workflows(&proposal.command, outcome, vms_before.as_ref());
        cx.track_sharing(images_before.as_ref());
    }
    let events: Vec<_> = cx.events.into_iter().map(Shared::new).collect();
    if common.is_some_and(|before| !before.are_those_of(state)) {
        state.cells.common_changed = revision;
    }
    // A snapshot omits the revision while there are no cells, so a replica that kept it would differ from one that restored.
    if Feature::CellVmDetails.is_in_rules(rules) && state.cells.is_empty() {
        state.cells.common_changed = Revision::default();
    }
    for event in &events {
        state.events.push(event.clone());
    }
    let reply = match result {
        Ok(outcome) => {
            let reply = Reply::Done(Done { revision, outcome: outcome.stored(rules) });
            state.window.record(proposal, revision, &reply);
            reply
        }
        Err(reason @ Reason::Unadmitted { .. }) => Reply::Rejected(reason),
        Err(reason) => {
            let reply = Reply::Rejected(reason.stored(rules));
            state.window.record(proposal, revision, &reply);
            reply
        }
    };
    Applied { reply, events }
}

/// The reply that `proposal` would get now. Changes `state`, which must be a copy, as the log would. The cluster's
/// version is raised first if the command needs it, as the leader does when it proposes.
pub fn apply_hypothetically(state: &mut State, at: Timestamp, proposal: Proposal) -> Reply {
    let to = proposal.command.needs_version();
    if to > state.version() {
        let command = Command::RaiseVersion(RaiseVersion { to });
        apply(state, &Entry::accepted(state, at, Proposal { key: None, command, ..proposal.clone() }));
    }
    apply(state, &Entry::accepted(state, at, proposal)).reply
}

fn check_key(key: Option<&IdempotencyKey>) -> Result<(), Reason> {
    let Some(IdempotencyKey { key, fingerprint }) = key else { return Ok(()) };
    if key.is_empty() || key.len() > limits::KEY_MAX || fingerprint.len() > limits::KEY_MAX {
        return Err(Reason::Invalid {
            field: "Idempotency-Key".to_owned(),
            message: codes::idempotency_key_length(&limits::KEY_MAX),
        });
    }
    Ok(())
}

impl Cx<'_> {
    fn dispatch(&mut self, command: &Command) -> Result<Outcome, Reason> {
        match command {
            Command::InitCluster(c) => self.init_cluster(c),
            Command::BeginLeadership(c) => self.begin_leadership(c),
            Command::AddNode(c) => self.add_node(c),
            Command::ReportNode(c) => self.report_node(c),
            Command::SetNodeUp(c) => self.set_node_up(c),
            Command::SetNodeEnabled(c) => self.set_node_enabled(c),
            Command::RemoveNode(c) => self.remove_node(c),
            Command::CreateFlavor(c) => self.create_flavor(c),
            Command::DeleteFlavor(c) => self.delete_flavor(c),
            Command::CreateImage(c) => self.create_image(c),
            Command::ReportImage(c) => self.report_image(c),
            Command::DeleteImage(c) => self.delete_image(c),
            Command::CreateVm(c) => self.create_vm(c),
            Command::PlaceVms(c) => self.place_vms(c),
            Command::NoHost(c) => self.no_host(c),
            Command::SetVmPower(c) => self.set_vm_power(c),
            Command::DeleteVm(c) => self.delete_vm(c),
            Command::DiscardVm(c) => self.discard_vm(c),
            Command::SetVmPaused(c) => self.set_vm_paused(c),
            Command::RenameVm(c) => self.rename_vm(c),
            Command::ReportVms(c) => self.report_vms(c),
            Command::Released(c) => self.released(c),
            Command::UpdateNode(c) => self.update_node(c),
            Command::CreateAggregate(c) => self.create_aggregate(c),
            Command::UpdateAggregate(c) => self.update_aggregate(c),
            Command::DeleteAggregate(c) => self.delete_aggregate(c),
            Command::CreateGroup(c) => self.create_group(c),
            Command::UpdateGroup(c) => self.update_group(c),
            Command::DeleteGroup(c) => self.delete_group(c),
            Command::SetSchedulerPolicy(c) => self.set_scheduler_policy(c),
            Command::SetQuota(c) => self.set_quota(c),
            Command::CreateVms(c) => self.create_vms(c),
            Command::FenceNode(c) => self.fence_node(c),
            Command::UnfenceNode(c) => self.unfence_node(c),
            Command::SetNodeDrain(c) => self.set_node_drain(c),
            Command::SetNodeMaintenance(c) => self.set_node_maintenance(c),
            Command::SetClusterPolicy(c) => self.set_cluster_policy(c),
            Command::SettleLeaseTtl(c) => self.settle_lease_ttl(c),
            Command::SetFreeze(c) => self.set_freeze(c),
            Command::EndFreeze(c) => self.end_freeze(c),
            Command::SetVmPolicies(c) => self.set_vm_policies(c),
            Command::VacateVms(c) => self.vacate_vms(c),
            Command::StopForDrain(c) => self.stop_for_drain(c),
            Command::RestartVm(c) => self.restart_vm(c),
            Command::TaskOverdue(c) => self.task_overdue(c),
            Command::EvacuateVm(c) => self.evacuate_vm(c),
            Command::ResetVmState(c) => self.reset_vm_state(c),
            Command::PreemptVms(c) => self.preempt_vms(c),
            Command::MoveVms(c) => self.move_vms(c),
            Command::SetClock(c) => self.set_clock(c, false),
            Command::SetAgreedClock(c) => self.set_clock(c, true),
            Command::CreateProject(c) => self.create_project(c),
            Command::UpdateProject(c) => self.update_project(c),
            Command::DeleteProject(c) => self.delete_project(c),
            Command::CreateVolume(c) => self.create_volume(c),
            Command::DeleteVolume(c) => self.delete_volume(c),
            Command::CreateLocalVolume(c) => self.create_local_volume(c),
            Command::CreateVolumeFromImage(c) => self.create_volume_from_image(c),
            Command::ResizeVolume(c) => self.resize_volume(c),
            Command::SetVolumeBackup(c) => self.set_volume_backup(c),
            Command::DeleteVolumeData(c) => self.delete_volume_data(c),
            Command::AttachVolume(c) => self.attach_volume(c),
            Command::DetachVolume(c) => self.detach_volume(c),
            Command::ReportVolume(c) => self.report_volume(c),
            Command::ShortenLease(c) => self.shorten_lease(c),
            Command::RaiseVersion(c) => self.raise_version(c),
            Command::CreateNetwork(c) => self.create_network(c),
            Command::DeleteNetwork(c) => self.delete_network(c),
            Command::SetVmPorts(c) => self.set_vm_ports(c),
            Command::CreateKeypair(c) => self.create_keypair(c),
            Command::DeleteKeypair(c) => self.delete_keypair(c),
            Command::SetAuthority(c) => self.set_authority(c),
            Command::SetNodeKey(c) => self.set_node_key(c),
            Command::SetAccessMode(c) => self.set_access_mode(c),
            Command::CreateJoinToken(c) => self.create_join_token(c),
            Command::DeleteJoinToken(c) => self.delete_join_token(c),
            Command::CreateAccessToken(c) => self.create_access_token(c),
            Command::DeleteAccessToken(c) => self.delete_access_token(c),
            Command::AdmitNode(c) => self.admit_by_token(c).map(Outcome::Node),
            Command::RecordVoters(c) => self.record_voters(c),
            Command::AddMember(c) => self.add_member(c),
            Command::RotateKeys(_) => self.rotate_keys(),
            Command::ReplaceAuthority(c) => self.replace_authority(c),
            Command::AddCell(c) => self.add_cell(c),
            Command::SetCellEnabled(c) => self.set_cell_enabled(c),
            Command::RemoveCell(c) => self.remove_cell(c),
            Command::CreateCellVms(c) => self.create_cell_vms(c),
            Command::ChooseCells(c) => self.choose_cells(c),
            Command::ReportCell(c) => self.report_cell(c),
            Command::RefuseCellVm(c) => self.refuse_cell_vm(c),
            Command::DeleteCellVm(c) => self.delete_cell_vm(c),
            Command::RetryCellVm(c) => self.retry_cell_vm(c),
            Command::SetTop(c) => self.set_top(c),
            Command::CopyCommon(c) => self.copy_common(c),
            Command::LendQuota(c) => self.lend_quota(c),
            Command::MoveCellVm(c) => self.move_cell_vm(c),
            Command::ReportCellMove(c) => self.report_cell_move(c),
            Command::ResizeVm(c) => self.resize_vm(c),
            Command::ResizeCellVm(c) => self.resize_cell_vm(c),
            Command::ReportHardware(c) => self.report_hardware(c),
            Command::BeginRestore(c) => self.begin_restore_in_place(c),
            Command::CloseRestore(c) => self.close_restore(c),
            Command::AdvanceOperation(c) => self.advance_operation(c),
            Command::CancelOperation(c) => self.cancel_operation(c),
            Command::FinishJob(c) => self.finish_job(c),
            Command::BeginMigration(c) => self.begin_migration(c),
            Command::ReserveMigration(c) => self.reserve_migration(c),
            Command::HandOver(c) => self.hand_over(c),
            Command::FailMigration(c) => self.fail_migration(c),
            Command::FinishMigration(c) => self.finish_migration(c),
            Command::BeginReboot(c) => self.begin_reboot(c),
            Command::ResumeReboot(c) => self.resume_reboot(c),
            Command::CancelReboot(c) => self.cancel_reboot(c),
            Command::AdvanceReboot(c) => self.advance_reboot(c),
            Command::ReportReboot(c) => self.report_reboot(c),
            Command::ChangeMirror(c) => self.change_mirror(c),
            Command::ReportMirror(c) => self.report_mirror(c),
            Command::PlaceCopy(c) => self.place_copy(c),
            Command::VerifyCopies(c) => self.verify_copies(c),
            Command::KeepCopy(c) => self.keep_copy(c),
            Command::CloneVm(c) => self.clone_vm(c),
            Command::CreateVmImage(c) => self.create_vm_image(c),
            Command::VmImageStored(c) => self.vm_image_stored(c),
            Command::RebuildVm(c) => self.rebuild_vm(c),
            Command::SetVmRescue(c) => self.set_vm_rescue(c),
            Command::CreateSnapshot(c) => self.create_snapshot(c),
            Command::SnapshotCaptured(c) => self.snapshot_captured(c),
            Command::RestoreSnapshot(c) => self.restore_snapshot(c),
            Command::DeleteSnapshot(c) => self.delete_snapshot(c),
            Command::SnapshotRemoved(c) => self.snapshot_removed(c),
            Command::SetSnapshotSchedule(c) => self.set_snapshot_schedule(c),
            Command::RunSnapshotSchedule(c) => self.run_snapshot_schedule(c),
            Command::CreateAlertTarget(c) => self.create_alert_target(c),
            Command::DeleteAlertTarget(c) => self.delete_alert_target(c),
            Command::SetAlertPolicy(c) => self.set_alert_policy(c),
            Command::ChangeAlerts(c) => self.change_alerts(c),
            Command::ReportQuorumLoss(c) => self.report_quorum_loss(c),
            Command::ReportDelivery(c) => self.report_delivery(c),
            Command::RecordBackup(c) => self.record_backup(c),
            Command::CreateSecurityGroup(c) => self.create_security_group(c),
            Command::UpdateSecurityGroup(c) => self.update_security_group(c),
            Command::DeleteSecurityGroup(c) => self.delete_security_group(c),
            Command::UpdateNetwork(c) => self.update_network(c),
            Command::SetOpenStack(c) => self.set_openstack(c),
            Command::ReserveQuota(c) => self.reserve_quota(c),
            Command::ChangeAuditExport(c) => self.change_audit_export(c),
            Command::SetWebName(c) => self.set_web_name(c),
            Command::RevokeSession(c) => self.revoke_session(c),
            Command::CreateCredential(c) => self.create_credential(c),
            Command::UpdateFlavor(c) => self.update_flavor(c),
            Command::QueueImage(c) => self.queue_image(c),
            Command::FillImage(c) => self.fill_image(c),
            Command::UpdateImage(c) => self.update_image(c),
            Command::PutEmptyNetwork(c) => self.put_empty_network(c),
            Command::AddSubnet(c) => self.add_subnet(c),
            Command::RemoveSubnet(c) => self.remove_subnet(c),
            Command::ConfirmVm(c) => self.confirm_vm(c),
            Command::PurgeVm(c) => self.purge_vm(c),
            Command::PurgeVolume(c) => self.purge_volume(c),
            Command::RestoreTrash(c) => self.restore_trash(c),
            Command::EmptyTrash(c) => self.empty_trash(c),
            Command::ReportTrash(c) => self.report_trash(c),
            Command::ReportFiles(c) => self.report_files(c),
            Command::AdoptOrphan(c) => self.adopt_orphan(c),
            Command::DeleteOrphan(c) => self.delete_orphan(c),
            Command::AcceptStorage(c) => self.accept_storage(c),
            Command::ChangeBackups(c) => self.change_backups(c),
            Command::ChangeFleet(c) => self.change_fleet(c),
            Command::EjectIso(c) => self.eject_iso(c),
            Command::ChangeShutdown(c) => self.change_shutdown(c),
            Command::ChangeDownload(c) => self.change_download(c),
            Command::ChangeTopLink(c) => self.change_top_link(c),
            Command::ChangeUpgrade(c) => self.change_upgrade(c),
            Command::ReportReadiness(c) => self.report_readiness(c),
            Command::CreateUsbDevice(c) => self.create_usb_device(c),
            Command::DeleteUsbDevice(c) => self.delete_usb_device(c),
            Command::ChangePeople(c) => self.change_people(c),
            Command::SetCd(c) => self.set_cd(c),
            Command::ReportScreen(c) => self.report_screen(c),
            Command::ChangeRisks(c) => self.change_risks(c),
            Command::ChangeAdoption(c) => self.change_adoption(c),
            Command::ChangeWorkflow(c) => self.change_workflow(*c),
        }
    }
}
