//! The features of the fields that were added to a command after it was introduced. The order of the lines has no effect.

use crate::command::{
    AdoptionChange, BackupChange, BackupReport, CellVmReport, Command, CreateVm, FleetChange, MirrorReport,
    MoveStep, NewPort, NewRepository, PeopleChange, RebootDecision, RebootReport, RolloutChange, SignIn,
    SiteChange, SiteReport, SiteRestoreChange, TopLinkChange, TurnEnd,
};
use crate::records::access::{AccessRole, needs_people};
use crate::records::cell_vm::MovePhase;
use crate::records::network::NetworkKind;
use crate::records::node_files::OrphanKind;
use crate::records::operation::JobResult;
use crate::records::readiness::Readiness;
use crate::records::rollout::{Proof, UPDATES};
use crate::records::vm::{ObservedState, RestoreRequest};
use crate::values::defaults::is_default;
use crate::values::message::Message;
use crate::values::version::Feature;

/// The highest version among the features of the fields that `command` sets.
pub(super) fn version(command: &Command) -> u32 {
    let mut needs = Needs { version: 1 };
    needs.command(command);
    needs.version
}

struct Needs {
    version: u32,
}

impl Needs {
    fn add(&mut self, feature: Feature, is_used: bool) {
        if is_used {
            self.version = self.version.max(feature.version());
        }
    }

