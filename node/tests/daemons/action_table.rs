//! Every action in every phase through REST, compared with the table of actions, and the actions on a VM in a cell.

mod phases;
mod requests;

use futures::{StreamExt, stream};
use holm_model::actions::{Row, TABLE, VmAction, VmPhase};
use serde_json::json;

use self::phases::{SHARED_VM, Site, can_have_snapshots};
use self::requests::{Outcome, is_guest_stream, send};
use crate::cells::top_with_cells;
use crate::daemon::Daemon;

/// Whether `phase` can allow the action, so that the action needs a VM of its own.
fn may_allow(row: &Row, phase: VmPhase) -> bool {
    row.phases.contains(&phase) || row.conditional.iter().any(|(of, _)| *of == phase)
}

/// Tries every action on a VM in `phase`, and describes each outcome that contradicts the table.
async fn contradictions(phase: VmPhase) -> Vec<String> {
    let daemon = Daemon::first().await;
    let own = TABLE.iter().filter(|row| may_allow(row, phase)).map(|row| row.name);
    let names: Vec<_> = own.chain([SHARED_VM]).collect();
    let _other_node = Site::prepare(&daemon).await.bring_into(phase, &names).await;
    let mut found = Vec::new();
    for row in TABLE {
        let name = if may_allow(row, phase) { row.name } else { SHARED_VM };
        let vm = daemon.get(&format!("/v1/vms/{name}")).await.expect(200).json;
        assert_eq!(vm["phase"], phase.as_str(), "{vm}");
        let is_listed = vm["allowed_actions"].as_array().expect("a list").contains(&json!(row.name));
        let is_certain =
            VmPhase::BASIC.contains(&phase) && row.phases.contains(&phase) && row.requires.is_empty();
        let outcome = send(&daemon, row.action, name).await;
        let agrees = match is_listed {
            true => may_allow(row, phase) && is_accepted(row.action, &outcome),
            false => !is_certain && is_refused(row.action, phase, &outcome),
        };
        if !agrees {
            found.push(format!("{} in {phase:?} (listed as allowed: {is_listed}): {outcome:?}", row.name));
        }
    }
    found
}

/// A simulated guest has no network, and the test holds some guests, so a stream can fail for reasons outside the table.
fn is_accepted(action: VmAction, outcome: &Outcome) -> bool {
    outcome.status < 300 || is_guest_stream(action) && outcome.problem["message_code"].is_null()
}

fn is_refused(action: VmAction, phase: VmPhase, outcome: &Outcome) -> bool {
    outcome.status == 409 && outcome.problem["code"] == "wrong_state"
        || action == VmAction::RestoreSnapshot && !can_have_snapshots(phase) && outcome.status == 404
}

#[tokio::test(flavor = "multi_thread")]
async fn every_action_in_every_phase_follows_the_table() {
    let phases = VmPhase::BASIC.into_iter().chain(VmPhase::ADDITIONAL);
    let found: Vec<String> = stream::iter(phases).map(contradictions).buffered(4).concat().await;
    assert!(found.is_empty(), "{}", found.join("\n"));
}

#[tokio::test(flavor = "multi_thread")]
async fn top_performs_each_new_action_or_names_the_command_for_the_cell() {
    use VmAction::*;
    let (top, cells) = top_with_cells(&["berlin"]).await;
    let site = Site::prepare(&cells[0]).await;
    let mut found = Vec::new();
    for row in TABLE {
        let phase = match row.action {
            // Other tests cover the released actions.
            Start | Stop | Reboot | Delete | SetNetworks | Console | Tunnel | Backup | Restore | Move
            | Evacuate | ResetState => continue,
            Resume => VmPhase::Paused,
            Unrescue => VmPhase::Rescued,
            Pause | Rename | Set | Resize | Attach | Detach | Snapshot | RestoreSnapshot | Clone
            | CreateImage | Rebuild | Rescue | Migrate => VmPhase::Running,
        };
        site.bring_into(phase, &[row.name]).await;
        let listed = format!("/v1/vms?name={}", row.name);
        top.until("the top lists the VM", async |top| {
            top.get(&listed).await.json["items"][0]["node"].as_str().map(drop)
        })
        .await;
        let outcome = send(&top, row.action, row.name).await;
        let advice = format!("{} {}", outcome.problem["detail"], outcome.problem["hint"]);
        if outcome.status >= 300 && !(advice.contains("`holm ") && advice.contains("berlin")) {
            found.push(format!("{}: {outcome:?}", row.name));
        }
    }
    assert!(found.is_empty(), "{}", found.join("\n"));
}
