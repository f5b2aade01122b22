//! A restore neither overwrites a volume that backups leave out, nor gives the VM an empty one in its place.

use holm_model::backup::{Backup, Content, SavedVm};
use holm_model::volume::FileProblem;

use super::*;

impl Cluster {
    /// The VM `till` is off, and has the volume `video`.
    fn with_volume() -> (Self, VolumeId) {
        let mut cluster = Self::with_vm(Some(video()));
        cluster.done(cluster.finish());
        let id = cluster.vm().spec.volumes[0];
        (cluster, id)
    }
}

fn video() -> RestoreRequest {
    request_with_volume("video", "video", 3)
}

fn exclude(id: VolumeId, no_backup: bool) -> Command {
    Command::SetVolumeBackup(SetVolumeBackup { id, no_backup, expected: None })
}

#[test]
fn excluded_volume_is_never_the_target_of_a_restore() {
    let (mut cluster, id) = Cluster::with_volume();
    cluster.done(exclude(id, true));
    let refusal = cluster.apply(begin_with(video())).unwrap_err();
    assert!(refusal.contains("`holm volume set video --backup on`"), "{refusal}");
    cluster.done(exclude(id, false));
    cluster.done(begin_with(video()));
    let refusal = cluster.apply(exclude(id, true)).unwrap_err();
    assert!(refusal.contains("an unfinished restore of VM `till`"), "{refusal}");
}

#[test]
fn lost_vm_is_restored_without_its_excluded_volume() {
    let mut cluster = Cluster::with_vm(None);
    let id = VolumeId(Uuid::from_u128(7));
    let create = CreateLocalVolume { id, name: "video".into(), size_gib: 3, no_backup: true };
    cluster.done(Command::CreateLocalVolume(create));
    cluster.evacuate();
    // The removal of a node leaves its volumes like this.
    cluster.0.vms.get_mut(&VM).unwrap().spec.volumes.push(id);
    cluster.0.volumes.get_mut(&id).unwrap().file.problem = Some(FileProblem::Lost("n0".into()));
    cluster.done(begin());
    assert_eq!((cluster.vm().spec.volumes.len(), cluster.0.volumes[&id].is_lost()), (0, true));
}

#[test]
fn other_choice_of_disks_is_another_restore() {
    let (mut cluster, _) = Cluster::with_volume();
    cluster.done(begin_with(RestoreRequest { disk_sha256: request().disk_sha256, ..video() }));
    let whole = cluster.operation();
    cluster.done(begin_with(RestoreRequest { positions: Some(vec![0]), ..video() }));
    assert_ne!(cluster.operation(), whole);
    let command = cluster.0.operations[&cluster.operation()].continue_command().unwrap().worded();
    assert!(command.ends_with(" --only-disk video"), "{command}");
}

#[test]
fn last_backup_of_an_excluded_volume_outlasts_the_retention() {
    let (mut cluster, id) = Cluster::with_volume();
    cluster.done(exclude(id, true));
    let series = [DiskId::from(VM), id.into()].map(|disk| disk_series::of_disk(&cluster.0, disk));
    let backups = [(1_u8, 2_usize), (2, 2), (3, 1), (4, 1)].map(|(sequence, disks)| {
        let vm = Some(SavedVm { id: VM, name: "till".into(), project: "default".into() });
        let content = Content { vm, series: series[..disks].to_vec(), ..Content::default() };
        let (id, repository) = (holm_model::secret::Digest([sequence; 32]), RepositoryId(Uuid::from_u128(1)));
        Backup { id, repository, sequence: sequence.into(), content, damage: None }
    });
    for backup in &backups {
        cluster.0.vault.catalog.insert((backup.repository, backup.id), backup.clone());
    }
    let kept = disk_series::last_backups(&cluster.0, cluster.vm(), &backups.each_ref());
    assert_eq!(backups.each_ref().map(|it| kept.contains(&it.id)), [false, true, false, true]);
    assert_eq!(
        backups.each_ref().map(|it| disk_series::is_last_of_disk(&cluster.0, it)),
        [false, true, false, false]
    );
}
