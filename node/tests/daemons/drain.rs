//! Draining nodes of a cluster of three: which VMs leave and which stay, under any leader, and cancelled drains.

use serde_json::{Value, json};

use crate::daemon::Daemon;

/// Creates VMs on one node, named NAME-1 …, and waits until they run.
async fn on(nodes: &[Daemon], node: usize, name: &str, count: usize, more: Value) {
    let others: Vec<&str> = others(nodes, node).collect();
    for other in &others {
        nodes[0].patch(&format!("/v1/nodes/{other}"), json!({"enabled": false})).await.expect(200);
    }
    let mut body = json!({"name": name, "flavor": "tiny", "image": "guest", "count": count});
    for (key, value) in more.as_object().into_iter().flatten() {
        body[key] = value.clone();
    }
    nodes[0].post("/v1/vms", body).await.expect(202);
    for n in 1..=count {
        let vm = nodes[0].until_status(&format!("{name}-{n}"), "ACTIVE").await;
        assert_eq!(vm["node"], json!(nodes[node].name));
    }
    for other in others {
        nodes[0].patch(&format!("/v1/nodes/{other}"), json!({"enabled": true})).await.expect(200);
    }
}

fn others(nodes: &[Daemon], node: usize) -> impl Iterator<Item = &str> {
    nodes.iter().map(|daemon| daemon.name.as_str()).filter(move |name| *name != nodes[node].name)
}

fn failover() -> Value {
    json!({"availability": "failover"})
}

async fn drained(daemon: &Daemon, node: &str) -> Value {
    daemon
        .until(&format!("{node} is drained"), async |daemon| {
            let drain = daemon.try_get(&format!("/v1/nodes/{node}/drain")).await?.json;
            (drain["done"] == true).then_some(drain)
        })
        .await
}

