//! The command line as types, and nothing else. Values are parsed as far as that needs no file, no network and no
//! clock; the commands do the rest. `--help` of every command is kept as a golden file, so a change here shows in
//! review.

pub mod access;
pub mod aggregate;
pub mod alert;
pub mod backup;
pub mod backups;
pub mod candidates;
pub mod cell;
pub mod cell_adoption;
pub mod cell_node;
pub mod connect;
pub mod delete;
pub mod dev;
pub mod flavor;
pub mod group;
mod guidance;
pub mod image;
pub mod invocation;
pub mod keypair;
pub mod log_server;
pub mod login;
pub mod network;
pub mod node;
pub mod openstack;
pub mod operation;
pub mod policy;
pub mod project;
pub mod quota;
pub mod rebalance;
pub mod reboot;
pub mod resize;
pub mod risk;
pub mod rollout;
pub mod scheduler;
pub mod security_group;
pub mod sessions;
pub mod shutdown;
pub mod site;
pub mod snapshot;
pub mod spare;
pub mod sso;
pub mod support;
mod topics;
pub mod trash;
pub mod ui;
pub mod upgrade;
pub mod usage;
pub mod usb;
pub mod value;
pub mod vm;
pub mod vm_backup;
pub mod vm_copies;
pub mod vm_copy;
pub mod vm_create;
pub mod vm_export;
pub mod vm_hardware;
pub mod vm_interface;
pub mod vm_metadata;
pub mod vm_migrate;
pub mod vm_screen;
pub mod vm_settings;
pub mod volume;
pub mod web_name;

use std::ffi::OsString;

use clap::{ArgMatches, Args, Command, CommandFactory, FromArgMatches, Parser, Subcommand, ValueEnum};

use self::invocation::Invocation;

/// Run virtual machines on a small cluster of nodes.
///
/// The exit code is 0 on success, 1 if the request was refused or failed, and 2 if the command line is invalid. It is
/// 3 if no node could be reached or the outcome is unknown.
#[derive(Debug, Parser)]
#[command(name = "holm", version, propagate_version = true, subcommand_required = true)]
pub struct Cli {
    #[command(flatten)]
    pub global: Global,
    #[command(subcommand)]
    pub noun: Noun,
}

impl Cli {
    /// Parses the arguments of this process, and installs them as the current [`Invocation`].
    ///
    /// # Errors
    /// A mistake in the arguments, or the requested help, in clap's words.
    pub fn typed(version: &'static str) -> Result<Self, clap::Error> {
        let line: Vec<OsString> = std::env::args_os().collect();
        let words: Vec<String> = line.iter().map(|word| word.to_string_lossy().into_owned()).collect();
        let (mut command, matches) =
            parse(version, &line).map_err(|error| guidance::with_tip(error, &words))?;
        let mut invocation = Invocation::new(&command, &matches, &words);
        if std::env::var_os("HOLM_PROJECT").is_some_and(|project| !project.is_empty()) {
            invocation = invocation.with_variable("project", "HOLM_PROJECT");
        }
        invocation.install();
        Self::from_arg_matches(&matches).map_err(|error| error.format(&mut command))
    }
}

/// Builds only the subcommands that `line` names. Building all of them takes longer than most commands do, and only help
/// and errors need it.
fn parse(version: &'static str, line: &[OsString]) -> Result<(Command, ArgMatches), clap::Error> {
    let attempt =
        |mut command: Command| command.try_get_matches_from_mut(line).map(|matches| (command, matches));
    attempt(unbuilt(version)).or_else(|_| attempt(with_brief_help(unbuilt(version))))
}

fn unbuilt(version: &'static str) -> Command {
    fn on_demand(command: Command) -> Command {
        command.mut_args(allow_negative).mut_subcommands(|below| below.defer(on_demand))
    }
    on_demand(Cli::command().version(version))
}

/// Passes a negative number, size or duration to the parser of its option. clap would take `-1G` for an unknown option.
fn allow_negative(arg: clap::Arg) -> clap::Arg {
    match arg.get_value_names().and_then(<[_]>::first).map(|name| name.as_str()) {
        Some("SIZE" | "DURATION") if arg.get_num_args().is_none() => arg.allow_hyphen_values(true),
        Some(_) if !arg.is_positional() && arg.get_action().takes_values() => {
            arg.allow_negative_numbers(true)
        }
        _ => arg,
    }
}