    fn command(&mut self, command: &Command) {
        match command {
            Command::CreateVm(vm) => self.vm(vm),
            Command::CreateVms(c) => c.items.iter().for_each(|vm| self.vm(vm)),
            Command::AdoptOrphan(c) => c.vm.iter().for_each(|vm| self.vm(vm)),
            Command::BeginRestore(c) => self.restore(&c.request),
            Command::CreateLocalVolume(c) => self.add(Feature::ChosenDisks, c.no_backup),
            Command::CreateVolumeFromImage(c) => self.add(Feature::ChosenDisks, c.volume.no_backup),
            Command::BeginReboot(c) => {
                self.add(Feature::HostUpdates, c.options.allows_restart || c.update.is_some())
            }
            Command::ResumeReboot(c) => self.add(Feature::HostUpdates, c.options.allows_restart),
            Command::AdvanceReboot(c) => self.add(
                Feature::HostUpdates,
                matches!(
                    c.decision,
                    RebootDecision::Proceed | RebootDecision::Approve | RebootDecision::Restore
                ),
            ),
            Command::ReportReboot(c) => {
                self.add(Feature::HostUpdates, matches!(c.report, RebootReport::Update { .. }))
            }
            Command::ChangeBackups(change) => self.backups(change),
            Command::ReportMirror(c) => {
                self.add(Feature::SavedBlocks, matches!(c.report, MirrorReport::SavedBlocks(_)))
            }
            Command::ChangeRisks(change) => self.add(Feature::RiskExtent, change.has_extent()),
            Command::ChangeFleet(change) => self.fleet(change),
            Command::ChangeAlerts(c) => {
                c.raise.iter().chain(&c.resolve).for_each(|((kind, _), _)| self.add(kind.feature(), true));
            }
            Command::SetVmPolicies(c) => {
                self.add(Feature::Metadata, c.metadata.is_some());
                self.add(Feature::TwoCopies, c.is_replicated.is_some());
                self.add(Feature::Readiness, c.readiness.is_some());
                self.add(Feature::Screen, c.has_screen.is_some());
                self.add(Feature::Usb, !c.add_usb.is_empty() || !c.remove_usb.is_empty());
                self.add(Feature::Smbios, c.smbios.is_some());
                self.add(Feature::GuestLimits, c.limits.is_some());
            }
            Command::SetVmPorts(c) => self.add(Feature::NetworkSettings, c.is_live || has_options(&c.ports)),
            Command::ReportVms(c) => self.add(
                Feature::Retries,
                c.reports.iter().any(|it| matches!(it.state, ObservedState::StartFailed { .. })),
            ),
            Command::NoHost(c) => self.messages(c.refusals.iter().map(|it| &it.message)),
            Command::VacateVms(c) => {
                self.messages([&c.reason]);
                self.add(Feature::FitNodes, c.to.is_some());
            }
            Command::MoveVms(c) => {
                self.add(Feature::Migrations, c.migration.is_some());
                self.add(Feature::Workflows, !c.later.is_empty());
                self.add(Feature::KeptDisks, c.moves.iter().chain(&c.later).any(|it| it.cold));
            }
            Command::SetNodeDrain(c) => {
                self.add(Feature::Migrations, c.drain.is_some_and(|it| it.migration.is_some()))
            }
            Command::SetNodeMaintenance(c) => {
                self.add(Feature::Migrations, c.drain.is_some_and(|it| it.migration.is_some()))
            }
            Command::ReportNode(c) => {
                self.messages(c.report.orphans.values());
                self.add(Feature::Migrations, c.report.migration.is_some());
                self.add(
                    Feature::SafeNetworks,
                    c.report.migration.as_ref().is_some_and(|it| !it.addresses.is_empty()),
                );
                self.add(Feature::TwoCopies, c.report.replication.is_some());
                self.add(Feature::ReleaseArchives, c.report.profile.is_some());
                self.add(Feature::LanChecks, !c.report.lans.is_empty());
                self.add(Feature::HostUpdates, c.report.software.is_some());
                self.add(Feature::Usb, c.report.usb.is_some());
            }
            Command::ReportFiles(c) => {
                self.add(Feature::Pauses, !c.files.pauses.is_empty());
                for orphan in &c.files.orphans {
                    let OrphanKind::Vm(vm) = &orphan.kind else { continue };
                    self.add(Feature::BootOptions, vm.boot.is_some());
                    self.add(Feature::Screen, vm.boot.as_ref().is_some_and(|it| it.has_screen));
                    self.add(Feature::Usb, vm.boot.as_ref().is_some_and(|it| !it.usb.is_empty()));
                    self.add(Feature::Smbios, vm.boot.as_ref().is_some_and(|it| it.smbios.is_some()));
                    self.add(Feature::GuestLimits, vm.boot.as_ref().is_some_and(|it| it.limits.is_some()));
                    self.add(Feature::OneSocket, vm.boot.as_ref().is_some_and(|it| it.has_one_socket));
                }
            }
            Command::RestoreTrash(c) => {
                self.add(Feature::BootOptions, c.kernel.or(c.initramfs).is_some());
                self.add(Feature::RestoreQuota, c.is_reserved);
            }
            Command::AdvanceOperation(c) => self.add(Feature::RestoreCompletion, !c.losses.is_empty()),
            Command::FinishJob(c) => self.add(Feature::Trash, matches!(c.result, JobResult::NoSpace { .. })),
            Command::SetClusterPolicy(c) => {
                self.add(
                    Feature::Migrations,
                    c.migrations_per_node.is_some() || c.migration_rate_bytes_per_s.is_some(),
                );
                self.add(Feature::TwoCopies, c.replication.is_some());
                self.add(Feature::Trash, c.trash_ms.is_some());
                self.add(Feature::NewAddresses, c.fixed_addresses.is_some());
            }
            Command::CreateImage(c) => self.add(Feature::ImageDisks, c.disk.is_some()),
            Command::CreateNetwork(c) => {
                let is_unmanaged_only = matches!(&c.kind, NetworkKind::Bridge(it) if it.unmanaged_only);
                self.add(Feature::NetworkSettings, is_unmanaged_only || !is_default(&c.settings));
                self.add(Feature::SafeNetworks, c.settings.has_safety_fields());
            }
            Command::AddSubnet(c) => self.add(Feature::SafeNetworks, c.settings.has_safety_fields()),
            Command::UpdateNetwork(c) => {
                self.add(Feature::LanChanges, c.lan.is_some());
                self.add(Feature::SafeNetworks, c.settings.has_safety_fields());
            }
            Command::CreateSecurityGroup(c) => {
                self.add(Feature::RuleSpellings, c.rules.iter().any(|it| it.spelling.is_some()))
            }
            Command::UpdateSecurityGroup(c) => {
                self.add(Feature::RuleSpellings, c.add.iter().any(|it| it.spelling.is_some()))
            }
            Command::CreateJoinToken(c) => {
                self.add(Feature::JoinOptions, c.replaces.is_some());
                self.add(Feature::Cells, c.for_cells);
            }
            Command::CreateAccessToken(c) => {
                self.add(Feature::People, needs_people(&c.name, c.role, &c.cells));
                self.add(Feature::Identities, c.person.is_some());
                self.add(Feature::TokenOwners, c.is_service);
            }
            Command::ChangePeople(change) => self.people(change),
            Command::SetWebName(c) => self.add(Feature::TrustedProxies, !is_default(&c.proxies)),
            Command::CreateCredential(c) => self.add(Feature::People, c.role == AccessRole::Support),
            Command::CopyCommon(c) => {
                self.add(
                    Feature::People,
                    c.access_tokens
                        .iter()
                        .any(|it| it.needs_people() || it.person.is_some() || it.creator.is_some()),
                );
                self.add(Feature::TokenOwners, c.access_tokens.iter().any(|it| it.is_service));
                self.add(Feature::SharedImages, !c.withdrawals.is_empty());
            }
            Command::CreateCellVms(c) => {
                for vm in &c.vms {
                    self.add(Feature::Metadata, !vm.metadata.is_empty());
                    self.add(Feature::People, vm.demands.is_confined);
                    self.add(Feature::NamesPerCell, vm.is_name_per_cell);
                }
            }
            Command::ChooseCells(c) => self.messages(c.refused.iter().map(|it| &it.message)),
            Command::RefuseCellVm(c) => self.messages([&c.message]),
            Command::ChangeAdoption(c) => self.add(
                Feature::CellAdoptions,
                matches!(c, AdoptionChange::BeginOfCell(_) | AdoptionChange::ReportOfCell { .. }),
            ),
            Command::ChangeTopLink(c) => {
                self.add(Feature::Lines, matches!(c, TopLinkChange::PermitRepair { .. }))
            }
            Command::ReportCell(c) => {
                self.add(Feature::CellVmDetails, c.vms.iter().any(CellVmReport::has_details));
                if let Some(summary) = &c.summary {
                    self.add(Feature::Repositories, summary.backups.is_some());
                    self.add(Feature::Problems, summary.problems.is_some());
                    self.add(Feature::ReleaseArchives, summary.hosts.is_some());
                    self.add(Feature::People, summary.version.is_some());
                    self.add(Feature::LinkInterval, summary.interval_s.is_some());
                    self.add(Feature::Lines, summary.roster.is_some());
                    self.add(Feature::HostUpdates, summary.software.is_some());
                    self.add(Feature::CellAdoptions, summary.repository.is_some());
                    self.add(Feature::CellAdoptions, !summary.newest_volumes.is_empty());
                }
            }
            Command::ReportCellMove(c) => match &c.step {
                MoveStep::Phase(MovePhase::Abandoning { message }) => self.messages([message]),
                MoveStep::Phase(_) => {}
                MoveStep::Moved(report) => self.add(Feature::CellVmDetails, report.has_details()),
                MoveStep::Prepared { .. } => self.add(Feature::CellVmDetails, true),
            },
            _ => {}
        }
    }

