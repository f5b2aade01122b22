use std::future::{pending, ready};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;

use super::backoff::Backoff;
use super::health::Health;
use super::retry::{Attempt, Retry, Setback};
use super::supervisor::Supervisor;

fn failed() -> Attempt {
    Err(Setback::Failed("no space".into()))
}

fn retry(health: &Health) -> Retry {
    Retry::new(health, "the copy".into(), Backoff::STANDARD)
}

/// A supervisor whose task 1 has become a problem.
async fn failing(work: fn() -> BoxFuture<'static, Attempt>) -> (Health, Supervisor<u8>) {
    let health = Health::new(Duration::ZERO);
    let mut tasks = Supervisor::new(&health, Backoff::new(Duration::ZERO, Duration::ZERO));
    for _ in 0..3 {
        tasks.start(1, "the copy".into(), work());
        while !tasks.is_due(&1) {
            tasks.changed().await;
        }
    }
    (health, tasks)
}

#[test]
fn pauses_double_while_a_recent_failure_is_no_problem() {
    let health = Health::new(Duration::from_secs(3_600));
    let mut retry = retry(&health);
    assert_eq!(
        [(); 8].map(|()| retry.record(failed()).as_millis()),
        [250, 500, 1_000, 2_000, 4_000, 8_000, 15_000, 15_000]
    );
    assert_eq!(retry.record(Err(Setback::Waiting("no leader".into()))).as_millis(), 250);
    assert_eq!((Backoff::REMOTE.pause_after(u32::MAX).as_secs(), health.problem()), (30, None));
}

#[tokio::test]
async fn lasting_failure_is_a_problem_until_a_success() {
    let (health, mut tasks) = failing(|| ready(failed()).boxed()).await;
    assert_eq!(
        health.problem().unwrap(),
        "the copy keeps failing: no space. Holm keeps trying. Correct the cause, or run `holm support-bundle` and report the problem"
    );
    tasks.start(1, "the copy".into(), ready(Ok(())).boxed());
    assert_eq!((tasks.changed().await, tasks.is_due(&1), health.problem()), (1, true, None));
}

#[test]
fn cause_with_its_own_problem_is_not_reported() {
    let health = Health::new(Duration::ZERO);
    let mut retry = retry(&health);
    for setback in [Setback::Waiting("no leader".into()), Setback::Explained("n2 is down".into())] {
        for _ in 0..5 {
            retry.record(Err(setback.clone()));
        }
        assert_eq!(health.problem(), None);
    }
}

#[tokio::test]
async fn panics_are_a_problem_until_the_task_keeps_running() {
    async fn panics() -> Attempt {
        std::panic::resume_unwind(Box::new("planted"))
    }
    let (health, mut tasks) = failing(|| panics().boxed()).await;
    assert!(
        health.problem().unwrap().starts_with("the copy keeps failing: internal error in holmd (planted).")
    );
    tasks.start(1, "the copy".into(), pending().boxed());
    assert!(health.watch().wait_for(Vec::is_empty).await.is_ok());
}

#[tokio::test]
async fn unwanted_task_ends_with_its_problem() {
    let (health, mut tasks) = failing(|| ready(failed()).boxed()).await;
    let (held, released) = tokio::sync::oneshot::channel::<()>();
    tasks.start(2, "the other".into(), pending::<Attempt>().inspect(move |_| drop(held)).boxed());
    tasks.forget_unless(|_| false);
    assert_eq!((health.problem(), Vec::from_iter(tasks.running().copied())), (None, vec![2]));
    tasks.cancel_unless(|_| false);
    assert!(released.await.is_err() && tasks.is_due(&2));
}

#[test]
fn message_is_stable_and_keeps_its_next_step() {
    let health = Health::new(Duration::ZERO);
    let mut retries: Vec<_> = (0..9).map(|_| retry(&health)).collect();
    for round in 1..=5 {
        for retry in &mut retries {
            retry.record(Err(Setback::Failed(format!("byte {round} of {}", "ä".repeat(900)))));
        }
    }
    let problem = holm_model::limits::clip(&health.problem().unwrap());
    assert!(problem.starts_with("the copy keeps failing: byte 3 of"), "{problem}");
    assert!(problem.contains("; 9 tasks are failing in total.") && problem.ends_with("report the problem"));
    drop(retries);
    assert_eq!(health.problem(), None);
}
