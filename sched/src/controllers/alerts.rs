//! Begins an alert when its problem has lasted for the policy's delay, and resolves it when the problem has been absent
//! for as long. A new leader starts these timers again, which only delays a change. They pause while their cell or node is away.

use std::collections::{BTreeMap, BTreeSet};

use holm_model::alert::{AlertKey, AlertKind, AlertPolicy, Subject};
use holm_model::alerts::{self, Readings, Verdict};
use holm_model::command::ChangeAlerts;
use holm_model::version::Feature;
use holm_model::{ClusterId, Command, Message, State, Timestamp, codes};

/// Most changes in one command.
const CHANGES_MAX: usize = 500;
/// Longest wait for a backup that is overdue.
const CATCH_UP_MS_MAX: u64 = 120_000;
/// The shortest time between two alerts about the problems of one cell or node, and between two about a cell's warnings.
const RENEW_MS: u64 = 300_000;
const RENEW_WARNING_MS: u64 = 3_600_000;
/// A link is steady again after this time without a drop.
const STEADY_MS: u64 = 900_000;
/// So many drops without a steady time raise the alert, however short they are.
const UNSTEADY_DROPS: u32 = 4;

/// The timers of one term of leadership.
#[derive(Debug, Default)]
pub struct AlertWatch {
    /// Since when each verdict has contradicted the state, and whether it reports a problem.
    contradictions: BTreeMap<AlertKey, (u64, bool)>,
    decided_at_ms: u64,
    /// The links that are not steady.
    drops: BTreeMap<ClusterId, Drops>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Drops {
    count: u32,
    is_down: bool,
    down_at_ms: u64,
}

impl AlertWatch {
    /// The changes that are due. `steady_ms` is the time on any clock that never jumps.
    pub fn decide(&mut self, state: &State, readings: &Readings, steady_ms: u64) -> Option<Command> {
        let before = std::mem::take(&mut self.contradictions);
        let leadership = state.leadership.filter(|_| state.alerts.is_enabled())?.revision;
        let firing: BTreeSet<AlertKey> = state.alerts.firing.keys().copied().collect();
        let mut change = ChangeAlerts { leadership, raise: Vec::new(), resolve: Vec::new() };
        let mut verdicts: BTreeMap<_, _> = firing.iter().map(|key| (*key, Verdict::Clear)).collect();
        verdicts.extend(alerts::verdicts(state, readings));
        self.count_drops(state, steady_ms);
        let passed_ms = steady_ms.saturating_sub(std::mem::replace(&mut self.decided_at_ms, steady_ms));
        for (key, verdict) in verdicts {
            let drops = self.drops_of(key);
            let problem = match verdict {
                Verdict::Undecided if is_away(state, key.1) => {
                    let paused =
                        before.get(&key).map(|(since_ms, is_problem)| (since_ms + passed_ms, *is_problem));
                    self.contradictions.extend(paused.map(|it| (key, it)));
                    continue;
                }
                Verdict::Problem(message) if drops >= UNSTEADY_DROPS && !firing.contains(&key) => {
                    let name = alerts::name_of(state, key.1).filter(|_| state.supports(Feature::Lines));
                    Some(name.map_or(message, |(name, _)| codes::alert_cell_unsteady(&name)))
                }
                Verdict::Problem(message) if !firing.contains(&key) && can_raise(state, key) => Some(message),
                Verdict::Problem(message) if needs_renewal(state, readings.now, key, &message) => {
                    Some(message)
                }
                Verdict::Clear => None,
                Verdict::Problem(_) | Verdict::Expected(_) | Verdict::Undecided => continue,
            };
            let earlier = before.get(&key).filter(|(_, is_problem)| *is_problem == problem.is_some());
            let since_ms = earlier.map_or(steady_ms, |(since_ms, _)| *since_ms);
            self.contradictions.insert(key, (since_ms, problem.is_some()));
            let is_due = drops >= UNSTEADY_DROPS && !firing.contains(&key)
                || steady_ms.saturating_sub(since_ms) >= delay_ms(state, key, problem.is_some(), drops);
            if !is_due || change.raise.len() + change.resolve.len() >= CHANGES_MAX {
                continue;
            }
            match problem {
                Some(message) => change.raise.push((key, message)),
                None => change.resolve.push((key, alerts::recovery(state, key))),
            }
        }
        (!change.raise.is_empty() || !change.resolve.is_empty()).then_some(Command::ChangeAlerts(change))
    }

