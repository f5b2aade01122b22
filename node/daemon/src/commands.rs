//! The commands of `holmd`. All of them except `run`, `line` and `watchdog --enable` work on this host's files, and need no REST API.

mod adopt;
mod check_release;
mod download;
mod fallback;
mod guests;
mod hypervisor_release;
mod init;
mod install_hypervisor;
mod install_lvm_filter;
mod join;
mod line;
mod new_node;
mod output;
mod recover;
mod reset;
mod run;
mod screen_rom;
mod set_address;
mod spare;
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
use holm_node_base::host::fault;
use holm_node_base::web::EmbeddedFiles;
use holm_release::{Installation, archive, crashes, guard, launch};

use crate::cli::{Cli, Command};
use crate::line::files::Dirs;

/// Runs the program and returns its exit code.
pub fn main(page: EmbeddedFiles, version: &'static str) -> ExitCode {
    let words = Vec::from_iter(std::env::args_os().skip(1));
    // The process of a screen belongs to its shim, and confines itself before it does anything else.
    if words.first().is_some_and(|word| word == holm_vmm::screen::MODE) {
        return holm_vmm::screen::main(&words[1..]);
    }
    // A shim, a guard and a line belong to the daemon that starts them. A newer release can have commands that this one lacks.
    if words.first().is_none_or(|word| word != "shim" && word != "guard" && word != "line") {
        let is_question =
            words.iter().any(|word| ["-h", "--help", "-V", "--version"].iter().any(|it| word == it));
        let is_daemon = words.first().is_some_and(|word| word == "run") && !is_question;
        if is_daemon && fallback::before_start(version).is_break() {
            return ExitCode::FAILURE;
        }
        launch::execute_selected(archive::DAEMON, version, is_daemon);
    }
    holm_node_base::host::hypervisor::folders().use_in_process();
    let command = || Cli::command().version(version);
    let cli = Cli::from_arg_matches(&command().get_matches()).unwrap_or_else(|error| error.exit());
    let result = match cli.command {
        Command::Init(args) => init::run(args),
        Command::Join(args) => join::run(args),
        Command::Spare(args) => spare::run(&args, version),
        Command::CheckSpare { data_dir } => spare::fitness::run(&data_dir),
        Command::Adopt(args) => adopt::run(&args),
        Command::CheckRelease(args) => check_release::run(&args),
        Command::Guard { id } => guard::run(&Installation::any(), &id).map_err(Into::into),
        Command::InstallHypervisor(args) => install_hypervisor::run(&args),
        Command::InstallLvmFilter(args) => install_lvm_filter::run(&args),
        Command::InstallUnits => units::install(),
        Command::RestoreHostFiles { before_release, .. } => units::restore(before_release.as_deref()),
        Command::Line { data_dir, run_dir } => line::run(Dirs { data: data_dir, run: run_dir }, version),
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
        Command::MakeScreenRom { folder, from } => screen_rom::make(from.as_deref(), &folder),
        Command::Manual { folder } => {
            clap_mangen::generate_to(command(), folder).context("cannot write the manual pages")
        }
    };
    if result.as_ref().err().is_none_or(fault::is_of_host) {
        crashes::end_in_order();
    }
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            // Standard error may be closed.
            let _ = writeln!(std::io::stderr(), "holmd: {error:#}");
            if watchdog::refusal::is_refusal(&error) {
                ExitCode::from(watchdog::refusal::EXIT_REFUSED)
            } else {
                ExitCode::FAILURE
            }
        }
    }
}
