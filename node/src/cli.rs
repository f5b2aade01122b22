//! The command line of `holmd`, for operators and service managers.

use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;
use std::path::PathBuf;

use clap::{Args, Parser, Subcommand, ValueEnum};

use crate::config::HypervisorChoice;

/// The Holm daemon: the same on every node.
#[derive(Debug, Parser)]
#[command(name = "holmd", version, propagate_version = true)]
pub struct Cli {
    #[command(subcommand)]
    pub command: Command,
}

/// The commands of `holmd`.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Make this host the first node of a new cluster.
    Init(Init),
    /// Make this host a further node of a cluster that runs.
    Join(Join),
    /// Run the daemon.
    Run(Run),
    /// Go on after most voters were lost for good. Without options it changes nothing: it shows what each node has, what
    /// would be lost, and what to type.
    Recover(Recover),
    /// Give this node other addresses, and tell it where other members are now. Its VMs run on.
    SetAddress(SetAddress),
    /// Take the node out of this host, so that it can join a cluster anew.
    ///
    /// For a node that was removed from its cluster, or whose data is damaged. Without --confirm it changes nothing, and says what
    /// it would delete.
    Reset(Reset),
    /// Power off every guest of this host, for its shutdown; the daemon need not run.
    StopGuests(StopGuests),
    /// Let guests start again that `stop-guests` holds off; a boot does the same.
    AllowGuests(AllowGuests),
    /// Feed the host's hardware watchdog for as long as no VM outlives its lease; see holm-watchdog.service.
    Watchdog(Watchdog),
    /// The process that parents one VM; started by the daemon.
    #[command(hide = true, disable_help_flag = true)]
    Shim(Shim),
    /// Write the built-in test guest, a kernel image of a few hundred bytes, to a file.
    TestGuest(TestGuest),
    /// Write the manual pages of this program into a folder.
    #[command(hide = true)]
    Manual { folder: PathBuf },
}

/// A watchdog is fed every second, so a shorter time-out would reset a host that is well.
const WATCHDOG_SECONDS: RangeInclusive<u32> = 2..=600;

/// A duration in whole seconds, rounded up.
fn seconds(text: &str) -> Result<u32, String> {
    let duration = holm_api::quantity::duration(text).map_err(|error| error.to_string())?;
    u32::try_from(duration.as_millis().div_ceil(1000)).map_err(|_| format!("`{text}` is too long"))
}

/// The time-out of a watchdog. Devices count whole seconds: the host is reset rather sooner than later.
fn watchdog_seconds(text: &str) -> Result<u32, String> {
    let duration = holm_api::quantity::duration(text).map_err(|error| error.to_string())?;
    let seconds = u32::try_from(duration.as_secs()).ok().filter(|seconds| WATCHDOG_SECONDS.contains(seconds));
    seconds.ok_or_else(|| format!("a watchdog cannot wait `{text}`; write a time from `2s` to `10m`"))
}

/// Directory and addresses of this node.
#[derive(Debug, Args)]
pub struct Node {
    /// Directory of the log, snapshots, images and VMs.
    #[arg(long, env = "HOLMD_DATA_DIR", default_value = "/var/lib/holm", value_name = "DIR")]
    pub data_dir: PathBuf,
    /// Name of this node, unique in the cluster [default: the host's name].
    #[arg(long, value_name = "NAME")]
    pub name: Option<String>,
    /// IP address of this host for other nodes and for clients. Short for `--peer-listen IP:7461 --api-listen IP:7460`.
    #[arg(long, value_name = "IP", conflicts_with_all = ["peer_listen", "api_listen"])]
    pub address: Option<IpAddr>,
    /// Address of the peer service.
    #[arg(long, default_value = "127.0.0.1:7461", value_name = "IP:PORT")]
    pub peer_listen: SocketAddr,
    /// How other nodes reach the peer service [default: the listen address].
    #[arg(long, value_name = "HOST:PORT")]
    pub peer_advertise: Option<String>,
    /// Address of the REST service.
    #[arg(long, default_value = "127.0.0.1:7460", value_name = "IP:PORT")]
    pub api_listen: SocketAddr,
    /// How others reach the REST service [default: the listen address].
    #[arg(long, value_name = "HOST:PORT")]
    pub api_advertise: Option<String>,
    /// Directory for sockets: a short path, on tmpfs, one for each node.
    #[arg(long, env = "HOLMD_RUN_DIR", default_value = "/run/holm", value_name = "DIR")]
    pub run_dir: PathBuf,
    /// For an open cluster beyond loopback, on a network that you trust: nothing is encrypted, and whoever reaches a node
    /// controls the cluster.
    #[arg(long, env = "HOLMD_INSECURE")]
    pub insecure: bool,
}

