//! The commands and the record of readiness checks.

use holm_model::alert::{AlertKind, Subject};
use holm_model::command::*;
use holm_model::readiness::{Readiness, ReadinessRecord, ReadinessState};
use holm_model::*;

use super::{cells, committed, entry, trouble, uuid, vm};

fn check() -> Readiness {
    Readiness {
        port: Some(80),
        path: Some("/health".into()),
        timeout_s: Some(90),
        address: Some([192, 0, 2, 9].into()),
        agent: true,
        permanent: true,
        fail_after_s: Some(30),
        max_reboots: 3,
    }
}

fn report(result: ReadinessResult) -> Command {
    Command::ReportReadiness(ReportReadiness {
        vm: vm(),
        epoch: Epoch(Revision(7)),
        run: 2,
        check: check(),
        boot: "a".into(),
        result,
    })
}

pub fn commands() -> Vec<Command> {
    vec![report(ReadinessResult::Failed { cause: "no response".into(), wants_reboot: true })]
}

#[test]
fn commands_need_version_9_and_are_written_unchanged() {
    let readiness = Some(Box::new(check()));
    let raise = vec![((AlertKind::VmNotReady, Subject::Vm(vm())), "cause".into())];
    for (name, command) in [
        ("booting", report(ReadinessResult::Booting)),
        ("passed", report(ReadinessResult::Passed)),
        ("readiness", Command::CreateVm(CreateVm { readiness: readiness.clone(), ..CreateVm::default() })),
        ("readiness", Command::SetVmPolicies(SetVmPolicies { readiness, ..SetVmPolicies::default() })),
        (
            "readiness",
            Command::ChangeAlerts(ChangeAlerts { leadership: Revision(2), raise, resolve: Vec::new() }),
        ),
    ] {
        assert_eq!(command.needs_version(), 9);
        let (file, entry) = (format!("entry-{}-{name}.mp", command.name()), entry(command));
        let committed = committed(&file, &entry.encode());
        assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
    }
}

#[test]
fn record_is_read_and_written_unchanged() {
    let mut state = State::default();
    for command in trouble::in_trouble() {
        let mut entry = Entry { rules: 2, ..entry(command) };
        entry.proposal.key = None;
        apply(&mut state, &entry);
    }
    let vm = state.vms.get_mut(&VmId(uuid(2))).unwrap();
    vm.spec.readiness = Some(Box::new(check()));
    vm.readiness = Some(Box::new(ReadinessRecord {
        epoch: Epoch(Revision(7)),
        run: 2,
        state: ReadinessState::Failed,
        passed_in: Some("a".into()),
        last_failure: Some((Timestamp(4), "no response".into())),
        reboots: vec![Timestamp(3)],
    }));
    cells::check("snapshot-readiness.mp", &state);
}
