//! Every VM has one live VMM, writes to its disk and reaches its LAN. Otherwise an alert at the webhook names it.
//!
//! An alert is not enough where Holm can repair the fault. The rule must hold in the last observations after each step, and no
//! observation may have two VMMs of one VM.

use super::Verdict;
use crate::history::partial::{Alert, Defect, Episode, Guest, HOME, Observation, Step, describe};

const NAME: &str = "works-or-alerts";
/// The rule must hold this many times in a row, so that a passing alert or a crash loop does not satisfy it.
const STEADY: usize = 3;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Demand {
    /// The VM works, and has no alert.
    Works,
    /// As `Works`, on another node.
    Leaves,
    WorksOrAlerts,
    /// As `WorksOrAlerts`, and a move would cost the VM its disk.
    Stays,
    OffAndAlerts,
}

fn demand(guest: Guest, steps: &[Step]) -> Demand {
    let has = |step| steps.contains(&step);
    let home_is = |defect| has(Step::Break(HOME, defect));
    let is_home_fit = has(Step::Repair) || !steps.iter().any(|step| matches!(step, Step::Break(HOME, _)));
    let cannot_start = home_is(Defect::FullDisk)
        || home_is(Defect::ReadOnly) && (has(Step::KillVmms) || has(Step::NewSubnet));
    match guest {
        Guest::Pinned if steps.last() == Some(&Step::KillVmms) => Demand::OffAndAlerts,
        Guest::Pinned if has(Step::KillVmms) || !is_home_fit => Demand::WorksOrAlerts,
        Guest::Pinned | Guest::Bystander => Demand::Works,
        _ if is_home_fit || home_is(Defect::Dead) => Demand::Works,
        Guest::Diskless if cannot_start => Demand::Works,
        Guest::Diskless if has(Step::Persist) => Demand::Leaves,
        Guest::Recreated if has(Step::Persist) => Demand::Stays,
        Guest::Diskless | Guest::Recreated => Demand::WorksOrAlerts,
    }
}

fn violation(guest: Guest, steps: &[Step], seen: &Observation) -> Option<String> {
    let (name, vmm) = (guest.name(), seen.vmms.iter().find(|vmm| vmm.guest == guest));
    let symptom = match vmm {
        None => Some("has no process".to_owned()),
        Some(vmm) if !vmm.has_written && guest != Guest::Diskless => {
            Some(format!("cannot write on n{}", vmm.node + 1))
        }
        Some(vmm) => (!vmm.has_reached_lan).then(|| format!("has no LAN on n{}", vmm.node + 1)),
    };
    let reports_it = |alert: &Alert| match alert.kind.as_str() {
        "vm-impaired" | "vm-failed" | "vm-stuck" => alert.message.contains(&name),
        // A dead host has one alert for all its VMs.
        "node-down" => {
            guest == Guest::Pinned
                && steps.contains(&Step::Break(HOME, Defect::Dead))
                && alert.message.contains(&name)
        }
        _ => false,
    };
    let alert = seen.alerts.iter().find(|alert| reports_it(alert));
    match demand(guest, steps) {
        Demand::OffAndAlerts if vmm.is_some() => Some(format!("{name} was restarted against its policy")),
        Demand::Stays if vmm.is_none_or(|vmm| vmm.node != HOME) => {
            Some(format!("{name} was taken from its only disk"))
        }
        Demand::Leaves if vmm.is_some_and(|vmm| vmm.node == HOME) => {
            Some(format!("{name} has not left a lasting fault"))
        }
        Demand::Works | Demand::Leaves => Some(match symptom {
            Some(symptom) => format!("{name} {symptom}, although it could work"),
            None => format!("{name} works, but has the alert {}", alert?.kind),
        }),
        _ if alert.is_some() => None,
        _ => Some(format!("{name} {}, and no alert names it", symptom?)),
    }
}

/// The latest violations after the first `steps` steps. None if there are too few observations.
pub fn violations_after(episode: &Episode, steps: usize) -> Option<Vec<String>> {
    let seen: Vec<_> = episode.observations.iter().filter(|seen| seen.steps == steps).collect();
    let last = seen.last_chunk::<STEADY>()?;
    let of = |guest| last.iter().rev().find_map(|seen| violation(guest, &episode.steps[..steps], seen));
    Some(Guest::ALL.into_iter().filter_map(of).collect())
}

