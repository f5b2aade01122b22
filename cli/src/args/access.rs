//! `holm access …` and `holm node token …` as typed.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum};
use holm_api::AccessRole;

use super::delete::{Delete, IfExists};
use super::value::duration;

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Shows whether the cluster is open or closed, and which nodes have a key.
    Show,
    /// Closes the cluster: afterwards nodes and clients speak TLS, and everybody needs a token.
    ///
    /// VMs keep running. The command waits until every node has created its key, logs you in, and then closes the cluster. It
    /// can be repeated if it was interrupted. Root on a node needs no token.
    Close(Close),
    /// Replaces the cluster's certificate authority and the keys of all nodes, as after a machine was stolen.
    ///
    /// Remove the node of that machine first: `holm node remove`. VMs keep running, and logins and access tokens go on. Join
    /// tokens end. A node that is down replaces its key when it is back.
    Rotate(Rotate),
    /// Tokens of people and programs.
    #[command(subcommand)]
    Token(TokenVerb),
    /// Shows who asked for which change, from where, and with which result: the audit log of all nodes, newest first.
    ///
    /// It has every write, every node that joined, and requests that were refused. Of a flood of refusals it has a part, and says
    /// how many were left out.
    Audit(Audit),
}

#[derive(Debug, Args)]
pub struct Audit {
    /// Shows only requests of this person or program.
    #[arg(long, value_name = "NAME")]
    pub actor: Option<String>,
    /// Shows only requests about this project [default: all projects].
    // The same id as the option of every command, whose place it takes.
    #[arg(long, value_name = "NAME")]
    pub project: Option<String>,
    /// Shows only requests that this node received.
    #[arg(long, value_name = "NODE")]
    pub node: Option<String>,
    /// Shows only requests of the last minutes, hours or days.
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub since: Option<Duration>,
    /// Shows only requests that were refused.
    #[arg(long)]
    pub refused: bool,
    /// Greatest number of requests.
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..))]
    pub limit: u32,
}

#[derive(Debug, Args)]
pub struct Rotate {
    /// How long to wait for the nodes that are up.
    #[arg(long, value_name = "DURATION", default_value = "2m", value_parser = duration)]
    pub timeout: Duration,
    /// Begins although nodes are down: each gets its new key when it is back.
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
pub enum TokenVerb {
    /// Creates a token and prints the string that `holm login` takes. It is shown only once.
    Create(CreateToken),
    /// Lists the tokens, without their secrets.
    List,
    /// Shows a token, without its secret.
    Show {
        /// Name.
        token: String,
    },
    /// Deletes tokens; requests with them are refused from then on.
    Delete(Delete),
}

#[derive(Debug, Args)]
pub struct CreateToken {
    /// The name of the person or program: 1 to 63 letters, digits, `-`, `_` and `.`. Events show this name.
    pub name: String,
    /// What the token allows.
    #[arg(long, value_enum)]
    pub role: Role,
    /// The only project that the token is valid for [default: all projects].
    // The same id as the option of every command, whose place it takes.
    #[arg(long, value_name = "NAME")]
    pub project: Option<String>,
    /// How long the token is valid [default: until it is deleted].
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub ttl: Option<Duration>,
    /// Makes no token, but admits whoever shows the certificate in this PEM file, as curl and Prometheus can.
    #[arg(long, value_name = "FILE")]
    pub certificate: Option<PathBuf>,
}

/// What a token allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Role {
    /// See everything.
    Reader,
    /// Also change VMs, images, networks, server groups and key pairs.
    Operator,
    /// Everything.
    Administrator,
}

impl From<Role> for AccessRole {
    fn from(role: Role) -> Self {
        match role {
            Role::Reader => Self::Reader,
            Role::Operator => Self::Operator,
            Role::Administrator => Self::Administrator,
        }
    }
}

#[derive(Debug, Subcommand)]
pub enum JoinTokenVerb {
    /// Creates a token that admits new nodes, and prints it. On the new node: `holmd join TOKEN`.
    Create(CreateJoinToken),
    /// Lists the tokens that still admit nodes, without their secrets.
    List,
    /// Deletes tokens, so that they admit no more nodes.
    Delete(DeleteJoinTokens),
}

#[derive(Debug, Args)]
pub struct CreateJoinToken {
    /// How long the token is valid; at most 30d.
    #[arg(long, value_name = "DURATION", default_value = "1h", value_parser = duration)]
    pub ttl: Duration,
    /// The number of nodes that the token admits.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    pub uses: u32,
}

#[derive(Debug, Args)]
pub struct DeleteJoinTokens {
    /// Ids, as shown by the `list` command.
    #[arg(required = true, value_name = "ID")]
    pub ids: Vec<String>,
    #[command(flatten)]
    pub missing: IfExists,
}
