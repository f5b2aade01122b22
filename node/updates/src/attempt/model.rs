//! Explores every order of the steps of two updates of one host. A power cut, a restart of the daemon, `autoremove` and a kernel
//! that is installed by hand can follow each step. The rules are those of the parent module, and GRUB, apt and the files are modelled.

use std::collections::{HashSet, VecDeque};

use super::{Attempt, Boot, Cause, Effect, Phase, Task};

const OLD: &str = "old";
const NEW: &str = "new";
const BY_HAND: &str = "by hand";
const EVENTS_MAX: u8 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rule {
    PinBeforeInstalling,
    ProtectDefault,
    InstallWithoutGuests,
    FinishInstallation,
    RecordBeforeArming,
    BootOnlyAfterErasing,
    RebootAfterPanic,
    Watchdog,
    Guard,
    ProveGuests,
    ProveOnlyTheTrial,
    PinBeforePassing,
    WriteInPlace,
    EndGuard,
    Disarm,
    RememberFailure,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Quality {
    Good,
    Panics,
    Hangs,
    StartsNoDaemon,
    BreaksGuests,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct World {
    quality: Quality,
    can_grub_write: bool,
    attempt: Attempt,
    boot: Boot,
    /// The effects that the daemon has yet to carry out, and whether it then reboots.
    todo: (VecDeque<Effect>, bool),
    /// The default that GRUB would find.
    on_disk: Option<String>,
    /// The newest is last.
    kernels: Vec<&'static str>,
    is_half_installed: bool,
    has_guests: bool,
    has_guard: bool,
    trials: u8,
    is_proved: bool,
    events: u8,
    violation: Option<&'static str>,
}

struct Model {
    off: Option<Rule>,
}

impl Model {
    fn has(&self, rule: Rule) -> bool {
        self.off != Some(rule)
    }

    fn reboot(&self, w: &mut World) {
        let is_trial = w.boot.is_armed && (w.can_grub_write || !self.has(Rule::BootOnlyAfterErasing));
        let default = w.on_disk.as_deref().filter(|it| w.kernels.contains(it)).or(w.kernels.last().copied());
        w.boot.kernel = if is_trial { NEW } else { default.expect("a kernel remains") }.into();
        w.boot.trial = is_trial.then(|| w.attempt.id.clone());
        w.boot.is_armed &= !w.can_grub_write;
        w.boot.id.push('+');
        (w.todo, w.has_guard) = (Default::default(), is_trial && self.has(Rule::Guard));
        w.trials += u8::from(is_trial);
        let is_proved = w.boot.kernel == OLD || w.boot.kernel == NEW && w.is_proved;
        w.require(is_trial || is_proved, "a kernel boots without a trial");
        w.require(!is_trial || w.attempt.is_under_way(), "a trial begins after the update");
        w.require(w.trials <= 1, "a kernel is tried twice");
        w.require(w.attempt.phase != Phase::Passed || w.boot.kernel == NEW, "a proved kernel is lost");
    }

    fn apply(&self, w: &mut World, effect: Effect) {
        match effect {
            Effect::Record(phase) => w.attempt.phase = phase,
            Effect::Pin(kernel) => {
                w.boot.is_armed = false;
                if self.has(Rule::WriteInPlace) || w.on_disk.is_none() {
                    w.on_disk = Some(kernel.clone());
                }
                w.boot.default_kernel = Some(kernel);
            }
            Effect::Install if w.is_half_installed => w.is_half_installed = false,
            Effect::Install => {
                w.require(!w.has_guests, "packages change below running guests");
                w.kernels.extend(Some(NEW).filter(|it| !w.kernels.contains(it)));
                w.is_half_installed = true;
                w.todo.0.push_front(Effect::Install);
            }
            Effect::Arm(_) => w.boot.is_armed = true,
            Effect::Disarm => w.boot.is_armed &= !self.has(Rule::Disarm),
            Effect::EndGuard => w.has_guard &= !self.has(Rule::EndGuard),
        }
    }

    fn in_order(&self, rule: Rule, mut effects: Vec<Effect>) -> Vec<Effect> {
        if !self.has(rule) {
            effects.reverse();
        }
        effects
    }

    fn daemon(&self, w: &mut World) {
        if let Some(effect) = w.todo.0.pop_front() {
            return self.apply(w, effect);
        }
        if w.todo.1 {
            return self.reboot(w);
        }
        let task = match (w.attempt.next(&w.boot), &w.attempt.phase) {
            (Task::Apply(_), Phase::Rebooting { .. }) if !self.has(Rule::ProveOnlyTheTrial) => {
                Task::Prove { is_on_trial: true }
            }
            (_, Phase::Installing) if w.is_half_installed && !self.has(Rule::FinishInstallation) => {
                Task::Reboot
            }
            (task, _) => task,
        };
        w.todo.1 = matches!(task, Task::Reboot | Task::Return(_));
        w.todo.0 = VecDeque::from(match task {
            Task::AwaitTurn => {
                w.has_guests &= !self.has(Rule::InstallWithoutGuests);
                self.in_order(Rule::PinBeforeInstalling, w.attempt.begin())
            }
            Task::Apply(effects) => effects,
            Task::Reboot => self.in_order(Rule::RecordBeforeArming, w.attempt.before_reboot(&w.boot)),
            Task::Prove { .. } if w.running() == Quality::Good || !self.has(Rule::ProveGuests) => {
                w.is_proved = w.boot.kernel == NEW && w.quality == Quality::Good;
                self.in_order(Rule::PinBeforePassing, w.attempt.pass())
            }
            Task::Prove { .. } => w.attempt.fail(&w.boot, Cause::Kernel, ""),
            Task::Report(Some(failure))
                if w.attempt.id == "first"
                    && failure.cause == Cause::Kernel
                    && !self.has(Rule::RememberFailure) =>
            {
                w.attempt.id = "second".into();
                vec![Effect::Record(Phase::Prepared)]
            }
            Task::Return(_) | Task::Report(_) => Vec::new(),
        });
    }

    /// The step that happens without a person, a cluster or a top.
    fn by_itself(&self, mut w: World) -> World {
        match w.running() {
            Quality::Good | Quality::BreaksGuests => self.daemon(&mut w),
            Quality::Panics if self.has(Rule::RebootAfterPanic) => self.reboot(&mut w),
            Quality::Hangs if self.has(Rule::Watchdog) => self.reboot(&mut w),
            Quality::StartsNoDaemon if w.has_guard => self.reboot(&mut w),
            Quality::Panics | Quality::Hangs | Quality::StartsNoDaemon => {}
        }
        w
    }

    fn events(&self, world: &World) -> Vec<World> {
        let events: [&dyn Fn(&mut World); 5] = [
            &|w| self.reboot(w),
            &|w| w.todo = Default::default(),
            &|w| w.kernels.extend(w.boot.default_kernel.as_ref().map(|_| BY_HAND)),
            &|w| {
                let (newest, default) = (
                    w.kernels.last().copied(),
                    w.boot.default_kernel.as_deref().filter(|_| self.has(Rule::ProtectDefault)),
                );
                w.kernels
                    .retain(|it| [newest, default, Some(NEW), Some(&*w.boot.kernel)].contains(&Some(*it)));
            },
            // The cluster cancels the update.
            &|w| {
                if w.todo.0.is_empty() && matches!(w.attempt.next(&w.boot), Task::Reboot | Task::Prove { .. })
                {
                    w.todo = (w.attempt.fail(&w.boot, Cause::Cluster, "").into(), false);
                }
            },
        ];
        let after = |event: &dyn Fn(&mut World)| {
            let mut next = World { events: world.events + 1, ..world.clone() };
            event(&mut next);
            next
        };
        events.into_iter().filter(|_| world.events < EVENTS_MAX).map(after).collect()
    }

    fn violation(&self) -> Option<&'static str> {
        let qualities =
            [Quality::Good, Quality::Panics, Quality::Hangs, Quality::StartsNoDaemon, Quality::BreaksGuests];
        let mut open = VecDeque::from_iter(
            qualities.into_iter().flat_map(|it| [World::new(it, true), World::new(it, false)]),
        );
        let mut seen = HashSet::new();
        while let Some(mut w) = open.pop_front() {
            let next = self.by_itself(w.clone());
            if next == w {
                w.require(w.running() == Quality::Good, "the host stays on a bad kernel");
                w.require(!w.is_half_installed, "an installation stays unfinished");
                w.require(!w.has_guard, "the guard reboots a host that has passed");
                w.require(!w.attempt.is_under_way(), "the update has no result");
                let must_pass = w.quality == Quality::Good && w.can_grub_write && w.events == 0;
                w.require(!must_pass || w.attempt.phase == Phase::Passed, "a good kernel fails");
            }
            w.require(w.attempt.phase != Phase::Passed || w.is_proved, "a kernel passes without proof");
            if w.violation.is_some() {
                return w.violation;
            }
            open.extend(self.events(&w).into_iter().chain([next]).filter(|it| seen.insert(it.clone())));
        }
        None
    }
}

impl World {
    fn new(quality: Quality, can_grub_write: bool) -> Self {
        Self {
            quality,
            can_grub_write,
            attempt: Attempt {
                id: "first".into(),
                phase: Phase::Prepared,
                old_kernel: OLD.into(),
                new_kernel: Some(NEW.into()),
                has_rollback: true,
            },
            boot: Boot {
                id: String::new(),
                kernel: OLD.into(),
                trial: None,
                default_kernel: None,
                is_armed: false,
            },
            todo: Default::default(),
            on_disk: None,
            kernels: vec![OLD],
            is_half_installed: false,
            has_guests: true,
            has_guard: false,
            trials: 0,
            is_proved: false,
            events: 0,
            violation: None,
        }
    }

    fn running(&self) -> Quality {
        if self.boot.kernel == NEW { self.quality } else { Quality::Good }
    }

    fn require(&mut self, holds: bool, violation: &'static str) {
        self.violation = self.violation.or((!holds).then_some(violation));
    }
}

#[test]
fn host_ends_on_a_proved_kernel() {
    assert_eq!(Model { off: None }.violation(), None);
}

#[test]
fn each_rule_is_needed() {
    for (rule, violation) in [
        (Rule::PinBeforeInstalling, "a kernel boots without a trial"),
        (Rule::ProtectDefault, "a kernel boots without a trial"),
        (Rule::InstallWithoutGuests, "packages change below running guests"),
        (Rule::FinishInstallation, "an installation stays unfinished"),
        (Rule::RecordBeforeArming, "a kernel is tried twice"),
        (Rule::BootOnlyAfterErasing, "a kernel is tried twice"),
        (Rule::RebootAfterPanic, "the host stays on a bad kernel"),
        (Rule::Watchdog, "the host stays on a bad kernel"),
        (Rule::Guard, "the host stays on a bad kernel"),
        (Rule::ProveGuests, "a kernel boots without a trial"),
        (Rule::ProveOnlyTheTrial, "a kernel boots without a trial"),
        (Rule::PinBeforePassing, "a proved kernel is lost"),
        (Rule::WriteInPlace, "a kernel boots without a trial"),
        (Rule::EndGuard, "the guard reboots a host that has passed"),
        (Rule::Disarm, "a trial begins after the update"),
        (Rule::RememberFailure, "a kernel is tried twice"),
    ] {
        assert_eq!(Model { off: Some(rule) }.violation(), Some(violation), "{rule:?}");
    }
}
