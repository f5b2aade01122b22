//! While a machine has power and a route, the webhook of its top has the cause of its fault. Otherwise the site works, and has no alert.

use super::Verdict;
use crate::history::small_site::{Episode, Fault, Observation, Phase, VM};

const NAME: &str = "top-knows";
/// The rule must hold this many times in a row.
const STEADY: usize = 3;

/// The words that one alert must have. None if Holm must cope with the fault.
pub fn expected_words(fault: Fault, phase: Phase) -> Option<&'static [&'static str]> {
    Some(match fault {
        _ if phase != Phase::Broken => return None,
        Fault::FrozenDisk | Fault::FrozenDiskOfTwo => &["disk", VM],
        Fault::NewCard => &["hardware", VM],
        Fault::NewRouter | Fault::Dropouts => &["LAN", VM],
        Fault::TakenAddress => &["network", VM],
        Fault::NoInodes => &["inodes", VM],
        Fault::LostMachine => &["quorum"],
        Fault::LeaderWithoutRoute
        | Fault::Mtu(_)
        | Fault::Squid
        | Fault::Tinyproxy
        | Fault::SlowLink
        | Fault::SlowingLink => return None,
    })
}

fn violation(fault: Fault, seen: &Observation) -> Option<String> {
    let messages = Vec::from_iter(seen.alerts.iter().map(|it| it.message.as_str()));
    let words = expected_words(fault, seen.phase);
    let may_be_off =
        words.is_some() && matches!(fault, Fault::FrozenDisk | Fault::FrozenDiskOfTwo | Fault::NewCard);
    let outages = seen.raised.iter().filter(|kind| *kind == "cell-down").count();
    match words {
        _ if !may_be_off && !seen.has_written => Some("the guest does not write".to_owned()),
        _ if fault == Fault::Dropouts && outages > 1 => {
            Some(format!("one bad link has caused {outages} alerts"))
        }
        Some(words) if messages.iter().any(|it| words.iter().all(|word| it.contains(word))) => None,
        Some(words) => Some(format!("no alert has the words {words:?}. The top has sent {messages:?}")),
        None => seen
            .command_error
            .clone()
            .or_else(|| messages.first().map(|it| format!("an alert remains: {it}"))),
    }
}

/// The result of the last observations in a phase.
///
/// # Errors
/// The violation, or that there are too few observations.
pub fn outcome(episode: &Episode, phase: Phase) -> Result<(), String> {
    let last = Vec::from_iter(episode.observations.iter().rev().filter(|it| it.phase == phase).take(STEADY));
    let found = last.iter().find_map(|seen| violation(episode.fault, seen));
    found.or((last.len() < STEADY).then(|| "too few observations".to_owned())).map_or(Ok(()), Err)
}

pub fn check(episodes: &[Episode]) -> Verdict {
    let (mut violations, mut doubt) = (Vec::new(), None);
    for episode @ Episode { fault, observations, refusals, failure } in episodes {
        violations.extend(refusals.iter().map(|it| format!("{fault:?}: {it}")));
        violations.extend(
            observations.iter().any(|it| it.vmms > 1).then(|| format!("{fault:?}: the VM ran twice")),
        );
        let mut phases = observations.chunk_by(|a, b| a.phase == b.phase).map(|it| it[0].phase);
        match (failure, phases.find_map(|phase| Some((phase, outcome(episode, phase).err()?)))) {
            (Some(failure), _) => doubt = Some(format!("{fault:?}: {failure}")),
            (None, Some((Phase::Before, found))) => doubt = Some(format!("before any fault, {found}")),
            (None, Some((phase, found))) => violations.push(format!("{fault:?}, {phase:?}: {found}")),
            (None, None) => {}
        }
    }
    match doubt {
        Some(doubt) if violations.is_empty() => Verdict::unknown(NAME, doubt),
        _ => Verdict::of(NAME, violations, format!("{} small sites", episodes.len())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::partial::Alert;

    #[test]
    fn alert_needs_the_cause_and_the_vm_and_must_end() {
        for (phase, message, is_valid) in [
            (Phase::Broken, "the disk hangs. This affects till", true),
            (Phase::Broken, "the disk hangs", false),
            (Phase::Broken, "check the power of till", false),
            (Phase::Repaired, "the disk hangs. This affects till", false),
        ] {
            let alerts =
                vec![Alert { kind: String::new(), name: String::new(), message: message.to_owned() }];
            let seen = Observation {
                phase,
                after_ms: 0,
                vmms: 1,
                has_written: true,
                command_error: None,
                alerts,
                raised: Vec::new(),
            };
            assert_eq!(violation(Fault::FrozenDisk, &seen).is_none(), is_valid, "{message}");
        }
    }
}
