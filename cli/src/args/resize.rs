//! `holm vm resize` as typed.

use clap::Args;

use super::value::{BoundedWait, disk_gib, memory_mib};

#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("size").required(true).multiple(true)
    .args(["flavor", "vcpus", "memory_mib", "disk_gib"])))]
pub struct Resize {
    /// The name or id of the VM.
    pub vm: String,
    /// The new memory, for example `512M` or `4G`. A number without a unit means MiB.
    #[arg(long = "memory", visible_alias = "memory-mib", value_name = "SIZE", value_parser = memory_mib)]
    #[arg(allow_negative_numbers = true)]
    pub memory_mib: Option<u64>,
    /// The new number of virtual CPUs.
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = super::value::whole::<u32>)]
    pub vcpus: Option<u32>,
    /// The new size of the root disk, for example `40G`. A disk can only grow.
    #[arg(long = "disk", visible_alias = "disk-gib", value_name = "SIZE", value_parser = disk_gib)]
    #[arg(allow_negative_numbers = true)]
    pub disk_gib: Option<u64>,
    /// Take the sizes from this flavor, given by name or id. The other size options override it.
    #[arg(long)]
    pub flavor: Option<String>,
    /// Reboot the VM if the running guest cannot take the change.
    #[arg(long)]
    pub restart: bool,
    #[command(flatten)]
    pub wait: BoundedWait,
}
