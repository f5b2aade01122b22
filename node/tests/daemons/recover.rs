//! A majority of the voters is lost for good: a survivor goes on as a new generation, its VMs untouched, and nodes of the old one
//! are refused until they follow.

use std::process::Command;

use holm_testing::Wait;
use serde_json::json;

use crate::daemon::{Daemon, PATIENCE};

/// What `holmd recover` says on the host of `node`, and whether it succeeds.
async fn recover(node: &Daemon, options: &[&str]) -> (bool, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_holmd"));
    command.arg("recover").arg("--data-dir").arg(node.data_dir()).args(options);
    let output = tokio::task::spawn_blocking(move || command.output()).await.expect("it ends");
    let output = output.expect("holmd can be run");
    let said = [output.stdout, output.stderr].concat();
    (output.status.success(), String::from_utf8_lossy(&said).into_owned())
}

/// Types `holmd recover` on the survivors in turn until it says `expected` on one, which is then the first of them: only the
/// survivor with the longest log may go on, and on a busy machine a node may answer too late to count. Returns as [`recover`] does.
async fn recover_until(survivors: &mut [Daemon], options: &[&str], expected: &str) -> (bool, String) {
    let mut wait = Wait::up_to(PATIENCE);
    loop {
        let (done, said) = recover(&survivors[0], options).await;
        if said.contains(expected) {
            return (done, said);
        }
        assert!(wait.pause_async().await, "`holmd recover` does not say {expected:?}: {said}");
        survivors.rotate_left(1);
    }
}

/// Brings a stopped node back to the cluster that was recovered without it.
async fn follow(node: Daemon) -> Daemon {
    let mut command = Command::new(env!("CARGO_BIN_EXE_holmd"));
    command.args(["recover", "--follow", "--data-dir"]).arg(node.data_dir());
    let followed = tokio::task::spawn_blocking(move || command.output());
    let plan = node.data_dir().join("generation.json");
    node.until("it has a plan", async |_| plan.exists().then_some(())).await;
    let node = node.again().await;
    let output = followed.await.expect("it ends").expect("holmd can be run");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    node
}

async fn make_vm(node: &Daemon, name: &str, on: &str) {
    let vm = json!({"name": name, "flavor": "tiny", "image": "guest", "node": on});
    node.post("/v1/vms", vm).await.expect(202);
    node.until_status(name, "ACTIVE").await;
}

/// The placement and run of a VM.
async fn run_of(node: &Daemon, vm: &str) -> serde_json::Value {
    let vm = node.get(&format!("/v1/vms/{vm}")).await.json;
    json!([vm["id"], vm["node"], vm["status"], vm["epoch"]])
}

async fn voters(node: &Daemon, count: usize) {
    node.until(&format!("{count} vote"), async |node| {
        let members = node.get("/v1/cluster").await.json["members"].clone();
        let votes = |member: &&serde_json::Value| member["role"] == "voter" || member["role"] == "leader";
        (members.as_array()?.iter().filter(votes).count() == count).then_some(())
    })
    .await;
}

/// Loses a majority of so many voters, and goes on with the rest.
async fn lose_majority_of(count: usize) {
    let mut nodes = Daemon::three().await;
    for at in nodes.len()..count {
        let joined = Daemon::joined(&format!("n{}", at + 1), &nodes[0]).await;
        nodes.push(joined);
    }
    voters(&nodes[0], count).await;
    make_vm(&nodes[0], "here", "n1").await;
    make_vm(&nodes[0], "lost", &format!("n{count}")).await;
    let before = run_of(&nodes[0], "here").await;
    let survivors = count / 2;
    let mut lost = nodes.split_off(survivors);
    lost.iter_mut().for_each(Daemon::kill);
    let names: Vec<_> = lost.iter().map(|node| node.name.clone()).collect();

    let loss = "you can lose changes that the cluster acknowledged since";
    recover_until(&mut nodes, &[], loss).await;
    let (done, _) =
        recover_until(&mut nodes, &["--confirm-node-off", &names[0]], "the confirmation is missing for")
            .await;
    assert!(!done);
    let stated: Vec<&str> = names.iter().flat_map(|name| ["--confirm-node-off", name.as_str()]).collect();
    let (done, said) = recover_until(&mut nodes, &stated, "is starting generation 2").await;
    assert!(done, "{said}");

    // A survivor that was not told ends by itself, and does not give the old majority its vote.
    for mut other in nodes.split_off(1) {
        other.until_ended().await;
        let other = follow(other).await;
        voters(&nodes[0], nodes.len() + 1).await;
        nodes.push(other);
    }
    nodes[0].until_status("here", "ACTIVE").await;
    assert_eq!(run_of(&nodes[0], "here").await, before, "the VM was not touched");
    // Enough of the lost nodes for the old majority come back.
    for node in &mut lost {
        let said = node.refusal_of(env!("CARGO_BIN_EXE_holmd").as_ref());
        assert!(said.contains("recovered without this node"), "{said}");
    }
}

