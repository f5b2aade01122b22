//! The predicted results of a loss, and the acceptance of risks.

use holm_model::accepted_risk::DataAtRisk::{self, All, Nothing, SinceBackup, SomeDisks, Unknown};
use holm_model::accepted_risk::{LossKind, Weakness};
use holm_model::backup::{Backup, Bucket, Content, DAY_MS, Location, Repository, SavedVm, Series, VmResults};
use holm_model::command::{BackupChange, CreateLocalVolume, NewRepository, RecordBackup, RiskChange};
use holm_model::risk::{acceptance, accepts_no_backup, has_lapsed};
use holm_model::secret::{Digest, Secret};
use holm_model::{Command, DiskId, Reply, RepositoryId, Timestamp, VmId, VolumeId, WriterId};
use holm_sched::questions::risk::Return::{ByItself, StaysDown, WithNewDisk};
use holm_sched::questions::risk::{Assessor, Prospect, Return};
use holm_sched::what_if::Voters;
use uuid::Uuid;

use crate::cluster::{Cluster, MEDIUM, SMALL_VM};

const STORE: RepositoryId = RepositoryId(Uuid::from_u128(7));
const FIRST: Digest = Digest([1; 32]);

fn assess(cluster: &Cluster, vm: VmId) -> [Prospect; 3] {
    let voters = Voters::All;
    let mut assessor = Assessor::new(&cluster.state, &voters, cluster.now);
    LossKind::ALL.map(|loss| assessor.assess(cluster.record(vm), loss))
}

fn data(cluster: &Cluster, vm: VmId) -> [DataAtRisk; 3] {
    assess(cluster, vm).map(|it| it.exposure.data)
}

fn returns(cluster: &Cluster, vm: VmId) -> [Return; 3] {
    assess(cluster, vm).map(|it| it.returns)
}

fn bucket(endpoint: &str) -> Location {
    Location::Bucket(Bucket {
        path: "backups/berlin".into(),
        endpoint: endpoint.into(),
        region: "us-east-1".into(),
        access_key: Secret::new(b"key".to_vec()),
        secret_key: Secret::new(b"secret".to_vec()),
        authorities: None,
        reads_earlier_versions: false,
    })
}

fn store(cluster: &mut Cluster) -> &mut Repository {
    cluster.state.vault.repositories.get_mut(&STORE).unwrap()
}

fn save(cluster: &mut Cluster, vm: VmId, id: Digest) -> &mut Backup {
    let content = Content {
        vm: Some(SavedVm { id: vm, name: "db".into(), project: "default".into() }),
        taken_at: cluster.now,
        series: vec![vm.into()],
        ..Content::default()
    };
    let catalog = &mut cluster.state.vault.catalog;
    catalog.insert((STORE, id), Backup { id, repository: STORE, sequence: 1, content, damage: None });
    catalog.get_mut(&(STORE, id)).unwrap()
}

/// A pinned VM with a new backup in a remote store.
fn backed_up(nodes: usize) -> (Cluster, VmId) {
    let mut cluster = Cluster::of(&[MEDIUM; 3][..nodes]);
    let vm = cluster.small_on(1);
    cluster.done(Command::ChangeBackups(Box::new(BackupChange::CreateRepository(NewRepository {
        id: STORE,
        name: "offsite".into(),
        location: bucket("https://s3.example.org"),
        key: Secret::new(b"master".to_vec()),
        key_file: FIRST,
        writer: Some(WriterId(Uuid::from_u128(8))),
        limits: Default::default(),
        protection: None,
        off_site: None,
    }))));
    store(&mut cluster).is_sheet_confirmed = true;
    save(&mut cluster, vm, FIRST);
    (cluster, vm)
}

fn attach(cluster: &mut Cluster, vm: VmId) -> VolumeId {
    let id = VolumeId(Uuid::from_u128(9000));
    cluster.done(Command::CreateLocalVolume(CreateLocalVolume {
        id,
        name: "data".into(),
        size_gib: 1,
        no_backup: false,
    }));
    cluster.state.vms.get_mut(&vm).unwrap().spec.volumes.push(id);
    id
}

fn accept_site(cluster: &mut Cluster, vm: VmId, reason: &str) -> Reply {
    let [_, _, site] = assess(cluster, vm);
    let risks = [(LossKind::Site, site.exposure)].into();
    cluster.apply(Command::ChangeRisks(RiskChange::Accept { vm, risks, reason: reason.into() }))
}

