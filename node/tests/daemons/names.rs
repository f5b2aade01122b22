//! Requests that name a record, through a node that does not lead.

use holm_api::header;
use hyper::Method;
use serde_json::json;

use crate::daemon::Daemon;

/// Each round gives the name to a new record, and deletes it by name through the next node, which may not have heard of
/// that record yet.
#[tokio::test]
async fn name_means_its_present_record_on_every_node() {
    let nodes = Daemon::three().await;
    for round in 0..60 {
        let (here, next) = (&nodes[round % 3], &nodes[(round + 1) % 3]);
        let flavor = json!({ "name": "small", "vcpus": 1, "memory_mib": 64 + 2 * round });
        let made = here.post("/v1/flavors", flavor).await.expect(201).json["id"].clone();
        let key = format!("delete-{round}");
        let key = [(header::IDEMPOTENCY_KEY, key.as_str())];
        for node in [next, here] {
            let deleted = node.send(Method::DELETE, "/v1/flavors/small", &key, Default::default()).await;
            assert_eq!(deleted.json["id"], made, "round {round}: {}", deleted.json);
        }
    }
}

#[tokio::test]
async fn change_of_a_drain_keeps_the_fields_that_another_node_just_acknowledged() {
    let nodes = Daemon::three().await;
    for round in 0..30 {
        let (here, next) = (&nodes[round % 3], &nodes[(round + 1) % 3]);
        let pinned = ["stop", "keep"][round % 2];
        here.post("/v1/nodes/n3/drain", json!({ "pinned": pinned })).await.expect(202);
        let drain = next.post("/v1/nodes/n3/drain", json!({ "timeout_s": 100 + round })).await.expect(202);
        assert_eq!(drain.json["pinned"], pinned, "round {round}: {}", drain.json);
    }
}

#[tokio::test]
async fn new_network_of_a_project_hides_the_shared_one_on_every_node_at_once() {
    let nodes = Daemon::three().await;
    nodes[0].post("/v1/projects", json!({ "name": "shop" })).await.expect(201);
    let shop = [(header::PROJECT, "shop"), ("content-type", "application/json")];
    for round in 0..12 {
        let (here, next) = (&nodes[round % 3], &nodes[(round + 1) % 3]);
        let name = format!("lan{round}");
        let network = json!({ "name": name });
        next.post("/v1/networks", network.clone()).await.expect(201);
        here.send(Method::POST, "/v1/networks", &shop, network.to_string().into()).await.expect(201);
        let vm =
            json!({ "name": name, "flavor": "tiny", "image": "guest", "networks": [{ "network": name }] });
        next.send(Method::POST, "/v1/vms", &shop, vm.to_string().into()).await.expect(202);
        // A network with a VM on it cannot be deleted.
        next.delete(&format!("/v1/networks/{name}")).await.expect(202);
    }
}
