//! Hosts whose wall clocks are wrong, as those of boards without a battery are after a power cut. The daemons get such
//! clocks from a library that is loaded ahead of the C library.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};

use crate::closed::{ask, close};
use crate::daemon::Daemon;

const HOUR: Duration = Duration::from_secs(3_600);
const YEAR: Duration = Duration::from_secs(365 * 24 * 3_600);
/// Longer than a test may take, and far shorter than any clock here is wrong.
const TOLERANCE: Duration = Duration::from_secs(600);

/// Gives a daemon a wrong clock.
type SetClock<'a> = &'a dyn Fn(&mut Daemon);

async fn create(daemon: &Daemon, name: &str) {
    let vm = json!({"name": name, "flavor": "tiny", "image": "guest"});
    daemon.post("/v1/vms", vm).await.expect(202);
    daemon.until_status(name, "ACTIVE").await;
}

/// When a VM is created that is made now.
async fn now_there(daemon: &Daemon) -> SystemTime {
    let name = format!("vm-{}", uuid::Uuid::new_v4());
    create(daemon, &name).await;
    let created = created_at(daemon, &name).await;
    // Many of them would fill the hosts.
    daemon.delete(&format!("/v1/vms/{name}")).await.expect(202);
    created
}

async fn created_at(daemon: &Daemon, name: &str) -> SystemTime {
    let vm = daemon.get(&format!("/v1/vms/{name}")).await.json;
    humantime::parse_rfc3339(vm["created_at"].as_str().expect("a time")).expect("RFC 3339")
}

fn is_about(time: SystemTime, expected: SystemTime) -> bool {
    (expected - TOLERANCE..expected + TOLERANCE).contains(&time)
}

/// Whether the node reports that its clock tells a time before Holm was written.
async fn until_clock_is_wrong(daemon: &Daemon, is_wrong: bool) {
    let reported = async |daemon: &Daemon| {
        let node = daemon.try_get(&format!("/v1/nodes/{}", daemon.name)).await?.json;
        (node["conditions"].get("ClockWrong").is_some() == is_wrong).then_some(())
    };
    daemon.until(&format!("ClockWrong is reported: {is_wrong}"), reported).await;
}

async fn leader(daemon: &Daemon) -> String {
    let leads = |member: &&Value| member["role"] == "leader";
    let known = async |daemon: &Daemon| {
        let members = daemon.try_get("/v1/cluster").await?.json["members"].clone();
        Some(members.as_array()?.iter().find(leads)?["name"].as_str()?.to_owned())
    };
    daemon.until("there is a leader", known).await
}

#[tokio::test]
#[ignore = "slow: waits for timers or retries"]
async fn cluster_led_by_a_node_in_1970_goes_by_the_only_clock_that_is_right() {
    let mut nodes = Daemon::three().await;
    create(&nodes[0], "before").await;
    let created = created_at(&nodes[0], "before").await;
    let since_1970 = SystemTime::now().duration_since(UNIX_EPOCH).expect("this machine's clock is right");
    nodes.iter_mut().for_each(Daemon::stop);
    for node in &mut nodes[..2] {
        node.set_wall_clock_back(since_1970 - HOUR);
    }
    let mut nodes = Daemon::again_together(nodes).await;

    // Only nodes in 1970 are left to take over, and the third does not lead when it is back.
    let mut right = nodes.pop().expect("three nodes");
    right.stop();
    assert_ne!(leader(&nodes[0]).await, right.name);
    let right = right.again().await;
    create(&right, "after").await;
    assert!(is_about(created_at(&right, "after").await, SystemTime::now()));
    assert_eq!(created_at(&right, "before").await, created, "a VM was created when it was created");

    for node in &mut nodes {
        until_clock_is_wrong(node, true).await;
        node.set_wall_clock_back(Duration::ZERO);
        until_clock_is_wrong(node, false).await;
    }
    until_clock_is_wrong(&right, false).await;
}

#[tokio::test]
async fn hours_without_power_move_no_time_of_the_past_and_one_clock_years_ahead_counts_for_nothing() {
    let mut nodes = Daemon::three().await;
    create(&nodes[0], "before").await;
    let created = created_at(&nodes[0], "before").await;
    nodes.iter_mut().for_each(Daemon::stop);
    for (node, ahead) in nodes.iter_mut().zip([10 * HOUR, 11 * YEAR, 10 * HOUR]) {
        node.set_wall_clock_ahead(ahead);
    }
    let nodes = Daemon::again_together(nodes).await;
    let ten_hours_on = async |daemon: &Daemon| {
        // The leader compares the members' clocks soon after it has begun to lead.
        is_about(now_there(daemon).await, SystemTime::now() + 10 * HOUR).then_some(())
    };
    nodes[0].until("new VMs are created ten hours later", ten_hours_on).await;
    for node in &nodes {
        assert_eq!(created_at(node, "before").await, created, "a VM was created when it was created");
    }
}

/// Creates an access token that is valid for so many seconds.
async fn access_token(daemon: &Daemon, name: &str, ttl_s: u64) -> String {
    let token = json!({"name": name, "role": "reader", "ttl_s": ttl_s});
    let token = daemon.post("/v1/access-tokens", token).await.expect(201).json["token"].clone();
    token.as_str().expect("a token").to_owned()
}

