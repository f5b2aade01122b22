//! What repairs a node or a cluster, with its process killed before its first step, the second and so on, until it survives. Then
//! the same command is typed once more, or the daemon starts once more. Nothing is left half done, and no record is lost.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use holm_testing::Sweep;
use serde_json::json;

use crate::backup::{records, save};
use crate::daemon::Daemon;
use crate::killed_at_steps::{FEWEST, finish};

/// Copies a data directory with everything in it, in the place of `to`.
fn copy(from: &Path, to: &Path) {
    let _ = std::fs::remove_dir_all(to);
    let copied = Command::new("cp").arg("-a").args([from, to]).status().expect("cp can be run");
    assert!(copied.success());
}

async fn make_vm(node: &Daemon, name: &str) {
    node.post("/v1/vms", json!({"name": name, "flavor": "tiny", "image": "guest"})).await.expect(202);
    node.until_status(name, "ACTIVE").await;
}

pub async fn until_both_vote(node: &Daemon) {
    node.until("both vote", async |node| {
        let members = node.try_get("/v1/cluster").await?.json["members"].clone();
        let roles: Vec<_> = members.as_array()?.iter().filter_map(|member| member["role"].as_str()).collect();
        (roles.len() == 2 && roles.iter().all(|role| ["leader", "voter"].contains(role))).then_some(())
    })
    .await;
}

#[tokio::test]
async fn reset_is_finished_by_the_same_command_and_keeps_the_disks() {
    let mut node = Daemon::first().await;
    node.make_guest().await;
    make_vm(&node, "web").await;
    node.stop();
    node.count_removals();
    let run_dir = node.run_dir().display().to_string();
    node.say(&["stop-guests", "--run-dir", &run_dir]).expect("the guest stops");
    let saved = node.path().join("saved");
    copy(&node.data_dir(), &saved);
    let attempt = async |step: u32| {
        copy(&saved, &node.data_dir());
        let was_killed = node.say_again(&["reset", "--run-dir", &run_dir, "--confirm", "n1"], step);
        let disks = std::fs::read_dir(node.data_dir().join("disks-of-n1")).expect("the disks are kept");
        assert_eq!(disks.flatten().filter(|entry| entry.path().is_dir()).count(), 1, "step {step}");
        node.make_again(&["init"], 0);
        was_killed
    };
    Sweep::of_at_least(FEWEST).every(1).run(attempt).await;
}

#[tokio::test]
async fn new_addresses_are_set_by_the_same_command_and_the_old_ones_stay_until_then() {
    let mut node = Daemon::first().await;
    node.stop();
    let listens = |node: &Daemon| {
        let said = node.say(&["set-address"]).expect_err("nothing is to be set");
        said.split(" listens on ").nth(1).map(str::to_owned).expect("it names its addresses")
    };
    let attempt = async |step: u32| {
        let before = listens(&node);
        let peer = format!("127.0.0.1:{}", 20_000 + step);
        node.kill_before_step(step);
        let words = ["set-address", "--peer-listen", &peer, "--member", "n2=127.0.0.1:9"];
        let was_killed = node.say(&words).is_err();
        node.kill_before_step(0);
        let after = listens(&node);
        assert!(after == before || after.starts_with(&peer), "step {step}: {after}");
        node.say(&words).expect("the same command sets it");
        assert!(listens(&node).starts_with(&peer));
        was_killed
    };
    Sweep::of_at_least(FEWEST).every(1).run(attempt).await;
    node.move_away(&[]);
    node.again().await;
}

/// Starts the stopped `node`, which has a plan for a new generation, again and again from the same data: killed before the first step
/// of the plan, the second and so on. Each time the next start carries it out. At last the node runs.
async fn carry_out_at_each_step(node: &mut Daemon) {
    let saved = node.path().join("saved");
    copy(&node.data_dir(), &saved);
    let attempt = async |step: u32| {
        copy(&saved, &node.data_dir());
        node.kill_before_step(step);
        let was_killed = carry_out(node).await;
        node.kill_before_step(0);
        if was_killed {
            assert!(!carry_out(node).await, "step {step}");
            assert!(!node.data_dir().join("next").exists(), "step {step}");
            node.kill();
        }
        was_killed
    };
    Sweep::of_at_least(FEWEST).run(attempt).await;
    // It may have been killed by a step after the plan.
    finish(node, async |node| Some(node.try_get("/v1/vms").await?.status == 200)).await;
    node.is_up().await;
}

/// Starts the node until its plan is carried out, or it is killed; whether it was.
async fn carry_out(node: &mut Daemon) -> bool {
    node.begin();
    loop {
        let is_done = !node.data_dir().join("generation.json").exists();
        match node.ended() {
            Some(code) => {
                assert_eq!(code, None, "it was killed, or it refused to start");
                return true;
            }
            None if is_done => return false,
            None => tokio::time::sleep(Duration::from_millis(2)).await,
        }
    }
}

