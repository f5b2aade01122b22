//! The command line as types, and nothing else. Values are parsed as far as that needs no file, no network and no
//! clock; the commands do the rest. `--help` of every command is kept as a golden file, so a change here shows in
//! review.

pub mod access;
pub mod aggregate;
pub mod backup;
pub mod candidates;
pub mod cell;
pub mod connect;
pub mod delete;
pub mod dev;
pub mod flavor;
pub mod group;
pub mod image;
pub mod keypair;
pub mod login;
pub mod network;
pub mod node;
pub mod policy;
pub mod project;
pub mod quota;
pub mod scheduler;
pub mod value;
pub mod vm;
pub mod vm_backup;
pub mod volume;

use clap::{Args, Command, CommandFactory, FromArgMatches, Parser, Subcommand, ValueEnum};

/// Runs virtual machines on a handful of nodes.
///
/// Exit codes: 0 done; 1 refused, the message says why; 2 the command line is wrong; 3 no node could be
/// reached, or the outcome is unknown.
#[derive(Debug, Parser)]
#[command(name = "holm", version, propagate_version = true, subcommand_required = true)]
pub struct Cli {
    #[command(flatten)]
    pub global: Global,
    #[command(subcommand)]
    pub noun: Noun,
}

impl Cli {
    /// Parses the arguments of this process.
    ///
    /// # Errors
    /// A mistake in the arguments, or the requested help, in clap's words.
    pub fn typed() -> Result<Self, clap::Error> {
        let mut command = with_brief_help(Self::command());
        let matches = command.try_get_matches_from_mut(std::env::args_os())?;
        Self::from_arg_matches(&matches).map_err(|error| error.format(&mut command))
    }
}

/// The command line with shorter help: commands leave the options of every command to the help of `holm` itself, and
/// explain how the durations and sizes that they take are written.
pub fn with_brief_help(mut command: Command) -> Command {
    // The commands have the options of every command only after this.
    command.build();
    command.mut_subcommands(brief)
}

fn brief(command: Command) -> Command {
    let takes = |name: &str| {
        let mut names = command.get_arguments().filter_map(|arg| arg.get_value_names()).flatten();
        names.any(|value| value.as_str() == name)
    };
    let mut notes = String::new();
    if takes("DURATION") {
        notes +=
            "A DURATION is written `30s`, `90 min`, `1h30m`, `1.5h` or `1d`; a bare number is seconds.\n";
    }
    if takes("SIZE") {
        notes += "A SIZE is written `512M`, `2G` or `1.5 GiB`; all units are binary.\n";
    }
    notes += "Options of every command (--endpoint, --project, --stale, --output): `holm --help`.";
    let hidden = |arg: clap::Arg| if arg.is_global_set() { arg.hide(true) } else { arg };
    command.mut_args(hidden).after_help(notes).mut_subcommands(brief)
}

/// Options of every command.
#[derive(Clone, Debug, Args)]
pub struct Global {
    /// The address of a node's API: `host:port`, `http://host:port`, `https://host:port` or `unix:/path`. Repeat it (or
    /// separate by commas) to fail over between nodes. Without it: the variable HOLM_ENDPOINTS, else the nodes of the
    /// login, else the local daemon's socket, else http://127.0.0.1:7460.
    // The variable is read by the command: through clap, it would show as a required option in every usage.
    #[arg(long = "endpoint", value_name = "ENDPOINT", value_delimiter = ',')]
    #[arg(global = true, help_heading = "Global options")]
    pub endpoints: Vec<String>,

    /// The name of the login to use; `holm context list` shows them. Without it: the variable HOLM_CONTEXT, else the login in
    /// the variable HOLM_TOKEN, else the current context.
    // As above.
    #[arg(long, value_name = "NAME", global = true, help_heading = "Global options")]
    pub context: Option<String>,

    /// The project in which names of VMs, server groups, images, networks and volumes are looked up. Without it: the variable
    /// HOLM_PROJECT, else `default`.
    // As above.
    #[arg(long, value_name = "NAME", global = true, help_heading = "Global options")]
    pub project: Option<String>,

    /// Show the last state that the asked node has, which may be out of date. For `list`, `show`, `explain` and `cluster
    /// status` while too few nodes are up for a certain answer.
    #[arg(long, global = true, help_heading = "Global options")]
    pub stale: bool,

    /// How to print: `table` for people, the API's records as `json` or `yaml`, or one `name` a line.
    #[arg(short, long, value_enum, default_value_t = Format::Table)]
    #[arg(global = true, help_heading = "Global options")]
    pub output: Format,
}