/// An episode is inconclusive if it ends early without a violation, or if its VMs do not work before the first fault.
pub fn check(episodes: &[Episode]) -> Verdict {
    let (mut violations, mut doubt) = (Vec::new(), episodes.is_empty().then(|| "no episode".to_owned()));
    for episode in episodes {
        let title = describe(&episode.steps);
        for guest in Guest::ALL {
            let is_double = |seen: &Observation| seen.vmms.iter().filter(|it| it.guest == guest).count() > 1;
            if episode.observations.iter().any(is_double) {
                violations.push(format!("{title}: {} ran twice", guest.name()));
            }
        }
        if let Some(failure) = &episode.failure {
            doubt.get_or_insert(format!("{title}: {failure}"));
            continue;
        }
        for steps in 0..=episode.steps.len() {
            match violations_after(episode, steps).map(|found| found.join(". ")) {
                Some(found) if found.is_empty() => continue,
                Some(found) if steps == 0 => doubt = Some(format!("before any fault, {found}")),
                Some(found) => violations.push(format!("{}: {found}", describe(&episode.steps[..steps]))),
                None => doubt = Some(format!("{title}: too few observations")),
            }
            break;
        }
    }
    match doubt {
        Some(doubt) if violations.is_empty() => Verdict::unknown(NAME, doubt),
        _ => Verdict::of(NAME, violations, format!("{} episodes", episodes.len())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checker::CheckResult;
    use crate::history::partial::{FIT, Vmm};

    const NO_CABLE: Step = Step::Break(HOME, Defect::NoCable);

    /// All VMs work until the last step. Then `change` applies to them, and an alert of `kind` names the pinned one.
    fn episode(steps: &[Step], kind: Option<&str>, change: fn(&mut Vec<Vmm>)) -> Episode {
        let observe = |taken| {
            let vmms =
                Guest::ALL.map(|guest| Vmm { guest, node: HOME, has_written: true, has_reached_lan: true });
            let mut seen = Observation { steps: taken, after_ms: 0, vmms: vmms.to_vec(), alerts: Vec::new() };
            if taken == steps.len() {
                change(&mut seen.vmms);
                let message = Guest::Pinned.name();
                seen.alerts.extend(kind.map(|kind| Alert { kind: kind.into(), name: "n1".into(), message }));
            }
            vec![seen; STEADY]
        };
        let observations = (0..=steps.len()).flat_map(observe).collect();
        Episode { steps: steps.to_vec(), observations, ..Episode::default() }
    }

    fn found(steps: &[Step], kind: Option<&str>, change: fn(&mut Vec<Vmm>)) -> String {
        match check(&[episode(steps, kind, change)]).finding {
            CheckResult::Invalid(violations) => violations[0].split_once(": ").unwrap().1.to_owned(),
            other => format!("{other:?}"),
        }
    }

    #[test]
    fn impaired_vm_needs_its_own_alert() {
        let cut_off = |kind| found(&[NO_CABLE], kind, |vmms| vmms[0].has_reached_lan = false);
        assert_eq!(cut_off(Some("vm-impaired")), "Valid");
        for kind in [None, Some("vm-failed-over"), Some("node-down")] {
            assert_eq!(cut_off(kind), "pinned-vm has no LAN on n1, and no alert names it");
        }
    }

    #[test]
    fn alert_does_not_replace_a_repair() {
        let alert = Some("vm-impaired");
        assert_eq!(
            found(&[Step::Break(HOME, Defect::Dead)], alert, |vmms| vmms
                .retain(|it| it.guest != Guest::Recreated)),
            "recreated-vm has no process, although it could work"
        );
        assert_eq!(
            found(&[NO_CABLE, Step::Repair], alert, |vmms| vmms[0].has_written = false),
            "pinned-vm cannot write on n1, although it could work"
        );
        assert_eq!(
            found(&[NO_CABLE, Step::Persist], alert, |vmms| vmms[2].has_reached_lan = false),
            "diskless-vm has not left a lasting fault"
        );
    }

    #[test]
    fn alert_must_end_with_its_fault() {
        assert_eq!(
            found(&[NO_CABLE, Step::Repair], Some("vm-impaired"), |_| ()),
            "pinned-vm works, but has the alert vm-impaired"
        );
    }

    #[test]
    fn harmful_repairs_are_rejected() {
        assert_eq!(found(&[Step::KillVmms], None, |_| ()), "pinned-vm was restarted against its policy");
        assert_eq!(found(&[NO_CABLE], None, |vmms| vmms.push(vmms[2].clone())), "diskless-vm ran twice");
        assert_eq!(
            found(&[NO_CABLE, Step::Persist], None, |vmms| (vmms[1].node, vmms[2].node) = (FIT, FIT)),
            "recreated-vm was taken from its only disk"
        );
    }

    #[test]
    fn incomplete_episode_is_inconclusive() {
        let mut short = episode(&[NO_CABLE], None, |_| ());
        let failed = Episode { failure: Some("no mount".to_owned()), ..short.clone() };
        short.observations.pop();
        for episode in [short, failed, episode(&[], None, Vec::clear)] {
            assert!(matches!(check(&[episode]).finding, CheckResult::Unknown(_)));
        }
    }
}