/// The command line with shorter help: commands leave the options of every command to the help of `holm` itself, and
/// explain how the durations and sizes that they take are written.
pub fn with_brief_help(mut command: Command) -> Command {
    // The commands have the options of every command only after this.
    command.build();
    topics::with_topics(command.mut_subcommands(brief))
}

fn brief(command: Command) -> Command {
    let takes = |name: &str| {
        let mut names = command.get_arguments().filter_map(|arg| arg.get_value_names()).flatten();
        names.any(|value| value.as_str() == name)
    };
    let mut notes = String::new();
    if takes("DURATION") {
        notes += "Write a DURATION as `30s`, `90 min`, `1h30m`, `1.5h` or `1d`. A number without a unit \
                  means seconds.\n";
    }
    if takes("SIZE") {
        notes += "Write a SIZE as `512M`, `2G` or `1.5 GiB`. All units are binary.\n";
    }
    notes += "For the global options (--endpoint, --context, --in-cell, --project, --stale, --output), run `holm --help`.";
    let hidden = |arg: clap::Arg| if arg.is_global_set() { arg.hide(true) } else { arg };
    command.mut_args(hidden).after_help(notes).mut_subcommands(brief)
}

/// Options of every command.
#[derive(Clone, Debug, Args)]
pub struct Global {
    /// The address of a node's API: `host:port`, `http://host:port`, `https://host:port` or `unix:/path`. To fail
    /// over between nodes, repeat the option or separate the addresses with commas. The default is the first of these
    /// that exists: the variable HOLM_ENDPOINTS, the nodes of your login, the local daemon's socket, and
    /// http://127.0.0.1:7460.
    // The variable is read by the command: through clap, it would show as a required option in every usage.
    #[arg(long = "endpoint", value_name = "ENDPOINT", value_delimiter = ',')]
    #[arg(global = true, help_heading = "Global options")]
    pub endpoints: Vec<String>,

    /// The stored login to use. `holm context list` shows the names. The default is the first of these that exists:
    /// the variable HOLM_CONTEXT, the login in the variable HOLM_TOKEN, and the current context.
    // As above.
    #[arg(long, value_name = "NAME", global = true, help_heading = "Global options")]
    pub context: Option<String>,

    /// Run the command in this cell, through its top and with your own rights. The default is the variable HOLM_IN_CELL.
    // As above.
    #[arg(long, value_name = "NAME", global = true, help_heading = "Global options")]
    pub in_cell: Option<String>,

    /// The project in which to look up VMs, server groups, images, networks, key pairs and volumes. The default is
    /// the variable HOLM_PROJECT, or `default` if it is not set.
    // As above.
    #[arg(long, value_name = "NAME", global = true, help_heading = "Global options")]
    pub project: Option<String>,

    /// Read the node's own copy of the cluster state, which may be out of date. Use this with `list`, `show`,
    /// `explain` and `cluster status` when the cluster has no quorum.
    #[arg(long, global = true, help_heading = "Global options")]
    pub stale: bool,