#[tokio::test]
#[ignore = "slow: repeats a change with a kill at each step"]
async fn cluster_is_restored_by_the_same_command_and_the_next_start() {
    let dir = tempfile::tempdir().expect("a directory can be made");
    let old = Daemon::first().await;
    old.make_guest().await;
    make_vm(&old, "web").await;
    let before = records(&old).await;
    let [backup, passphrase] = save(&old, dir.path()).await.map(|file| file.display().to_string());
    drop(old);
    let restore = ["init", "--restore", &backup, "--passphrase-file", &passphrase];
    let mut new = Daemon::unmade("new");
    let attempt = async |step: u32| {
        let _ = std::fs::remove_dir_all(new.data_dir());
        new.make_again(&restore, step)
    };
    Sweep::of_at_least(FEWEST).run(attempt).await;
    carry_out_at_each_step(&mut new).await;
    assert_eq!(records(&new).await, before);
}

/// Types `holmd recover` with `options`, killed before its first step, the second and so on, until there is a plan; then the daemon is
/// killed. It has to answer the command, and would carry out at once a plan in its own folder, so the command gets another one that
/// leads to the same files.
async fn plan(node: &mut Daemon, options: &[&str]) {
    let beside = node.path().join("beside");
    std::fs::create_dir(&beside).expect("a directory can be made");
    for file in std::fs::read_dir(node.data_dir()).expect("its data").flatten() {
        std::os::unix::fs::symlink(file.path(), beside.join(file.file_name())).expect("a link can be made");
    }
    let plan = beside.join("generation.json");
    for step in 1..100 {
        node.kill_before_step(step);
        let mut command = node.command_for(&beside, &[&["recover"], options].concat());
        let mut recovering =
            command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("holmd can be run");
        while recovering.try_wait().expect("it is our child").is_none() && !plan.exists() {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
        if plan.exists() {
            node.kill();
            let _ = recovering.kill();
            let _ = recovering.wait();
            assert!(step > 2, "{step}");
            std::fs::rename(plan, node.data_dir().join("generation.json")).expect("the plan can be moved");
            return;
        }
    }
    panic!("{}: there is no plan", node.name);
}

#[tokio::test]
#[ignore = "slow: repeats a change with a kill at each step"]
async fn recovery_is_finished_by_the_same_command_and_the_next_start_on_both_sides() {
    let mut first = Daemon::first().await;
    first.make_guest().await;
    make_vm(&first, "web").await;
    let mut second = Daemon::joined("n2", &first).await;
    until_both_vote(&first).await;
    let before = records(&first).await;
    second.kill();
    plan(&mut first, &["--confirm-node-off", "n2"]).await;
    carry_out_at_each_step(&mut first).await;
    // It refuses to start, and is told to follow.
    second.begin();
    second.until_ended().await;
    plan(&mut second, &["--follow"]).await;
    carry_out_at_each_step(&mut second).await;
    until_both_vote(&first).await;
    assert_eq!([records(&first).await, records(&second).await], [before.clone(), before]);
}

#[tokio::test]
#[ignore = "slow: repeats a change with a kill at each step"]
async fn dead_node_is_replaced_once_although_the_command_is_killed_at_any_step() {
    let member = Daemon::first().await;
    // It is never started, so it is down all the time, and each next one takes its place.
    let mut old = Daemon::unmade("n2");
    old.make_again(&["join", "--seed", &member.peer], 0);
    let join = ["join", "--seed", &member.peer, "--replace", "n2", "--confirm-node-off"];
    let mut id = member_beside(&member).await;
    let attempt = async |step: u32| {
        let mut new = Daemon::unmade("n2");
        new.take_addresses_of(&old);
        let was_killed = new.make_again(&join, step);
        let next = member_beside(&member).await;
        assert_eq!(next, id + 1, "step {step}: one node took the place of the other");
        (old, id) = (new, next);
        was_killed
    };
    Sweep::of_at_least(FEWEST).run(attempt).await;
    old.again().await;
}

/// The id of node `n2`, which is the only one beside `n1` in the records.
async fn member_beside(node: &Daemon) -> u64 {
    let nodes = node.get("/v1/nodes").await.expect(200).json["items"].clone();
    match nodes.as_array().map(Vec::as_slice) {
        Some([first, second]) if first["name"] == "n1" && second["name"] == "n2" => {
            second["id"].as_u64().expect("an id")
        }
        _ => panic!("there are other nodes: {nodes}"),
    }
}

#[tokio::test]
#[ignore = "slow: repeats a change with a kill at each step"]
async fn node_becomes_a_voter_although_the_leader_is_killed_at_any_step() {
    // A leader takes steps all the time, so later ones are further apart.
    let attempt = async |round: u32| {
        let step = (1..round).fold(1, |step, _| step + 1 + step / 3);
        let mut leader = Daemon::first_with_steps().await;
        let mut late = Daemon::unmade("n2");
        late.make_again(&["join", "--seed", &leader.peer], 0);
        leader.kill_before_step(step);
        late.begin();
        let was_killed = finish(&mut leader, async |leader| {
            let members = leader.try_get("/v1/cluster").await?.json["members"].clone();
            let votes = |name: &str| {
                let member = members.as_array()?.iter().find(|member| member["name"] == name)?;
                Some(member["role"] == "leader" || member["role"] == "voter")
            };
            Some(votes("n1")? && votes("n2")?)
        })
        .await;
        late.is_up().await;
        was_killed
    };
    // Round 4 is step 5.
    Sweep::of_at_least(4).every(1).run(attempt).await;
}
