//! The arguments of the commands that make this host a node.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use clap::Args;
use holm_node_base::config::DEFAULT_DATA_DIR;

use super::values::{release_tag, seconds, sha256, storage_bytes};

/// Directory and addresses of this node.
#[derive(Debug, Args)]
pub struct Node {
    /// Directory for the cluster state, images and VM disks.
    #[arg(long, env = "HOLMD_DATA_DIR", default_value = DEFAULT_DATA_DIR, value_name = "DIR")]
    pub data_dir: PathBuf,
    /// Name of this node, which must be unique in the cluster [default: the host name].
    #[arg(long, value_name = "NAME")]
    pub name: Option<String>,
    /// IP address at which other nodes and clients reach this host. Short for `--peer-listen IP:7461 --api-listen
    /// IP:7460`.
    #[arg(long, value_name = "IP", conflicts_with_all = ["peer_listen", "api_listen"])]
    pub address: Option<IpAddr>,
    /// Address on which to listen for other nodes.
    #[arg(long, default_value = "127.0.0.1:7461", value_name = "IP:PORT")]
    pub peer_listen: SocketAddr,
    /// Address that other nodes connect to, for example behind NAT [default: the value of --peer-listen].
    #[arg(long, value_name = "HOST:PORT")]
    pub peer_advertise: Option<String>,
    /// Address on which to serve the REST API.
    #[arg(long, default_value = "127.0.0.1:7460", value_name = "IP:PORT")]
    pub api_listen: SocketAddr,
    /// Address of the REST API for clients and other nodes [default: the value of --api-listen].
    #[arg(long, value_name = "HOST:PORT")]
    pub api_advertise: Option<String>,
    /// Directory for sockets. Use a short path on tmpfs, and a separate one for each node on a host.
    #[arg(long, env = "HOLMD_RUN_DIR", default_value = "/run/holm", value_name = "DIR")]
    pub run_dir: PathBuf,
    /// Allow an open cluster. Traffic is not encrypted, and anyone who reaches a node controls the cluster, including
    /// every account of this host. Without this option, `holmd init` creates a closed cluster.
    #[arg(long, env = "HOLMD_INSECURE")]
    pub insecure: bool,
    /// First download and install Cloud Hypervisor, its firmware and the ROM for screens if they are missing, as `holmd install-hypervisor` does.
    #[arg(long)]
    pub install_hypervisor: bool,
    #[command(flatten)]
    pub release: HypervisorRelease,
    #[command(flatten)]
    pub storage: VmStorage,
    /// Set up huge pages, time synchronisation and, with --start, the watchdog. Allow reboots, shutdowns and
    /// updates through Holm. Prints the steps that remain for you.
    #[arg(long)]
    pub prepare_host: bool,
    /// A setting for holmd.toml, such as reboot.enabled=true. Can be repeated.
    #[arg(long = "set", value_name = "SECTION.KEY=VALUE")]
    pub settings: Vec<String>,
    /// Also enable and start the systemd units. Omit this option if you want to edit holmd.toml before the first start.
    #[arg(long)]
    pub start: bool,
}

impl Node {
    /// Sets both listen addresses from `--address`.
    pub fn expand_address(&mut self) {
        if let Some(address) = self.address {
            self.peer_listen.set_ip(address);
            self.api_listen.set_ip(address);
        }
    }
}

/// The files to install as the hypervisor and its firmware.
#[derive(Debug, Default, Args)]
pub struct HypervisorRelease {
    /// Release of Cloud Hypervisor to install, such as v55.0 [default: that of the cluster for `join`, otherwise the tested one].
    #[arg(long, env = "HOLMD_HYPERVISOR_RELEASE", value_name = "TAG", value_parser = release_tag)]
    pub hypervisor_release: Option<String>,
    /// SHA-256 that Cloud Hypervisor must have, instead of the checksums that Holm or the cluster has.
    #[arg(long, env = "HOLMD_HYPERVISOR_SHA256", value_name = "HEX", value_parser = sha256)]
    pub hypervisor_sha256: Option<String>,
    /// SHA-256 that the firmware must have, instead of that of the tested release.
    #[arg(long, env = "HOLMD_FIRMWARE_SHA256", value_name = "HEX", value_parser = sha256)]
    pub firmware_sha256: Option<String>,
}

impl HypervisorRelease {
    /// An option that is on the command line. The variables can be set for all commands of a host.
    pub fn typed(&self) -> Option<&'static str> {
        let options = [
            ("--hypervisor-release", "HOLMD_HYPERVISOR_RELEASE", &self.hypervisor_release),
            ("--hypervisor-sha256", "HOLMD_HYPERVISOR_SHA256", &self.hypervisor_sha256),
            ("--firmware-sha256", "HOLMD_FIRMWARE_SHA256", &self.firmware_sha256),
        ];
        let mut typed = options
            .into_iter()
            .filter(|(_, variable, value)| value.is_some() && std::env::var(variable).ok() != **value);
        typed.next().map(|(option, ..)| option)
    }
}

