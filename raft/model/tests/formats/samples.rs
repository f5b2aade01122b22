//! A sample of every command.

use super::*;

/// One sample of each command. A new command breaks this match until it has a sample and a golden file.
pub fn samples() -> Vec<Command> {
    let leadership = Revision(40);
    let mut samples = vec![
        Command::InitCluster(InitCluster {
            cluster: ClusterId(uuid(2)),
            name: "ship".into(),
            first_node: add_node(),
        }),
        Command::BeginLeadership(BeginLeadership {
            node: NodeId(1),
            term: 3,
            incarnation: Incarnation(uuid(3)),
        }),
        Command::AddNode(add_node()),
        Command::ReportNode(ReportNode {
            node: NodeId(1),
            sequence: 77,
            peer_addr: "10.0.0.1:7461".into(),
            api_addr: "10.0.0.1:7460".into(),
            report: report(),
        }),
        Command::SetNodeUp(SetNodeUp { leadership, node: NodeId(1), up: true }),
        Command::SetNodeEnabled(SetNodeEnabled {
            node: NodeId(1),
            enabled: false,
            reason: Some("new fan".into()),
            expected: Some(Revision(12)),
        }),
        Command::RemoveNode(RemoveNode { node: NodeId(1), confirm_node_off: true }),
        Command::CreateFlavor(CreateFlavor {
            id: FlavorId(uuid(4)),
            name: "small".into(),
            size: Size { vcpus: 1, memory_mib: 64, disk_gib: 0 },
            extra_specs: BTreeMap::from([("hw:x".into(), "1".into())]),
        }),
        Command::DeleteFlavor(DeleteFlavor { id: FlavorId(uuid(4)), expected: None }),
        Command::CreateImage(CreateImage {
            disk: None,
            id: ImageId(uuid(5)),
            name: "guest".into(),
            kind: ImageKind::Kernel,
            size_bytes: 600,
            sha256: "ab".repeat(32),
            holder: NodeId(1),
            properties: BTreeMap::new(),
        }),
        Command::ReportImage(ReportImage { node: NodeId(1), image: ImageId(uuid(5)), held: true }),
        Command::DeleteImage(DeleteImage { id: ImageId(uuid(5)), expected: Some(Revision(8)) }),
        Command::CreateVm(CreateVm {
            id: vm(),
            name: "a".into(),
            flavor: FlavorId(uuid(4)),
            image: ImageId(uuid(5)),
            kernel: Some(ImageId(uuid(6))),
            cmdline: Some("console=ttyS0".into()),
            node: Some(NodeId(1)),
            on_no_host: OnNoHost::Fail,
            ..CreateVm::default()
        }),
        Command::PlaceVms(PlaceVms {
            leadership,
            placements: vec![Placement { vm: vm(), node: NodeId(1), choice: None }],
            atomic: true,
        }),
        Command::NoHost(NoHost {
            batch: None,
            also: Vec::new(),
            leadership,
            vm: vm(),
            refusals: vec![HostReason {
                node: NodeId(1),
                by: "Capacity".into(),
                message: "VCPU: 2 wanted, 1 free of 4".into(),
            }],
            give_up: false,
            counts: Default::default(),
            reserve: None,
            retry: false,
            choice: None,
        }),
        Command::SetVmPower(SetVmPower {
            vm: vm(),
            want: WantPower::Off,
            reboot: false,
            stop: StopMode::Graceful { timeout_s: 60 },
            admitted: None,
            expected: None,
        }),
        Command::DeleteVm(DeleteVm { vm: vm(), expected: None }),
        Command::ReportVms(ReportVms {
            node: NodeId(1),
            boot_id: BootId(uuid(9)),
            sequence: 78,
            reports: vec![
                VmReport {
                    vm: vm(),
                    epoch: epoch(),
                    run: 1,
                    state: ObservedState::Running,
                    armed_for: None,
                    note: None,
                },
                VmReport {
                    vm: vm(),
                    epoch: epoch(),
                    run: 1,
                    state: ObservedState::Failed { reason: "it died".into() },
                    armed_for: None,
                    note: None,
                },
            ],
        }),
        Command::Released(Released {
            node: NodeId(1),
            vm: vm(),
            epoch: epoch(),
            cause: ReleaseCause::BuildFailed { reason: "no disk".into() },
        }),
    ];
    samples.extend(steering());
    samples.extend(trouble::commands());
    samples.extend(projects::commands());
    samples.extend(volumes::commands());
    samples.extend(version::commands());
    samples.extend(networks::commands());
    samples.extend(access::commands());
    samples.extend(members::commands());
    samples.extend(rotation::commands());
    samples.extend(clock::commands());
    samples.extend(super::rolling_reboot::commands());
    samples.extend(super::alerts::commands());
    samples.extend(super::security_groups::commands());
    samples.extend(super::openstack::commands());
    samples.extend(super::trash::commands());
    samples.extend(super::backups::commands());
    samples.extend(super::fleet::commands());
    samples.extend(super::shutdown::commands());
    samples.extend(super::iso::commands());
    samples.extend(super::downloads::commands());
    samples.extend(super::top_link::commands());
    samples.extend(super::upgrade::commands());
    samples.extend(super::risks::commands());
    samples.extend(super::people::commands());
    samples.extend(super::identities::commands());
    samples.extend(super::readiness::commands());
    samples.extend(super::screens::commands());
    samples.extend(super::workflows::commands());
    samples.extend(super::usb::commands());
    samples.extend(super::web_name::commands());
    samples.extend(copies::commands());
    samples.extend(super::migrations::commands());
    samples.extend(disk_snapshots::commands());
    samples.extend(cells::commands());
    samples.extend(super::vm_actions::commands());
    samples.extend(resizes::commands());
    samples.extend(restores::commands());
    samples.extend(super::mirrors::commands());
    for sample in &samples {
        match sample {
            Command::InitCluster(_)
            | Command::ChangeBackups(_)
            | Command::ChangeFleet(_)
            | Command::ChangeShutdown(_)
            | Command::EjectIso(_)
            | Command::ChangeDownload(_)
            | Command::ChangeTopLink(_)
            | Command::ChangeUpgrade(_)
            | Command::ChangeRisks(_)
            | Command::ReportReadiness(_)
            | Command::ChangePeople(_)
            | Command::ChangeAuditExport(_)
            | Command::SetCd(_)
            | Command::ReportScreen(_)
            | Command::ChangeWorkflow(_)
            | Command::ChangeAdoption(_)
            | Command::CreateUsbDevice(_)
            | Command::DeleteUsbDevice(_)
            | Command::SetWebName(_)
            | Command::ReserveQuota(_)
            | Command::PurgeVm(_)
            | Command::PurgeVolume(_)
            | Command::RestoreTrash(_)
            | Command::EmptyTrash(_)
            | Command::ReportTrash(_)
            | Command::ReportFiles(_)
            | Command::AdoptOrphan(_)
            | Command::DeleteOrphan(_)
            | Command::AcceptStorage(_)
            | Command::SetVmPaused(_)
            | Command::RenameVm(_)
            | Command::DiscardVm(_)
            | Command::BeginLeadership(_)
            | Command::AddNode(_)
            | Command::ReportNode(_)
            | Command::SetNodeUp(_)
            | Command::SetNodeEnabled(_)
            | Command::RemoveNode(_)
            | Command::CreateFlavor(_)
            | Command::DeleteFlavor(_)
            | Command::CreateImage(_)
            | Command::ReportImage(_)
            | Command::DeleteImage(_)
            | Command::CreateVm(_)
            | Command::PlaceVms(_)
            | Command::NoHost(_)
            | Command::SetVmPower(_)
            | Command::DeleteVm(_)
            | Command::ReportVms(_)
            | Command::Released(_)
            | Command::UpdateNode(_)
            | Command::CreateAggregate(_)
            | Command::UpdateAggregate(_)
            | Command::DeleteAggregate(_)
            | Command::CreateGroup(_)
            | Command::UpdateGroup(_)
            | Command::DeleteGroup(_)
            | Command::SetSchedulerPolicy(_)
            | Command::SetQuota(_)
            | Command::CreateVms(_)
            | Command::FenceNode(_)
            | Command::UnfenceNode(_)
            | Command::SetNodeDrain(_)
            | Command::SetNodeMaintenance(_)
            | Command::SetClusterPolicy(_)
            | Command::SettleLeaseTtl(_)
            | Command::SetFreeze(_)
            | Command::EndFreeze(_)
            | Command::SetVmPolicies(_)
            | Command::VacateVms(_)
            | Command::StopForDrain(_)
            | Command::RestartVm(_)
            | Command::TaskOverdue(_)
            | Command::EvacuateVm(_)
            | Command::ResetVmState(_)
            | Command::PreemptVms(_)
            | Command::SetClock(_)
            | Command::SetAgreedClock(_)
            | Command::CreateProject(_)
            | Command::UpdateProject(_)
            | Command::DeleteProject(_)
            | Command::CreateVolume(_)
            | Command::DeleteVolume(_)
            | Command::CreateLocalVolume(_)
            | Command::CreateVolumeFromImage(_)
            | Command::ResizeVolume(_)
            | Command::SetVolumeBackup(_)
            | Command::DeleteVolumeData(_)
            | Command::AttachVolume(_)
            | Command::DetachVolume(_)
            | Command::ReportVolume(_)
            | Command::ShortenLease(_)
            | Command::RaiseVersion(_)
            | Command::CreateNetwork(_)
            | Command::DeleteNetwork(_)
            | Command::SetVmPorts(_)
            | Command::CreateKeypair(_)
            | Command::DeleteKeypair(_)
            | Command::SetAuthority(_)
            | Command::SetNodeKey(_)
            | Command::SetAccessMode(_)
            | Command::CreateJoinToken(_)
            | Command::DeleteJoinToken(_)
            | Command::CreateAccessToken(_)
            | Command::DeleteAccessToken(_)
            | Command::AdmitNode(_)
            | Command::RecordVoters(_)
            | Command::AddMember(_)
            | Command::RotateKeys(_)
            | Command::ReplaceAuthority(_)
            | Command::AddCell(_)
            | Command::SetCellEnabled(_)
            | Command::RemoveCell(_)
            | Command::CreateCellVms(_)
            | Command::ChooseCells(_)
            | Command::ReportCell(_)
            | Command::RefuseCellVm(_)
            | Command::DeleteCellVm(_)
            | Command::RetryCellVm(_)
            | Command::SetTop(_)
            | Command::CopyCommon(_)
            | Command::LendQuota(_)
            | Command::MoveCellVm(_)
            | Command::ReportCellMove(_)
            | Command::ResizeVm(_)
            | Command::ResizeCellVm(_)
            | Command::ReportHardware(_)
            | Command::CreateSnapshot(_)
            | Command::SnapshotCaptured(_)
            | Command::RestoreSnapshot(_)
            | Command::DeleteSnapshot(_)
            | Command::SnapshotRemoved(_)
            | Command::SetSnapshotSchedule(_)
            | Command::RunSnapshotSchedule(_)
            | Command::CloneVm(_)
            | Command::CreateVmImage(_)
            | Command::VmImageStored(_)
            | Command::RebuildVm(_)
            | Command::SetVmRescue(_)
            | Command::BeginRestore(_)
            | Command::AdvanceOperation(_)
            | Command::CancelOperation(_)
            | Command::FinishJob(_)
            | Command::BeginMigration(_)
            | Command::ReserveMigration(_)
            | Command::HandOver(_)
            | Command::FailMigration(_)
            | Command::FinishMigration(_)
            | Command::CloseRestore(_)
            | Command::BeginReboot(_)
            | Command::ResumeReboot(_)
            | Command::CancelReboot(_)
            | Command::AdvanceReboot(_)
            | Command::ReportReboot(_)
            | Command::ChangeMirror(_)
            | Command::ReportMirror(_)
            | Command::PlaceCopy(_)
            | Command::VerifyCopies(_)
            | Command::KeepCopy(_)
            | Command::CreateSecurityGroup(_)
            | Command::UpdateSecurityGroup(_)
            | Command::DeleteSecurityGroup(_)
            | Command::UpdateNetwork(_)
            | Command::SetOpenStack(_)
            | Command::RevokeSession(_)
            | Command::CreateCredential(_)
            | Command::UpdateFlavor(_)
            | Command::QueueImage(_)
            | Command::FillImage(_)
            | Command::UpdateImage(_)
            | Command::PutEmptyNetwork(_)
            | Command::AddSubnet(_)
            | Command::RemoveSubnet(_)
            | Command::ConfirmVm(_)
            | Command::CreateAlertTarget(_)
            | Command::DeleteAlertTarget(_)
            | Command::SetAlertPolicy(_)
            | Command::ChangeAlerts(_)
            | Command::ReportQuorumLoss(_)
            | Command::ReportDelivery(_)
            | Command::RecordBackup(_)
            | Command::MoveVms(_) => {}
        }
    }
    samples
}

