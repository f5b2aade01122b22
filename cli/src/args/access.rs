//! `holm access …` and `holm node token …` as typed.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum};
use holm_api::{AccessRole, Requirement};

use super::delete::{Delete, IfExists};
use super::value::duration;

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Show whether the cluster is open or closed, and which nodes have a key.
    Show,
    /// Close the cluster, so that it requires TLS and access tokens.
    ///
    /// The command waits until every node has created its key, logs you in, and then closes the cluster. VMs keep
    /// running. If the command is interrupted, run it again. The root user on a node does not need a token.
    Close(Close),
    /// Replace the cluster's certificate authority and the keys of all nodes.
    ///
    /// Use this after a machine is stolen. First remove its node with `holm node remove`. VMs keep running, and
    /// logins and access tokens stay valid. Join tokens and OpenStack sessions become invalid. A node that is down replaces its key when it
    /// returns.
    Rotate(Rotate),
    /// Manage the name and the certificate of the web page.
    #[command(subcommand)]
    Web(super::web_name::Verb),
    /// Manage the access tokens of people and programs.
    #[command(subcommand)]
    Token(TokenVerb),
    /// List people, link their tokens, and remove a person who has left.
    #[command(subcommand)]
    Person(PersonVerb),
    /// Set up single sign-on with an OpenID Connect provider.
    #[command(subcommand)]
    Sso(super::sso::Verb),
    /// Give rights to the groups of the single sign-on provider.
    #[command(subcommand)]
    Group(super::sso::GroupVerb),
    /// Limit how long browsers stay signed in to the web page.
    #[command(subcommand)]
    Sessions(super::sessions::Verb),
    /// Send the audit log to a syslog server or to the journal.
    #[command(subcommand)]
    LogServer(super::log_server::Verb),
    /// Show the audit log of all nodes and cells, newest first.
    ///
    /// The log records every change, every node that joined and every refused request, with the user, the source
    /// address and the result. If many requests are refused in a short time, the log records some of them and counts
    /// the rest.
    Audit(Audit),
}

#[derive(Debug, Args)]
pub struct Audit {
    /// Show only the requests of this person or program.
    #[arg(long, value_name = "NAME")]
    pub actor: Option<String>,
    /// Show only requests for this project [default: all projects].
    // The same id as the option of every command, whose place it takes.
    #[arg(long, value_name = "NAME")]
    pub project: Option<String>,
    /// Show only requests that this node received.
    #[arg(long, value_name = "NODE")]
    pub node: Option<String>,
    /// Show only requests for this VM, even if it was deleted, for example `till` or `till@berlin`.
    #[arg(long, value_name = "VM")]
    pub vm: Option<String>,
    /// Show only requests for this cell, even if it was removed.
    #[arg(long, value_name = "CELL")]
    pub cell: Option<String>,
    /// Show only requests that are newer than this, for example `30m`, `1d` or `2026-11-30` (UTC).
    #[arg(long, value_name = "TIME", value_parser = super::value::moment)]
    pub since: Option<String>,
    /// Show only requests that are older than this.
    #[arg(long, value_name = "TIME", value_parser = super::value::moment)]
    pub until: Option<String>,
    /// Omit connections that failed before their first request.
    #[arg(long)]
    pub hide_handshakes: bool,
    /// Show only requests that were refused.
    #[arg(long)]
    pub refused: bool,
    /// The maximum number of requests to show.
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = super::value::count)]
    pub limit: u32,
}

#[derive(Debug, Args)]
pub struct Rotate {
    /// How long to wait for the nodes that are up.
    #[arg(long, value_name = "DURATION", default_value = "2m", value_parser = duration)]
    pub timeout: Duration,
    /// Start even if nodes are down. Each of them gets its new key when it returns.
    #[arg(long)]
    pub despite_down: bool,
}

#[derive(Debug, Args)]
pub struct Close {
    /// How long to wait for nodes that have no key yet.
    #[arg(long, value_name = "DURATION", default_value = "15m", value_parser = duration)]
    pub timeout: Duration,
}