    /// The output format. `json` and `yaml` print the records of the REST API, and `name` prints one name per line.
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
    /// Create and manage virtual machines.
    #[command(subcommand)]
    Vm(vm::Verb),
    /// Manage the nodes of the cluster.
    #[command(subcommand)]
    Node(node::Verb),
    /// Manage flavors, which are named VM sizes.
    #[command(subcommand)]
    Flavor(flavor::Verb),
    /// Manage the disk images and kernels that VMs boot from.
    #[command(subcommand)]
    Image(image::Verb),
    /// Manage the networks that VMs connect to.
    #[command(subcommand)]
    Network(network::Verb),
    /// Manage security groups, which restrict the connections of VMs.
    #[command(subcommand)]
    SecurityGroup(security_group::Verb),
    /// Manage the public SSH keys for logging in to VMs.
    #[command(subcommand)]
    Keypair(keypair::Verb),
    /// Name the USB devices of the nodes, so that VMs can use them.
    #[command(subcommand)]
    Usb(usb::Verb),
    /// Manage volumes, which are additional disks on a node or on shared storage.
    #[command(subcommand)]
    Volume(volume::Verb),
    /// Take, restore and schedule snapshots of the disks of VMs.
    #[command(subcommand)]
    Snapshot(snapshot::Verb),
    /// Show the disks that the nodes store.
    #[command(subcommand)]
    Disk(volume::DiskVerb),
    /// Have the cluster back itself up, and restore VMs and files.
    #[command(subcommand)]
    Backup(backups::Verb),
    /// Print the project as a site file.
    Export(site::Export),
    /// Show how the cluster differs from a site file.
    Diff(site::Diff),
    /// Make the cluster match a site file.
    ///
    /// The whole file is checked before anything changes. The cluster then continues without this command.
    Apply(site::Apply),
    /// Show the site files that were applied, and print their schema.
    #[command(subcommand)]
    Site(site::Verb),
    /// Release a site file to many cells, in waves.
    #[command(subcommand)]
    Rollout(rollout::Verb),
    /// Show what each VM would lose with its node, its disk or the site.
    #[command(subcommand)]
    Risk(risk::Verb),
    /// Restore or delete the disks in the trash.
    #[command(subcommand)]
    Trash(trash::Verb),
    /// Adopt or delete the disks that nodes have without a record.
    #[command(subcommand)]
    Orphan(trash::OrphanVerb),
    /// Follow and cancel long operations, such as restores.
    #[command(subcommand)]
    Operation(operation::Verb),
    /// Manage aggregates, which are groups of nodes with a zone or scheduler metadata.
    #[command(subcommand)]
    Aggregate(aggregate::Verb),
    /// Manage server groups, which keep VMs on the same node or on different nodes.
    #[command(subcommand)]
    Group(group::Verb),
    /// Show availability zones, which are aggregates with a zone name.
    #[command(subcommand)]
    Az(AzVerb),
    /// Show or change the policy for placing VMs.
    #[command(subcommand)]
    Scheduler(scheduler::Verb),
    /// Limit the resources that a project can use.
    #[command(subcommand)]
    Quota(quota::Verb),
    /// Manage projects, which have their own names and quotas.
    ///
    /// An access token can be limited to one project.
    #[command(subcommand)]
    Project(project::Verb),
    /// Show, upgrade, back up and tune the whole cluster.
    #[command(subcommand)]
    Cluster(ClusterVerb),
    /// Manage several clusters from one place.
    ///
    /// A cell is a cluster that has joined another cluster, the top. The top lists the VMs of all cells and chooses a
    /// cell for each new VM. A cell keeps working when it cannot reach the top.
    #[command(subcommand)]
    Cell(cell::Verb),
    /// Manage access tokens, TLS and the audit log.
    #[command(subcommand)]
    Access(access::Verb),
    /// Let OpenStack clients, such as Ansible and Terraform, use this cluster.
    #[command(subcommand)]
    Openstack(openstack::Verb),
    /// Log in to a cluster with single sign-on, or with the login of an access token.
    ///
    /// The login is stored as a context, and later commands use it. The context has the name of the cluster, unless
    /// you choose another name with `--context`.
    Login(login::Login),
    /// Remove the current context, or the one that `--context` names.
    ///
    /// This ends a single sign-on. An access token stays valid until you delete it with `holm access token delete`.
    Logout,
    /// Manage your stored logins, one per cluster.
    #[command(subcommand)]
    Context(login::ContextVerb),
    /// Show your name and role in the cluster.
    Whoami,
    /// Open the cluster's web page in your browser.
    ///
    /// The command serves the page on 127.0.0.1 with your login, so there is no certificate warning and no sign-in. It
    /// switches to another node if one fails, and runs until you press Ctrl-C.
    Ui(ui::Ui),
    /// Get a webhook or an email when a node, a VM, a disk or a backup needs attention.
    #[command(subcommand)]
    Alert(alert::Verb),
    /// List the events of the cluster, oldest first.
    Events(Events),
    /// Check the cluster for problems, and show how to fix them.
    ///
    /// The exit code is 1 if a problem is found.
    Check,
    /// Collect the checks, events and logs of all nodes into one file without secrets.
    ///
    /// This also works while the cluster has no quorum.
    SupportBundle(support::SupportBundle),
    /// Print a completion script for a shell.
    ///
    /// The script also completes the names of VMs, nodes, flavors, images and other records. To install it for bash,
    /// run `holm completion bash > /etc/bash_completion.d/holm`. Repeat this after you upgrade `holm`.
    Completion {
        /// The shell that will use the script.
        shell: clap_complete::Shell,
    },
    /// Write the man pages of `holm` to a directory.
    #[command(hide = true)]
    Manual {
        /// The directory to write to.
        folder: std::path::PathBuf,
    },
    /// Run a local cluster on this machine for experiments and tests.
    #[command(subcommand)]
    Dev(dev::Verb),
}

