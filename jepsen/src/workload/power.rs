//! VMs that are stopped, started and rebooted all the time, through random nodes and without waiting for the outcome.
//! In the end each is asked to be on, and must get there whatever happened before.

use holm_api::vm::{Power, RebootVm, StopVm};
use holm_api::{Code, Vm, VmStatus};
use rand::RngExt;
use rand::rngs::StdRng;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio_util::sync::CancellationToken;

use super::vm_lifecycle::IMAGE;
use super::{Nodes, Target, patience, pause_up_to};
use crate::harness::client::{Call as Request, Error};
use crate::harness::vms::tiny_vm;

/// Prefix of the names of these VMs.
pub const PREFIX: &str = "power-";
const THINK_MS: u64 = 400;

/// Requests for one VM.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct PowerRequests {
    pub name: String,
    /// Number of accepted requests, by kind.
    pub stops: u64,
    pub starts: u64,
    pub reboots: u64,
    /// Whether the VM was created, and was finally asked to be on or already was.
    pub on: bool,
}

/// Works on VM `index` until stopped, and then until the request to be on was accepted.
pub async fn client(
    index: u64,
    targets: Vec<Target>,
    mut rng: StdRng,
    stop: CancellationToken,
) -> PowerRequests {
    let mut nodes = Nodes::new(&targets);
    let mut asked = PowerRequests { name: format!("{PREFIX}{index}"), ..PowerRequests::default() };
    let path = format!("/v1/vms/{}", asked.name);
    let rng = &mut rng;
    while !create(&mut nodes, &asked.name, rng).await {
        if stop.is_cancelled() {
            return asked;
        }
        pause_up_to(rng, THINK_MS).await;
    }
    while !stop.is_cancelled() {
        pause_up_to(rng, THINK_MS).await;
        let (of, request) = match rng.random_range(0..4) {
            0 | 1 => {
                let timeout_s = rng.random_bool(0.2).then_some(1);
                let body = StopVm { force: timeout_s.is_none(), timeout_s };
                (&mut asked.stops, Request::post(format!("{path}/stop"), &body))
            }
            2 => (&mut asked.starts, Request::post(format!("{path}/start"), &json!({}))),
            _ => {
                let body = RebootVm { hard: true, timeout_s: None };
                (&mut asked.reboots, Request::post(format!("{path}/reboot"), &body))
            }
        };
        let limit = patience(rng);
        let (_, node) = nodes.pick(rng);
        if node.call::<Vm>(request.limit(limit)).await.is_ok() {
            *of += 1;
        }
    }
    // A VM that is on already refuses the start; its record then says so.
    for _ in 0..200 {
        let (_, node) = nodes.pick(rng);
        match node.call::<Vm>(Request::post(format!("{path}/start"), &json!({}))).await {
            Ok(_) => asked.on = true,
            Err(error) if error.code() == Some(Code::WrongState) => {
                let vm = node.call::<Vm>(Request::get(&path)).await;
                asked.on = vm.is_ok_and(|vm| vm.body.power == Power::On);
            }
            Err(_) => {}
        }
        if asked.on {
            break;
        }
        pause_up_to(rng, THINK_MS).await;
    }
    asked
}

async fn create(nodes: &mut Nodes, name: &str, rng: &mut StdRng) -> bool {
    let request = Request::post("/v1/vms", &tiny_vm(name, IMAGE)).key(format!("create-{name}"));
    let (_, node) = nodes.pick(rng);
    match node.call::<Vm>(request.limit(patience(rng))).await {
        Ok(_) => true,
        Err(Error::Refused(_) | Error::NotSent(_) | Error::Unknown(_)) => false,
    }
}

/// Whether the VM is in the requested state.
pub fn is_on(vm: &Vm) -> bool {
    vm.status == VmStatus::Active && vm.task_state.is_none()
}