/// A new XFS file system for VM disks and images.
#[derive(Debug, Args)]
pub struct VmStorage {
    /// Format this empty disk or partition with XFS, and store VM disks and images on it. A device that contains any data is refused.
    #[arg(long, value_name = "DEVICE", conflicts_with = "storage_file")]
    pub storage_device: Option<PathBuf>,
    /// With --storage-device, check only the first and last 64 MiB for data. Use this for a large disk that you know to be new.
    #[arg(long, requires = "storage_device")]
    pub storage_quick_check: bool,
    /// Store VM disks and images on XFS in a preallocated file of this size, such as 200G. A number without a unit means GiB.
    #[arg(long, value_name = "SIZE", value_parser = storage_bytes, allow_hyphen_values = true)]
    pub storage_file: Option<u64>,
    /// Erase the disk with this serial number, and use it as --storage-device. An adoption passes this option.
    #[arg(long, hide = true, value_name = "SERIAL", conflicts_with_all = ["storage_device", "storage_file"])]
    pub erase_disk: Option<String>,
}

/// `holmd install-lvm-filter`
#[derive(Debug, Args)]
pub struct InstallLvmFilter {
    /// Data directory of this node.
    #[arg(long, env = "HOLMD_DATA_DIR", default_value = DEFAULT_DATA_DIR, value_name = "DIR")]
    pub data_dir: PathBuf,
    /// Also hide this block device, which is for a shared volume. Can be repeated.
    #[arg(long = "device", value_name = "PATH")]
    pub devices: Vec<String>,
}

/// `holmd init`
#[derive(Debug, Args)]
pub struct Init {
    /// Name of the cluster.
    #[arg(long, default_value = "holm", value_name = "NAME")]
    pub cluster: String,
    /// Restore the cluster from a file that `holm cluster backup` wrote, or that you downloaded through REST. Prompts
    /// for the passphrase of an encrypted file unless HOLM_BACKUP_PASSPHRASE is set.
    #[arg(long, value_name = "FILE", conflicts_with = "cluster")]
    pub restore: Option<PathBuf>,
    /// File that contains the passphrase of the backup.
    #[arg(long, value_name = "FILE", requires = "restore")]
    pub passphrase_file: Option<PathBuf>,
    #[command(flatten)]
    pub node: Node,
}

/// `holmd join`
#[derive(Debug, Args)]
pub struct Join {
    /// The join token from `holm node token create`. Use `-` to read it from standard input.
    #[arg(value_name = "TOKEN", conflicts_with = "seed")]
    pub token: Option<String>,
    /// Peer address of any node of an open cluster, which needs no token. Can be repeated.
    #[arg(long, required_unless_present = "token", value_name = "HOST:PORT")]
    pub seed: Vec<String>,
    /// Join as a witness, which votes but runs no VMs and needs no hypervisor. Use a witness as the third node of a
    /// cluster with two hosts.
    #[arg(long, conflicts_with_all = ["install_hypervisor", "storage_device", "storage_file"])]
    pub witness: bool,
    /// Replace this permanently lost node of an open cluster, and use its name. `holm node replace` prints the complete
    /// command.
    #[arg(long, value_name = "OLD", conflicts_with = "token")]
    pub replace: Option<String>,
    /// With --replace, confirm that the old host is off and will stay off. Its VMs and their local disks are lost.
    #[arg(long, requires = "replace")]
    pub confirm_node_off: bool,
    /// Trust only these release keys from now on. An adoption passes this option.
    #[arg(long, hide = true, value_name = "KEY")]
    pub release_key: Vec<String>,
    /// Time limit for joining, for example `30s` or `2m`. A number without a unit means seconds.
    #[arg(long, default_value = "30s", value_name = "DURATION", value_parser = seconds)]
    pub timeout: u32,
    #[command(flatten)]
    pub node: Node,
}

/// `holmd install-hypervisor`
#[derive(Debug, Args)]
pub struct InstallHypervisor {
    /// Copy `cloud-hypervisor-static` and `CLOUDHV.fd` from this directory instead of downloading them.
    ///
    /// The option ROM for screens comes from `screen.rom`, an `ovmf` package or `OVMF_CODE_4M.fd` there. With --only-screen-rom,
    /// you can also name the file, and an installed ROM is replaced.
    #[arg(long, value_name = "DIR")]
    pub from: Option<PathBuf>,
    /// Install only the option ROM for screens, and fail if that is not possible.
    #[arg(long)]
    pub only_screen_rom: bool,
    /// Put Cloud Hypervisor and its firmware into this directory, unless the host has them. This needs no root.
    #[arg(long, hide = true, value_name = "DIR", conflicts_with = "only_screen_rom")]
    pub into: Option<PathBuf>,
    /// With --into, also fetch the files that the host has. The build of a release needs this.
    #[arg(long, hide = true, requires = "into")]
    pub with_all: bool,
    #[command(flatten)]
    pub release: HypervisorRelease,
}
