//! A restore with a completion succeeds only when its VM has its settings and runs.

use holm_model::vm::{Completion, VmStatus};

use super::*;

fn completed() -> RestoreRequest {
    let snapshot_schedule = Some(NewSchedule { every_s: 3_600, keep: 3, max_pause_s: 60 });
    let completion =
        Completion { protects: true, snapshot_schedule, stops_vm: true, ..Completion::default() };
    RestoreRequest { completion: Some(completion), unattended: Some(Default::default()), ..request() }
}

/// A new VM whose disks have just arrived.
fn starting() -> (Cluster, OperationId) {
    let mut cluster = Cluster::with_vm(Some(completed()));
    let operation = cluster.operation();
    cluster.done(cluster.finish());
    (cluster, operation)
}

/// An existing VM that its restore has stopped.
fn stopped() -> (Cluster, OperationId) {
    let mut cluster = Cluster::with_vm(None);
    cluster.done(begin_with(completed()));
    assert!(cluster.apply(cluster.advance(Milestone::Commit)).unwrap_err().contains("is not off"));
    cluster.report(1, ObservedState::Stopped);
    let operation = cluster.operation();
    (cluster, operation)
}

fn failure(operation: OperationId) -> Command {
    let result = operation::JobResult::Failed { reason: "no capacity".into() };
    Command::FinishJob(FinishJob { operation, node: NODE, result })
}

#[track_caller]
fn assert_remains(cluster: &Cluster, operation: OperationId, words: &str) {
    let result = cluster.result(operation);
    let OperationResult::Incomplete { remains } = result else { panic!("{result:?}") };
    assert!(remains.worded().contains(words), "{}", remains.worded());
    assert_ne!(cluster.vm().status, VmStatus::Deleting);
}

#[test]
fn restore_succeeds_when_its_vm_runs() {
    let (mut cluster, operation) = starting();
    let vm = cluster.vm();
    assert_eq!((vm.metadata.protected, vm.snapshots.schedule.as_ref().unwrap().keep), (true, 3));
    assert!(cluster.apply(failure(operation)).is_err(), "a late report deletes nothing");
    begin_generation(&mut cluster.0, Timestamp(2), &"a backup".into(), false, &Default::default());
    assert!(cluster.0.operations[&operation].is_running());
    cluster.report(1, ObservedState::Running);
    assert_eq!((cluster.result(operation), cluster.vm().restored), (&OperationResult::Succeeded, None));
}

#[test]
fn interrupted_start_fails_the_restore_and_keeps_the_vm() {
    let (mut cluster, operation) = starting();
    cluster.report(1, ObservedState::Failed { reason: "the kernel is missing".into() });
    assert_remains(&cluster, operation, "the kernel is missing");

    let (mut cluster, operation) = starting();
    cluster.done(power(WantPower::Off));
    assert_remains(&cluster, operation, "the VM was stopped");

    let (mut cluster, operation) = starting();
    let cancel = CancelOperation { operation, force: false, damaged_input: false, expected: None };
    cluster.done(Command::CancelOperation(cancel));
    assert_remains(&cluster, operation, "`admin` cancelled");
}

#[test]
fn deletion_or_loss_of_a_starting_vm_fails_the_restore() {
    let (mut cluster, operation) = starting();
    cluster.done(Command::DiscardVm(DeleteVm { vm: VM, expected: None }));
    assert_eq!(cluster.result(operation), &OperationResult::VmDeleted);

    let (mut cluster, operation) = starting();
    cluster.0.vms.get_mut(&VM).unwrap().metadata.protected = false;
    cluster.evacuate();
    assert_remains(&cluster, operation, "left node `n1`");
}

#[test]
fn shutdown_postpones_the_start() {
    let (mut cluster, operation) = stopped();
    cluster.done(Command::ChangeShutdown(ShutdownChange::Begin { limit_s: 600, powers_off: false }));
    cluster.done(cluster.finish());
    assert_remains(&cluster, operation, "the cluster is shut down");
    assert!(cluster.0.shutdown.as_ref().unwrap().stopped.contains_key(&VM));
}

#[test]
fn stopped_vm_starts_again_only_on_unchanged_disks() {
    for (commits, want) in [(false, WantPower::On), (true, WantPower::Off)] {
        let (mut cluster, _) = stopped();
        cluster.done(begin_with(RestoreRequest { taken_at: "later".into(), ..completed() }));
        if commits {
            cluster.done(cluster.advance(Milestone::Commit));
        }
        cluster.done(failure(cluster.operation()));
        assert_eq!((cluster.vm().power.want, cluster.vm().metadata.protected), (want, false));
    }
}

#[test]
fn stop_during_the_restore_keeps_the_vm_off() {
    let (mut cluster, operation) = stopped();
    cluster.done(power(WantPower::Off));
    cluster.done(cluster.finish());
    assert_eq!(cluster.result(operation), &OperationResult::Succeeded);
    assert_eq!((cluster.vm().power.want, cluster.vm().metadata.protected), (WantPower::Off, true));
}

#[test]
fn recovered_cluster_does_not_replace_disks_again() {
    let (mut cluster, operation) = stopped();
    begin_generation(&mut cluster.0, Timestamp(2), &"a backup".into(), false, &Default::default());
    assert_eq!(
        (cluster.result(operation), cluster.vm().power.want),
        (&OperationResult::Recovered, WantPower::On)
    );
}

#[test]
fn start_that_needs_an_admission_is_left_to_the_node() {
    let mut cluster = Cluster::with_vm(Some(completed()));
    let operation = cluster.operation();
    cluster.0.vms.get_mut(&VM).unwrap().spec.availability = vm::Availability::Failover;
    cluster.0.scheduler.n_plus_one = policy::NPlusOne::Refuse;
    cluster.0.scheduler.revision = cluster.0.revision;
    cluster.done(cluster.finish());
    assert_eq!((cluster.vm().power.want, cluster.0.operations[&operation].starts_vm), (WantPower::Off, true));
    cluster.done(failure(operation));
    assert_remains(&cluster, operation, "no capacity");
}
