//! The REST request of each action. A new action does not compile until it has one here.

use holm_api::header::{CONSOLE_PROTOCOL, TUNNEL_PROTOCOL};
use holm_model::actions::VmAction;
use http_body_util::BodyExt;
use hyper::Method;
use serde_json::{Value, json};

use crate::daemon::Daemon;

#[derive(Debug)]
pub struct Outcome {
    pub status: u16,
    /// Null after a success.
    pub problem: Value,
}

pub fn is_guest_stream(action: VmAction) -> bool {
    matches!(action, VmAction::Console | VmAction::Tunnel)
}

/// The method, the path below the VM, and the body.
fn request(action: VmAction, vm: &str) -> (Method, &'static str, Value) {
    let post = |path, body| (Method::POST, path, body);
    let new_name = json!({"name": format!("{vm}-new")});
    match action {
        VmAction::Start => post("/start", json!({})),
        VmAction::Stop => post("/stop", json!({"force": true})),
        VmAction::Reboot => post("/reboot", json!({})),
        VmAction::Pause => post("/pause", json!({})),
        VmAction::Resume => post("/resume", json!({})),
        VmAction::Delete => (Method::DELETE, "", Value::Null),
        VmAction::Rename => post("/rename", new_name),
        VmAction::Set => (Method::PATCH, "", json!({"add_tags": ["tried"]})),
        VmAction::SetNetworks => (Method::PUT, "/networks", json!({"networks": [{"network": "default"}]})),
        VmAction::Console => (Method::GET, "/console", Value::Null),
        VmAction::Tunnel => (Method::GET, "/tunnel?port=22", Value::Null),
        VmAction::Backup => (Method::GET, "/backup", Value::Null),
        VmAction::Restore => {
            let source = "00000000-0000-0000-0000-000000000007";
            let body =
                json!({"source": source, "taken_at": "2027-01-31T02:00:00.000Z", "disk_sha256": "none"});
            (Method::PUT, "/restore", body)
        }
        VmAction::Move => post("/move", json!({"cell": "hamburg"})),
        VmAction::Evacuate => post("/evacuate", json!({"confirm_node_off": true})),
        VmAction::ResetState => post("/reset-state", json!({})),
        VmAction::Resize => post("/resize", json!({"memory_mib": 64})),
        VmAction::Attach => post("/attach", json!({"volume": "spare"})),
        VmAction::Detach => post("/detach", json!({"volume": "attached"})),
        VmAction::Snapshot => post("/snapshots", json!({})),
        VmAction::RestoreSnapshot => post("/snapshots/first/restore", json!({})),
        VmAction::Clone => post("/clone", new_name),
        VmAction::CreateImage => post("/image", new_name),
        VmAction::Rebuild => post("/rebuild", json!({"image": "disk"})),
        VmAction::Rescue => post("/rescue", json!({"image": "disk"})),
        VmAction::Unrescue => post("/unrescue", json!({})),
        // The VM's own node is the only one in most phases.
        VmAction::Migrate => post("/migrate", json!({"node": "n1"})),
    }
}

/// Requests `action` for the VM. The body of a success is not read, because some never end.
pub async fn send(daemon: &Daemon, action: VmAction, vm: &str) -> Outcome {
    let (method, rest, body) = request(action, vm);
    let path = format!("/v1/vms/{vm}{rest}");
    if method != Method::GET {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let response = daemon.send(method, &path, &[("content-type", "application/json")], body.into()).await;
        let problem = if response.status.is_success() { Value::Null } else { response.json };
        return Outcome { status: response.status.as_u16(), problem };
    }
    let headers = match action {
        VmAction::Console => vec![("connection", "upgrade"), ("upgrade", CONSOLE_PROTOCOL)],
        VmAction::Tunnel => vec![("connection", "upgrade"), ("upgrade", TUNNEL_PROTOCOL)],
        _ => Vec::new(),
    };
    let response = daemon.open(method, &path, &headers, "".into()).await.expect("the daemon responds");
    let status = response.status().as_u16();
    if status < 300 {
        return Outcome { status, problem: Value::Null };
    }
    let body = response.into_body().collect().await.expect("a problem is complete").to_bytes();
    Outcome { status, problem: serde_json::from_slice(&body).expect("a problem is JSON") }
}