impl Node {
    /// Replaces `--address` with the two listen addresses that it stands for.
    pub fn expand_address(&mut self) {
        if let Some(address) = self.address.take() {
            self.peer_listen.set_ip(address);
            self.api_listen.set_ip(address);
        }
    }
}

/// `holmd init`
#[derive(Debug, Args)]
pub struct Init {
    /// Name of the cluster.
    #[arg(long, default_value = "holm", value_name = "NAME")]
    pub cluster: String,
    /// Restore a cluster from a file of `holm cluster backup`, with this host as its first node. Asks for the passphrase, unless
    /// the variable HOLM_BACKUP_PASSPHRASE has it.
    #[arg(long, value_name = "FILE", conflicts_with = "cluster")]
    pub restore: Option<PathBuf>,
    /// File with the passphrase of the backup.
    #[arg(long, value_name = "FILE", requires = "restore")]
    pub passphrase_file: Option<PathBuf>,
    #[command(flatten)]
    pub node: Node,
}

/// `holmd join`
#[derive(Debug, Args)]
pub struct Join {
    /// What `holm node token create` printed on a member; `-` reads it from standard input.
    #[arg(value_name = "TOKEN", conflicts_with = "seed")]
    pub token: Option<String>,
    /// Peer address of any member of an open cluster, which asks for no token; may be given several times.
    #[arg(long, required_unless_present = "token", value_name = "HOST:PORT")]
    pub seed: Vec<String>,
    /// This machine only votes, and holds no VMs: for a small third box beside two machines. It needs no hypervisor.
    #[arg(long)]
    pub witness: bool,
    /// Take the place of this node of an open cluster, under its name: its machine is gone for good. `holm node replace` prints
    /// the whole command.
    #[arg(long, value_name = "OLD", conflicts_with = "token")]
    pub replace: Option<String>,
    /// With --replace: you state that the old machine is off and will stay off. Its VMs are lost with their local disks.
    #[arg(long, requires = "replace")]
    pub confirm_node_off: bool,
    /// Give up after this long: `30s`, `2m`; a bare number is seconds.
    #[arg(long, default_value = "30s", value_name = "DURATION", value_parser = seconds)]
    pub timeout: u32,
    #[command(flatten)]
    pub node: Node,
}

/// `holmd run`
#[derive(Debug, Args)]
pub struct Run {
    /// Directory that `holmd init` or `holmd join` prepared.
    #[arg(long, env = "HOLMD_DATA_DIR", default_value = "/var/lib/holm", value_name = "DIR")]
    pub data_dir: PathBuf,
    /// Overrides `run_dir` of holmd.toml.
    #[arg(long, env = "HOLMD_RUN_DIR", value_name = "DIR")]
    pub run_dir: Option<PathBuf>,
    /// Overrides `hypervisor.kind` of holmd.toml.
    #[arg(long, env = "HOLMD_HYPERVISOR")]
    pub hypervisor: Option<HypervisorChoice>,
    /// Overrides `insecure` of holmd.toml.
    #[arg(long, env = "HOLMD_INSECURE")]
    pub insecure: bool,
    /// Overrides `networks.enabled` of holmd.toml: whether to make networks for VMs on this host.
    #[arg(long, env = "HOLMD_NETWORKS", value_name = "BOOL")]
    pub networks: Option<bool>,
    /// Overrides `log.level` of holmd.toml.
    #[arg(long, env = "HOLMD_LOG", value_name = "FILTER")]
    pub log: Option<String>,
    /// The data directory was moved here from another machine, and is used nowhere else any more. Needed once.
    #[arg(long)]
    pub moved: bool,
    /// How long a voter may be silent before another node votes in its place. For tests, which cannot wait so long.
    #[arg(
        long,
        hide = true,
        env = "HOLMD_REPLACE_VOTER_AFTER",
        value_name = "DURATION",
        default_value = "3m"
    )]
    #[arg(value_parser = seconds)]
    pub replace_voter_after: u32,
}

