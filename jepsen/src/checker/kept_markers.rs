//! Every marker that a guest has written is in a disk, a snapshot or the trash.

use super::Verdict;
use crate::history::defaults::{Kind, Step};

const NAME: &str = "kept-markers";

/// A run is inconclusive if a kind of command has never succeeded, or if none was refused on a nearly full disk.
pub fn check(steps: &[Step]) -> Verdict {
    let loss = |(number, step): (usize, &Step)| {
        let (missing, lines) =
            (step.missing(), Vec::from_iter(step.commands.iter().map(|(line, _)| line.as_str())));
        let disk = if step.is_nearly_full { " on nearly full disks" } else { "" };
        (!missing.is_empty())
            .then(|| format!("step {number} ({}){disk} has lost the markers {missing:?}", lines.join("; ")))
    };
    let violations = Vec::from_iter(steps.iter().enumerate().find_map(loss));
    let refused = steps.iter().filter(|it| it.is_nearly_full && !it.has_succeeded()).count();
    let doubt = match never_succeeded(steps) {
        Some(kind) => Some(format!("no {kind:?} has succeeded")),
        None => (refused == 0).then(|| "no command was refused on a nearly full disk".to_owned()),
    };
    match doubt {
        Some(doubt) if violations.is_empty() => Verdict::unknown(NAME, doubt),
        _ => {
            let markers = steps.last().map_or(0, |it| it.written);
            Verdict::of(
                NAME,
                violations,
                format!("{markers} markers, {refused} refusals on nearly full disks"),
            )
        }
    }
}

pub fn never_succeeded(steps: &[Step]) -> Option<Kind> {
    Kind::ALL.into_iter().find(|kind| !steps.iter().any(|it| it.kind == *kind && it.has_succeeded()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checker::CheckResult;

    fn history() -> Vec<Step> {
        let step = |kind, error: Option<&str>| Step {
            kind,
            is_nearly_full: error.is_some(),
            commands: vec![("vm rebuild a".to_owned(), error.map(str::to_owned))],
            written: 2,
            found: [1, 2].into(),
        };
        Kind::ALL
            .map(|kind| step(kind, None))
            .into_iter()
            .chain([step(Kind::Clone, Some("no space"))])
            .collect()
    }

    #[test]
    fn lost_marker_is_rejected() {
        let mut steps = history();
        steps[3].found.remove(&1);
        let violation = "step 3 (vm rebuild a) has lost the markers [1]";
        assert_eq!(check(&steps).finding, CheckResult::Invalid(vec![violation.to_owned()]));
    }

    #[test]
    fn valid_run_needs_each_kind_and_a_refusal() {
        let steps = history();
        assert_eq!(
            [&steps[..], &steps[1..], &steps[..14]].map(|it| check(it).is_valid()),
            [true, false, false]
        );
    }
}
