//! `holm image …` as typed.

use clap::{Args, Subcommand, ValueEnum};

use super::delete::Delete;
use super::project::ListOfProject;

use super::value::{key_change, key_value};

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Import a disk image, a kernel or an initramfs from a file, standard input, a URL or the catalogue.
    ///
    /// Holm recognises the common disk formats, also inside compressed files and archives. An OVA with several
    /// disks becomes one image per disk.
    Import(Import),
    /// Create an image from the root disk of a VM or of one of its snapshots.
    ///
    /// The image contains the guest's secrets, and none of the VM's volumes. It belongs to the VM's project.
    Create(super::vm_copy::CreateImage),
    /// List the distributions' images that you can import by name, such as `debian:13`.
    Catalog(Mirror),
    /// List the images that the project can use, including the shared ones.
    List(List),
    /// Show an image.
    Show(Target),
    /// Rename an image, or change its properties. Existing VMs keep the properties that they were created with.
    Set(Set),
    /// Create an image whose file comes later.
    ///
    /// This reserves the name and the id. `holm image import FILE --name NAME` adds the file.
    Queue(Queue),
    /// Have cells fetch an image before they need it.
    ///
    /// Each cell keeps to the limits of its link. A cell that is away fetches the image when it returns.
    Push(super::rollout::Push),
    /// Delete an image that no VM uses.
    Delete(Delete),
}

#[derive(Debug, Args)]
pub struct Target {
    /// The name or id of the image.
    pub image: String,
}

#[derive(Clone, Debug, Default, Args)]
pub struct Import {
    /// Whether the image is for a CD drive, so that it need not boot.
    #[arg(skip)]
    pub is_cd: bool,
    /// A file, an `http://` or `https://` URL, `-` for standard input, or a name from `holm image catalog`.
    pub source: String,
    /// The name of the image. Use 1 to 63 letters, digits, `-`, `_` and `.` [default: the file name without its
    /// extension].
    #[arg(long)]
    pub name: Option<String>,
    /// The expected SHA-256 of the file. The import fails if the file does not match.
    #[arg(long, value_name = "HEX")]
    pub sha256: Option<String>,
    /// Verify the file against the checksums in this file or URL, for example SHA256SUMS or SHA512SUMS.
    #[arg(long, value_name = "FILE", conflicts_with = "sha256")]
    pub checksum_file: Option<String>,
    /// Import the file even if it does not match its OVA manifest, or is shorter than its partition table or file
    /// system. Use this for a file that you edited or truncated on purpose.
    #[arg(long)]
    pub allow_damaged: bool,
    /// Whether the file is a kernel or a disk [default: detected from its first bytes].
    #[arg(long, value_enum)]
    pub kind: Option<Kind>,
    /// A property of the image. For example, `hw_architecture=x86_64` restricts the choice of nodes,
    /// `os_admin_user=NAME` sets the user for `holm vm ssh`, and `os_type=windows` marks a Windows image. Can be repeated.
    #[arg(long = "property", value_name = "KEY=VALUE", value_parser = key_value)]
    pub properties: Vec<(String, String)>,
    #[command(flatten)]
    pub mirror: Mirror,
}

/// The places that replace the official addresses of the catalogue.
#[derive(Clone, Debug, Default, Args)]
pub struct Mirror {
    /// Download images of the catalogue from this URL or directory, which has one subdirectory per distribution. Use
    /// DISTRIBUTION=URL for a mirror of one distribution. Can be repeated.
    #[arg(
        long = "mirror",
        value_name = "URL",
        env = "HOLM_IMAGE_MIRROR",
        hide_env_values = true,
        value_delimiter = ','
    )]
    pub places: Vec<String>,
}

/// How the VMM uses an image.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Kind {
    /// An ELF file with a PVH note, or a bzImage.
    Kernel,
    /// A disk in any supported format.
    #[value(name = "raw-disk", alias = "raw")]
    RawDisk,
    /// A qcow2 disk without a backing file.
    #[value(name = "qcow2-disk", alias = "qcow2")]
    Qcow2Disk,
}

#[derive(Debug, Args)]
pub struct List {
    #[command(flatten)]
    pub projects: ListOfProject,
    /// List the images that have no file yet instead.
    #[arg(long)]
    pub queued: bool,
}

#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("change").required(true).multiple(true)))]
pub struct Set {
    /// The name or id of the image.
    pub image: String,
    /// The new name.
    #[arg(long, group = "change")]
    pub name: Option<String>,
    /// `KEY=VALUE` sets a property, and `KEY-` removes it. Can be repeated.
    #[arg(long = "property", value_name = "CHANGE", value_parser = key_change, group = "change")]
    pub properties: Vec<(String, Option<String>)>,
}

#[derive(Debug, Args)]
pub struct Queue {
    /// The name. Use 1 to 63 letters, digits, `-`, `_` and `.`.
    pub name: String,
    /// A property of the image, as for `holm image import`. Can be repeated.
    #[arg(long = "property", value_name = "KEY=VALUE", value_parser = key_value)]
    pub properties: Vec<(String, String)>,
}
