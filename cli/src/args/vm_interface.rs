//! `holm vm interface …` as typed.

use clap::{ArgGroup, Args, Subcommand};
use holm_api::quantity::bits_per_s;

use super::value::BoundedWait;

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Connect a VM to another network.
    ///
    /// Unless you choose others, the new interface gets the security groups of the VM's first interface that has any, and
    /// the VM's lowest bandwidth limits.
    Attach(Attach),
    /// Change the security groups, bandwidth limits or extra addresses of an interface.
    Set(Set),
    /// Disconnect a VM from a network. This frees its address and closes the ports that are published through it.
    Detach(Detach),
}

#[derive(Debug, Args)]
pub struct Target {
    /// The name or id of the VM.
    pub vm: String,
    /// The name or id of the network.
    pub network: String,
}

#[derive(Debug, Args)]
pub struct Attach {
    #[command(flatten)]
    pub target: Target,
    /// The VM's IP address on the network [default: a free address].
    #[arg(long, value_name = "ADDRESS")]
    pub ip: Option<String>,
    /// The interface's MAC address [default: a free address].
    #[arg(long, value_name = "ADDRESS")]
    pub mac: Option<String>,
    #[command(flatten)]
    pub options: Options,
    #[command(flatten)]
    pub wait: BoundedWait,
}

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("change").required(true).multiple(true).args([
    "security_groups", "no_security_groups", "ingress_bits_per_s", "egress_bits_per_s", "extra_addresses",
    "no_extra_addresses"])))]
pub struct Set {
    #[command(flatten)]
    pub target: Target,
    #[command(flatten)]
    pub options: Options,
    /// Remove all extra addresses.
    #[arg(long, conflicts_with = "extra_addresses")]
    pub no_extra_addresses: bool,
}

#[derive(Debug, Args)]
pub struct Detach {
    #[command(flatten)]
    pub target: Target,
    #[command(flatten)]
    pub wait: BoundedWait,
}

#[derive(Debug, Args)]
pub struct Options {
    #[command(flatten)]
    pub groups: SecurityGroups,
    /// Limit the traffic towards the guest, for example to `100Mbit`. `none` removes the limit.
    #[arg(long = "ingress-limit", value_name = "RATE", value_parser = bits_per_s)]
    pub ingress_bits_per_s: Option<u64>,
    /// Limit the traffic from the guest, for example to `100Mbit`. `none` removes the limit.
    #[arg(long = "egress-limit", value_name = "RATE", value_parser = bits_per_s)]
    pub egress_bits_per_s: Option<u64>,
    /// Let the guest also use this address or subnet. Add `@MAC` for a virtual MAC, as in VRRP. Can be repeated, and
    /// replaces the earlier list. Only administrators can add addresses.
    #[arg(long = "allow-address", value_name = "ADDRESS", value_delimiter = ',')]
    pub extra_addresses: Vec<String>,
}

/// The security groups of a VM or of one interface.
#[derive(Debug, Default, Args)]
pub struct SecurityGroups {
    /// Pass only the connections that this security group allows. Can be repeated, and replaces the earlier groups.
    #[arg(long = "security-group", value_name = "GROUP", value_delimiter = ',')]
    pub security_groups: Vec<String>,
    /// Leave all security groups, so that all connections pass.
    #[arg(long, conflicts_with = "security_groups")]
    pub no_security_groups: bool,
}

impl SecurityGroups {
    /// None if neither option was given.
    pub fn request(&self) -> Option<Vec<String>> {
        (self.no_security_groups || !self.security_groups.is_empty()).then(|| self.security_groups.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_are_decimal_and_never_mistake_bytes_for_bits() {
        for (text, rate) in
            [("100Mbit", 100_000_000), ("1.5 Gbit/s", 1_500_000_000), ("64kbps", 64_000), ("none", 0)]
        {
            assert_eq!(bits_per_s(text), Ok(rate));
        }
        for text in ["100M", "100", "10MB/s", "10MBps", "-1Mbit", "0.1bit", "Mbit", "1,5Mbit", ""] {
            assert!(bits_per_s(text).is_err(), "{text}");
        }
    }
}
