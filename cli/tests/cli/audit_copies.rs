//! The audit log outlasts the nodes and cells that wrote it.

use std::fs;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use holm_testing::{send_signal, until_some};
use nix::sys::signal::Signal;

use crate::cluster::Cluster;
use crate::lost_disks::until;

/// A closed cluster, in which `anna` is logged in.
fn up(nodes: u8) -> Option<Cluster> {
    let mut cluster = Cluster::down()?;
    cluster.good(&format!("dev up --nodes {nodes} --hypervisor simulated"));
    let root = format!("--endpoint unix:{}/api.sock", field(&cluster, 0, "run_dir"));
    cluster.good(&format!("{root} access close"));
    let login = cluster.good(&format!("{root} access token create anna --role administrator"));
    let endpoints: Vec<_> = (0..usize::from(nodes)).map(|node| endpoint(&cluster, node)).collect();
    cluster.variables =
        vec![("HOLM_TOKEN", login.trim().to_owned()), ("HOLM_ENDPOINTS", endpoints.join(","))];
    Some(cluster)
}

fn endpoint(cluster: &Cluster, node: usize) -> String {
    format!("https://{}", field(cluster, node, "api"))
}

fn field(cluster: &Cluster, node: usize, name: &str) -> String {
    cluster.dev.nodes()[node][name].as_str().unwrap().to_owned()
}

/// Lets `ben` delete a VM through one node, and returns how long that took.
fn delete_vm(cluster: &Cluster, node: usize) -> Duration {
    fs::write(cluster.path("disk"), [1; 4096]).unwrap();
    cluster.good("image import @/disk --name small");
    cluster.good("vm create till --image small --memory 64M --disk 1G");
    let login = cluster.good("access token create ben --role operator");
    let mut command =
        cluster.command(&format!("--endpoint {} vm delete till --purge", endpoint(cluster, node)));
    let begin = Instant::now();
    let output = command.env("HOLM_TOKEN", login.trim()).output().unwrap();
    crate::cluster::succeeded("ben deletes the VM", output);
    begin.elapsed()
}