#[derive(Debug, Subcommand)]
pub enum PersonVerb {
    /// List the people who have used single sign-on, were added or were removed.
    List,
    /// Add a person who can own tokens, or set a display name.
    ///
    /// This gives no rights. If the name is an email address, the first sign-in with that verified address is this person.
    Set {
        /// An email address, or 1 to 63 letters, digits, `-`, `_` and `.`.
        name: String,
        /// The name in any script. An empty one returns to the provider's.
        #[arg(long, value_name = "TEXT")]
        display_name: Option<String>,
    },
    /// Make a person the owner of tokens, so that removing the person deletes them. The tokens keep their rights.
    Link {
        /// The name of the person.
        name: String,
        /// The names of the tokens.
        #[arg(required = true, value_name = "TOKEN")]
        tokens: Vec<String>,
    },
    /// Declare tokens services, which have no owner and outlast the removal of their creator.
    Unlink {
        /// The names of the tokens.
        #[arg(required = true, value_name = "TOKEN")]
        tokens: Vec<String>,
    },
    /// Remove a person, with their sessions, open consoles and tokens.
    ///
    /// Their account and email address can no longer sign in. The command refuses while tokens that they have created
    /// have no owner. It exits with 3 while a cell is away, and with 1 if an account or a token that is probably theirs
    /// remains. Repeat it to check again.
    Remove {
        /// The name of the person, or of a token that has no owner.
        name: String,
        /// Also delete the tokens that the person has created and that have no owner.
        #[arg(long)]
        delete_tokens: bool,
        /// Keep those tokens, and declare them services. The person may still know their secrets.
        #[arg(long, conflicts_with = "delete_tokens")]
        keep_as_services: bool,
    },
    /// Let a removed person sign in and get a token again.
    Readmit {
        /// The name of the person.
        name: String,
    },
}

#[derive(Debug, Subcommand)]
pub enum TokenVerb {
    /// Create an access token and print its login for `holm login`.
    ///
    /// The login is shown only once.
    Create(CreateToken),
    /// List the tokens, without their secrets.
    List,
    /// Show a token, without its secret.
    Show {
        /// The name of the token.
        token: String,
    },
    /// Delete tokens. Requests that use them are then refused.
    Delete(Delete),
}

#[derive(Debug, Args)]
pub struct CreateToken {
    /// The name of the person or program, which appears in events. Use an email address, or 1 to 63 letters, digits,
    /// `-`, `_` and `.`.
    pub name: String,
    /// The permissions of the token.
    #[arg(long, value_enum)]
    pub role: Role,
    /// Limit the token to this project [default: all projects].
    // The same id as the option of every command, whose place it takes.
    #[arg(long, value_name = "NAME")]
    pub project: Option<String>,
    /// Limit the token to the cells with this label, such as region=north. If you repeat it, a cell must match all.
    #[arg(long, value_name = "REQUIREMENT")]
    pub cells: Vec<Requirement>,
    /// How long the token is valid. The maximum is 10 years [default: until it is deleted].
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub ttl: Option<Duration>,
    /// Accept the client certificate in this PEM file instead of creating a secret. Programs such as curl and
    /// Prometheus can authenticate this way.
    #[arg(long, value_name = "FILE")]
    pub certificate: Option<PathBuf>,
    /// The person who owns the token. Removing that person deletes it [default: the person with the token's name, or you].
    #[arg(long = "owner", value_name = "PERSON")]
    pub person: Option<String>,
    /// Declare that the token belongs to a program. It has no owner, and stays valid when you are removed.
    #[arg(long, conflicts_with = "person")]
    pub service: bool,
}

/// The permissions of a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Role {
    /// View everything except tokens, people, the audit log and the data in backups.
    Reader,
    /// Also start, stop and reboot VMs, use consoles and screens, take a few snapshots, and restore from the trash.
    Support,
    /// Also change VMs, images, networks, server groups and key pairs, and back up VMs.
    Operator,
    /// Do everything, including changes to nodes, policies and tokens.
    Administrator,
}

impl From<Role> for AccessRole {
    fn from(role: Role) -> Self {
        match role {
            Role::Reader => Self::Reader,
            Role::Support => Self::Support,
            Role::Operator => Self::Operator,
            Role::Administrator => Self::Administrator,
        }
    }
}

#[derive(Debug, Subcommand)]
pub enum JoinTokenVerb {
    /// Create and print a join token for new nodes.
    ///
    /// On the new node, run `holmd join TOKEN`.
    Create(CreateJoinToken),
    /// List the valid join tokens, without their secrets.
    List,
    /// Delete join tokens, so that nodes can no longer join with them.
    Delete(DeleteJoinTokens),
}

#[derive(Debug, Args)]
pub struct CreateJoinToken {
    /// How long the token is valid. The maximum is 30d.
    #[arg(long, value_name = "DURATION", default_value = "1h", value_parser = duration)]
    pub ttl: Duration,
    /// The number of nodes that can join with the token.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = super::value::count)]
    pub uses: u32,
}

#[derive(Debug, Args)]
pub struct DeleteJoinTokens {
    /// The ids of the tokens, as shown by the `list` command.
    #[arg(required = true, value_name = "ID")]
    pub ids: Vec<String>,
    #[command(flatten)]
    pub missing: IfExists,
}
