//! A model of three hosts with one VM each, their UPSes and their cluster, in steps of one second.
//!
//! The decisions are those of the daemon: `power::Host`, `power::holds_starts`, the leader's controllers and apply. The model adds
//! the physical world, and checks the rules against it. It has no network partitions.

use holm_model::command::{RaiseVersion, ReportVms, VmReport};
use holm_model::power::{self, Action, CycleCommand, CycleResult, Input, Reading, Setup, Status};
use holm_model::vm::ObservedState;
use holm_model::{BootId, Command, NodeId, VmId, rolling_reboot, shutdown};
use holm_sched::controllers::NodeHealth;
use holm_sched::controllers::shutdown::ClusterShutdown;
use holm_sched::{Controller, Facts};
use uuid::Uuid;

use super::scenario::{Cycle, Event, MAX_BATTERY_S, Rule, Scenario, Violation, Wiring};
use super::ups::Ups;
use crate::cluster::{Cluster, MEDIUM, SMALL_VM};

struct Host {
    setup: Setup,
    memory: power::Host,
    ups: usize,
    vm: VmId,
    is_on: bool,
    /// The firmware boots a host only after a loss of power.
    has_lost_power: bool,
    is_dead: bool,
    runs_guest: bool,
    holds_guest: bool,
    booted_s: u64,
    heard_s: u64,
    reported: Option<Status>,
}

pub struct Site {
    pub cluster: Cluster,
    pub power_offs: [u32; 3],
    scenario: Scenario,
    without: Option<Rule>,
    hosts: Vec<Host>,
    ups: [Ups; 3],
    now_s: u64,
}

impl Site {
    pub fn new(scenario: Scenario, without: Option<Rule>) -> Self {
        let mut cluster = Cluster::of(&[MEDIUM; 3]);
        cluster.done(Command::RaiseVersion(RaiseVersion { to: 8 }));
        let hosts = (0..3).map(|at| host(&mut cluster, scenario, without, at)).collect();
        let mut site =
            Self { cluster, power_offs: [0; 3], scenario, without, hosts, ups: Default::default(), now_s: 0 };
        (0..3).for_each(|at| site.report(at));
        site
    }

    pub fn run(&mut self) -> Result<(), Violation> {
        let Scenario { outage_s, event, wiring, .. } = self.scenario;
        let is_blind = matches!(event, Some((Event::DriverDies, _))) || wiring == Wiring::OneReader;
        // The limit covers a cycle and the wait for a dead host, or the wait after a loss of contact.
        let limit_s = if is_blind {
            700
        } else if event.is_some() {
            400
        } else {
            100
        };
        while self.now_s < outage_s + limit_s {
            self.tick()?;
            let is_calm = self.now_s > outage_s + 35 && self.ups[0].cut_at_s.is_none();
            if is_calm && self.hosts.iter().all(|host| host.runs_guest || host.is_dead) {
                return Ok(());
            }
        }
        Err(Violation::VmStaysOff)
    }

    fn keeps(&self, rule: Rule) -> bool {
        self.without != Some(rule)
    }

    fn has_quorum(&self) -> bool {
        self.hosts.iter().filter(|host| host.is_on).count() >= 2
    }

    fn tick(&mut self) -> Result<(), Violation> {
        self.now_s += 1;
        self.cluster.now = self.cluster.now.after_ms(1000);
        for (at, ups) in self.ups.iter_mut().enumerate() {
            ups.tick(at != 0 || self.now_s > self.scenario.outage_s, self.now_s);
        }
        if let Some((event, _)) = self.scenario.event.filter(|(_, at_s)| *at_s == self.now_s) {
            self.cause(event);
        }
        (0..3).for_each(|at| self.follow_outlet(at));
        for at in 0..3 {
            if self.hosts[at].is_on {
                // The guest comes first, because the agent does not wait for the first reading by itself.
                self.follow_record(at)?;
                self.decide(at)?;
            }
        }
        if self.has_quorum() {
            let silent_ms =
                self.hosts.iter().map(|it| (it.setup.node, (self.now_s - it.heard_s) * 1000)).collect();
            let facts = Facts { now: self.cluster.now, silent_ms, ..Facts::default() };
            self.cluster.carry_out(NodeHealth.decide(&self.cluster.state, &facts));
            self.cluster.carry_out(ClusterShutdown.decide(&self.cluster.state, &facts));
        }
        Ok(())
    }