/// Judges by the files, and not by Holm's response.
fn until_copied_to(cluster: &Cluster, node: usize) {
    let dir = PathBuf::from(field(cluster, node, "data_dir")).join("audit-copies");
    until("the deletion is copied", || {
        let files = fs::read_dir(&dir).into_iter().flatten();
        files
            .map(|file| fs::read_to_string(file.unwrap().path()).unwrap())
            .any(|text| text.contains(r#""method":"DELETE","path":"/v1/vms/"#))
    });
}

/// The actor and the node of each deletion of a VM.
fn deletions(cluster: &Cluster, options: &str) -> Vec<String> {
    let records = cluster.list(&format!("access audit {options}"));
    let deletions = records.iter().filter(|it| it["what"].as_str().unwrap().starts_with("DELETE /v1/vms/"));
    deletions.map(|it| ["actor", "node"].map(|name| it[name].as_str().unwrap()).join(" ")).collect()
}

/// Repeats a removal until the cluster has noticed the loss, and returns its warnings.
fn remove(cluster: &Cluster, line: &str) -> String {
    let output = until_some(line, || Some(cluster.run(line)).filter(|output| output.status.success()));
    String::from_utf8(output.stderr).unwrap()
}

#[test]
fn deletion_is_shown_after_the_loss_of_its_node() {
    let Some(cluster) = up(3) else { return };
    let name = field(&cluster, 1, "name");
    assert_eq!(cluster.warnings("access audit"), "");
    let pid = cluster.dev.pid(1);
    // The deletion waits only a second for the copies, which a slow disk can exceed.
    if delete_vm(&cluster, 1) >= Duration::from_secs(1) {
        until_copied_to(&cluster, 0);
    }
    send_signal(pid, Signal::SIGKILL);
    assert_eq!(deletions(&cluster, "--vm till"), [format!("ben {name}")]);

    let warnings = remove(&cluster, &format!("node remove {name} --confirm-node-off"));
    assert!(warnings.contains(&format!("audit records of node `{name}` may be lost")), "{warnings}");
    until_copied_to(&cluster, 2);
    send_signal(cluster.dev.pid(0), Signal::SIGKILL);
    assert_eq!(deletions(&cluster, &format!("--node {name}")), [format!("ben {name}")]);
}

#[test]
fn node_that_removes_itself_leaves_its_records_and_no_gap() {
    // A removal waits only a second for the copies. On a slow disk it reports a gap instead, and the test needs another cluster.
    let removed_in_time = || {
        let Some(cluster) = up(3) else { return Some(None) };
        let (name, api) = (field(&cluster, 2, "name"), endpoint(&cluster, 2));
        delete_vm(&cluster, 2);
        until_copied_to(&cluster, 0);
        let warnings = remove(&cluster, &format!("--endpoint {api} node remove {name}"));
        let is_late = warnings.contains("it had not finished copying them");
        assert_eq!(warnings.contains("audit"), is_late, "{warnings}");
        (!is_late).then_some(Some((cluster, name)))
    };
    let Some((cluster, name)) = until_some("a removal that waits for the copies", removed_in_time) else {
        return;
    };
    send_signal(cluster.dev.pid(2), Signal::SIGKILL);
    assert_eq!(deletions(&cluster, "--vm till"), [format!("ben {name}")]);
    assert!(cluster.list("access audit").iter().any(|it| it["what"] == format!("leave {name}")));
    until("the log has no gap", || cluster.warnings("access audit").is_empty());
}

#[test]
#[ignore = "slow: waits for timers or retries"]
fn top_shows_a_deletion_after_the_loss_of_the_cell_and_of_its_own_node() {
    let (Some(top), Some(cell)) = (up(3), up(1)) else { return };
    cell.good(&format!("cell join {} --name berlin", top.good("cell token create").trim()));
    let expected = [format!("ben {}@berlin", field(&cell, 0, "name"))];
    // The cell must catch up after an outage.
    let signal_top = |signal| {
        for node in 0..3 {
            send_signal(top.dev.pid(node), signal);
        }
    };
    signal_top(Signal::SIGSTOP);
    delete_vm(&cell, 0);
    signal_top(Signal::SIGCONT);
    until_copied_to(&top, 0);
    until_copied_to(&top, 1);

    cell.dev.kill_daemons();
    send_signal(top.dev.pid(0), Signal::SIGKILL);
    until("the absence is a gap", || {
        top.warnings("access audit").contains("records of cell `berlin` may be missing")
    });
    let warnings = remove(&top, "cell remove berlin --confirm-cell-gone");
    assert!(warnings.contains("audit records of cell `berlin` may be lost"), "{warnings}");
    until_copied_to(&top, 2);
    assert_eq!(deletions(&top, "--vm till@berlin"), expected);
    assert!(top.warnings("access audit").contains("cell `berlin` may be missing. It was removed"));
}

#[test]
fn cell_that_is_removed_before_the_top_notices_its_loss_leaves_a_gap() {
    let (Some(top), Some(cell)) = (up(1), up(1)) else { return };
    cell.good(&format!("cell join {} --name berlin", top.good("cell token create").trim()));
    delete_vm(&cell, 0);
    until_copied_to(&top, 0);
    until("there is no gap", || top.warnings("access audit").is_empty());
    // As after a power cut, the connection stays open.
    send_signal(cell.dev.pid(0), Signal::SIGSTOP);
    let warnings = top.warnings("cell remove berlin");
    cell.dev.kill_daemons();
    assert!(warnings.contains("audit records of cell `berlin` may be lost"), "{warnings}");
    assert!(top.warnings("access audit").contains("cell `berlin` may be missing. It was removed"));
}

#[test]
fn cell_that_is_removed_just_after_the_loss_of_a_node_leaves_a_gap() {
    let (Some(top), Some(cell)) = (up(1), up(3)) else { return };
    cell.good(&format!("cell join {} --name berlin", top.good("cell token create").trim()));
    until("there is no gap", || top.warnings("access audit").is_empty());
    send_signal(cell.dev.pid(2), Signal::SIGKILL);
    let warnings = top.warnings("cell remove berlin");
    assert!(warnings.contains("audit records of cell `berlin` may be lost"), "{warnings}");
    assert!(top.warnings("access audit").contains("cell `berlin` may be missing. It was removed"));
}

#[test]
fn removal_of_a_cell_waits_for_its_newest_records() {
    // A slow machine may need longer than the removal waits. That is reported, and the test needs other clusters.
    until_some("a removal that waits for the copies", || {
        let (Some(top), Some(cell)) = (up(1), up(1)) else { return Some(()) };
        cell.good(&format!("cell join {} --name berlin", top.good("cell token create").trim()));
        until("there is no gap", || top.warnings("access audit").is_empty());
        let node = field(&cell, 0, "name");
        for n in 0..5 {
            cell.good(&format!("group create direct{n} --policy affinity"));
        }
        for n in 0..5 {
            top.good(&format!("--in-cell berlin group create relayed{n} --policy affinity"));
        }
        (!top.warnings("cell remove berlin").contains("audit")).then_some(())?;
        let records = top.list(&format!("access audit --node {node}@berlin"));
        assert_eq!(records.iter().filter(|it| it["what"].as_str().unwrap().ends_with("groups")).count(), 10);
        Some(())
    });
}

#[test]
fn top_shows_who_made_a_cell_leave() {
    // A slow machine may need longer than the departure waits. That is reported, and the test needs other clusters.
    until_some("a departure that waits for the copies", || {
        let (Some(top), Some(cell)) = (up(1), up(1)) else { return Some(()) };
        cell.good(&format!("cell join {} --name berlin", top.good("cell token create").trim()));
        until("there is no gap", || top.warnings("access audit").is_empty());
        (!cell.warnings("cell leave").contains("audit")).then_some(())?;
        let records = top.list("access audit --cell berlin");
        let find = |summary: &str| {
            records
                .iter()
                .find(|it| it["summary"] == summary)
                .unwrap_or_else(|| panic!("{summary}: {records:#?}"))
        };
        assert_eq!(find("Remove cell berlin at its own request")["cell"], "berlin");
        assert_eq!(find("Request the removal of cell berlin")["actor"], "anna");
        Some(())
    });
}

#[test]
fn cell_that_leaves_with_a_silent_node_leaves_a_gap() {
    let (Some(top), Some(cell)) = (up(1), up(3)) else { return };
    cell.good(&format!("cell join {} --name berlin", top.good("cell token create").trim()));
    until("there is no gap", || top.warnings("access audit").is_empty());
    send_signal(cell.dev.pid(2), Signal::SIGSTOP);
    let warnings = cell.warnings("cell leave");
    cell.dev.kill_daemons();
    assert!(warnings.contains("the top may lack audit records"), "{warnings}");
    assert!(top.warnings("access audit").contains("cell `berlin` may be missing. It was removed"));
}

#[test]
fn cell_that_leaves_reports_unsent_records() {
    let (Some(top), Some(cell)) = (up(1), up(1)) else { return };
    cell.good(&format!("cell join {} --name berlin", top.good("cell token create").trim()));
    until("there is no gap", || top.warnings("access audit").is_empty());
    top.dev.kill_daemons();
    cell.bad("cell leave", &["--without-top"]);
    let records = cell.list("access audit");
    assert!(records.iter().all(|it| it["what"] != "leave berlin"), "a failed departure looks accepted");
    cell.good("access token create ben --role reader");
    let warnings = cell.warnings("cell leave --without-top");
    assert!(warnings.contains("the top may lack audit records"), "{warnings}");
}
