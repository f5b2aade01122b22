//! `holm cluster candidates` as typed. Values are sent unchanged: the cluster interprets them.

use clap::Args;

#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("of").required(true)))]
pub struct Candidates {
    /// Check for a VM of this flavor, given by name or id.
    #[arg(long, group = "of")]
    pub flavor: Option<String>,
    /// Check for a VM with these resources, for example `VCPU:2,MEMORY_MB:1024,CUSTOM_GPU:1`. The memory that the VMM
    /// needs is added.
    #[arg(long, value_name = "CLASS:N,…", group = "of")]
    pub resources: Option<String>,
    /// Require traits. `A,!B` selects nodes that have A but not B, and `in:A,B` selects nodes that have either. If
    /// you repeat the option, a node must meet every condition.
    #[arg(long, value_name = "TRAITS")]
    pub required: Vec<String>,
    /// Require an aggregate or a zone. `A` selects its nodes, `in:A,B` selects the nodes of either, and `!A` or
    /// `!in:A,B` excludes them. If you repeat the option, a node must meet every condition.
    #[arg(long, value_name = "AGGREGATE")]
    pub member_of: Vec<String>,
    /// The maximum number of candidates to list, and of refusals to explain [default: 100].
    #[arg(long, value_name = "N", value_parser = super::value::between(1, 1000_u32))]
    pub limit: Option<u32>,
}
