//! Carries out one command, and waits for its operation. A request is repeated under its key until its outcome is known.

use std::time::{Duration, Instant};

use serde_json::{Value, json};
use uuid::Uuid;

use super::{Clients, files, repository};
use crate::harness::Client;
use crate::harness::client::Call as Request;
use crate::history::Outcome;
use crate::history::disks::{Call, Saved};
use crate::history::operation::Refusal;
use crate::workload::Attempts;

/// Time limit for a request with its repetitions, and for an operation.
const LIMIT: Duration = Duration::from_secs(60);
const FIRST_POLL: Duration = Duration::from_millis(60);
const SLOWEST_POLL: Duration = Duration::from_millis(200);

pub(super) async fn run(clients: &Clients, first: usize, call: &Call) -> Outcome<Option<Saved>> {
    let mut session = Session { clients, at: first, client: Client::new(clients.targets[first].address) };
    let post = |vm: &str, action: &str, body: Value| Request::post(format!("/v1/vms/{vm}/{action}"), &body);
    let request = match call {
        Call::Create { vm, image, node } => Request::post(
            "/v1/vms",
            &json!({"name": vm, "image": image, "node": node, "memory_mib": 64, "disk_gib": 1}),
        ),
        Call::Start { vm } => post(vm, "start", json!({})),
        Call::Stop { vm } => post(vm, "stop", json!({})),
        Call::Delete { vm, purge } => Request::delete(format!("/v1/vms/{vm}?purge={purge}")),
        Call::Resize { vm, size_gib } => post(vm, "resize", json!({"disk_gib": size_gib})),
        Call::CreateVolume { volume } => {
            Request::post("/v1/volumes", &json!({"name": volume, "size_gib": 1}))
        }
        Call::Attach { vm, volume } => post(vm, "attach", json!({"volume": volume})),
        Call::Detach { vm, volume } => post(vm, "detach", json!({"volume": volume})),
        Call::ResizeVolume { volume, size_gib, .. } => {
            Request::post(format!("/v1/volumes/{volume}/resize"), &json!({"size_gib": size_gib}))
        }
        Call::DeleteVolume { volume, purge } => {
            Request::delete(format!("/v1/volumes/{volume}?delete_data=true&purge={purge}"))
        }
        Call::Snapshot { vm, snapshot } => post(vm, "snapshots", json!({"name": snapshot})),
        Call::RestoreSnapshot { vm, snapshot } => {
            post(vm, &format!("snapshots/{snapshot}/restore"), json!({"skip_missing_volumes": true}))
        }
        Call::DeleteSnapshot { vm, snapshot } => {
            Request::delete(format!("/v1/vms/{vm}/snapshots/{snapshot}"))
        }
        Call::Clone { vm, snapshot, name } => post(vm, "clone", json!({"name": name, "snapshot": snapshot})),
        Call::Image { vm, image } => post(vm, "image", json!({"name": image})),
        Call::Rebuild { vm, image } => post(vm, "rebuild", json!({"image": image})),
        Call::Migrate { vm, node, cold } => post(vm, "migrate", json!({"node": node, "cold": cold})),
        Call::CancelMigration { vm, node, .. } => post(vm, "migrate", json!({"node": node})),
        Call::RestoreTrash { item, name } => Request::post(
            format!("/v1/trash/{item}/restore"),
            &json!({"name": name, "discard_snapshots": true}),
        ),
        Call::RestoreTrashOver { item, .. } => Request::post(
            format!("/v1/trash/{item}/restore"),
            &json!({"replace_disk": true, "discard_snapshots": true}),
        ),
        Call::EmptyTrash { item: Some(item) } => Request::delete(format!("/v1/trash/{item}")),
        Call::EmptyTrash { item: None } => Request::delete("/v1/trash"),
        Call::Backup { vm, backup } => return back_up(clients, vm, backup).await,
        Call::RestoreAsNew { backup, name, node } => {
            return session.restore(backup, name, &["--node", node]).await;
        }
        Call::RestoreOver { backup, vm } => return session.restore(backup, vm, &["--replace-disk"]).await,
        Call::Follow { words } => {
            return clients.cli.run(words).await.map_or_else(Outcome::Info, |()| Outcome::Ok(None));
        }
    };
    let response = match session.send(request).await {
        Outcome::Ok(response) => response,
        Outcome::Fail(refusal) => return Outcome::Fail(refusal),
        Outcome::Info(detail) => return Outcome::Info(detail),
    };
    if let Call::Create { vm, .. } = call {
        return session.wait_for_build(vm).await;
    }
    let Some(operation) = operation_in(&response) else { return Outcome::Ok(None) };
    if let Call::CancelMigration { after_ms, .. } = call {
        tokio::time::sleep(Duration::from_millis(*after_ms)).await;
        session.send(Request::post(format!("/v1/operations/{operation}/cancel"), &json!({}))).await;
    }
    session.wait_for_operation(operation).await
}

/// The id of the operation that a request has begun.
fn operation_in(response: &Value) -> Option<&str> {
    [response, &response["operation"]].into_iter().find(|it| it.get("may_cancel").is_some())?["id"].as_str()
}

