//! Security groups, bandwidth limits and extra addresses stay with a VM in backups and between cells.

use serde_json::{Value, json};

use crate::backup::save;
use crate::cell_moves::move_to_hamburg;
use crate::cells::{top_with_cells, vm};
use crate::daemon::Daemon;
use crate::vm_backup::whole;

const EXTRAS: [&str; 2] = ["10.71.0.200", "10.71.0.201@00:00:5e:00:01:01"];

async fn create_network(cluster: &Daemon, name: &str, subnet: &str) {
    cluster.post("/v1/networks", json!({"name": name, "kind": "nat", "subnet": subnet})).await.expect(201);
}

async fn create_group(cluster: &Daemon, name: &str, port: &str) {
    let rules = json!([{"direction": "ingress", "protocol": "tcp", "ports": port}]);
    cluster.post("/v1/security-groups", json!({"name": name, "rules": rules})).await.expect(201);
}

/// Creates the network and the groups that [`web`] needs.
async fn prepare(cluster: &Daemon) {
    create_network(cluster, "front", "10.71.0.0/24").await;
    create_group(cluster, "admin", "22").await;
    create_group(cluster, "shop", "443").await;
}

fn web() -> Value {
    let mut body = vm("web");
    body["networks"] = json!([{
        "network": "front", "security_groups": ["admin", "shop"], "ingress_bits_per_s": 8_000_000,
        "egress_bits_per_s": 2_000_000, "extra_addresses": EXTRAS,
    }]);
    body
}

#[track_caller]
fn assert_options(port: &Value, extras: &[&str]) {
    let mut groups: Vec<String> = serde_json::from_value(port["security_groups"].clone()).expect("a list");
    groups.sort();
    let found =
        json!([groups, port["ingress_bits_per_s"], port["egress_bits_per_s"], port["extra_addresses"]]);
    assert_eq!(found, json!([["admin", "shop"], 8_000_000, 2_000_000, extras]));
}

#[tokio::test]
async fn vm_backup_has_the_options_and_earlier_clients_are_refused() {
    let node = Daemon::first().await;
    node.make_guest().await;
    prepare(&node).await;
    for body in [vm("plain"), web()] {
        node.post("/v1/vms", body.clone()).await.expect(202);
        node.until_status(body["name"].as_str().expect("a name"), "ACTIVE").await;
    }
    let (plain, _) = whole(&node.get("/v1/vms/plain/backup?format=3").await.expect(200).bytes);
    let port = json!(plain.vm.networks)[0].take();
    assert_eq!((plain.format, port.as_object().map(|fields| fields.len())), (1, Some(3)), "{port}");

    for query in ["", "?format=2"] {
        let refusal = node.get(&format!("/v1/vms/web/backup{query}")).await.expect(409).json;
        assert!(refusal["detail"].to_string().contains("has security groups"), "{refusal}");
    }
    let (saved, _) = whole(&node.get("/v1/vms/web/backup?format=3").await.expect(200).bytes);
    assert_eq!((saved.format, saved.has_shifted_interfaces), (3, false));
    assert_options(&json!(saved.vm.networks)[0], &EXTRAS);
}

#[tokio::test]
async fn vm_backup_records_that_an_interface_would_get_another_name() {
    let node = Daemon::first().await;
    node.make_guest().await;
    create_network(&node, "front", "10.71.0.0/24").await;
    let mut body = vm("web");
    body["networks"] = json!([{"network": "default"}, {"network": "front"}]);
    node.post("/v1/vms", body).await.expect(202);
    node.until_status("web", "ACTIVE").await;
    let detached = node.delete("/v1/vms/web/interfaces/default").await;
    assert!(detached.status.is_success(), "{}", detached.json);
    let backup = node.until("the VM can be saved", async |node| {
        Some(node.get("/v1/vms/web/backup").await).filter(|response| response.status.is_success())
    });
    assert!(whole(&backup.await.bytes).0.has_shifted_interfaces);
}

