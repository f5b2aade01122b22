//! `cargo xtask repair`: a cluster from its first machine to the loss of all of them, told by the commands that a person types.
//! Machines are namespaces, VMs are simulated, the rest is real. Everything is gone at the end, even after a failure or Ctrl-C.

mod machine;
mod records;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::Context;
use machine::{Machine, Room};
use serde_json::Value;

use crate::interrupt::wait_for;
use crate::process;
use crate::workspace::{self, Profile, Programs};

/// Longest wait for the cluster to do by itself what it does.
const PATIENCE: Duration = Duration::from_secs(60);

#[derive(Clone, Debug, clap::Args)]
pub struct Arguments {
    /// Use `holm` and `holmd` from this directory instead of building them.
    #[arg(long, value_name = "DIR")]
    programs: Option<PathBuf>,
    /// The directory for the disks of the hosts. Implies that this process already has its own namespaces.
    #[arg(long, hide = true, requires = "programs")]
    disks: Option<PathBuf>,
}

/// Runs the repair scenarios.
///
/// # Errors
/// When a command does not do what it should.
pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    if let (Some(disks), Some(programs)) = (&arguments.disks, &arguments.programs) {
        return tell(&mut Room::new(disks, programs)?);
    }
    let programs = match &arguments.programs {
        Some(folder) => Programs::in_folder(folder)?,
        None => workspace::build(Profile::Dev)?,
    };
    let disks = tempfile::Builder::new().prefix("holm-").tempdir()?;
    let mut apart = Command::new("unshare");
    if !nix::unistd::geteuid().is_root() {
        apart.args(["--user", "--map-root-user"]);
    }
    // All processes end with the first one in there.
    apart.args(["--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc", "--"]);
    apart.arg(std::env::current_exe()?).arg("repair");
    apart.arg("--programs").arg(programs.holmd.parent().unwrap_or(Path::new("/")));
    apart.arg("--disks").arg(disks.path());
    process::show(&mut apart)
}

fn step(what: &str) {
    println!("\n== {what}");
}

fn tell(room: &mut Room) -> anyhow::Result<()> {
    let start = Instant::now();
    println!(
        "Each host has holmd and holm installed. VMs and `systemctl` are simulated. Unresponsive voters \
         are replaced after ten seconds instead of the default three minutes."
    );
    let mut site = found(room)?;
    lose_two_voters(room, &mut site)?;
    remove_and_reset(&mut site)?;

    step("Backing up to a USB disk, with the passphrase from HOLM_BACKUP_PASSPHRASE");
    let before = records::read(&site[0])?;
    site[0].types("holm cluster backup /mnt/plant.holm")?;
    site[0].types("holm cluster backup verify /mnt/plant.holm")?;
    step("Destroying all hosts");
    site.into_iter().try_for_each(Machine::destroy)?;
    restore(room, &before)?;
    println!("\nrepair: passed in {:.0} s", start.elapsed().as_secs_f64());
    Ok(())
}

/// Seven machines, with VMs.
fn found(room: &mut Room) -> anyhow::Result<Vec<Machine>> {
    step("Creating a cluster of seven nodes");
    let mut first = room.machine("node1", 1)?;
    first.types("holmd init --cluster plant --peer-listen 10.0.0.1:7461 --api-listen 10.0.0.1:7460")?;
    first.starts_holmd()?;
    let token = printed(&first.types("holm node token create --uses 6")?)?;
    let mut site = vec![first];
    for number in 2..=7 {
        let mut machine = room.machine(&format!("node{number}"), number)?;
        machine.joins("", &token)?;
        machine.starts_holmd()?;
        site.push(machine);
    }
    until_voters(&site[0], &["node1", "node2", "node3", "node4", "node5"])?;
    site[0].types("holm node list")?;
    step("Creating VMs and other resources");
    for line in [
        "holm dev guest /mnt/guest.elf",
        "holm image import /mnt/guest.elf --name guest",
        "holm flavor create tiny --vcpus 1 --memory 64M --disk 0",
        "holm project create shop",
        "holm group create apart --policy anti-affinity",
        "holm volume create archive --path /dev/disk/by-id/archive --read-only",
        "holm access token create anna --role administrator > /mnt/anna",
        "holm vm create web --flavor tiny --image guest --node node1",
        "holm vm create db --flavor tiny --image guest --node node2",
        "holm vm create till --project shop --flavor tiny --image guest --node node4",
        "holm vm list --all-projects",
        "holm check",
    ] {
        site[0].types(line)?;
    }
    Ok(site)
}

