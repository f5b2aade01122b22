//! The approvals of missed rollouts, and the protection of VMs.

use holm_api::site::{ApplyOptions, Effect, LocalEdits};
use holm_site_file::{VmStep, Work, approvals, approves_restart, still_wanted};

use super::{Cluster, site};

const ALL: ApplyOptions = ApplyOptions {
    allow_restart: true,
    allow_rebuild: true,
    allow_replace: true,
    prune: true,
    local_edits: LocalEdits::Revert,
};

/// The subjects of the refused changes, if only the first of the files had all options.
fn refused(cluster: &Cluster, files: &[&str]) -> Vec<String> {
    let given =
        files.iter().fold(approvals(&site(files[0]), ALL), |given, file| still_wanted(&given, &site(file)));
    let last = site(files.last().unwrap());
    let mut plan = cluster.plan(&last, LocalEdits::Revert);
    plan.approve(&given, &last);
    let options = ApplyOptions { local_edits: LocalEdits::Revert, ..ApplyOptions::default() };
    plan.changes.iter().filter(|it| it.obstacle(options).is_some()).map(|it| it.subject()).collect()
}

#[test]
fn approval_covers_only_the_changes_that_it_was_given_for() {
    let mut cluster = Cluster::with(&site("{name: a, image: v1}, {name: b, image: v1}"));
    let (v2, v3) = ("{name: a, image: v2}", "{name: a, image: v3}");
    assert!(refused(&cluster, &[v2, "{name: a, image: v2, tags: [x]}"]).is_empty());
    assert_eq!(refused(&cluster, &[v2, v3]), ["VM a: image"]);
    assert_eq!(refused(&cluster, &[v2, v3, v2]), ["VM a: image"]);
    assert_eq!(refused(&cluster, &[v2, "{name: a, image: v2, priority: 1}"]), ["VM a: priority"]);
    assert_eq!(refused(&cluster, &[v2, "{name: a, image: v2}, {name: b, image: v2}"]), ["VM b: image"]);
    assert_eq!(refused(&cluster, &[v2, ""]), ["VM a"]);
    cluster.edit(site(v3));
    assert_eq!(refused(&cluster, &[v2, v2]), ["VM a: image"]);
}

#[test]
fn earlier_approval_covers_no_restart_for_a_later_device() {
    let given = approvals(&site("{name: a, image: v1}"), ALL);
    for (setting, is_approved) in [("tags: [x]", true), ("usb: [printer]", false), ("screen: true", false)] {
        let later = site(&format!("{{name: a, image: v1, {setting}}}"));
        assert_eq!(approves_restart(&given, &later, "a"), is_approved, "{setting}");
    }
}

#[test]
fn file_removes_only_its_own_protection_and_never_with_the_disk() {
    let declared = Cluster::with(&site("{name: a, image: v1, protected: true}"));
    let mut adopted = Cluster { owned: Default::default(), ..declared.clone() };
    for cluster in [&declared, &adopted] {
        for vm in ["{name: a, image: v2}", "{name: a, image: v1, priority: 1}"] {
            assert_eq!(cluster.plan(&site(vm), LocalEdits::Revert).changes[0].effect, Effect::Refused);
        }
    }
    let plain = site("{name: a, image: v1}");
    assert_eq!(declared.plan(&plain, LocalEdits::Refuse).steps.len(), 1);
    adopted.apply(&plain, usize::MAX);
    let plan = adopted.plan(&plain, LocalEdits::Revert);
    assert!(plan.steps.is_empty() && plan.warnings[0].starts_with("VM a stays protected"), "{plan:?}");
}

#[test]
fn missed_removal_of_a_protection_counts_for_the_changes_after_it() {
    let [open1, open2] = [1, 2].map(|n| site(&format!("{{name: a, image: v{n}}}")));
    let [safe1, safe2, safe3] =
        [1, 2, 3].map(|n| site(&format!("{{name: a, image: v{n}, protected: true}}")));
    let (declared, empty) = (Cluster::with(&safe1), site(""));
    let mut by_hand = Cluster::with(&open1);
    by_hand.edit(safe1.clone());
    for (missed, last, protections) in [
        (vec![&open1], &open2, Some(vec![false])),
        (vec![&open1], &empty, Some(vec![false])),
        (vec![&open1], &safe2, Some(vec![false, true])),
        (vec![&open1, &open2], &safe2, Some(vec![false, true])),
        (vec![&open2], &open2, None),
        (vec![&open1, &safe1], &open2, None),
        (vec![&open1, &safe1], &empty, None),
        (vec![&open1, &safe2], &safe3, None),
    ] {
        let mut given = Vec::new();
        for file in missed {
            given = [still_wanted(&given, file), approvals(file, ApplyOptions::default())].concat();
        }
        for (cluster, expected) in [(&declared, protections), (&by_hand, None)] {
            let mut plan = cluster.plan(last, LocalEdits::Revert);
            plan.approve(&given, last);
            let made = plan.steps.iter().filter_map(|step| match step.work {
                Work::Vm(VmStep::Protect(is_on)) => Some(is_on),
                _ => None,
            });
            assert_eq!(plan.obstacles(ALL).is_empty().then(|| Vec::from_iter(made)), expected, "{plan:?}");
            assert!(!plan.obstacles(ApplyOptions::default()).is_empty());
        }
    }
}
