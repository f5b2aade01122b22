//! Decides how far an adoption is, from the cluster state and the spare's announcement. Any node can do that.
//!
//! An announcement can be forged. It can therefore fail the record, but never makes it succeed, and never stops a join.

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use holm_api::Code;
use holm_api::operation::WaitStatus;
use holm_api::spare::{SILENT, SpareState};
use holm_model::node::Node;
use holm_model::vm::{Vm, VmStatus};
use holm_model::workflow::{Adoption, Ending, Task};
use holm_model::{Revision, State, Timestamp, VmId, lost_disks};
use holm_node_base::spare::discovery::{self, Announcement};
use holm_wording::Worded;

use crate::operations::workflow_status::status;
use crate::{Failure, Result, vm_name};

/// Checking that a large disk is empty takes hours.
pub const JOIN_MAX_S: u64 = 2 * 86_400;
/// Until its order has arrived, the spare announces its earlier state.
const ORDER_MAX_MS: u64 = 30_000;
const START_MAX_MS: u64 = 300_000;

pub enum Verdict {
    Running(Box<WaitStatus>),
    /// With the VMs that are not back.
    Ended(Ending, Vec<VmId>),
}

pub async fn current(state: &State, adoption: &Adoption, started_at: Timestamp, now: Timestamp) -> Verdict {
    let node = state.find_node(&adoption.node);
    match node {
        Some(node) if node.id == adoption.old && node.up => failed("the old node is up again"),
        Some(node) if node.id != adoption.old && node.peer_addr != adoption.peer_addr => {
            Verdict::Ended(Ending::Superseded, Vec::new())
        }
        Some(node) if node.up => of_vms(state, adoption, node, now),
        _ => of_spare(announcement(adoption).await, adoption.is_confirmed, now.since_ms(started_at)),
    }
}

/// None if the spare cannot be heard, which decides nothing.
async fn announcement(adoption: &Adoption) -> Option<Announcement> {
    let found = discovery::search(adoption.spare_addr.parse().ok()?, true).await.ok()?;
    found.into_values().find(|it| it.id == adoption.spare_id)
}

fn failed(cause: &str) -> Verdict {
    Verdict::Ended(Ending::Failed(format!("the spare has not joined: {cause}").into()), Vec::new())
}

fn running(step: &str, message: &str, next_step: Option<&str>) -> Verdict {
    Verdict::Running(Box::new(WaitStatus::running(step, message).advise(next_step.map(str::to_owned))))
}

fn of_spare(spare: Option<Announcement>, is_confirmed: bool, age_ms: u64) -> Verdict {
    match spare.map(|it| (it.state, it.message)) {
        _ if age_ms > JOIN_MAX_S * 1_000 => failed("the time limit of 2 days has passed"),
        Some((SpareState::Joining, message)) => running("joining", &message, None),
        Some(_) if !is_confirmed && age_ms < ORDER_MAX_MS => {
            running("joining", "instructing the spare", None)
        }
        Some((SpareState::Failed, message)) => failed(&message),
        Some((SpareState::Waiting, _)) => failed("it has not received its order, or was restarted"),
        None => running(
            SILENT,
            "waiting for the spare or its daemon",
            Some("If this lasts, check the spare's power and its cable"),
        ),
    }
}

/// A loss does not fail the adoption, because the administrator has confirmed it.
fn of_vms(state: &State, adoption: &Adoption, node: &Node, now: Timestamp) -> Verdict {
    let absent = absent(state, &adoption.vms);
    let due: Vec<_> = absent.iter().filter(|vm| !is_lost(state, vm)).collect();
    let starting = due.iter().find(|vm| vm.status != VmStatus::Error || vm.recovery.retry_at.is_some());
    if let Some(vm) = starting.filter(|_| now.since_ms(node.up_changed_at) < START_MAX_MS) {
        return running("starting_vms", &advice(state, vm), None);
    }
    let ending = if due.is_empty() { Ending::Succeeded } else { Ending::Incomplete };
    Verdict::Ended(ending, absent.iter().map(|vm| vm.id).collect())
}

fn is_lost(state: &State, vm: &Vm) -> bool {
    // A failed build also leaves a VM without a claim, but its node still exists.
    let is_node_gone =
        vm.fault.as_ref().and_then(|it| it.node).is_some_and(|it| !state.nodes.contains_key(&it));
    lost_disks::describe(state, vm).is_some()
        || vm.status == VmStatus::Error && vm.claim.is_none() && !vm.keeps_disks() && is_node_gone
}

/// The status of such a VM is only its last report.
fn is_on_down_node(state: &State, vm: &Vm) -> bool {
    vm.claim.as_ref().and_then(|claim| state.nodes.get(&claim.node)).is_some_and(|node| !node.up)
}

/// The VMs that lack their data, or should run but do not.
fn absent<'a>(state: &'a State, vms: &[VmId]) -> Vec<&'a Vm> {
    let is_stopped = |vm: &Vm| {
        vm.should_run()
            && (matches!(vm.status, VmStatus::Build | VmStatus::Shutoff | VmStatus::Error)
                || is_on_down_node(state, vm))
    };
    vms.iter().filter_map(|id| state.vms.get(id)).filter(|vm| is_lost(state, vm) || is_stopped(vm)).collect()
}

fn advice(state: &State, vm: &Vm) -> String {
    let name = vm_name(state, vm.id);
    let fault = vm.fault.as_ref().map(|it| format!(": {}", it.message.worded())).unwrap_or_default();
    match lost_disks::describe(state, vm) {
        Some(loss) => loss.worded(),
        None if is_lost(state, vm) => {
            format!("VM {name} has no disks. `holm vm start {name}` builds it again from its image")
        }
        None if is_on_down_node(state, vm) => {
            format!("VM {name} is on a node that is down. Check it with `holm node list`")
        }
        None if vm.waits() => {
            format!("VM {name} has no node yet. For the reason, run `holm vm explain {name}`")
        }
        None => format!("VM {name} is {}{fault}. For details, run `holm vm show {name}`", vm.status),
    }
}