/// Two voters die for good: others vote in their place by themselves, and new machines get their names.
fn lose_two_voters(room: &mut Room, site: &mut Vec<Machine>) -> anyhow::Result<()> {
    step("Destroying node2 and node3");
    site.drain(1..=2).try_for_each(Machine::destroy)?;
    until_voters(&site[0], &["node1", "node4", "node5", "node6", "node7"])?;
    site[0].types("holm node list")?;
    site[0].looks("holm check")?;
    step("Replacing them with new hosts");
    site[0].is_refused("holm node replace node2", "db")?;
    for number in 2..=3 {
        let said = site[0].types(&format!("holm node replace node{number} --confirm-node-off"))?;
        let mut new = room.machine(&format!("node{number}"), number)?;
        let [command, token] = [0, 1].map(|line| said.lines().nth(line).unwrap_or_default());
        let options = command
            .strip_prefix("holmd join -")
            .context("the output has no join command for the new host")?;
        new.joins(options, token)?;
        new.starts_holmd()?;
        site.insert(usize::from(number) - 1, new);
    }
    site[0].types("holm node list")?;
    site[0].types("holm vm list")?;
    Ok(())
}

/// A node is removed, learns of it, and joins anew.
fn remove_and_reset(site: &mut [Machine]) -> anyhow::Result<()> {
    step("Removing node5");
    site[0].types("holm node drain node5")?;
    site[0].types("holm node remove node5")?;
    let token = printed(&site[0].types("holm node token create")?)?;
    let node = &mut site[4];
    step("Joining node5 again");
    wait_for("node5 to detect its removal", PATIENCE, || {
        Ok(node
            .quietly("holm node list")
            .err()
            .filter(|error| error.to_string().contains("removed"))
            .map(drop))
    })?;
    node.is_refused("holm node list", "holmd reset")?;
    node.stops_holmd()?;
    node.is_refused("holmd reset", "--confirm node5")?;
    node.types("holmd reset --confirm node5")?;
    node.joins("", &token)?;
    node.starts_holmd()?;
    site[0].types("holm node list")?;
    Ok(())
}

/// The cluster on new hardware, from its backup alone.
fn restore(room: &mut Room, before: &records::Records) -> anyhow::Result<()> {
    step("Restoring the backup on two new hosts with different names and addresses");
    let mut first = room.machine("new1", 11)?;
    first.types(
        "holmd init --restore /mnt/plant.holm --peer-listen 10.0.0.11:7461 --api-listen 10.0.0.11:7460",
    )?;
    first.starts_holmd()?;
    let token = printed(&first.types("holm node token create")?)?;
    let mut second = room.machine("new2", 12)?;
    second.joins("", &token)?;
    second.starts_holmd()?;
    step("Checking that all records and their ids are unchanged");
    records::compare(before, &records::read(&first)?)?;
    first.types("HOLM_TOKEN=$(cat /mnt/anna) holm --endpoint https://10.0.0.11:7460 whoami")?;
    step("Importing the image again, removing the old nodes and rebuilding their VMs");
    wait_for("the old nodes to be DOWN", PATIENCE, || {
        let nodes: Vec<Value> = serde_json::from_str(&first.quietly("holm node list -o json")?)?;
        Ok((nodes.iter().filter(|node| node["up"] == true).count() == 2).then_some(()))
    })?;
    first.types("holm image import /mnt/guest.elf --name guest")?;
    for name in ["node1", "node2", "node3", "node4", "node5", "node6", "node7"] {
        first.types(&format!("holm node remove {name} --confirm-node-off"))?;
    }
    step("Starting a VM that has no disk. A VM with a disk needs `holm backup restore --all` first");
    first.types("holm vm start web")?;
    first.types("holm node list")?;
    first.types("holm vm list")?;
    first.looks("holm check")?;
    Ok(())
}

/// The token that a command printed.
fn printed(output: &str) -> anyhow::Result<String> {
    output.lines().next().map(str::to_owned).context("the command printed no output")
}

/// Waits until these nodes vote, and no others.
fn until_voters(machine: &Machine, wanted: &[&str]) -> anyhow::Result<()> {
    wait_for(&format!("{} to become voters", wanted.join(", ")), PATIENCE, || {
        let Ok(text) = machine.quietly("holm node list -o json") else { return Ok(None) };
        let nodes: Value = serde_json::from_str(&text)?;
        let nodes = nodes
            .as_array()
            .or_else(|| nodes["items"].as_array())
            .context("the output has no list of nodes")?;
        let votes = |node: &&Value| node["role"] == "leader" || node["role"] == "voter";
        let voters: Vec<_> = nodes.iter().filter(votes).filter_map(|node| node["name"].as_str()).collect();
        Ok((voters == wanted).then_some(()))
    })
}
