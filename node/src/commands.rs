//! The commands of `holmd`. All of them except `run` and `watchdog --enable` work on this host's files, without the REST API.

mod guests;
mod hypervisor_release;
mod init;
mod install_hypervisor;
mod join;
mod new_node;
mod output;
mod recover;
mod reset;
mod run;
mod set_address;
mod support_files;
mod test_guest;
mod units;
mod vm_storage;
mod watchdog;
mod web_licenses;

use std::io::Write;
use std::process::ExitCode;

use anyhow::Context;
use clap::{CommandFactory, FromArgMatches};

use crate::cli::{Cli, Command};
use crate::web::EmbeddedFiles;

/// Runs the program and returns its exit code.
pub fn main(page: EmbeddedFiles, version: &'static str) -> ExitCode {
    let command = || Cli::command().version(version);
    let cli = Cli::from_arg_matches(&command().get_matches()).unwrap_or_else(|error| error.exit());
    let result = match cli.command {
        Command::Init(args) => init::run(args),
        Command::Join(args) => join::run(args),
        Command::InstallHypervisor(args) => install_hypervisor::run(&args),
        Command::InstallUnits => units::install(),
        Command::Run(args) => run::run(args, page),
        Command::Recover(args) => recover::run(&args),
        Command::SetAddress(args) => set_address::run(args),
        Command::Reset(args) => reset::run(&args),
        Command::StopGuests(args) => guests::stop(args),
        Command::AllowGuests(args) => guests::allow(&args),
        Command::Watchdog(args) => watchdog::run(args),
        // The shim stays single-threaded, so it runs before any runtime exists; this call does not return.
        Command::Shim(args) => holm_vmm::shim::main(args.args),
        Command::TestGuest(args) => test_guest::run(&args),
        Command::SupportFiles { data_dir } => support_files::run(&data_dir, version),
        Command::WebLicenses => web_licenses::run(page),
        Command::Manual { folder } => {
            clap_mangen::generate_to(command(), folder).context("cannot write the manual pages")
        }
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            // Standard error may be closed.
            let _ = writeln!(std::io::stderr(), "holmd: {error:#}");
            ExitCode::FAILURE
        }
    }
}
