//! The setups and the events that the model combines. The first host's UPS loses its mains in the first second.

pub const MAX_BATTERY_S: u64 = 5;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wiring {
    /// All nodes name the same UPS.
    Shared,
    OneEach,
    /// Only the first node names the shared UPS.
    OneSetting,
    /// The other nodes also cannot reach its server.
    OneReader,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cycle {
    Works,
    Fails,
    Absent,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    DriverDies,
    FirstHostDies,
    DaemonsRestart,
    HostsReset,
    Cancel,
}

/// A safeguard of the daemon. The model switches it off by falsifying an input or by ignoring a decision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rule {
    CheckCycleResult,
    ReportForDeadNode,
    HoldStarts,
    WaitForPendingCycle,
    RememberAcrossRestarts,
    TellUpsesApart,
    PowerOffOnlyIfFailing,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Violation {
    VmStaysOff,
    StartOnLowBattery,
    StartBeforeCycle,
    NeedlessPowerOff,
}

#[derive(Clone, Copy, Debug)]
pub struct Scenario {
    pub wiring: Wiring,
    pub cycle: Cycle,
    pub may_power_off: [bool; 3],
    pub has_max_battery: bool,
    pub outage_s: u64,
    pub event: Option<(Event, u64)>,
}

pub fn all() -> Vec<Scenario> {
    let kinds =
        [Event::DriverDies, Event::FirstHostDies, Event::DaemonsRestart, Event::HostsReset, Event::Cancel];
    let timed = kinds.into_iter().flat_map(|kind| [5, 20, 24, 30, 36].map(|at_s| Some((kind, at_s))));
    let mut all = Vec::new();
    for event in [None].into_iter().chain(timed) {
        for wiring in [Wiring::Shared, Wiring::OneEach, Wiring::OneSetting, Wiring::OneReader] {
            for cycle in [Cycle::Works, Cycle::Fails, Cycle::Absent] {
                for may_power_off in [[true; 3], [false, true, true], [true, false, false], [false; 3]] {
                    for has_max_battery in [false, true] {
                        let with = |outage_s| Scenario {
                            wiring,
                            cycle,
                            may_power_off,
                            has_max_battery,
                            outage_s,
                            event,
                        };
                        all.extend([2, 17, 24, 29, 40, 120].map(with));
                    }
                }
            }
        }
    }
    all
}
