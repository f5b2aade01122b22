//! `holm dev down`: deletes the VMs first, through the API, so that their processes end in order; then stops the
//! daemons, found by id and start time; then removes the data. If any process is left, it is named and the data is
//! kept.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use holm_api::{Deleted, Vm, VmListQuery, VmStatus};
use hyper::Method;
use nix::sys::signal::Signal;
use tokio::time::sleep;

use super::lock::Lock;
use super::record::{DevCluster, DevNode};
use super::{daemon, directory, print_for_people, process};
use crate::args::dev::Down;
use crate::client::{Client, path};
use crate::error::Error;
use crate::output::{Output, note, text};
use crate::progress::Progress;

/// Time limit for the cluster to delete every VM.
const VMS_LIMIT: Duration = Duration::from_secs(60);
/// Time limit for a daemon to stop when asked.
const STOP_LIMIT: Duration = Duration::from_secs(20);
/// Time limit for a killed process to end.
const KILL_LIMIT: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(100);

pub async fn run(output: &Output, typed: &Down) -> Result<(), Error> {
    let dir = directory(&typed.dir)?;
    DevCluster::expect(&dir)?;
    let lock = Lock::take(&dir)?;
    // Read the file again: another `dev` command may have changed it before the lock was free.
    let mut cluster = DevCluster::expect(&dir)?;
    let progress = Progress::new();
    let mut vms_left = None;
    if !typed.keep {
        progress.step("deleting VMs");
        restart_stopped(&mut cluster, &dir);
        vms_left = delete_vms(&cluster).await.err().map(|error| error.to_string());
    }
    progress.step("stopping the daemons");
    for node in &cluster.nodes {
        if let Some(process) = node.process {
            process.signal(Signal::SIGTERM);
        }
    }
    for node in &cluster.nodes {
        stopped(node).await;
    }
    // A line outlasts a daemon that has failed.
    let lines = left(&dir, &cluster).into_iter().filter(|(_, command)| is_line(command));
    for line in lines.filter_map(|(pid, _)| process::Process::find(pid)) {
        line.signal(Signal::SIGKILL);
        line.ended_within(KILL_LIMIT).await;
    }
    drop(progress);
    let left = left(&dir, &cluster);
    if typed.keep {
        for (pid, command) in &left {
            note(&format!("still running: {pid} {command}"));
        }
        return print_for_people(
            output,
            &format!("the cluster is stopped. Its data is kept in {}", dir.display()),
        );
    }
    if !left.is_empty() {
        let listed: Vec<_> = left.iter().map(|(pid, command)| format!("\n  {pid} {command}")).collect();
        let vms = vms_left.map(|why| format!(" (VMs were not deleted: {why})")).unwrap_or_default();
        return Err(Error::Failed {
            detail: format!(
                "the daemons are stopped, but these processes are still running{vms}:{}",
                listed.concat()
            ),
            hint: Some(format!(
                "the data is kept in {}, and `holm dev up` can use it again. To stop the processes of a \
                 removed node, run `kill -9 {}`. Then run `holm dev down` again",
                dir.display(),
                left.iter().map(|(pid, _)| pid.to_string()).collect::<Vec<_>>().join(" ")
            )),
        });
    }
    lock.remove()?;
    let what = match remove(&dir, &cluster)? {
        true => format!("{} was removed", dir.display()),
        false => format!("its data was removed. Other files remain in {}", dir.display()),
    };
    print_for_people(output, &format!("the cluster is stopped, and {what}"))
}

/// Starts all daemons that ended, if VMs are left on any node: only their own daemon can end those in order, and only a
/// quorum can order it to. Daemons that do not start are found by the processes that they leave.
fn restart_stopped(cluster: &mut DevCluster, dir: &Path) {
    let Ok(holmd) = daemon::find() else { return };
    let daemons: Vec<_> = cluster.nodes.iter().filter_map(|node| Some(node.process?.pid)).collect();
    if left(dir, cluster).iter().all(|(pid, command)| daemons.contains(pid) || is_line(command)) {
        return;
    }
    for at in 0..cluster.nodes.len() {
        if cluster.nodes[at].is_running() || !cluster.nodes[at].prepared {
            continue;
        }
        if let Err(error) = cluster.start(at, dir, &holmd) {
            note(&error.to_string());
        }
    }
}