#[tokio::test]
async fn one_of_three_nodes_goes_on_and_refuses_the_old_majority() {
    lose_majority_of(3).await;
}

#[tokio::test]
async fn two_of_five_nodes_go_on_and_refuse_the_old_majority() {
    lose_majority_of(5).await;
}

#[tokio::test]
async fn one_of_two_nodes_goes_on_alone_and_the_other_follows_when_it_returns() {
    let mut first = Daemon::first().await;
    let mut second = Daemon::joined("n2", &first).await;
    voters(&first, 2).await;
    first.make_guest().await;
    make_vm(&first, "here", "n1").await;
    make_vm(&first, "there", "n2").await;
    let before = run_of(&first, "here").await;

    let alone = std::slice::from_mut(&mut first);
    recover_until(alone, &[], "A majority of the voters is reachable").await;
    second.kill();
    let (_, said) = recover_until(alone, &[], "no acknowledged change is lost").await;
    assert!(said.contains(" --confirm-node-off n2"), "{said}");
    let (done, _) =
        recover_until(alone, &["--confirm-node-off", "n1"], "`n1` responds, so it is not off").await;
    assert!(!done);

    let (done, said) = recover_until(alone, &["--confirm-node-off", "n2"], "is starting generation 2").await;
    assert!(done, "{said}");
    make_vm(&first, "after", "n1").await;
    assert_eq!(run_of(&first, "here").await, before, "the VM was not touched");

    let program = env!("CARGO_BIN_EXE_holmd").as_ref();
    let said = second.refusal_of(program);
    assert!(said.contains("recovered without this node") && said.contains("recover --follow"), "{said}");
    let second = follow(second).await;
    voters(&first, 2).await;
    second.until_status("there", "ACTIVE").await;
    assert_eq!(run_of(&second, "here").await, before);
}

#[tokio::test]
async fn vms_of_dead_nodes_start_on_a_survivor_whose_report_is_unchanged() {
    let mut nodes = Daemon::three().await;
    make_vm(&nodes[0], "evacuated", "n1").await;
    make_vm(&nodes[0], "started", "n2").await;
    let mut survivor = nodes.pop().expect("three nodes");
    // A VM on the survivor proves that it has the image.
    make_vm(&survivor, "here", "n3").await;
    // After one restart, further restarts do not change the node's report.
    survivor.stop();
    let mut survivor = survivor.again().await;
    survivor.until_status("started", "ACTIVE").await;
    nodes.iter_mut().for_each(Daemon::kill);
    let off = ["--confirm-node-off", "n1", "--confirm-node-off", "n2"];
    let (done, said) =
        recover_until(std::slice::from_mut(&mut survivor), &off, "is starting generation 2").await;
    assert!(done, "{said}");
    assert_eq!(survivor.get("/v1/nodes/n1").await.json["up"], false);

    let reported = async |node: &Daemon| {
        (node.get("/v1/cluster").await.json["recovery"]["unreported_nodes"] == json!([])).then_some(())
    };
    survivor.until("the survivor has reported", reported).await;
    survivor.post("/v1/vms/evacuated/evacuate", json!({"confirm_node_off": true})).await.expect(202);
    survivor.delete("/v1/nodes/n2?confirm_node_off=true").await.expect(202);
    survivor.post("/v1/vms/started/start", json!({})).await.expect(202);
    for vm in ["evacuated", "started"] {
        assert_eq!(survivor.until_status(vm, "ACTIVE").await["node"], "n3");
    }
}