/// Format in which records are printed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Format {
    Table,
    Json,
    Yaml,
    Name,
}

#[derive(Debug, Subcommand)]
pub enum Noun {
    /// Virtual machines.
    #[command(subcommand)]
    Vm(vm::Verb),
    /// The hosts that run VMs.
    #[command(subcommand)]
    Node(node::Verb),
    /// Named sizes of VMs.
    #[command(subcommand)]
    Flavor(flavor::Verb),
    /// Disks and kernels that VMs boot from.
    #[command(subcommand)]
    Image(image::Verb),
    /// Networks that VMs are connected to.
    #[command(subcommand)]
    Network(network::Verb),
    /// Named public SSH keys that may log in to VMs.
    #[command(subcommand)]
    Keypair(keypair::Verb),
    /// Shared storage outside the cluster, such as a SAN, for the data of VMs.
    #[command(subcommand)]
    Volume(volume::Verb),
    /// Groups of nodes, which can be availability zones and carry metadata for the scheduler.
    #[command(subcommand)]
    Aggregate(aggregate::Verb),
    /// Server groups: VMs that are placed on the same host, or on different ones.
    #[command(subcommand)]
    Group(group::Verb),
    /// Availability zones, which are aggregates of nodes with a zone name.
    #[command(subcommand)]
    Az(AzVerb),
    /// The policy by which VMs are placed.
    #[command(subcommand)]
    Scheduler(scheduler::Verb),
    /// Limits on what a project may use.
    #[command(subcommand)]
    Quota(quota::Verb),
    /// Projects: each has its own names and quotas. An access token can be limited to one project.
    #[command(subcommand)]
    Project(project::Verb),
    /// The cluster as a whole.
    #[command(subcommand)]
    Cluster(ClusterVerb),
    /// Cells: many clusters as one. Each works by itself; one of them, the top, shows the VMs of all and hands out new ones.
    #[command(subcommand)]
    Cell(cell::Verb),
    /// Access to the cluster: tokens of people and programs, and whether the cluster requires them.
    #[command(subcommand)]
    Access(access::Verb),
    /// Logs in to a cluster with the string that `holm access token create` prints.
    ///
    /// The login is stored as a context with the name of the cluster, or the name that `--context` gives. Commands use it from
    /// then on.
    Login(login::Login),
    /// Removes the current login, or the one that `--context` names. Its token stays valid until `holm access token delete`.
    Logout,
    /// Contexts: the logins of this user, one a cluster.
    #[command(subcommand)]
    Context(login::ContextVerb),
    /// Shows your name and role in the cluster.
    Whoami,
    /// Lists the events of the cluster, oldest first.
    Events(Events),
    /// Checks the whole cluster and says how to mend what is wrong; exit code 1 if something is.
    Check,
    /// Prints a completion script for a shell; it completes names of VMs, nodes, flavors, images and the like too.
    ///
    /// For bash: `holm completion bash > /etc/bash_completion.d/holm`, again after an upgrade of this program.
    Completion { shell: clap_complete::Shell },
    /// Writes the manual pages of this program into a folder.
    #[command(hide = true)]
    Manual { folder: std::path::PathBuf },
    /// A local cluster on this machine, for trying things out and for tests.
    #[command(subcommand)]
    Dev(dev::Verb),
}

impl Noun {
    /// Whether this command only shows records, which a node can also read from its own copy of the state.
    pub fn may_be_stale(&self) -> bool {
        match self {
            Self::Vm(verb) => match verb {
                vm::Verb::List(typed) => !typed.watch,
                vm::Verb::Show(_) | vm::Verb::Explain(_) => true,
                _ => false,
            },
            Self::Node(verb) => {
                matches!(verb, node::Verb::List | node::Verb::Show(_) | node::Verb::Orphans { .. })
            }
            Self::Flavor(verb) => matches!(verb, flavor::Verb::List | flavor::Verb::Show(_)),
            Self::Image(verb) => matches!(verb, image::Verb::List(_) | image::Verb::Show(_)),
            Self::Network(verb) => matches!(verb, network::Verb::List(_) | network::Verb::Show(_)),
            Self::Keypair(verb) => matches!(verb, keypair::Verb::List(_) | keypair::Verb::Show(_)),
            Self::Volume(verb) => matches!(verb, volume::Verb::List(_) | volume::Verb::Show(_)),
            Self::Aggregate(verb) => matches!(verb, aggregate::Verb::List | aggregate::Verb::Show(_)),
            Self::Group(verb) => matches!(verb, group::Verb::List(_) | group::Verb::Show(_)),
            Self::Az(_) => true,
            Self::Scheduler(verb) => matches!(verb, scheduler::Verb::Show),
            Self::Project(verb) => matches!(verb, project::Verb::List | project::Verb::Show(_)),
            Self::Cell(verb) => matches!(verb, cell::Verb::List | cell::Verb::Show(_) | cell::Verb::Top),
            Self::Quota(verb) => matches!(verb, quota::Verb::List | quota::Verb::Show(_)),
            Self::Cluster(ClusterVerb::Status | ClusterVerb::Policy(policy::Verb::Show)) => true,
            _ => false,
        }
    }
}

