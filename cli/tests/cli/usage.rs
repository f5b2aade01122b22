//! `holm vm top`, the usage in `holm vm show`, and the history.

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::{Value, json};

use crate::console::Terminal;
use crate::program::test_server::Act;
use crate::program::{cluster, cluster_that_counts, holm, outcome, vm};

fn measured(cores: f64, memory_mib: u64) -> Value {
    json!({
        "state": "measured", "cpu_cores": cores, "cpu_percent": cores * 50.0, "cpus": 2,
        "cpu_wait_percent": 100.0 - cores * 50.0,
        "memory_bytes": memory_mib << 20, "memory_total_bytes": 1 << 30,
        "disk_used_bytes": 1 << 20, "disk_total_bytes": 1 << 30,
        "disk_read_bytes_per_s": 0, "disk_write_bytes_per_s": 2048,
        "network_receive_bytes_per_s": 10, "network_transmit_bytes_per_s": 20,
    })
}

fn list(vms: &[(&str, Value)]) -> Act {
    let id = "00000000-0000-0000-0000-000000000017";
    let item = |(name, usage): &(&str, Value)| json!({"id": id, "name": name, "project": "default", "node": "n1", "usage": usage});
    Act::json(200, &json!({"items": vms.iter().map(item).collect::<Vec<_>>(), "next": null, "revision": 7}))
}

#[tokio::test]
async fn top_prints_one_sorted_table_into_a_pipe() {
    let down = json!({"state": "unreachable", "reason": "node `n1` is down"});
    let (_server, endpoint) = cluster(move |_| {
        list(&[("app", down.clone()), ("db", measured(0.1, 900)), ("web", measured(1.5, 64))])
    })
    .await;
    let expected = "\
NAME  NODE  STATE        CORES  CPU    MEMORY     DISK     READ/S  WRITE/S  RX/S  TX/S  WAIT
web   n1    measured     1.50   75.0%  64.0 MiB   1.0 MiB  0 B     2.0 KiB  10 B  20 B  25.0%
db    n1    measured     0.10   5.0%   900.0 MiB  1.0 MiB  0 B     2.0 KiB  10 B  20 B  95.0%
app   n1    unreachable  -      -      -          -        -       -        -     -     -

unreachable: node `n1` is down
";
    assert_eq!(
        outcome(&["vm", "top", "--endpoint", &endpoint]).await,
        (0, expected.to_owned(), String::new())
    );
    for (sort, names) in
        [("wait", "db\nweb\napp\n"), ("memory", "db\nweb\napp\n"), ("name", "app\ndb\nweb\n")]
    {
        assert_eq!(
            outcome(&["vm", "top", "--sort", sort, "-o", "name", "--endpoint", &endpoint]).await.1,
            names
        );
    }
    let (_, text, _) = outcome(&["vm", "top", "-o", "json", "--endpoint", &endpoint]).await;
    let vms: Value = serde_json::from_str(&text).unwrap();
    assert_eq!((&vms[0]["usage"]["cpu_cores"], &vms[2]["usage"]["cpu_cores"]), (&json!(1.5), &Value::Null));
}

#[tokio::test(flavor = "multi_thread")]
async fn top_refreshes_on_a_terminal_until_interrupted() {
    let (_server, endpoint) =
        cluster_that_counts(|before, _| list(&[("web", measured(if before == 0 { 0.4 } else { 1.5 }, 64))]))
            .await;
    let terminal = Terminal::new();
    let mut top = holm(&["vm", "top", "--endpoint", &endpoint]).stdout(terminal.end()).spawn().unwrap();
    terminal.wait_for("20.0%");
    assert!(terminal.wait_for("75.0%").contains("\x1b[2J"));
    kill(Pid::from_raw(top.id().unwrap().cast_signed()), Signal::SIGINT).unwrap();
    assert_eq!(top.wait().await.unwrap().code(), Some(0));
}

#[tokio::test]
async fn show_adds_the_usage_to_the_record() {
    let (_server, endpoint) = cluster(|got| match got.target.contains("/usage") {
        true => Act::json(200, &measured(1.5, 64)),
        false => Act::json(200, &vm("ACTIVE", None)),
    })
    .await;
    let expected = "
Usage:
  CPU:         75.0% of 2 CPUs
  CPU wait:    25.0% of the time
  Memory:      64.0 MiB of 1.0 GiB
  Disk space:  1.0 MiB of 1.0 GiB
  Disk I/O:    0 B/s read, 2.0 KiB/s written
  Network:     10 B/s received, 20 B/s sent
";
    let (_, text, _) = outcome(&["vm", "show", "web", "--endpoint", &endpoint]).await;
    assert!(text.ends_with(expected), "{text}");
    let (_, text, _) = outcome(&["vm", "show", "web", "-o", "json", "--endpoint", &endpoint]).await;
    let shown: Value = serde_json::from_str(&text).unwrap();
    assert_eq!((&shown["status"], &shown["usage"]["cpu_percent"]), (&json!("ACTIVE"), &json!(75.0)));
}

#[tokio::test]
async fn show_works_with_an_older_release() {
    let (_server, endpoint) = cluster(|got| match got.target.contains("/usage") {
        true => Act::problem(404, "no_such_route", "there is no such route"),
        false => Act::json(200, &vm("ACTIVE", None)),
    })
    .await;
    let (code, text, _) = outcome(&["vm", "show", "web", "--endpoint", &endpoint]).await;
    assert!(code == 0 && text.contains("ACTIVE") && text.contains("Usage:  unsupported: "), "{text}");
    let (code, _, error) = outcome(&["vm", "top", "--endpoint", &endpoint]).await;
    assert!(code == 1 && error.contains("upgrade holmd on that node"), "{error}");
}

#[tokio::test]
async fn history_shows_gaps_and_warnings() {
    let column = json!([null, 1024, null]);
    let history = json!({
        "node": "n1", "simulated": false, "warnings": ["it was replaced"], "step_s": 300, "times_s": [0, 300, 600],
        "cpu_wait_cores": [null, 0.58, null],
        "cpu_cores": [null, 0.25, null], "memory_bytes": column, "disk_used_bytes": column,
        "disk_read_bytes_per_s": column, "disk_write_bytes_per_s": column,
        "network_receive_bytes_per_s": column, "network_transmit_bytes_per_s": column,
    });
    let (server, endpoint) = cluster(move |_| Act::json(200, &history)).await;
    let shown =
        outcome(&["node", "usage", "n1", "--last", "15m", "--step", "5m", "--endpoint", &endpoint]).await;
    let expected = "\
TIME (UTC)        CORES  MEMORY   DISK     READ/S   WRITE/S  RX/S     TX/S     WAITING
1970-01-01 00:05  0.25   1.0 KiB  1.0 KiB  1.0 KiB  1.0 KiB  1.0 KiB  1.0 KiB  0.58
1970-01-01 00:10  -      -        -        -        -        -        -        -
";
    assert_eq!(shown, (0, expected.to_owned(), "warning: it was replaced\n".to_owned()));
    assert_eq!(
        server.got()[0].target,
        "/v1/nodes/n1/usage/history?consistency=linearizable&last_s=900&step_s=300"
    );
}
