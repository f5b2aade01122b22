//! A top and its cells as real daemons: how a cluster becomes a cell with its VMs, how a create finds its way, and what remains
//! when either side is killed or away.

use std::cell::RefCell;

use holm_testing::Sweep;
use holm_vmm::test_guest;
use hyper::{Method, StatusCode};
use serde_json::{Value, json};

use crate::closed::close;
use crate::daemon::Daemon;
use crate::killed_at_steps::{finish, write};

/// A token for one cell.
pub async fn token(top: &Daemon) -> Value {
    top.post("/v1/join-tokens", json!({"for_cells": true})).await.expect(201).json["token"].clone()
}

/// Makes the cluster of `cell` a cell of `top`, and waits until the top has heard of it.
pub async fn join(cell: &Daemon, top: &Daemon, name: &str) {
    let joined = cell.put("/v1/top", json!({"token": token(top).await, "name": name})).await.expect(200).json;
    assert_eq!((&joined["name"], &joined["cell"]), (&json!("test"), &json!(name)));
    until_cell(top, name, true).await;
}

pub async fn until_cell(top: &Daemon, name: &str, up: bool) {
    let path = format!("/v1/cells/{name}");
    top.until("the cell is heard or missed", async |top| {
        (top.get(&path).await.json["up"] == up).then_some(())
    })
    .await;
}

/// A top that has the image, and cells that lack it.
pub async fn top_with_cells(names: &[&str]) -> (Daemon, Vec<Daemon>) {
    let top = Daemon::first().await;
    top.make_guest().await;
    let mut cells = Vec::new();
    for name in names {
        let cell = Daemon::first().await;
        join(&cell, &top, name).await;
        cells.push(cell);
    }
    (top, cells)
}

/// Gives the cell the image, which it would otherwise get with its first VM.
pub async fn import_guest(cell: &Daemon) {
    let kernel = test_guest::elf(test_guest::Variant::Banner);
    cell.send(Method::POST, "/v1/images?name=guest&kind=kernel", &[], kernel.into()).await.expect(201);
}

/// Waits until the cell has copied the flavor of the top.
pub async fn has_flavor(cell: &Daemon) {
    cell.until("the flavor is copied", async |cell| {
        (cell.get("/v1/flavors/tiny").await.status == StatusCode::OK).then_some(())
    })
    .await;
}

pub fn vm(name: &str) -> Value {
    json!({"name": name, "flavor": "tiny", "image": "guest"})
}

/// Names, cells and statuses in the list of VMs.
pub async fn list(daemon: &Daemon, query: &str) -> Vec<(String, Option<String>, String)> {
    let items = daemon.get(&format!("/v1/vms{query}")).await.expect(200).json["items"].clone();
    let text = |value: &Value| value.as_str().map(str::to_owned);
    let items = items.as_array().expect("a list").iter();
    let shown = items.map(|vm| {
        (text(&vm["name"]).expect("a name"), text(&vm["cell"]), text(&vm["status"]).expect("a status"))
    });
    shown.collect()
}

pub fn listed(name: &str, cell: &str, status: &str) -> (String, Option<String>, String) {
    (name.to_owned(), Some(cell.to_owned()), status.to_owned())
}

