//! The answer to the removal of a node says whether its machine may be switched off.

use serde_json::json;

use crate::daemon::{Daemon, HttpResponse};
use crate::killed_repairs::until_both_vote;

fn warns(answer: &HttpResponse) -> bool {
    answer.json.to_string().contains("a removed node still votes")
}

async fn remove_until_it_has_no_vote(member: &Daemon, path: &str) {
    member
        .until("the removed node has no vote", async |member| {
            let answer = member.delete(path).await;
            ([202, 404].contains(&answer.status.as_u16()) && !warns(&answer)).then_some(())
        })
        .await;
}

#[tokio::test]
async fn one_of_two_machines_may_be_switched_off_as_soon_as_its_removal_is_answered() {
    let first = Daemon::first().await;
    let mut second = Daemon::joined("n2", &first).await;
    until_both_vote(&first).await;
    remove_until_it_has_no_vote(&first, "/v1/nodes/n2").await;
    second.kill();
    first.post("/v1/flavors", json!({"name": "after", "vcpus": 1, "memory_mib": 64})).await.expect(201);
}

#[tokio::test]
async fn removal_warns_while_the_majority_needs_the_removed_node() {
    let mut nodes = Daemon::three().await;
    let mut third = nodes.pop().unwrap();
    third.kill();
    let is_down =
        async |node: &Daemon| (node.try_get("/v1/nodes/n3").await?.json["up"] == false).then_some(());
    nodes[0].until("n3 is down", is_down).await;
    assert!(warns(&nodes[0].delete("/v1/nodes/n2").await.expect(202)));
    assert!(warns(&nodes[0].delete("/v1/nodes/n2").await.expect(404)));

    let _third = third.again().await;
    remove_until_it_has_no_vote(&nodes[0], "/v1/nodes/n2").await;
}
