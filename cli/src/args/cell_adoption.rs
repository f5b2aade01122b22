//! The arguments of `holm cell stick` and `holm cell adopt`.

use std::path::PathBuf;

use clap::{ArgGroup, Args};

use super::value;

#[derive(Debug, Args)]
pub struct Stick {
    /// The installer image, such as holm-0.7.0.img.
    pub image: PathBuf,
    /// The new file, which you then write to a USB stick.
    #[arg(long, value_name = "FILE")]
    pub out: PathBuf,
    /// The proxy of the sites, such as http://proxy:3128.
    #[arg(long, value_name = "URL")]
    pub proxy: Option<String>,
    /// A file with a public key that may log in as root over SSH. Can be repeated.
    #[arg(long, value_name = "FILE")]
    pub ssh_key: Vec<PathBuf>,
}

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("purpose").required(true).args(["name", "add_to", "replaces"])))]
pub struct Adopt {
    /// The code on the label or the screen of the machine.
    pub code: String,
    /// Make it a new cell with this name.
    #[arg(long)]
    pub name: Option<String>,
    /// A label of the new cell. Can be repeated.
    #[arg(long = "label", value_name = "KEY=VALUE", value_parser = value::key_value)]
    pub labels: Vec<(String, String)>,
    /// Make it a further node of this cell. It must be on that cell's LAN.
    #[arg(long, value_name = "CELL")]
    pub add_to: Option<String>,
    /// With --add-to, the node votes but runs no VMs.
    #[arg(long)]
    pub witness: bool,
    /// Restore this cell on it from a backup repository. For an S3 store, set the AWS_ variables.
    #[arg(long = "replace", value_name = "CELL")]
    pub replaces: Option<String>,
    /// Confirm that all machines of the cell are off and will stay off. All changes since the backups are lost.
    #[arg(long)]
    pub confirm_node_off: bool,
    /// Lock out the cell's machines even if they respond. This needs --from, --new-repository, --new-passphrase-file and new credentials.
    #[arg(long)]
    pub stolen: bool,
    /// The repository to restore from [default: the one that the cell has reported].
    #[arg(long = "from", value_name = "LOCATION")]
    pub location: Option<String>,
    /// The file with the passphrase of the recovery sheet [default: HOLM_BACKUP_PASSPHRASE, or a prompt].
    #[arg(long, value_name = "FILE", conflicts_with_all = ["name", "add_to"])]
    pub passphrase_file: Option<PathBuf>,
    /// The backup of the cluster state. With --stolen, all later backups are ignored [default: the newest intact one].
    #[arg(long, value_name = "ID")]
    pub backup: Option<String>,
    /// With --stolen, an empty place in the same store for all later backups.
    #[arg(long = "new-repository", value_name = "LOCATION")]
    pub new_location: Option<String>,
    /// With --stolen, the file with another passphrase for the new repository. Keep it, because a restore needs it.
    #[arg(long = "new-passphrase-file", value_name = "FILE")]
    pub new_passphrase: Option<PathBuf>,
    /// The machine's network device for a device of the old hosts. Can be repeated.
    #[arg(long = "device", value_name = "OLD=NEW", value_parser = value::key_value)]
    pub devices: Vec<(String, String)>,
    /// Erase ALL DATA on the machine's disk with this serial number, and store VM disks on it.
    #[arg(long, value_name = "SERIAL")]
    pub erase_disk: Option<String>,
    /// The signed archive to install on the machine [default: the top's own release].
    #[arg(long = "release", value_name = "FILE")]
    pub image: Option<PathBuf>,
    /// Check the machine and the backups, and show the result.
    #[arg(long)]
    pub dry_run: bool,
    #[command(flatten)]
    pub wait: value::Wait,
}
