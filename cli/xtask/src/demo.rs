//! `cargo xtask demo`: from a clean clone to a killed leader, shown step by step with the commands that a user would
//! type. Everything is in a temporary folder and removed at the end, even after a failure or Ctrl-C; two demos may run
//! at once.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use serde_json::Value;

use crate::dev_cluster::{DevCluster, DevNode};
use crate::workspace::{self, Profile, Programs};
use crate::{interrupt, probe, process};

/// Number of VMs that are created before the leader is killed.
const VMS: usize = 3;

#[derive(Clone, Debug, clap::Args)]
pub struct Arguments {
    /// Use `holm` and `holmd` from this directory instead of building them.
    #[arg(long, value_name = "DIR")]
    programs: Option<PathBuf>,
    /// Keep the cluster running until you press Ctrl-C, so that you can look at its web page.
    #[arg(long)]
    keep: bool,
}

/// Runs the demo.
///
/// # Errors
/// When any step fails.
pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let programs = match &arguments.programs {
        Some(folder) => Programs::in_folder(folder)?,
        None => {
            step("Building holmd and holm");
            workspace::build(Profile::Dev)?
        }
    };
    let start = Instant::now();

    step("Starting three nodes");
    let cluster = DevCluster::up_with_download(&programs, &std::env::temp_dir(), 3)?;
    holm(&cluster, &["node", "list"])?;
    let simulated = say_hypervisor(&cluster)?;

    step("Importing the test guest, a tiny ELF file that prints one line and halts");
    import_guest(&cluster)?;

    step("Creating VMs, each through a different node");
    holm(&cluster, &["flavor", "create", "tiny", "--vcpus", "1", "--memory-mib", "64", "--disk-gib", "0"])?;
    for n in 1..=VMS {
        create_vm(&cluster, &cluster.nodes()?[(n - 1) % 3], &format!("demo-{n}"))?;
    }
    holm(&cluster, &["vm", "list"])?;
    first_console_line(&cluster, "demo-1", simulated)?;

    step("Killing the leader with SIGKILL");
    let leader = cluster.leader()?;
    println!("{} is the leader, with pid {}: kill -9", leader.name, leader.process.pid);
    let unavailable = kill_leader(&cluster, &leader)?;
    println!(
        "writes were unavailable for {} ms (from the kill to the first acknowledged write)",
        unavailable.as_millis()
    );

    step("Creating another VM");
    let survivor = cluster.nodes()?.into_iter().find(|node| node.name != leader.name);
    create_vm(&cluster, &survivor.context("the cluster has no other node")?, "demo-after")?;
    holm(&cluster, &["vm", "list"])?;
    first_console_line(&cluster, "demo-after", simulated)?;

    step("Restarting the killed node");
    cluster.start_missing()?;
    holm(&cluster, &["node", "list"])?;
    holm(&cluster, &["vm", "list"])?;

    if arguments.keep {
        return keep_running(cluster);
    }

    step("Cleaning up");
    cluster.down()?;
    let guests = if simulated { "simulated guests" } else { "real guests on Cloud Hypervisor" };
    println!(
        "Removed all processes, sockets and files.\n\ndemo: passed with {guests} in {:.1} s after the \
         build. Writes were unavailable for {} ms when the leader was killed.",
        start.elapsed().as_secs_f64(),
        unavailable.as_millis()
    );
    Ok(())
}

fn keep_running(cluster: DevCluster) -> anyhow::Result<()> {
    step("The cluster keeps running until you press Ctrl-C");
    let addresses: Vec<String> = cluster.nodes()?.into_iter().map(|node| node.api).collect();
    println!("Web page: http://{}/ui/", addresses.first().context("the cluster has no node")?);
    println!("export HOLM_ENDPOINTS={}", addresses.join(","));
    interrupt::wait();
    step("Cleaning up");
    cluster.down()
}

fn step(what: &str) {
    println!("\n== {what}");
}

/// Prints a command as typed, and its output.
fn holm(cluster: &DevCluster, arguments: &[&str]) -> anyhow::Result<()> {
    println!("$ holm {}", arguments.join(" "));
    print!("{}", process::capture(&mut cluster.holm(arguments)?)?);
    Ok(())
}

/// Prints which hypervisor the nodes use; returns true if it is the simulated one.
fn say_hypervisor(cluster: &DevCluster) -> anyhow::Result<bool> {
    let text = process::capture(&mut cluster.holm(&["node", "list", "-o", "json"])?)?;
    let nodes: Value =
        serde_json::from_str(&text).context("`holm node list -o json` did not print valid JSON")?;
    let nodes =
        nodes.as_array().or_else(|| nodes["items"].as_array()).context("the output has no list of nodes")?;
    let simulated = nodes.iter().find(|node| node["hypervisor"]["kind"] == "simulated");
    match simulated {
        Some(node) => {
            let reason = node["hypervisor"]["reason"].as_str().unwrap_or_default();
            println!("The hypervisor is simulated, so no guest will run: {reason}");
        }
        None => {
            let version = nodes.first().and_then(|node| node["hypervisor"]["version"].as_str());
            println!("Guests run on Cloud Hypervisor {}", version.unwrap_or("(unknown version)"));
        }
    }
    Ok(simulated.is_some())
}

fn import_guest(cluster: &DevCluster) -> anyhow::Result<()> {
    let file = cluster.scratch().join("guest.elf");
    let file = file.to_str().context("the name of the temporary directory is not valid UTF-8")?;
    holm(cluster, &["dev", "guest", file])?;
    holm(cluster, &["image", "import", file, "--name", "guest"])
}

fn create_vm(cluster: &DevCluster, through: &DevNode, name: &str) -> anyhow::Result<()> {
    let arguments = ["vm", "create", name, "--flavor", "tiny", "--image", "guest", "--timeout", "60s"];
    println!("$ holm --endpoint {} {}", through.endpoint(), arguments.join(" "));
    let start = Instant::now();
    let mut command = cluster.holm(&arguments)?;
    print!("{}", process::capture(command.env("HOLM_ENDPOINTS", through.endpoint()))?);
    let vm = vm(cluster, name)?;
    if vm["status"] != "ACTIVE" {
        bail!("{name} is {} after `holm vm create`: {vm}", vm["status"]);
    }
    println!("ACTIVE after {} ms", start.elapsed().as_millis());
    Ok(())
}

fn vm(cluster: &DevCluster, name: &str) -> anyhow::Result<Value> {
    let text = process::capture(&mut cluster.holm(&["vm", "show", name, "-o", "json"])?)?;
    serde_json::from_str(&text).context("`holm vm show -o json` did not print valid JSON")
}

fn first_console_line(cluster: &DevCluster, name: &str, simulated: bool) -> anyhow::Result<()> {
    if simulated {
        println!("({name} has no console output, because its hypervisor is simulated)");
        return Ok(());
    }
    println!("$ holm vm log {name}");
    let line = interrupt::wait_for("the guest's first console line", Duration::from_secs(30), || {
        let log = process::capture(&mut cluster.holm(&["vm", "log", name])?)?;
        Ok(log.split_once('\n').map(|(line, _)| line.trim().to_owned()).filter(|line| !line.is_empty()))
    })?;
    println!("{line}");
    Ok(())
}

fn kill_leader(cluster: &DevCluster, leader: &DevNode) -> anyhow::Result<Duration> {
    let others = cluster.nodes()?.into_iter().filter(|node| node.name != leader.name);
    let endpoints: Vec<String> = others.map(|node| node.endpoint()).collect();
    probe::unavailability("demo-probe", &endpoints, || cluster.kill(leader))
}