fn left(drain: &Value) -> Vec<(String, String)> {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let left = drain["left"].as_array().into_iter().flatten();
    left.map(|left| (text(&left["name"]), text(&left["next"]))).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn options_of_a_migrating_drain_stay_and_are_not_taken_from_another_kind() {
    let nodes = Daemon::three().await;
    let drain = async |body: Value| nodes[0].post("/v1/nodes/n3/drain", body).await;
    assert_eq!(drain(json!({"allow_cold": true})).await.expect(422).json["field"], "allow_cold");
    assert_eq!(
        drain(json!({"migrate": true, "max_pause_ms": 0})).await.expect(422).json["field"],
        "max_pause_ms"
    );

    assert_eq!(drain(json!({"pinned": "stop"})).await.expect(202).json["migration"], Value::Null);
    let begun = drain(json!({"migrate": true, "allow_cold": true})).await.expect(202).json;
    assert_eq!(begun["migration"]["fallback"], Value::Null, "stopping guests must be chosen for this drain");
    let changed = drain(json!({"pinned": "keep"})).await.expect(202).json;
    let expected = json!({"allow_cold": true, "fallback": "keep", "max_pause_ms": 2000, "blocked": false, "staying_volumes": [], "restarted_vms": [], "cold_migrated_vms": []});
    assert_eq!(changed["migration"], expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn drain_moves_failover_vms_and_keeps_or_stops_pinned_vms_as_requested() {
    let nodes = Daemon::three().await;
    on(&nodes, 1, "web", 6, failover()).await;
    on(&nodes, 1, "db", 2, json!({})).await;
    let n1 = &nodes[0];

    let refused = n1.post("/v1/nodes/n2/drain", json!({})).await.expect(422).json;
    assert_eq!(refused["field"], "pinned");
    assert!(
        refused["detail"].as_str().is_some_and(|detail| detail.contains("db-1, db-2 run on n2")),
        "{refused}"
    );

    let foreseen =
        n1.post("/v1/nodes/n2/drain?dry_run=true", json!({"pinned": "stop"})).await.expect(200).json;
    assert_eq!((foreseen["dry_run"].clone(), foreseen["since"].clone()), (json!(true), Value::Null));
    let next = |name: &str| left(&foreseen).into_iter().find(|(vm, _)| vm == name).map(|(_, next)| next);
    assert_eq!((next("web-1").as_deref(), next("db-1").as_deref()), (Some("moves"), Some("stops")));
    assert_eq!(n1.get("/v1/nodes/n2").await.json["enabled"], true, "a dry run changes nothing");

    n1.post("/v1/nodes/n2/drain", json!({"pinned": "keep"})).await.expect(202);
    let drain = drained(n1, "n2").await;
    assert_eq!(
        left(&drain),
        [("db-1".to_owned(), "kept".to_owned()), ("db-2".to_owned(), "kept".to_owned())]
    );
    for n in 1..=6 {
        let vm = n1.until_status(&format!("web-{n}"), "ACTIVE").await;
        assert_ne!(vm["node"], "n2", "{vm}");
    }
    assert_eq!(n1.until_status("db-1", "ACTIVE").await["run"], 1, "it was never touched");

    // The same drain, with another choice for pinned VMs.
    n1.post("/v1/nodes/n2/drain", json!({"pinned": "stop", "timeout_s": 20})).await.expect(202);
    assert_eq!(left(&drained(n1, "n2").await), []);
    let db = n1.until_status("db-2", "SHUTOFF").await;
    assert_eq!(
        (db["node"].clone(), db["recovery"]["stopped_for_drain_of"].clone()),
        (json!("n2"), json!("n2"))
    );

    n1.patch("/v1/nodes/n2", json!({"enabled": true})).await.expect(200);
    let db = n1.until_status("db-2", "ACTIVE").await;
    assert_eq!((db["run"].clone(), db["node"].clone()), (json!(2), json!("n2")));
    n1.get("/v1/nodes/n2/drain").await.expect(404);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_drain_outlives_the_leader_that_began_it() {
    let mut nodes = Daemon::three().await;
    on(&nodes, 2, "web", 12, failover()).await;
    // Nothing can leave before the leader is dead.
    for other in ["n1", "n2"] {
        nodes[2].patch(&format!("/v1/nodes/{other}"), full()).await.expect(200);
    }
    nodes[2].post("/v1/nodes/n3/drain", json!({})).await.expect(202);
    // The drained node hands over by itself if it leads.
    let leader = leader_other_than(&nodes[2], "n3").await;
    let at = nodes.iter().position(|node| node.name == leader).expect("one of them leads");
    nodes[at].kill();
    let there = nodes[2].get("/v1/vms?node=n3&consistency=stale").await.expect(200).json;
    assert_eq!(
        there["items"].as_array().map(Vec::len),
        Some(12),
        "the leader died before the end of the drain"
    );

    let heir = &nodes[1 - at];
    let room = json!({"inventory": {"MEMORY_MB": null}});
    heir.patch(&format!("/v1/nodes/{}", heir.name), room).await.expect(200);
    assert_eq!(left(&drained(heir, "n3").await), []);
    for n in 1..=12 {
        let vm = heir.until_status(&format!("web-{n}"), "ACTIVE").await;
        assert_eq!(vm["node"], heir.name, "{vm}");
    }
}

async fn leader_other_than(daemon: &Daemon, name: &str) -> String {
    daemon
        .until(&format!("a node other than {name} leads"), async |daemon| {
            let cluster = daemon.try_get("/v1/cluster").await?.json;
            cluster["leader"]["name"].as_str().filter(|leader| *leader != name).map(str::to_owned)
        })
        .await
}

/// The settings of a node on which no further VM fits.
fn full() -> Value {
    json!({"inventory": {"MEMORY_MB": {"total": 16, "reserved": 0}}})
}

#[tokio::test(flavor = "multi_thread")]
async fn drained_leader_hands_over_and_its_drain_ends() {
    let nodes = Daemon::three().await;
    for (at, name) in ["web", "db", "mail"].into_iter().enumerate() {
        on(&nodes, at, name, 1, failover()).await;
    }
    let cluster = nodes[0].get("/v1/cluster").await.expect(200).json;
    let leader = cluster["leader"]["name"].as_str().expect("the cluster answers, so it has a leader");
    nodes[0].post(&format!("/v1/nodes/{leader}/drain"), json!({})).await.expect(202);
    leader_other_than(&nodes[0], leader).await;
    assert_eq!(left(&drained(&nodes[0], leader).await), []);
}

#[tokio::test(flavor = "multi_thread")]
async fn vms_without_another_host_run_on_until_there_is_room_or_the_drain_is_cancelled() {
    let nodes = Daemon::three().await;
    on(&nodes, 1, "web", 2, failover()).await;
    let n1 = &nodes[0];
    for other in ["n1", "n3"] {
        n1.patch(&format!("/v1/nodes/{other}"), full()).await.expect(200);
    }
    let drain = n1.post("/v1/nodes/n2/drain", json!({})).await.expect(202).json;
    assert_eq!(
        left(&drain),
        [("web-1".to_owned(), "stuck".to_owned()), ("web-2".to_owned(), "stuck".to_owned())]
    );
    let by: Vec<_> = (0..3).map(|at| drain["left"][0]["refusals"][at]["by"].clone()).collect();
    assert_eq!(by, ["Capacity", "ComputeStatus", "Capacity"]);

    let node = n1.delete("/v1/nodes/n2/drain").await.expect(200).json;
    assert_eq!(
        (node["drain"].clone(), node["enabled"].clone()),
        (Value::Null, json!(false)),
        "the node stays cordoned"
    );
    assert_eq!(n1.until_status("web-1", "ACTIVE").await["run"], 1);

    n1.post("/v1/nodes/n2/drain", json!({})).await.expect(202);
    n1.patch("/v1/nodes/n3", json!({"inventory": {"MEMORY_MB": null}})).await.expect(200);
    drained(n1, "n2").await;
    for vm in ["web-1", "web-2"] {
        assert_eq!(n1.until_status(vm, "ACTIVE").await["node"], "n3");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn maintenance_lasts_over_restarts_until_it_is_ended() {
    let mut nodes = Daemon::three().await;
    on(&nodes, 2, "db", 1, json!({})).await;
    let work = json!({"pinned": "stop", "reason": "new disk", "timeout_s": 20});
    let node = nodes[0].put("/v1/nodes/n3/maintenance", work).await.expect(202).json;
    assert_eq!(
        (node["maintenance"]["reason"].clone(), node["enabled"].clone()),
        (json!("new disk"), json!(false))
    );
    drained(&nodes[0], "n3").await;

    let mut n3 = nodes.pop().expect("there are three");
    n3.kill();
    nodes[0]
        .until("n3 is known to be down", async |n1| {
            (n1.get("/v1/nodes/n3").await.json["up"] == false).then_some(())
        })
        .await;
    let n3 = n3.again().await;
    let node = n3.get("/v1/nodes/n3").await.expect(200).json;
    assert_eq!(
        (node["maintenance"]["reason"].clone(), node["drain"]["done"].clone()),
        (json!("new disk"), json!(true))
    );
    assert_eq!(n3.get("/v1/vms/db-1").await.json["status"], "SHUTOFF");
    n3.patch("/v1/nodes/n3", json!({"enabled": true})).await.expect(409);

    let node = n3.delete("/v1/nodes/n3/maintenance").await.expect(200).json;
    assert_eq!(
        (node["maintenance"].clone(), node["drain"].clone(), node["enabled"].clone()),
        (Value::Null, Value::Null, json!(true))
    );
    n3.until_status("db-1", "ACTIVE").await;
}
