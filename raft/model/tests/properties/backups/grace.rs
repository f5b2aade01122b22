//! The way of a backup from its expiry to the prune.

use super::*;

impl Site {
    /// The backups of days 1 and 2 have expired, one after the other.
    fn with_expired() -> Self {
        let mut site = Self::new().without_drills();
        (1..=4).for_each(|day| site.run_on(day));
        site
    }

    fn removed_days(&self) -> Vec<u32> {
        let of_vm = self.state.vault.removed.values().filter(|it| it.backup.vm() == Some(vm_id(0)));
        let mut days: Vec<_> = of_vm.filter_map(|it| Some(it.backup.content.date?.day)).collect();
        days.sort_unstable();
        days
    }

    /// Begins the next turn, which must be of this kind, and ends it.
    fn end_turn(&mut self, kind: &str, end: impl Fn(&Run) -> TurnEnd) {
        let report = |run: &Run| {
            assert_eq!(run.task.kind(), kind);
            BackupReport::End(end(run))
        };
        (0..2).for_each(|_| assert!(self.change(advance(&self.state, report).unwrap())));
    }
}

#[test]
fn grace_period_ends_after_seven_days() {
    let mut site = Site::with_expired();
    site.now = site.now.after_ms(7 * DAY_MS - 1);
    site.run_on(5);
    assert_eq!(site.removed_days(), [1, 2, 3]);
    site.now = site.now.after_ms(1);
    site.run_on(6);
    assert_eq!(site.removed_days(), [3, 4]);
}

#[test]
fn jump_of_the_clock_ends_no_grace_period() {
    let mut site = Site::with_expired();
    site.good(Command::SetClock(SetClock { leadership: Revision(4), by_ms: 400 * DAY_MS.cast_signed() }));
    site.now = site.now.after_ms(400 * DAY_MS);
    site.run_on(404);
    assert_eq!(site.removed_days(), [1, 2]);
    site.now = site.now.after_ms(400 * DAY_MS);
    begin_generation(&mut site.state, site.now, &"a node".into(), true, &Default::default());
    assert!(site.change(BackupChange::BeginRun { repository: REPOSITORY, request: BackupRequest::Prune }));
    assert_eq!(site.removed_days(), [1, 2]);
}

#[test]
fn dates_in_the_future_refresh_no_age_and_block_no_drill() {
    let mut site = Site::new().without_drills();
    site.run_on(1);
    let (vm, future) = (vm_id(0), site.now.after_ms(4_000 * DAY_MS));
    let vault = &mut site.state.vault;
    let mut backup = vault.catalog.values().find(|it| it.vm() == Some(vm)).unwrap().clone();
    // The next check finds it intact, and so counts the VM's backups again.
    let repository = vault.repositories.get_mut(&REPOSITORY).unwrap();
    repository.last_sequence += 1;
    (backup.sequence, backup.content.taken_at, backup.damage) =
        (repository.last_sequence, future, Some("away".into()));
    vault.catalog.insert((REPOSITORY, backup.id), backup);
    vault.results.insert(vm, VmResults { drill_attempted_at: Some(future), ..VmResults::default() });
    assert!(site.change(run_schedule(ScheduleCause::Request, 2)));
    (0..3).for_each(|_| site.do_turn());
    let saved_at = site.state.backups[&vm];
    site.now = site.now.after_ms(3 * DAY_MS);
    site.end_turn("backup-check", |run| success(run, 0));
    assert_eq!((site.state.backups[&vm], site.state.vault.results.get(&vm)), (saved_at, None));
}

#[test]
fn failed_check_expires_and_releases_nothing() {
    let mut site = Site::with_expired();
    let damaged: Vec<_> = site.state.vault.catalog.keys().map(|key| (key.1, "lost".to_owned())).collect();
    site.now = site.now.after_ms(30 * DAY_MS);
    assert!(site.change(run_schedule(ScheduleCause::Request, 5)));
    (0..3).for_each(|_| site.do_turn());
    site.end_turn("backup-check", |run| {
        let TurnEnd::Checked(checked) = success(run, 0) else { panic!() };
        TurnEnd::Checked(Checked {
            damaged_backups: damaged.clone(),
            problem: Some("lost".into()),
            ..checked
        })
    });
    assert_eq!((site.days_of(0), site.removed_days()), (vec![Some(3), Some(4), Some(5)], vec![1, 2]));
}

