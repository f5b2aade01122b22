//! `holm image …` as typed.

use clap::{Args, Subcommand, ValueEnum};

use super::delete::Delete;
use super::project::ListOfProject;

use super::value::key_value;

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Imports an image from a file, standard input or a web address: a disk in any usual format, packed or not, or a kernel.
    Import(Import),
    /// Lists the images that the project may use: its own and the images of project `default`.
    List(ListOfProject),
    /// Shows an image.
    Show(Target),
    /// Deletes an image that no VM uses.
    Delete(Delete),
}

#[derive(Debug, Args)]
pub struct Target {
    /// Name or id.
    pub image: String,
}

#[derive(Debug, Args)]
pub struct Import {
    /// A file, `-` for standard input, or an address that begins with `http://` or `https://`.
    pub source: String,
    /// 1 to 63 letters, digits, `-`, `_` and `.` [default: the file's name without its ending].
    #[arg(long)]
    pub name: Option<String>,
    /// The SHA-256 of the file; nothing is imported if it differs.
    #[arg(long, value_name = "HEX")]
    pub sha256: Option<String>,
    /// A file or web address with published checksums, such as SHA256SUMS or SHA512SUMS, to compare with.
    #[arg(long, value_name = "FILE", conflicts_with = "sha256")]
    pub checksum_file: Option<String>,
    /// Imports a file that you edited or shortened on purpose, although it differs from its OVA manifest or is shorter than
    /// its partition table or file system.
    #[arg(long)]
    pub allow_damaged: bool,
    /// Whether the file is a kernel or a disk [default: recognised by its first bytes].
    #[arg(long, value_enum)]
    pub kind: Option<Kind>,
    /// A property: a demand on the host such as `hw_architecture=x86_64`, or `os_admin_user=NAME`, the user that `holm vm ssh`
    /// logs in as; may be repeated.
    #[arg(long = "property", value_name = "KEY=VALUE", value_parser = key_value)]
    pub properties: Vec<(String, String)>,
}

/// How the VMM uses an image.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Kind {
    /// An ELF file with a PVH note, or a bzImage.
    Kernel,
    /// A disk in any format.
    #[value(name = "raw-disk", alias = "raw")]
    RawDisk,
    /// A qcow2 disk without a backing file.
    #[value(name = "qcow2-disk", alias = "qcow2")]
    Qcow2Disk,
}
