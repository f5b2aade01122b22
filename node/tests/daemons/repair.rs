//! What people do when a machine died, a removed one comes back, or all addresses have changed.

use serde_json::{Value, json};

use crate::closed::close;
use crate::daemon::Daemon;

async fn vm_on(daemon: &Daemon, name: &str, node: &str) {
    let vm = json!({"name": name, "flavor": "tiny", "image": "guest", "node": node});
    daemon.post("/v1/vms", vm).await.expect(202);
    daemon.until_status(name, "ACTIVE").await;
}

async fn node(daemon: &Daemon, name: &str) -> Value {
    daemon.get(&format!("/v1/nodes/{name}")).await.json
}

async fn until_down(daemon: &Daemon, name: &str) {
    daemon.until("the node is down", async |at| (node(at, name).await["up"] == false).then_some(())).await;
}

#[tokio::test]
async fn dead_node_is_replaced_under_its_name_and_comes_back_after_a_reset() {
    let mut nodes = Daemon::three().await;
    vm_on(&nodes[0], "on-n3", "n3").await;
    let seed = nodes[0].peer.clone();
    let join = ["join", "--seed", &seed, "--replace", "n3"];
    let early = Daemon::joined_by("n3", None, &join).await.err().expect("n3 is up").to_string();
    assert!(early.contains("node `n3` is up"), "{early}");

    let mut old = nodes.pop().expect("three nodes");
    old.kill();
    until_down(&nodes[0], "n3").await;
    let unsaid = Daemon::joined_by("n3", Some(&old), &join).await.err().expect("a VM is there").to_string();
    assert!(unsaid.contains("on-n3"), "the refusal names what is lost: {unsaid}");
    let confirmed = [&join[..], &["--confirm-node-off"]].concat();
    let new = Daemon::joined_by("n3", Some(&old), &confirmed).await.expect("it takes the place of n3");
    let members = new.get("/v1/nodes").await.json["items"].clone();
    let names: Vec<_> = members.as_array().expect("a list").iter().map(|node| node["name"].clone()).collect();
    assert_eq!(names, ["n1", "n2", "n3"]);
    assert_eq!(
        (&node(&new, "n3").await["id"], &node(&new, "n3").await["peer_addr"]),
        (&json!(4), &json!(old.peer))
    );
    new.until_status("on-n3", "ERROR").await;

    // The old machine is switched on again after all, at other addresses.
    old.move_away(&[]);
    old.begin();
    old.until("it learns that it was removed", async |old| {
        (old.try_get("/health").await?.json["removed"] == true).then_some(())
    })
    .await;
    let refused = old.try_get("/v1/nodes").await.expect("it answers");
    let hint = refused.json["hint"].as_str().unwrap_or_default().to_owned();
    assert!(refused.status == 503 && hint.contains("`holmd reset` and `holmd join`"), "{}", refused.json);
    let run_dir = old.run_dir().display().to_string();
    let reset = ["reset", "--confirm", "n3", "--run-dir", &run_dir];
    assert!(old.say(&reset).expect_err("the daemon runs").contains("Stop it first"));
    old.stop();
    old.say(&["stop-guests", "--run-dir", &run_dir]).expect("its guests can be stopped");
    let preview = old.say(&["reset"]).expect_err("it is not confirmed");
    assert!(preview.contains("no data was changed") && preview.contains("--confirm n3"), "{preview}");
    let uses = old.data_dir().join("token-uses.json");
    assert!(uses.exists());
    old.say(&reset).expect("it can be reset");
    assert!(!uses.exists());
    old.say(&["join", "--seed", &seed, "--name", "n4", "--peer-listen", &old.peer, "--api-listen", &old.api])
        .expect("it joins anew");
    old.name = "n4".to_owned();
    let back = old.again().await;
    assert_eq!(node(&back, "n4").await["id"], 5);
}

#[tokio::test]
async fn witness_votes_and_gets_no_vm() {
    let first = Daemon::first().await;
    first.make_guest().await;
    let join = ["join", "--seed", &first.peer];
    let _second = Daemon::joined_by("n2", None, &join).await.expect("it joins");
    let witness =
        Daemon::joined_by("w", None, &[&join[..], &["--witness"]].concat()).await.expect("it joins");
    assert_eq!(node(&witness, "w").await["witness"], true);
    first
        .until("the witness votes", async |first| (node(first, "w").await["role"] == "voter").then_some(()))
        .await;
    first
        .post("/v1/vms", json!({"name": "v", "flavor": "tiny", "image": "guest", "node": "w"}))
        .await
        .expect(202);
    let vm = first
        .until("the refusal is shown", async |first| {
            let vm = first.get("/v1/vms/v").await.json;
            vm["refusals"].as_array().is_some_and(|refusals| !refusals.is_empty()).then_some(vm)
        })
        .await;
    assert!(vm.to_string().contains("the node is a witness, which votes but runs no VMs"), "{vm}");
    // A busy machine may have conditions for a while.
    let is_well = async |first: &Daemon| (node(first, "w").await["conditions"] == json!({})).then_some(());
    first.until("the witness has no condition", is_well).await;
}

async fn move_all(is_closed: bool) {
    let mut nodes = Daemon::three().await;
    vm_on(&nodes[0], "kept", "n2").await;
    if is_closed {
        close(&mut nodes).await;
    }
    let before = nodes[0].get("/v1/vms/kept").await.expect(200).json;
    nodes.iter_mut().for_each(Daemon::stop);
    // All are told where the first one is now, and that is enough.
    nodes[0].move_away(&[]);
    let first = nodes[0].peer.clone();
    for node in &mut nodes[1..] {
        node.move_away(&[("n1", &first)]);
    }
    if is_closed {
        nodes.iter_mut().for_each(Daemon::use_socket);
    }
    let nodes = Daemon::again_together(nodes).await;
    for at in &nodes {
        at.until("all know the new addresses", async |at| {
            let known = at.get("/v1/nodes").await.json["items"].clone();
            let is_known =
                |one: &Daemon| known.as_array()?.iter().find(|node| node["peer_addr"] == one.peer).map(drop);
            nodes.iter().all(|one| is_known(one).is_some()).then_some(())
        })
        .await;
    }
    let after = nodes[2].until_status("kept", "ACTIVE").await;
    assert_eq!((&after["id"], &after["node"]), (&before["id"], &before["node"]));
}

#[tokio::test]
async fn nodes_that_all_moved_at_once_find_each_other() {
    move_all(false).await;
}

#[tokio::test]
async fn nodes_of_a_closed_cluster_that_all_moved_at_once_find_each_other() {
    move_all(true).await;
}
