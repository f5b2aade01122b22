//! A rollout passes, succeeds and ends only as its cells do.

use std::time::SystemTime;

use holm_testing::until_some;

use super::rollouts::{TILL, join, until_link, until_stage};
use super::wanted::{roll_out, stop};
use crate::cluster::Cluster;

const STUCK: &str = "--image v1 --memory 64M --selector rack=none --no-wait";

/// A top, and its cell `north` with the VM `till-north`.
pub(super) fn shop() -> Option<(Cluster, Cluster)> {
    let top = Cluster::up(1)?;
    let cell = join(&top, "north", None);
    top.put("site.yaml", TILL);
    roll_out(&top, "");
    Some((top, cell))
}

pub(super) fn now_s() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs()
}

/// The options for a window of one hour that closes at this minute since 1970.
pub(super) fn window_until(minute: u64) -> String {
    let time = |minute: u64| format!("{:02}:{:02}", minute / 60 % 24, minute % 60);
    format!("--window {}-{} --time-zone UTC", time(minute - 60), time(minute))
}

pub(super) fn until_problem(cell: &Cluster, words: &str) {
    until_some(words, || {
        String::from_utf8_lossy(&cell.run("check -o json").stdout).contains(words).then_some(())
    });
}

#[test]
#[ignore = "slow: runs several rollouts"]
fn wait_fails_while_the_only_cell_has_not_made_its_undo() {
    let Some((top, cell)) = shop() else { return };
    stop(&cell);
    until_link(&top, "north", false);
    top.good("rollout undo");
    top.bad("rollout wait", &["is incomplete"]);
    cell.good("dev up");
    until_link(&top, "north", true);
    top.good("rollout wait");
}

#[test]
#[ignore = "slow: runs several rollouts"]
fn wave_waits_for_a_new_problem_but_not_for_an_earlier_one() {
    let Some((top, north)) = shop() else { return };
    let south = join(&top, "south", None);
    north.good(&format!("vm create early {STUCK}"));
    until_problem(&north, "VM early is stuck");
    top.good("rollout start -f @/site.yaml --set store=Harbour --waves 1,100% --soak 4s");
    until_stage(&top, "north", "succeeded");
    top.good("rollout pause");
    north.good(&format!("vm create late {STUCK}"));
    until_problem(&north, "VM late is stuck");
    top.good("rollout resume");
    until_some("the wave waits", || {
        let status = top.json("rollout status");
        assert_eq!(status["wave"], 1, "{status}");
        status["waiting"].as_str()?.contains("VM late is stuck").then_some(())
    });
    north.good("vm delete late");
    top.good("rollout wait");
    assert_eq!(south.list("vm list").len(), 1);
}

/// As [`shop`], with a second cell. The first wave of rollout 2 waits for a problem of `north`.
fn held_up() -> Option<[Cluster; 3]> {
    let (top, north) = shop()?;
    let south = join(&top, "south", None);
    top.good("rollout start -f @/site.yaml --set store=Harbour --waves 1,100% --soak 4s");
    until_stage(&top, "north", "succeeded");
    top.good("rollout pause");
    north.good(&format!("vm create late {STUCK}"));
    until_problem(&north, "VM late is stuck");
    top.good("rollout resume");
    until_waiting_for(&top, "VM late is stuck");
    Some([top, north, south])
}

fn until_waiting_for(top: &Cluster, words: &str) {
    until_some(words, || top.json("rollout status")["waiting"].as_str()?.contains(words).then_some(()));
}

#[test]
#[ignore = "slow: waits for timers or retries"]
fn wait_fails_five_minutes_after_a_problem_but_the_rollout_continues() {
    let Some([top, north, south]) = held_up() else { return };
    top.bad("rollout wait", &["more than 5m", "VM late is stuck"]);
    north.good("vm delete late");
    until_stage(&top, "south", "succeeded");
    top.good("rollout wait");
    assert_eq!(south.list("vm list").len(), 1);
}

#[test]
fn wait_names_a_problem_that_only_the_option_of_resume_accepts() {
    let Some([top, north, south]) = held_up() else { return };
    let output = top.run("rollout wait --problem-timeout 1s");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{errors}");
    for words in ["rollout 2 is held up", "VM late is stuck", "holm rollout resume 2 --accept-problems"] {
        assert!(errors.contains(words), "{errors}");
    }
    top.bad("rollout resume", &["rollout 2 is running"]);

    // The top has not seen this problem, so it is not accepted.
    top.good("rollout pause");
    north.good(&format!("vm create later {STUCK}"));
    until_problem(&north, "VM later is stuck");
    top.good("rollout resume --accept-problems");
    until_waiting_for(&top, "VM later is stuck");
    assert_eq!(south.list("vm list").len(), 0);

    top.good("rollout resume --accept-problems");
    top.good("rollout wait");
    assert_eq!(south.list("vm list").len(), 1);
    assert!(top.good("rollout status").contains("this problem was accepted: VM late is stuck"));
}

#[test]
fn cancelled_rollout_is_dropped_by_a_cell_that_waits_for_its_window() {
    let Some((top, cell)) = shop() else { return };
    top.good(&format!(
        "rollout start -f @/site.yaml --set store=Harbour {}",
        window_until(now_s() / 60 - 60)
    ));
    until_stage(&top, "north", "waiting");
    top.good("rollout cancel");
    assert_eq!(until_stage(&top, "north", "skipped")["message"], "the rollout was cancelled");
    top.bad("rollout wait", &["rollout 2 is cancelled"]);
    top.bad("rollout resume", &["rollout 2 is cancelled"]);
    assert_eq!(cell.vm("till-north")["description"], "none");
    roll_out(&top, "--set store=Market");
}

#[test]
fn cancelled_rollout_leaves_its_variables_only_where_it_was_applied() {
    let Some((top, north)) = shop() else { return };
    let south = join(&top, "south", None);
    top.put("sites.csv", "cell,store\nnorth,Harbour\nsouth,Market\n");
    roll_out(&top, "--cells @/sites.csv --waves 100%");
    top.put("sites.csv", "cell,store\nnorth,Pier\nsouth,Mistake\n");
    top.good("rollout start -f @/site.yaml --cells @/sites.csv --soak 1h");
    until_stage(&top, "north", "succeeded");
    top.good("rollout cancel");

    let warnings = top.warnings("rollout start -f @/site.yaml --waves 100%");
    top.good("rollout wait");
    assert_eq!(north.vm("till-north")["description"], "Pier");
    assert_eq!(south.vm("till-south")["description"], "Market");
    assert!(warnings.contains("a cancelled rollout do not apply in cell south"), "{warnings}");
}

#[test]
fn new_cell_follows_the_file_from_before_a_cancelled_rollout() {
    let Some((top, _north)) = shop() else { return };
    roll_out(&top, "--set store=Harbour --follow");
    let closed = window_until(now_s() / 60 - 60);
    top.good(&format!("rollout start -f @/site.yaml --set store=Mistake --follow {closed}"));
    until_stage(&top, "north", "waiting");
    top.good("rollout cancel");
    let south = join(&top, "south", None);
    let vm = until_some("the new cell has the file", || south.list("vm list").pop());
    assert_eq!(vm["description"], "Harbour");
    assert_eq!(top.json("rollout status 3")["follow"], false);
}
