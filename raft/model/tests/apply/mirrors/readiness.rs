//! A node's attempts at the readiness check of `db`, and the alerts and reboots that follow.

use holm_model::alert::{AlertKind, Subject};
use holm_model::command::*;
use holm_model::condition::DISK_READ_ONLY;
use holm_model::node::Condition;
use holm_model::readiness::{self, Attempt, Readiness, ReadinessState, Tracker};
use holm_model::vm::{StopMode, WantPower};

use super::screens::{set_cd, switch};
use super::site::*;

struct Guest {
    site: Site,
    tracker: Tracker,
}

fn set(port: u16) -> Command {
    let check = Readiness { port: Some(port), permanent: true, max_reboots: 2, ..Readiness::default() };
    Command::SetVmPolicies(SetVmPolicies {
        vm: DB,
        readiness: Some(Box::new(check)),
        ..SetVmPolicies::default()
    })
}

fn hung() -> Attempt {
    Attempt::Failed("no response".into())
}

impl Guest {
    fn ready() -> Self {
        let mut guest = Self { site: super::alerts::watched(), tracker: Tracker::default() };
        guest.site.done(set(80));
        guest.spend(1, "a", Attempt::Passed);
        guest
    }

    fn next_second(&mut self, boot: &str, attempt: Attempt) -> Option<Command> {
        let site = &mut self.site;
        site.now.0 += 1_000;
        self.tracker
            .decide(&site.state, site.vm(), boot, attempt, site.now, site.now.0)
            .map(Command::ReportReadiness)
    }

    /// Returns the state and the run after these seconds.
    fn spend(&mut self, seconds: usize, boot: &str, attempt: Attempt) -> (ReadinessState, u64) {
        for attempt in std::iter::repeat_n(attempt, seconds) {
            if let Some(report) = self.next_second(boot, attempt) {
                self.site.done(report);
            }
        }
        (readiness::state_of(self.site.vm()), self.site.vm().power.run)
    }
}

#[test]
fn hung_guest_alerts_at_once_and_is_rebooted_gracefully_up_to_its_limit() {
    let mut guest = Guest::ready();
    for run in 1..=2 {
        assert_eq!(guest.spend(60, "a", hung()), (ReadinessState::Ready, run));
        assert_eq!(guest.spend(1, "a", hung()), (ReadinessState::Waiting, run + 1));
        assert_eq!(guest.site.vm().power.stop, StopMode::Graceful { timeout_s: 60 });
        assert!(guest.site.state.alerts.firing.contains_key(&(AlertKind::VmNotReady, Subject::Vm(DB))));
        guest.site.settle();
        guest.spend(1, "a", Attempt::Passed);
    }
    assert_eq!(guest.spend(600, "a", hung()), (ReadinessState::Failed, 3));
    assert_eq!(guest.next_second("a", hung()), None, "only changes are reported");
    guest.site.now.0 += 24 * HOUR_MS;
    assert_eq!(guest.spend(61, "a", hung()).1, 4);
}

#[test]
fn guest_is_rebooted_only_if_it_has_passed_this_check_in_this_boot() {
    let mut guest = Guest::ready();
    assert_eq!(guest.spend(200, "b", hung()), (ReadinessState::Waiting, 1));
    assert_eq!(guest.spend(200, "c", hung()), (ReadinessState::Failed, 1), "a boot loop is a failure");
    assert_eq!(guest.spend(1, "c", Attempt::Passed), (ReadinessState::Ready, 1));
    guest.site.done(set(81));
    assert_eq!(guest.spend(600, "c", hung()), (ReadinessState::Failed, 1));
}

#[test]
fn guest_gets_its_full_time_after_held_io_a_pause_or_a_new_daemon() {
    let mut guest = Guest::ready();
    assert_eq!(guest.spend(600, "a", Attempt::Obstructed("held I/O".into())), (ReadinessState::Failed, 1));
    assert_eq!(guest.spend(60, "a", hung()).1, 1);
    guest.tracker.interrupt();
    assert_eq!(guest.spend(60, "a", hung()).1, 1);
    guest.tracker = Tracker::default();
    assert_eq!(guest.spend(60, "a", hung()).1, 1);
    assert_eq!(guest.spend(1, "a", hung()).1, 2);
}

#[test]
fn report_that_another_event_has_overtaken_reboots_nothing() {
    let events: &[fn(&mut Site)] = &[
        |site| site.done(Command::SetVmPaused(SetVmPaused { vm: DB, paused: true, expected: None })),
        |site| site.done(power(WantPower::Off)),
        |site| site.done(set(81)),
        |site| site.set_up(A, false),
        |site| site.done(super::failover::migrate(B)),
        |site| {
            let node = &site.state.nodes[&A];
            let mut report = crate::reports::empty(Default::default());
            report.inventory = node.report.as_ref().unwrap().inventory.clone();
            let fault = Condition { message: "read-only".into(), since: site.now };
            report.conditions.insert(DISK_READ_ONLY.into(), fault);
            let (peer_addr, api_addr) = (node.peer_addr.clone(), node.api_addr.clone());
            site.done(Command::ReportNode(ReportNode {
                node: A,
                sequence: 999,
                peer_addr,
                api_addr,
                report,
            }));
        },
    ];
    for (number, event) in events.iter().enumerate() {
        let mut guest = Guest::ready();
        guest.spend(60, "a", hung());
        let report = guest.next_second("a", hung()).unwrap();
        event(&mut guest.site);
        guest.site.done(report);
        assert_eq!(guest.site.vm().power.run, 1, "event {number}");
    }
}

#[test]
fn hung_guest_is_rebooted_although_it_has_a_cd() {
    let mut guest = Guest::ready();
    guest.site.done(switch(true));
    guest.site.done(set_cd(holm_model::screen::Drive::First, Some(IMAGE)));
    assert_eq!(guest.spend(61, "a", hung()), (ReadinessState::Waiting, 2));
}
