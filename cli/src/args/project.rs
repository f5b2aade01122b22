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
    /// Creates a project; `--project NAME` or HOLM_PROJECT then chooses it.
    Create(Create),
    /// Lists the projects.
    List,
    /// Shows a project and how many records belong to it.
    Show(Target),
    /// Changes a project's description.
    Set(Set),
    /// Deletes a project. Its records, access tokens and quota must be removed first.
    Delete(Delete),
}

#[derive(Debug, Args)]
pub struct Target {
    /// Name or id.
    pub name: String,
}

#[derive(Debug, Args)]
pub struct Create {
    /// 1 to 63 letters, digits, `-`, `_` and `.`.
    pub name: String,
    /// What the project is for.
    #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true)]
    pub description: String,
}

#[derive(Debug, Args)]
pub struct Set {
    /// Name or id.
    pub name: String,
    /// What the project is for; an empty text removes the description.
    #[arg(long, value_name = "TEXT")]
    pub description: String,
}