/// A backup whose files cannot be read has succeeded without data.
async fn back_up(clients: &Clients, vm: &str, backup: &str) -> Outcome<Option<Saved>> {
    let place = clients.backups.join(backup);
    if let Err(error) = std::fs::create_dir_all(&place) {
        return failure("not_sent", error.to_string());
    }
    if repository::takes(backup).await {
        return repository::back_up(clients, vm, &place)
            .await
            .map_or_else(|detail| failure("failed", detail), Outcome::Ok);
    }
    match clients.cli.run(&["vm", "backup", vm, "--to", &place.to_string_lossy()]).await {
        Ok(()) => {
            Outcome::Ok(files::read_backup(&place).inspect_err(|error| eprintln!("{backup}: {error:#}")).ok())
        }
        Err(detail) => failure("failed", detail),
    }
}

fn failure<A>(code: &str, detail: String) -> Outcome<A> {
    Outcome::Fail(Refusal { code: code.to_owned(), detail })
}

/// A connection to one node, which moves on to the next node after a failure.
struct Session<'a> {
    clients: &'a Clients,
    at: usize,
    client: Client,
}

impl Session<'_> {
    async fn send(&mut self, request: Request) -> Outcome<Value> {
        let (request, began, mut attempts) = (request.key(Uuid::new_v4()), Instant::now(), Attempts::none());
        loop {
            let reply = self.client.raw(request.clone()).await;
            let outcome = Outcome::of(reply, |reply| serde_json::from_slice(&reply.body).unwrap_or_default());
            if !attempts.add(outcome) || began.elapsed() > LIMIT {
                return attempts.outcome();
            }
            self.at = (self.at + 1) % self.clients.targets.len();
            self.client = Client::new(self.clients.targets[self.at].address);
            tokio::time::sleep(FIRST_POLL).await;
        }
    }

    async fn wait_for_operation(&mut self, id: &str) -> Outcome<Option<Saved>> {
        let (began, mut pause) = (Instant::now(), FIRST_POLL);
        while began.elapsed() < LIMIT {
            tokio::time::sleep(pause).await;
            pause = SLOWEST_POLL.min(pause * 5 / 4);
            let read = self.send(Request::get(format!("/v1/operations/{id}?consistency=stale"))).await;
            let Some(operation) = read.ok() else { continue };
            match operation["state"].as_str() {
                Some("running") | None => {}
                Some("succeeded") => return Outcome::Ok(None),
                // A VM has returned from the trash without a volume that is gone or in use.
                Some("failed") if operation["result"]["message"].to_string().contains("because it lacks") => {
                    let vm = operation["target"]["id"].as_str().unwrap_or_default();
                    self.send(Request::post(format!("/v1/vms/{vm}/accept-loss"), &json!({}))).await;
                    return Outcome::Ok(None);
                }
                Some(state) => return failure(state, operation["result"]["message"].to_string()),
            }
        }
        Outcome::Info(format!("operation {id} did not end within {} s", LIMIT.as_secs()))
    }

    /// A VM whose build fails has no data, and is deleted again.
    async fn wait_for_build(&mut self, vm: &str) -> Outcome<Option<Saved>> {
        let began = Instant::now();
        while began.elapsed() < LIMIT {
            tokio::time::sleep(SLOWEST_POLL).await;
            let read = self.send(Request::get(format!("/v1/vms/{vm}?consistency=stale"))).await;
            let Some(record) = read.ok().filter(|record| record["status"] != "BUILD") else { continue };
            if record["status"] != "ERROR" || !record["node"].is_null() {
                return Outcome::Ok(None);
            }
            self.send(Request::delete(format!("/v1/vms/{vm}"))).await;
            return failure("failed", record["fault"]["message"].to_string());
        }
        Outcome::Info(format!("{vm} was not built within {} s", LIMIT.as_secs()))
    }

    /// A restore that fails may have replaced the disks first. It is abandoned, as the manual advises.
    async fn restore(&mut self, backup: &str, vm: &str, options: &[&str]) -> Outcome<Option<Saved>> {
        let place = self.clients.backups.join(backup);
        let source = match repository::id_in(self.clients, &place).await {
            Some(id) => id.map(|id| ("backup", id)),
            None => files::backup_folder(&place)
                .map(|folder| ("vm", folder.to_string_lossy().into_owned()))
                .map_err(|error| format!("{error:#}")),
        };
        let (noun, source) = match source {
            Ok(source) => source,
            Err(detail) => return failure("not_sent", detail),
        };
        let result =
            self.clients.cli.run(&[&[noun, "restore", &source, "--name", vm], options].concat()).await;
        let Err(detail) = result else { return Outcome::Ok(None) };
        let began = Instant::now();
        while began.elapsed() < LIMIT {
            let record = self.send(Request::get(format!("/v1/vms/{vm}"))).await;
            let is_open = record.ok().is_some_and(|record| !record["restore"].is_null());
            if !is_open || self.clients.cli.run(&["vm", "restore", "--abandon", vm]).await.is_ok() {
                break;
            }
            tokio::time::sleep(SLOWEST_POLL).await;
        }
        Outcome::Info(detail)
    }
}
