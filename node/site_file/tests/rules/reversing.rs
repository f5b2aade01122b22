//! Journals of rollouts, and the plans that reverse them.

use std::collections::BTreeMap;

use holm_api::site::{ApplyOptions, LocalEdits};
use holm_model::site::Owned;
use holm_model::site_journal::{EarlierDisk, Journal};
use holm_model::{ImageId, NodeId, Revision, TrashId};
use holm_site_file::reverse::*;
use holm_site_file::{Live, Site, VmStep, Work, plan, read};

const KEY: &str = "vms/db";

/// A file with one VM, or with none for empty settings.
fn file(settings: &str) -> Site {
    let disk = if settings.contains("disk:") { "" } else { "disk: 1G, " };
    let vm = if settings.is_empty() { String::new() } else { format!("{{name: db, {disk}{settings}}}") };
    read(&format!("version: 1\nname: shop\nvms: [{vm}]\n"), &BTreeMap::new(), &BTreeMap::new()).unwrap()
}

fn live(id: &str, settings: &str) -> BTreeMap<String, Live> {
    let records = file(settings).records.into_iter();
    records
        .map(|it| (KEY.to_owned(), Live { id: id.to_owned(), record: it.record, is_on: true, foreign: None }))
        .collect()
}

fn owned(settings: &str) -> BTreeMap<String, Owned> {
    plan(&file(settings), &live("1", settings), &BTreeMap::new(), ApplyOptions::default(), true).owned
}

/// The journal of a rollout with one step, after which the VM is as `seen`.
fn journal(before: &str, wanted: &str, seen: &str, result: StepResult) -> Journal {
    let (file, old) = (file(wanted), live("1", before));
    let plan = plan(&file, &old, &owned(before), ApplyOptions::default(), true);
    let disk = Some(EarlierDisk { image: ImageId::default(), since: Revision(1) });
    let entry = open_step(Default::default(), old.get(KEY), disk, &file, &plan, &plan.steps[0]);
    let mut journal = Journal::default();
    journal.entries.insert(KEY.to_owned(), close_step(entry, live("1", seen).get(KEY), result));
    journal
}

fn present(settings: &str) -> Present {
    Present { live: live("1", settings), owned: owned(settings), has_trash: true, ..Present::default() }
}

fn works(reversal: &Reversal) -> Vec<Work> {
    reversal.steps.iter().map(|it| it.step.work.clone()).collect()
}

#[test]
fn later_local_edits_stay_and_an_adopted_vm_is_released() {
    let after = "image: a, description: new, tags: [new], metadata: {a: new}";
    let journal = journal("image: a, tags: [old]", after, after, StepResult::Made);
    let now = present("image: a, description: mine, tags: [new, mine], metadata: {a: new, b: mine}");
    let reversal = reverse(&journal, &now);
    let changes = Vec::from_iter(reversal.changes.iter().map(|it| (it.setting.as_deref(), it.to.as_deref())));
    assert_eq!(changes, [(Some("metadata.a"), None), (Some("tags"), Some("mine, old"))]);
    assert_eq!(reversal.owned, [(KEY.to_owned(), None)]);
    let undone = present("image: a, description: mine, tags: [mine, old], metadata: {b: mine}");
    assert!(reverse(&journal, &undone).steps.is_empty());
}

#[test]
fn pruned_or_rebuilt_vm_needs_its_own_disk() {
    for after in ["", "image: b"] {
        let (journal, mut now) = (journal("image: a", after, after, StepResult::Unknown), present(after));
        let blank = reverse(&journal, &now);
        assert_eq!((blank.refusals(false).len(), blank.refusals(true).len()), (1, 0));

        let trashed = Trashed { item: TrashId::default(), node: NodeId(1) };
        now.disks.insert(KEY.to_owned(), FormerDisk::Trashed(trashed));
        let reversal = reverse(&journal, &now);
        assert_eq!((reversal.refusals(false).len(), reversal.steps[0].trashed), (0, Some(trashed)));
        assert!(reverse(&journal, &present("image: a")).steps.is_empty());
    }
}

#[test]
fn earlier_disk_of_a_locally_rebuilt_vm_is_named() {
    let (journal, mut now) =
        (journal("image: a", "image: b", "image: b", StepResult::Made), present("image: a"));
    assert!(reverse(&journal, &now).warnings.is_empty());
    now.disks
        .insert(KEY.to_owned(), FormerDisk::Trashed(Trashed { item: TrashId::default(), node: NodeId(1) }));
    let reversal = reverse(&journal, &now);
    assert!(
        reversal.steps.is_empty() && reversal.warnings[0].contains("expires in the trash"),
        "{reversal:?}"
    );
}