#[tokio::test]
async fn restored_cluster_has_the_groups_and_the_options() {
    let dir = tempfile::tempdir().expect("a directory can be made");
    let old = Daemon::first().await;
    old.make_guest().await;
    prepare(&old).await;
    old.patch("/v1/networks/front", json!({"domain": "shop.example.org"})).await.expect(200);
    old.post("/v1/vms", web()).await.expect(202);
    old.until_status("web", "ACTIVE").await;
    let groups = old.get("/v1/security-groups").await.expect(200).json["items"].take();
    let [backup, passphrase] = save(&old, dir.path()).await;
    drop(old);

    let new = Daemon::restored("new", &backup, &passphrase).await;
    assert_eq!(new.get("/v1/security-groups").await.json["items"], groups);
    assert_eq!(new.get("/v1/networks/front").await.json["domain"], "shop.example.org");
    assert_options(&new.get("/v1/vms/web").await.json["ports"][0], &EXTRAS);
}

#[tokio::test(flavor = "multi_thread")]
async fn vm_reaches_a_cell_only_with_its_security_groups() {
    let (top, cells) = top_with_cells(&["berlin", "hamburg"]).await;
    let [berlin, hamburg] = &cells[..] else { unreachable!() };
    prepare(berlin).await;
    create_network(hamburg, "front", "10.71.0.0/24").await;
    create_group(hamburg, "shop", "443").await;

    let mut body = web();
    (body["name"], body["cell"], body["on_no_host"]) = (json!("refused"), json!("hamburg"), json!("fail"));
    top.post("/v1/vms", body).await.expect(202);
    let fault = top.until_status("refused", "ERROR").await["fault"]["message"].to_string();
    assert!(fault.contains("security group `admin`"), "{fault}");

    let mut body = web();
    body["cell"] = json!("berlin");
    top.post("/v1/vms", body).await.expect(202);
    assert_options(&berlin.until_status("web", "ACTIVE").await["ports"][0], &EXTRAS);
    let stayed = move_to_hamburg(&top, &cells).await;
    assert_eq!((&stayed["cell"], &stayed["run"]), (&json!("berlin"), &json!(1)), "{stayed}");
    assert!(stayed["cell_move"]["message"].to_string().contains("security group `admin`"), "{stayed}");

    create_group(hamburg, "admin", "2222").await;
    let mut db = vm("db");
    (db["cell"], db["networks"]) = (json!("hamburg"), json!([{"network": "front", "ip": EXTRAS[0]}]));
    top.post("/v1/vms", db).await.expect(202);
    top.until_status("db", "ACTIVE").await;
    let moved = move_to_hamburg(&top, &cells).await;
    assert_eq!((&moved["cell"], &moved["status"]), (&json!("hamburg"), &json!("ACTIVE")), "{moved}");
    assert_options(&moved["ports"][0], &EXTRAS[1..]);
    let changes = [
        "extra address 10.71.0.200 on network `front` is no longer allowed (10.71.0.200 already belongs to VM `db`)",
        "security group `admin` has different rules in the new cell. To see them, run `holm security-group show admin` there",
    ];
    assert_eq!(moved["move_changes"], json!(changes));
}

#[tokio::test]
async fn earlier_client_is_told_that_its_backup_lacks_the_screen() {
    let node = Daemon::first().await;
    node.make_guest().await;
    let body = json!({"name": "till", "flavor": "tiny", "image": "guest", "screen": true});
    node.post("/v1/vms", body).await.expect(202);
    node.until_status("till", "ACTIVE").await;
    for (format, expected) in [(4, (1, false, 1)), (5, (1, true, 0))] {
        let (saved, _) =
            whole(&node.get(&format!("/v1/vms/till/backup?format={format}")).await.expect(200).bytes);
        assert_eq!((saved.format, saved.screen, saved.left_out.len()), expected);
    }
}