/// Whether the acceptance has lapsed, and whether it covers the lack of a backup.
fn lapsed_and_silenced(cluster: &Cluster, vm: VmId) -> (bool, bool) {
    let (state, record, [_, _, site]) = (&cluster.state, cluster.record(vm), assess(cluster, vm));
    let accepted = acceptance(state, record, LossKind::Site).unwrap();
    (has_lapsed(accepted, record, &site.exposure), accepts_no_backup(state, record))
}

#[test]
fn two_copies_return_only_with_a_quorum_a_free_node_and_current_data() {
    let mut healthy = Cluster::with_drbd(&[MEDIUM; 3]);
    let vm = healthy.protected_on(2, 1, SMALL_VM);
    assert_eq!(returns(&healthy, vm), [ByItself, ByItself, StaysDown]);
    assert_eq!(data(&healthy, vm), [Nothing, Nothing, All]);
    let check = |change: &dyn Fn(&mut Cluster), lost: DataAtRisk, words: &str| {
        let mut cluster = healthy.clone();
        change(&mut cluster);
        let [node, ..] = assess(&cluster, vm);
        assert_eq!((node.returns, node.exposure.data, node.exposure.is_risk()), (StaysDown, lost, true));
        assert!(node.reasons.concat().contains(words), "{node:?}");
    };
    check(&|it| it.set_up(3, false), Nothing, "no quorum");
    check(&|it| it.cordon(1, "repair"), Nothing, "no other node could run");
    check(&|it| it.drop_copy(vm, 1), All, "two current copies");
}

#[test]
fn recreated_disk_loses_its_data_and_needs_its_image() {
    let mut cluster = Cluster::of(&[MEDIUM; 3]);
    let [beside_image, other] = [1, 2].map(|node| cluster.failover_on(node, SMALL_VM));
    assert_eq!(returns(&cluster, other), [WithNewDisk, StaysDown, StaysDown]);
    assert_eq!(data(&cluster, other), [All; 3]);
    assert_eq!(returns(&cluster, beside_image), [StaysDown; 3]);
}

#[test]
fn backup_from_the_future_has_no_age_and_hides_no_other() {
    let (mut cluster, vm) = backed_up(3);
    let today = cluster.now;
    save(&mut cluster, vm, FIRST).content.taken_at = today.after_ms(4_000 * DAY_MS);
    let age = |cluster: &Cluster| {
        let [node, ..] = assess(cluster, vm);
        (node.backup_at, node.exposure.weaknesses.contains(&Weakness::OldBackup))
    };
    assert_eq!(age(&cluster), (None, true));
    save(&mut cluster, vm, Digest([2; 32]));
    assert_eq!(age(&cluster), (Some(today), false));
    cluster.now = today.after_ms(3 * DAY_MS);
    assert_eq!(age(&cluster), (Some(today), true));
}

#[test]
fn only_an_intact_complete_and_remote_backup_counts_fully() {
    let (healthy, vm) = backed_up(3);
    assert_eq!((data(&healthy, vm), returns(&healthy, vm)), ([SinceBackup; 3], [StaysDown; 3]));
    let after = |change: &dyn Fn(&mut Cluster)| {
        let mut cluster = healthy.clone();
        change(&mut cluster);
        data(&cluster, vm)
    };
    assert_eq!(after(&|it| store(it).location = Location::Directory("/mnt".into())), [Unknown; 3]);
    for url in ["http://10.0.0.9:9000", "http://[fd00::1]:9000", "https://nas/", "https://NAS.Local"] {
        assert_eq!(after(&|it| store(it).location = bucket(url)), [Unknown; 3], "{url}");
    }
    assert_eq!(after(&|it| store(it).problems.is_unreadable = true), [Unknown; 3]);
    assert_eq!(after(&|it| store(it).off_site = Some(false)), [Unknown; 3]);
    assert_eq!(after(&|it| store(it).writer = None), [Unknown; 3]);
    assert_eq!(after(&|it| store(it).is_sheet_confirmed = false), [SinceBackup, SinceBackup, Unknown]);
    let lacks_image = after(&|it| save(it, vm, FIRST).content.left_out.push("its image".into()));
    assert_eq!(lacks_image, [SinceBackup, SinceBackup, Unknown]);
    assert_eq!(after(&|it| save(it, vm, FIRST).damage = Some("a pack is missing".into())), [All; 3]);
    let replaced = Series { id: DiskId(Uuid::from_u128(99_999)), is_restored: false };
    assert_eq!(after(&|it| _ = it.state.vault.series.insert(vm.into(), replaced)), [All; 3]);
    assert_eq!(after(&|it| _ = attach(it, vm)), [SomeDisks; 3]);
}

