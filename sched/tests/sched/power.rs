//! The rules for a power failure, checked with a model of a site.

mod scenario;
mod site;
mod ups;

use holm_model::codes;
use holm_model::power_setup::risks;

use self::scenario::{Cycle, Event, Rule, Scenario, Violation, Wiring};
use self::site::Site;

const USUAL: Scenario = Scenario {
    wiring: Wiring::Shared,
    cycle: Cycle::Works,
    may_power_off: [true; 3],
    has_max_battery: false,
    outage_s: 40,
    event: None,
};

/// The violation in a run, unless `holm check` has warned of exactly that.
fn violation(scenario: Scenario, without: Option<Rule>) -> Option<Violation> {
    let mut site = Site::new(scenario, without);
    let risks = risks(&site.cluster.state);
    site.run().err().filter(|violation| match violation {
        Violation::VmStaysOff => {
            !risks.contains(&codes::power_no_cycle(&"ups0")) || site.power_offs == [0; 3]
        }
        Violation::StartOnLowBattery => !risks.contains(&codes::power_ups_assumed(&"n2", &"ups0")),
        Violation::StartBeforeCycle | Violation::NeedlessPowerOff => true,
    })
}

fn check_every(nth: usize) {
    let sample = scenario::all().into_iter().step_by(nth);
    let found: Vec<_> = sample.filter_map(|it| Some(format!("{:?}: {it:?}", violation(it, None)?))).collect();
    assert!(found.is_empty(), "{}", found.join("\n"));
}

#[test]
fn sample_of_scenarios_keeps_the_rules() {
    check_every(37);
}

#[test]
#[ignore = "slow: tries every scenario"]
fn all_scenarios_keep_the_rules() {
    check_every(1);
}

#[test]
fn each_rule_that_is_switched_off_has_a_counterexample() {
    for (rule, event, expected) in [
        (Rule::CheckCycleResult, None, Violation::VmStaysOff),
        (Rule::ReportForDeadNode, Some((Event::FirstHostDies, 24)), Violation::VmStaysOff),
        (Rule::HoldStarts, Some((Event::HostsReset, 20)), Violation::StartOnLowBattery),
        (Rule::WaitForPendingCycle, None, Violation::StartBeforeCycle),
        (Rule::RememberAcrossRestarts, Some((Event::DaemonsRestart, 30)), Violation::StartBeforeCycle),
        (Rule::TellUpsesApart, None, Violation::NeedlessPowerOff),
        (Rule::PowerOffOnlyIfFailing, None, Violation::NeedlessPowerOff),
    ] {
        let mut candidates = scenario::all().into_iter().filter(|it| it.event == event);
        let found = candidates.find(|it| violation(*it, Some(rule)) == Some(expected));
        assert_eq!(found.map(|it| violation(it, None)), Some(None), "{rule:?}: {found:?}");
    }
}

#[test]
fn only_the_right_hosts_power_off_and_all_vms_return() {
    let uncycled = Scenario { cycle: Cycle::Absent, outage_s: 120, ..USUAL };
    let orphaned = Scenario {
        may_power_off: [true, false, false],
        outage_s: 100,
        event: Some((Event::FirstHostDies, 30)),
        ..uncycled
    };
    for (scenario, power_offs) in [
        (USUAL, [1, 1, 1]),
        (uncycled, [1, 1, 1]),
        (Scenario { outage_s: 24, ..uncycled }, [0, 0, 0]),
        (Scenario { cycle: Cycle::Fails, ..USUAL }, [0, 0, 0]),
        (Scenario { may_power_off: [false, true, true], ..USUAL }, [0, 1, 1]),
        (Scenario { wiring: Wiring::OneEach, ..uncycled }, [1, 0, 0]),
        (Scenario { wiring: Wiring::OneSetting, ..uncycled }, [1, 1, 1]),
        (Scenario { wiring: Wiring::OneSetting, ..orphaned }, [1, 0, 0]),
        (Scenario { wiring: Wiring::OneReader, ..orphaned }, [1, 0, 0]),
    ] {
        let mut site = Site::new(scenario, None);
        assert_eq!((site.run(), site.power_offs), (Ok(()), power_offs), "{scenario:?}");
    }
}

fn shuts_down(scenario: Scenario) -> bool {
    let mut site = Site::new(scenario, None);
    site.run().unwrap();
    site.cluster.state.shutdown.is_some()
}

#[test]
fn lost_contact_is_low_only_on_battery() {
    let event = Some((Event::DriverDies, 5));
    assert_eq!([2, 10].map(|outage_s| shuts_down(Scenario { outage_s, event, ..USUAL })), [false, true]);
}

#[test]
fn restart_keeps_the_time_on_battery() {
    assert!(shuts_down(Scenario {
        has_max_battery: true,
        outage_s: 7,
        event: Some((Event::DaemonsRestart, 5)),
        ..USUAL
    }));
}

#[test]
fn risky_setups_are_named_beforehand() {
    let assumed = ["n2", "n3"].map(|node| codes::power_ups_assumed(&node, &"ups0")).to_vec();
    for (scenario, expected) in [
        (USUAL, Vec::new()),
        (Scenario { cycle: Cycle::Absent, may_power_off: [false; 3], ..USUAL }, Vec::new()),
        (Scenario { cycle: Cycle::Absent, ..USUAL }, vec![codes::power_no_cycle(&"ups0")]),
        (Scenario { may_power_off: [false, true, true], ..USUAL }, vec![codes::power_cycle_cuts_host(&"n1")]),
        (Scenario { wiring: Wiring::OneSetting, ..USUAL }, assumed),
    ] {
        assert_eq!(risks(&Site::new(scenario, None).cluster.state), expected, "{scenario:?}");
    }
}
