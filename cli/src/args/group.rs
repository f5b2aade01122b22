//! `holm group …` as typed.

use clap::{Args, Subcommand, ValueEnum};

use super::delete::Delete;
use super::project::ListOfProject;

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Create a server group.
    ///
    /// To add a VM to the group, create the VM with `holm vm create --group`.
    Create(Create),
    /// List the server groups.
    List(ListOfProject),
    /// Show a server group, its members and their nodes.
    Show(Target),
    /// Change a server group's name, or its maximum number of members per node.
    Set(Set),
    /// Delete a server group that has no members.
    Delete(Delete),
}

#[derive(Debug, Args)]
pub struct Target {
    /// The name or id of the server group.
    pub group: String,
}

#[derive(Debug, Args)]
pub struct Create {
    /// The name. Use 1 to 63 letters, digits, `-`, `_` and `.`.
    pub name: String,
    /// How the members are placed.
    #[arg(long, value_enum)]
    pub policy: Policy,
    /// The maximum number of members per node, for the anti-affinity policy [default: 1].
    #[arg(long, value_name = "N", value_parser = super::value::whole::<u32>)]
    pub max_per_host: Option<u32>,
}

#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("change").required(true).multiple(true)))]
pub struct Set {
    /// The name or id of the server group.
    pub group: String,
    /// The new name.
    #[arg(long, group = "change")]
    pub name: Option<String>,
    /// The maximum number of members per node, for the anti-affinity policy. Lowering it does not move any VM.
    #[arg(long, value_name = "N", group = "change", value_parser = super::value::whole::<u32>)]
    pub max_per_host: Option<u32>,
}

/// How the members of a server group are placed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Policy {
    /// Place all members on the same node.
    Affinity,
    /// Place the members on different nodes, or at most --max-per-host on each.
    AntiAffinity,
    /// Place the members on the same node if possible.
    SoftAffinity,
    /// Place the members on different nodes if possible.
    SoftAntiAffinity,
}