#[derive(Debug, Subcommand)]
pub enum ClusterVerb {
    /// Shows the cluster: its version, members, leader and log.
    #[command(visible_alias = "show")]
    Status,
    /// Ends an upgrade: allows what the new release brought, once every node runs it. Afterwards older releases cannot be
    /// started any more. A command that uses something new does this by itself.
    Upgrade {
        /// Only if every node has run the new release for so long without a restart; until then nothing changes. For
        /// holm-upgrade.timer.
        #[arg(long, value_name = "DURATION", value_parser = value::duration)]
        settled: Option<std::time::Duration>,
    },
    /// Suspends failover during work on the network: no node is fenced, and failover VMs keep running on nodes that have
    /// lost contact. None of them is restarted elsewhere meanwhile.
    #[command(group(clap::ArgGroup::new("freeze").required(true).args(["time", "end"])))]
    Freeze {
        /// How long the freeze lasts, from now on; at most 24h.
        #[arg(long = "for", id = "time", value_name = "DURATION", value_parser = value::duration)]
        time: Option<std::time::Duration>,
        /// The reason, shown to other administrators.
        #[arg(long, conflicts_with = "end")]
        reason: Option<String>,
        /// End the freeze now. Nodes can be fenced again once the leases that were granted during it have ended.
        #[arg(long)]
        end: bool,
    },
    /// Saves the whole state of the cluster, with its keys and settings, to one encrypted file.
    ///
    /// It asks for a passphrase, unless the variable HOLM_BACKUP_PASSPHRASE has it. `holmd init --restore FILE` makes the cluster
    /// anew from the file alone, on other machines too. Images and disks of VMs are not in it.
    Backup(backup::Backup),
    /// The lease and fencing policy: how soon a silent node counts as lost.
    #[command(subcommand)]
    Policy(policy::Verb),
    /// Plans moves that spread the VMs more evenly over the nodes, and shows the gain of each. The weighers Cpu, Ram and
    /// Disk of the scheduler's policy decide what counts. Only VMs that are off or can fail over are moved.
    Rebalance {
        /// Begin the moves: each VM is stopped and started on its new node.
        #[arg(long)]
        apply: bool,
        /// The greatest number of moves.
        #[arg(long, value_name = "N", default_value_t = 10)]
        #[arg(value_parser = clap::value_parser!(u32).range(1..=100))]
        max_moves: u32,
        /// Leave out moves that gain less than this, in percentage points.
        #[arg(long, value_name = "POINTS", default_value = "1", value_parser = value::decimal)]
        min_gain: f64,
    },
    /// Says where each VM would go if nodes were lost or drained. Without nodes: whether every failover VM would find a
    /// host after the loss of any one node (N+1). Nothing is changed.
    WhatIf {
        /// A node to imagine lost; may be repeated.
        #[arg(long, value_name = "NODE")]
        lose: Vec<String>,
        /// A node to imagine drained; may be repeated.
        #[arg(long, value_name = "NODE")]
        drain: Vec<String>,
    },
    /// Lists the nodes that could take a VM now, how many VMs each, and why the others could not (Placement's
    /// allocation candidates).
    Candidates(candidates::Candidates),
}

#[derive(Debug, Subcommand)]
pub enum AzVerb {
    /// Lists the zones and their nodes.
    List,
    /// Shows a zone, its nodes and its aggregates.
    Show {
        /// Name.
        zone: String,
    },
}

#[derive(Debug, Args)]
pub struct Events {
    /// Keep printing new events until Ctrl-C.
    #[arg(short, long)]
    pub follow: bool,
    /// Only events after this revision [default: all events that the node still has].
    #[arg(long, value_name = "REVISION")]
    pub since: Option<u64>,
}

#[cfg(test)]
#[path = "args/help_tests.rs"]
mod tests;

#[cfg(test)]
#[path = "args/advice_tests.rs"]
mod advice_tests;

#[cfg(test)]
#[path = "args/manual_tests.rs"]
mod manual_tests;