#[test]
fn full_store_releases_the_oldest_and_stops_when_prunes_fail() {
    let (mut site, full) = (Site::with_expired(), |_: &Run| TurnEnd::StoreFull("full".into()));
    assert!(site.change(run_schedule(ScheduleCause::Request, 5)));
    site.end_turn("backup", full);
    site.end_turn("backup-check", |run| success(run, 0));
    site.end_turn("backup-prune", |run| success(run, 0));
    assert_eq!(site.removed_days(), [1, 2]);
    site.end_turn("backup", full);
    assert_eq!(site.removed_days(), [2]);
    site.end_turn("backup-prune", |_| TurnEnd::StoreFailed("full".into()));
    site.end_turn("backup", full);
    site.finish(0);
    assert_eq!(site.removed_days(), [2]);
    assert_eq!(site.state.operations[&site.last_run()].state(), OperationState::Failed);
}

#[test]
fn full_store_repeats_a_check_that_has_failed() {
    let mut site = Site::with_expired();
    site.state.vault.repositories.get_mut(&REPOSITORY).unwrap().problems.check = Some("away".into());
    assert!(site.change(run_schedule(ScheduleCause::Request, 5)));
    site.end_turn("backup", |_| TurnEnd::StoreFull("full".into()));
    site.end_turn("backup-check", |_| TurnEnd::StoreFailed("away".into()));
    site.end_turn("backup-prune", |run| success(run, 0));
    site.end_turn("backup", |_| TurnEnd::StoreFull("full".into()));
    assert_eq!(site.removed_days(), [1, 2]);
}

#[test]
fn vm_that_does_not_fit_keeps_nothing_else_from_its_backup() {
    let mut site = Site::new().without_drills();
    assert!(site.change(run_schedule(ScheduleCause::Request, 1)));
    site.end_turn("backup", |_| TurnEnd::StoreFull("full".into()));
    site.finish(0);
    assert_eq!((site.state.vault.catalog.len(), site.alerts()), (2, vec![AlertKind::BackupFailed]));
}

#[test]
fn upload_outlasts_an_outage_but_gives_way_before_a_grace_period() {
    let mut site = Site::with_expired();
    let index = Digest([0xee; 32]);
    assert!(site.change(run_schedule(ScheduleCause::Request, 5)));
    site.state.vault.repositories.get_mut(&REPOSITORY).unwrap().indexes.insert(index, Some(vm_id(0)));
    site.end_turn("backup", |_| TurnEnd::StoreFailed("away".into()));
    site.finish(0);
    let upload = |site: &Site| site.state.vault.repositories[&REPOSITORY].indexes[&index];
    assert_eq!(upload(&site), Some(vm_id(0)));

    let request = BackupRequest::SaveVms { vms: vec![vm_id(1)], max_pause_s: 60 };
    assert!(site.change(BackupChange::BeginRun { repository: REPOSITORY, request }));
    site.end_turn("backup", |_| TurnEnd::StoreFull("full".into()));
    assert_eq!((upload(&site), site.removed_days()), (None, vec![1, 2]));
}

#[test]
fn upgrade_distrusts_the_disk_of_a_vm_that_has_changed_since_its_backup() {
    let mut site = Site::new().without_drills();
    site.run_on(1);
    site.state.cluster.as_mut().unwrap().version = 7;
    site.state.vms.get_mut(&vm_id(0)).unwrap().root.exists = true;
    site.good(Command::RaiseVersion(RaiseVersion { to: 8 }));
    assert_ne!(disk_series::of_disk(&site.state, vm_id(0).into()), vm_id(0).into());
}