impl Noun {
    /// Whether this command only shows records, which a node can also read from its own copy of the state.
    pub fn may_be_stale(&self) -> bool {
        match self {
            Self::Vm(verb) => match verb {
                vm::Verb::List(typed) => !typed.watch,
                vm::Verb::Top(_) | vm::Verb::Usage(_) => true,
                vm::Verb::Show(_) | vm::Verb::Explain(_) | vm::Verb::History(_) => true,
                vm::Verb::Copies(verb) => matches!(verb, vm_copies::Verb::Show(_)),
                _ => false,
            },
            Self::Node(verb) => {
                matches!(
                    verb,
                    node::Verb::List
                        | node::Verb::Updates
                        | node::Verb::Show(_)
                        | node::Verb::Usage(_)
                        | node::Verb::Orphans { .. }
                )
            }
            Self::Flavor(verb) => matches!(verb, flavor::Verb::List | flavor::Verb::Show(_)),
            Self::Image(verb) => matches!(verb, image::Verb::List(_) | image::Verb::Show(_)),
            Self::Network(verb) => {
                matches!(verb, network::Verb::List(_) | network::Verb::Show(_) | network::Verb::Explain(_))
            }
            Self::SecurityGroup(verb) => {
                matches!(verb, security_group::Verb::List(_) | security_group::Verb::Show(_))
            }
            Self::Keypair(verb) => matches!(verb, keypair::Verb::List(_) | keypair::Verb::Show(_)),
            Self::Volume(verb) => matches!(verb, volume::Verb::List(_) | volume::Verb::Show(_)),
            Self::Usb(verb) => matches!(verb, usb::Verb::List | usb::Verb::Show(_)),
            Self::Disk(_) => true,
            Self::Backup(verb) => verb.may_be_stale(),
            Self::Site(verb) => matches!(verb, site::Verb::List | site::Verb::Show(_)),
            Self::Rollout(verb) => matches!(verb, rollout::Verb::List | rollout::Verb::Status(_)),
            Self::Risk(verb) => matches!(verb, risk::Verb::List(_) | risk::Verb::Show { .. }),
            Self::Trash(verb) => matches!(verb, trash::Verb::List(_)),
            Self::Orphan(verb) => matches!(verb, trash::OrphanVerb::List),
            Self::Openstack(verb) => matches!(verb, openstack::Verb::Show),
            Self::Aggregate(verb) => matches!(verb, aggregate::Verb::List | aggregate::Verb::Show(_)),
            Self::Group(verb) => matches!(verb, group::Verb::List(_) | group::Verb::Show(_)),
            Self::Operation(verb) => matches!(verb, operation::Verb::List(_) | operation::Verb::Show(_)),
            Self::Snapshot(snapshot::Verb::Schedule(typed)) => typed.every.is_none() && !typed.remove,
            Self::Snapshot(verb) => matches!(verb, snapshot::Verb::List(_) | snapshot::Verb::Show(_)),
            Self::Alert(verb) => verb.only_reads(),
            Self::Az(_) => true,
            Self::Scheduler(verb) => matches!(verb, scheduler::Verb::Show),
            Self::Project(verb) => matches!(verb, project::Verb::List | project::Verb::Show(_)),
            Self::Cell(verb) => matches!(verb, cell::Verb::List | cell::Verb::Show(_) | cell::Verb::Top),
            Self::Quota(verb) => matches!(verb, quota::Verb::List | quota::Verb::Show(_)),
            Self::Cluster(ClusterVerb::Reboot(typed)) => typed.status,
            Self::Cluster(ClusterVerb::Shutdown(typed)) => typed.status,
            Self::Cluster(ClusterVerb::Status | ClusterVerb::Policy(policy::Verb::Show)) => true,
            _ => false,
        }
    }
}