#[test]
fn step_is_not_permitted_after_the_trash_has_changed() {
    let (journal, mut now) =
        (journal("image: a", "image: b", "image: b", StepResult::Made), present("image: b"));
    now.disks
        .insert(KEY.to_owned(), FormerDisk::Trashed(Trashed { item: TrashId::default(), node: NodeId(1) }));
    let next = reverse(&journal, &now).steps.remove(0);
    assert!(reverse(&journal, &now).permits(&next, false));
    assert!(!reverse(&journal, &Present { has_trash: false, ..now.clone() }).permits(&next, false));
    now.disks.clear();
    assert!(!reverse(&journal, &now).permits(&next, true));
}

#[test]
fn only_the_rollouts_own_vm_and_protection_are_removed() {
    let (plain, protected) = ("image: a", "image: a, protected: true");
    let own = journal("", protected, protected, StepResult::Unknown);
    let reversal = reverse(&own, &present(protected));
    assert_eq!(works(&reversal), [VmStep::Protect(false), VmStep::Delete].map(Work::Vm));
    assert!(reversal.refusals(false).is_empty());
    assert_eq!(reverse(&own, &Present { has_trash: false, ..present(protected) }).losses.len(), 1);
    assert!(reverse(&own, &Present { live: live("2", plain), ..present(plain) }).steps.is_empty());
    assert_eq!(reverse(&journal("", plain, plain, StepResult::Made), &present(protected)).obstacles.len(), 1);
    for (seen, result) in [(plain, StepResult::Refused), ("image: b", StepResult::Unknown)] {
        assert!(reverse(&journal("", plain, seen, result), &present(seen)).steps.is_empty());
    }
}

#[test]
fn without_a_journal_only_proven_changes_are_undone() {
    let derive = |now: &Present| journal_of_file(&file("image: a"), &now.live, &now.owned, &BTreeMap::new());
    let now = present("image: a, description: new, protected: true");
    let (journal, warnings) = derive(&now).unwrap();
    let settings = Vec::from_iter(reverse(&journal, &now).changes.into_iter().filter_map(|it| it.setting));
    assert_eq!(settings, ["description"]);
    assert_eq!(warnings, ["VM db keeps its present `protected`, which may be a local edit"]);
    for after in ["", "image: b", "image: a, priority: 5"] {
        assert!(derive(&present(after)).unwrap_err().contains("earlier root disk"), "{after}");
    }
}

#[test]
fn vm_that_ran_before_is_started_or_reported() {
    let (journal, mut now) = (journal("image: a", "", "", StepResult::Made), present("image: a"));
    now.live.get_mut(KEY).unwrap().is_on = false;
    let stopped = reverse(&journal, &now);
    assert!(stopped.starts.is_empty() && stopped.warnings[0].contains("stays off"), "{stopped:?}");
    now.halted.push(KEY.to_owned());
    assert_eq!(reverse(&journal, &now).starts, ["db"]);
}

#[test]
fn changes_of_unfinished_work_are_not_local_edits() {
    let options = ApplyOptions { local_edits: LocalEdits::Keep, ..ApplyOptions::default() };
    let next = |wanted: &str, seen: &str, owned: &BTreeMap<String, Owned>| {
        plan(&file(wanted), &live("1", seen), owned, options, true)
    };
    let after = "image: a, description: new, tags: [new]";
    for before in ["", "image: a, tags: [old]"] {
        let reversal = reverse(&journal(before, after, after, StepResult::Made), &present(after));
        let left = BTreeMap::from([(KEY.to_owned(), reversal.steps[0].mark.clone().unwrap())]);
        let again = next(after, before, &left);
        assert!(!again.steps.is_empty() && again.changes.iter().all(|it| !it.is_local_edit), "{again:?}");
    }
    let pruning = next("", after, &owned(after)).owned;
    assert_eq!(next(after, "", &pruning).steps.len(), 1);
    let replacing = next("image: a, priority: 5", after, &owned(after)).owned;
    assert_eq!(next("", after, &replacing).steps[0].work, Work::Vm(VmStep::Delete));
}

#[test]
fn disk_that_an_undo_cannot_shrink_does_not_replace_its_vm_later() {
    let (before, after) = ("image: a", "image: a, disk: 3G");
    let mut journal = journal(before, after, after, StepResult::Made);
    journal.owned = owned(before).into_iter().collect();
    let (key, left) = reverse(&journal, &present(after)).owned.remove(0);
    let mut left = BTreeMap::from([(key, left.unwrap())]);
    let next = |wanted: &str, owned: &BTreeMap<String, Owned>| {
        plan(&file(wanted), &live("1", after), owned, ApplyOptions::default(), true)
    };
    for wanted in [before, "image: a, disk: 2G", before] {
        let later = next(wanted, &left);
        assert!(later.changes.is_empty() && later.steps.is_empty(), "{later:?}");
        assert!(later.warnings.iter().any(|it| it.contains("keeps its present `disk`")), "{later:?}");
        left = later.owned;
    }
    assert!(matches!(next("image: a, disk: 4G", &left).steps[0].work, Work::Vm(VmStep::Resize(_))));
    let accepted = next(after, &left).owned;
    assert_eq!(next(before, &accepted).steps[0].work, Work::Vm(VmStep::Delete));
}