/// The advice is not stored, because it would be harmful after a restore.
pub fn result(state: &State, adoption: &Adoption, ending: &Ending) -> WaitStatus {
    let names = Vec::from_iter(adoption.vms.iter().map(|vm| vm_name(state, *vm))).join(", ");
    let mut sentences = vec![match names.is_empty() {
        true => format!("The spare has joined as node {}", adoption.node),
        false => format!("The new node {} is up, but these VMs did not come back: {names}", adoption.node),
    }];
    sentences.extend(absent(state, &adoption.vms).into_iter().map(|vm| advice(state, vm)));
    let mut ended = match ending {
        Ending::Succeeded => WaitStatus::succeeded(sentences.join(". ")),
        Ending::Incomplete => WaitStatus::failed("incomplete", sentences.join(". ")),
        _ => return status(state, Task::Adoption(adoption.old), Revision::default(), &[], Some(ending)),
    };
    if let Some(result) = ended.result.as_mut().filter(|_| !names.is_empty()) {
        result.args.insert("vms".to_owned(), names);
    }
    ended
}

/// Before cluster version 9, the path of the wait holds the record.
pub fn token(adoption: &Adoption, started_at: Timestamp) -> String {
    BASE64_URL_SAFE_NO_PAD
        .encode(serde_json::to_vec(&(adoption, started_at)).expect("an adoption is plain data"))
}

/// Only for administrators, because this probes the address in the token.
pub async fn of_token(state: &State, token: &str, now: Timestamp) -> Result<WaitStatus> {
    let bytes = BASE64_URL_SAFE_NO_PAD.decode(token).unwrap_or_default();
    let (adoption, started_at): (Adoption, Timestamp) = serde_json::from_slice(&bytes).map_err(|_| {
        Failure::new(Code::NotFound, "this path does not describe an adoption")
            .hint("use the header `Holm-Wait` of the response unchanged")
    })?;
    let verdict = current(state, &adoption, started_at, now).await;
    Ok(match verdict {
        Verdict::Running(status) => *status,
        Verdict::Ended(ending, vms) => result(state, &Adoption { vms, ..adoption }, &ending),
    })
}

#[cfg(test)]
mod tests {
    use holm_model::NodeId;
    use holm_model::vm::Fault;

    use super::*;
    use crate::test_vm::record;

    #[test]
    fn spare_fails_only_after_its_order_was_due() {
        for (state, is_confirmed, age_ms, has_failed) in [
            (Some(SpareState::Failed), false, 0, false),
            (Some(SpareState::Failed), true, 0, true),
            (Some(SpareState::Waiting), false, 30_000, true),
            (Some(SpareState::Joining), false, 30_000, false),
            (None, true, 86_400_000, false),
            (None, true, 3 * 86_400_000, true),
        ] {
            let spare = state.map(|state| Announcement { state, ..Announcement::default() });
            let verdict = of_spare(spare, is_confirmed, age_ms);
            assert_eq!(
                matches!(verdict, Verdict::Ended(Ending::Failed(_), _)),
                has_failed,
                "{state:?} {age_ms}"
            );
        }
    }

    #[test]
    fn adoption_fails_if_a_vm_does_not_start() {
        let (old, new, down) = (NodeId(1), NodeId(2), NodeId(3));
        let mut state = State::default();
        for id in [new, down] {
            let node = serde_json::json!({
                "id": id.0, "name": format!("n{}", id.0), "peer_addr": "", "api_addr": "", "enabled": true, "up": id == new,
                "up_changed_at": 0, "report_sequence": 0, "past_boots": [], "allocated": {}, "created_at": 0, "revision": 1,
            });
            state.nodes.insert(id, serde_json::from_value(node).unwrap());
        }
        let on = |node, status| Vm { status, ..record(node) };
        let failed_on = |node| {
            let fault =
                Fault { message: "no firmware".to_owned().into(), node: Some(node), at: Timestamp(0) };
            Vm { claim: None, fault: Some(fault), ..on(node, VmStatus::Error) }
        };
        let mut retried = failed_on(new);
        retried.recovery.retry_at = Some(Timestamp(1));
        for (vm, now, expected, text) in [
            (on(new, VmStatus::Active), 0, Some(Ending::Succeeded), "has joined"),
            (failed_on(old), 0, Some(Ending::Succeeded), "has no disks"),
            (failed_on(new), 0, Some(Ending::Incomplete), "no firmware"),
            (retried, 0, None, "no firmware"),
            (on(new, VmStatus::Build), 0, None, "holm vm show"),
            (on(new, VmStatus::Build), START_MAX_MS, Some(Ending::Incomplete), "did not come back"),
            (on(down, VmStatus::Active), START_MAX_MS, Some(Ending::Incomplete), "node that is down"),
        ] {
            let adoption = Adoption {
                old,
                node: "n2".into(),
                peer_addr: String::new(),
                spare_id: String::new(),
                spare_addr: String::new(),
                is_confirmed: true,
                vms: vec![vm.id],
            };
            state.vms.insert(vm.id, vm);
            let (shown, ending) = match of_vms(&state, &adoption, &state.nodes[&new], Timestamp(now)) {
                Verdict::Running(shown) => (*shown, None),
                Verdict::Ended(ending, vms) => {
                    (result(&state, &Adoption { vms, ..adoption }, &ending), Some(ending))
                }
            };
            assert_eq!(ending, expected, "{text}");
            assert!(shown.message().contains(text), "{}", shown.message());
        }
    }
}
