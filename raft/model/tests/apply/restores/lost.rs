//! A lost VM awaits its restore until that succeeds, or a user gives its data up.

use holm_model::operation::OperationState;

use super::*;

fn change(change: BackupChange) -> Command {
    Command::ChangeBackups(Box::new(change))
}

impl Cluster {
    fn place_again(&mut self, observed: ObservedState) {
        let (leadership, placements) =
            (self.leadership(), vec![Placement { vm: VM, node: NODE, choice: None }]);
        self.done(Command::SetNodeUp(SetNodeUp { leadership, node: NODE, up: true }));
        self.done(Command::PlaceVms(PlaceVms { leadership, placements, atomic: true }));
        self.report(self.vm().power.run, observed);
    }

    fn awaits_and_is_empty(&self) -> (bool, bool) {
        (lost_disks::awaits_restore(&self.0, self.vm()), lost_disks::is_empty(&self.0, self.vm()))
    }

    /// The result of a site restore whose leader has found no work.
    fn idle_site_restore(&mut self) -> OperationState {
        self.done(change(BackupChange::RestoreSite(SiteRestoreChange::Begin {
            repository: None,
            off: false,
        })));
        let (id, seen) = (self.0.vault.running_site_restore().unwrap().id, self.0.revision);
        let step = SiteRestoreStep::Finish;
        self.done(change(BackupChange::RestoreSite(SiteRestoreChange::Advance { id, seen, step })));
        lost_disks::site_state(&self.0.vault.site_restores[&id].end.as_ref().unwrap().1)
    }
}

#[test]
fn only_a_finished_restore_ends_the_loss() {
    let mut cluster = Cluster::with_vm(None);
    cluster.evacuate();
    cluster.0.vms.get_mut(&VM).unwrap().metadata.protected = true;
    let volumes = request_with_volume("data", "data", 2).volumes;
    let begin = || begin_with(RestoreRequest { volumes: volumes.clone(), ..request() });
    cluster.done(begin());
    cluster.place_again(ObservedState::Stopped);
    cluster.done(cluster.cancel(false));
    assert_eq!(cluster.awaits_and_is_empty(), (true, true));
    assert!(cluster.0.volumes.values().all(|volume| volume.file.lacks_data));
    cluster.done(begin());
    cluster.done(cluster.finish());
    assert_eq!((cluster.awaits_and_is_empty(), cluster.0.volumes.len()), ((false, false), 1));
    assert!(cluster.0.volumes.values().all(|volume| !volume.file.lacks_data));
}

#[test]
fn new_disk_fails_a_site_restore_until_the_loss_is_accepted() {
    let mut cluster = Cluster::with_vm(None);
    cluster.evacuate();
    assert_eq!(cluster.vm().power.want, WantPower::Off);
    cluster.0.vms.get_mut(&VM).unwrap().spec.policies.disk_loss = holm_model::vm::DiskLoss::Recreate;
    cluster.done(power(WantPower::On));
    cluster.place_again(ObservedState::Running);
    cluster.done(power(WantPower::Off));
    assert_eq!(cluster.awaits_and_is_empty(), (true, false));
    assert_eq!(cluster.idle_site_restore(), OperationState::Failed);
    cluster.done(change(BackupChange::AcceptLoss { vm: VM, expected: None }));
    assert_eq!(cluster.idle_site_restore(), OperationState::Succeeded);
}

#[test]
fn advice_names_files_only_if_the_vm_was_saved_to_them() {
    let mut cluster = Cluster::with_vm(None);
    let fault = |cluster: &Cluster| disk_faults::root_missing(&cluster.0, cluster.vm()).worded();
    assert!(fault(&cluster).contains("no record of a backup"));
    cluster.0.vault.exported_at.insert(VM, Timestamp(1));
    assert!(fault(&cluster).contains("`holm vm restore FOLDER --replace-disk --name till`"));
}

#[test]
fn wrong_date_does_not_decide_between_repositories() {
    use holm_model::backup::{Backup, Content, SavedVm};
    const YEAR_2038_MS: u64 = 2_147_483_648_000;

    let mut cluster = Cluster::with_vm(None);
    let mut newest_after = |repository: u128, sequence: u8, at: u64| {
        let vm = Some(SavedVm { id: VM, name: "till".into(), project: "default".into() });
        let content = Content { vm, taken_at: Timestamp(at), ..Content::default() };
        let repository = holm_model::RepositoryId(uuid::Uuid::from_u128(repository));
        let id = holm_model::secret::Digest([sequence; 32]);
        let backup = Backup { id, repository, sequence: sequence.into(), content, damage: None };
        cluster.0.vault.catalog.insert((repository, id), backup);
        lost_disks::backup_of(&cluster.0, cluster.vm(), None).unwrap().sequence
    };
    for (repository, sequence, at) in [(1, 1, 1000), (1, 2, YEAR_2038_MS), (2, 3, 2000), (2, 4, 0)] {
        assert_eq!(newest_after(repository, sequence, at), u64::from(sequence));
    }
}

#[test]
fn replacement_of_a_node_drops_an_evacuated_disk_only_after_a_confirmation() {
    let mut cluster = Cluster::with_vm(None);
    let node = |name: &str, host: &str| AddNode {
        name: name.into(),
        peer_addr: format!("{host}:1"),
        api_addr: format!("{host}:2"),
    };
    cluster.done(Command::AddNode(node("n2", "other")));
    cluster.0.nodes.get_mut(&NodeId(2)).unwrap().up = true;
    cluster.evacuate();
    let replace = |confirm_node_off| {
        let replaces = Some(access::Replacement { node: NODE, confirm_node_off });
        let admission = Admission::Open { add: node("n1", "new"), replaces };
        Command::AddMember(AddMember { admission, witness: false })
    };
    assert!(cluster.apply(replace(false)).unwrap_err().contains("`till` that may be the only copy"));
    cluster.done(replace(true));
}

#[test]
fn evacuated_disk_gives_way_after_later_items() {
    let mut cluster = Cluster::with_vm(None);
    cluster.evacuate();
    let left = cluster.0.trash.values().next().unwrap();
    let later = trash::TrashItem { is_newer: false, began: Revision(left.began.0 + 1), ..left.clone() };
    assert!(later.rank() < left.rank());
}
