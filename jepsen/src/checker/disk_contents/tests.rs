use uuid::Uuid;

use super::effects::saved;
use super::*;
use crate::checker::CheckResult;
use crate::history::Outcome;
use crate::history::disks::{Call, Change, Disk, GIB, Observation, Saved, Step, TrashItem, Trouble, Vm};
use crate::history::operation::Refusal;

const WEB: Uuid = Uuid::from_u128(1);
const ITEM: Uuid = Uuid::from_u128(2);
const ROOT: &str = "n1/00000000-0000-0000-0000-000000000001/root.img";

/// A disk of `web` with the image's data, and with the guest's data if `marker` is not 0.
fn disk(file: &str, marker: u64) -> Disk {
    let content = BASE_CONTENT.into_iter().chain((marker > 0).then_some((2, marker))).collect();
    Disk { id: WEB, file: file.to_owned(), file_bytes: GIB, ..Disk::new(1, Some(content)) }
}

fn with_web(marker: u64) -> Observation {
    let vm = Vm { node: "n1".into(), status: "ACTIVE".into(), root: disk(ROOT, marker), ..Vm::default() };
    let mut found = Observation::default();
    found.world.vms.insert("web".into(), vm);
    found
}

fn with_item(mut found: Observation, marker: u64) -> Observation {
    let files = vec![disk(&format!("n1/trash/{ITEM}/{WEB}.img"), marker)];
    found.trash.insert(ITEM, TrashItem { name: "web".into(), node: "n1".into(), is_lost: false, files });
    found
}

fn with_reported_loss() -> Observation {
    let mut found = with_web(0);
    let web = found.world.vms.get_mut("web").unwrap();
    (web.root.content, web.fault) = (None, Some("the root disk is missing".into()));
    let findings = vec!["the root disk of `web` is missing. Run `holm vm rebuild web`".into()];
    Observation { findings, alerts: vec![WEB], ..found }
}

fn after(call: Call, outcome: Outcome<Option<Saved>>, observation: Observation) -> Batch {
    Batch { steps: vec![Step { op: 0, call, outcome, completed_ns: 5 }], observation, ..Batch::default() }
}

fn under(trouble: Trouble, batch: Batch) -> Batch {
    Batch { trouble: Some(trouble), ..batch }
}

fn seeing(observation: Observation) -> Batch {
    Batch { observation, ..Batch::default() }
}

fn after_loss(batch: Batch) -> Batch {
    Batch { changes: vec![Change { file: ROOT.into(), content: None }], ..batch }
}

fn failed() -> Outcome<Option<Saved>> {
    Outcome::Fail(Refusal { code: "failed".into(), detail: "no".into() })
}

fn backup() -> Call {
    Call::Backup { vm: "web".into(), backup: "b1".into() }
}

fn backup_of(marker: u64) -> Outcome<Option<Saved>> {
    Outcome::Ok(Some(saved(&with_web(marker).world.vms["web"])))
}

fn rebuild() -> Call {
    Call::Rebuild { vm: "web".into(), image: BASE_IMAGE.into() }
}

/// The violations of `batches`, after `web` was created and its guest has written the marker 7.
fn violations(batches: impl IntoIterator<Item = Batch>) -> String {
    let create = Call::Create { vm: "web".into(), image: BASE_IMAGE.into(), node: "n1".into() };
    let changes = vec![Change { file: ROOT.into(), content: disk(ROOT, 7).content }];
    let opening = [after(create, Outcome::Ok(None), with_web(0)), Batch { changes, ..seeing(with_web(7)) }];
    match check(&opening.into_iter().chain(batches).collect::<Vec<_>>()).finding {
        CheckResult::Invalid(all) => all.join("\n"),
        CheckResult::Valid | CheckResult::Unknown(_) => String::new(),
    }
}

#[track_caller]
fn assert_finds(batches: impl IntoIterator<Item = Batch>, expected: &str) {
    let found = violations(batches);
    assert!(found.contains(expected), "{found}");
}