#[tokio::test]
async fn closed_cluster_keeps_vms_and_tokens_whatever_the_clocks_of_its_nodes_say() {
    let mut nodes = Daemon::three().await;
    let fingerprint = close(&mut nodes).await;
    create(&nodes[0], "before").await;
    let lasting = access_token(&nodes[0], "lasting", 3_600).await;
    let invitation = nodes[0].post("/v1/join-tokens", json!({})).await.expect(201).json["token"].clone();
    let observed = async |daemon: &Daemon| daemon.get("/v1/vms/before").await.json["observed"].clone();
    let before = observed(&nodes[0]).await;
    // A daemon that starts now can get another clock while it runs.
    nodes.iter_mut().for_each(Daemon::stop);
    nodes.iter_mut().for_each(|node| node.set_wall_clock_back(Duration::ZERO));
    let mut nodes = Daemon::again_together(nodes).await;

    let since_1970 = SystemTime::now().duration_since(UNIX_EPOCH).expect("this machine's clock is right");
    let in_1970 = |node: &mut Daemon| node.set_wall_clock_back(since_1970 - HOUR);
    let years_ahead = |node: &mut Daemon| node.set_wall_clock_ahead(11 * YEAR);
    let wrong: [(&str, SetClock<'_>); 2] = [("1970", &in_1970), ("ahead", &years_ahead)];
    for (when, set_wrong) in wrong {
        for count in [1, 3] {
            nodes[..count].iter_mut().for_each(set_wrong);
            let name = format!("{when}-{count}");
            let brief = access_token(&nodes[0], &name, 2).await;
            create(&nodes[0], &name).await;
            for node in &nodes {
                assert_eq!(ask(node, &fingerprint, "/v1/vms", Some(&lasting)).await.0, 200, "{name}");
                let expired = async |node: &Daemon| {
                    (ask(node, &fingerprint, "/v1/vms", Some(&brief)).await.0 == 401).then_some(())
                };
                node.until("the brief token has expired", expired).await;
            }
            if name == "ahead-3" {
                // The host that joins has the right clock, and its token is from before the others had a wrong one.
                let joined = Daemon::invited("n4", invitation.as_str().expect("a join token")).await;
                assert_eq!(observed(&joined).await, before, "VMs run on");
                // Later VMs may get it as their host.
                nodes.push(joined);
            }
            nodes.iter_mut().for_each(|node| node.set_wall_clock_back(Duration::ZERO));
            let is_right =
                async |daemon: &Daemon| is_about(now_there(daemon).await, SystemTime::now()).then_some(());
            nodes[0].until("the cluster has the right time again", is_right).await;
            assert_eq!(observed(&nodes[0]).await, before, "VMs run on");
        }
    }
}

async fn expires_at(daemon: &Daemon, token: &str) -> Value {
    daemon.get(&format!("/v1/access-tokens/{token}")).await.expect(200).json["expires_at"].clone()
}

#[tokio::test]
async fn tokens_expire_on_their_date_while_the_cluster_is_off() {
    let mut nodes = Daemon::three().await;
    let fingerprint = close(&mut nodes).await;
    let brief = access_token(&nodes[0], "brief", 3_600).await;
    let lasting = access_token(&nodes[0], "lasting", 100 * 3_600).await;
    let invitation = nodes[0].post("/v1/join-tokens", json!({})).await.expect(201).json["token"].clone();
    let dates = [expires_at(&nodes[0], "brief").await, expires_at(&nodes[0], "lasting").await];
    nodes.iter_mut().for_each(Daemon::stop);
    nodes.iter_mut().for_each(|node| node.set_wall_clock_ahead(10 * HOUR));

    // One node alone has no leader that could set the cluster's clock.
    nodes[0].begin();
    let has_state = async |node: &Daemon| {
        (node.try_get("/v1/access-tokens/lasting?consistency=stale").await?.status == 200).then_some(())
    };
    nodes[0].until("it has read its log", has_state).await;
    assert_eq!(ask(&nodes[0], &fingerprint, "/v1/whoami", Some(&brief)).await.0, 401);
    assert_eq!(ask(&nodes[0], &fingerprint, "/v1/whoami", Some(&lasting)).await.0, 200);
    nodes[1..].iter_mut().for_each(Daemon::begin);
    let refusal = Daemon::refusal_to_invite("n4", invitation.as_str().expect("a join token"));
    assert!(refusal.contains("expired"), "{refusal}");
    assert_eq!([expires_at(&nodes[0], "brief").await, expires_at(&nodes[0], "lasting").await], dates);
}

#[tokio::test]
async fn expired_token_stays_expired_after_a_restart_in_1970() {
    let mut nodes = vec![Daemon::first().await];
    let fingerprint = close(&mut nodes).await;
    let mut node = nodes.remove(0);
    let lasting = access_token(&node, "lasting", 3_600).await;
    let brief = access_token(&node, "brief", 3).await;
    let date = expires_at(&node, "brief").await;
    let is_recorded = async |node: &Daemon| {
        let events = node.get("/v1/events?follow=false").await.json;
        (events["items"].as_array()?.last()?["at"].as_str() >= date.as_str()).then_some(())
    };
    node.until("the expiry is in the log", is_recorded).await;
    node.stop();
    let since_1970 = SystemTime::now().duration_since(UNIX_EPOCH).expect("this machine's clock is right");
    node.set_wall_clock_back(since_1970 - HOUR);
    let node = node.again().await;
    assert_eq!(ask(&node, &fingerprint, "/v1/vms", Some(&brief)).await.0, 401);
    assert_eq!(ask(&node, &fingerprint, "/v1/vms", Some(&lasting)).await.0, 200);
}
