//! One file a command, `commands/<noun>/<verb>.rs`: it takes the parsed arguments, asks the API, and prints the
//! outcome. [`Context`] has everything that all commands need.

mod access;
mod addresses;
mod aggregate;
mod alert;
mod az;
mod backup;
mod cell;
mod cell_limit;
mod check;
mod cluster;
pub mod completion;
mod context;
mod destination;
mod dev;
mod disk;
mod events;
mod flavor;
mod group;
mod image;
mod inventory;
mod keypair;
mod login;
mod named;
mod network;
mod node;
mod openstack;
mod operation;
mod orphan;
mod project;
mod quota;
mod risk;
mod rollout;
mod scheduler;
mod security_group;
mod site;
mod snapshot;
mod ssh_keys;
mod support;
mod trash;
mod ui;
mod usage;
mod usb;
mod vm;
mod volume;
mod wait;

use clap::CommandFactory;
use futures::FutureExt;
use holm_api::{ProjectListQuery, WhoAmI};
use serde::de::DeserializeOwned;

use self::destination::Settings;
use crate::args::backup::Backup;
use crate::args::invocation::Invocation;
use crate::args::project::ListOfProject;
use crate::args::{AzVerb, Cli, ClusterVerb, Format, Global, Noun, backups};
use crate::client::Client;
use crate::error::Error;
use crate::in_cell;
use crate::output::record::{DEFAULT_PROJECT, name_among_all};
use crate::output::{Output, Record, note};

/// The client, output and project of a command.
pub struct Context {
    pub client: Client,
    pub output: Output,
    /// Name of the project that the command is about.
    pub project: String,
    /// Whether the user named it.
    pub is_project_chosen: bool,
    /// The context that the login is from, if it is from one.
    pub context: Option<String>,
}

impl Context {
    fn new(global: &Global) -> Result<Self, Error> {
        let chosen = destination::choose(&Settings::read(global))?;
        let from_env = std::env::var("HOLM_PROJECT").ok();
        let named = named_project(global.project.as_deref(), from_env)?;
        let is_project_chosen = named.is_some();
        let project = named.or(chosen.project);
        let client = Client::new(chosen.endpoints).with_stale(global.stale).with_project(project.as_deref());
        let client = client.with_login_endpoints(chosen.is_from_login).with_cell(global.in_cell.clone());
        let project = project.unwrap_or_else(|| DEFAULT_PROJECT.to_owned());
        let output = Output::new(global.output);
        Ok(Self { client, output, project, is_project_chosen, context: chosen.context })
    }

    /// Prints the list at `path`, of the chosen project or of all; `names` gives a record's project and name.
    async fn list_of_project<T: Record + DeserializeOwned>(
        &self,
        path: &str,
        typed: &ListOfProject,
        names: fn(&mut T) -> (&str, &mut String),
    ) -> Result<(), Error> {
        let query = ProjectListQuery { all_projects: typed.all_projects, ..ProjectListQuery::default() };
        let mut records = self.client.list(path, &query).await?;
        self.qualify_names(typed.all_projects, &mut records, names);
        self.output.list(&records)
    }

    /// Adds the project to names in a table of several projects.
    fn qualify_names<T>(&self, of_all: bool, records: &mut [T], names: fn(&mut T) -> (&str, &mut String)) {
        if of_all && self.output.format == Format::Table {
            for (project, name) in records.iter_mut().map(names) {
                *name = name_among_all(project, name);
            }
        }
    }
}

/// The project from the command line, else from the environment.
fn named_project(typed: Option<&str>, from_env: Option<String>) -> Result<Option<String>, Error> {
    let (source, name) = match (typed, from_env.filter(|name| !name.is_empty())) {
        (Some(typed), _) => ("--project", typed.to_owned()),
        (None, Some(name)) => ("HOLM_PROJECT", name),
        (None, None) => return Ok(None),
    };
    if !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Ok(Some(name));
    }
    let hint = "run `holm project list` to see the projects";
    Err(Error::usage(format!("{source} {name:?} is not a valid project name"), hint))
}

