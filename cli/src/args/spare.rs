//! The arguments of `holm node adopt`.

use std::path::PathBuf;

use clap::Args;

use super::value;

#[derive(Debug, Args)]
pub struct Adopt {
    /// The code on the label or the screen of the spare.
    pub code: String,
    /// The name or id of the node that has failed.
    #[arg(long, value_name = "OLD")]
    pub replace: String,
    /// Confirm that the old machine is off and will stay off. Its VMs without a second copy lose their disks.
    #[arg(long)]
    pub confirm_node_off: bool,
    /// The IP address or IP:PORT of a spare that a broadcast does not reach.
    #[arg(long, value_name = "IP")]
    pub address: Option<String>,
    /// The signed archive to install on the spare [default: the cluster's own release].
    #[arg(long, value_name = "FILE")]
    pub release: Option<PathBuf>,
    /// The signature of the archive [default: its name with .minisig].
    #[arg(long, value_name = "FILE", requires = "release")]
    pub signature: Option<PathBuf>,
    /// Format this empty device of the spare for VM disks [default: the layout of the old node].
    #[arg(long, value_name = "DEVICE", conflicts_with = "storage_file")]
    pub storage_device: Option<String>,
    /// Store VM disks in a file of this size instead, such as 200G.
    #[arg(long, value_name = "SIZE", value_parser = value::disk_gib)]
    pub storage_file: Option<u64>,
    /// Erase ALL DATA on the spare's disk with this serial number, and store VM disks on it.
    #[arg(long, value_name = "SERIAL", conflicts_with_all = ["storage_device", "storage_file"])]
    pub erase_disk: Option<String>,
    /// Replace the spare's release keys with those of the cluster's node, for example because they are retired.
    #[arg(long)]
    pub replace_keys: bool,
    /// A signature of the archive by a key of the spare. A spare with Holm 0.5.0 needs it to replace its keys.
    #[arg(long, value_name = "FILE", requires = "replace_keys")]
    pub spare_signature: Option<PathBuf>,
    /// Check the spare and show the result, without changing the cluster.
    #[arg(long)]
    pub dry_run: bool,
    /// Return as soon as the spare has passed its checks.
    #[arg(long, conflicts_with = "dry_run")]
    pub no_wait: bool,
}