    fn cause(&mut self, event: Event) {
        let remembers = self.keeps(Rule::RememberAcrossRestarts);
        match event {
            Event::DriverDies => self.ups[0].is_unreadable = true,
            Event::FirstHostDies => self.hosts[0].is_dead = true,
            Event::Cancel if self.has_quorum() => {
                self.cluster.apply(Command::ChangeShutdown(holm_model::command::ShutdownChange::Cancel));
            }
            Event::Cancel => {}
            // A boot during a pending cycle cannot be told from the cycle itself.
            Event::HostsReset if self.ups[0].cut_at_s.is_some() => {}
            Event::HostsReset => self.hosts.iter_mut().for_each(|it| it.has_lost_power = true),
            Event::DaemonsRestart => self.hosts.iter_mut().for_each(|it| {
                let stored = serde_json::to_string(&it.memory).unwrap();
                it.memory =
                    if remembers { serde_json::from_str(&stored).unwrap() } else { Default::default() };
            }),
        }
    }

    fn follow_outlet(&mut self, at: usize) {
        let host = &mut self.hosts[at];
        if host.is_dead || self.ups[host.ups].is_off {
            (host.is_on, host.runs_guest, host.has_lost_power) = (false, false, true);
        } else if std::mem::take(&mut host.has_lost_power) {
            host.setup.boot = BootId(Uuid::from_u128(u128::from(self.now_s) + 1));
            (host.memory, host.reported, host.booted_s) = (power::Host::default(), None, self.now_s);
            (host.is_on, host.runs_guest, host.holds_guest) = (true, false, false);
        }
    }

    fn status(&self, at: usize) -> Status {
        let status = self.hosts[at].memory.status(&self.hosts[at].setup);
        Status { cycle_at: status.cycle_at.filter(|_| self.keeps(Rule::WaitForPendingCycle)), ..status }
    }

    fn report(&mut self, at: usize) {
        let (status, has_quorum) = (self.status(at), self.has_quorum());
        let host = &mut self.hosts[at];
        host.heard_s = self.now_s;
        if has_quorum && host.reported.as_ref() != Some(&status) {
            self.cluster.report_with(host.setup.node.0, |report| {
                (report.boot_id, report.capabilities) = (host.setup.boot, status.capabilities());
                if host.setup.may_power_off {
                    report.capabilities.insert(shutdown::CAPABILITY.into(), rolling_reboot::ALLOWED.into());
                }
            });
            host.reported = Some(status);
        }
    }

    fn reading(&self, at: usize) -> Reading {
        let ups = &self.ups[self.hosts[at].ups];
        let is_out_of_reach = self.scenario.wiring == Wiring::OneReader && at != 0;
        match ups.reading() {
            _ if ups.is_unreadable || is_out_of_reach => Reading::Unreadable,
            Reading::Battery if !self.keeps(Rule::PowerOffOnlyIfFailing) && self.now_s > MAX_BATTERY_S => {
                Reading::Failing
            }
            reading => reading,
        }
    }

    fn decide(&mut self, at: usize) -> Result<(), Violation> {
        let (has_quorum, reading) = (self.has_quorum(), Some(self.reading(at)));
        let is_accepted = self.scenario.cycle == Cycle::Works || !self.keeps(Rule::CheckCycleResult);
        let speaks_for_dead = self.keeps(Rule::ReportForDeadNode);
        let (host, state, now) = (&mut self.hosts[at], &self.cluster.state, self.cluster.now);
        let (ups, uptime_ms) = (&mut self.ups[host.ups], (self.now_s - host.booted_s) * 1000);
        let is_caught_up = host.reported.is_some();
        let action = host.memory.step(&Input {
            setup: &host.setup,
            state,
            is_caught_up,
            has_quorum,
            reading,
            now,
            uptime_ms,
        });
        host.holds_guest &= !host.memory.releases_guests(&host.setup);
        match action {
            Some(Action::Propose(change))
                if has_quorum && (speaks_for_dead || state.nodes[&NodeId(1)].up) =>
            {
                self.cluster.apply(Command::ChangeShutdown(change));
            }
            Some(Action::Propose(_)) | None => {}
            Some(Action::StopGuests { .. }) => {
                (host.runs_guest, host.holds_guest) = (false, true);
                host.memory.guests_stopped();
            }
            Some(Action::Cycle) if is_accepted && !ups.is_unreadable => {
                if self.scenario.cycle == Cycle::Works {
                    ups.accept_cycle(self.now_s);
                }
                host.memory.cycle_ended(CycleResult::Accepted);
            }
            Some(Action::Cycle) => host.memory.cycle_ended(CycleResult::Refused),
            Some(Action::PowerOff) if ups.cut_at_s.is_none() && ups.reading() != Reading::Failing => {
                return Err(Violation::NeedlessPowerOff);
            }
            Some(Action::PowerOff) => {
                (host.is_on, host.runs_guest) = (false, false);
                self.power_offs[at] += 1;
                return Ok(());
            }
        }
        self.report(at);
        Ok(())
    }

