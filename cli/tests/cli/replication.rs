//! Replicated VMs without DRBD: the refusals and the policy with real daemons, and the wait with a test server.

use serde_json::{Value, json};

use crate::program::test_server::Act;
use crate::program::{cluster, outcome, vm};
use crate::vm_backup::Site;

#[test]
fn impossible_copies_are_refused_and_the_policy_is_merged() {
    let Some(site) = Site::new() else { return };
    let good = |line: &str| site.dev.good(&line.split(' ').collect::<Vec<_>>());
    let create = "vm create db --image debian --memory 64M --disk 1G";
    for (line, expected) in [
        (format!("{create} --copies 3"), "error: --copies must be 1 or 2, not 3, because DRBD 8.4"),
        (format!("{create} --copies 2 --availability pinned"), "error: --availability cannot be `pinned`"),
        (format!("{create} --copies 2 --node n1"), "error: --node cannot be used for a VM with two copies"),
        // The cluster has only two nodes.
        (format!("{create} --copies 2"), "error: --copies"),
        (format!("{create} --copies 2 --dry-run"), "error: --copies"),
        ("vm set web --copies 0".into(), "error: --copies must be 1 or 2, not 0"),
        ("cluster policy set --replace-copy-after 0".into(), "Use `never`"),
        ("cluster policy set --verify-copies-every 5s".into(), "error: --verify-copies-every"),
        ("cluster policy set --trusted-link eth1".into(), "error: --trusted-link must be a subnet"),
    ] {
        let refusal = site.dev.bad(&line.split(' ').collect::<Vec<_>>());
        assert!(refusal.contains(expected), "{line}: {refusal}");
    }
    assert_eq!(good("vm list -o name"), "web\n");
    assert!(good("vm copies show web").starts_with("VM web has one copy"));

    good("cluster policy set --replace-copy-after never --trusted-link 10.9.0.7/24");
    let changed = good("cluster policy set --resync-bandwidth 8M");
    let kept = "replace-copy-after never, verify-copies-every 30d, resync-bandwidth 8.0 MiB/s, trusted-link 10.9.0.0/24";
    assert_eq!(changed, format!("the policy was changed to {kept}\n"));
    let cleared = good("cluster policy set --trusted-link none");
    assert!(
        cleared.contains("8.0 MiB/s, trusted-link none\nreplication now uses the peer addresses"),
        "{cleared}"
    );
}

fn replicated(state: &str, reason: Option<&str>) -> Value {
    let copy =
        |node: &str| json!({"node": node, "node_up": true, "state": "current", "is_primary": node == "n1"});
    let mut vm = vm("ACTIVE", None);
    vm["copies"] = json!(2);
    vm["replication"] = json!({
        "survives_failure": reason.is_none(), "state": state, "reason": reason, "transport": "wireguard",
        "copies": [copy("n1"), copy("n2")],
    });
    vm
}

#[tokio::test]
async fn creation_succeeds_only_when_the_vm_is_protected() {
    let behind = || replicated("resynchronising", Some("the copy on n2 is behind"));
    for (later, timeout, exit_code, expected) in [
        (replicated("protected", None), "1m", 0, "It is protected by copies on n1 and n2"),
        (behind(), "1s", 3, "would not survive the failure of a node yet: the copy on n2 is behind"),
    ] {
        let (_server, endpoint) = cluster(move |got| match got.target == "/v1/vms" {
            true => Act::json(202, &behind()),
            false => Act::json(200, &later),
        })
        .await;
        let line = format!(
            "vm create web --image guest --flavor small --copies 2 --timeout {timeout} --endpoint {endpoint}"
        );
        let (code, stdout, stderr) = outcome(&line.split(' ').collect::<Vec<_>>()).await;
        assert_eq!(code, exit_code, "{stderr}");
        assert!(stdout.contains(expected) || stderr.contains(expected), "{stdout}{stderr}");
    }
}
