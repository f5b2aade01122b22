//! `holm quota …` as typed.

use clap::{Args, Subcommand};
use holm_api::quantity;

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// List the projects with their usage and limits.
    List,
    /// Show the usage and limits of a project.
    Show(Target),
    /// Set the limits of a project.
    ///
    /// Choose the project with `--project` or the variable HOLM_PROJECT.
    Set(Set),
    /// Lend a share of a project's quota to a cell, for VMs that you create directly in that cell.
    ///
    /// The share counts as used on the top, so the cell can use it while it is disconnected. VMs that you create on
    /// the top do not use the share.
    Lend(Lend),
}

#[derive(Debug, Args)]
pub struct Target {
    /// The name of the project [default: the value of `--project` or HOLM_PROJECT].
    #[arg(id = "shown", value_name = "PROJECT")]
    pub project: Option<String>,
}

#[derive(Debug, Args)]
pub struct Set {
    /// The limits, for example `VCPU=16`, `MEMORY_MB=32G`, `DISK_GB=2T`, `VMS=20` or `CUSTOM_GPU=2`. A number without
    /// a unit means MiB for MEMORY_MB and GiB for DISK_GB. `VCPU=unlimited` removes a limit.
    #[arg(required = true, value_name = "CLASS=LIMIT", value_parser = limit)]
    pub limits: Vec<(String, Option<u64>)>,
}

#[derive(Debug, Args)]
pub struct Lend {
    /// The name or id of the cell.
    pub cell: String,
    /// The amounts, for example `VCPU=4`, `MEMORY_MB=8G`, `DISK_GB=100` or `VMS=5`. A number without a unit means MiB
    /// for MEMORY_MB and GiB for DISK_GB. An amount of 0 takes the share back.
    #[arg(required = true, value_name = "CLASS=AMOUNT", value_parser = share)]
    pub amounts: Vec<(String, Option<u64>)>,
}

fn share(text: &str) -> Result<(String, Option<u64>), String> {
    match limit(text)? {
        (class, None) => Err(format!(
            "a share of a quota must be an amount, for example `{class}=4`. Use 0 to take the share back"
        )),
        typed => Ok(typed),
    }
}

fn limit(text: &str) -> Result<(String, Option<u64>), String> {
    let wrong =
        || format!("`{text}` is not in the form CLASS=LIMIT, for example `VCPU=16` or `VCPU=unlimited`");
    let (class, limit) = text.split_once('=').filter(|(class, _)| !class.is_empty()).ok_or_else(wrong)?;
    match limit {
        "unlimited" => Ok((class.to_owned(), None)),
        number => {
            let amount = quantity::amount(class, number).map_err(|error| format!("{class}: {error}"))?;
            Ok((class.to_owned(), Some(amount)))
        }
    }
}