/// `holmd recover`
#[derive(Debug, Args)]
pub struct Recover {
    /// Data directory of this node.
    #[arg(long, env = "HOLMD_DATA_DIR", default_value = "/var/lib/holm", value_name = "DIR")]
    pub data_dir: PathBuf,
    /// You state that this machine is off, and stays off until it is told to follow; once for each voter that does not answer.
    #[arg(long, value_name = "NODE")]
    pub confirm_node_off: Vec<String>,
    /// Bring this node back to a cluster that was recovered without it, with its node id and its VMs. Name a member's peer service
    /// if the cluster was restored from a backup on machines that this node does not know.
    #[arg(long, conflicts_with = "confirm_node_off", value_name = "HOST:PORT", num_args = 0..=1, default_missing_value = "")]
    pub follow: Option<String>,
}

/// `holmd set-address`
#[derive(Debug, Args)]
pub struct SetAddress {
    /// Data directory of the node.
    #[arg(long, env = "HOLMD_DATA_DIR", default_value = "/var/lib/holm", value_name = "DIR")]
    pub data_dir: PathBuf,
    /// New address of the peer service.
    #[arg(long, value_name = "IP:PORT")]
    pub peer_listen: Option<SocketAddr>,
    /// How other nodes reach the peer service [default: the listen address].
    #[arg(long, value_name = "HOST:PORT")]
    pub peer_advertise: Option<String>,
    /// New address of the REST service.
    #[arg(long, value_name = "IP:PORT")]
    pub api_listen: Option<SocketAddr>,
    /// How others reach the REST service [default: the listen address].
    #[arg(long, value_name = "HOST:PORT")]
    pub api_advertise: Option<String>,
    /// Where the peer service of another member is now, which moved too; may be given several times. One member that all others
    /// are told is enough: it brings them together.
    #[arg(long, value_name = "NAME=HOST:PORT", value_parser = member)]
    pub member: Vec<(String, String)>,
}

/// A member and its address.
fn member(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((name, address)) if !name.is_empty() && address.contains(':') => {
            Ok((name.into(), address.into()))
        }
        _ => Err(format!("`{text}` names no member and its address: write NAME=HOST:PORT")),
    }
}

/// `holmd reset`
#[derive(Debug, Args)]
pub struct Reset {
    /// Data directory of the node.
    #[arg(long, env = "HOLMD_DATA_DIR", default_value = "/var/lib/holm", value_name = "DIR")]
    pub data_dir: PathBuf,
    /// Overrides `run_dir` of holmd.toml.
    #[arg(long, env = "HOLMD_RUN_DIR", value_name = "DIR")]
    pub run_dir: Option<PathBuf>,
    /// The name of this node: you have read what is deleted.
    #[arg(long, value_name = "NAME")]
    pub confirm: Option<String>,
    /// Delete the guests' disks too; otherwise they are kept in a folder of their own.
    #[arg(long)]
    pub delete_disks: bool,
}

/// `holmd stop-guests`
#[derive(Debug, Args)]
pub struct StopGuests {
    /// Data directory of the node.
    #[arg(long, env = "HOLMD_DATA_DIR", default_value = "/var/lib/holm", value_name = "DIR")]
    pub data_dir: PathBuf,
    /// Overrides `run_dir` of holmd.toml.
    #[arg(long, env = "HOLMD_RUN_DIR", value_name = "DIR")]
    pub run_dir: Option<PathBuf>,
    /// Guests that do not answer the power button are switched off after this long: `90s`, `5m`; a bare number is
    /// seconds.
    #[arg(long, default_value = "60s", value_name = "DURATION", value_parser = seconds)]
    pub timeout: u32,
}