pub fn steering() -> Vec<Command> {
    let aggregate = AggregateId(uuid(7));
    let group = GroupId(uuid(8));
    let half = InventoryOverride { allocation_ratio_thousandths: Some(500), ..InventoryOverride::default() };
    let inventory = BTreeMap::from([(ResourceClass::Vcpu, Some(half))]);
    let taint = Taint { key: "gpu".into(), value: "yes".into(), effect: Effect::NoSchedule };
    vec![
        Command::UpdateNode(UpdateNode {
            node: NodeId(1),
            labels: BTreeMap::from([("disk".into(), Some("nvme".into())), ("old".into(), None)]),
            taints: Some(BTreeSet::from([taint])),
            traits: Some(BTreeSet::from(["CUSTOM_FAST".into()])),
            inventory: inventory.clone(),
            expected: Some(Revision(3)),
        }),
        Command::CreateAggregate(CreateAggregate {
            id: aggregate,
            name: "rack1".into(),
            nodes: BTreeSet::from([NodeId(1)]),
            metadata: BTreeMap::from([("availability_zone".into(), "bow".into())]),
        }),
        Command::UpdateAggregate(UpdateAggregate {
            id: aggregate,
            name: Some("rack-1".into()),
            add_nodes: BTreeSet::new(),
            remove_nodes: BTreeSet::from([NodeId(1)]),
            metadata: BTreeMap::from([("ssd".into(), Some("true".into()))]),
            inventory,
            expected: None,
        }),
        Command::DeleteAggregate(DeleteAggregate { id: aggregate, expected: None }),
        Command::CreateGroup(CreateGroup {
            id: group,
            name: "web".into(),
            policy: GroupPolicy::AntiAffinity,
            max_server_per_host: Some(2),
        }),
        Command::UpdateGroup(UpdateGroup {
            id: group,
            name: None,
            max_server_per_host: Some(3),
            expected: None,
        }),
        Command::SetSchedulerPolicy(SetSchedulerPolicy {
            policy: Some(SchedulerPolicy::default()),
            expected: None,
        }),
        Command::SetQuota(SetQuota {
            project: "default".into(),
            limits: BTreeMap::from([(ResourceClass::Vcpu, Some(8)), (ResourceClass::DiskGb, None)]),
        }),
        Command::CreateVms(CreateVms { items: vec![steered(group)], atomic: true }),
        Command::DeleteGroup(DeleteGroup { id: group, expected: None }),
    ]
}

/// A VM that sets every requirement on its host.
pub fn steered(group: GroupId) -> CreateVm {
    CreateVm {
        id: VmId(uuid(11)),
        name: "web-1".into(),
        flavor: FlavorId(uuid(4)),
        image: ImageId(uuid(5)),
        scheduling: Scheduling {
            network_needs: Default::default(),
            availability_zone: Some("bow".into()),
            node_selector: vec![Requirement {
                key: "disk".into(),
                operator: Operator::In,
                values: vec!["nvme".into()],
            }],
            tolerations: vec![Toleration {
                key: Some("gpu".into()),
                value: None,
                effect: Some(Effect::NoSchedule),
            }],
            group: Some(group),
            different_host: BTreeSet::from([vm()]),
            same_host: BTreeSet::from([VmId(uuid(12))]),
            near: Some("10.1.0.0/16".into()),
            priority: 5,
            preemptible: false,
        },
        ..CreateVm::default()
    }
}
