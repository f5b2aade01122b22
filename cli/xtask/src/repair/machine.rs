//! Machines to type commands on: each has a network address, a name and a disk of its own, made of namespaces of the kernel. What
//! `systemctl` does to `holmd` is done here without systemd. A machine whose plug is pulled is gone with its disk.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, bail};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::interrupt::wait_for;
use crate::process::{self, Running};

/// Passphrase of the backups, as a person would type it.
const PASSPHRASE: &str = "correct horse battery staple";
/// How long a silent voter keeps its vote here; elsewhere it is three minutes.
const PATIENCE: &str = "10s";
/// Longest wait for a daemon to start or to stop.
const START: Duration = Duration::from_secs(30);
/// Prepares the machine `$2`, whose disk is in `$1`, and stays until it is killed. `$3` is a disk that every machine reaches.
const BOOT: &str = r#"
set -e
mkdir -p "$1/lib" "$1/run" "$1/home"
mount --bind "$1/lib" /var/lib
mount --bind "$1/run" /run
mount --bind "$3" /mnt
hostname "$2"
ip link set lo up
exec sleep infinity
"#;

/// The room with the machines: a switch, and a USB disk.
#[derive(Debug)]
pub struct Room {
    dir: PathBuf,
    programs: PathBuf,
    /// Number of machines that were ever plugged in.
    plugged: u32,
}

impl Room {
    /// Prepares the network and the USB disk, with everything in `dir`.
    ///
    /// # Errors
    /// When this process has no network of its own.
    pub fn new(dir: &Path, programs: &Path) -> anyhow::Result<Self> {
        fs::create_dir_all(dir.join("usb"))?;
        for words in [&["link", "add", "br0", "type", "bridge"][..], &["link", "set", "br0", "up"]] {
            process::capture(Command::new("ip").args(words))?;
        }
        Ok(Self { dir: dir.to_owned(), programs: programs.to_owned(), plugged: 0 })
    }

    /// Plugs in an empty machine, with the address 10.0.0.`number`.
    ///
    /// # Errors
    /// When its namespaces cannot be made.
    pub fn machine(&mut self, name: &str, number: u8) -> anyhow::Result<Machine> {
        self.plugged += 1;
        let (disk, port) = (self.dir.join(format!("disk{}", self.plugged)), format!("port{}", self.plugged));
        fs::create_dir_all(&disk)?;
        let mut boot = Command::new("unshare");
        boot.args(["--mount", "--net", "--uts", "--", "sh", "-c", BOOT, "sh"]);
        let kernel = Running::start(boot.arg(&disk).arg(name).arg(self.dir.join("usb")))?;
        let pid = kernel.0.id().to_string();
        // The last step of the preparation.
        wait_for("a host to boot", START, || {
            let command = fs::read_to_string(format!("/proc/{pid}/comm"))?;
            Ok((command.trim() == "sleep").then_some(()))
        })?;
        let machine =
            Machine { name: name.to_owned(), disk, kernel, daemon: None, programs: self.programs.clone() };
        let address = format!("10.0.0.{number}/24");
        ip(&["link", "add", &port, "type", "veth", "peer", "name", "eth0", "netns", &pid])?;
        ip(&["link", "set", &port, "master", "br0", "up"])?;
        process::capture(machine.enter().args(["ip", "addr", "add", &address, "dev", "eth0"]))?;
        process::capture(machine.enter().args(["ip", "link", "set", "eth0", "up"]))?;
        Ok(machine)
    }
}

fn ip(words: &[&str]) -> anyhow::Result<String> {
    process::capture(Command::new("ip").args(words))
}

/// A machine that is switched on. Dropping it pulls its plug.
#[derive(Debug)]
pub struct Machine {
    pub name: String,
    disk: PathBuf,
    daemon: Option<Running>,
    /// Keeps the namespaces.
    kernel: Running,
    programs: PathBuf,
}

impl Machine {
    /// A command on this machine, whose program and arguments follow.
    fn enter(&self) -> Command {
        let mut command = Command::new("nsenter");
        command.args(["--target", &self.kernel.0.id().to_string(), "--mount", "--net", "--uts", "--"]);
        let path = std::env::var("PATH").unwrap_or_default();
        command
            .env_clear()
            .env("PATH", format!("{}:{path}", self.programs.display()))
            .env("HOME", self.disk.join("home"))
            .env("HOLM_BACKUP_PASSPHRASE", PASSPHRASE)
            .env("HOLMD_HYPERVISOR", "simulated")
            .env("HOLMD_SIMULATE_DISKS", "true")
            .env("HOLMD_NETWORKS", "false")
            .env("HOLMD_REPLACE_VOTER_AFTER", PATIENCE);
        command
    }

