//! `holm cell …` as typed.

use std::time::Duration;

use clap::{Args, Subcommand};

use super::access::DeleteJoinTokens;
use super::value::duration;

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Manage the join tokens with which other clusters become cells of this one.
    #[command(subcommand)]
    Token(TokenVerb),
    /// Make this cluster a cell of the top, which is the cluster that created the token.
    ///
    /// This cluster keeps its VMs and settings. The top lists these VMs too, and can place new VMs here. Only the
    /// cell opens connections, so it can be behind NAT. The cell keeps working when it cannot reach the top.
    Join(Join),
    /// Add the settings of this fleet to a copy of the installer image. The copy contains no secret of the fleet.
    Stick(super::cell_adoption::Stick),
    /// List the machines that have dialled this top, and wait for their adoption.
    Spares,
    /// Make a waiting machine a new cell, add it to a cell, or restore a lost site on it.
    Adopt(Box<super::cell_adoption::Adopt>),
    /// Show the top that this cluster has joined.
    Top,
    /// Connect this cell to its top at another address, for example after the top was restored.
    ///
    /// The cell keeps its identity and its VMs. It changes only if the top accepts it at that address.
    Reconnect(Reconnect),
    /// Show or set further addresses at which the cells look for this top.
    ///
    /// Set them in advance. The cells then find a top that you restore at one of these addresses. They resolve a DNS
    /// name again for each attempt.
    Standby(Standby),
    /// Leave the top. The VMs stay in this cluster, and the copies of the top's access tokens are deleted.
    Leave(Leave),
    /// List the cells of this cluster.
    List,
    /// Show a cell with its problems, its site files and its capacity for new VMs.
    Show(Target),
    /// Show and repair the machines of a cell, also when their cluster does not work.
    #[command(subcommand)]
    Node(super::cell_node::Verb),
    /// Set or remove the labels by which rollouts select a cell.
    Label(Label),
    /// Allow new VMs in a cell again.
    Enable(Target),
    /// Stop placing new VMs in a cell. Its VMs keep running.
    Disable(Target),
    /// Disable a cell, and move its VMs to other cells that have capacity.
    ///
    /// Two VMs move at a time, in the same way as with `holm vm move`. `holm cell show` shows how many are left. To
    /// stop the drain, run `holm cell disable`.
    Drain(Target),
    /// Remove a cell that cannot run `holm cell leave` itself.
    ///
    /// Its VMs are no longer listed in this cluster. If the cell is still running, its VMs keep running. It
    /// deletes its copies of this cluster's access tokens, and then needs a token of its own or root on one of its nodes.
    Remove(Remove),
}

#[derive(Debug, Subcommand)]
pub enum TokenVerb {
    /// Create and print a join token for cells.
    ///
    /// On the other cluster, run `holm cell join TOKEN`.
    Create(CreateToken),
    /// List the valid join tokens, without their secrets.
    List,
    /// Delete join tokens, so that cells can no longer join with them.
    Delete(DeleteJoinTokens),
}

#[derive(Debug, Args)]
pub struct CreateToken {
    /// How long the token is valid. The maximum is 30d.
    #[arg(long, value_name = "DURATION", default_value = "1h", value_parser = duration)]
    pub ttl: Duration,
    /// The number of clusters that can join with the token.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = super::value::count)]
    pub uses: u32,
}

#[derive(Debug, Args)]
pub struct Target {
    /// The name or id of the cell.
    pub cell: String,
}

#[derive(Debug, Args)]
pub struct Join {
    /// The token that `holm cell token create` printed on the top. Use `-` to read it from standard input.
    pub token: String,
    /// The name of this cell on the top [default: the name of this cluster].
    #[arg(long)]
    pub name: Option<String>,
    /// Join even if the top has VMs with the same names. On the top, you then refer to those VMs as NAME@CELL.
    #[arg(long)]
    pub accept_equal_names: bool,
}

#[derive(Debug, Args)]
pub struct Leave {
    /// Leave even if the top cannot be reached. Run `holm cell remove` on the top later to remove this cluster from
    /// its list.
    #[arg(long)]
    pub without_top: bool,
}

#[derive(Debug, Args)]
pub struct Remove {
    /// The name or id of the cell.
    pub cell: String,
    /// Confirm that the cell is permanently gone. VMs that were being handed over to it go to other cells. They would
    /// run twice if the cell returned.
    #[arg(long)]
    pub confirm_cell_gone: bool,
}

#[derive(Debug, Args)]
pub struct Label {
    /// The name or id of the cell.
    pub cell: String,
    /// `KEY=VALUE` sets a label, and `KEY-` removes it.
    #[arg(required = true, value_name = "CHANGE", value_parser = super::value::key_change)]
    pub changes: Vec<(String, Option<String>)>,
}

#[derive(Debug, Args)]
pub struct Reconnect {
    /// A node of the top, as HOST or HOST:PORT.
    pub address: String,
    /// A token from `holm cell token create`, if the top and this cell no longer recognise each other. Use `-` to read it
    /// from standard input.
    #[arg(long)]
    pub token: Option<String>,
}

#[derive(Debug, Args)]
pub struct Standby {
    /// The addresses that replace the present ones, each as HOST or HOST:PORT.
    #[arg(value_name = "ADDRESS")]
    pub addresses: Vec<String>,
    /// Remove all standby addresses.
    #[arg(long, conflicts_with = "addresses")]
    pub clear: bool,
}
