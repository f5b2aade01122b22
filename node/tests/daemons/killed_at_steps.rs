//! Changes of who belongs to a cluster and by which keys, each done again and again: a process is killed before the first step of
//! it, the second and so on, until it survives. A step is a durable change or a new connection. Every change is finished by the
//! daemon that starts again, or by the same request once more, and leaves nothing half done.

use holm_testing::{Sweep, Wait};
use hyper::{Method, StatusCode};
use serde_json::{Value, json};

use crate::closed::close;
use crate::daemon::{Daemon, PATIENCE};

/// Fewer steps than any of these changes has.
pub const FEWEST: u32 = 5;

/// Calls `advance` until it says that the change is done. The daemon is started again when it was killed; whether it was.
pub async fn finish(daemon: &mut Daemon, advance: impl AsyncFn(&Daemon) -> Option<bool>) -> bool {
    let (mut wait, mut was_killed) = (Wait::up_to(PATIENCE), false);
    loop {
        if daemon.ended().is_some() {
            was_killed = true;
            daemon.restart().await;
        }
        if advance(daemon).await == Some(true) {
            let_live(daemon).await;
            return was_killed;
        }
        assert!(wait.pause_async().await, "{}: the change does not end", daemon.name);
    }
}

/// Stops killing the daemon. A step that no longer belongs to the change may have killed it: then it is started again.
pub async fn let_live(daemon: &mut Daemon) {
    daemon.kill_before_step(0);
    let mut wait = Wait::up_to(PATIENCE);
    while daemon.try_get("/v1/cluster").await.is_none() {
        if daemon.ended().is_some() {
            daemon.restart().await;
        }
        assert!(wait.pause_async().await, "{} does not respond", daemon.name);
    }
}

pub async fn write(daemon: &Daemon, method: Method, path: &str, body: Value) -> Option<StatusCode> {
    let headers = [("content-type", "application/json")];
    let body = if body.is_null() { String::new() } else { body.to_string() };
    daemon.try_send(method, path, &headers, body.into()).await.ok().map(|answer| answer.status)
}

pub async fn access(daemon: &Daemon) -> Option<Value> {
    let answer = daemon.try_get("/v1/access").await?;
    (answer.status == StatusCode::OK).then_some(answer.json)
}

/// The fingerprint of the cluster's authority.
pub async fn fingerprint(daemon: &Daemon) -> Value {
    daemon.get("/v1/access").await.expect(200).json["fingerprint"].clone()
}

async fn join_token(daemon: &Daemon) -> String {
    let token = daemon.post("/v1/join-tokens", json!({})).await.expect(201).json["token"].clone();
    token.as_str().expect("a join token").to_owned()
}

/// Removes a node; whether no trace of it is left.
async fn remove(member: &Daemon, name: &str) -> Option<bool> {
    let answer = member.try_send(Method::DELETE, &format!("/v1/nodes/{name}"), &[], "".into()).await.ok()?;
    let votes = answer.json["hint"].to_string().contains("still votes");
    let members = member.try_get("/v1/cluster").await?.json["members"].clone();
    Some(answer.status == StatusCode::NOT_FOUND && !votes && members.as_array()?.len() == 1)
}

/// The names in the list of nodes.
async fn names(daemon: &Daemon) -> Vec<String> {
    let nodes = daemon.get("/v1/nodes").await.json["items"].clone();
    let nodes = nodes.as_array().expect("a list").iter();
    nodes.map(|node| node["name"].as_str().expect("a name").to_owned()).collect()
}

#[tokio::test]
#[ignore = "slow: repeats a change with a kill at each step"]
async fn keys_are_replaced_by_a_daemon_that_is_killed_at_any_step() {
    let mut nodes = vec![Daemon::first().await];
    close(&mut nodes).await;
    let mut daemon = nodes.remove(0);
    daemon.count_steps().await;
    let attempt = async |step: u32| {
        let former = fingerprint(&daemon).await;
        daemon.kill_before_step(step);
        let rotate = async |daemon: &Daemon| {
            let access = access(daemon).await?;
            let is_due = access["needs_new_authority"] == true || access["nodes"][0]["needs_new_key"] == true;
            if access["fingerprint"] == former && !is_due {
                write(daemon, Method::POST, "/v1/access/rotate", Value::Null).await?;
            }
            Some(access["fingerprint"] != former && !is_due)
        };
        finish(&mut daemon, rotate).await
    };
    Sweep::of_at_least(FEWEST).run(attempt).await;
}

#[tokio::test]
async fn cluster_is_closed_by_a_daemon_that_is_killed_at_any_step() {
    let attempt = async |step: u32| {
        let mut daemon = Daemon::first().await;
        daemon.use_socket();
        daemon.count_steps().await;
        daemon.kill_before_step(step);
        let close = async |daemon: &Daemon| {
            let access = access(daemon).await?;
            let mode = match access["mode"].as_str()? {
                "open" => "switching",
                "switching" if access["fingerprint"].is_null() => return None,
                "switching" => "closed",
                _ => return Some(true),
            };
            write(daemon, Method::PUT, "/v1/access", json!({"mode": mode})).await?;
            None
        };
        finish(&mut daemon, close).await
    };
    Sweep::of_at_least(FEWEST).run(attempt).await;
}

#[tokio::test]
#[ignore = "slow: repeats a change with a kill at each step"]
async fn node_joins_and_leaves_although_the_command_and_the_leader_are_killed_at_any_step() {
    let mut nodes = vec![Daemon::first().await];
    close(&mut nodes).await;
    let mut first = nodes.remove(0);
    first.count_steps().await;
    let attempt = async |step: u32| {
        let (name, token) = (format!("late{step}"), join_token(&first).await);
        let (mut late, was_join_killed) = Daemon::invited_again(&name, &token, step);
        late.restart().await;
        assert_eq!(names(&first).await, ["n1", &name], "it was admitted once");

        first.kill_before_step(step);
        let was_killed = finish(&mut first, async |first| remove(first, &name).await).await;
        was_killed || was_join_killed
    };
    Sweep::of_at_least(FEWEST).run(attempt).await;
}

#[tokio::test]
async fn node_is_admitted_once_by_a_member_that_is_killed_at_any_step() {
    let mut nodes = vec![Daemon::first().await];
    close(&mut nodes).await;
    let mut member = nodes.remove(0);
    member.count_steps().await;
    let attempt = async |step: u32| {
        let (name, token) = (format!("late{step}"), join_token(&member).await);
        member.kill_before_step(step);
        let joining = tokio::task::spawn_blocking({
            let name = name.clone();
            // A step of its own that the command never reaches.
            move || Daemon::invited_again(&name, &token, u32::MAX)
        });
        let was_killed = finish(&mut member, async |_| Some(joining.is_finished())).await;
        joining.await.expect("it joins");
        let admitted = names(&member).await;
        assert_eq!(admitted.iter().filter(|admitted| **admitted == name).count(), 1, "{admitted:?}");
        if was_killed {
            // The member would go on looking for it, and each connection is a step.
            finish(&mut member, async |member| remove(member, &name).await).await;
        }
        was_killed
    };
    Sweep::of_at_least(2).run(attempt).await;
}