/// Runs one command.
///
/// # Errors
/// Every failure that the operator has to know; its exit code is [`Error::exit_code`].
pub async fn run(cli: Cli, version: &'static str) -> Result<(), Error> {
    let mut global = cli.global;
    let command = match &cli.noun {
        Noun::SupportBundle(typed) if typed.local => "support-bundle --local",
        _ => Invocation::current().command(),
    };
    global.in_cell = in_cell::choose(command, global.in_cell.as_deref())?;
    if global.stale && !cli.noun.may_be_stale() {
        let hint = "--stale works only with `list`, `show`, `explain` and `cluster status`";
        return Err(Error::usage("--stale does not apply to this command", hint));
    }
    // These commands need no cluster, and work without one.
    match cli.noun {
        Noun::Completion { shell } => completion::run(shell),
        Noun::Manual { folder } => Ok(clap_mangen::generate_to(Cli::command().version(version), folder)?),
        Noun::Dev(verb) => Box::pin(dev::run(&global, verb)).await,
        Noun::Login(typed) => Box::pin(login::run(&global, &typed)).await,
        Noun::Logout => Box::pin(login::logout(&global)).await,
        Noun::Context(verb) => context::run(&global, &verb),
        Noun::Site(crate::args::site::Verb::Schema) => site::schema(),
        Noun::Backup(backups::Verb::Recover(typed)) => backup::recover::run(&global, &typed),
        Noun::Cluster(ClusterVerb::Backup(Backup { verb: Some(verb), .. })) => {
            cluster::backup::verify(&global, &verb)
        }
        noun => {
            if let Noun::Trash(verb) = &noun {
                trash::choose_cell(&mut global, verb).boxed_local().await?;
            }
            cell_limit::choose_cell(&mut global, &noun).boxed_local().await?;
            let cx = Context::new(&global)?;
            let outcome = Box::pin(run_with_cluster(&cx, noun)).await;
            login::follow_authority(cx.context.as_deref(), &cx.client);
            if outcome.is_ok() {
                if global.stale && global.output == Format::Table {
                    note(&format!(
                        "this output may be out of date. It shows the last state that {} applied",
                        cx.client
                            .cell()
                            .map_or_else(|| cx.client.answered().to_string(), |cell| format!("cell {cell}"))
                    ));
                }
                addresses::follow(&cx).await;
            }
            outcome.map_err(|error| destination::explain(error, &global, &cx.client))
        }
    }
}

