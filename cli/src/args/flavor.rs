//! `holm flavor …` as typed.

use clap::{Args, Subcommand};

use super::delete::Delete;
use super::value::{disk_gib, key_change, key_value, memory_mib};

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Create a flavor.
    Create(Create),
    /// List the flavors.
    List,
    /// Show a flavor.
    Show(Target),
    /// Change the extra specs of a flavor that no VM uses.
    Set(Set),
    /// List the nodes that have capacity for a VM of this flavor.
    ///
    /// The output shows how many such VMs fit on each node, and why the other nodes are refused. `holm cluster
    /// candidates` has more options.
    Candidates(Target),
    /// Delete flavors. VMs that were created from them keep their sizes.
    Delete(Delete),
}

#[derive(Debug, Args)]
pub struct Target {
    /// The name or id of the flavor.
    pub flavor: String,
}

#[derive(Debug, Args)]
pub struct Create {
    /// The name. Use 1 to 63 letters, digits, `-`, `_` and `.`.
    pub name: String,
    /// The number of virtual CPUs.
    #[arg(long, value_name = "N", default_value_t = 1, allow_negative_numbers = true)]
    #[arg(value_parser = super::value::between(1, 254_u32))]
    pub vcpus: u32,
    /// The memory, for example `512M` or `2G`. A number without a unit means MiB.
    #[arg(long = "memory", visible_alias = "memory-mib", value_name = "SIZE", value_parser = memory_mib)]
    #[arg(allow_negative_numbers = true)]
    pub memory_mib: u64,
    /// The size of the root disk, for example `20G`. A number without a unit means GiB, and 0 means no disk.
    #[arg(long = "disk", visible_alias = "disk-gib", value_name = "SIZE", value_parser = disk_gib, default_value = "0")]
    #[arg(allow_negative_numbers = true)]
    pub disk_gib: u64,
    /// An extra spec as in OpenStack Nova, for example `hw:cpu_policy=dedicated`. Can be repeated.
    #[arg(long = "extra-spec", visible_alias = "property", value_name = "KEY=VALUE", value_parser = key_value)]
    pub extra_specs: Vec<(String, String)>,
}

#[derive(Debug, Args)]
pub struct Set {
    /// The name or id of the flavor.
    pub flavor: String,
    /// `KEY=VALUE` sets an extra spec, and `KEY-` removes it. Can be repeated.
    #[arg(long = "extra-spec", visible_alias = "property", value_name = "CHANGE", value_parser = key_change, required = true)]
    pub extra_specs: Vec<(String, Option<String>)>,
}