    fn count_drops(&mut self, state: &State, steady_ms: u64) {
        for cell in state.cells.cells.values().filter(|cell| !cell.up && cell.summary.is_some()) {
            let drops = self.drops.entry(cell.id).or_default();
            *drops = Drops {
                count: drops.count + u32::from(!drops.is_down),
                is_down: true,
                down_at_ms: steady_ms,
            };
        }
        self.drops.retain(|cell, drops| {
            drops.is_down = is_away(state, Subject::Cell(*cell));
            state.cells.cells.contains_key(cell)
                && steady_ms.saturating_sub(drops.down_at_ms) <= scaled(state, STEADY_MS)
        });
    }

    fn drops_of(&self, key: AlertKey) -> u32 {
        let (AlertKind::CellDown, Subject::Cell(cell)) = key else { return 0 };
        self.drops.get(&cell).map_or(0, |it| it.count)
    }
}

fn is_away(state: &State, subject: Subject) -> bool {
    match subject {
        Subject::Cell(cell) => state.cells.cells.get(&cell).is_some_and(|it| !it.up),
        Subject::Node(node) => state.nodes.get(&node).is_some_and(|it| !it.up),
        Subject::Vm(vm) => {
            let claim = state.vms.get(&vm).and_then(|vm| vm.claim.as_ref());
            claim.is_some_and(|it| is_away(state, Subject::Node(it.node)))
        }
        Subject::Repository(_) | Subject::Cluster => false,
    }
}

/// An alert must not finish an upgrade. A failing target can be reported only to another one.
fn can_raise(state: &State, (kind, subject): AlertKey) -> bool {
    let is_of_cell = matches!(subject, Subject::Vm(vm) if state.vms.get(&vm).is_none());
    state.supports(kind.feature())
        && (!is_of_cell || state.supports(Feature::CellWarnings))
        && (kind != AlertKind::AlertsFailing || state.alerts.targets.len() > 1)
}

fn needs_renewal(state: &State, now: Timestamp, key: AlertKey, message: &Message) -> bool {
    let pause_ms = if key.0.severity().fails_check() { RENEW_MS } else { RENEW_WARNING_MS };
    let alert = state.alerts.firing.get(&key).filter(|_| alerts::is_renewable(state, key.0));
    // A clock that was set back must not extend the pause.
    alert.is_some_and(|it| {
        it.message != message.clip() && now.0.abs_diff(it.since.0) >= scaled(state, pause_ms)
    })
}

/// Whether the firing alert states that a machine responds. Its line drops with the uplink, too.
fn is_reported_broken(state: &State, key: AlertKey) -> bool {
    state.alerts.firing.get(&key).is_some_and(|it| it.message == codes::alert_cell_broken(&it.name))
}

/// A delay below the default shortens other waits in proportion.
fn scaled(state: &State, wait_ms: u64) -> u64 {
    wait_ms.min(wait_ms * u64::from(state.alerts.policy.delay_s) / u64::from(AlertPolicy::default().delay_s))
}

fn delay_ms(state: &State, key @ (kind, _): AlertKey, begins: bool, drops: u32) -> u64 {
    let policy_ms = u64::from(state.alerts.policy.delay_s) * 1_000;
    match kind {
        _ if alerts::is_urgent(state, kind) => 0,
        // A site that was switched off makes its missed backups when it starts. They get 1% of the maximum age.
        AlertKind::BackupTooOld if begins => {
            CATCH_UP_MS_MAX.min(u64::from(state.alerts.policy.backup_max_age_s) * 10)
        }
        // A link that keeps dropping is one alert. Only a longer outage changes its message.
        AlertKind::CellDown if !begins && drops > 1 => policy_ms.max(scaled(state, STEADY_MS)),
        AlertKind::CellDown if begins && is_reported_broken(state, key) => {
            policy_ms.max(scaled(state, STEADY_MS))
        }
        AlertKind::CellDown if !begins && drops == 1 || drops >= UNSTEADY_DROPS => {
            policy_ms.max(scaled(state, CATCH_UP_MS_MAX))
        }
        AlertKind::CellWarning => policy_ms.max(scaled(state, CATCH_UP_MS_MAX)),
        // After an outage, the link can return before a line.
        AlertKind::CellNodeFault if !begins => policy_ms * 3,
        // These cannot come and go quickly.
        AlertKind::VmFailedOver | AlertKind::BackupTooOld => 0,
        _ => policy_ms,
    }
}