    /// The agent starts or stops the guest, as its record requires.
    fn follow_record(&mut self, at: usize) -> Result<(), Violation> {
        let (status, has_quorum, checks) = (self.status(at), self.has_quorum(), self.keeps(Rule::HoldStarts));
        let (host, cluster) = (&mut self.hosts[at], &mut self.cluster);
        let (vm, ups, node) = (cluster.record(host.vm), &self.ups[host.ups], host.setup.node);
        if vm.is_on() && !host.runs_guest {
            if host.holds_guest
                || checks
                    && power::holds_starts(
                        &cluster.state,
                        node,
                        &status,
                        host.reported.is_some(),
                        cluster.now,
                    )
            {
                return Ok(());
            }
            // A host cannot know for how long the outage had lasted before its boot.
            let is_overdue = self.scenario.has_max_battery && self.now_s - host.booted_s > MAX_BATTERY_S + 1;
            if ups.reading() == Reading::Failing || ups.reading() == Reading::Battery && is_overdue {
                return Err(Violation::StartOnLowBattery);
            }
            if ups.cut_at_s.is_some() {
                return Err(Violation::StartBeforeCycle);
            }
        }
        host.runs_guest = vm.is_on();
        if has_quorum && host.reported.is_some() && vm.task_state.is_some() {
            let state = if host.runs_guest { ObservedState::Running } else { ObservedState::Stopped };
            let (epoch, run) = (vm.claim.as_ref().unwrap().epoch, vm.power.run);
            let reports = vec![VmReport { vm: vm.id, epoch, run, state, armed_for: None, note: None }];
            let (boot_id, sequence) = (host.setup.boot, cluster.state.revision.0);
            cluster.done(Command::ReportVms(ReportVms { node, boot_id, sequence, reports }));
        }
        Ok(())
    }
}

fn host(cluster: &mut Cluster, scenario: Scenario, without: Option<Rule>, at: usize) -> Host {
    let node = NodeId(at as u64 + 1);
    let vm = cluster.create(SMALL_VM, |vm| vm.node = Some(node));
    cluster.placed_on(vm).unwrap();
    cluster.run(vm);
    let ups = if scenario.wiring == Wiring::OneEach { at } else { 0 };
    let has_settings = at == 0 || matches!(scenario.wiring, Wiring::Shared | Wiring::OneEach);
    let name = format!("ups{}", if without == Some(Rule::TellUpsesApart) { 0 } else { ups });
    let setup = Setup {
        node,
        boot: BootId(Uuid::from_u128(1)),
        may_power_off: scenario.may_power_off[at],
        ups: has_settings.then_some(name),
        has_login: false,
        cycle_command: (scenario.cycle != Cycle::Absent && ups == at).then_some(CycleCommand::Ready),
        limit_s: 20,
        battery_max_ms: (has_settings && scenario.has_max_battery).then_some(MAX_BATTERY_S * 1000),
    };
    Host {
        setup,
        memory: power::Host::default(),
        ups,
        vm,
        is_on: true,
        has_lost_power: false,
        is_dead: false,
        runs_guest: true,
        holds_guest: false,
        booted_s: 0,
        heard_s: 0,
        reported: None,
    }
}
