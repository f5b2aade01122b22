//! The list of problems in a check.

use holm_api::check::Level::{Note, Wrong};
use holm_api::check::{AlertKind, Finding, HealthProblem, ProblemList, Severity};
use holm_check::Observations;

use crate::fixtures::{at, failed, replicated, simulated};
use crate::{healthy, of};

fn problem(kind: AlertKind, subject_id: &str) -> HealthProblem {
    HealthProblem {
        kind: kind.as_str().into(),
        severity: kind.severity(),
        check: kind.check().into(),
        subject_kind: String::new(),
        subject_id: subject_id.into(),
        name: String::new(),
        project: None,
        headline: String::new(),
        message: "listed".into(),
        details: Vec::new(),
        action: Default::default(),
    }
}

fn with(problem: HealthProblem) -> Observations {
    Observations { problems: Some(ProblemList { problems: vec![problem], omitted: 0 }), ..healthy() }
}

#[test]
fn problem_of_a_vm_appears_once() {
    let degraded = replicated("degraded", Some("why"), "outdated");
    for (kind, vm) in [(AlertKind::VmFailed, failed()), (AlertKind::VmUnprotected, degraded)] {
        let listed = with(problem(kind, &vm.id.to_string()));
        assert_eq!(of(&Observations { vms: vec![vm], ..listed }, kind.check()), [(Wrong, "listed".into())]);
    }
}

#[test]
fn each_detail_has_a_line() {
    let details = vec!["a".into(), "b".into()];
    let observed = with(HealthProblem { details, ..problem(AlertKind::NodeDegraded, "3") });
    assert_eq!(of(&observed, "conditions"), [(Wrong, "a".into()), (Wrong, "b".into())]);
}

#[test]
fn only_planned_work_excuses_a_failed_probe() {
    for (severity, level) in [(Severity::Critical, Wrong), (Severity::Warning, Wrong), (Severity::Note, Note)]
    {
        let mut observed = with(HealthProblem { severity, ..problem(AlertKind::NodeDown, "3") });
        observed.responses[2].1 = Err("refused".into());
        assert_eq!(of(&observed, "nodes"), [(level, "n3 does not respond at 10.0.0.3:7460: refused".into())]);
    }
}

#[test]
fn older_daemon_provides_its_findings_or_fails_the_check() {
    let mut observed = Observations { problems: None, ..healthy() };
    assert_eq!((of(&observed, "problems")[0].0, of(&observed, "vms")), (Wrong, vec![]));
    observed.served = Some(["vms", "nodes"].map(|check| Finding::new(check, Wrong, "served")).into());
    assert_eq!((of(&observed, "problems"), of(&observed, "vms")), (vec![], vec![(Wrong, "served".into())]));
    assert_eq!(of(&observed, "nodes"), of(&healthy(), "nodes"));
}

#[test]
fn vm_that_an_older_daemon_overlooks_is_wrong() {
    let check = |words: &str, change: fn(&mut Observations)| {
        let mut observed = Observations { problems: None, served: Some(Vec::new()), ..healthy() };
        observed.vms[0].node_id = Some(3);
        change(&mut observed);
        let found = of(&observed, "vms");
        assert!(matches!(&found[..], [(Wrong, text)] if text.contains(words)), "{found:?}");
    };
    check("has failed", |it| it.vms = vec![failed()]);
    check("only simulated", |it| it.nodes[2].hypervisor = Some(simulated()));
    check("off for maintenance", |it| {
        it.nodes[2].up = false;
        it.nodes[2].maintenance = Some(holm_api::Maintenance { since: at("08:00:00"), reason: None });
    });
}

#[test]
fn unknown_time_zone_is_wrong() {
    let observed = Observations { time_zone_problems: vec!["uses UTC".into()], ..healthy() };
    assert_eq!(of(&observed, "backups"), [(Wrong, "uses UTC".into())]);
}
