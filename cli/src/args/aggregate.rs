//! `holm aggregate …` as typed.

use clap::{Args, Subcommand};

use super::delete::Delete;
use super::value::{InventoryOptions, key_change, key_value};

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Create an aggregate.
    Create(Create),
    /// List the aggregates.
    List,
    /// Show an aggregate.
    Show(Target),
    /// Change an aggregate's name, zone and metadata.
    Set(Set),
    /// Override the amount of a resource class that the nodes of an aggregate report.
    SetInventory(SetInventory),
    /// Add nodes to an aggregate.
    AddNode(Nodes),
    /// Remove nodes from an aggregate.
    RemoveNode(Nodes),
    /// Delete an aggregate that has no nodes.
    Delete(Delete),
}

#[derive(Debug, Args)]
pub struct Target {
    /// The name or id of the aggregate.
    pub aggregate: String,
}

#[derive(Debug, Args)]
pub struct Create {
    /// The name. Use 1 to 63 letters, digits, `-`, `_` and `.`.
    pub name: String,
    /// The name or id of a node to add. Can be repeated.
    #[arg(long = "node", value_name = "NODE")]
    pub nodes: Vec<String>,
    /// Make the aggregate an availability zone with this name.
    #[arg(long, visible_alias = "az")]
    pub zone: Option<String>,
    /// Metadata for the scheduler's filters. Can be repeated.
    #[arg(long = "property", value_name = "KEY=VALUE", value_parser = key_value)]
    pub properties: Vec<(String, String)>,
}

#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("change").required(true).multiple(true)))]
pub struct Set {
    /// The name or id of the aggregate.
    pub aggregate: String,
    /// The new name.
    #[arg(long, group = "change")]
    pub name: Option<String>,
    /// Make the aggregate an availability zone with this name.
    #[arg(long, visible_alias = "az", group = "change")]
    pub zone: Option<String>,
    /// Change the metadata for the scheduler's filters. `KEY=VALUE` sets a key, and `KEY-` removes it. Can be
    /// repeated.
    #[arg(long = "property", value_name = "CHANGE", value_parser = key_change, group = "change")]
    #[arg(allow_hyphen_values = false)]
    pub properties: Vec<(String, Option<String>)>,
}

#[derive(Debug, Args)]
pub struct SetInventory {
    /// The name or id of the aggregate.
    pub aggregate: String,
    #[command(flatten)]
    pub inventory: InventoryOptions,
}

#[derive(Debug, Args)]
pub struct Nodes {
    /// The name or id of the aggregate.
    pub aggregate: String,
    /// The names or ids of the nodes.
    #[arg(required = true, value_name = "NODE")]
    pub nodes: Vec<String>,
}