#[derive(Debug, Subcommand)]
pub enum ClusterVerb {
    /// Show the cluster's version, members, leader and log.
    #[command(visible_alias = "show")]
    Status,
    /// Install a signed release on all nodes, or finish an upgrade by raising the cluster version.
    ///
    /// With --to, the nodes try the release one after another while their guests keep running. If it fails on any node, all
    /// return to their old release.
    ///
    /// Without options, the command raises the cluster version. Every node must run the new release. Afterwards, you cannot go
    /// back to an older release. A command that needs a new feature does this automatically.
    Upgrade(upgrade::Upgrade),
    /// Reboot or update the hosts of the nodes one after another.
    ///
    /// Each node is drained by migration, rebooted and checked. The leader is last. Without --allow-restart, the rolling reboot
    /// stops no guest and never risks the quorum. It stops at the first problem, and continues if this command ends.
    /// Each node must allow reboots in its holmd.toml.
    Reboot(reboot::Reboot),
    /// Stop all guests in reverse start order, and power the hosts off.
    ///
    /// The VMs that ran start again when the hosts have booted. A host is powered off only if its holmd.toml allows that.
    Shutdown(shutdown::Shutdown),
    /// Suspend failover during work on the network.
    ///
    /// During the freeze, no node is fenced. Failover VMs keep running on nodes that lose contact, and are not
    /// restarted on other nodes.
    #[command(group(clap::ArgGroup::new("freeze").required(true).args(["time", "end"])))]
    Freeze {
        /// How long the freeze lasts, starting now. The maximum is 24h.
        #[arg(long = "for", id = "time", value_name = "DURATION", value_parser = value::duration)]
        time: Option<std::time::Duration>,
        /// The reason, which other administrators can see.
        #[arg(long, conflicts_with = "end")]
        reason: Option<String>,
        /// End the freeze now. Nodes can be fenced again when the leases that were granted during the freeze have
        /// expired.
        #[arg(long)]
        end: bool,
    },
    /// Save the cluster state, with its keys and settings, to one encrypted file.
    ///
    /// The command prompts for a passphrase, unless you use `--passphrase-file` or set the variable
    /// HOLM_BACKUP_PASSPHRASE. To restore the cluster from the file, on the same machines or on new ones, run `holmd
    /// init --restore FILE`. The file does not contain images or the disks of VMs.
    Backup(backup::Backup),
    /// Show or change how soon failover begins after a node loses contact.
    #[command(subcommand)]
    Policy(policy::Verb),
    /// Show or limit the use of the site's link by backups, images and heartbeats.
    Link(site::Link),
    /// Plan moves that spread the VMs more evenly over the nodes.
    ///
    /// The plan shows the downtime and the gain of each move, measured by the Cpu, Ram and Disk weighers of the scheduler
    /// policy. VMs migrate with their disks.
    Rebalance(rebalance::Rebalance),
    /// Show where each VM would go if nodes were lost or drained.
    ///
    /// Without options, the command checks that every failover VM would fit on another node after the loss of any one
    /// node (N+1). The command does not change the cluster.
    WhatIf {
        /// Assume that this node is lost. Can be repeated.
        #[arg(long, value_name = "NODE")]
        lose: Vec<String>,
        /// Assume that this node is drained. Can be repeated.
        #[arg(long, value_name = "NODE")]
        drain: Vec<String>,
    },
    /// List the nodes that have capacity for a VM.
    ///
    /// The output shows how many such VMs fit on each node, and why the other nodes are refused. OpenStack Placement
    /// calls these nodes allocation candidates.
    Candidates(candidates::Candidates),
}

#[derive(Debug, Subcommand)]
pub enum AzVerb {
    /// List the zones and their nodes.
    List,
    /// Show a zone, its nodes and its aggregates.
    Show {
        /// The name of the zone.
        zone: String,
    },
}

#[derive(Debug, Args)]
pub struct Events {
    /// Keep printing new events until you press Ctrl-C.
    #[arg(short, long)]
    pub follow: bool,
    /// Show only events after this revision or time, for example `12h` [default: all stored events].
    #[arg(long, value_name = "REVISION|TIME", value_parser = value::since)]
    pub since: Option<value::Since>,
}

#[cfg(test)]
#[path = "args/help_tests.rs"]
mod tests;

#[cfg(test)]
#[path = "args/advice_tests.rs"]
mod advice_tests;

#[cfg(test)]
#[path = "args/lazy_tests.rs"]
mod lazy_tests;

#[cfg(test)]
#[path = "args/manual_tests.rs"]
mod manual_tests;

#[cfg(test)]
#[path = "args/number_tests.rs"]
mod number_tests;
mod readiness;
