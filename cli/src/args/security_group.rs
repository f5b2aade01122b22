//! `holm security-group …` as typed.

use clap::{ArgGroup, Args, Subcommand, ValueEnum};

use super::delete::Delete;
use super::project::ListOfProject;

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Create a security group.
    ///
    /// VMs in the new group can open connections, but accept none until you add rules with `allow`. To put a VM into the
    /// group, run `holm vm set VM --security-group GROUP`.
    Create(Create),
    /// List the security groups of the project.
    List(ListOfProject),
    /// Show a security group with its rules and VMs.
    Show(Target),
    /// Add a rule that allows connections, together with their replies.
    ///
    /// For example, `holm security-group allow db --from tills --port 5432` lets the VMs of the group `tills` connect
    /// to that port of the VMs in `db`. The rule applies to running VMs at once.
    Allow(Allow),
    /// Remove rules. This also ends the connections that only they allowed.
    Revoke(Revoke),
    /// Change the description of a security group.
    Set(Set),
    /// Delete a security group that no VM and no other group uses.
    Delete(Delete),
}

#[derive(Debug, Args)]
pub struct Target {
    /// The name or id of the security group.
    pub group: String,
}

#[derive(Debug, Args)]
pub struct Create {
    /// The name. Use 1 to 63 letters, digits, `-`, `_` and `.`.
    pub name: String,
    /// A note about the group's purpose.
    #[arg(long, value_name = "TEXT")]
    pub description: Option<String>,
    /// Leave out the rule that allows all outgoing connections.
    #[arg(long)]
    pub no_rules: bool,
}

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("remote").required(true).args(["from", "to"])))]
pub struct Allow {
    /// The name or id of the security group.
    pub group: String,
    /// Allow incoming connections from a security group, an address, a subnet, or `any`. Can be repeated.
    #[arg(long, value_name = "SOURCE", value_delimiter = ',')]
    pub from: Vec<String>,
    /// Allow outgoing connections to a security group, an address, a subnet, or `any`. Can be repeated.
    #[arg(long, value_name = "DESTINATION", value_delimiter = ',')]
    pub to: Vec<String>,
    /// The destination port, for example `443`, `8000-8100` or `53/udp`. Can be repeated [default: all ports].
    #[arg(long = "port", value_name = "PORT", value_delimiter = ',')]
    pub ports: Vec<String>,
    /// `tcp`, `udp`, `icmp`, `vrrp`, or the name or number of another IP protocol [default: `tcp` with --port, otherwise
    /// all protocols].
    #[arg(long)]
    pub protocol: Option<String>,
    /// Limit the rule to one version of IP [default: both].
    #[arg(long, value_enum)]
    pub family: Option<Family>,
    /// A note about the rule's purpose.
    #[arg(long, value_name = "TEXT")]
    pub description: Option<String>,
    /// Remove the rule with this number in the same step. Can be repeated.
    #[arg(long = "replace", value_name = "NUMBER", value_delimiter = ',', value_parser = super::value::whole::<u32>)]
    pub remove_rules: Vec<u32>,
}

#[derive(Debug, Args)]
pub struct Revoke {
    /// The name or id of the security group.
    pub group: String,
    /// The numbers of the rules, which `holm security-group show` lists.
    #[arg(required = true, value_name = "NUMBER", value_parser = super::value::whole::<u32>)]
    pub remove_rules: Vec<u32>,
}

#[derive(Debug, Args)]
pub struct Set {
    /// The name or id of the security group.
    pub group: String,
    /// A note about the group's purpose.
    #[arg(long, value_name = "TEXT")]
    pub description: String,
}

/// A version of IP.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Family {
    Ipv4,
    Ipv6,
}

impl From<Family> for holm_api::security_group::Family {
    fn from(family: Family) -> Self {
        match family {
            Family::Ipv4 => Self::Ipv4,
            Family::Ipv6 => Self::Ipv6,
        }
    }
}
