//! `holm scheduler …` as typed.

use clap::{Args, Subcommand, ValueEnum};

use super::value::{decimal, seconds};

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Show the scheduler policy, with all enabled and available filters and weighers.
    Show,
    /// Change the values that you specify, and keep the others.
    ///
    /// The new policy applies to later placements. It does not move any VM.
    Set(Set),
    /// Restore the default policy.
    Reset,
}

#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("change").required(true).multiple(true)))]
pub struct Set {
    /// The complete list of filters, in order and separated by commas.
    #[arg(long, value_name = "FILTERS", value_delimiter = ',', group = "change")]
    pub filters: Option<Vec<String>>,
    /// Enable a filter. Can be repeated.
    #[arg(long, value_name = "FILTER", group = "change", conflicts_with = "filters")]
    pub enable: Vec<String>,
    /// Disable a filter. Can be repeated. You cannot disable the filters that every placement must pass.
    #[arg(long, value_name = "FILTER", group = "change", conflicts_with = "filters")]
    pub disable: Vec<String>,
    /// Set the multiplier of a weigher. For example, `Ram=2` doubles its weight, `Ram=-1` reverses its preference,
    /// and `Ram=0` disables it. Can be repeated.
    #[arg(long = "weigher", value_name = "WEIGHER=MULTIPLIER", value_parser = multiplier, group = "change")]
    pub weighers: Vec<(String, f64)>,
    /// The maximum number of VMs per node, for the NumInstances filter.
    #[arg(long, value_name = "N", group = "change", value_parser = super::value::whole::<u32>)]
    pub max_instances_per_host: Option<u32>,
    /// The maximum number of I/O-intensive operations per node, for the IoOps filter.
    #[arg(long, value_name = "N", group = "change", value_parser = super::value::whole::<u32>)]
    pub max_io_ops_per_host: Option<u32>,
    /// The images that the IsolatedHosts filter allows only on isolated nodes. Give ids, names or PROJECT/NAME,
    /// separated by commas.
    #[arg(long, value_name = "IMAGES", value_delimiter = ',', group = "change")]
    pub isolated_images: Option<Vec<String>>,
    /// The isolated nodes for the IsolatedHosts filter, separated by commas.
    #[arg(long, value_name = "NODES", value_delimiter = ',', group = "change")]
    pub isolated_nodes: Option<Vec<String>>,
    /// Whether the IsolatedHosts filter refuses all other images on isolated nodes.
    #[arg(long, value_enum, group = "change")]
    pub restrict_isolated_hosts_to_isolated_images: Option<Switch>,
    /// Reserve a node for a VM that has waited this long. Use 0 to disable reservations.
    #[arg(long, value_name = "DURATION", value_parser = seconds, group = "change")]
    pub reserve_after_s: Option<u32>,
    /// How long a VM that does not fit on any node waits before it goes to ERROR.
    #[arg(long, value_name = "DURATION", value_parser = seconds, group = "change")]
    pub build_timeout: Option<u32>,
    /// How to handle a request that would leave too little capacity for failover after the loss of a node.
    #[arg(long, value_enum, group = "change")]
    pub n_plus_one: Option<NPlusOne>,
    /// Whether to evict preemptible VMs when a VM of higher priority does not fit on any node.
    #[arg(long, value_enum, group = "change")]
    pub preemption: Option<Switch>,
}

/// The N+1 check, which tests that every failover VM fits on another node after the loss of any one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum NPlusOne {
    /// Do not check requests.
    Off,
    /// Accept the request with a warning.
    Warn,
    /// Refuse the request.
    Refuse,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Switch {
    On,
    Off,
}

fn multiplier(text: &str) -> Result<(String, f64), String> {
    let (name, number) = text
        .split_once('=')
        .filter(|(name, _)| !name.is_empty())
        .ok_or_else(|| format!("`{text}` is not in the form WEIGHER=MULTIPLIER, for example `Ram=1.5`"))?;
    Ok((name.to_owned(), decimal(number)?))
}
