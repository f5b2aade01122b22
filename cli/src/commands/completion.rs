//! `holm completion`, and the answers for the script it prints: at each press of Tab the shell runs this program, which
//! knows its own commands and asks the cluster for the names of its records. Without an answer in time there are no
//! names.

use std::ffi::OsStr;
use std::time::Duration;

use clap::{Arg, Command, CommandFactory};
use clap_complete::engine::{ArgValueCompleter, CompletionCandidate};
use clap_complete::env::Shells;
use clap_complete::{CompleteEnv, Shell};
use holm_api::{List, list};
use serde::Deserialize;

use super::Context;
use crate::args::{Cli, Format, Global};
use crate::error::Error;
use crate::output::print_bytes;

/// Set by the script to the name of its shell.
const VARIABLE: &str = "HOLM_COMPLETE";
/// Time limit for the cluster's answer, since a user waits after pressing Tab.
const LIMIT: Duration = Duration::from_secs(1);

/// Prints the script.
pub fn run(shell: Shell) -> Result<(), Error> {
    let shells = Shells::builtins();
    let shell = shells.completer(&shell.to_string()).expect("clap has the same shells in both places");
    let mut script = Vec::new();
    shell.write_registration(VARIABLE, "holm", "holm", "holm", &mut script)?;
    print_bytes(&script)
}

/// Answers the script and ends the process, if the script started it.
pub fn answer() {
    CompleteEnv::with_factory(|| with_names(Cli::command(), "")).var(VARIABLE).complete();
}

/// Adds the names of records to the arguments that take them; `noun` is the command above `command`.
fn with_names(command: Command, noun: &str) -> Command {
    let named = |arg: Arg| match collection(arg.get_id().as_str(), noun) {
        Some(collection) => {
            arg.add(ArgValueCompleter::new(move |typed: &OsStr| candidates(collection, typed)))
        }
        None => arg,
    };
    command.mut_args(named).mut_subcommands(|below| {
        let noun = if noun.is_empty() { below.get_name().to_owned() } else { noun.to_owned() };
        with_names(below, &noun)
    })
}

/// The collection of records that an argument names.
fn collection(argument: &str, noun: &str) -> Option<&'static str> {
    Some(match (argument, noun) {
        ("target" | "names", "alert") => "alert-targets",
        ("security_groups", _) | ("group" | "names", "security-group") => "security-groups",
        ("group" | "token", "alert") => return None,
        ("vm" | "vms" | "different_host" | "same_host", _) => "vms",
        ("node" | "nodes" | "lose", _) => "nodes",
        ("flavor", _) | ("names", "flavor") => "flavors",
        ("image" | "kernel" | "initramfs", _) | ("names", "image") => "images",
        ("volume" | "volumes", _) | ("names", "volume") => "volumes",
        ("group", _) | ("names", "group") => "server-groups",
        ("aggregate", _) | ("names", "aggregate") => "aggregates",
        ("project" | "shown", _) | ("names", "project") => "projects",
        ("network" | "networks", _) | ("names", "network") => "networks",
        ("cell" | "in_cell", _) => "cells",
        ("operation", _) => "operations",
        ("token", _) | ("names", "access") => "access-tokens",
        ("usb" | "remove_usb", _) | ("names" | "device", "usb") => "usb-devices",
        ("keypair" | "keypairs", _) | ("names", "keypair") => "keypairs",
        _ => return None,
    })
}

fn candidates(collection: &str, typed: &OsStr) -> Vec<CompletionCandidate> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let (Ok(runtime), Some(typed)) = (runtime, typed.to_str()) else { return Vec::new() };
    let names = runtime.block_on(async { tokio::time::timeout(LIMIT, names(collection)).await });
    let names = names.unwrap_or_default().into_iter().filter(|name| name.starts_with(typed));
    names.map(CompletionCandidate::new).collect()
}

/// The first names in the collection that any node knows.
async fn names(collection: &str) -> Vec<String> {
    #[derive(Deserialize)]
    struct Named {
        name: Option<String>,
        name_with_cell: Option<String>,
        /// Stands in for the name of an operation, which has none.
        id: Option<serde_json::Value>,
    }
    let words: Vec<String> = std::env::args().collect();
    let after = |option: &str| words.iter().rposition(|word| word == option).and_then(|at| words.get(at + 1));
    let in_cell = match collection {
        "cells" => Ok(None),
        _ => crate::in_cell::choose("", after("--in-cell").map(String::as_str)),
    };
    let Ok(in_cell) = in_cell else { return Vec::new() };
    let global = Global {
        in_cell,
        endpoints: after("--endpoint").cloned().into_iter().collect(),
        context: after("--context").cloned(),
        project: after("--project").cloned(),
        stale: true,
        output: Format::Name,
    };
    let Ok(cx) = Context::new(&global) else { return Vec::new() };
    let target = format!("/v1/{collection}?limit={}", list::MAX_LIMIT);
    let page = cx.client.get::<List<Named>>(&target).await;
    let name = |Named { name, name_with_cell, id }| {
        name_with_cell.or(name).or_else(|| id?.as_str().map(str::to_owned))
    };
    page.map(|page| page.items.into_iter().filter_map(name).collect()).unwrap_or_default()
}
