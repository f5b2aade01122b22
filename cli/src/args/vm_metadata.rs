//! The options for the name, tags, metadata, description and protection of a VM.

use clap::Args;

use super::value::key_change;

#[derive(Debug, Args)]
#[command(next_help_heading = "Tags, description and protection")]
pub struct Metadata {
    /// Add a tag, for example `backup` or `site=berlin`. Can be repeated.
    #[arg(long = "tag", value_name = "TAG", value_delimiter = ',')]
    pub tags: Vec<String>,
    /// Set a key of the metadata, which is for your own use. With `holm vm set`, `KEY-` removes a key. Can be repeated.
    #[arg(long = "metadata", value_name = "KEY=VALUE", value_parser = key_change)]
    pub pairs: Vec<(String, Option<String>)>,
    /// One line of text about the VM. An empty text removes the description.
    #[arg(long, value_name = "TEXT")]
    pub description: Option<String>,
    /// Refuse commands that delete the VM or overwrite its disks.
    #[arg(long = "protect")]
    pub protected: bool,
}

#[derive(Debug, Args)]
pub struct Rename {
    /// The name or id of the VM.
    pub vm: String,
    /// The new name, which must be unique in the VM's project.
    pub name: String,
}
