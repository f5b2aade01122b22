//! The clock of the log, and the states that tasks still hold when it is set.

use holm_model::command::SetClock;
use holm_model::{Command, Revision};

use crate::support::{self, Cluster, steady};

const HOUR_MS: u64 = 3_600_000;

fn a_day_ahead(leadership: Revision) -> Command {
    Command::SetClock(SetClock { leadership, by_ms: 86_400_000 })
}

#[tokio::test]
async fn step_of_the_clock_is_not_time_that_has_passed_for_an_earlier_state() {
    let cluster = Cluster::new(1, steady()).await;
    let node = cluster.node(cluster.leader().await);
    let (earlier, began) = (node.state(), node.now());
    let leadership = earlier.state.leadership.unwrap().revision;
    assert!(support::done(&node.propose_here(a_day_ahead(leadership), "test").await.unwrap().reply));
    let passed_ms = node.now_in(&earlier.state).0.abs_diff(began.0);
    assert!(passed_ms < HOUR_MS, "{passed_ms} ms seem to have passed");
}

#[tokio::test]
async fn rejected_step_does_not_move_the_clock() {
    let cluster = Cluster::new(1, steady()).await;
    let node = cluster.node(cluster.leader().await);
    let began = node.now();
    assert!(!support::done(&node.propose_here(a_day_ahead(Revision(0)), "test").await.unwrap().reply));
    let moved_ms = node.now().0.abs_diff(began.0);
    assert!(moved_ms < HOUR_MS, "the clock has moved by {moved_ms} ms");
}
