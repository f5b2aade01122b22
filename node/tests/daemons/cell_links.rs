//! Cells stay with a top that is restored at another address, and replace their secrets.

use hyper::Method;
use serde_json::{Value, json};

use crate::backup::save;
use crate::cells::{join, token, until_cell};
use crate::closed::close;
use crate::daemon::Daemon;

async fn until_top(cell: &Daemon, field: &str, expected: Value) {
    cell.until(field, async |cell| (cell.get("/v1/top").await.json[field] == expected).then_some(())).await;
}

pub async fn authorization_of(cell: &Daemon) -> String {
    let bytes = cell.get("/v1/cluster/backup").await.expect(200).bytes;
    let top = holm_model::snapshot::decode(&bytes).unwrap().top.unwrap();
    format!("Bearer holm_{}", String::from_utf8_lossy(top.secret.reveal()))
}

async fn assert_refused(top: &Daemon, authorization: &str) {
    for (method, route) in [(Method::GET, "link"), (Method::POST, "secret"), (Method::POST, "leave")] {
        let path = format!("/v1/from-cells/{route}");
        top.send(method, &path, &[("authorization", authorization)], Default::default()).await.expect(401);
    }
}

async fn secret_of_berlin(top: &Daemon) -> holm_model::secret::Digest {
    let bytes = top.get("/v1/cluster/backup").await.expect(200).bytes;
    holm_model::snapshot::decode(&bytes).unwrap().cells.find("berlin").unwrap().secret
}

#[tokio::test(flavor = "multi_thread")]
async fn cell_finds_a_restored_top_at_a_standby_address_although_its_secret_is_newer() {
    let dir = tempfile::tempdir().unwrap();
    let (mut top, mut cell, spare) = (Daemon::first().await, Daemon::first().await, Daemon::unmade("new"));
    close(std::slice::from_mut(&mut cell)).await;
    top.put("/v1/cell-standby", json!({"addresses": [spare.api]})).await.expect(200);
    join(&cell, &top, "berlin").await;
    until_top(&cell, "addresses", json!([top.api, spare.api])).await;
    let ([backup, passphrase], first) = (save(&top, dir.path()).await, secret_of_berlin(&top).await);
    let former = authorization_of(&cell).await;

    top.kill();
    cell.post("/v1/access/rotate", json!({})).await.expect(202);
    cell.kill();
    let cell = cell.again().await;
    until_top(&cell, "needs_new_secret", json!(true)).await;
    let top = top.again().await;
    until_top(&cell, "needs_new_secret", json!(false)).await;
    let second = secret_of_berlin(&top).await;
    assert_ne!(second, first);
    assert_refused(&top, &former).await;

    drop(top);
    let top = spare.restore_here(&backup, &passphrase).await;
    until_cell(&top, "berlin", true).await;
    assert_eq!(secret_of_berlin(&top).await, second);
    assert_refused(&top, &former).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cells_reconnect_by_address_and_need_a_token_if_they_joined_after_the_backup() {
    const PATH: &str = "/v1/top/reconnect";
    let dir = tempfile::tempdir().unwrap();
    let (top, early, late) = (Daemon::first().await, Daemon::first().await, Daemon::first().await);
    join(&early, &top, "early").await;
    let stranger = json!({"address": late.api, "token": token(&late).await});
    early.post(PATH, stranger).await.expect(409);
    let [backup, passphrase] = save(&top, dir.path()).await;
    join(&late, &top, "late").await;
    let id = top.get("/v1/cells/late").await.json["id"].clone();
    let spare = Daemon::unmade("new");
    drop(top);

    let top = spare.restore_here(&backup, &passphrase).await;
    early.post(PATH, json!({"address": top.api})).await.expect(200);
    let refusal = late.post(PATH, json!({"address": top.api})).await.expect(409).json;
    assert!(refusal["hint"].to_string().contains("--token"), "{refusal}");
    late.post(PATH, json!({"address": top.api, "token": token(&top).await})).await.expect(200);
    until_cell(&top, "early", true).await;
    until_cell(&top, "late", true).await;
    assert_eq!(top.get("/v1/cells/late").await.json["id"], id);
}

#[tokio::test(flavor = "multi_thread")]
async fn open_top_relays_to_a_closed_cell_only_from_its_socket() {
    const PATH: &str = "/v1/cells/berlin/api/v1/access";
    let (mut top, mut cell) = (Daemon::first().await, Daemon::first().await);
    join(&cell, &top, "berlin").await;
    top.get(PATH).await.expect(200);
    top.put(PATH, json!({"mode": "switching"})).await.expect(403);
    close(std::slice::from_mut(&mut cell)).await;
    top.until("the top refuses", async |top| (top.get(PATH).await.status.as_u16() == 403).then_some(()))
        .await;
    top.use_socket();
    top.get(PATH).await.expect(200);
}