#[test]
fn shared_volume_is_lost_with_the_site() {
    let (mut cluster, vm) = backed_up(3);
    let volume = attach(&mut cluster, vm);
    cluster.state.volumes.get_mut(&volume).unwrap().path = "/dev/disk/by-id/san".into();
    cluster.state.disks.remove(&DiskId::from(volume));
    assert_eq!(data(&cluster, vm), [SinceBackup, SinceBackup, SomeDisks]);
}

#[test]
fn single_node_needs_the_sheet_after_any_loss() {
    let (mut cluster, vm) = backed_up(1);
    store(&mut cluster).is_sheet_confirmed = false;
    assert_eq!(data(&cluster, vm), [Unknown; 3]);
}

#[test]
fn damaged_backup_falls_back_to_an_old_one() {
    let (mut cluster, vm) = backed_up(3);
    cluster.now = cluster.now.after_ms(30 * DAY_MS);
    save(&mut cluster, vm, Digest([2; 32])).damage = Some("a pack is missing".into());
    let [node, ..] = assess(&cluster, vm);
    assert_eq!(node.backup_at, Some(Timestamp(1_000_000)));
    assert_eq!(Vec::from_iter(node.exposure.weaknesses), [Weakness::OldBackup]);
}

#[test]
fn drill_proves_only_the_present_disks_until_one_fails() {
    let (mut cluster, vm) = backed_up(3);
    let passed =
        VmResults { drill_passed_at: Some(Timestamp(5)), proved_backup: Some(FIRST), ..VmResults::default() };
    cluster.state.vault.results.insert(vm, passed.clone());
    assert_eq!(assess(&cluster, vm)[2].drilled_at, Some(Timestamp(5)));
    let mut failed = cluster.clone();
    failed.state.vault.results.insert(vm, VmResults { drill_failure: Some("no login".into()), ..passed });
    assert_eq!((assess(&failed, vm)[2].drilled_at, data(&failed, vm)), (None, [Unknown; 3]));
    attach(&mut cluster, vm);
    assert_eq!(assess(&cluster, vm)[2].drilled_at, None);
}

#[test]
fn accepted_directory_does_not_cover_an_old_backup() {
    let (mut cluster, vm) = backed_up(3);
    store(&mut cluster).location = Location::Directory("/mnt".into());
    accept_site(&mut cluster, vm, "in another town");
    assert_eq!(lapsed_and_silenced(&cluster, vm), (false, false));
    let mut unreachable = cluster.clone();
    store(&mut unreachable).problems.backup = Some("the share is not mounted".into());
    assert_eq!(lapsed_and_silenced(&unreachable, vm), (true, false));
    cluster.now = cluster.now.after_ms(30 * DAY_MS);
    assert_eq!(lapsed_and_silenced(&cluster, vm), (true, false));
}

#[test]
fn accepted_lack_of_a_backup_ends_with_a_volume_a_backup_or_the_vm() {
    let mut cluster = Cluster::of(&[MEDIUM]);
    let vm = cluster.small_on(1);
    assert!(matches!(accept_site(&mut cluster, vm, " "), Reply::Rejected(_)));
    accept_site(&mut cluster, vm, "a test VM");
    assert_eq!(lapsed_and_silenced(&cluster, vm), (false, true));
    let mut grown = cluster.clone();
    attach(&mut grown, vm);
    assert_eq!(lapsed_and_silenced(&grown, vm), (true, false));
    cluster.done(Command::RecordBackup(RecordBackup { vm }));
    assert_eq!((data(&cluster, vm), lapsed_and_silenced(&cluster, vm)), ([Unknown; 3], (false, false)));
    cluster.delete(vm);
    assert!(cluster.state.accepted_risks.is_empty());
}

#[test]
fn volume_that_backups_leave_out_is_at_risk() {
    let (mut cluster, vm) = backed_up(2);
    let id = attach(&mut cluster, vm);
    cluster.state.volumes.get_mut(&id).unwrap().no_backup = true;
    assert_eq!(data(&cluster, vm), [SomeDisks; 3]);
    let [node, ..] = assess(&cluster, vm);
    assert!(!node.exposure.weaknesses.contains(&Weakness::PartialBackup), "{node:?}");
    assert!(node.reasons.iter().any(|it| it.contains("`holm volume set data --backup on`")), "{node:?}");
}
