//! The findings about replicated VMs.

use holm_api::check::*;
use holm_api::{Node, NodeReplication, Replication, Verification, Vm};
use holm_check::*;

use crate::fixtures::{active, at, node, replicated};

fn lines(vms: &[Vm], nodes: &[Node]) -> Vec<(Level, String)> {
    let observed =
        Observations { vms: vms.to_vec(), nodes: nodes.to_vec(), policy: None, ..super::healthy() };
    super::of(&observed, "copies")
}

fn changed(mut vm: Vm, change: impl FnOnce(&mut Replication)) -> Vm {
    change(vm.replication.as_mut().unwrap());
    vm
}

fn without_drbd(vms: &[&str]) -> Node {
    let replication = NodeReplication {
        no_drbd: Some("run `apt install drbd-utils`".into()),
        no_wireguard: Some("an open cluster does not need WireGuard".into()),
        trusted_address: None,
        vms: vms.iter().map(|vm| (*vm).to_owned()).collect(),
    };
    Node { replication: Some(replication), ..node(2, "n2") }
}

#[test]
fn vm_that_is_catching_up_is_a_note() {
    assert_eq!(lines(&[active()], &[node(1, "n1")]), []);
    assert_eq!(
        lines(&[replicated("protected", None, "current")], &[]),
        [(Level::Ok, "1 replicated VM would survive the failure of a node".into())]
    );
    let message =
        "VM web would not survive the failure of a node: why. `holm vm copies show web` has the details";
    assert_eq!(
        lines(&[replicated("resynchronising", Some("why"), "outdated")], &[]),
        [(Level::Note, message.into())]
    );
    assert_eq!(lines(&[replicated("removing", Some("why"), "outdated")], &[]), []);
}

#[test]
fn missing_drbd_is_wrong_only_if_a_vm_needs_it() {
    let note = (Level::Note, "`--copies 2` is not available on n2: run `apt install drbd-utils`".to_owned());
    let wrong = (Level::Wrong, "replicated VMs cannot use n2: run `apt install drbd-utils`".to_owned());
    assert_eq!(lines(&[active()], &[without_drbd(&[])]), [note]);
    assert_eq!(lines(&[], &[without_drbd(&["web"])]).last(), Some(&wrong));
    let alone = changed(replicated("degraded", Some("why"), "outdated"), |of| {
        of.copies.pop();
        of.refusal = Some("no node fits".into());
    });
    assert_eq!(lines(&[alone], &[without_drbd(&[])]).last(), Some(&wrong));
}

#[test]
fn differences_and_plain_text_are_reported() {
    for (needs_repair, level) in [(true, Level::Wrong), (false, Level::Note)] {
        let vm = changed(replicated("protected", None, "current"), |of| {
            of.verification = Some(Verification { at: at("11:00:00"), differing_bytes: 4096, needs_repair });
            of.transport = "plain".into();
        });
        let found = lines(&[vm], &[]);
        assert_eq!((found[1].0, found[2].0), (level, Level::Note));
        assert!(found[1].1.starts_with("the copies of VM web differed in 4.0 KiB"), "{found:?}");
        assert!(found[2].1.ends_with("in plain text. To encrypt them, run `holm access close`"), "{found:?}");
    }
}

#[test]
fn unused_drbd_is_a_tip_and_an_outdated_copy_is_not() {
    let vms = vec![replicated("resynchronising", Some("why"), "outdated")];
    let findings =
        evaluate(&Observations { vms, nodes: vec![without_drbd(&[])], policy: None, ..super::healthy() });
    assert_eq!(
        Vec::from_iter(findings.iter().filter(|it| it.check == "copies").map(|it| it.tip)),
        [false, true]
    );
}