    fn people(&mut self, change: &PeopleChange) {
        match change {
            PeopleChange::SignIn(SignIn { identity, .. }) => {
                self.add(Feature::Identities, identity.full_name.is_some() || identity.user_name.is_some())
            }
            PeopleChange::Describe { .. } | PeopleChange::Link { .. } => self.add(Feature::Identities, true),
            PeopleChange::Remove { unowned, .. } => self.add(Feature::TokenOwners, unowned.is_some()),
            PeopleChange::SetSso(sso) => self.add(Feature::GroupsSeparator, sso.groups_separator.is_some()),
            _ => {}
        }
    }

    fn messages<'a>(&mut self, messages: impl IntoIterator<Item = &'a Message>) {
        self.add(Feature::CodedMessages, messages.into_iter().any(Message::is_coded));
    }

    fn vm(&mut self, vm: &CreateVm) {
        let guest = &vm.guest;
        self.add(Feature::GuestSettings, vm.size.is_some() || !guest.is_default());
        self.add(Feature::CreatedOff, guest.off);
        self.add(Feature::Cells, vm.from_top);
        self.add(Feature::Metadata, !guest.metadata.is_empty());
        self.add(Feature::NetworkSettings, has_options(&guest.ports));
        self.add(Feature::TwoCopies, vm.policies.is_replicated);
        self.add(Feature::Installers, guest.iso.is_some());
        self.add(Feature::Installers, guest.seed.as_ref().is_some_and(|it| it.password_hash.is_some()));
        self.add(Feature::BootOptions, vm.initramfs.is_some() || vm.has_no_seed);
        self.add(Feature::Readiness, vm.readiness.is_some());
        self.add(Feature::Screen, vm.has_screen || guest.second_iso.is_some());
        self.add(Feature::Usb, !vm.usb.is_empty());
        self.add(Feature::Smbios, vm.smbios.is_some());
        self.add(Feature::GuestLimits, vm.limits.is_some());
        self.add(Feature::OneSocket, vm.has_one_socket.is_some());
        guest.restore.iter().for_each(|request| self.restore(request));
    }

    fn restore(&mut self, request: &RestoreRequest) {
        self.add(Feature::Restores, true);
        self.add(Feature::Repositories, request.unattended.is_some());
        self.add(Feature::RestoreCompletion, request.completion.is_some());
        self.add(Feature::RestoreCompletion, request.unattended.is_some_and(|it| it.salvages));
        self.add(Feature::RestoreReaders, request.avoids_nodes());
        self.add(Feature::ChosenDisks, request.positions.is_some());
        self.add(Feature::IncompleteVms, request.completion.as_ref().is_some_and(|it| !is_default(&it.hold)));
    }

    fn backups(&mut self, change: &BackupChange) {
        let feature = match change {
            BackupChange::CreateRepository(NewRepository { off_site: Some(_), .. })
            | BackupChange::UpdateRepository { off_site: Some(_), .. } => Feature::OffSite,
            BackupChange::Undelete { .. }
            | BackupChange::SetGrace { .. }
            | BackupChange::IssueSheet { .. }
            | BackupChange::ChangeSchedule { .. } => Feature::BackupSeries,
            BackupChange::RestoreSite(SiteRestoreChange::BeginAs { .. }) => Feature::OperatorRestores,
            BackupChange::AcceptLoss { .. } | BackupChange::RestoreSite(_) => Feature::LostDisks,
            BackupChange::Inherit { .. } => Feature::Successions,
            BackupChange::BeginRun { request: crate::command::BackupRequest::RestoreVolume(_), .. } => {
                Feature::DetachedBackups
            }
            BackupChange::ReportTurn { report, .. } if report.is_about_volume() => Feature::DetachedBackups,
            BackupChange::ReportTurn { report, .. } => match report {
                BackupReport::End(TurnEnd::DoesNotFit(_)) => Feature::FullStores,
                BackupReport::Surveyed { .. } | BackupReport::End(TurnEnd::StoreFull(_)) => {
                    Feature::BackupSeries
                }
                BackupReport::End(TurnEnd::Saved { content, .. }) if content.paused_ms.is_some() => {
                    Feature::Pauses
                }
                BackupReport::End(TurnEnd::Saved { content, .. }) if !content.series.is_empty() => {
                    Feature::BackupSeries
                }
                BackupReport::Found { backups, .. }
                    if backups.iter().any(|it| !it.content.series.is_empty()) =>
                {
                    Feature::BackupSeries
                }
                _ => return,
            },
            _ => return,
        };
        self.add(feature, true);
    }

    fn fleet(&mut self, change: &FleetChange) {
        match change {
            FleetChange::SetOpenRollouts(_) => self.add(Feature::TrashHolds, true),
            FleetChange::SetLinkWithInterval { .. } => self.add(Feature::LinkInterval, true),
            FleetChange::Observe { .. } => self.add(Feature::WantedStates, true),
            FleetChange::StartRollout(new) if new.site == UPDATES => self.add(Feature::HostUpdates, true),
            FleetChange::StartRollout(new) => self.add(
                Feature::WantedStates,
                new.id.is_some()
                    || new.follow.is_some()
                    || new.copy_of.is_some()
                    || new.renamed_from.is_some(),
            ),
            FleetChange::Rollout { change, .. } => match change {
                RolloutChange::Undo { accepts_data_loss, .. } => {
                    self.add(Feature::WantedStates, *accepts_data_loss)
                }
                RolloutChange::Prove { proof, problems, versions, .. } => {
                    self.add(Feature::HostUpdates, !is_default(versions));
                    self.add(Feature::WantedStates, true);
                    self.add(Feature::RolloutResults, matches!(proof, Proof::Problem(_)));
                    self.add(Feature::AcceptedProblems, !problems.is_empty());
                }
                RolloutChange::Cancel | RolloutChange::NoteProblems { .. } => {
                    self.add(Feature::RolloutResults, true)
                }
                RolloutChange::PauseFor { .. } => self.add(Feature::HostUpdates, true),
                RolloutChange::AcceptProblems { .. } => self.add(Feature::AcceptedProblems, true),
                _ => {}
            },
            FleetChange::Site { change, .. } => self.site(change),
            _ => {}
        }
    }

    fn site(&mut self, change: &SiteChange) {
        match change {
            SiteChange::Take { .. } | SiteChange::TakeOver { .. } => self.add(Feature::SiteJournals, true),
            SiteChange::Request { ticket: Some(ticket), .. }
            | SiteChange::Hold { ticket, .. }
            | SiteChange::Withdraw(ticket) => self.add(Feature::SiteJournals, ticket.id.is_some()),
            SiteChange::Report { report, .. } => match report {
                SiteReport::Journal { .. } | SiteReport::GiveBack => self.add(Feature::SiteJournals, true),
                SiteReport::Watch(vms) => {
                    self.add(Feature::SiteJournals, true);
                    self.add(
                        Feature::Readiness,
                        vms.iter().flat_map(|(_, it)| &it.readiness).any(Readiness::is_extended),
                    );
                }
                SiteReport::BeginUpdate { readiness, .. } => {
                    self.add(Feature::Readiness, readiness.iter().any(Readiness::is_extended))
                }
                SiteReport::Replacing { .. } => self.add(Feature::Successions, true),
                _ => {}
            },
            _ => {}
        }
    }
}

fn has_options(ports: &[NewPort]) -> bool {
    ports.iter().any(|port| port.options.is_some())
}