/// Each command is boxed as a trait object. Otherwise the compiler would merge all commands into this future, and copy the code
/// that drops it into several units.
async fn run_with_cluster(cx: &Context, noun: Noun) -> Result<(), Error> {
    in_cell::enter(&cx.client, cx.output.format).boxed_local().await?;
    match noun {
        Noun::Vm(verb) => vm::run(cx, verb).boxed_local().await,
        Noun::Node(verb) => node::run(cx, verb).boxed_local().await,
        Noun::Flavor(verb) => flavor::run(cx, verb).boxed_local().await,
        Noun::Image(verb) => image::run(cx, verb).boxed_local().await,
        Noun::Network(verb) => network::run(cx, verb).boxed_local().await,
        Noun::SecurityGroup(verb) => security_group::run(cx, verb).boxed_local().await,
        Noun::Backup(verb) => backup::run(cx, verb).boxed_local().await,
        Noun::Export(typed) => site::export(cx, typed).boxed_local().await,
        Noun::Diff(typed) => site::diff(cx, &typed).boxed_local().await,
        Noun::Apply(typed) => site::apply(cx, &typed).boxed_local().await,
        Noun::Site(verb) => site::run(cx, verb).boxed_local().await,
        Noun::Rollout(verb) => rollout::run(cx, verb).boxed_local().await,
        Noun::Cluster(ClusterVerb::Link(typed)) => site::link(cx, typed).boxed_local().await,
        Noun::Risk(verb) => risk::run(cx, verb).boxed_local().await,
        Noun::Trash(verb) => trash::run(cx, verb).boxed_local().await,
        Noun::Orphan(verb) => orphan::run(cx, verb).boxed_local().await,
        Noun::Keypair(verb) => keypair::run(cx, verb).boxed_local().await,
        Noun::Usb(verb) => usb::run(cx, verb).boxed_local().await,
        Noun::Volume(verb) => volume::run(cx, verb).boxed_local().await,
        Noun::Disk(verb) => disk::run(cx, verb).boxed_local().await,
        Noun::Snapshot(verb) => snapshot::run(cx, verb).boxed_local().await,
        Noun::Operation(verb) => operation::run(cx, verb).boxed_local().await,
        Noun::Aggregate(verb) => aggregate::run(cx, verb).boxed_local().await,
        Noun::Group(verb) => group::run(cx, verb).boxed_local().await,
        Noun::Az(AzVerb::List) => az::list(cx).boxed_local().await,
        Noun::Az(AzVerb::Show { zone }) => az::show(cx, &zone).boxed_local().await,
        Noun::Scheduler(verb) => scheduler::run(cx, verb).boxed_local().await,
        Noun::Quota(verb) => quota::run(cx, verb).boxed_local().await,
        Noun::Project(verb) => project::run(cx, verb).boxed_local().await,
        Noun::Cluster(ClusterVerb::Rebalance(typed)) => {
            cluster::rebalance::run(cx, &typed).boxed_local().await
        }
        Noun::Cluster(ClusterVerb::WhatIf { lose, drain }) => {
            cluster::what_if::run(cx, &lose, &drain).boxed_local().await
        }
        Noun::Cluster(ClusterVerb::Candidates(typed)) => {
            cluster::candidates::run(cx, &typed).boxed_local().await
        }
        Noun::Cluster(ClusterVerb::Reboot(typed)) => cluster::reboot::run(cx, &typed).boxed_local().await,
        Noun::Cluster(ClusterVerb::Status) => cluster::status::run(cx).boxed_local().await,
        Noun::Cluster(ClusterVerb::Backup(typed)) => cluster::backup::save(cx, &typed).boxed_local().await,
        Noun::Cluster(ClusterVerb::Upgrade(typed)) => cluster::upgrade::run(cx, &typed).boxed_local().await,
        Noun::Cluster(ClusterVerb::Freeze { time: Some(time), reason, .. }) => {
            cluster::freeze::begin(cx, time, reason).boxed_local().await
        }
        Noun::Cluster(ClusterVerb::Freeze { .. }) => cluster::freeze::end(cx).boxed_local().await,
        Noun::Cluster(ClusterVerb::Policy(verb)) => cluster::policy::run(cx, &verb).boxed_local().await,
        Noun::Alert(verb) => alert::run(cx, verb).boxed_local().await,
        Noun::Events(typed) => events::run(cx, &typed).boxed_local().await,
        Noun::Cell(verb) => cell::run(cx, verb).boxed_local().await,
        Noun::Access(verb) => access::run(cx, verb).boxed_local().await,
        Noun::Openstack(verb) => openstack::run(cx, verb).boxed_local().await,
        Noun::Whoami => cx.output.one(&cx.client.get::<WhoAmI>("/v1/whoami").await?),
        Noun::Ui(typed) => ui::run(cx, &typed).boxed_local().await,
        Noun::SupportBundle(typed) => support::run(cx, typed).boxed_local().await,
        Noun::Cluster(ClusterVerb::Shutdown(typed)) => cluster::shutdown::run(cx, &typed).boxed_local().await,
        Noun::Check => check::run(cx).boxed_local().await,
        Noun::Completion { .. }
        | Noun::Manual { .. }
        | Noun::Dev(_)
        | Noun::Login(_)
        | Noun::Logout
        | Noun::Context(_) => {
            unreachable!("handled without a cluster")
        }
    }
}
