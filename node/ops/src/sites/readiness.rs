//! Repeats the readiness checks at the end of a soak. Only the VM's node can reach the guest.

use std::time::Duration;

use futures::future::join_all;
use holm_api::header as holm;
use holm_model::readiness::Attempt;
use holm_model::site::{Readiness, Site};
use holm_model::vm::Vm;
use holm_model::{State, VmId};
use holm_node_base::app::App;
use holm_node_base::peer;
use holm_node_cells::exchange::Evidence;
use serde::{Deserialize, Serialize};

use super::evidence;
use crate::Caller;
use crate::vms::readiness::{RESPONSE_TIMEOUT, attempt};

/// The checks at the end of a soak must end before the top's call times out.
const NODE_TIMEOUT: Duration = Duration::from_secs(12);
/// One lost connection must not stop a rollout.
const ATTEMPTS: u32 = 3;
const ATTEMPT_PAUSE: Duration = Duration::from_secs(1);

/// The result of a check at the end of a soak.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    Ready,
    NotReady(String),
    Untested(String),
}

/// The time that a guest has to become ready after its start.
pub fn time_limit(test: Option<&Readiness>) -> Duration {
    Duration::from_secs(test.unwrap_or(&Readiness::default()).limit_s(false).into())
}

/// Repeats the checks of the VMs that a rollout has changed. The error is the message with which the cell fails.
pub async fn confirm(app: &App, state: &State, site: &Site) -> Result<Evidence, String> {
    let (probes, mut checks) = (evidence::probes(state, site), Vec::new());
    for (vm, ..) in &probes {
        checks.push(check_on_node(app, state, vm));
    }
    let (verdicts, mut found) = (join_all(checks).await, Evidence::Proved);
    for ((vm, test, baseline), verdict) in probes.into_iter().zip(verdicts) {
        let age_ms = vm.observed.as_ref().map_or(0, |it| app.raft.now_in(state).since_ms(it.at));
        let is_booting =
            vm.power.run != baseline.run && Duration::from_millis(age_ms) < time_limit(Some(test));
        match verdict {
            Verdict::Ready => {}
            Verdict::NotReady(why) if !is_booting => {
                return Err(format!("VM {} is no longer ready: {why}", vm.name));
            }
            Verdict::NotReady(why) | Verdict::Untested(why) => {
                found =
                    Evidence::Pending(format!("VM {} has yet to pass its readiness check: {why}", vm.name))
            }
        }
    }
    Ok(found)
}

async fn check_on_node(app: &App, state: &State, vm: &Vm) -> Verdict {
    let Some(node) = vm.claim.as_ref().and_then(|claim| state.nodes.get(&claim.node)) else {
        return Verdict::Untested("the VM has no node".to_owned());
    };
    if node.id == app.raft.node_id() {
        return check_here(app, vm.id).await;
    }
    let path = format!("/v1/from-nodes/{}/readiness/{}", node.id, vm.id);
    let headers = [
        (holm::FORWARDED_BY, app.raft.node_id().0.into()),
        (holm::CALLER, Caller::root().encode().parse().expect("the name of root is ASCII")),
    ];
    let response = peer::read_json::<Verdict>(app.raft.trust(), node.id, &node.api_addr, &path, headers);
    match tokio::time::timeout(NODE_TIMEOUT, response).await {
        Ok(Ok(verdict)) => verdict,
        Ok(Err(error)) => Verdict::Untested(format!("node {} cannot be reached ({error})", node.name)),
        Err(_) => Verdict::Untested(format!("node {} did not respond in time", node.name)),
    }
}

/// Repeats the recorded check of a VM that this node holds.
pub async fn check_here(app: &App, vm: VmId) -> Verdict {
    let Some(test) = recorded_test(app, vm) else {
        return Verdict::Untested("the VM has just moved or changed".to_owned());
    };
    let deadline = tokio::time::Instant::now() + RESPONSE_TIMEOUT;
    let mut why = "the guest did not respond in time".to_owned();
    for number in 1..=ATTEMPTS {
        match tokio::time::timeout_at(deadline, attempt(app, vm, &test)).await {
            Ok(Attempt::Passed) => return Verdict::Ready,
            Ok(Attempt::Failed(cause) | Attempt::Obstructed(cause)) => why = cause,
            Err(_) => break,
        }
        if number < ATTEMPTS {
            tokio::time::sleep(ATTEMPT_PAUSE).await;
        }
    }
    Verdict::NotReady(why)
}

fn recorded_test(app: &App, id: VmId) -> Option<Readiness> {
    let published = app.raft.state();
    let state = &published.state;
    state.vms.get(&id)?.claim.as_ref().filter(|claim| claim.node == app.raft.node_id())?;
    let mut probes = state.fleet.sites.values().flat_map(|site| evidence::probes(state, site));
    probes.find(|(vm, ..)| vm.id == id).map(|(_, test, _)| test.clone())
}
