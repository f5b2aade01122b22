//! Explores every order of the steps of one node's trial. A power cut can follow each step, and loses any of the writes that were
//! not synced. The new release can crash or hang at any step, and the cluster raises its version whenever the node allows it.
//! A permanent release can crash, be killed and fall back. The old release may be 0.5.0, so it takes no part in that.

use std::collections::{HashMap, HashSet, VecDeque};

use super::{Moment, Process, Renewal, Trial, Watch};
use crate::crashes::LIMIT;

const NEW: &str = "2.0.0";
const PROCESS: Process = Process { pid: 7, start_ticks: 7 };
const TIMEOUT_MS: u64 = 2;
const TIME_MS_MAX: u64 = 4;
const POWER_CUTS_MAX: u8 = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rule {
    SyncFiles,
    OneBoot,
    OneStart,
    Guard,
    RecheckDeadline,
    HoldVersion,
    SyncLink,
    CountCrashes,
    OnlyOwnCrashes,
    CheckData,
    ReadLog,
    ReturnHypervisor,
    SelectAtStart,
    OneFallback,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Files {
    is_unpacked: bool,
    trial: Option<Trial>,
    is_new_good: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Daemon {
    /// The old release, after this many steps of its turn.
    Old(u8),
    /// The service is about to start the packaged program.
    Stopped,
    /// The launcher has chosen the trial.
    Chosen,
    Recorded,
    /// The new release on trial, after this many steps of its commit.
    Trying(u8),
    Hung,
    Committed,
    /// The permanent release has prepared its fallback, but is still the good one.
    Leaving,
}

/// The life of the new release after its commit.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Permanent {
    crashes: u64,
    counted: u64,
    /// Whether `node.json` has the raised version, which reaches the log first.
    is_marked: bool,
    has_new_hypervisor: bool,
    fallbacks: u8,
}

/// The old daemon has no more steps to make.
const IDLE: Daemon = Daemon::Old(9);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct World {
    files: Files,
    synced: Files,
    renewal: Option<Renewal>,
    daemon: Daemon,
    has_guard: bool,
    power_cuts: u8,
    ms: u64,
    /// Whether the data needs the new release.
    is_raised: bool,
    /// The trial has failed, and must not start again.
    has_failed: bool,
    permanent: Permanent,
}

type Step = (&'static str, World);

struct Model {
    without: Option<Rule>,
}

impl World {
    fn now(&self) -> Moment {
        Moment { boot: self.power_cuts.to_string(), ms: self.ms }
    }

    fn with(&self, name: &'static str, change: impl FnOnce(&mut Self)) -> Step {
        let mut next = self.clone();
        change(&mut next);
        (name, next)
    }

    fn fault(&self) -> Option<&'static str> {
        let Permanent { crashes, has_new_hypervisor, fallbacks, .. } = self.permanent;
        match self.daemon {
            Daemon::Old(_) if self.is_raised => Some("the old release cannot read the data"),
            Daemon::Trying(_) | Daemon::Committed if !self.files.is_unpacked => {
                Some("the programs are incomplete")
            }
            Daemon::Trying(_) if self.has_failed => Some("a failed release runs again"),
            Daemon::Committed if crashes == LIMIT && !self.is_raised => Some("the release crashes for ever"),
            Daemon::Committed if !has_new_hypervisor => Some("the new release has the old hypervisor"),
            Daemon::Old(_) if fallbacks > 0 && has_new_hypervisor => {
                Some("the old release has the new hypervisor")
            }
            Daemon::Leaving if crashes < LIMIT => Some("a good release is given up"),
            _ if fallbacks > 1 => Some("the host falls back again"),
            _ => None,
        }
    }
}

impl Model {
    fn has(&self, rule: Rule) -> bool {
        self.without != Some(rule)
    }

    /// The steps that need neither the cluster nor a working new release.
    fn local(&self, world: &World) -> Vec<Step> {
        let mut steps = Vec::from_iter(self.launcher(world).into_iter().chain(self.guard(world)));
        if world.ms < TIME_MS_MAX {
            steps.push(world.with("time passes", |it| it.ms += 1));
        }
        steps
    }

    fn launcher(&self, world: &World) -> Option<Step> {
        let may_start = |trial: &Trial| {
            let mut seen = trial.clone();
            if !self.has(Rule::OneBoot) {
                seen.began.boot = world.now().boot;
            }
            seen.daemon = seen.daemon.filter(|_| self.has(Rule::OneStart));
            seen.may_start(&world.now())
        };
        let trial = world.files.trial.as_ref();
        let has_expired = self.has(Rule::RecheckDeadline)
            && trial.is_some_and(|it| world.ms >= it.began.ms + it.timeout_ms);
        Some(match world.daemon {
            Daemon::Stopped if world.files.is_new_good && self.falls_back(world) => {
                world.with("select the old hypervisor", |it| {
                    it.permanent.has_new_hypervisor &= !self.has(Rule::ReturnHypervisor);
                    it.daemon = Daemon::Leaving;
                })
            }
            Daemon::Leaving => world.with("fall back", |it| {
                (it.files.is_new_good, it.synced.is_new_good) = (false, false);
                (it.daemon, it.has_failed, it.permanent.fallbacks) = (Daemon::Stopped, true, 1);
            }),
            Daemon::Stopped if world.files.is_new_good => world.with("start the good release", |it| {
                it.permanent.has_new_hypervisor |= self.has(Rule::SelectAtStart);
                it.daemon = Daemon::Committed;
            }),
            Daemon::Stopped if trial.is_some_and(may_start) => {
                world.with("choose the trial", |it| it.daemon = Daemon::Chosen)
            }
            Daemon::Stopped => world.with("start the old release", |it| it.daemon = IDLE),
            Daemon::Chosen => world.with("record the daemon", |it| {
                it.files.trial.iter_mut().for_each(|trial| trial.daemon = Some(PROCESS));
                it.daemon = Daemon::Recorded;
            }),
            Daemon::Recorded if has_expired => world.with("start the old release", |it| it.daemon = IDLE),
            Daemon::Recorded => world.with("start the trial", |it| it.daemon = Daemon::Trying(0)),
            _ => return None,
        })
    }

    fn falls_back(&self, world: &World) -> bool {
        let seems_raised = if self.has(Rule::ReadLog) { world.is_raised } else { world.permanent.is_marked };
        world.permanent.counted == LIMIT && !(seems_raised && self.has(Rule::CheckData))
    }

    fn permanent_daemon(&self, world: &World) -> Vec<Step> {
        let end = |name, is_crash: bool, counts: bool| {
            world.with(name, |it| {
                it.permanent.crashes = LIMIT.min(it.permanent.crashes + u64::from(is_crash));
                it.permanent.counted = LIMIT.min(it.permanent.counted + u64::from(counts));
                it.daemon = Daemon::Stopped;
            })
        };
        match world.daemon {
            Daemon::Committed => vec![
                end("crash", true, self.has(Rule::CountCrashes)),
                end("a kill or a fault of the host", false, !self.has(Rule::OnlyOwnCrashes)),
                world.with("write node.json", |it| it.permanent.is_marked = it.is_raised),
            ],
            IDLE if world.permanent.fallbacks == 1 => {
                vec![world.with("the old release keeps crashing", |it| {
                    it.permanent.fallbacks += u8::from(!self.has(Rule::OneFallback));
                })]
            }
            _ => Vec::new(),
        }
    }

    fn guard(&self, world: &World) -> Option<Step> {
        let trial = world.files.trial.as_ref().filter(|_| world.has_guard)?;
        let is_alive = !matches!(world.daemon, Daemon::Stopped | Daemon::Old(_));
        match trial.watch(
            &world.now(),
            world.renewal.as_ref(),
            world.files.is_new_good.then_some(NEW),
            is_alive,
        ) {
            Watch::Wait => None,
            Watch::Done => Some(world.with("the guard ends", |it| it.has_guard = false)),
            Watch::Kill(_) => {
                Some(world.with("the guard kills", |it| (it.daemon, it.has_failed) = (Daemon::Stopped, true)))
            }
        }
    }

    fn old_daemon(&self, world: &World) -> Option<Step> {
        let Daemon::Old(step) = world.daemon else { return None };
        let (name, mut next) = match step {
            0 => world.with("unpack", |it| it.files.is_unpacked = true),
            1 => world.with("sync the programs", |it| it.synced.is_unpacked = self.has(Rule::SyncFiles)),
            2 if world.ms == 0 => world.with("begin the trial", |it| {
                it.has_guard = self.has(Rule::Guard);
                it.files.trial = Some(Trial {
                    id: "1".to_owned(),
                    release: NEW.to_owned(),
                    began: it.now(),
                    timeout_ms: TIMEOUT_MS,
                    cluster_version: 1,
                    needs_top: false,
                    guard: PROCESS,
                    daemon: None,
                    failure: None,
                });
            }),
            3 => world.with("sync the record", |it| it.synced.trial = it.files.trial.clone()),
            4 => return Some(world.with("stop", |it| it.daemon = Daemon::Stopped)),
            _ => return None,
        };
        next.daemon = Daemon::Old(step + 1);
        Some((name, next))
    }

    fn new_daemon(&self, world: &World) -> Vec<Step> {
        let Daemon::Trying(step) = world.daemon else { return Vec::new() };
        let mut steps = vec![world.with("crash", |it| (it.daemon, it.has_failed) = (Daemon::Stopped, true))];
        if step > 0 {
            steps.push(world.with("sync the link", |it| {
                it.permanent.has_new_hypervisor = true;
                (it.synced.is_new_good, it.daemon) = (self.has(Rule::SyncLink), Daemon::Committed)
            }));
            return steps;
        }
        steps.push(world.with("hang", |it| it.daemon = Daemon::Hung));
        steps.push(world.with("link", |it| (it.files.is_new_good, it.daemon) = (true, Daemon::Trying(1))));
        if world.ms + TIMEOUT_MS <= TIME_MS_MAX {
            let renewal = Renewal { id: "1".to_owned(), healthy_ms: world.ms, problem: None };
            steps.push(world.with("renew", |it| it.renewal = Some(renewal)));
        }
        steps
    }

    fn power_cuts(world: &World) -> Vec<Step> {
        let cut = |kept: u8| {
            let from = |bit: u8| if kept & bit == 0 { &world.synced } else { &world.files };
            let files = Files {
                is_unpacked: from(1).is_unpacked,
                trial: from(2).trial.clone(),
                is_new_good: from(4).is_new_good,
            };
            world.with("power cut", |it| {
                it.has_failed |= files.trial.is_some();
                (it.synced, it.files, it.renewal) = (files.clone(), files, None);
                (it.daemon, it.has_guard, it.ms) = (Daemon::Stopped, false, 0);
                it.power_cuts += 1;
            })
        };
        (0..8).filter(|_| world.power_cuts < POWER_CUTS_MAX).map(cut).collect()
    }

    fn steps(&self, world: &World) -> Vec<Step> {
        let mut steps = [self.local(world), self.new_daemon(world), Self::power_cuts(world)].concat();
        steps.extend(self.old_daemon(world));
        steps.extend(self.permanent_daemon(world));
        let is_trying = matches!(world.daemon, Daemon::Trying(_));
        if world.daemon == Daemon::Committed || is_trying && !self.has(Rule::HoldVersion) {
            steps.push(world.with("raise the cluster version", |it| it.is_raised = true));
        }
        // A daemon that starts on a committed release syncs the link again before it joins the cluster.
        for (name, next) in &mut steps {
            next.synced.is_new_good |= *name == "start the good release" && self.has(Rule::SyncLink);
        }
        steps
    }

    /// Whether a daemon that hangs is replaced by a working one, without the cluster.
    fn recovers(&self, world: &World) -> bool {
        let (mut queue, mut seen) = (vec![world.clone()], HashSet::new());
        while let Some(world) = queue.pop() {
            if matches!(world.daemon, Daemon::Old(_) | Daemon::Committed) {
                return true;
            }
            queue.extend(
                self.local(&world).into_iter().map(|(_, next)| next).filter(|next| seen.insert(next.clone())),
            );
        }
        false
    }

    /// All reachable states, or a shortest counterexample.
    fn explore(&self) -> Result<Vec<World>, (&'static str, Vec<&'static str>)> {
        let start = World {
            files: Files::default(),
            synced: Files::default(),
            renewal: None,
            daemon: Daemon::Old(0),
            has_guard: false,
            power_cuts: 0,
            ms: 0,
            is_raised: false,
            has_failed: false,
            permanent: Permanent::default(),
        };
        let (mut traces, mut queue) = (HashMap::from([(start.clone(), Vec::new())]), VecDeque::from([start]));
        while let Some(world) = queue.pop_front() {
            let is_stuck = world.daemon == Daemon::Hung && !self.recovers(&world);
            if let Some(fault) = world.fault().or(is_stuck.then_some("the daemon hangs for ever")) {
                return Err((fault, traces[&world].clone()));
            }
            for (name, next) in self.steps(&world) {
                if !traces.contains_key(&next) {
                    traces.insert(next.clone(), [traces[&world].as_slice(), &[name]].concat());
                    queue.push_back(next);
                }
            }
        }
        Ok(traces.into_keys().collect())
    }
}

#[test]
fn node_always_ends_on_a_release_that_reads_its_data() {
    let worlds = Model { without: None }.explore().unwrap();
    println!("{} states", worlds.len());
    assert!(
        worlds
            .iter()
            .any(|it| it.is_raised && it.power_cuts == POWER_CUTS_MAX && it.daemon == Daemon::Committed)
    );
    assert!(worlds.iter().any(|it| it.has_failed && it.daemon == IDLE));
    assert!(worlds.iter().any(|it| it.permanent.fallbacks == 1 && it.daemon == IDLE));
}

#[test]
fn each_rule_prevents_a_fault() {
    for (rule, expected) in [
        (Rule::SyncFiles, "the programs are incomplete"),
        (Rule::OneBoot, "a failed release runs again"),
        (Rule::OneStart, "a failed release runs again"),
        (Rule::Guard, "the daemon hangs for ever"),
        (Rule::RecheckDeadline, "the daemon hangs for ever"),
        (Rule::HoldVersion, "the old release cannot read the data"),
        (Rule::SyncLink, "the old release cannot read the data"),
        (Rule::CountCrashes, "the release crashes for ever"),
        (Rule::OnlyOwnCrashes, "a good release is given up"),
        (Rule::CheckData, "the old release cannot read the data"),
        (Rule::ReadLog, "the old release cannot read the data"),
        (Rule::ReturnHypervisor, "the old release has the new hypervisor"),
        (Rule::SelectAtStart, "the new release has the old hypervisor"),
        (Rule::OneFallback, "the host falls back again"),
    ] {
        let Err((fault, trace)) = (Model { without: Some(rule) }).explore() else {
            panic!("{rule:?} is not needed")
        };
        println!("without {rule:?}, {fault}: {}", trace.join(", "));
        assert_eq!(fault, expected, "{rule:?}");
    }
}