#[test]
fn deleted_vm_returns_from_the_trash_with_its_data() {
    let delete = |found| after(Call::Delete { vm: "web".into(), purge: false }, Outcome::Ok(None), found);
    let restore = |found| after(Call::RestoreTrash { item: ITEM, name: None }, Outcome::Ok(None), found);
    let deleted = || delete(with_item(Observation::default(), 7));
    assert_eq!(violations([deleted(), restore(with_web(7))]), "");
    assert_finds(
        [deleted(), restore(with_web(0))],
        "the root disk of web must be 1 GiB with [(1, 1), (2, 7)]",
    );
    assert_finds([delete(Observation::default())], "the trash of n1 lacks the disks of web");
    assert_finds([delete(with_item(Observation::default(), 6))], "must be 1 GiB with [(1, 1), (2, 7)]");
}

#[test]
fn item_gives_way_only_on_a_full_node() {
    let rebuilt = || after(rebuild(), Outcome::Ok(None), with_item(with_web(0), 7));
    let full = |node: &str| under(Trouble::Full { node: node.into(), stuck: None }, seeing(with_web(0)));
    assert_eq!(violations([rebuilt(), full("n1")]), "");
    assert_finds([rebuilt(), full("n2")], "but does not exist");
}

#[test]
fn only_an_unknown_outcome_allows_both_results() {
    let done = || with_item(with_web(0), 7);
    let killed = |outcome, found| [under(Trouble::Disturbed, after(rebuild(), outcome, found))];
    assert_eq!(violations(killed(Outcome::Info("timeout".into()), done())), "");
    assert_eq!(violations(killed(Outcome::Info("timeout".into()), with_web(7))), "");
    assert_finds(killed(failed(), done()), "the root disk of web must be");
    assert_finds(killed(Outcome::Ok(None), with_web(7)), "the root disk of web must be");
}

#[test]
fn failure_without_a_fault_is_invalid() {
    assert_finds([after(rebuild(), failed(), with_web(7))], "failed without a fault");
}

#[test]
fn backup_must_hold_the_present_data() {
    assert_eq!(violations([after(backup(), backup_of(7), with_web(7))]), "");
    assert_finds([after(backup(), backup_of(0), with_web(7))], "instead of");
}

#[test]
fn lost_disk_is_reported_and_never_replaced() {
    assert_eq!(violations([after_loss(after(backup(), failed(), with_reported_loss()))]), "");
    assert_finds([after_loss(seeing(with_web(0)))], "the root disk of web must be missing");
    assert_finds([after_loss(after(backup(), backup_of(0), with_reported_loss()))], "succeeded although");
    assert_finds(
        [after_loss(seeing(Observation { alerts: Vec::new(), ..with_reported_loss() }))],
        "has no alert",
    );
    assert_finds(
        [after_loss(seeing(Observation { findings: Vec::new(), ..with_reported_loss() }))],
        "does not report",
    );
}

#[test]
fn disk_of_an_unmounted_node_cannot_be_copied() {
    let unmounted = |until_ns| {
        let trouble =
            Trouble::Unmounted { node: "n1".into(), until_ns, was_reported: true, created: Vec::new() };
        [under(trouble, after(backup(), backup_of(7), with_web(7)))]
    };
    assert_eq!(violations(unmounted(4)), "");
    assert_finds(unmounted(6), "succeeded while n1 lacked its file system");
}

#[test]
fn rewind_keeps_and_lists_files_without_a_record() {
    let orphan = |findings| Observation { strays: vec![disk(ROOT, 7)], findings, ..Observation::default() };
    let rewound = || under(Trouble::Rewound, seeing(orphan(vec![format!("Run `holm orphan adopt {WEB}`")])));
    let resolved = |found| under(Trouble::Resolved, seeing(found));
    assert_eq!(violations([rewound(), resolved(with_web(7))]), "");
    assert_finds([under(Trouble::Rewound, seeing(Observation::default()))], "is in no file since the rewind");
    assert_finds([under(Trouble::Rewound, seeing(orphan(Vec::new())))], "does not report");
    assert_finds([rewound(), resolved(with_web(0))], "is in no file since the rewind");
    assert_finds([rewound(), resolved(orphan(Vec::new()))], "after the advised commands");
}