/// Deletes every VM and waits until none is left.
async fn delete_vms(cluster: &DevCluster) -> Result<(), Error> {
    if !cluster.nodes.iter().any(DevNode::is_running) {
        return Ok(());
    }
    let (client, start) = (cluster.client(), Instant::now());
    // Daemons that were just started need a moment to find a leader.
    let is_transient = |error: &Error| {
        let running = cluster.nodes.iter().filter(|node| node.is_running()).count();
        matches!(error, Error::Unreachable { .. } | Error::OutcomeUnknown { .. })
            && running > cluster.nodes.len() / 2
            && start.elapsed() < VMS_LIMIT
    };
    let every = VmListQuery { all_projects: true, ..VmListQuery::default() };
    loop {
        let vms: Vec<Vm> = match client.list("/v1/vms", &every).await {
            Err(error) if is_transient(&error) => continue,
            other => other?,
        };
        if vms.is_empty() {
            return Ok(());
        }
        if start.elapsed() > VMS_LIMIT {
            let names: Vec<_> = vms.iter().map(|vm| vm.name.as_str()).collect();
            return Err(Error::failed(format!(
                "these VMs still exist after {}: {}",
                text::span(VMS_LIMIT),
                names.join(", ")
            )));
        }
        let is_on_stopped_node = |vm: &Vm| {
            let runs =
                |name: &String| cluster.nodes.iter().any(|node| node.name == *name && node.is_running());
            vm.status == VmStatus::Deleting && vm.node.as_ref().is_some_and(|name| !runs(name))
        };
        if vms.iter().all(is_on_stopped_node) {
            let names: Vec<_> = vms.iter().map(|vm| vm.name.as_str()).collect();
            return Err(Error::failed(format!(
                "holmd is not running on the nodes of these VMs: {}",
                names.join(", ")
            )));
        }
        for vm in vms.iter().filter(|vm| vm.status != VmStatus::Deleting) {
            match delete(&client, vm).await {
                Err(error) if is_transient(&error) => break,
                other => other?,
            }
        }
        sleep(PAUSE).await;
    }
}

async fn delete(client: &Client, vm: &Vm) -> Result<(), Error> {
    let target = path::of("vms", &vm.id.to_string(), "")?;
    // The user has asked to remove the whole development cluster.
    if vm.protected {
        let body = holm_api::PatchVm { protected: Some(false), ..Default::default() };
        client.write::<Vm>(Method::PATCH, &target, &body, "holm vm list").await?;
    }
    match client.write::<Deleted>(Method::DELETE, &target, &(), "holm vm list").await {
        Err(Error::Problem(problem)) if problem.code == holm_api::Code::NotFound => Ok(()),
        other => other.map(drop),
    }
}

/// Waits for a daemon that was asked to stop, and kills it if it does not.
async fn stopped(node: &DevNode) {
    let Some(process) = node.process else { return };
    if process.ended_within(STOP_LIMIT).await {
        return;
    }
    note(&format!("{} did not stop in time. Killing process {}", node.name, process.pid));
    process.signal(Signal::SIGKILL);
    process.ended_within(KILL_LIMIT).await;
}

fn is_line(command: &str) -> bool {
    command.starts_with("holmd line ")
}

fn left(dir: &Path, cluster: &DevCluster) -> Vec<(i32, String)> {
    let run_dirs =
        cluster.nodes.iter().map(|node| node.run_dir.as_path()).filter(|run| !run.starts_with(dir));
    let mut left: Vec<_> = std::iter::once(dir).chain(run_dirs).flat_map(process::working_in).collect();
    left.sort();
    left.dedup();
    left
}

/// Removes the files that `up` has made, and no others; true if the directory is gone.
fn remove(dir: &Path, cluster: &DevCluster) -> Result<bool, Error> {
    for node in &cluster.nodes {
        node.remove_run_dir()?;
    }
    for folder in cluster.nodes.iter().map(DevNode::dir).filter(|folder| folder.exists()) {
        fs::remove_dir_all(folder).map_err(Error::file("remove", folder))?;
    }
    super::hypervisor::remove(dir);
    DevCluster::remove_file(dir)?;
    // The directory stays if the user keeps other files in it.
    Ok(fs::remove_dir(dir).is_ok())
}