/// Waits until the top lists these VMs. Its list is what the cells have reported; the record of one VM comes from the cell itself,
/// and may be ahead.
pub async fn until_listed(top: &Daemon, expected: &[(String, Option<String>, String)]) {
    let what = format!("the list is {expected:?}");
    top.until(&what, async |top| (list(top, "").await == expected).then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cluster_joins_with_its_vms_gets_new_ones_and_leaves_with_all() {
    let (top, cells) = top_with_cells(&["berlin"]).await;
    let berlin = &cells[0];
    berlin.post("/v1/flavors", json!({"name": "own", "vcpus": 1, "memory_mib": 16})).await.expect(201);
    top.post("/v1/vms", vm("web")).await.expect(202);
    let web = top.until_status("web", "ACTIVE").await;
    assert_eq!((&web["cell"], &web["node"]), (&json!("berlin"), &json!("n1")));
    let there = berlin.get("/v1/vms/web").await.expect(200).json;
    assert_eq!(
        (&there["id"], &there["flavor"]["name"]),
        (&web["id"], &json!("tiny")),
        "flavor and image came along"
    );

    berlin.post("/v1/vms", json!({"name": "till", "flavor": "own", "image": "guest"})).await.expect(202);
    let both = [listed("web", "berlin", "ACTIVE"), listed("till", "berlin", "ACTIVE")];
    top.until("both VMs run", async |top| (list(top, "?cell=berlin").await == both).then_some(())).await;
    let explained = top.get("/v1/vms/web/explain").await.expect(200).json;
    let steps = explained["steps"].as_array().expect("the way of the VM").iter();
    let steps: Vec<_> = steps.map(|step| step["what"].as_str().unwrap_or_default()).collect();
    assert_eq!(steps, ["requested", "cell berlin chosen", "node n1 chosen", "ACTIVE"]);

    top.post("/v1/vms/web/stop", json!({"force": true})).await.expect(202);
    top.until_status("web", "SHUTOFF").await;
    let log = top.get("/v1/vms/web/log").await.expect(200);
    assert!(!log.bytes.is_empty(), "the log comes from the cell");
    top.delete("/v1/vms/till").await.expect(202);
    top.until("the deleted VM has left the list", async |top| (list(top, "").await.len() == 1).then_some(()))
        .await;

    berlin.delete("/v1/top").await.expect(202);
    assert_eq!(list(&top, "").await, []);
    assert_eq!(berlin.get("/v1/vms/web").await.expect(200).json["status"], "SHUTOFF");
    top.post("/v1/vms", vm("here")).await.expect(202);
    assert_eq!(
        top.until_status("here", "ACTIVE").await["cell"],
        Value::Null,
        "the top has no cells any more"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn equal_names_are_listed_before_anything_changes() {
    let top = Daemon::first().await;
    let cell = Daemon::first().await;
    for daemon in [&top, &cell] {
        daemon.make_guest().await;
        daemon.post("/v1/vms", vm("web")).await.expect(202);
    }
    let refused =
        cell.put("/v1/top", json!({"token": token(&top).await, "name": "berlin"})).await.expect(409).json;
    assert_eq!(refused["field"], "accept_equal_names");
    let detail = refused["detail"].as_str().expect("a sentence");
    assert!(detail.contains("default/web") && detail.starts_with("this cluster did not join"), "{detail}");
    assert_eq!(top.get("/v1/cells").await.expect(200).json["items"], json!([]));

    let body = json!({"token": token(&top).await, "name": "berlin", "accept_equal_names": true});
    cell.put("/v1/top", body).await.expect(200);
    top.until("both are listed", async |top| (list(top, "").await.len() == 2).then_some(())).await;
    assert_eq!(top.get("/v1/vms/web").await.expect(200).json["cell"], Value::Null, "its own comes first");
    let taken = top.post("/v1/vms", vm("web")).await.expect(409).json;
    assert_eq!(taken["code"], "name_taken");
}

#[tokio::test(flavor = "multi_thread")]
async fn cell_that_is_away_is_listed_at_once_and_obeys_when_it_is_back() {
    let (top, mut cells) = top_with_cells(&["berlin", "hamburg"]).await;
    for (name, cell) in [("web", "berlin"), ("db", "hamburg")] {
        let mut body = vm(name);
        body["cell"] = json!(cell);
        top.post("/v1/vms", body).await.expect(202);
    }
    let both = [listed("web", "berlin", "ACTIVE"), listed("db", "hamburg", "ACTIVE")];
    until_listed(&top, &both).await;
    let mut berlin = cells.remove(0);
    berlin.kill();
    until_cell(&top, "berlin", false).await;
    assert_eq!(list(&top, "").await, both);
    let web = top.get("/v1/vms/web").await.expect(200).json;
    assert_eq!((&web["node_up"], &web["status"]), (&json!(false), &json!("ACTIVE")));
    let refused = top.post("/v1/vms/web/stop", json!({})).await.expect(502).json;
    assert_eq!(refused["code"], "cell_unreachable");
    let refused = top.delete("/v1/vms/web").await.expect(502).json;
    assert!(refused["hint"].as_str().unwrap().contains("delete web@berlin --when-back"), "{refused}");
    top.delete("/v1/vms/web@berlin?when_back=true").await.expect(202);
    assert_eq!(list(&top, "").await[0], listed("web", "berlin", "DELETING"));
    let mut body = vm("next");
    body["cell"] = json!("berlin");
    body["on_no_host"] = json!("fail");
    top.post("/v1/vms", body).await.expect(202);
    let next = top.until_status("next", "ERROR").await;
    assert_eq!(next["fault"]["message"], "no cell accepts the VM: berlin: the cell does not respond");

    let berlin = berlin.again().await;
    until_cell(&top, "berlin", true).await;
    berlin
        .until("the VM is deleted", async |berlin| {
            (berlin.get("/v1/vms/web").await.status == StatusCode::NOT_FOUND).then_some(())
        })
        .await;
    top.post("/v1/vms/next/start", json!({})).await.expect(202);
    assert_eq!(top.until_status("next", "ACTIVE").await["cell"], "berlin");
}

#[tokio::test(flavor = "multi_thread")]
async fn vm_that_one_cell_cannot_build_goes_to_the_next() {
    let (top, cells) = top_with_cells(&["berlin", "hamburg"]).await;
    // The cells say that they have room, and one of them has a VM of that name.
    for (cell, name) in [(&cells[0], "web"), (&cells[1], "other")] {
        import_guest(cell).await;
        has_flavor(cell).await;
        cell.post("/v1/projects", json!({"name": "shop"})).await.expect(201);
        let headers = [("content-type", "application/json"), ("holm-project", "shop")];
        cell.send(Method::POST, "/v1/vms", &headers, vm(name).to_string().into()).await.expect(202);
    }
    top.post("/v1/projects", json!({"name": "shop"})).await.expect(201);
    top.until("both are known", async |top| (list(top, "?all_projects=true").await.len() == 2).then_some(()))
        .await;
    let headers = [("content-type", "application/json"), ("holm-project", "shop")];
    let taken =
        top.send(Method::POST, "/v1/vms", &headers, vm("web").to_string().into()).await.expect(409).json;
    assert_eq!(taken["code"], "name_taken", "the top knows the names of its cells");
    // Memory that no node of the first cell has.
    let room = json!({"inventory": {"MEMORY_MB": {"total": 64, "reserved": 0}}});
    cells[0].patch("/v1/nodes/n1", room).await.expect(200);
    top.post("/v1/vms", json!({"name": "big", "memory_mib": 128, "image": "guest"})).await.expect(202);
    assert_eq!(top.until_status("big", "ACTIVE").await["cell"], "hamburg");
}

#[tokio::test(flavor = "multi_thread")]
async fn closed_top_has_a_closed_cell_and_speaks_tls_with_it() {
    let mut clusters = Vec::new();
    for _ in 0..2 {
        let mut nodes = vec![Daemon::first().await];
        nodes[0].make_guest().await;
        close(&mut nodes).await;
        clusters.append(&mut nodes);
    }
    let [top, cell] = clusters.try_into().ok().expect("two clusters");
    let text = token(&top).await;
    join(&cell, &top, "berlin").await;
    top.post("/v1/vms", vm("web")).await.expect(202);
    assert_eq!(top.until_status("web", "ACTIVE").await["cell"], "berlin");
    let other = Daemon::refusal_to_invite("late", text.as_str().expect("a token"));
    assert!(other.contains("this is not a join token"), "{other}");
}

/// Creates VMs while `killed` is killed before its first step since the request, then its second, until it survives one.
async fn create_at_every_step(top_is_killed: bool) {
    let (mut top, mut cells) = top_with_cells(&["berlin"]).await;
    let mut cell = cells.remove(0);
    // Flavor and image are there already, so that the steps are those of a create.
    top.post("/v1/vms", vm("first")).await.expect(202);
    top.until_status("first", "ACTIVE").await;
    if top_is_killed {
        top.count_steps().await
    } else {
        cell.count_steps().await
    }
    until_cell(&top, "berlin", true).await;
    let attempt = async |step: u32| {
        let name = format!("vm{step}");
        let mut is_acknowledged = false;
        if top_is_killed {
            top.kill_before_step(step);
            is_acknowledged =
                write(&top, Method::POST, "/v1/vms", vm(&name)).await == Some(StatusCode::ACCEPTED);
        } else {
            cell.kill_before_step(step);
            top.post("/v1/vms", vm(&name)).await.expect(202);
        }
        let path = format!("/v1/vms/{name}");
        let is_built = async |top: &Daemon| {
            let answer = top.try_get(&path).await?;
            if answer.status == StatusCode::NOT_FOUND && !is_acknowledged && top_is_killed {
                write(top, Method::POST, "/v1/vms", vm(&name)).await?;
            }
            Some(answer.json["status"] == "ACTIVE" && answer.json["cell"] == "berlin")
        };
        let was_killed = match top_is_killed {
            true => finish(&mut top, is_built).await,
            false => finish(&mut cell, async |_| is_built(&top).await).await,
        };
        let there = list(&cell, "").await;
        assert_eq!(there.iter().filter(|vm| vm.0 == name).count(), 1, "step {step}: {there:?}");
        if was_killed {
            // The cell has room for few, and may not have its connection to the top again yet.
            top.until("the VM can be deleted", async |top| {
                let status = top.delete(&path).await.status;
                [StatusCode::ACCEPTED, StatusCode::NOT_FOUND].contains(&status).then_some(())
            })
            .await;
        }
        was_killed
    };
    Sweep::of_at_least(2).run(attempt).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn create_ends_as_one_vm_although_the_top_is_killed_at_any_step() {
    create_at_every_step(true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn create_ends_as_one_vm_although_the_cell_is_killed_at_any_step() {
    create_at_every_step(false).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cell_copies_records_of_its_top_and_creates_vms_within_its_share_of_the_quota() {
    let (top, cells) = top_with_cells(&["berlin"]).await;
    let berlin = &cells[0];
    import_guest(berlin).await;
    top.post("/v1/projects", json!({"name": "shop"})).await.expect(201);
    top.post("/v1/access-tokens", json!({"name": "mia", "role": "operator"})).await.expect(201);
    top.put("/v1/quotas/default", json!({"limits": {"VMS": 3}})).await.expect(200);
    berlin
        .until("the records are copied", async |berlin| {
            let quota = berlin.get("/v1/quotas/default").await.json;
            (quota["borrowed"]["VMS"]["limit"] == 0).then_some(())
        })
        .await;
    berlin.get("/v1/projects/shop").await.expect(200);
    berlin.get("/v1/access-tokens/mia").await.expect(200);
    let kept = berlin.delete("/v1/flavors/tiny").await.expect(409).json;
    assert!(kept["detail"].as_str().is_some_and(|text| text.contains("Change it there")), "{kept}");

    let refused = berlin.post("/v1/vms", vm("till")).await.expect(409).json;
    assert!(
        refused["detail"].as_str().is_some_and(|text| text.contains("holm quota lend berlin")),
        "{refused}"
    );
    let lent =
        top.put("/v1/quotas/default/cells/berlin", json!({"amounts": {"VMS": 1}})).await.expect(200).json;
    assert_eq!(lent["lent"], json!({"berlin": {"VMS": 1}}));
    top.put("/v1/quotas/default/cells/berlin", json!({"amounts": {"VMS": 4}})).await.expect(422);
    berlin
        .until("the cell has its share", async |berlin| {
            let quota = berlin.get("/v1/quotas/default").await.json;
            (quota["borrowed"]["VMS"]["limit"] == 1).then_some(())
        })
        .await;
    for name in ["web", "db"] {
        top.post("/v1/vms", vm(name)).await.expect(202);
        top.until_status(name, "ACTIVE").await;
    }
    let full = top.post("/v1/vms", vm("more")).await.expect(409).json;
    assert!(full["detail"].as_str().is_some_and(|text| text.contains("lent 1 to cells")), "{full}");
    berlin.post("/v1/vms", vm("till")).await.expect(202);
    berlin.until_status("till", "ACTIVE").await;
    berlin.post("/v1/vms", vm("till2")).await.expect(409);
    top.until("the top knows it", async |top| (list(top, "").await.len() == 3).then_some(())).await;
    assert_eq!(top.get("/v1/quotas/default").await.expect(200).json["classes"]["VMS"]["used"], 3);

    berlin.delete("/v1/top").await.expect(202);
    berlin.delete("/v1/flavors/tiny").await.expect(202);
}

/// The disk of a VM that is off, on the node that has it.
pub fn disk_of(node: &Daemon, id: &Value) -> std::path::PathBuf {
    node.data_dir().join("vms").join(id.as_str().expect("an id")).join("root.img")
}

#[tokio::test(flavor = "multi_thread")]
async fn vm_moves_with_its_disk_and_a_drained_cell_is_empty() {
    let (top, cells) = top_with_cells(&["berlin", "hamburg"]).await;
    let [berlin, hamburg] = &cells[..] else { unreachable!() };
    let mut body = vm("web");
    (body["cell"], body["disk_gib"]) = (json!("berlin"), json!(1));
    let id = top.post("/v1/vms", body).await.expect(202).json["id"].clone();
    top.until_status("web", "ACTIVE").await;
    top.post("/v1/vms/web/stop", json!({"force": true})).await.expect(202);
    top.until_status("web", "SHUTOFF").await;
    let words = b"what the guest wrote";
    let packed = zstd::bulk::compress(words, 1).expect("packed");
    let headers = [("holm-sha256", "none"), ("content-type", "application/octet-stream")];
    top.send(Method::PUT, "/v1/vms/web/disk", &headers, packed.into()).await.expect(204);
    assert!(std::fs::read(disk_of(berlin, &id)).expect("a disk").starts_with(words));
    top.post("/v1/vms/web/start", json!({})).await.expect(202);
    top.until_status("web", "ACTIVE").await;

    let unknown = top.post("/v1/vms/web/move", json!({"cell": "bonn"})).await.expect(422).json;
    assert_eq!(unknown["field"], "cell");
    top.post("/v1/vms/web/move", json!({"cell": "berlin"})).await.expect(409);
    let moving = top.post("/v1/vms/web/move", json!({"cell": "hamburg"})).await.expect(202).json;
    assert_eq!(
        (&moving["cell_move"]["to"], &moving["cell_move"]["under_way"]),
        (&json!("hamburg"), &json!(true))
    );
    let is_there = async |top: &Daemon, cell: &str| {
        let web = top.get("/v1/vms/web").await.json;
        (web["cell"] == cell && web["cell_move"].is_null() && web["status"] == "ACTIVE").then_some(web)
    };
    let web = top.until("the VM is in hamburg", async |top| is_there(top, "hamburg").await).await;
    assert_eq!(web["id"], id);
    berlin
        .until("the VM has left", async |berlin| {
            (berlin.get("/v1/vms/web").await.status == StatusCode::NOT_FOUND).then_some(())
        })
        .await;
    let copy = std::fs::read(disk_of(hamburg, &id)).expect("a disk");
    assert!(copy.len() == 1 << 30 && copy.starts_with(words));

    top.patch("/v1/cells/hamburg", json!({"enabled": false, "drain": true})).await.expect(200);
    top.until("the VM is back in berlin", async |top| is_there(top, "berlin").await).await;
    top.until("hamburg is empty", async |top| {
        (top.get("/v1/cells/hamburg").await.json["vms"] == 0).then_some(())
    })
    .await;
}

/// The latest state of the move of the VM `web`, which is printed if the test fails.
#[derive(Default)]
pub struct MoveState(RefCell<String>);

impl MoveState {
    /// Notes the VM as the top shows and lists it, and as each cell has it. Returns the record that the top shows.
    pub async fn read(&self, goal: &str, top: &Daemon, cells: &[Daemon]) -> Option<Value> {
        let shown = top.try_get("/v1/vms/web").await?.json;
        let mut listed = top.try_get("/v1/vms?name=web").await?.json;
        let mut records = vec![("shown by the top".to_owned(), shown.clone())];
        records.push(("listed by the top".to_owned(), listed["items"][0].take()));
        for (at, cell) in cells.iter().enumerate() {
            let record = cell.try_get("/v1/vms/web").await.map(|answer| answer.json);
            records.push((format!("in cell {at}"), record.unwrap_or_default()));
        }
        let mut text = format!("---- state of the move: {goal} ----\n");
        for (place, record) in records {
            let fields = ["cell", "cell_up", "cell_move", "status", "task_state", "power", "fault", "detail"];
            let fields = fields.into_iter().filter(|field| !record[field].is_null());
            let fields: Vec<String> = fields.map(|field| format!("{field}={}", record[field])).collect();
            text += &format!("{place}: {}\n", fields.join(" "));
        }
        self.0.replace(text);
        Some(shown)
    }
}

impl Drop for MoveState {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", self.0.borrow());
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: repeats a change with a kill at each step"]
async fn moved_vm_is_in_one_cell_although_the_top_is_killed_at_any_step() {
    let (mut top, cells) = top_with_cells(&["berlin", "hamburg"]).await;
    let mut body = vm("web");
    body["cell"] = json!("berlin");
    top.post("/v1/vms", body).await.expect(202);
    top.until_status("web", "ACTIVE").await;
    top.count_steps().await;
    for name in ["berlin", "hamburg"] {
        until_cell(&top, name, true).await;
    }
    let state = MoveState::default();
    let (mut from, mut to) = (0, 1);
    let attempt = async |step: u32| {
        let target = ["berlin", "hamburg"][to];
        let goal = format!("ACTIVE in {target}, with the top killed before step {step}");
        top.kill_before_step(step);
        write(&top, Method::POST, "/v1/vms/web/move", json!({"cell": target})).await;
        let was_killed = finish(&mut top, async |top| {
            let web = state.read(&goal, top, &cells).await?;
            if web["cell"] != target && web["cell_move"]["under_way"] != true {
                write(top, Method::POST, "/v1/vms/web/move", json!({"cell": target})).await?;
            }
            Some(web["cell"] == target && web["cell_move"].is_null() && web["status"] == "ACTIVE")
        })
        .await;
        cells[from]
            .until("the VM has left", async |cell| list(cell, "").await.is_empty().then_some(()))
            .await;
        assert_eq!(list(&cells[to], "").await.len(), 1, "step {step}");
        if !was_killed {
            until_listed(&top, &[listed("web", target, "ACTIVE")]).await;
        }
        (from, to) = (to, from);
        was_killed
    };
    Sweep::of_at_least(2).run(attempt).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn destroyed_cell_is_removed_and_what_was_on_its_way_there_goes_to_another() {
    let (top, mut cells) = top_with_cells(&["berlin", "hamburg"]).await;
    let mut body = vm("web");
    body["cell"] = json!("berlin");
    top.post("/v1/vms", body).await.expect(202);
    until_listed(&top, &[listed("web", "berlin", "ACTIVE")]).await;
    cells[0].kill();
    // The top has not missed the cell yet, so it may still choose it.
    let mut body = vm("till");
    body["cell"] = json!("berlin");
    top.post("/v1/vms", body).await.expect(202);
    until_cell(&top, "berlin", false).await;
    top.delete("/v1/cells/berlin?confirm_cell_gone=true").await.expect(202);
    until_listed(&top, &[listed("till", "hamburg", "ACTIVE")]).await;
}