    fn run(&self, line: &str) -> anyhow::Result<process::Ended> {
        process::run(self.enter().args(["sh", "-c", &format!("cd && {line}")]))
    }

    /// Types `holmd join -` with `options`, and pastes the token that it asks for.
    ///
    /// # Errors
    /// When the node is not admitted.
    pub fn joins(&self, options: &str, token: &str) -> anyhow::Result<()> {
        let line = format!("holmd join -{options}");
        println!("\n{}# {line}\nJoin token: {token:.40}…", self.name);
        print!("{}", self.quietly(&format!("echo {token} | {line}"))?);
        Ok(())
    }

    fn show(&self, line: &str) -> anyhow::Result<process::Ended> {
        println!("\n{}# {line}", self.name);
        let ended = self.run(line)?;
        print!("{}", ended.output);
        Ok(ended)
    }

    /// Types a command, and returns what it prints.
    ///
    /// # Errors
    /// When the command fails.
    pub fn types(&self, line: &str) -> anyhow::Result<String> {
        let ended = self.show(line)?;
        if !ended.status.success() {
            bail!("`{line}` failed on {}", self.name);
        }
        Ok(ended.output)
    }

    /// Types a command that is to be refused, and returns the refusal.
    ///
    /// # Errors
    /// When the command succeeds, or does not say `why`.
    pub fn is_refused(&self, line: &str, why: &str) -> anyhow::Result<String> {
        let ended = self.show(line)?;
        if ended.status.success() || !ended.output.contains(why) {
            bail!("expected `{line}` to be refused on {} with `{why}`", self.name);
        }
        Ok(ended.output)
    }

    /// Types a command whose exit code does not matter.
    ///
    /// # Errors
    /// When the command cannot be run.
    pub fn looks(&self, line: &str) -> anyhow::Result<()> {
        self.show(line).map(drop)
    }

    /// What a command prints that no reader needs to see.
    ///
    /// # Errors
    /// When the command fails.
    pub fn quietly(&self, line: &str) -> anyhow::Result<String> {
        let ended = self.run(line)?;
        if !ended.status.success() {
            bail!("`{line}` failed on {}: {}", self.name, ended.output.trim());
        }
        Ok(ended.output)
    }

    /// `systemctl enable --now holmd`
    ///
    /// # Errors
    /// When the daemon does not become ready.
    pub fn starts_holmd(&mut self) -> anyhow::Result<()> {
        println!("\n{}# systemctl enable --now holmd", self.name);
        let log = fs::OpenOptions::new().create(true).append(true).open(self.disk.join("log"))?;
        let mut command = self.enter();
        command.args(["holmd", "run"]).stdout(log.try_clone()?).stderr(log);
        let mut daemon = Running::start(&mut command)?;
        let socket = self.disk.join("run/holm/api.sock");
        let is_ready = wait_for("holmd to be ready", START, || {
            let ended = daemon.0.try_wait()?;
            if let Some(status) = ended {
                bail!("holmd exited ({status})");
            }
            Ok(std::os::unix::net::UnixStream::connect(&socket).is_ok().then_some(()))
        });
        is_ready.with_context(|| format!("holmd on {}: {}", self.name, self.last_words()))?;
        self.daemon = Some(daemon);
        Ok(())
    }

    /// `systemctl stop holmd`
    ///
    /// # Errors
    /// When the daemon does not run, or does not end.
    pub fn stops_holmd(&mut self) -> anyhow::Result<()> {
        println!("\n{}# systemctl stop holmd", self.name);
        let mut daemon = self.daemon.take().context("holmd is not running")?;
        kill(Pid::from_raw(i32::try_from(daemon.0.id())?), Signal::SIGTERM)?;
        wait_for("holmd to stop", START, || Ok(daemon.0.try_wait()?.map(drop)))
    }

    /// The end of the daemon's log.
    pub fn last_words(&self) -> String {
        let log = fs::read_to_string(self.disk.join("log")).unwrap_or_default();
        let lines: Vec<_> = log.lines().collect();
        lines[lines.len().saturating_sub(15)..].join("\n")
    }

    /// Pulls the plug, and throws the machine away with its disk.
    ///
    /// # Errors
    /// When its disk cannot be removed.
    pub fn destroy(self) -> anyhow::Result<()> {
        let disk = self.disk.clone();
        drop(self);
        fs::remove_dir_all(&disk).with_context(|| format!("cannot remove {}", disk.display()))
    }
}
