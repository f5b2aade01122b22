//! `holm project …` as typed.

use clap::{Args, Subcommand};

use super::delete::Delete;

/// The projects whose records are listed, for every `list` of records that belong to projects.
#[derive(Debug, Args)]
pub struct ListOfProject {
    /// List the records of all projects.
    #[arg(long)]
    pub all_projects: bool,
}

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Create a project.
    ///
    /// To work in the project, use `--project NAME` or set the variable HOLM_PROJECT.
    Create(Create),
    /// List the projects.
    List,
    /// Show a project and how many records belong to it.
    Show(Target),
    /// Change a project's description.
    Set(Set),
    /// Delete a project.
    ///
    /// First remove its records, access tokens and quota.
    Delete(Delete),
}

#[derive(Debug, Args)]
pub struct Target {
    /// The name or id of the project.
    pub name: String,
}

#[derive(Debug, Args)]
pub struct Create {
    /// The name. Use 1 to 63 letters, digits, `-`, `_` and `.`.
    pub name: String,
    /// A description of the project.
    #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true)]
    pub description: String,
}

#[derive(Debug, Args)]
pub struct Set {
    /// The name or id of the project.
    pub name: String,
    /// The new description. An empty text removes it.
    #[arg(long, value_name = "TEXT")]
    pub description: String,
}