/// `holmd allow-guests`
#[derive(Debug, Args)]
pub struct AllowGuests {
    /// Data directory of the node.
    #[arg(long, env = "HOLMD_DATA_DIR", default_value = "/var/lib/holm", value_name = "DIR")]
    pub data_dir: PathBuf,
    /// Overrides `run_dir` of holmd.toml.
    #[arg(long, env = "HOLMD_RUN_DIR", value_name = "DIR")]
    pub run_dir: Option<PathBuf>,
}

/// `holmd watchdog`
#[derive(Debug, Args)]
pub struct Watchdog {
    /// The watchdog.
    #[arg(long, default_value = "/dev/watchdog", value_name = "FILE")]
    pub device: PathBuf,
    /// Data directory of the node.
    #[arg(long, env = "HOLMD_DATA_DIR", default_value = "/var/lib/holm", value_name = "DIR")]
    pub data_dir: PathBuf,
    /// Overrides `run_dir` of holmd.toml.
    #[arg(long, env = "HOLMD_RUN_DIR", value_name = "DIR")]
    pub run_dir: Option<PathBuf>,
    /// The host is reset this long after the last look that found all well: `4s`; a bare number is seconds. Less than the
    /// cluster's lease margin, or a VM may start elsewhere before this host is gone.
    #[arg(long, default_value = "4s", value_name = "DURATION", value_parser = watchdog_seconds)]
    pub timeout: u32,
}

/// `holmd shim`
#[derive(Debug, Args)]
pub struct Shim {
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    pub args: Vec<std::ffi::OsString>,
}

/// `holmd test-guest`
#[derive(Debug, Args)]
pub struct TestGuest {
    #[arg(long, value_enum, default_value_t = Variant::Banner)]
    pub variant: Variant,
    /// File to write.
    pub file: PathBuf,
}

/// The available test guests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Variant {
    /// Prints its banner and idles.
    Banner,
    /// Echoes what it reads; powers off on `q`. Polls, so it keeps a CPU busy.
    Echo,
    /// Powers off at once.
    Poweroff,
    /// Resets for ever.
    Reset,
    /// Prints for ever.
    Flood,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_address_sets_both_listen_addresses() {
        let listens = |words: &str| {
            let Command::Init(mut init) = Cli::try_parse_from(words.split(' ')).ok()?.command else {
                return None;
            };
            init.node.expand_address();
            Some(format!("{} {}", init.node.peer_listen, init.node.api_listen))
        };
        assert_eq!(listens("holmd init").unwrap(), "127.0.0.1:7461 127.0.0.1:7460");
        assert_eq!(listens("holmd init --address 192.0.2.1").unwrap(), "192.0.2.1:7461 192.0.2.1:7460");
        assert_eq!(listens("holmd init --address fd00::1").unwrap(), "[fd00::1]:7461 [fd00::1]:7460");
        assert_eq!(listens("holmd init --address 192.0.2.1 --api-listen 192.0.2.1:80"), None);
    }

    #[test]
    fn watchdog_timeout_is_read_as_people_write_durations() {
        for (text, seconds) in [("4", 4), ("4s", 4), ("4 seconds", 4), ("4.9s", 4), ("10m", 600)] {
            let cli = Cli::try_parse_from(["holmd", "watchdog", "--timeout", text]).expect(text);
            assert!(matches!(cli.command, Command::Watchdog(args) if args.timeout == seconds), "{text}");
        }
        for (text, why) in
            [("1s", "from `2s` to `10m`"), ("11m", "from `2s` to `10m`"), ("soon", "not a duration")]
        {
            let error =
                Cli::try_parse_from(["holmd", "watchdog", "--timeout", text]).expect_err(text).to_string();
            assert!(error.contains(why), "{error}");
        }
    }
}
